#include "common/obs/config.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>

#include "common/base/ascii.h"
#include "common/base/check.h"
#include "common/base/number.h"
#include "common/base/printable.h"
#include "common/obs/bare_size.h"
#include "common/obs/nearest.h"
#include "common/obs/toml.h"
#include "common/obs/units.h"

namespace picket {
namespace {

constexpr char kAcceptedAddresses[] = "an address as \"HOST:PORT\", or up to 16 separated by commas";

std::string Joined(const std::vector<std::string>& words) {
  std::string out;
  for (const std::string& w : words) out += (out.empty() ? "" : ", ") + TomlQuote(w);
  return out;
}

std::string Prefix(std::string_view origin) { return origin.empty() ? "" : fmt::format("{}: ", origin); }

std::string ShownValue(const TomlValue& value) {
  if (value.kind == TomlValue::Kind::kString) return Printable(TomlQuote(Abbreviated(value.text, 128)));
  return value.kind == TomlValue::Kind::kFloat ? "a fraction" : value.text;
}

// A flag may hold an array as the file would.
std::vector<std::string> ListElements(const TomlValue& value) {
  if (value.kind == TomlValue::Kind::kStrings) return value.strings;
  if (value.text.starts_with('[')) {
    const auto array = ParseToml("list = " + value.text, "");
    if (array && array->size() == 1 && array->begin()->second.kind == TomlValue::Kind::kStrings) {
      return array->begin()->second.strings;
    }
  }
  std::vector<std::string> elements;
  for (std::string_view rest = value.text; !rest.empty() && elements.size() <= Config::kMaxListElements;) {
    std::string_view element = rest.substr(0, rest.find(','));
    rest.remove_prefix(std::min(rest.size(), element.size() + 1));
    element = Trim(element, " ");
    if (!element.empty()) elements.emplace_back(element);
  }
  return elements;
}

// What is wrong with a text whatever its key is; empty if nothing is.
std::string TextProblem(std::string_view text) {
  if (text.size() > Config::kMaxValueBytes) {
    return fmt::format("has {} bytes; the limit is {}", text.size(), Config::kMaxValueBytes);
  }
  return text.contains('\0') ? "contains a NUL character" : "";  // system calls would cut the text there
}

std::string ListProblem(const std::vector<std::string>& elements) {
  if (elements.size() > Config::kMaxListElements) {
    return fmt::format("has more than the limit of {} elements", Config::kMaxListElements);
  }
  for (const std::string& element : elements) {
    std::string problem = TextProblem(element);
    if (problem.empty() && element.find_first_of(",\n") != std::string::npos) {
      problem = "contains a comma or a line break; write each element in its own quotes";
    }
    if (!problem.empty()) {
      return fmt::format("has an element, {}, that {}", Printable(TomlQuote(Abbreviated(element, 128))), problem);
    }
  }
  return "";
}

}  // namespace

std::string Config::Key::flag() const {
  std::string out = "--" + name;
  std::replace(out.begin() + 2, out.end(), '_', '-');
  std::replace(out.begin() + 2, out.end(), '.', '-');
  return out;
}

void Config::Add(std::string name, std::string doc, Key key) {
  PICKET_CHECK(Find(name) == nullptr);
  key.name = std::move(name);
  key.doc = std::move(doc);
  keys_.push_back(std::move(key));
}

void Config::Text(std::string name, std::string* field, std::string doc) {
  Key key;
  key.accepts = "a text in quotes";
  key.initial = TomlQuote(*field);
  key.assign = [field](std::string_view text) {
    *field = text;
    return true;
  };
  Add(std::move(name), std::move(doc), std::move(key));
}

void Config::Name(std::string name, std::string* field, std::string doc) {
  Text(std::move(name), field, std::move(doc));
  keys_.back().accepts = fmt::format("a name in quotes: UTF-8 without control characters, at most {} bytes", kMaxNameBytes);
  keys_.back().assign = [field](std::string_view text) {
    if (text.size() > kMaxNameBytes || !IsPrintable(text)) return false;
    *field = text;
    return true;
  };
}

void Config::List(std::string name, std::vector<std::string>* field, std::string doc) {
  Key key;
  key.kind = Key::Kind::kList;
  key.accepts = "an array of strings, or one comma-separated string";
  key.initial = "[" + Joined(*field) + "]";
  key.list = field;
  Add(std::move(name), std::move(doc), std::move(key));
}

void Config::Word(std::string name, std::string* field, std::vector<std::string> words, std::string doc) {
  Key key;
  key.accepts = "one of " + Joined(words);
  key.initial = TomlQuote(*field);
  key.assign = [field, words = std::move(words)](std::string_view text) {
    if (std::find(words.begin(), words.end(), text) == words.end()) return false;
    *field = text;
    return true;
  };
  Add(std::move(name), std::move(doc), std::move(key));
}

void Config::Integer(std::string name, int64_t* field, int64_t low, int64_t high, std::string doc) {
  Key key;
  key.kind = Key::Kind::kInteger;
  key.accepts = fmt::format("a whole number from {} to {}", low, high);
  key.initial = std::to_string(*field);
  key.assign = [field, low, high](std::string_view text) {
    const auto value = ParseNumber<int64_t>(text);
    if (!value || *value < low || *value > high) return false;
    *field = *value;
    return true;
  };
  Add(std::move(name), std::move(doc), std::move(key));
}

void Config::Fraction(std::string name, double* field, std::string doc) {
  Key key;
  key.kind = Key::Kind::kFraction;
  key.initial = fmt::format("{}", *field);
  key.accepts = fmt::format("a number from 0 to 1, such as {}", key.initial);
  key.assign = [field](std::string_view text) {
    const auto value = ParseNumber<double>(text);
    if (!value || !(*value >= 0 && *value <= 1)) return false;
    *field = *value;
    return true;
  };
  Add(std::move(name), std::move(doc), std::move(key));
}

void Config::Size(std::string name, uint64_t* field, uint64_t low, uint64_t high, std::string doc) {
  Key key;
  key.kind = Key::Kind::kSize;
  key.initial = TomlQuote(FormatSize(*field));
  key.accepts = fmt::format("a size from {} to {}, such as {}", FormatSize(low), FormatSize(high), key.initial);
  key.assign = [field, low, high](std::string_view text) {
    auto value = ParseSize(text);
    if (!value || *value < low || *value > high) return false;
    *field = *value;
    return true;
  };
  Add(std::move(name), std::move(doc), std::move(key));
}

void Config::Duration(std::string name, Nanos* field, Nanos low, Nanos high, std::string doc) {
  Key key;
  key.kind = Key::Kind::kDuration;
  key.initial = TomlQuote(FormatDuration(*field));
  key.accepts =
      fmt::format("a duration from {} to {}, such as {}", FormatDuration(low), FormatDuration(high), key.initial);
  key.assign = [field, low, high](std::string_view text) {
    auto value = ParseDuration(text);
    if (!value || *value < low || *value > high) return false;
    *field = *value;
    return true;
  };
  Add(std::move(name), std::move(doc), std::move(key));
}

void Config::Bool(std::string name, bool* field, std::string doc) {
  Key key;
  key.kind = Key::Kind::kBool;
  key.accepts = "true or false";
  key.initial = *field ? "true" : "false";
  key.assign = [field](std::string_view text) {
    if (text != "true" && text != "false") return false;
    *field = text == "true";
    return true;
  };
  Add(std::move(name), std::move(doc), std::move(key));
}

void Config::Address(std::string name, Endpoint* field, std::string doc, uint16_t default_port) {
  Key key;
  key.accepts = "an address as \"HOST:PORT\"";
  key.initial = TomlQuote(field->host.empty() ? "" : field->ToString());
  key.assign = [field, default_port, may_be_empty = field->host.empty()](std::string_view text) {
    auto value = text.empty() && may_be_empty ? Result<Endpoint>() : ParseEndpoint(text, default_port);
    if (!value) return false;
    *field = std::move(*value);
    return true;
  };
  Add(std::move(name), std::move(doc), std::move(key));
}

void Config::Addresses(std::string name, MasterList* field, std::string doc, uint16_t default_port) {
  Key key;
  key.kind = Key::Kind::kAddresses;
  key.accepts = kAcceptedAddresses;
  key.initial = TomlQuote(field->host.empty() ? "" : field->ToString());
  key.assign = [field, default_port, may_be_empty = field->host.empty()](std::string_view text) {
    auto value = text.empty() && may_be_empty ? Result<MasterList>() : ParseMasterList(text, default_port);
    if (!value || std::ranges::any_of(value->others, [](const Endpoint& at) { return at.port == 0; })) return false;
    *field = std::move(*value);
    return true;
  };
  Add(std::move(name), std::move(doc), std::move(key));
}

void Config::AddressText(std::string name, std::string* field, std::string doc) {
  Text(std::move(name), field, std::move(doc));
  keys_.back().kind = Key::Kind::kAddresses;
  keys_.back().accepts = kAcceptedAddresses;
}

void Config::Required() {
  PICKET_CHECK(!keys_.empty());
  keys_.back().required = true;
}

Config::Key* Config::Find(std::string_view name) {
  auto it = std::find_if(keys_.begin(), keys_.end(), [&](const Key& k) { return k.name == name; });
  return it == keys_.end() ? nullptr : &*it;
}

Status Config::Unknown(std::string_view name, std::string_view origin) const {
  std::vector<std::string> names;
  for (const Key& key : keys_) names.push_back(key.name);
  std::string hint = DidYouMean(name, names);
  if (hint.empty()) hint = "; --sample-config lists all keys";
  return Fail(Code::kInvalidArgument, fmt::format("{}unknown key {}{}", Prefix(origin), Printable(Abbreviated(name)), hint));
}

bool Config::Fits(const Key& key, const TomlValue& value) {
  using Kind = TomlValue::Kind;
  const bool string = value.kind == Kind::kString;
  const bool integer = value.kind == Kind::kInteger;
  switch (key.kind) {
    case Key::Kind::kText: return string;
    case Key::Kind::kBool: return value.kind == Kind::kBool;
    case Key::Kind::kInteger: return integer;
    case Key::Kind::kSize:
    case Key::Kind::kDuration: return string || integer;
    case Key::Kind::kFraction: return string || integer || value.kind == Kind::kFloat;
    case Key::Kind::kAddresses:
    case Key::Kind::kList: return string || value.kind == Kind::kStrings;
  }
  return false;
}

Status Config::Assign(Key* key, const TomlValue& value, bool fits, std::string_view origin) {
  std::string problem;
  if (fits && key->list != nullptr) {
    std::vector<std::string> elements = ListElements(value);
    problem = ListProblem(elements);
    if (problem.empty()) *key->list = std::move(elements);
  } else {
    std::string text = value.text;
    if (fits && key->kind == Key::Kind::kAddresses) {
      if (value.kind == TomlValue::Kind::kStrings) text = fmt::format("{}", fmt::join(value.strings, ","));
      fits = !(key->required && text.empty());
    }
    problem = TextProblem(text);
    if (fits && key->kind == Key::Kind::kSize) {
      if (const std::string mistake = MissingUnitMistake(text); !mistake.empty()) problem = "= " + mistake;
    }
    if (problem.empty() && !(fits && key->assign(text))) {
      const bool number = fits && value.kind == TomlValue::Kind::kFloat;
      problem = fmt::format("= {} is not accepted; write {}", number ? value.text : ShownValue(value), key->accepts);
    }
  }
  if (!problem.empty()) return Fail(Code::kInvalidArgument, fmt::format("{}{} {}", Prefix(origin), key->name, problem));
  key->set = true;
  return {};
}

Status Config::ParseToml(std::string_view text, std::string_view file) {
  auto values = picket::ParseToml(text, file);
  if (!values) return Fail(values.error());
  // The first mistake in the file is the one to name.
  std::multimap<uint32_t, std::string> names_by_line;
  for (const auto& [name, value] : *values) names_by_line.emplace(value.line, name);
  for (const auto& [line, name] : names_by_line) {
    const std::string origin = fmt::format("{}:{}", Printable(Abbreviated(file)), line);
    Key* key = Find(name);
    if (key == nullptr) return Unknown(name, origin);
    const TomlValue& value = values->at(name);
    PICKET_TRY(Assign(key, value, Fits(*key, value), origin));
  }
  return {};
}

Status Config::Set(std::string_view name, std::string_view text, std::string_view origin) {
  Key* key = Find(name);
  if (key == nullptr) return Unknown(name, origin);
  return Assign(key, TomlValue{.kind = TomlValue::Kind::kString, .text = std::string(text)}, /*fits=*/true, origin);
}

bool Config::IsSet(std::string_view name) const {
  return std::ranges::any_of(keys_, [name](const Key& key) { return key.name == name && key.set; });
}

Status Config::Check() const {
  for (const Key& key : keys_) {
    if (!key.required || key.set) continue;
    return Fail(Code::kInvalidArgument, fmt::format("{} is not set; give {} or write it in the configuration file: {}",
                                                    key.name, key.flag(), key.accepts));
  }
  return {};
}

std::string Config::Sample() const {
  // By table; TOML wants the keys that are in none first, and the empty name sorts first.
  std::map<std::string, std::vector<const Key*>> tables;
  for (const Key& key : keys_) {
    const size_t dot = key.name.rfind('.');
    tables[dot == std::string::npos ? "" : key.name.substr(0, dot)].push_back(&key);
  }
  std::string out;
  for (const auto& [table, keys] : tables) {
    if (!table.empty()) out += fmt::format("{}[{}]\n", out.empty() ? "" : "\n", table);
    for (const Key* key : keys) {
      if (!out.empty() && (table.empty() || key != keys.front())) out += '\n';
      std::string_view rest = key->doc;
      while (!rest.empty()) {
        const std::string_view line = rest.substr(0, rest.find('\n'));
        out += line.empty() ? "#\n" : fmt::format("# {}\n", line);
        rest.remove_prefix(std::min(rest.size(), line.size() + 1));
      }
      out += fmt::format("# {}: {}.\n", key->required ? "Required" : "Accepted", key->accepts);
      const std::string leaf = table.empty() ? key->name : key->name.substr(table.size() + 1);
      out += fmt::format("{}{} = {}\n", key->required ? "" : "# ", leaf, key->initial);
    }
  }
  return out;
}

}  // namespace picket
