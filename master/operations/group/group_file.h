// The file `group` in a master's directory. While it exists, the master runs only as a member of that group.
#pragma once

#include <optional>
#include <string>

#include "common/env/fs.h"

namespace picket {

inline constexpr std::string_view kGroupFile = "group";

struct GroupFile {
  std::string id;        // 16 hex digits
  bool pending = false;  // `group create` has not finished
};

std::string FormatGroupFile(const GroupFile& file);
// Nothing for a single master. kCorrupt if the file is not a group file.
Task<Result<std::optional<GroupFile>>> ReadGroupFile(Fs* fs, std::string master_dir);

}  // namespace picket
