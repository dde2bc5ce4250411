# The quickstart does not install GoogleTest. The next configuration looks for it again.
find_package(GTest QUIET)
if(NOT TARGET GTest::gmock)
  message(STATUS "The tests are left out, because GoogleTest is not installed; tests/run installs it")
  return()
endif()
include(GoogleTest)

# Tests have a precompiled header of their own, and are not optimised: their code runs
# once, what they test is optimised all the same, and a clean build is a third shorter.
add_library(picket_test_pch OBJECT pch.cc)
target_link_libraries(picket_test_pch PUBLIC picket_options fmt::fmt protobuf::libprotobuf GTest::gtest GTest::gmock)
target_compile_options(picket_test_pch PRIVATE -O0)
target_precompile_headers(picket_test_pch PRIVATE [["tests/pch.h"]])
add_dependencies(picket_test_pch picket_proto_sources)

# Programs that link it can switch a mutation point off (common/base/mutation.h). Nothing that is installed does.
add_library(picket_mutation_switch OBJECT mutation_switch.cc)
target_link_libraries(picket_mutation_switch PRIVATE picket_options)
target_include_directories(picket_mutation_switch PRIVATE ${CMAKE_SOURCE_DIR})

# Time limits of one GoogleTest case, and of a batch of the model or the simulator.
set(test_seconds 300)
set(batch_seconds 5400)
if(PICKET_SANITIZE)
  set(test_seconds 900)
  set(batch_seconds 7200)
endif()

# Tests and simulations allocate and free large buffers all the time. Keeping that memory saves its page faults.
set(test_heap GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.mmap_threshold=0x2000000:glibc.malloc.trim_threshold=0x40000000)

# tests/run --full installs Hadoop and the other clients before it configures. A build without them skips their tests.
if(NOT DEFINED ENV{PICKET_CONDA_ENV} AND NOT EXISTS ${PROJECT_SOURCE_DIR}/build/hdfs-clients/conda)
  file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/without_clients.cmake "set(ENV{PICKET_BUILT_WITHOUT_CLIENTS} 1)\n")
  set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_BINARY_DIR}/without_clients.cmake)
endif()

# Each test has one label for its kind, with a budget in budgets.toml. The default tier of tests/run has the kinds unit,
# contract and sim, and the tests with the further label `quick`. Every other test runs with --full.
#
# ctest begins with the tests of the highest COST. Unit and contract tests have the highest, so they report first. The
# suites with real processes follow. Each takes one of the few slots of the resource `suites`, which tests/run defines,
# so the simulator and then the background tests run beside them, and keep the cores busy until the end.
set(cost_of_unit 9000)
set(cost_of_contract 8000)
set(cost_of_sim 200)

# For add_test: a repetition that CI leaves to tests/release. It runs with `ctest -C gate`.
set(in_the_gate CONFIGURATIONS gate long)

# picket_suite(NAME SECONDS): the test NAME starts real processes, and may take that long. SECONDS is 300 or more.
function(picket_suite name seconds)
  set_tests_properties(${name} PROPERTIES TIMEOUT ${seconds} COST ${seconds} RESOURCE_GROUPS suites:1)
endfunction()

# picket_background_test(NAME LABEL RANK COMMAND... [${in_the_gate}]): a test that only computes. It has a low priority,
# so that it does not delay the suites. Long tests get a high RANK, up to 100, because they must not begin last.
function(picket_background_test name label rank)
  add_test(NAME ${name} COMMAND nice -n 5 ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS ${label} COST ${rank} TIMEOUT ${batch_seconds} ENVIRONMENT ${test_heap})
endfunction()

# The programs that the default tier runs.
add_custom_target(picket_quick)
add_dependencies(picket_quick picket picket-master picket-chunkserver picket-gateway picket-mount picket-failpoints
  picket-os-shim picket-sim daemon_example)
if(TARGET picket-python)
  add_dependencies(picket_quick picket-python)
endif()

# picket_test(NAME SOURCES... LINK...): a GoogleTest binary, each of its tests known to ctest. Their label is the first
# word of NAME.
function(picket_test name)
  cmake_parse_arguments(ARG "" "" "SOURCES;LINK" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE picket_options fmt::fmt protobuf::libprotobuf ${ARG_LINK}
    GTest::gtest GTest::gmock GTest::gtest_main picket_mutation_switch)
  set_target_properties(${name} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
  target_compile_options(${name} PRIVATE -fPIC -O0)
  target_precompile_headers(${name} REUSE_FROM picket_test_pch)
  picket_unity(${name})
  add_dependencies(picket_quick ${name})
  # Each case is a process, which would begin by relocating the program.
  if(NOT PICKET_SANITIZE OR PICKET_SANITIZE MATCHES undefined)
    target_link_options(${name} PRIVATE -no-pie)
  endif()
  string(REGEX MATCH "^[a-z]+" label ${name})
  # A build at the lowest priority may get no processor for minutes. A parameter's bytes would widen each line of ctest.
  gtest_discover_tests(${name} DISCOVERY_TIMEOUT 3600 NO_PRETTY_VALUES
    PROPERTIES TIMEOUT ${test_seconds} ENVIRONMENT ${test_heap} LABELS ${label} COST ${cost_of_${label}})
endfunction()

if(PICKET_PROFILE)
  add_library(picket_unshipped_pch OBJECT ../common/pch/pch.cc)
  target_link_libraries(picket_unshipped_pch PUBLIC picket_options fmt::fmt protobuf::libprotobuf)
  target_compile_options(picket_unshipped_pch PRIVATE -O0)
  target_precompile_headers(picket_unshipped_pch PRIVATE ../common/pch/pch.h)
  add_dependencies(picket_unshipped_pch picket_proto_sources)
endif()

# In the preset "dist", test code gets no line tables, and its cold part is not optimised. The folder `fault` is an
# exception, because picket-torture is shipped.
function(picket_test_folder dir)
  if(PICKET_PROFILE AND NOT dir STREQUAL fault)
    string(APPEND CMAKE_CXX_FLAGS_RELEASE " -g0")
    set(PICKET_COLD_OPTIONS -O0)
    set(PICKET_COLD_PCH picket_unshipped_pch)
  endif()
  add_subdirectory(${dir})
endfunction()

foreach(dir model sim fuzz unit/base unit/rpc unit/master unit/fragments unit/chunkserver unit/cli unit/client unit/csi unit/gateway contract fault compat lint)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${dir}/CMakeLists.txt)
    picket_test_folder(${dir})
  endif()
endforeach()
