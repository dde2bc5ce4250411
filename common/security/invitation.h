// The text form of an invitation: a prefix, then the message and its CRC32C in base64url.
#pragma once

#include <string>
#include <string_view>

#include "common/base/error.h"

namespace picket {
namespace proto {
class Invitation;
}

inline constexpr std::string_view kInvitationPrefix = "picket-invitation1.";
// Includes the text around the invitation.
inline constexpr size_t kMaxInvitationInputBytes = 1 << 20;

std::string FormatInvitation(const proto::Invitation& invitation);
// Finds the invitation in `text`, where it may be quoted, wrapped or surrounded by other text. kInvalidArgument unless
// there is exactly one; the message does not repeat the text.
Result<proto::Invitation> ParseInvitation(std::string_view text);
// Whether `text` contains at least one complete invitation.
bool ContainsInvitation(std::string_view text);

}  // namespace picket
