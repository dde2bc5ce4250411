# Finds Protobuf 3.21 or later. From 22 on it needs Abseil, which only its own CMake files know. Debian's 3.21 has no
# such files.
find_package(Protobuf CONFIG QUIET)
if(NOT Protobuf_FOUND)
  find_package(Protobuf MODULE REQUIRED)
endif()

# Release 22 calls itself 4.22 or 22.
if(Protobuf_VERSION VERSION_LESS 3.21)
  message(FATAL_ERROR "Picket needs Protobuf 3.21 or later, and found ${Protobuf_VERSION}. Run deploy/install-deps.")
elseif(Protobuf_VERSION VERSION_LESS 4)
  set(PICKET_PROTOBUF_HAS_ABSEIL OFF)
elseif(NOT TARGET absl::log_globals)
  message(FATAL_ERROR
    "Protobuf ${Protobuf_VERSION} was found without its CMake files. Install those and Abseil's, and name their "
    "prefix in CMAKE_PREFIX_PATH.")
else()
  set(PICKET_PROTOBUF_HAS_ABSEIL ON)
endif()
