// ACLs for clients: the requests, and entries as text.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "client/core/file_system.h"
#include "proto/acl.pb.h"

namespace picket {

Task<Result<proto::AclResponse>> CallAcl(FileSystem* fs, std::string path, proto::AclRequest::Action action,
                                         proto::Acl entries = {}, proto::Conditions conditions = {});
// Whether new_file_group is `directory`, after setting that if a value is given.
Task<Result<bool>> CallNewFileGroup(FileSystem* fs, std::optional<bool> from_directory);

// "default:user:ann:r-x"
std::string AclEntryText(const proto::AclEntry& entry);
// Such entries with commas between them; also setfacl(1)'s short forms, such as "d:u:ann:rx". kInvalidArgument.
Result<proto::Acl> ParseAclText(std::string_view text, bool with_rights);

}  // namespace picket
