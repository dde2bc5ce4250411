// Limits of directories, in names and bytes, and the use that is made of them.
//
// 1. The use of a quota is the sum over every inode that counts to it: one name each, and of a file its stored bytes
//    times its goal. An inode counts to the quotas of all directories above it, a directory to its own too.
// 2. What lost its name or went to the trash goes on counting to the quotas it was under (`charged`), until it is taken
//    apart: deleting a tree is one row whatever is in it, and what it takes on the disks is still taken.
// 3. Use changes in the very batch that changes the inodes: the store shows each batch to Account before it is staged.
//    So whatever writes an inode row, now or later, is counted.
// 4. Limits are judged before a change (CheckRoom, CheckGrowth), in one go with it. Chunks that are being written may
//    take the bytes beyond their limit.
// A quota without limits is an account: what is left when the limits go, and what a tree too large to be counted in one
// go is counted by. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/env.h"
#include "master/store/meta_store.h"
#include "proto/records.pb.h"

namespace picket {

class Namespace;

class Quotas {
 public:
  Quotas(Env& env, MetaStore& store, const Namespace& names);
  // After MetaStore::Open.
  Status Load();

  struct Use {
    uint64_t names = 0;
    uint64_t bytes = 0;
  };
  // By directory; accounts too.
  const std::map<InodeId, record::Quota>& all() const { return quotas_; }

  // kQuotaExceeded, naming the quota, its use and what frees it, when `more` does not fit into `directory`. Quotas that
  // `from` (a directory, or none) counts to as well lose what they gain.
  Status CheckRoom(InodeId directory, Use more, InodeId from = {}) const;
  // The same for bytes that come from several directories at once: by the directory that they come from.
  Status CheckRoomForAll(InodeId directory, const std::map<InodeId, uint64_t>& bytes_from) const;
  // The same for what moves with everything in it. kInvalidArgument when that is too much to be counted in one go.
  Status CheckMove(InodeId moved, const record::Inode& inode, InodeId to) const;
  // May the file get more bytes? Not when a quota it counts to is used up.
  Status CheckGrowth(InodeId file) const;

  // Everything below a directory, itself not counted; nothing: more than `limit` rows had to be looked at. What has a
  // quota of its own is one row.
  Result<std::optional<Use>> Below(InodeId directory, size_t limit) const;
  // Gives a directory a quota, or other limits. `below` is what Below has just said of one that had none.
  void Set(Batch* batch, InodeId directory, const record::Inode& inode, Use below, std::optional<uint64_t> max_names,
           std::optional<uint64_t> max_bytes);

  static constexpr size_t kMaxQuotas = 100'000;       // accounts included
  static constexpr size_t kCountedAtOnce = 100'000;   // rows, while everything else waits

 private:
  struct Change {
    std::optional<record::Inode> before;
    std::optional<record::Inode> after;
  };
  using Changed = std::map<InodeId, Change>;

  void Account(Batch* batch);
  Status Count(Batch* batch, Changed* changed);
  // Inodes as the batch leaves them, with what they count to once they have no directory.
  Status ReadChanged(Batch* batch, Changed* changed) const;
  // The next inode up that `id` counts to; 0: none. `changed`: as the batch leaves it.
  Result<uint64_t> Up(InodeId id, const Changed* changed) const;
  // The first quota at or above an inode; 0: none.
  Result<uint64_t> Nearest(uint64_t id) const;
  // Every quota at or above it, innermost first.
  Result<std::vector<InodeId>> Above(uint64_t id, const Changed* changed = nullptr) const;
  Error Exceeded(InodeId directory, const record::Quota& quota, bool names, uint64_t more_bytes = 0) const;

  Env& env_;
  MetaStore& store_;
  const Namespace& names_;
  std::map<InodeId, record::Quota> quotas_;
};

}  // namespace picket
