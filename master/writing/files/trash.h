// Where deleted names go for three days: /.Trash/<user>/<name>.<inode>. Moving one back is a rename.
//
// A trashed root bears the path it had and trashed_at, and has a row in the trash index, ordered by that time (see
// AgeClock), by which the expiry finds it. Where a directory above it said for how long (directory_defaults.h), it bears
// the time when that is over, and its row is in an index of those. Only Move puts something in here; everything else
// under /.Trash may be looked at, moved out, or deleted for good.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "master/metadata/namespace/namespace.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/writing/files/purge_queue.h"

namespace picket {

class Trash {
 public:
  struct Options {
    uint64_t retention_ms = uint64_t{3} * 24 * 3600 * 1000;
  };
  Trash(Env& env, MetaStore& store, Namespace& names, PurgeQueue& purge, Options options)
      : env_(env), store_(store), names_(names), purge_(purge), options_(options) {}

  // True for /.Trash and everything below it.
  static bool Contains(const Path& path);
  // Whose trash takes what `user` deletes. A client need not say who it is.
  static std::string UserFor(const std::string& user) { return user.empty() ? "nobody" : user; }
  // The index row of a trashed root.
  static std::string RowOf(const Entry& entry);
  // Takes everything about the trash away, with the index rows. The caller writes the inode.
  static void Forget(Batch* batch, Entry* entry);

  // Moves the target into the trash of `user` (a valid name), and returns its path there. Only the last name of a file
  // goes there (I327): any other is just removed, and the result is the root's path. A file that `yields` leaves early if
  // the cluster is full (I874).
  Result<Path> Move(Batch* batch, Resolved from, std::string_view user, bool yields = false);
  // For an entry that a rename took out of the trash: it no longer expires. Writes the inode.
  void Restored(Batch* batch, Entry* entry) const;
  // Adds where a trashed root was, and when it goes.
  void Describe(const Entry& entry, proto::FileStatus* status) const;

  void AddTasks(TaskRunner* tasks);
  // Hands what is over its time to the purge queue, at most kMaxExpiredAtOnce; how many. Durable on return.
  Task<Result<size_t>> ExpireSome(DutyHandle duty);
  // The trashed roots that should have expired by now.
  Result<BackgroundTasks::Backlog> MeasureBacklog() const;

  static constexpr size_t kMaxExpiredAtOnce = 64;

 private:
  int64_t ExpiresAt(const record::Inode& inode) const;
  // Trashed roots of an index whose time, its first number, is at most `until`: at most kMaxExpiredAtOnce.
  Status CollectExpired(std::string_view index, int64_t until_ns, std::vector<Entry>* expired, Batch* batch,
                        size_t* count);
  // Reads what that will (MetaStore::Preload).
  void TouchExpired(std::string_view index, int64_t until_ns) const;
  Result<Entry> DirectoryIn(Batch* batch, Entry* parent, std::string_view name, const Namespace::Ownership& as);
  StepResult Step(const TaskContext& task);

  Env& env_;
  MetaStore& store_;
  Namespace& names_;
  PurgeQueue& purge_;
  Options options_;
  // By index, the last key of this pass. A scan from the beginning would step over all rows that it has removed.
  std::map<char, std::string> expired_until_;
  uint64_t expired_ = 0;  // index rows, since the start
};

}  // namespace picket
