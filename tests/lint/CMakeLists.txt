# Rules of the source tree, and of what is built from it.

add_test(NAME lint COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/lint.py ${CMAKE_SOURCE_DIR})
add_test(NAME docs_check COMMAND ${CMAKE_SOURCE_DIR}/tests/docs-check ${CMAKE_BINARY_DIR})
add_test(NAME lint_self_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/lint_self_test.py)
add_test(NAME lint_new_code_self_test COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/new_code_test.py)
add_test(NAME unity_build COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/unity_test.py ${CMAKE_CXX_COMPILER})

# No program that is installed can switch a mutation point off; those for tests can, or the check would see nothing.
set(check ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/mutation_switch.py)
add_test(NAME mutation_switch_in_tests COMMAND ${check} present $<TARGET_FILE:picket-sim>)
if(TARGET picket AND TARGET picket-master AND TARGET picket-chunkserver)
  add_test(NAME mutation_switch_in_programs
    COMMAND ${check} absent $<TARGET_FILE:picket> $<TARGET_FILE:picket-master> $<TARGET_FILE:picket-chunkserver>)
endif()
