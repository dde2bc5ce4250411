// Publishing a file only if its name is unchanged, and keeping the file that it replaces: Writer::CloseReplacing.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace picket::client {

// What a name stood for at one moment.
struct NameState {
  uint64_t revision = 0;   // of the cluster
  uint64_t directory = 0;  // the inode of its parent
  uint64_t inode = 0;      // 0: the name was free
  uint64_t version = 0;    // that file's FileStatus::mod_revision
};

struct WriteCheck {
  // As CanWriteFile. Also false where S3 or expiry could remove the directory or the old file, which Create prevents.
  bool acceptable = false;
  std::optional<NameState> name_state = {};  // if CanWriteFile is true
};

struct ReplaceRules {
  // kConflict if a file was since created, changed, renamed or removed at the name, or if its directory was replaced.
  std::optional<NameState> if_unchanged = {};
  bool trash_replaced = false;  // the file that has the name goes to the trash
};

struct Replacement {
  NameState name_state = {};  // with the new file
  bool replaced = false;      // another file had the name
  // Where that file is now, and for how long. Empty without trash_replaced, or if it has other names.
  std::string trash_path = {};
  uint64_t trash_retention_ms = 0;
  // The name was free at both times, and the master no longer knows whether a file had it in between.
  bool history_forgotten = false;
};

}  // namespace picket::client
