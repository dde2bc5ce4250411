// Case and trimming of ASCII text, whatever the locale. Other bytes stay as they are.
#pragma once

#include <string>
#include <string_view>

namespace picket {

std::string Lowered(std::string_view text);
bool SameIgnoringCase(std::string_view a, std::string_view b);

// Without the characters of `padding` at both ends.
std::string_view Trim(std::string_view text, std::string_view padding = " \t\r\n");

}  // namespace picket
