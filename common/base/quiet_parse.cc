#include "common/base/quiet_parse.h"

#include <google/protobuf/stubs/common.h>

#if GOOGLE_PROTOBUF_VERSION >= 4022000
#include <absl/log/globals.h>
#else
#include <google/protobuf/stubs/logging.h>
#endif

namespace picket {

bool ParseQuietly(const std::string& bytes, google::protobuf::MessageLite* message) {
#if GOOGLE_PROTOBUF_VERSION >= 4022000
  constexpr auto kSilent = absl::LogSeverityAtLeast::kFatal;
  const absl::LogSeverityAtLeast before = absl::MinLogLevel();
  // If another thread is in here, the level is that thread's to restore.
  if (before >= kSilent) return message->ParseFromString(bytes);
  absl::SetMinLogLevel(kSilent);
  const bool parsed = message->ParseFromString(bytes);
  absl::SetMinLogLevel(before);
  return parsed;
#else
  const google::protobuf::LogSilencer quiet;
  return message->ParseFromString(bytes);
#endif
}

}  // namespace picket
