// The file has_metadata in a master's directory, beside meta/. Without it, a master that has lost all of meta/ could
// not be told from a new one, and would start with an empty namespace in epoch 1. Only its existence counts.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/error.h"
#include "common/env/fs.h"

namespace picket {

inline constexpr std::string_view kMetadataMarker = "has_metadata";
inline constexpr std::string_view kMetadataMarkerText =
    "While this file exists, the master does not start without its metadata.\n";

// What the rest of a master's directory says about meta/.
enum class ExpectedMetadata : uint8_t {
  kUnknown,      // it may be new
  kNotEmpty,     // an earlier release has served from it
  kAcknowledged  // it is not empty, and it has the file `acknowledged`
};

Task<Result<ExpectedMetadata>> ReadMetadataMarker(Fs* fs, std::string master_dir);
// Durable on return. REQUIRES: meta/ is as kAcknowledged says, durably.
Task<Status> WriteMetadataMarker(Fs* fs, std::string master_dir);

}  // namespace picket
