# picket-csi, the driver for Kubernetes. It is built if gRPC and libcurl are installed, which they are not for the
# quickstart. -DPICKET_CSI=ON insists on it, and OFF leaves it out.
set(PICKET_CSI AUTO CACHE STRING "build picket-csi: ON, OFF or AUTO")
set(PICKET_BUILDS_CSI OFF CACHE INTERNAL "")
if(NOT PICKET_CSI)
  return()
endif()
find_program(GRPC_CPP_PLUGIN grpc_cpp_plugin)
find_package(PkgConfig QUIET)
if(PKG_CONFIG_FOUND)
  pkg_check_modules(CSI_LIBRARIES QUIET IMPORTED_TARGET grpc++ libcurl)
endif()
if(NOT GRPC_CPP_PLUGIN OR NOT CSI_LIBRARIES_FOUND)
  if(NOT PICKET_CSI STREQUAL AUTO)
    message(FATAL_ERROR "picket-csi needs gRPC with its C++ plugin, libcurl and pkg-config. Run deploy/install-deps.")
  endif()
  return()
endif()
# ThreadSanitizer cannot see the synchronisation inside the system's gRPC, and so reports every call.
if(PICKET_SANITIZE MATCHES "thread|fuzzer" AND PICKET_CSI STREQUAL AUTO)
  return()
endif()
set(PICKET_BUILDS_CSI ON CACHE INTERNAL "")

set(generated)
foreach(stem csi mounter)
  set(outputs ${stem}.pb.cc ${stem}.pb.h ${stem}.grpc.pb.cc ${stem}.grpc.pb.h)
  list(TRANSFORM outputs PREPEND ${CMAKE_CURRENT_BINARY_DIR}/)
  add_custom_command(OUTPUT ${outputs}
    COMMAND protobuf::protoc --cpp_out=${CMAKE_BINARY_DIR} --grpc_out=${CMAKE_BINARY_DIR}
      --plugin=protoc-gen-grpc=${GRPC_CPP_PLUGIN} -I ${CMAKE_SOURCE_DIR} client/csi/${stem}.proto
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
    DEPENDS ${stem}.proto
    VERBATIM)
  list(APPEND generated ${outputs})
endforeach()
add_custom_target(picket_csi_proto_sources DEPENDS ${generated})
add_dependencies(picket_generated picket_csi_proto_sources)
add_library(picket_csi_proto STATIC ${generated})
add_dependencies(picket_csi_proto picket_csi_proto_sources)
target_link_libraries(picket_csi_proto PUBLIC picket_options protobuf::libprotobuf PkgConfig::CSI_LIBRARIES)
target_compile_options(picket_csi_proto PRIVATE -w ${PICKET_COLD_OPTIONS})
# Otherwise gRPC's headers change its classes for a sanitizer, and do not fit the system's library.
target_compile_definitions(picket_csi_proto PUBLIC GRPC_ASAN_SUPPRESSED GRPC_TSAN_SUPPRESSED)

# The pure part is a library of its own, so that its test needs neither the client nor gRPC.
set(failover_sources failover.cc placement.cc pods.cc selectors.cc topology.cc)
list(TRANSFORM failover_sources PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/kubernetes/)
picket_library(picket_csi_failover COLD
  SOURCES ${failover_sources}
  LINK picket_env nlohmann_json::nlohmann_json)

file(GLOB kubernetes_sources CONFIGURE_DEPENDS kubernetes/*.cc)
list(REMOVE_ITEM kubernetes_sources ${failover_sources})
picket_library(picket_csi_kubernetes COLD
  SOURCES ${kubernetes_sources}
  LINK picket_csi_failover picket_client PkgConfig::CSI_LIBRARIES)

file(GLOB csi_sources CONFIGURE_DEPENDS *.cc base/*.cc controller/*.cc node/*.cc)
picket_executable(picket-csi COLD
  SOURCES ${csi_sources}
  LINK picket_csi_kubernetes picket_csi_proto picket_client CLI11::CLI11)
target_link_options(picket-csi PRIVATE -Wl,--as-needed)
install(TARGETS picket-csi RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(FILES ${PROJECT_SOURCE_DIR}/deploy/man/picket-csi.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
