# The chunkserver: its library (everything but main, so that tests and the simulator link it) and its program.
file(GLOB_RECURSE chunkserver_sources CONFIGURE_DEPENDS *.cc)
list(FILTER chunkserver_sources EXCLUDE REGEX "/main\\.cc$")
picket_library(picket_chunkserver
  SOURCES ${chunkserver_sources}
  COLD_FOLDERS . archive maintenance
  LINK picket_rpc picket_rpc_metrics picket_identity picket_security picket_peer_gate picket_proto)

picket_executable(picket-chunkserver COLD
  SOURCES main.cc
  LINK picket_chunkserver picket_daemon picket_allocator)
install(TARGETS picket-chunkserver RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
