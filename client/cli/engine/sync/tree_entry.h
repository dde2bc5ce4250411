// The entries of the two trees that sync compares, local or in the store.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/engine/copy/plan.h"
#include "picket/client.h"

namespace picket::cli {

using FileId = std::pair<uint64_t, uint64_t>;  // the same for all names of one file

struct TreeEntry {
  PlannedItem item;                         // `source` is its path; it has no target
  bool open = false;                        // being written, so its length says nothing
  std::optional<client::Error> error = {};  // nothing but its name is known
  uint64_t identity = 0;                    // in the store, the revision of its creation
  FileId file = {};
  uint64_t link_count = 1;
  uint64_t stored_bytes = 0;  // without holes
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
// Those of the names that the directory has.
client::Result<std::vector<TreeEntry>> StatRemoteEntries(client::Client& client, const std::string& directory,
                                                         const std::vector<std::string>& names, bool is_source);

}  // namespace picket::cli
