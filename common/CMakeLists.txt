foreach(target picket_pch picket_cold_pch)
  add_library(${target} OBJECT pch/pch.cc)
  target_link_libraries(${target} PUBLIC picket_options fmt::fmt protobuf::libprotobuf)
  add_dependencies(${target} picket_proto_sources)
  target_precompile_headers(${target} PRIVATE [["common/pch/pch.h"]])
endforeach()
target_compile_options(picket_cold_pch PRIVATE ${PICKET_COLD_OPTIONS})

add_library(picket_strings OBJECT pch/strings.cc)
target_link_libraries(picket_strings PRIVATE picket_options)

picket_library(picket_base
  SOURCES base/ascii.cc base/base64.cc base/check.cc base/crc32c.cc base/erasure/code.cc base/error.cc base/hex.cc
          base/ids.cc base/mutation.cc base/piece_crcs.cc base/printable.cc base/quiet_parse.cc base/record_frame.cc
          base/http_text.cc base/text_input.cc base/utc_time.cc base/utf8.cc
  LINK ${ABSEIL_STRINGS_LIBRARY} Boost::headers isal fmt::fmt protobuf::libprotobuf)

# the seam
picket_library(picket_env
  SOURCES env/env.cc env/fs.cc env/net.cc env/peer.cc env/sync.cc env/task.cc
  LINK picket_base Boost::headers)

add_subdirectory(env/posix)
add_subdirectory(rpc)
add_subdirectory(obs)
add_subdirectory(identity)
add_subdirectory(security)
add_subdirectory(daemon)
