# How Picket's libraries and programs are compiled. These keep a clean build short:
#
# * The sources of one target are compiled as one translation unit, so their headers are parsed and their templates
#   instantiated once.
# * Code that is not on the path of a request ("cold") is compiled with PICKET_COLD_OPTIONS.
# * PICKET_INLINE_LESS lowers the cost of optimising the rest.
#
# The last two make slower programs, so they are off by default. The presets of the quickstart and the tests set them.

option(PICKET_UNITY "compile the sources of each target as one translation unit" ON)
option(PICKET_UNITY_BY_FOLDER "one translation unit for each folder: a slower clean build, faster rebuilds" OFF)
set(PICKET_COLD_OPTIONS "" CACHE STRING "compiler options for code that is not on the path of a request")
option(PICKET_INLINE_LESS "inline only the smallest functions: a faster build, slower programs" OFF)

# Folders that requests pass through once, and that are costly to optimise. They count as cold, except in a build with a
# profile, which inlines across the whole path of a request.
set(PICKET_COLD_WITHOUT_PROFILE
  chunkserver/coding chunkserver/coding/building chunkserver/coding/salvage
  client/blocking client/blocking/hadoop
  client/gateway/auth client/gateway/hdfs client/gateway/hdfs/secure client/gateway/s3
  master/operations/audit master/writing/attachments master/writing/files master/writing/leases master/writing/objects
  master/writing/service master/writing/write)
list(TRANSFORM PICKET_COLD_WITHOUT_PROFILE PREPEND ${PROJECT_SOURCE_DIR}/)

# Files and folders that are a translation unit of their own.
set(PICKET_COMPILE_ALONE
  # The linker must be able to leave these out.
  client/gateway/auth/kerberos client/gateway/gateway client/gateway/s3 client/gateway/s3/wire
  client/blocking/hadoop common/base/mutation common/env/posix/asio_impl
  # These have a clash of names that unity.py cannot resolve.
  client/blocking/convert client/cli/admin/fsck_report client/cli/demo client/cli/dev/cluster_secure
  master/writing/leases/reconciler
  tests/contract/posix_env_test tests/model/features
  tests/sim/checkers/cell_history tests/sim/checkers/linearizable_test tests/sim/checkers/name_history
  tests/sim/world/event_text tests/unit/chunkserver/control tests/unit/chunkserver/replica
  tests/unit/chunkserver/replica/overwrite_test tests/unit/client/write/write_test
  tests/unit/master/leases/grant_plan_test tests/unit/master/recovery/recovery_plan_test)

# A target has one unit for each of these trees, which are regular expressions, and one for the rest. They keep each unit
# with handlers of the master small enough to compile in about 20 s.
set(PICKET_UNITY_TREES
  master/metadata "master/operations/(admin|health|status)" "master/operations/(archive|disaster|group)" master/operations
  master/writing/files master/writing/service master/writing)

# The generated files, for tools that parse the sources without building them. It needs Ninja.
add_custom_target(picket_generated DEPENDS ${PROJECT_BINARY_DIR}/proto/etcd.pb.h ${PROJECT_BINARY_DIR}/proto/hdfs/hadoop.pb.h)
add_dependencies(picket_generated picket_proto_sources)

# picket_unity(TARGET): replaces the target's sources with translation units that include them.
function(picket_unity target)
  if(NOT PICKET_UNITY)
    return()
  endif()
  get_target_property(sources ${target} SOURCES)
  set(compiled)
  set(units)
  set(outputs)
  foreach(source ${sources})
    cmake_path(ABSOLUTE_PATH source NORMALIZE)
    cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR} OUTPUT_VARIABLE stem)
    cmake_path(REMOVE_EXTENSION stem)
    get_source_file_property(generated ${source} GENERATED)
    if(generated OR stem IN_LIST PICKET_COMPILE_ALONE)
      list(APPEND compiled ${source})
      continue()
    endif()
    set(unit ${target})
    cmake_path(GET stem PARENT_PATH folder)
    if(PICKET_UNITY_BY_FOLDER OR folder IN_LIST PICKET_COMPILE_ALONE)
      string(MAKE_C_IDENTIFIER ${target}_${folder} unit)
    else()
      foreach(tree ${PICKET_UNITY_TREES})
        if(stem MATCHES "^${tree}/")
          string(MAKE_C_IDENTIFIER ${target}_${tree} unit)
          break()
        endif()
      endforeach()
    endif()
    list(APPEND units ${unit})
    list(APPEND sources_of_${unit} ${source})
  endforeach()
  list(REMOVE_DUPLICATES units)
  set(script ${PROJECT_SOURCE_DIR}/deploy/unity.py)
  file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/Unity)
  foreach(unit ${units})
    list(LENGTH sources_of_${unit} count)
    if(count EQUAL 1)
      list(APPEND compiled ${sources_of_${unit}})
      continue()
    endif()
    set(output ${CMAKE_CURRENT_BINARY_DIR}/Unity/${unit}.cc)
    set(included)
    foreach(source ${sources_of_${unit}})
      cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
      list(APPEND included ${source})
    endforeach()
    add_custom_command(OUTPUT ${output}
      COMMAND Python3::Interpreter ${script} ${output} ${included}
      WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
      DEPENDS ${script} ${sources_of_${unit}}
      VERBATIM)
    list(APPEND outputs ${output})
  endforeach()
  # As commands of the target itself they would wait until all libraries that it links are built.
  # ALL, because tests/lint/new-code also reads the units of targets that are not built by default.
  add_custom_target(${target}_units ALL DEPENDS ${outputs})
  add_dependencies(${target} ${target}_units)
  add_dependencies(picket_generated ${target}_units)
  set_property(TARGET ${target} PROPERTY SOURCES ${outputs} ${compiled})
endfunction()

# Clang accepts a precompiled header only at the optimisation level it was made for, so there are two.
set(PICKET_COLD_PCH picket_cold_pch)
function(picket_compile target cold)
  picket_unity(${target})
  if(cold)
    target_compile_options(${target} PRIVATE ${PICKET_COLD_OPTIONS})
    target_precompile_headers(${target} REUSE_FROM ${PICKET_COLD_PCH})
  else()
    target_precompile_headers(${target} REUSE_FROM picket_pch)
    # The simulator spends most of its time in the libraries that are left out here.
    if(PICKET_INLINE_LESS AND CMAKE_CXX_COMPILER_ID STREQUAL Clang AND NOT target MATCHES "^picket_(base|env|rpc|sim.*)$")
      target_compile_options(${target} PRIVATE "SHELL:-mllvm -inline-threshold=25" "SHELL:-mllvm -inlinehint-threshold=50")
    endif()
  endif()
endfunction()

# picket_link_first(LIBRARY): puts the objects of an optimised library before all others in each program that links it.
# The linker keeps the first copy of an inline function, and hot paths must not get the unoptimised one of cold code.
function(picket_link_first library)
  target_link_options(${library} INTERFACE "$<FILTER:$<TARGET_OBJECTS:${library}>,EXCLUDE,/base/mutation[.]cc>")
endfunction()

# picket_library(NAME [COLD] SOURCES files... [COLD_FOLDERS folders...] [LINK libraries...]): a static library.
# COLD_FOLDERS names the cold part of a library that is not cold as a whole; "." is the library's own folder.
function(picket_library name)
  cmake_parse_arguments(ARG "COLD" "" "SOURCES;COLD_FOLDERS;LINK" ${ARGN})
  # The profile does not cover the gateway, which bench/train needs only to link the CLI.
  if(ARG_COLD_FOLDERS AND (NOT PICKET_PROFILE OR (PICKET_PROFILE STREQUAL generate AND name STREQUAL picket_gateway)))
    list(APPEND ARG_COLD_FOLDERS ${PICKET_COLD_WITHOUT_PROFILE})
  endif()
  set(cold_sources)
  foreach(folder ${ARG_COLD_FOLDERS})
    cmake_path(ABSOLUTE_PATH folder NORMALIZE)
    file(GLOB candidates ${folder}/*.cc)
    foreach(source ${candidates})
      cmake_path(NORMAL_PATH source)
      if(source IN_LIST ARG_SOURCES)
        list(APPEND cold_sources ${source})
      endif()
    endforeach()
  endforeach()
  list(REMOVE_ITEM ARG_SOURCES ${cold_sources} "")
  add_library(${name} STATIC ${ARG_SOURCES})
  target_link_libraries(${name} PUBLIC picket_options ${ARG_LINK})
  picket_compile(${name} ${ARG_COLD})
  if(NOT ARG_COLD)
    picket_link_first(${name})
  endif()
  if(cold_sources)
    add_library(${name}_cold OBJECT ${cold_sources})
    target_link_libraries(${name}_cold PUBLIC picket_options ${ARG_LINK})
    picket_compile(${name}_cold TRUE)
    target_sources(${name} PRIVATE $<TARGET_OBJECTS:${name}_cold>)
  endif()
endfunction()

# picket_executable(NAME [COLD] SOURCES files... [LINK libraries...])
function(picket_executable name)
  cmake_parse_arguments(ARG "COLD" "" "SOURCES;LINK" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  # As the libraries, or the precompiled header would not fit.
  set_target_properties(${name} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
  target_compile_options(${name} PRIVATE -fPIC)
  target_link_libraries(${name} PRIVATE picket_options ${ARG_LINK})
  picket_compile(${name} ${ARG_COLD})
  if(ARG_COLD)
    add_dependencies(${name} picket_strings)
    target_link_options(${name} PRIVATE $<TARGET_OBJECTS:picket_strings>)
  endif()
endfunction()
