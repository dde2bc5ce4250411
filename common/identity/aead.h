// Authenticated encryption with AES-256-GCM and a random nonce. The key has 32 bytes.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/env/env.h"

namespace picket {

// The nonce (12 bytes), the ciphertext, and the tag (16 bytes). `context` is authenticated, but not included.
std::string AeadSeal(Env& env, std::string_view key, std::string_view context, std::string_view plain);
// Nothing if the key or the context is another, or `sealed` was changed.
std::optional<std::string> AeadOpen(std::string_view key, std::string_view context, std::string_view sealed);

}  // namespace picket
