# A library that is preloaded into the programs: nothing but libc, none of the project's options.
add_library(picket-os-shim SHARED os_shim.cc)
target_compile_options(picket-os-shim PRIVATE -Wall -Wextra -Werror -fno-exceptions -fno-rtti -fno-threadsafe-statics)
target_link_options(picket-os-shim PRIVATE -nodefaultlibs -fuse-ld=lld -Wl,-z,defs -lc)
