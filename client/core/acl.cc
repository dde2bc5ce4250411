#include "client/core/acl.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "common/base/printable.h"

namespace picket {
namespace {

constexpr std::array<std::string_view, 4> kAclTypeNames = {"user", "group", "mask", "other"};
constexpr std::string_view kAclRightLetters = "rwx";

std::string_view TakeAclField(std::string_view* text, char separator) {
  const std::string_view field = text->substr(0, text->find(separator));
  text->remove_prefix(std::min(field.size() + 1, text->size()));
  return field;
}

bool ParseAclEntry(std::string_view text, bool with_rights, proto::AclEntry* entry) {
  std::string_view word = TakeAclField(&text, ':');
  const auto is = [&word](std::string_view name) { return word == name || word == name.substr(0, 1); };
  entry->set_is_default(is("default"));
  if (entry->is_default()) word = TakeAclField(&text, ':');
  const auto type = std::ranges::find_if(kAclTypeNames, is);
  if (type == kAclTypeNames.end()) return false;
  entry->set_type(static_cast<proto::AclEntry::Type>(type - kAclTypeNames.begin()));
  entry->set_name(std::string(TakeAclField(&text, ':')));
  for (const char letter : text) {
    if (letter == '-') continue;
    const size_t position = kAclRightLetters.find(letter);
    if (position == std::string_view::npos) return false;
    entry->set_rights(entry->rights() | 4U >> position);
  }
  return with_rights ? !text.empty() && text.size() <= kAclRightLetters.size() : text.empty();
}

}  // namespace

Task<Result<proto::AclResponse>> CallAcl(FileSystem* fs, std::string path, proto::AclRequest::Action action,
                                         proto::Acl entries, proto::Conditions conditions) {
  for (const proto::AclEntry& entry : entries.entries()) {
    if (IsPrintable(entry.name())) continue;  // no message can carry what is not UTF-8
    co_return Fail(Error(Code::kInvalidArgument, fmt::format("Invalid ACL: the name '{}' is not printable UTF-8",
                                                             Printable(Abbreviated(entry.name()))))
                       .WithDetail(ErrorDetail::kInvalidAcl));
  }
  proto::AclRequest request;
  request.set_path(std::move(path));
  request.set_action(action);
  *request.mutable_acl() = std::move(entries);
  *request.mutable_conditions() = std::move(conditions);
  co_return co_await fs->ChangeIf<proto::AclResponse>(action != proto::AclRequest::GET, proto::ACL, request);
}

Task<Result<bool>> CallNewFileGroup(FileSystem* fs, std::optional<bool> from_directory) {
  proto::NewFileGroupRequest request;
  if (from_directory) request.set_from_directory(*from_directory);
  PICKET_CO_ASSIGN(response, co_await fs->ChangeIf<proto::NewFileGroupResponse>(from_directory.has_value(),
                                                                                proto::NEW_FILE_GROUP, request));
  co_return response.from_directory();
}

std::string AclEntryText(const proto::AclEntry& entry) {
  std::string text =
      fmt::format("{}{}:{}:", entry.is_default() ? "default:" : "",
                  proto::AclEntry::Type_IsValid(entry.type()) ? kAclTypeNames[entry.type()] : "?", entry.name());
  for (size_t i = 0; i < kAclRightLetters.size(); ++i)
    text += (entry.rights() & 4U >> i) != 0 ? kAclRightLetters[i] : '-';
  return text;
}

Result<proto::Acl> ParseAclText(std::string_view text, bool with_rights) {
  proto::Acl acl;
  do {
    const std::string_view entry = TakeAclField(&text, ',');
    if (!ParseAclEntry(entry, with_rights, acl.add_entries())) {
      return Fail(Code::kInvalidArgument,
                  fmt::format("'{}' is not an ACL entry such as {}", Printable(Abbreviated(entry)),
                              with_rights ? "user:ann:rw- or default:group::r-x" : "user:ann or default:group:staff"));
    }
  } while (!text.empty());
  return acl;
}

}  // namespace picket
