# A library that is preloaded into the release programs: nothing but libc, none of the project's options.
add_library(picket-failpoints SHARED failpoints.cc rules.cc)
target_compile_options(picket-failpoints PRIVATE -O2 -Wall -Wextra -Werror -fno-exceptions -fno-rtti
  -fno-threadsafe-statics -fvisibility=hidden -U_FORTIFY_SOURCE)
target_link_options(picket-failpoints PRIVATE -nodefaultlibs -Wl,-z,defs -lc)
