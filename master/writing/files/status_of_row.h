// From the row of an inode to the serialised status that clients see, without a message in between: most fields of one
// are fields of the other, under another number. To parse and serialise them would take as long as all the rest of a
// listing. It says the same as ToFileStatus and ShowsNoXattrs, to which it leaves all that is rare.
#pragma once

#include <array>
#include <optional>
#include <string_view>

#include "common/base/ids.h"
#include "proto/records.pb.h"

namespace picket {

using StatusBytes = std::array<char, 1024>;

// Unless a bucket's policy is above its name. Being public shows as an attribute, and so may a further name.
bool ShowsNoXattrs(const record::Inode& inode);

// A proto::FileStatus, in `memory`, of an inode that nobody holds open and that is under no policy. Nothing: the row
// has a field that takes more than a copy, is very long, or is no message.
std::optional<std::string_view> StatusOfRow(InodeId id, std::string_view row, StatusBytes* memory);

}  // namespace picket
