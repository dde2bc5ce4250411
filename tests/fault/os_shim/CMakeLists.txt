# Libraries that are preloaded into the programs: nothing but libc, none of the project's options.
add_library(picket-os-shim SHARED os_shim.cc)
add_library(picket-kill-at-step SHARED kill_at_step.cc)
foreach(library picket-os-shim picket-kill-at-step)
  target_compile_options(${library} PRIVATE -Wall -Wextra -Werror -fno-exceptions -fno-rtti -fno-threadsafe-statics)
  target_link_options(${library} PRIVATE -nodefaultlibs -Wl,-z,defs -lc)
endforeach()
