#include "common/obs/toml.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/printable.h"

// The parser is compiled here and not taken from its library: that asserts on some texts that are no dates, and would
// end the program where a line number is due. Without the assertion it reports them as it does all others.
#undef TOML_HEADER_ONLY
#undef TOML_SHARED_LIB
#define TOML_HEADER_ONLY 1
#define TOML_ASSERT(expr) static_cast<void>(0)
#include <toml++/toml.h>

namespace picket {
namespace {

std::unexpected<Error> TomlError(std::string_view file, size_t line, std::string_view why) {
  return Fail(Code::kInvalidArgument,
              Printable(fmt::format("{}:{}: {}", Abbreviated(file), line, AbbreviatedMessage(why, 512))));
}

// The position after the string whose opening quote is at `at`.
size_t EndOfString(std::string_view text, size_t at) {
  const char quote = text[at];
  const bool multi_line = text.substr(at).starts_with(std::string(3, quote));
  const std::string delimiter(multi_line ? 3 : 1, quote);
  at += delimiter.size();
  while (at < text.size() && !text.substr(at).starts_with(delimiter)) {
    if (!multi_line && text[at] == '\n') return at;
    at += quote == '"' && text[at] == '\\' ? 2 : 1;
  }
  at += delimiter.size();
  // Up to two more quotes belong to the content of a multi-line string.
  for (int extra = 0; multi_line && extra < 2 && at < text.size() && text[at] == quote; ++extra) ++at;
  return at;
}

// toml++ recurses once for each part of a dotted key, without a limit, and is quadratic in the number of tables. So the
// limits are checked on the text, outside strings and comments.
Status CheckTomlLimits(std::string_view text, std::string_view file) {
  size_t depth = 0, dots = 0, entries = 0;
  for (size_t at = 0; at < text.size();) {
    const char c = text[at];
    if (c == '"' || c == '\'' || c == '#') {
      at = c == '#' ? text.find('\n', at) : EndOfString(text, at);
      continue;
    }
    if (c == '[' || c == '{') ++depth;
    if ((c == ']' || c == '}') && depth > 0) --depth;
    if (c == '.') ++dots;
    if (c == '=' || c == ',' || c == '\n') dots = 0;
    if (c == '=' || c == ',' || c == '[') ++entries;
    if (depth > kMaxTomlDepth || dots >= kMaxTomlDepth || entries > kMaxTomlEntries) {
      return TomlError(file, 1 + static_cast<size_t>(std::ranges::count(text.substr(0, at), '\n')),
                       entries > kMaxTomlEntries
                           ? fmt::format("more than the limit of {} keys, tables and array elements", kMaxTomlEntries)
                           : fmt::format("nested deeper than the limit of {} levels", kMaxTomlDepth));
    }
    ++at;
  }
  return {};
}

// The next step for the usual mistakes in a line that does not parse, or nothing.
std::string_view SyntaxHint(std::string_view text, size_t line_number) {
  for (; line_number > 1 && text.contains('\n'); --line_number) text.remove_prefix(text.find('\n') + 1);
  std::string_view line = text.substr(0, text.find('\n'));
  line = line.substr(0, line.find('#'));
  for (const std::string_view quote : {"\u201c", "\u201d", "\u201e", "\u2018", "\u2019"}) {
    if (line.contains(quote)) return "; replace the typographic quotes with plain ones (\")";
  }
  if (line.contains("\u00a0")) return "; replace the no-break space (U+00A0) with a plain one";
  if (line.contains('=') && line.find_first_of("\"'") == std::string_view::npos) {
    return "; texts, addresses, sizes and durations need quotes, as in \"60s\"";
  }
  return "";
}

Status Flatten(const toml::table& table, const std::string& prefix, std::string_view file,
               std::map<std::string, TomlValue>* out) {
  for (const auto& [key, node] : table) {
    const std::string name = prefix + std::string(key.str());
    if (name.size() > kMaxTomlKeyBytes) {
      return TomlError(file, node.source().begin.line,
                       fmt::format("the key {} is longer than the limit of {} bytes", Abbreviated(name, 64), kMaxTomlKeyBytes));
    }
    if (const auto* inner = node.as_table()) {
      PICKET_TRY(Flatten(*inner, name + ".", file, out));
      continue;
    }
    TomlValue value;
    value.line = node.source().begin.line;
    if (const auto* s = node.as_string()) {
      value.kind = TomlValue::Kind::kString;
      value.text = s->get();
    } else if (const auto* i = node.as_integer()) {
      value.kind = TomlValue::Kind::kInteger;
      value.text = std::to_string(i->get());
    } else if (const auto* b = node.as_boolean()) {
      value.kind = TomlValue::Kind::kBool;
      value.text = b->get() ? "true" : "false";
    } else if (const auto* f = node.as_floating_point()) {
      value.kind = TomlValue::Kind::kFloat;
      value.text = fmt::format("{}", f->get());
    } else if (const auto* array = node.as_array()) {
      value.text = "an array";
      for (const toml::node& element : *array) {
        if (const auto* text = element.as_string()) value.strings.push_back(text->get());
      }
      if (value.strings.size() == array->size()) value.kind = TomlValue::Kind::kStrings;
    } else {
      value.text = "a date or time";
    }
    out->emplace(name, std::move(value));
  }
  return {};
}

}  // namespace

Result<std::map<std::string, TomlValue>> ParseToml(std::string_view text, std::string_view file) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) {
    return TomlError(file, 1, "the file is encoded in UTF-16; save it as UTF-8");
  }
  PICKET_TRY(CheckTomlLimits(text, file));
  // toml++ reports syntax errors by exception; none leaves this function.
  try {
    std::map<std::string, TomlValue> out;
    PICKET_TRY(Flatten(toml::parse(text, file), "", file, &out));
    return out;
  } catch (const toml::parse_error& e) {
    std::string why(e.description());
    std::replace(why.begin(), why.end(), '\n', ' ');
    const size_t line = e.source().begin.line;
    return TomlError(file, line, why.append(SyntaxHint(text, line)));
  }
}

std::string TomlQuote(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    out += c;
  }
  return WithTomlEscapes(out) + '"';
}

}  // namespace picket
