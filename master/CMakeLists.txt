# The master: its library (everything but main, so that tests and the simulator link it) and its program.
file(GLOB master_sources CONFIGURE_DEPENDS *.cc)
list(FILTER master_sources EXCLUDE REGEX "/main\\.cc$")
picket_library(picket_master
  SOURCES ${master_sources}
  LINK picket_env picket_rpc picket_rpc_metrics picket_proto picket_identity leveldb::leveldb fmt::fmt)

picket_executable(picket-master SOURCES main.cc LINK picket_master picket_daemon)
install(TARGETS picket-master RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
# A fifth of a change's time went into the C library's allocator. Sanitizers bring their own.
if(NOT PICKET_SANITIZE)
  find_library(MIMALLOC_LIBRARY mimalloc REQUIRED)
  target_link_libraries(picket-master PRIVATE ${MIMALLOC_LIBRARY})
endif()
