# The master: its library (everything but main, so that tests and the simulator link it) and its program.
file(GLOB_RECURSE master_sources CONFIGURE_DEPENDS *.cc)
list(FILTER master_sources EXCLUDE REGEX "/main\\.cc$")
picket_library(picket_master
  SOURCES ${master_sources}
  COLD_FOLDERS . admin gc health recovery
  LINK picket_env picket_rpc picket_rpc_metrics picket_proto picket_identity leveldb::leveldb fmt::fmt)

picket_executable(picket-master COLD SOURCES main.cc LINK picket_master picket_daemon picket_allocator)
install(TARGETS picket-master RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
