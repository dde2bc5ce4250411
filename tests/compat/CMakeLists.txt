# Programs written against the libraries of releases ff9bc61 and 3cc0c08.
add_executable(released_program released_program.cc released_types.cc)
add_executable(released_program_3cc0c08 released_program_3cc0c08.cc)
foreach(program released_program released_program_3cc0c08)
  target_link_libraries(${program} PRIVATE picket_client)
  target_compile_options(${program} PRIVATE -O0)
endforeach()

add_library(picket-clock-shim SHARED clock_shim.cc)
target_compile_options(picket-clock-shim PRIVATE -Wall -Wextra -Werror -fno-exceptions -fno-rtti)
target_link_options(picket-clock-shim PRIVATE -nodefaultlibs -fuse-ld=lld -Wl,-z,defs -lc)

foreach(name library group)
  add_test(NAME compat_${name} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(compat_${name} PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 ENVIRONMENT
    "PICKET=$<TARGET_FILE:picket>;PICKET_MASTER_PROGRAM=$<TARGET_FILE:picket-master>;PICKET_CHUNKSERVER_PROGRAM=$<TARGET_FILE:picket-chunkserver>;PICKET_RELEASED_PROGRAM=$<TARGET_FILE:released_program>;PICKET_RELEASED_PROGRAM_3CC0C08=$<TARGET_FILE:released_program_3cc0c08>;PICKET_CLOCK_SHIM=$<TARGET_FILE:picket-clock-shim>")
endforeach()
