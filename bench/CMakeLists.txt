# The load that bench/run puts on a cluster; not installed.
picket_executable(picket-load COLD
  SOURCES load/main.cc load/baseline.cc load/bulk.cc load/database.cc load/grants.cc load/group.cc load/memory.cc
    load/meter.cc load/mounted.cc load/small.cc load/streams.cc load/takeover.cc load/warm.cc
  LINK picket_client picket_etcd picket_env_posix picket_security OpenSSL::SSL leveldb::leveldb CLI11::CLI11 nlohmann_json::nlohmann_json)

# Fills the metadata of a master that is not running, for figures with a million files.
picket_executable(picket-fill
  SOURCES fill/fill.cc
  LINK picket_master picket_env_posix CLI11::CLI11)
set_target_properties(picket-fill PROPERTIES EXCLUDE_FROM_ALL ON)

# What small replicas cost a chunkserver, with and without the log that they share.
picket_executable(picket-replicas
  SOURCES replicas/replicas.cc load/meter.cc
  LINK picket_chunkserver picket_env_posix CLI11::CLI11)
set_target_properties(picket-replicas PROPERTIES EXCLUDE_FROM_ALL ON)

find_package(benchmark QUIET)  # the quickstart does not install it
if(benchmark_FOUND)
  picket_executable(picket-micro
    SOURCES micro/micro.cc
    LINK picket_chunkserver picket_master picket_env_posix benchmark::benchmark)
  # Debian 12's valgrind does not read clang's debug information.
  target_link_options(picket-micro PRIVATE -s)
  # The stored counts are of the preset "dist" on x86-64.
  if(PICKET_PROFILE STREQUAL use AND CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64 AND CMAKE_CXX_COMPILER_VERSION MATCHES "^22")
    add_test(NAME instructions COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/instructions)
    set_tests_properties(instructions PROPERTIES LABELS tools TIMEOUT 600 COST 60 ENVIRONMENT PICKET_BUILD_DIR=${PROJECT_BINARY_DIR})
  else()
    set_target_properties(picket-micro PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
endif()

# For bench/master-start.
picket_executable(picket-many-files SOURCES metadata/many_files.cc LINK picket_master)
set_target_properties(picket-many-files PROPERTIES EXCLUDE_FROM_ALL ON)

# What bench/scale puts on a master or a chunkserver; not installed.
picket_executable(picket-fleet
  SOURCES fleet/main.cc fleet/clients.cc fleet/fleet.cc fleet/metadata.cc fleet/replicas.cc fleet/uploads.cc load/meter.cc
  LINK picket_client_core picket_master picket_chunkserver picket_allocator picket_env_posix CLI11::CLI11 nlohmann_json::nlohmann_json)
