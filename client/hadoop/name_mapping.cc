#include "client/hadoop/name_mapping.h"

#include <string_view>
#include <utility>

#include "common/base/mutation.h"

namespace picket::hadoop_rules {
namespace {

constexpr std::string_view kEscapedColon = "~u003A";
constexpr std::string_view kEscapeStart = "~u00";

// Where kEscapedColon begins next, with any number of further zeros; npos if nowhere.
size_t FindEscape(std::string_view text, size_t from) {
  for (size_t at = text.find(kEscapeStart, from); at != text.npos; at = text.find(kEscapeStart, at + 1)) {
    const size_t rest = text.find_first_not_of('0', at + kEscapeStart.size());
    if (rest != text.npos && text.substr(rest).starts_with("3A")) return at;
  }
  return text.npos;
}

// RFC 3986, section 3.1, followed by an absolute path or by an authority that Java is sure to parse.
bool HasUriScheme(std::string_view text) {
  constexpr std::string_view kCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+-.";
  constexpr std::string_view kLetters = kCharacters.substr(0, kCharacters.find('0'));
  const size_t end = text.find_first_not_of(kCharacters);
  if (end == text.npos || !kLetters.contains(text.front())) return false;
  const std::string_view rest = text.substr(end);
  return rest.starts_with(":/") && rest != "://" && !rest.starts_with("://[");
}

}  // namespace

std::string NameMapping::Shown(std::string stored) const {
  if (!escapes_colons || PICKET_MUTANT(hadoop_escapes_colons)) return stored;
  for (size_t at = FindEscape(stored, 0); at != stored.npos; at = FindEscape(stored, at + 1)) {
    stored.insert(at + kEscapeStart.size(), 1, '0');
  }
  for (size_t at = stored.find(':'); at != stored.npos; at = stored.find(':', at)) stored.replace(at, 1, kEscapedColon);
  return stored;
}

std::string NameMapping::Stored(std::string shown) const {
  if (!escapes_colons || !shown.contains('~')) return shown;
  std::string stored;
  std::string_view rest = shown;
  for (size_t at = FindEscape(rest, 0); at != rest.npos; at = FindEscape(rest, 0)) {
    const bool colon = rest.substr(at).starts_with(kEscapedColon);
    stored.append(rest.substr(0, at)).append(colon ? ":" : kEscapeStart);
    rest.remove_prefix(at + (colon ? kEscapedColon.size() : kEscapeStart.size() + 1));
  }
  return stored.append(rest);
}

std::string NameMapping::ShownTarget(std::string stored) const {
  if (HasUriScheme(stored)) return stored;
  return Shown(std::move(stored));
}

std::string NameMapping::StoredTarget(std::string shown) const {
  if (HasUriScheme(shown)) return shown;
  return Stored(std::move(shown));
}

void NameMapping::Show(proto::FileStatus* status) const {
  if (!escapes_colons) return;
  status->set_name(Shown(std::move(*status->mutable_name())));
  if (status->has_special()) status->mutable_special()->set_target(ShownTarget(status->special().target()));
}

}  // namespace picket::hadoop_rules
