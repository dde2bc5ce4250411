#include "client/cli/engine/sync/filter.h"

#include <cwctype>
#include <string>
#include <utility>

namespace picket::cli {
namespace {

using ByteSet = std::bitset<256>;

unsigned char TakeByte(std::string_view* text) {
  const auto byte = static_cast<unsigned char>(text->front());
  text->remove_prefix(1);
  return byte;
}

// Takes "[:alpha:]" and the like from the front, if it is there. An unknown class clears `valid`.
bool TakeNamedClass(std::string_view* text, ByteSet* bytes, bool* valid) {
  const size_t end = text->find(']');
  if (!text->starts_with("[:") || end == std::string_view::npos || end < 3 || (*text)[end - 1] != ':') return false;
  const wctype_t type = std::wctype(std::string(text->substr(2, end - 3)).c_str());
  if (type == 0) *valid = false;
  for (wint_t c = 0; c < 128 && type != 0; ++c) {
    if (std::iswctype(c, type) != 0) bytes->set(c);
  }
  text->remove_prefix(end + 1);
  return true;
}

// Takes what follows a "[", up to its "]". A malformed class matches nothing.
ByteSet TakeByteClass(std::string_view* text) {
  const bool negated = text->starts_with('!') || text->starts_with('^');
  if (negated) text->remove_prefix(1);
  const auto take_member = [text] {
    if (text->starts_with('\\') && text->size() > 1) text->remove_prefix(1);
    return TakeByte(text);
  };
  ByteSet bytes;
  bool valid = true;
  for (bool first = true; first || !text->starts_with(']'); first = false) {
    if (text->empty()) return {};
    if (TakeNamedClass(text, &bytes, &valid)) continue;
    const unsigned low = take_member();
    bytes.set(low);
    if (text->size() < 2 || text->front() != '-' || (*text)[1] == ']') continue;
    text->remove_prefix(1);
    for (unsigned high = take_member(); high > low; --high) bytes.set(high);
  }
  text->remove_prefix(1);
  return valid ? (negated ? ~bytes : bytes).reset('/') : ByteSet();
}

}  // namespace

void Filter::Add(bool include, std::string_view pattern) {
  if (pattern == "!") return rules_.clear();
  if (pattern.starts_with("+ ") || pattern.starts_with("- ")) {
    include = pattern.front() == '+';
    pattern.remove_prefix(2);
  }
  if (pattern.empty()) return;
  Rule rule{.include = include, .anchored = pattern.starts_with('/')};
  rule.only_directories = pattern.size() > 1 && pattern.ends_with('/');
  if (rule.only_directories) pattern.remove_suffix(1);
  rule.leading_slash = pattern.starts_with("**");
  rule.directory_slash = pattern.ends_with("***");
  if (rule.anchored) pattern.remove_prefix(1);

  const bool wild = pattern.find_first_of("*?[") != std::string_view::npos;
  const ByteSet in_name = ByteSet().set().reset('/');
  while (!pattern.empty()) {
    const unsigned char byte = TakeByte(&pattern);
    Element element;
    if (byte == '*') {
      element = {pattern.starts_with('*') ? ByteSet().set() : in_name, true};
      while (pattern.starts_with('*')) pattern.remove_prefix(1);
    } else if (byte == '?') {
      element.bytes = in_name;
    } else if (byte == '[') {
      element.bytes = TakeByteClass(&pattern);
    } else if (byte != '\\' || !wild) {
      element.bytes.set(byte);
    } else if (!pattern.empty()) {
      element.bytes.set(TakeByte(&pattern));
    }
    rule.elements.push_back(element);
  }
  rules_.push_back(std::move(rule));
}

// Follows all ways to match at once, so no pattern takes exponential time.
bool Filter::Rule::Matches(std::string_view path, bool directory) const {
  if (only_directories && !directory) return false;
  std::string text = leading_slash ? "/" : "";
  text.append(path);
  if (directory && directory_slash) text += '/';
  // reached[i]: the text so far matches the first i elements. A rule that is not anchored may begin after any slash.
  std::vector<char> reached(elements.size() + 1);
  reached[0] = 1;
  for (size_t at = 0;; ++at) {
    for (size_t i = 0; i < elements.size(); ++i) {
      if (reached[i] != 0 && elements[i].repeats) reached[i + 1] = 1;
    }
    if (at == text.size()) return reached.back() != 0;
    const auto byte = static_cast<unsigned char>(text[at]);
    reached.back() = 0;
    for (size_t i = elements.size(); i-- > 0;) {
      if (std::exchange(reached[i], 0) != 0 && elements[i].bytes[byte]) reached[elements[i].repeats ? i : i + 1] = 1;
    }
    if (byte == '/' && !anchored) reached[0] = 1;
  }
}

bool Filter::Excludes(std::string_view path, bool directory) const {
  for (const Rule& rule : rules_) {
    if (rule.Matches(path, directory)) return !rule.include;
  }
  return false;
}

}  // namespace picket::cli
