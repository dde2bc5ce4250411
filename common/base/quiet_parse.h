// Parses a message that came from a user, without Protobuf's own complaints on standard error. The caller says what is
// wrong with it.
#pragma once

#include <google/protobuf/message_lite.h>

#include <string>

namespace picket {

// Like ParseFromString. Protobuf can only be silenced for the whole process, so its messages from other threads are
// dropped meanwhile. From Protobuf 22 on, that holds for all of Abseil's log.
[[nodiscard]] bool ParseQuietly(const std::string& bytes, google::protobuf::MessageLite* message);

}  // namespace picket
