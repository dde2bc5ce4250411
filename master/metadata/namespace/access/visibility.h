// Which names a caller may learn from an answer that is not about a path it gave: reports, listings of leases, quotas
// and snapshots, and the file of a chunk.
//
// A name is visible when the caller may enter its directory, and either may list that directory or owns the entry.
// A path is visible when each of its names is. Superusers see everything. Runs on the master's executor.
#pragma once

#include <string>
#include <string_view>

#include "common/env/step_pacer.h"
#include "master/metadata/namespace/namespace.h"
#include "proto/client_master.pb.h"

namespace picket {

// Stands in an answer for a path that is not visible.
inline constexpr std::string_view kHiddenPath = "(no permission)";

// `given`: a path that the caller stated, so the names that `path` shares with it need no read permission. False when
// the metadata cannot be read.
bool IsVisible(const Namespace& names, const proto::Caller& caller, const Path& path, const Path& given = {});

// For a refusal that is made without a caller (I320): whether all users may list each directory above the path. Those
// that `user` owns count too.
bool IsVisibleToAll(const Namespace& names, const Path& path, std::string_view user = {});

// `path` if it is empty or visible, else kHiddenPath.
std::string VisiblePath(const Namespace& names, const proto::Caller& caller, std::string path);

// The same for the `path` field of each message.
template <class Messages>
Task<> HidePaths(StepPacer* pacer, const Namespace* names, proto::Caller caller, Messages* messages) {
  for (auto& message : *messages) {
    co_await pacer->Pace();
    message.set_path(VisiblePath(*names, caller, message.path()));
  }
}

// The refusal of an inode whose path is not visible.
Error NotListable(const proto::Caller& caller, InodeId id);
// For the status of a file that a verified caller gave by its ID: removes the name unless the caller owns the file or
// may list its directory.
void HideUnlistedName(const Namespace& names, const proto::Caller& caller, const Entry& file,
                      proto::FileStatus* status);

// Whether the file has no name and is kept for the caller's attachment. Nobody else may use it, not even a superuser
// (I328).
bool IsKeptFor(const proto::Caller& caller, const record::Inode& file);

// For a file that is asked for by inode number: kPermissionDenied, without a name, unless the caller owns it or may
// enter every directory above one of its names. A file in the trash is judged by the directory that it was deleted
// from, so that its readers can finish.
//
// For a verified caller the rule is stricter: owners are not exempt, the way up must end at the root (else kNotFound),
// and a file as of a snapshot must be in that snapshot.
Status CheckReachable(const Namespace& names, const proto::Caller& caller, const Entry& file);
// CheckReachable, and `r` on the file, which its owner does not need on a mount. The refusal has no name in it.
Status CheckReadable(const Namespace& names, const proto::Caller& caller, const Entry& file);
// For a verified caller, CheckReadable of the chunk's file; only superusers may ask about a chunk without one.
Status CheckChunkReadable(const Namespace& names, const proto::Caller& caller, ChunkId chunk, InodeId file);

}  // namespace picket
