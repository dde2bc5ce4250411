# The HDFS gateway: its library, which the simulator also runs, and its program.
set(hadoop_proto ${CMAKE_BINARY_DIR}/proto/hdfs/hadoop.pb)
add_custom_command(
  OUTPUT ${hadoop_proto}.cc ${hadoop_proto}.h
  COMMAND protobuf::protoc --cpp_out=${CMAKE_BINARY_DIR} -I ${PROJECT_SOURCE_DIR} proto/hdfs/hadoop.proto
  WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
  DEPENDS ${PROJECT_SOURCE_DIR}/proto/hdfs/hadoop.proto
  VERBATIM)
add_library(picket_hadoop_proto STATIC ${hadoop_proto}.cc)
target_link_libraries(picket_hadoop_proto PUBLIC picket_options protobuf::libprotobuf)
target_compile_options(picket_hadoop_proto PRIVATE -w)

# The console's files, and the chart library of the system, as text in the program.
file(GLOB console_assets CONFIGURE_DEPENDS console/assets/*)
find_file(PICKET_CHART_JS chart.min.js PATHS /usr/share/javascript/chart.js NO_DEFAULT_PATH DOC "Chart.js 3")
if(PICKET_CHART_JS)
  list(APPEND console_assets ${PICKET_CHART_JS})
else()
  message(WARNING "The console will have no charts: install libjs-chart.js, or set PICKET_CHART_JS to a chart.min.js")
endif()
add_custom_command(
  OUTPUT console_assets.cc
  COMMAND ${CMAKE_COMMAND} -DOUTPUT=console_assets.cc "-DFILES=${console_assets}"
          -P ${CMAKE_CURRENT_SOURCE_DIR}/console/embed.cmake
  DEPENDS console/embed.cmake ${console_assets}
  VERBATIM)
add_library(picket_console_assets STATIC ${CMAKE_CURRENT_BINARY_DIR}/console_assets.cc)
target_link_libraries(picket_console_assets PUBLIC picket_options)

file(GLOB_RECURSE gateway_sources CONFIGURE_DEPENDS *.cc)
list(FILTER gateway_sources EXCLUDE REGEX "/main\\.cc$")
picket_library(picket_gateway
  SOURCES ${gateway_sources}
  COLD_FOLDERS . auth/kerberos console webhdfs
  LINK picket_audit picket_hadoop_rules picket_console_assets picket_hadoop_proto picket_identity picket_rpc_metrics picket_metrics OpenSSL::Crypto
       Boost::headers EXPAT::EXPAT isal fmt::fmt nlohmann_json::nlohmann_json)

picket_executable(picket-gateway COLD SOURCES main.cc LINK picket_gateway picket_daemon picket_env_gss picket_allocator)
install(TARGETS picket-gateway RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
