// Undoes what editors, shells and clipboards do to text.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace picket {

// UTF-8 without a byte order mark. UTF-16 is recognised by its mark; other bytes are returned unchanged.
std::string DecodeText(std::string_view bytes);

// Without leading and trailing white space, which includes no-break spaces and byte order marks.
std::string_view TrimSpace(std::string_view text);

// The trimmed elements between commas, semicolons or line breaks, also of an array in brackets. A trailing comma is
// ignored; other empty elements are returned.
std::vector<std::string> SplitNameList(std::string_view text);
// The same for hosts and networks. No brackets are removed, and spaces separate words that all contain '.' or ':'.
std::vector<std::string> SplitHostList(std::string_view text);

// The PEM blocks of `text` in the strict form of RFC 7468, whatever their indentation and line breaks were. A damaged
// or encrypted block is kept, so that its reader reports it.
std::string NormalizePem(std::string_view text);

}  // namespace picket
