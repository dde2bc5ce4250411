// Checks a change against the quotas, in the same turn that makes it (I225, I226).
//
// A change is refused only if it raises the usage and ends above the limit. The error is kQuotaExceeded, or kWaitingFor
// while deleted trees, removed snapshots or dead overwrites are being reclaimed, which may make room. Runs on the
// master's executor.
//
// Some writers, such as a mount, are told how many bytes the quotas still allow (proto::Room), and then accept that
// much from their program. They cannot take those bytes back if others use the space first. So these *accepted* bytes
// may exceed a quota by up to kMaxOvercommitBytes, and such a writer may overwrite in place even beyond that (I941).
#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

#include "master/metadata/namespace/namespace.h"
#include "master/metadata/namespace/quota/family_in_quota.h"
#include "proto/client_master.pb.h"
#include "proto/snapshot.pb.h"

namespace picket {

class QuotaLimits {
 public:
  // `accepted`: the request comes from a writer that checks the room itself.
  explicit QuotaLimits(const Namespace& names, bool accepted = false)
      : names_(names), quotas_(names.quotas()), accepted_(accepted) {}

  // `more` is added to a directory or a file, and `replaced` is deleted there.
  Status CheckRoom(InodeId at, QuotaUse more, const Entry* replaced = nullptr) const;
  // Bytes move into `directory` from several others.
  Status CheckRoomForAll(InodeId directory, const std::map<InodeId, uint64_t>& bytes_from) const;
  // A tree moves into the directory `to`, or below `new_directories` that are created in it.
  Status CheckMove(const Entry& moved, InodeId to, const Entry* replaced, uint64_t new_directories) const;

  // What one request restores of an entry in a snapshot.
  struct Restoration {
    struct Chunk {
      uint64_t index = 0;
      ChunkId id;
      uint64_t length = 0;
    };
    const Entry* source = nullptr;
    uint64_t names = 0;
    uint32_t replication = 0;
    std::vector<Chunk> chunks = {};
    uint64_t later_bytes = 0;   // of the chunks that further requests bring
    uint64_t copied_bytes = 0;  // of chunks that cannot be shared
    bool joins = true;          // the copy is a member of the source's family (restored_copies.h)
    FamilyInQuota::IsLeftOut is_left_out = {};
  };
  // `at` is the directory of a new entry, or the incomplete file.
  Status CheckRestoration(InodeId at, const Restoration& restoration) const;
  // Reports the same instead of refusing it.
  Status AddNeeds(InodeId at, const Restoration& restoration, proto::RestoreEntryResponse* response) const;
  Result<bool> IsLimited(InodeId at) const;

  // One more pending overwrite begins in the directory.
  Status CheckOverwrite(InodeId directory) const;

  // The file is about to grow by an unknown amount.
  Status CheckGrowth(const Entry& file) const { return CheckWrite(file, file.inode.replication()); }
  // The same for the chunk at `index`, unless that is admitted (Quotas::Admit).
  Status CheckNewChunk(const Entry& file, uint64_t index) const {
    return IsAdmitted(file, index) ? Status() : CheckGrowth(file);
  }
  // A sealed chunk that is not full is about to be opened again.
  Status CheckReopen(const Entry& file, uint64_t index) const;
  // The file is about to be written, possibly in place, which a quota that is exactly full allows.
  Status CheckRewrite(const Entry& file) const { return CheckWrite(file, 0); }
  // A session for writes at any offset is about to be opened.
  Status CheckOpen(const Entry& file) const { return HasAccepted(file) ? Status() : CheckRewrite(file); }
  // A sealed chunk is about to change, and snapshots keep a copy if they show it.
  Status CheckCopyOnWrite(const Entry& file, uint64_t index) const;
  // The same for many chunks: add each, and then check the sums.
  using Retained = std::map<InodeId, uint64_t>;  // bytes, by quota
  Status AddCopyOnWrite(const Entry& file, uint64_t index, Retained* retained) const;
  Status CheckRetained(const Entry& file, const Retained& retained) const;
  // A volume's size is enforced by its mount. The master refuses only once it is exceeded by kMaxOvercommitBytes.
  Status CheckSize(const Entry& file) const;
  // No quota refuses the copies that an overwrite in a volume needs, because a database cannot survive that. So these
  // are bounded here: a volume gets no snapshot while a quota above it is exceeded.
  Status CheckSnapshotOfVolume(InodeId volume) const;
  // The file's replication factor is raised to `goal`.
  Status CheckGoal(const Entry& file, uint32_t goal) const;
  Status CheckTruncation(const Entry& file, uint64_t length) const;
  // A new file is complete. `file` is as the batch leaves it.
  Status CheckNewFile(const Entry& file) const;
  // The free bytes of the file's fullest quota; UINT64_MAX without a quota.
  Result<uint64_t> FreeBytes(const Entry& file) const;
  // Adds the quotas that limit the bytes of a file or directory.
  Status AddQuotas(InodeId at, bool with_refusals, proto::Room* room) const;
  // A gateway's stream may finish a block that it was allowed to begin (Quotas::Admit). kQuotaExceeded if its last
  // block turned out larger than the space that was free then, and still does not fit.
  Status CheckLastBlock(const Entry& file) const;

  // The master does not know how full an open chunk is. Their capacity may exceed a quota's free space by this much.
  static constexpr uint64_t kMaxOvercommitBytes = uint64_t{16} << 30;

 private:
  struct Limit {
    InodeId directory;
    QuotaUse max;  // UINT64_MAX where there is no limit
    Quotas::Usage usage;
  };
  Result<std::vector<Limit>> LimitsOf(InodeId id) const;
  Result<std::vector<Limit>> LimitsOf(const std::vector<InodeId>& quotas) const;
  // Adds what snapshots in the tree show to `more`, and what the quota counts of the tree already to `counted`.
  Status AddSnapshots(const Entry& top, const Quotas::Tree& tree, InodeId quota, QuotaUse* more,
                      QuotaUse* counted) const;
  // The same for the credit of restored copies.
  Status AddRestored(const Entry& top, const Quotas::Tree& tree, InodeId quota, QuotaUse* more,
                     QuotaUse* counted) const;
  Result<QuotaUse> GrowthBy(const Restoration& restoration, InodeId quota) const;
  Result<QuotaUse> FreedBy(const Limit& limit, const Entry* replaced) const;
  // What the file frees when it closes: nothing unless it is a pending overwrite.
  Result<QuotaUse> FreedByClose(const Limit& limit, const Entry& file) const;
  Error VolumeFull(InodeId volume) const;
  Status CheckWrite(const Entry& file, uint64_t min_bytes) const;
  Status Check(const Limit& limit, QuotaUse more, QuotaUse freed) const;
  // The same, and the bound on open chunks, of which `more_open_bytes` come with the change.
  Status CheckWithOpen(const Limit& limit, QuotaUse more, QuotaUse freed, uint64_t more_open_bytes = 0) const;
  Status CheckOvercommit(const Limit& limit, uint64_t more_bytes, uint64_t more_open_bytes) const;
  bool HasAccepted(const Entry& file) const;
  // For accepted bytes: the usage and the capacity of open chunks stay within kMaxOvercommitBytes of the limit.
  Status CheckAccepted(const Limit& limit, uint64_t more_bytes, uint64_t open_bytes) const;
  bool IsAdmitted(const Entry& file, uint64_t index) const {
    return quotas_.AdmittedOf(file.id, file.inode).Contains(index);
  }
  Error Exceeded(const Limit& limit, bool names, uint64_t more_bytes) const;
  // The refusal for when open files take up the free space. It also starts to remove the unfinished overwrites whose
  // writers are gone.
  Error HeldByWriters(const Limit& limit, std::string_view cause) const;
  // A refusal that the client retries.
  Error Postponed(const Limit& limit, std::string_view cause, std::string_view remedy) const;
  Error Refusal(const Limit& limit, std::string_view cause, std::string_view remedy) const;

  const Namespace& names_;
  const Quotas& quotas_;
  const bool accepted_;
};

}  // namespace picket
