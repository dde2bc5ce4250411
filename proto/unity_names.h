// Lets several files that protoc generated share a translation unit. CMake defines PICKET_FILE anew for each.
#pragma once

// This header uses `schemas` as well, so it must come before the macros.
#include <google/protobuf/generated_message_reflection.h>

#define PICKET_JOIN_TOKENS(a, b) a##b
#define PICKET_JOIN(a, b) PICKET_JOIN_TOKENS(a, b)
#define schemas PICKET_JOIN(schemas_, PICKET_FILE)
#define file_default_instances PICKET_JOIN(file_default_instances_, PICKET_FILE)
