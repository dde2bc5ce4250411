// Whether a user may delete a whole tree: every directory in it that is not empty needs rwx, and one with the sticky
// bit keeps the entries of other users, as in POSIX and HDFS. Moving a tree to the trash needs the same, so the expiry
// of the trash deletes only what its user was allowed to delete.
//
// The check takes bounded steps, between which other requests run. It reads directory entries, and the inode of a file
// only under a sticky bit. Every entry that is created, moved or given other permissions meanwhile is checked again, so
// the verdict is true of the tree as it is in the turn of the last step. Runs on the master's executor.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "master/metadata/namespace/ancestors.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/meta_store.h"
#include "proto/client_master.pb.h"

namespace picket {

class RemovalCheck;

// An implicit directory that the caller may list but not change. If it holds only multipart uploads and their prefixes,
// a client that deletes a tree entry by entry can ask that it count as empty (I632).
bool IsForeignPrefix(const Namespace& names, const proto::Caller& caller, const Result<Resolved>& at);

// Tells the checks that are under way what changes in the namespace.
class RemovalWatch {
 public:
  explicit RemovalWatch(MetaStore& store);
  RemovalWatch(const RemovalWatch&) = delete;

 private:
  friend class RemovalCheck;
  void Observe(const Batch& batch);

  MetaStore& store_;
  std::vector<RemovalCheck*> checks_;
};

class RemovalCheck {
 public:
  enum class Contents : uint8_t { kAny, kOnlyUploads };  // the latter: see IsForeignPrefix

  RemovalCheck(RemovalWatch& watch, const Namespace& names, proto::Caller caller, Contents contents = Contents::kAny);
  ~RemovalCheck();
  RemovalCheck(const RemovalCheck&) = delete;

  // One step. True: what is at `top` now, if anything, may be deleted in this turn. False: yield and call again.
  // kPermissionDenied names the directory or entry that forbids it.
  Result<bool> Step(const Resolved& top);
  // Between two steps: has the next page loaded (MetaStore::Preload).
  Task<> Preload();

  static constexpr size_t kPage = 1024;         // entries of one scan
  static constexpr size_t kScanCost = 16;       // of starting a scan, counted in entries
  static constexpr size_t kWorkPerStep = 4096;  // entries

 private:
  friend class RemovalWatch;
  struct Pending {
    InodeId directory;
    std::string after;  // the key of the last entry that was checked
  };

  void Restart();
  Status CheckEntry(const Entry& directory, const Entry& entry) const;
  Status CheckChanged(InodeId id, Subtree* tree);
  Status CheckPage(const Pending& page, size_t* work);
  Status AddNonEmpty(std::vector<InodeId> directories, size_t* work);

  RemovalWatch& watch_;
  const Namespace& names_;
  const proto::Caller caller_;
  const Contents contents_;
  InodeId top_;                   // none: the next step begins anew
  std::vector<Pending> pending_;  // at most a page of directories for each level
  std::set<InodeId> changed_;     // since the last step
};

}  // namespace picket
