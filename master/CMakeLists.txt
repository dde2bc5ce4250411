# The etcd client. It is a library of its own so that benchmarks and contract tests can link it without the master.
find_library(NGHTTP2_LIBRARY nghttp2 REQUIRED)
set(etcd_messages ${CMAKE_BINARY_DIR}/proto/etcd.pb.cc)
add_custom_command(
  OUTPUT ${etcd_messages} ${CMAKE_BINARY_DIR}/proto/etcd.pb.h
  COMMAND protobuf::protoc --cpp_out=${CMAKE_BINARY_DIR} -I ${CMAKE_SOURCE_DIR} proto/etcd.proto
  WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
  DEPENDS ${CMAKE_SOURCE_DIR}/proto/etcd.proto
  VERBATIM)
set_source_files_properties(${etcd_messages} PROPERTIES COMPILE_OPTIONS -w)
file(GLOB etcd_sources CONFIGURE_DEPENDS operations/etcd/*.cc)
picket_library(picket_etcd
  SOURCES ${etcd_sources} ${etcd_messages}
  LINK picket_env protobuf::libprotobuf fmt::fmt ${NGHTTP2_LIBRARY})

# The master: its library (everything but main, so that tests and the simulator link it) and its program.
file(GLOB_RECURSE master_sources CONFIGURE_DEPENDS *.cc)
list(FILTER master_sources EXCLUDE REGEX "/(main|program/settings)\\.cc$")
list(REMOVE_ITEM master_sources ${etcd_sources})
picket_library(picket_master
  SOURCES ${master_sources}
  COLD_FOLDERS . options metadata chunks writing upkeep operations tools
    writing/recovery writing/guards writing/volumes writing/mirrors upkeep/coding upkeep/gc operations/admin operations/archive operations/disaster
    operations/group operations/health operations/machines operations/security operations/status operations/watch
  LINK picket_audit picket_etcd picket_env picket_rpc picket_rpc_metrics picket_proto picket_identity picket_security picket_peer_gate leveldb::leveldb fmt::fmt)

picket_executable(picket-master COLD SOURCES main.cc program/settings.cc LINK picket_master picket_daemon picket_allocator)
install(TARGETS picket-master RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
