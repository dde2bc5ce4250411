// Hadoop's tokens: delegation identifiers, passwords, URL strings and token files (docs/protocol/security.md). Pure.
// The parsers fail with InvalidToken, and never quote their input.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "common/base/error.h"
#include "proto/delegation.pb.h"

namespace picket {

inline constexpr std::string_view kHdfsTokenKind = "HDFS_DELEGATION_TOKEN";
inline constexpr std::string_view kWebHdfsTokenKind = "SWEBHDFS delegation";
inline constexpr size_t kMaxTokenUrlBytes = 4096;

// Kind and service only help a client to select a token. The password does not cover them.
struct HadoopToken {
  std::string identifier;
  std::string password;
  std::string kind = {};
  std::string service = {};
  bool operator==(const HadoopToken&) const = default;
};

// kPermissionDenied with ErrorDetail::kInvalidToken.
Error InvalidToken(std::string message);

// A password of one purpose is useless for another.
enum class TokenPurpose : uint8_t { kDelegation = 1, kBlock = 2, kDataKey = 3, kRedirect = 4, kAccessKey = 5 };
// 32 bytes.
std::string TokenPassword(std::string_view user_key, TokenPurpose purpose, std::string_view identifier);
// Compares in constant time.
bool IsTokenPassword(std::string_view user_key, TokenPurpose purpose, std::string_view identifier,
                     std::string_view password);

// kInvalidArgument unless an identifier can hold it.
Status CheckRenewerName(std::string_view name);
std::string EncodeTokenIdentifier(const proto::DelegationToken& token);
// Accepts only the canonical encoding, with printable names of at most 255 bytes. Leaves `expires_ms` 0.
Result<proto::DelegationToken> ParseTokenIdentifier(std::string_view bytes);

// The value of WebHDFS's `delegation`, `token` and `urlString`.
std::string EncodeTokenUrl(const HadoopToken& token);
Result<HadoopToken> ParseTokenUrl(std::string_view text);

// The content of a file for HADOOP_TOKEN_FILE_LOCATION.
std::string EncodeTokenFile(std::span<const HadoopToken> tokens);

}  // namespace picket
