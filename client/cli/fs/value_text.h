// Values of extended attributes as hdfs and getfattr(1) spell them: "text" in quotes, 0x and hex, 0s and base64. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace picket::cli {

enum class ValueEncoding { kText, kHex, kBase64 };
// "text", "hex", "base64"; nullopt: another word.
std::optional<ValueEncoding> ValueEncodingOf(std::string_view word);

std::string ValueText(std::string_view value, ValueEncoding encoding);
// What has neither quotes nor a prefix is taken as it is. nullopt: bad hex or base64.
std::optional<std::string> ParseValue(std::string_view text);

}  // namespace picket::cli
