# Programs written against the libraries of the releases in releases.py. library_test.py finds them by these names.
add_executable(released_program_ff9bc61 released_program.cc released_types.cc)
add_executable(released_program_3cc0c08 released_program_3cc0c08.cc)
add_executable(released_program_2b339c78 released_program_2b339c78.cc)
add_executable(released_program_dc8070d2 released_program_dc8070d2.cc)
add_executable(released_program_0f9bdb2e released_program_0f9bdb2e.cc)
foreach(release ff9bc61 3cc0c08 2b339c78 dc8070d2 0f9bdb2e)
  target_link_libraries(released_program_${release} PRIVATE picket_client)
  target_compile_options(released_program_${release} PRIVATE -O0)
endforeach()

add_library(picket-clock-shim SHARED clock_shim.cc)
target_compile_options(picket-clock-shim PRIVATE -Wall -Wextra -Werror -fno-exceptions -fno-rtti)
target_link_options(picket-clock-shim PRIVATE -nodefaultlibs -Wl,-z,defs -lc)

set(suites library group machines sites)
if(NOT PICKET_SANITIZE)
  list(APPEND suites bindings)  # the package and the jar are not built with a sanitizer
endif()
foreach(name ${suites})
  add_test(NAME compat_${name} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  picket_suite(compat_${name} 600)
  set_tests_properties(compat_${name} PROPERTIES LABELS compat SKIP_RETURN_CODE 77 ENVIRONMENT
    "PICKET=$<TARGET_FILE:picket>;PICKET_MASTER_PROGRAM=$<TARGET_FILE:picket-master>;PICKET_CHUNKSERVER_PROGRAM=$<TARGET_FILE:picket-chunkserver>;PICKET_RELEASED_PROGRAMS=${CMAKE_CURRENT_BINARY_DIR};PICKET_CLOCK_SHIM=$<TARGET_FILE:picket-clock-shim>")
endforeach()
