// The IDs and secrets of S3 access keys (docs/protocol/security.md). Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/error.h"

namespace picket {

// kPermissionDenied with ErrorDetail::kInvalidToken.
Error InvalidAccessKey(std::string message);

// The number of a key with a scope has this bit, so that the key never passes for an unlimited one when its row is
// gone.
inline constexpr uint32_t kScopedKeyBit = uint32_t{1} << 29;
inline constexpr size_t kMaxImportedKeyBytes = 128;  // of its ID, and of its secret

// Also accepts the ID of an imported key. InvalidAccessKey, which does not quote `id`.
Status CheckAccessKeyId(std::string_view id);

// 20 characters, like those of AWS. A restored master uses numbers again, so the ID also has 40 bits of `random`.
std::string EncodeAccessKeyId(uint32_t number, uint64_t random);
// The key's number, or InvalidAccessKey. The error does not quote `id`, which may be a secret in the wrong place.
Result<uint32_t> ParseAccessKeyId(std::string_view id);

// 40 hexadecimal digits, which need no quoting in a shell, a URL or a configuration file.
std::string SecretAccessKey(std::string_view user_key, std::string_view id);

}  // namespace picket
