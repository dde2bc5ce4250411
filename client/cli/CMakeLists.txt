# The command line client: one file per command.
file(GLOB_RECURSE cli_sources CONFIGURE_DEPENDS *.cc)
list(FILTER cli_sources EXCLUDE REGEX "/main\\.cc$")
find_package(ZLIB REQUIRED)
picket_library(picket_cli COLD
  SOURCES ${cli_sources}
  LINK picket_identity picket_obs picket_base fmt::fmt nlohmann_json::nlohmann_json tomlplusplus::tomlplusplus CLI11::CLI11
       ZLIB::ZLIB picket_security OpenSSL::SSL)
target_include_directories(picket_cli PUBLIC ${PROJECT_SOURCE_DIR}/client/include)

if(TARGET picket_client)
  target_link_libraries(picket_cli PUBLIC picket_client PRIVATE picket_gateway)
  picket_executable(picket COLD SOURCES main.cc LINK picket_cli)
  # `picket console` uses a part of the gateway that needs no Prometheus library.
  target_link_options(picket PRIVATE -Wl,--as-needed)
  install(TARGETS picket RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
endif()
