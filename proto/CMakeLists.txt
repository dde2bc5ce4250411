# Wire messages, one file per conversation; on-disk records apart (records.proto).
file(GLOB protos RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS *.proto)
list(REMOVE_ITEM protos etcd.proto)  # only the master links it: see master/CMakeLists.txt
set(generated)
set(generated_cold)
foreach(p ${protos})
  string(REPLACE .proto "" stem ${p})
  add_custom_command(
    OUTPUT ${CMAKE_BINARY_DIR}/proto/${stem}.pb.cc ${CMAKE_BINARY_DIR}/proto/${stem}.pb.h
    COMMAND protobuf::protoc --cpp_out=${CMAKE_BINARY_DIR} -I ${CMAKE_SOURCE_DIR} proto/${p}
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
    DEPENDS ${p} common.proto
    VERBATIM)
  file(STRINGS ${p} cold REGEX "optimize_for = CODE_SIZE")
  if(cold)
    list(APPEND generated_cold ${CMAKE_BINARY_DIR}/proto/${stem}.pb.cc)
  else()
    list(APPEND generated ${CMAKE_BINARY_DIR}/proto/${stem}.pb.cc)
  endif()
endforeach()

add_library(picket_proto STATIC ${generated} $<TARGET_OBJECTS:picket_proto_cold>)
picket_link_first(picket_proto)
add_library(picket_proto_cold OBJECT ${generated_cold})
target_compile_options(picket_proto_cold PRIVATE ${PICKET_COLD_OPTIONS})
# Both wait for all headers, and so does whatever depends on this target.
add_custom_target(picket_proto_sources DEPENDS ${generated} ${generated_cold})
foreach(target picket_proto picket_proto_cold)
  add_dependencies(${target} picket_proto_sources)
  target_link_libraries(${target} PUBLIC picket_options protobuf::libprotobuf)
  target_compile_options(${target} PRIVATE -w)
  # With Protobuf 3.21, every generated file has static arrays with the same two names, which get a suffix for each
  # file. Later versions repeat other names, so there each file is compiled by itself.
  if(NOT PICKET_PROTOBUF_HAS_ABSEIL)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ${PICKET_UNITY} UNITY_BUILD_BATCH_SIZE 0
      UNITY_BUILD_UNIQUE_ID PICKET_FILE UNITY_BUILD_CODE_BEFORE_INCLUDE "#include \"proto/unity_names.h\"")
  endif()
endforeach()
