# Optimisation by a profile. A request passes through much code once, with cold caches: laid out and inlined by how it
# really runs, it takes less time (bench/tuning.md).
#
# The first configuration of the preset "dist" runs bench/train, which leaves the profile in the build directory. A
# function that the profile does not name, or whose branches have changed since, is compiled as without one.
set(PICKET_PROFILE "" CACHE STRING "use: optimise by a profile; generate: programs that count for one")
if(NOT PICKET_PROFILE)
  return()
endif()

block()
  # The libraries on the way of a request; others would only take longer to compile.
  set(of_chunkserver picket_base picket_env picket_env_posix picket_proto picket_rpc picket_identity picket_chunkserver)
  set(libraries ${of_chunkserver} picket_master picket_client_core picket_client)
  # Local functions are known by the name of their file, wherever the tree is.
  set(options "SHELL:-mllvm -static-func-full-module-prefix=false")
  string(REGEX MATCH "^[0-9]+" major ${CMAKE_CXX_COMPILER_VERSION})
  find_program(LLVM_PROFDATA NAMES llvm-profdata-${major} llvm-profdata REQUIRED)

  if(PICKET_PROFILE STREQUAL generate)
    list(APPEND options -fprofile-generate)
    target_link_options(picket_options INTERFACE -fprofile-generate)
  elseif(PICKET_PROFILE STREQUAL use)
    set(text ${CMAKE_BINARY_DIR}/picket.proftext)
    if(NOT EXISTS ${text})
      message(STATUS "Generating the profile: an instrumented build and a short benchmark, several minutes")
      execute_process(COMMAND ${PROJECT_SOURCE_DIR}/bench/train --output ${text} COMMAND_ERROR_IS_FATAL ANY)
    endif()
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${text})
    # Named by its content: another profile is another command line, and the libraries are compiled again.
    file(MD5 ${text} digest)
    set(indexed ${CMAKE_BINARY_DIR}/${digest}.profdata)
    execute_process(COMMAND ${LLVM_PROFDATA} merge --output=${indexed}.new ${text} COMMAND_ERROR_IS_FATAL ANY)
    file(COPY_FILE ${indexed}.new ${indexed} ONLY_IF_DIFFERENT)
    list(APPEND options -fprofile-use=${indexed} -Wno-backend-plugin -ffunction-sections)

    # The chunkserver, of which three take part in each write, is optimised once more when it is linked. That takes a
    # minute, so other programs take the machine code that these objects have beside their bitcode.
    set(whole -flto=thin -ffat-lto-objects)
    set_property(TARGET ${of_chunkserver} APPEND PROPERTY COMPILE_OPTIONS ${whole})
    target_link_options(picket-chunkserver PRIVATE ${whole}
      LINKER:--thinlto-cache-dir=${CMAKE_BINARY_DIR}/thinlto LINKER:--thinlto-cache-policy=cache_size_bytes=500m)
  else()
    message(FATAL_ERROR "PICKET_PROFILE is '${PICKET_PROFILE}': it may be use, generate, or empty")
  endif()
  set_property(TARGET ${libraries} APPEND PROPERTY COMPILE_OPTIONS ${options})
endblock()
