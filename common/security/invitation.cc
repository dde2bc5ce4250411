#include "common/security/invitation.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <set>

#include "common/base/base64.h"
#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/quiet_parse.h"
#include "common/base/text_input.h"
#include "common/identity/cluster_secret.h"
#include "proto/security.pb.h"

namespace picket {
namespace {

constexpr size_t kMaxInvitationDigits = 32 << 10;
constexpr std::string_view kInvitationMarker = kInvitationPrefix.substr(0, kInvitationPrefix.size() - 1);

// Drops everything outside the base64url alphabet, and the line breaks and quote marks of JSON and HTML.
std::string Base64UrlDigits(std::string_view text) {
  constexpr std::array<std::string_view, 8> kMarkup = {"\\n",    "\\r",   "<br>", "<br/>",
                                                       "<br />", "<wbr>", "&gt;", "&nbsp;"};
  std::string digits;
  for (size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_') {
      digits += c;
    } else if (c == '\\' || c == '<' || c == '&') {
      const auto markup = std::ranges::find_if(kMarkup, [&](auto one) { return text.substr(at).starts_with(one); });
      if (markup != kMarkup.end()) at += markup->size() - 1;
    }
  }
  return digits;
}

// The message at the front of `digits`. Words may follow it directly, so only its checksum tells where it ends.
std::optional<std::string> LeadingInvitation(std::string digits) {
  digits.resize((digits.size() + 3) / 4 * 4, 'A');
  const std::string bytes = FromBase64Url(digits).value_or("");
  uint32_t crc = 0;
  for (size_t size = 1; size + sizeof(crc) <= bytes.size(); ++size) {
    crc = Crc32c(&bytes[size - 1], 1, crc);
    if (LoadFixed<uint32_t>(&bytes[size]) != crc) continue;
    proto::Invitation invitation;
    if (ParseQuietly(bytes.substr(0, size), &invitation) && IsClusterId(invitation.cluster())) {
      return bytes.substr(0, size);
    }
  }
  return std::nullopt;
}

std::set<std::string> FindInvitations(const std::string& digits) {
  std::set<std::string> found;
  for (size_t at = digits.find(kInvitationMarker); at != std::string::npos;) {
    const size_t start = at + kInvitationMarker.size();
    at = digits.find(kInvitationMarker, start);
    auto message = LeadingInvitation(digits.substr(start, std::min(at - start, kMaxInvitationDigits)));
    if (message) found.insert(std::move(*message));
  }
  return found;
}

}  // namespace

std::string FormatInvitation(const proto::Invitation& invitation) {
  std::string bytes = invitation.SerializeAsString();
  PutFixed(&bytes, Crc32c(bytes));
  return std::string(kInvitationPrefix) + Base64Url(bytes);
}

Result<proto::Invitation> ParseInvitation(std::string_view text) {
  const auto invalid = [](std::string why) {
    return Fail(Error(Code::kInvalidArgument, std::move(why))
                    .WithNextStep(fmt::format("pass one whole invitation, which begins with '{}'", kInvitationPrefix)));
  };
  if (text.size() > kMaxInvitationInputBytes) {
    return invalid(fmt::format("this is not an invitation: it is larger than the limit of {} MiB",
                               kMaxInvitationInputBytes >> 20));
  }
  const std::string digits = Base64UrlDigits(DecodeText(text));
  if (!digits.contains(kInvitationMarker)) return invalid("this is not an invitation");
  const std::set<std::string> found = FindInvitations(digits);
  if (found.empty()) return invalid("the invitation is incomplete or has been changed");
  if (found.size() > 1) return invalid(fmt::format("the text contains {} different invitations", found.size()));
  proto::Invitation invitation;
  PICKET_CHECK(invitation.ParseFromString(*found.begin()));
  return invitation;
}

bool ContainsInvitation(std::string_view text) { return !FindInvitations(Base64UrlDigits(DecodeText(text))).empty(); }

}  // namespace picket
