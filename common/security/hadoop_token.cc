#include "common/security/hadoop_token.h"

#include <bit>
#include <utility>

#include "common/base/base64.h"
#include "common/base/printable.h"
#include "common/identity/cluster_secret.h"

namespace picket {
namespace {

constexpr size_t kMaxTokenNameBytes = 255;
// Hadoop's VLong: 0 to 127 is one byte. A larger number is this byte minus its length, then the number, big-endian.
constexpr int kVLongBase = 0x90;

bool IsTokenName(std::string_view name) { return name.size() <= kMaxTokenNameBytes && IsPrintable(name); }

void AppendVLong(uint64_t value, std::string* out) {
  if (value <= INT8_MAX) {
    out->push_back(static_cast<char>(value));
    return;
  }
  const int length = (static_cast<int>(std::bit_width(value)) + 7) / 8;
  out->push_back(static_cast<char>(kVLongBase - length));
  for (int i = length - 1; i >= 0; --i) out->push_back(static_cast<char>(value >> (8 * i)));
}

void AppendSized(std::string_view bytes, std::string* out) {
  AppendVLong(bytes.size(), out);
  out->append(bytes);
}

std::string TokenBytes(const HadoopToken& token) {
  std::string out;
  for (const auto* field : {&token.identifier, &token.password, &token.kind, &token.service}) AppendSized(*field, &out);
  return out;
}

// The Take functions accept anything. A parser detects malformed input by encoding its result again.
std::string_view TakeBytes(std::string_view* in, uint64_t count) {
  const std::string_view bytes = in->substr(0, count);
  in->remove_prefix(bytes.size());
  return bytes;
}

int64_t TakeVLong(std::string_view* in) {
  if (in->empty()) return 0;
  const int first = static_cast<uint8_t>(TakeBytes(in, 1).front());
  const int length = kVLongBase - first;
  if (length < 1 || length > 8) return first;
  uint64_t value = 0;
  for (const char byte : TakeBytes(in, static_cast<uint64_t>(length))) value = value << 8 | static_cast<uint8_t>(byte);
  return static_cast<int64_t>(value & INT64_MAX);
}

std::string TakeSized(std::string_view* in) { return std::string(TakeBytes(in, static_cast<uint64_t>(TakeVLong(in)))); }

}  // namespace

Error InvalidToken(std::string message) {
  return Error(Code::kPermissionDenied, std::move(message))
      .WithDetail(ErrorDetail::kInvalidToken)
      .WithNextStep("get a new token with 'picket token create' or with Kerberos");
}

std::string TokenPassword(std::string_view user_key, TokenPurpose purpose, std::string_view identifier) {
  return HmacSha256(user_key, std::string(1, static_cast<char>(purpose)).append(identifier));
}

bool IsTokenPassword(std::string_view user_key, TokenPurpose purpose, std::string_view identifier,
                     std::string_view password) {
  return !user_key.empty() && ConstantTimeEqual(TokenPassword(user_key, purpose, identifier), password);
}

Status CheckRenewerName(std::string_view name) {
  if (IsTokenName(name)) return {};
  return Fail(Code::kInvalidArgument, "a token's renewer must be a user name of at most 255 printable bytes");
}

std::string EncodeTokenIdentifier(const proto::DelegationToken& token) {
  std::string out(1, '\0');  // the version
  for (const auto* name : {&token.owner(), &token.renewer(), &token.real_user()}) AppendSized(*name, &out);
  AppendVLong(static_cast<uint64_t>(token.issued_ms()), &out);
  AppendVLong(static_cast<uint64_t>(token.max_expires_ms()), &out);
  AppendVLong(token.number(), &out);
  AppendVLong(token.key_id(), &out);
  return out;
}

Result<proto::DelegationToken> ParseTokenIdentifier(std::string_view bytes) {
  std::string_view in = bytes;
  TakeBytes(&in, 1);
  proto::DelegationToken token;
  bool valid_names = true;
  for (std::string* name : {token.mutable_owner(), token.mutable_renewer(), token.mutable_real_user()}) {
    *name = TakeSized(&in);
    valid_names = valid_names && IsTokenName(*name);
  }
  token.set_issued_ms(TakeVLong(&in));
  token.set_max_expires_ms(TakeVLong(&in));
  token.set_number(static_cast<uint32_t>(TakeVLong(&in) & INT32_MAX));
  token.set_key_id(static_cast<uint32_t>(TakeVLong(&in) & INT32_MAX));
  if (valid_names && !token.owner().empty() && EncodeTokenIdentifier(token) == bytes) return token;
  return Fail(InvalidToken("the delegation token's identifier is malformed"));
}

std::string EncodeTokenUrl(const HadoopToken& token) { return Base64Url(TokenBytes(token)); }

Result<HadoopToken> ParseTokenUrl(std::string_view text) {
  const std::string_view digits = text.substr(0, text.find_last_not_of("=\r\n ") + 1);
  const std::string bytes = text.size() <= kMaxTokenUrlBytes ? FromBase64Url(digits).value_or("") : "";
  std::string_view in = bytes;
  HadoopToken token;
  for (auto* field : {&token.identifier, &token.password, &token.kind, &token.service}) *field = TakeSized(&in);
  if (EncodeTokenUrl(token) == digits) return token;
  return Fail(InvalidToken("the token is malformed or incomplete"));
}

std::string EncodeTokenFile(std::span<const HadoopToken> tokens) {
  std::string out = "HDTS";
  out.push_back('\0');  // the version
  AppendVLong(tokens.size(), &out);
  for (const HadoopToken& token : tokens) {
    AppendSized(token.service, &out);  // its alias
    out += TokenBytes(token);
  }
  AppendVLong(0, &out);  // the number of secret keys
  return out;
}

}  // namespace picket
