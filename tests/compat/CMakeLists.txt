# A program written against the library of release ff9bc61.
add_executable(released_program released_program.cc released_types.cc)
target_link_libraries(released_program PRIVATE picket_client)
target_compile_options(released_program PRIVATE -O0)

add_test(NAME compat_library
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/library_test.py)
set_tests_properties(compat_library PROPERTIES TIMEOUT 300 ENVIRONMENT
  "PICKET=$<TARGET_FILE:picket>;PICKET_MASTER_PROGRAM=$<TARGET_FILE:picket-master>;PICKET_CHUNKSERVER_PROGRAM=$<TARGET_FILE:picket-chunkserver>;PICKET_RELEASED_PROGRAM=$<TARGET_FILE:released_program>")
