#include "common/base/utf8.h"

#include <boost/locale/utf.hpp>

namespace picket {

size_t Utf8SequenceLength(std::string_view s) {
  namespace utf = boost::locale::utf;
  auto end = s.begin();
  const utf::code_point point = utf::utf_traits<char>::decode(end, s.end());
  return utf::is_valid_codepoint(point) ? static_cast<size_t>(end - s.begin()) : 0;
}

bool IsUtf8(std::string_view text) {
  while (!text.empty()) {
    const size_t n = Utf8SequenceLength(text);
    if (n == 0) return false;
    text.remove_prefix(n);
  }
  return true;
}

}  // namespace picket
