# A program written against the library of the last release.
add_executable(released_program released_program.cc released_administration.cc released_files.cc released_hadoop.cc
  released_locks.cc released_types.cc)
target_link_libraries(released_program PRIVATE picket_client_archive)
target_include_directories(released_program PRIVATE ${PROJECT_SOURCE_DIR})
target_compile_options(released_program PRIVATE -O0)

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
    "PICKET=$<TARGET_FILE:picket>;PICKET_MASTER_PROGRAM=$<TARGET_FILE:picket-master>;PICKET_CHUNKSERVER_PROGRAM=$<TARGET_FILE:picket-chunkserver>;PICKET_RELEASED_PROGRAM=$<TARGET_FILE:released_program>;PICKET_CLOCK_SHIM=$<TARGET_FILE:picket-clock-shim>")
endforeach()
