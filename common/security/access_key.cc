#include "common/security/access_key.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/hex.h"
#include "common/base/number.h"
#include "common/security/hadoop_token.h"

namespace picket {
namespace {

constexpr std::string_view kKeyIdPrefix = "PK";
constexpr size_t kKeyNumberDigits = 8;
constexpr size_t kKeyRandomDigits = 10;
constexpr size_t kSecretAccessKeyBytes = 20;

}  // namespace

Error InvalidAccessKey(std::string message) {
  return InvalidToken(std::move(message)).WithNextStep("get a new key with 'picket s3 key create'");
}

Status CheckAccessKeyId(std::string_view id) {
  constexpr std::string_view kAllowed = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.@";
  if (id.size() >= 3 && id.size() <= kMaxImportedKeyBytes && id.find_first_not_of(kAllowed) == id.npos) return {};
  return Fail(InvalidAccessKey(
      fmt::format("the access key ID is malformed: it must have 3 to {} letters, digits and characters of -_.@",
                  kMaxImportedKeyBytes)));
}

std::string EncodeAccessKeyId(uint32_t number, uint64_t random) {
  return fmt::format("{}{:0{}X}{:0{}X}", kKeyIdPrefix, number, kKeyNumberDigits, random >> (64 - 4 * kKeyRandomDigits),
                     kKeyRandomDigits);
}

Result<uint32_t> ParseAccessKeyId(std::string_view id) {
  if (id.size() != kKeyIdPrefix.size() + kKeyNumberDigits + kKeyRandomDigits || !id.starts_with(kKeyIdPrefix) ||
      id.find_first_not_of("0123456789ABCDEF", kKeyIdPrefix.size()) != std::string_view::npos) {
    return Fail(InvalidAccessKey("the access key ID is malformed: it must be PK and 18 upper-case hexadecimal digits"));
  }
  return *ParseNumber<uint32_t>(id.substr(kKeyIdPrefix.size(), kKeyNumberDigits), 16);
}

std::string SecretAccessKey(std::string_view user_key, std::string_view id) {
  return BytesToHex(TokenPassword(user_key, TokenPurpose::kAccessKey, id).substr(0, kSecretAccessKeyBytes));
}

}  // namespace picket
