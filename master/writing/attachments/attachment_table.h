// Attachments: the leases under which mounts hold write sessions, range locks and kept files
// (docs/protocol/mount.md).
//
// 1. An attachment is live, then ended, then removed, and never goes back (I336). Its row says which.
// 2. IDs are epoch << 32 | n, like generations, so none is used twice.
// 3. The time of the last renewal is in memory only. A new master counts every attachment as just renewed (I340).
// 4. What is in memory is what is staged. When the store fails, it is read again.
// 5. The attachment of a volume that is not shared is its lock. No limit ends it or its sessions (I1001).
// Runs on the master's executor.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/env/env.h"
#include "common/env/peer.h"
#include "common/env/sync.h"
#include "common/obs/metrics.h"
#include "master/metadata/events/fencing_log.h"
#include "master/metadata/txn/answer_table.h"
#include "master/metadata/txn/attachment_fence.h"
#include "master/writing/files/end_reasons.h"
#include "master/writing/files/session_table.h"
#include "proto/attachment_records.pb.h"

namespace picket {

class AttachmentTable final : public AttachmentFence {
 public:
  static constexpr size_t kMaxAttachments = 65536;
  static constexpr size_t kMaxOfPrincipal = 16384;
  static constexpr std::string_view kUnmounted = "it was unmounted";  // the one end that fences nobody

  struct Attachment {
    record::Attachment row;
    Mono renewed;
    Mono wanted_since = {};  // by other claims of its volume, without a gap
    Mono wanted_last = {};
    // The mount's last report of what its writes will add to its volume's usage, and the sealed usage at that time.
    uint64_t unsealed_bytes = 0;
    uint64_t sealed_bytes = 0;

    bool ended() const { return !row.end_reason().empty(); }
    Nanos soft_limit() const { return std::chrono::milliseconds(row.soft_limit_ms()); }
    Nanos hard_limit() const { return std::chrono::milliseconds(row.hard_limit_ms()); }
    // Whether a connection with that identity (null: without TLS) may use it.
    bool Serves(const PeerIdentity* peer) const;
  };

  // Makes itself the fence of `answers` and `sessions`.
  AttachmentTable(Env& env, MetaStore& store, AnswerTable& answers, SessionTable& sessions, FencingLog& log);
  AttachmentTable(const AttachmentTable&) = delete;

  // See load_rows.h.
  Result<bool> LoadPage(std::string* after);
  const std::map<uint64_t, Attachment>& all() const { return all_; }
  // Null if there is none. Valid until the next suspension.
  const Attachment* Find(uint64_t id) const;
  bool IsSilent(const Attachment& attachment) const;

  // Those that hold the volume, or that end with the lock of that file. Both include those that have ended.
  std::vector<uint64_t> OfVolume(InodeId volume) const { return Indexed(of_volume_, volume); }
  std::vector<uint64_t> UnderLock(InodeId lock) const { return Indexed(under_lock_, lock); }
  // For people. Empty if no live attachment holds the volume.
  std::string DescribeHolderOf(InodeId volume) const;
  // Somebody wants its volume now. True if it is silent, although it has had the time to reach this master.
  bool NoteWanted(uint64_t id);
  // In memory only, because the mount repeats it. REQUIRES: it exists.
  void NoteUnsealed(uint64_t id, uint64_t unsealed_bytes, uint64_t sealed_bytes);
  // What the volume's mounts have accepted beyond its sealed usage. At most its size.
  uint64_t UnsealedOf(InodeId volume, const record::Quota& quota) const;

  // Adds it, and ends an earlier one of the same principal and mount ID. kNoSpace beyond the limits.
  Result<uint64_t> Add(Batch* batch, record::Attachment row);
  // Does nothing unless it is live. REQUIRES: `reason` is not empty.
  void End(Batch* batch, uint64_t id, std::string reason);
  // REQUIRES: it has ended and holds nothing.
  void Remove(Batch* batch, uint64_t id);
  // Signalled by End, possibly before the batch is staged.
  Signal& ended() { return ended_; }

  // The same for Remove.
  Signal& removed() { return removed_; }

  // For every request that names an attachment, reads included: kStaleAttachment if it is not the connection's (I338).
  // Such a request also shows that the mount is alive.
  Status Admit(uint64_t id, const PeerIdentity* peer);
  // Renews it and its sessions, unless Check refuses.
  Status Renew(uint64_t id);

  Status Check(uint64_t id) const override;
  proto::SessionLimits LimitsOf(uint64_t id) const override;
  void EndIfSilent(Batch* batch, uint64_t id, InodeId file) override;
  void RenewAll() override;

  void Measure(MetricsPage* page) const;

 private:
  using Index = std::set<std::pair<InodeId, uint64_t>>;

  static std::vector<uint64_t> Indexed(const Index& index, InodeId key);
  void Keep(uint64_t id, record::Attachment row, Mono renewed);
  void Erase(uint64_t id);
  void Record(FencingEvent::Kind kind, uint64_t id, std::string detail) const;

  Env& env_;
  MetaStore& store_;
  SessionTable& sessions_;
  FencingLog& log_;
  std::map<uint64_t, Attachment> all_;
  Index of_volume_;
  Index under_lock_;
  uint32_t last_number_ = 0;  // of this epoch
  EndReasons reasons_;        // outlast the rows
  uint64_t fenced_ = 0;
  Signal ended_;
  Signal removed_;
};

record::Attachment::Role AttachmentRoleOf(const PeerIdentity* peer);
// Machines that share a host's name are told apart if their grants name their keys.
bool HaveSameOwner(const record::Attachment& a, const record::Attachment& b);

}  // namespace picket
