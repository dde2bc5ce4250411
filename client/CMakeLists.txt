# The protocol, on the seam: runs in the simulator and in production.
file(GLOB_RECURSE client_core_sources CONFIGURE_DEPENDS core/*.cc)
picket_library(picket_client_core
  SOURCES ${client_core_sources}
  COLD_FOLDERS core/credentials
  LINK picket_rpc picket_obs picket_sequencer picket_security)

# Hadoop's rules, for the gateway and the blocking library.
file(GLOB hadoop_sources CONFIGURE_DEPENDS hadoop/*.cc)
picket_library(picket_hadoop_rules SOURCES ${hadoop_sources} LINK picket_client_core OpenSSL::Crypto isal fmt::fmt)

# The blocking library of client/include/picket, over the core on a thread of its own.
file(GLOB_RECURSE client_sources CONFIGURE_DEPENDS blocking/*.cc)
picket_library(picket_client
  SOURCES ${client_sources}
  COLD_FOLDERS blocking/security
  LINK picket_client_core picket_env_posix picket_hadoop_rules)
target_include_directories(picket_client PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/include)
target_include_directories(picket_client_cold PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/include)

# What is installed: the public headers, one archive of everything of ours behind them, and the package
# files of find_package(picket), which add the system's libraries. The example of client/example uses it.
add_library(picket_client_archive STATIC)
foreach(part picket_base picket_env picket_env_posix picket_proto picket_proto_cold picket_rpc picket_obs
    picket_sequencer picket_identity picket_security picket_client_core picket_client_core_cold picket_client
    picket_client_cold picket_hadoop_rules)
  target_sources(picket_client_archive PRIVATE $<TARGET_OBJECTS:${part}>)
endforeach()
set_target_properties(picket_client_archive PROPERTIES OUTPUT_NAME picket LINKER_LANGUAGE CXX)
# Without the bitcode of deploy/optimize.cmake: its users have other linkers.
add_custom_command(TARGET picket_client_archive POST_BUILD
  COMMAND ${CMAKE_OBJCOPY} --remove-section=.llvm.lto $<TARGET_FILE:picket_client_archive>)

# The system libraries behind the archive. deploy/debian/control names their packages.
set(PICKET_SYSTEM_LIBRARIES protobuf absl_strings leveldb isal boost_filesystem spdlog fmt tomlplusplus ssl crypto)
if(PICKET_PROTOBUF_HAS_ABSEIL)
  # Protobuf's own package files name the libraries of Abseil.
  list(REMOVE_ITEM PICKET_SYSTEM_LIBRARIES protobuf absl_strings)
  set(PICKET_PC_REQUIRES protobuf)
endif()

# Relative to the file itself, so that it holds for every prefix.
file(RELATIVE_PATH PICKET_PC_INCLUDEDIR ${CMAKE_INSTALL_FULL_LIBDIR} ${CMAKE_INSTALL_FULL_INCLUDEDIR})
list(JOIN PICKET_SYSTEM_LIBRARIES " -l" PICKET_PC_LIBRARIES)
configure_file(cmake/picket.pc.in picket.pc @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/picket.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT client)

include(CMakePackageConfigHelpers)
set(PICKET_PACKAGE_DIR ${CMAKE_INSTALL_LIBDIR}/cmake/picket)
configure_package_config_file(cmake/picketConfig.cmake.in ${CMAKE_CURRENT_BINARY_DIR}/picketConfig.cmake
  INSTALL_DESTINATION ${PICKET_PACKAGE_DIR}
  PATH_VARS CMAKE_INSTALL_LIBDIR CMAKE_INSTALL_INCLUDEDIR)
write_basic_package_version_file(${CMAKE_CURRENT_BINARY_DIR}/picketConfigVersion.cmake COMPATIBILITY SameMinorVersion)
install(TARGETS picket_client_archive ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT client)
install(DIRECTORY include/picket DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT client)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/picketConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/picketConfigVersion.cmake
  DESTINATION ${PICKET_PACKAGE_DIR} COMPONENT client)
install(FILES example/hello.cc example/CMakeLists.txt
  DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/picket/example COMPONENT client)

add_subdirectory(cli)
add_subdirectory(csi)
add_subdirectory(gateway)
add_subdirectory(java)
add_subdirectory(mount)
add_subdirectory(python)
