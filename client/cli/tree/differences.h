// The walk of sync: it lists a source tree and a destination tree side by side, and gives what is to be copied.
//
// 1. An entry of the destination is obsolete only if the listing of the source's directory was complete and does not
//    have that name, or has a file where the destination has none, or a directory where it has none.
// 2. A name that the source has but cannot give (a symbolic link, a special file, an error) is left alone.
// 3. Symbolic links below the two roots are never followed.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/copy/plan.h"
#include "picket/client.h"

namespace picket::cli {

// A file or directory on either side.
struct TreeEntry {
  PlannedItem item;                         // `source` is its path; it has no target
  const char* other_type = nullptr;         // it is neither: "a symbolic link", …
  bool open = false;                        // being written, so its length says nothing
  std::optional<client::Error> error = {};  // nothing but its name is known
  uint64_t identity = 0;                    // in the store, the revision of its creation
};

// In the order of names.
using ListTree = std::function<client::Result<std::vector<TreeEntry>>(const std::string& directory)>;

// `owners`: the entries get the names of their owners and groups.
TreeEntry LocalEntry(const std::string& path, bool follow_symlink, bool owners, bool is_source = false);
client::Result<std::vector<TreeEntry>> ListLocalEntries(const std::string& directory, bool owners, bool is_source);
TreeEntry RemoteEntry(client::Client& client, const client::FileStatus& status, bool is_source);
// Without the trash.
client::Result<std::vector<TreeEntry>> ListRemoteEntries(client::Client& client, const std::string& directory,
                                                         bool is_source);

struct DifferenceOptions {
  ListTree list_source;
  ListTree list_target;
  bool checksum = false;    // equal lengths and times are not enough
  bool attributes = false;  // nor if mode, owner or group differ
  // For --delete, both or neither. `obsolete` gets the entries that the source does not have. `replaced` gets those
  // that it has with another type, and returns the path to which that source is copied.
  std::function<void(const TreeEntry&)> obsolete = {};
  std::function<std::string(const TreeEntry&)> replaced = {};
};

// `existing` is what is at `target`, if anything. Files that may be the same, and directories that exist, are given as
// `present`.
Walk DifferenceWalk(TreeEntry source, std::string target, std::optional<TreeEntry> existing, DifferenceOptions options);

}  // namespace picket::cli
