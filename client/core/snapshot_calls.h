// The snapshot operations of the library and the gateway (snapshot.proto). Runs on one executor.
#pragma once

#include <string>

#include "client/core/file_system.h"

namespace picket::snapshots {

using Answer = Task<Result<proto::SnapshotResponse>>;

// The response has exactly one snapshot. An empty name is made from the time.
Answer Take(FileSystem& files, std::string path, std::string name);
Answer Remove(FileSystem& files, std::string path, std::string name);
Answer Rename(FileSystem& files, std::string path, std::string name, std::string new_name);
Answer Mark(FileSystem& files, std::string path, bool snapshottable);
// One page.
Answer Diff(FileSystem& files, std::string path, std::string from, std::string to, std::string cursor);
// A new time or another hard link is a modification too.
Answer ExactDiff(FileSystem& files, std::string path, std::string from, std::string to, std::string cursor);
// These return all pages as one.
Answer List(FileSystem& files, std::string path);
Answer ListOwn(FileSystem& files, std::string directory);
Answer ListDirectories(FileSystem& files);

inline constexpr uint32_t kListPage = 1000;
// Follows the cursor of a list, and merges the pages.
Answer AllPages(FileSystem& files, proto::SnapshotRequest request);

}  // namespace picket::snapshots
