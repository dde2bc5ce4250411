# Chooses the compiler, unless -DCMAKE_CXX_COMPILER or a clang in CXX names one: the oldest clang from 19 on, which is
# the one that deploy/install-deps installs. The C compiler is the one of the same version.
block()
  if(NOT CMAKE_CXX_COMPILER AND NOT CMAKE_TOOLCHAIN_FILE)
    set(names)
    if("$ENV{CXX}" MATCHES "clang")
      list(APPEND names "$ENV{CXX}")
    endif()
    foreach(major RANGE 19 40)
      list(APPEND names clang++-${major})
    endforeach()
    # The last one lets CMakeLists.txt say which compiler is needed.
    find_program(CMAKE_CXX_COMPILER NAMES ${names} clang++ c++)
  endif()
  if(NOT CMAKE_C_COMPILER AND CMAKE_CXX_COMPILER MATCHES "^(.*clang)[+][+]([^/]*)$")
    set(CMAKE_C_COMPILER ${CMAKE_MATCH_1}${CMAKE_MATCH_2} CACHE STRING "C compiler")
  endif()
endblock()
