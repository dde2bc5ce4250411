// The highest token of an outside grantor with which each lock has been taken (docs/protocol/fencing.md, "Outside
// tokens"; I690 to I692).
//
// A mark belongs to the path, so deleting, replacing or renaming the lock's file does not lower it. Nothing is kept in
// memory. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "master/metadata/namespace/namespace.h"

namespace picket {

class LockMarks {
 public:
  static constexpr uint64_t kMaxMarks = 1'000'000;
  static constexpr uint64_t kMaxMarksOfUser = 10'000;  // not of a superuser

  struct Info {
    std::string path;
    uint64_t token = 0;
    bool suspended = false;
  };
  struct Page {
    std::vector<Info> marks;
    std::string next;  // the next `start_after`; empty at the end
  };

  explicit LockMarks(const Namespace& names) : names_(names), store_(names.store()) {}

  // Judges a request for the lock of `path`, where `file` is, if not null. True: its token outranks the holder, the
  // waiters and a lock-delay, and `batch` has the new mark unless that is stored already. False: the usual rules apply.
  // Refuses with the details kTokenTooLow, kTokenRequired and kMarkSuspended, or with kNoSpace.
  Result<bool> Judge(Batch* batch, const proto::OpenRequest& request, const Path& path, const Entry* file) const;
  // Refuses with the detail kTokenRequired if the path has a mark, or kMarkSuspended if a guard's lock may have had
  // one.
  Status CheckNoTokenIsNeeded(const Path& path, InodeId file) const;
  // Sets the mark to `token`, which the next claim may repeat, or removes it. Returns the previous one. The present
  // holder keeps the lock. For superusers and the file's owner; without a file, for the mark's creator and the owner of
  // the nearest directory.
  Result<std::optional<Info>> Reset(Batch* batch, const proto::Caller& caller, std::string_view path,
                                    std::optional<uint64_t> token) const;
  // For a lock that ceases to exist. Removes its mark, if it has one.
  Status Remove(Batch* batch, const Path& path) const;
  // For a lock file that has never had a mark, so that an earlier restore does not suspend it.
  void NoteNewLock(Batch* batch, InodeId file) const;
  // A superuser states that no lock without a mark has lost one in a restore.
  Status Resume(Batch* batch, const proto::Caller& caller) const;
  // For the cluster's status: which locks wait for a reset; empty if none does. `refused`: a claim has been refused.
  std::string DescribeSuspension(bool refused) const;
  Result<std::optional<Info>> Find(const Path& path) const;
  // The marks at or below `under` that the caller has created, or all for a superuser. A page can be empty although
  // more follow.
  Result<Page> List(const proto::Caller& caller, std::string_view under, std::string_view start_after) const;

 private:
  using Row = std::optional<record::LockMark>;

  Result<Row> Read(const Path& path) const;
  bool IsSuspended(const record::LockMark& mark) const;
  uint64_t timeline() const { return store_.activations().back().timeline(); }
  // True from a restore until Resume.
  Result<bool> MayHaveLostMarks() const;
  // `file` is 0 if there is none.
  Status CheckNoMarkWasLost(const Path& path, InodeId file) const;
  Result<uint64_t> ReadCounter(const std::string& key) const;
  // Counts the marks that have been set since a restore.
  Status CountCurrent(Batch* batch, int change) const;
  Status CheckOtherNames(const Path& path, const Entry& file) const;
  Status Put(Batch* batch, const proto::Caller& caller, const Path& path, const Row& old, record::LockMark mark) const;
  // Counts one mark more or less.
  Status Count(Batch* batch, const std::string& creator, bool added, uint64_t limit_of_user) const;

  const Namespace& names_;
  MetaStore& store_;
};

}  // namespace picket
