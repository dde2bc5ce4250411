# The seam's production side: the only place of the product with sockets, files and threads.
file(GLOB_RECURSE posix_sources CONFIGURE_DEPENDS *.cc)
file(GLOB gss_sources CONFIGURE_DEPENDS gss/*.cc)
list(REMOVE_ITEM posix_sources ${gss_sources})
picket_library(picket_env_posix
  SOURCES ${posix_sources}
  LINK picket_env Boost::filesystem leveldb::leveldb OpenSSL::SSL spdlog::spdlog nlohmann_json::nlohmann_json)

# Apart, so that only the gateway program depends on MIT Kerberos.
find_library(GSSAPI_LIBRARY gssapi_krb5 REQUIRED)
find_library(KRB5_LIBRARY krb5 REQUIRED)
picket_library(picket_env_gss SOURCES ${gss_sources} LINK picket_env_posix ${GSSAPI_LIBRARY} ${KRB5_LIBRARY})
