// Who may go on reading a file that was deleted or replaced, and for how long (I261).
//
// The inode records when that ends, and the directories that protected it. Runs on the master's executor.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "master/metadata/namespace/namespace.h"

namespace picket {

class ReadGrace {
 public:
  explicit ReadGrace(const Namespace& names) : names_(names) {}

  // On the scale of `readable_until_ns`, which is the running time of the AgeClock.
  int64_t NowNs() const;

  // Begins the grace of an entry that is removed from `directory`. The result has only the fields to merge into its
  // inode, and none if the entry gets no grace.
  record::Inode Begin(const Entry& entry, InodeId directory, Nanos period) const;
  // Whether the file, or a directory above it, is in its grace, and the caller could read it before and still could.
  bool MayRead(const proto::Caller& caller, const Entry& file) const;
  // The file, or the directory above it, that is in its grace. Nothing if there is none. `ordinary` has directories
  // that are known to be outside any grace, and gets further ones.
  std::optional<Entry> HolderOf(Entry file, std::set<InodeId>* ordinary) const;
  // The row of a file that waits for the end of its grace.
  static std::string RowOf(const Entry& file);

  static constexpr int kMaxDepth = 64;  // directories above a file, which bounds its row

  static constexpr Nanos kProlongedTo = 2min;  // what is left after a mount has reported the file as open

 private:
  struct Origin {
    record::Inode record;  // only `trashed_parents`, in no particular order
    bool in_grace = false;
  };
  bool IsRunning(const Entry& entry) const;
  // The directories above the entry, or those that were before it or one of them was removed. Nothing if unknown.
  std::optional<Origin> OriginOf(Entry entry, InodeId directory) const;

  const Namespace& names_;
};

}  // namespace picket
