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

# What is installed: the public headers, libpicket.so, and the files for find_package(picket) and pkg-config. The library
# is shared because it contains its own libstdc++, which may be newer than that of its users' compiler.
add_library(picket_client_archive SHARED $<TARGET_OBJECTS:picket_client_cold>)  # picket_link_first adds the others
target_link_libraries(picket_client_archive PRIVATE picket_client)
target_link_options(picket_client_archive PRIVATE LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/cmake/exports.map
  LINKER:--as-needed LINKER:--gc-sections LINKER:-z,nodelete)
target_compile_features(picket_client_archive INTERFACE cxx_std_23)
target_include_directories(picket_client_archive INTERFACE $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>)
set_target_properties(picket_client_archive PROPERTIES OUTPUT_NAME picket EXPORT_NAME client LINKER_LANGUAGE CXX
  VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})

# Relative to the file itself, so that it holds for every prefix.
file(RELATIVE_PATH PICKET_PC_INCLUDEDIR ${CMAKE_INSTALL_FULL_LIBDIR} ${CMAKE_INSTALL_FULL_INCLUDEDIR})
configure_file(cmake/picket.pc.in picket.pc @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/picket.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT client)

include(CMakePackageConfigHelpers)
set(PICKET_PACKAGE_DIR ${CMAKE_INSTALL_LIBDIR}/cmake/picket)
# A program for the previous release still compiles.
write_basic_package_version_file(${CMAKE_CURRENT_BINARY_DIR}/picketConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(TARGETS picket_client_archive EXPORT picket LIBRARY COMPONENT client
  INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(EXPORT picket NAMESPACE picket:: FILE picketConfig.cmake DESTINATION ${PICKET_PACKAGE_DIR} COMPONENT client)
install(DIRECTORY include/picket DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT client)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/picketConfigVersion.cmake DESTINATION ${PICKET_PACKAGE_DIR} COMPONENT client)
install(FILES example/hello.cc example/CMakeLists.txt
  DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/picket/example COMPONENT client)

add_subdirectory(cli)
add_subdirectory(csi)
add_subdirectory(gateway)
add_subdirectory(java)
add_subdirectory(mount)
add_subdirectory(python)
