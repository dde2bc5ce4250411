// The library's calls and conversions for ACLs.
#include "client/core/acl.h"

#include "client/blocking/convert.h"
#include "client/blocking/error_map.h"
#include "client/blocking/name_calls.h"
#include "client/blocking/text_checks.h"

namespace picket::client {

static_assert(static_cast<int>(AclType::kOther) == proto::AclEntry::OTHER);
static_assert(static_cast<int>(AclChange::kRemoveAll) == proto::AclRequest::REMOVE_ALL);

proto::AclEntry WireAclEntry(const AclEntry& entry) {
  proto::AclEntry wire;
  wire.set_type(static_cast<proto::AclEntry::Type>(entry.type));
  wire.set_name(entry.name);
  wire.set_rights(entry.rights);
  wire.set_is_default(entry.is_default);
  return wire;
}

std::vector<AclEntry> PublicAcl(const proto::Acl& acl) {
  std::vector<AclEntry> entries;
  for (const proto::AclEntry& entry : acl.entries()) {
    entries.push_back({static_cast<AclType>(entry.type()), entry.name(), entry.rights(), entry.is_default()});
  }
  return entries;
}

std::string AclEntry::ToString() const { return AclEntryText(WireAclEntry(*this)); }

Result<std::vector<AclEntry>> ParseAcl(std::string_view text, bool with_rights) {
  PICKET_ASSIGN(acl, Published(ParseAclText(text, with_rights)));
  return PublicAcl(acl);
}

Result<std::vector<AclEntry>> NameCalls::GetAcl(std::string_view path) {
  const auto call = [&](FileSystem& files) { return CallAcl(&files, std::string(path), proto::AclRequest::GET); };
  PICKET_ASSIGN(response, Call<proto::AclResponse>(path, call));
  return PublicAcl(response.acl());
}

Result<FileStatus> NameCalls::ChangeAcl(std::string_view path, AclChange change, const std::vector<AclEntry>& entries,
                                        const Conditions& conditions) {
  proto::Acl acl;
  for (const AclEntry& entry : entries) *acl.add_entries() = WireAclEntry(entry);
  PICKET_ASSIGN(response, Call<proto::AclResponse>(path, [&](FileSystem& files) {
                  return CallAcl(&files, std::string(path), static_cast<proto::AclRequest::Action>(change), acl,
                                 ToProto(conditions));
                }));
  return Public(response.status(), std::string(path));
}

Result<NewFileGroup> NameCalls::NewFileGroupRule(std::optional<NewFileGroup> rule) {
  const auto wanted = rule ? std::optional(*rule == NewFileGroup::kDirectory) : std::nullopt;
  PICKET_ASSIGN(from_directory, Call<bool>([wanted](FileSystem& files) { return CallNewFileGroup(&files, wanted); }));
  return from_directory ? NewFileGroup::kDirectory : NewFileGroup::kCreator;
}

}  // namespace picket::client
