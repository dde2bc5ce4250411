cmake_minimum_required(VERSION 4.4)
include(deploy/compiler.cmake)
# As in the tested builds. CMake's default would also turn the libraries' assertions off.
set(CMAKE_CXX_FLAGS_RELEASE -O2 CACHE STRING "compiler options of the build type Release")
project(picket VERSION 0.7.0 LANGUAGES C CXX)
picket_check_compiler()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and the scan would preprocess every unit once more
set(CMAKE_LINKER_TYPE LLD)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

set(PICKET_SANITIZE "" CACHE STRING "sanitizers, as in -fsanitize=")

# CMake also searches the prefix that it is installed in. One from conda-forge brings its own libatomic, libcurl and
# OpenSSL, and a program that links one of them would load them all. CMAKE_PREFIX_PATH can still name such a prefix.
foreach(prefix IN LISTS CMAKE_SYSTEM_PREFIX_PATH)
  if(EXISTS ${prefix}/conda-meta)
    list(REMOVE_ITEM CMAKE_SYSTEM_PREFIX_PATH ${prefix})
  endif()
endforeach()

find_program(CCACHE ccache)
if(CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  # A precompiled header needs ccache told that its time stamps do not matter.
  # In depend mode it does not run the preprocessor on a miss, which would read all precompiled headers again.
  # The tunable puts the compiler's heap on huge pages, which saves page faults and TLB misses.
  set(CMAKE_CXX_COMPILER_LAUNCHER env CCACHE_SLOPPINESS=pch_defines,time_macros CCACHE_DEPEND=1
    GLIBC_TUNABLES=glibc.malloc.hugetlb=1 ${CCACHE})
  # Checkouts then share the cache, so a generated source file must not contain the checkout's path. Clang's
  # precompiled headers do contain it.
  if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    list(INSERT CMAKE_CXX_COMPILER_LAUNCHER 1 CCACHE_BASEDIR=${PROJECT_SOURCE_DIR})
    set(CMAKE_UNITY_BUILD_RELOCATABLE ON)
  endif()
  # The compiler is faster still with the allocator that the servers use.
  find_library(MIMALLOC_LIBRARY mimalloc)
  if(MIMALLOC_LIBRARY MATCHES "[.]so$" AND NOT CMAKE_CROSSCOMPILING)
    list(INSERT CMAKE_CXX_COMPILER_LAUNCHER 1 LD_PRELOAD=${MIMALLOC_LIBRARY} MIMALLOC_LARGE_OS_PAGES=1)
  endif()
endif()

find_package(Python3 3.10 REQUIRED COMPONENTS Interpreter)
find_package(Threads REQUIRED)
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS filesystem)
include(deploy/protobuf.cmake)
find_package(leveldb REQUIRED)
# Debian's shared library brings its own snappy; its CMake file asks for a development package nobody needs.
set_property(TARGET leveldb::leveldb PROPERTY INTERFACE_LINK_LIBRARIES Threads::Threads)
find_package(OpenSSL REQUIRED)
find_package(EXPAT REQUIRED)
find_package(fmt REQUIRED)
find_package(spdlog REQUIRED)
find_package(CLI11 REQUIRED)
find_package(nlohmann_json REQUIRED)
find_package(tomlplusplus REQUIRED)
# Its core only: Debian's CMake file wants the libraries of its HTTP server too.
find_library(PROMETHEUS_CORE_LIBRARY prometheus-cpp-core REQUIRED)
# Abseil's CMake file would link every program with seven more of its libraries.
find_library(ABSEIL_STRINGS_LIBRARY absl_strings REQUIRED)

# Other versions have warnings of their own, which must not keep a user from building.
set(tested_tools OFF)
if("${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}" MATCHES "^(GNU 16|Clang 22)[.]"
   AND NOT PICKET_PROTOBUF_HAS_ABSEIL)
  set(tested_tools ON)
endif()
option(PICKET_WERROR "treat warnings as errors" ${tested_tools})

# Options every target of ours shares.
add_library(picket_options INTERFACE)
target_include_directories(picket_options INTERFACE ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
target_compile_definitions(picket_options INTERFACE
  BOOST_ASIO_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED
  BOOST_FILESYSTEM_NO_DEPRECATED
  PICKET_VERSION="${PROJECT_VERSION}")
target_compile_options(picket_options INTERFACE
  -Wall -Wextra -Wnon-virtual-dtor -Woverloaded-virtual -Wno-missing-field-initializers
  # g++'s plain -Wshadow also objects to scoped enumerators, and to a constructor's parameter with a member's name.
  $<IF:$<CXX_COMPILER_ID:GNU>,-Wshadow=local,-Wshadow>
  $<$<BOOL:${PICKET_WERROR}>:-Werror> -fno-omit-frame-pointer
  "$<$<COMPILE_LANG_AND_ID:CXX,Clang>:SHELL:-Xclang -fno-pch-timestamp>")
# A call of a task and its return must be jumps (common/env/task.h), or a long loop of co_await overflows the stack.
# Below -O2, g++ makes them so only with this option. It would also ignore an attribute of clang with a mere warning.
target_compile_options(picket_options INTERFACE
  "$<$<COMPILE_LANG_AND_ID:CXX,GNU>:-foptimize-sibling-calls;-Werror=attributes>")
# False alarms of g++: for the coroutines of a combined unit, GoogleTest's macros, and copies of an empty std::optional.
target_compile_options(picket_options INTERFACE
  "$<$<COMPILE_LANG_AND_ID:CXX,GNU>:-Wno-subobject-linkage;-Wno-dangling-else;-Wno-maybe-uninitialized>")
target_compile_options(picket_options INTERFACE -Wno-cpp)  # Debian 12's Abseil includes <ciso646>
# SSE 4.2 and POPCNT, which every x86-64 server since 2009 has. Other architectures use the compiler's default.
if(CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|AMD64)$")
  target_compile_options(picket_options INTERFACE -march=x86-64-v2)
endif()
# What clang needs besides. tests/lint/new-code gives clang-tidy the same options.
execute_process(COMMAND ${PICKET_GXX} -print-libgcc-file-name OUTPUT_VARIABLE gcc_dir OUTPUT_STRIP_TRAILING_WHITESPACE)
file(REAL_PATH ${gcc_dir} gcc_dir)
cmake_path(GET gcc_dir PARENT_PATH gcc_dir)
set(PICKET_CLANG_OPTIONS --gcc-install-dir=${gcc_dir} CACHE INTERNAL "")
if(fmt_VERSION MATCHES "^10[.]")
  # It rejects the format strings inside fmt 10, unless their check is left to run time.
  set(PICKET_CLANG_OPTIONS ${PICKET_CLANG_OPTIONS} -DFMT_CONSTEVAL= CACHE INTERNAL "")
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  add_compile_options(${PICKET_CLANG_OPTIONS})
  add_link_options(--gcc-install-dir=${gcc_dir})
endif()
if(PICKET_SANITIZE)
  target_compile_options(picket_options INTERFACE -fsanitize=${PICKET_SANITIZE} -fno-sanitize-recover=all)
  target_link_options(picket_options INTERFACE -fsanitize=${PICKET_SANITIZE})
  # Asio's recycled blocks would hide a use after free.
  target_compile_definitions(picket_options INTERFACE BOOST_ASIO_DISABLE_SMALL_BLOCK_RECYCLING)
  add_link_options(LINKER:-rpath,${gcc_dir})
else()
  # Debian's libstdc++ is too old, so each program has its own. That is hidden from Debian's libraries, which go on using
  # theirs. Both share the unwinder in libgcc_s, and the newer arithmetic that Debian's lacks comes from libgcc.a.
  add_link_options(-static-libstdc++ LINKER:--exclude-libs,libstdc++.a
    $<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:LINKER:--version-script=${PROJECT_SOURCE_DIR}/deploy/program.map>)
  target_link_libraries(picket_options INTERFACE gcc)
endif()
target_link_libraries(picket_options INTERFACE Threads::Threads)

include(deploy/targets.cmake)
include(GNUInstallDirs)
include(CTest)

add_subdirectory(proto)
add_subdirectory(common)
add_subdirectory(master)
add_subdirectory(chunkserver)
add_subdirectory(client)
target_compile_options(picket_hadoop_proto PRIVATE ${PICKET_COLD_OPTIONS})
include(deploy/optimize.cmake)
add_subdirectory(deploy)
add_subdirectory(bench)
if(BUILD_TESTING)
  add_subdirectory(tests)
endif()

# The programs and libraries that users get.
add_custom_target(picket_shipped)
foreach(target picket picket-master picket-chunkserver picket-gateway picket-mount picket-csi picket_client_archive
    picket-torture-worker picket-failpoints picket-hadoop picket-python picket-python-package)
  if(TARGET ${target})
    add_dependencies(picket_shipped ${target})
  endif()
endforeach()
