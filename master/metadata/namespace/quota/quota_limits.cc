#include "master/metadata/namespace/quota/quota_limits.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "common/base/mutation.h"
#include "common/base/shell_word.h"
#include "common/obs/units.h"
#include "common/rpc/error_proto.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/guards/volume_check.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr uint32_t kReclaimRetryMs = 100;
constexpr std::string_view kCloseFiles =
    "wait until other files there are closed (picket lease ls), close those whose writer is gone "
    "(picket lease recover)";

uint64_t Excess(uint64_t value, uint64_t over) { return value - std::min(value, over); }

// See CheckSnapshotOfVolume.
bool CopiesFreely(const Entry& file) { return file.inode.volume() != 0 && !PICKET_MUTANT(volume_copies_freely); }

}  // namespace

Result<std::vector<QuotaLimits::Limit>> QuotaLimits::LimitsOf(InodeId id) const {
  if (quotas_.all().empty()) return std::vector<Limit>();
  PICKET_ASSIGN(chain, quotas_.ChainOf(id));
  // A file does not escape its limits by growing in the trash.
  chain.use.insert(chain.use.end(), chain.trash.begin(), chain.trash.end());
  return LimitsOf(chain.use);
}

Result<std::vector<QuotaLimits::Limit>> QuotaLimits::LimitsOf(const std::vector<InodeId>& quotas) const {
  std::vector<Limit> limits;
  for (const InodeId directory : quotas) {
    const record::Quota& quota = quotas_.all().at(directory);
    if (!Quotas::HasLimits(quota)) continue;
    PICKET_ASSIGN(usage, quotas_.UsageOf(directory));
    const QuotaUse max{quota.has_max_names() ? quota.max_names() : UINT64_MAX,
                       quota.has_max_bytes() ? quota.max_bytes() : UINT64_MAX};
    limits.push_back({directory, max, usage});
  }
  return limits;
}

Result<QuotaUse> QuotaLimits::FreedBy(const Limit& limit, const Entry* replaced) const {
  if (replaced == nullptr || PICKET_MUTANT(quota_replaced)) return QuotaUse();
  if (Namespace::HasOtherNames(replaced->inode)) return QuotaUse();
  return names_.retained().FreedBy(replaced->id, replaced->inode, limit.directory);
}

Result<QuotaUse> QuotaLimits::FreedByClose(const Limit& limit, const Entry& file) const {
  if (file.inode.replaces() == 0) return QuotaUse();
  PICKET_ASSIGN(present, names_.Lookup(InodeId(file.inode.replaces()), file.inode.replaces_name()));
  return FreedBy(limit, present ? &*present : nullptr);
}

Error QuotaLimits::Refusal(const Limit& limit, std::string_view cause, std::string_view remedy) const {
  const auto path = names_.PathOf(limit.directory);
  if (!path || !*path || !IsVisibleToAll(names_, **path)) {
    return Error(Code::kQuotaExceeded,
                 fmt::format("the quota of directory {} does not allow it: {}", ToString(limit.directory), cause))
        .WithNextStep(fmt::format("{}, or have the quota raised; find it with: picket quota ls PATH", remedy));
  }
  const std::string name = (*path)->ToString();
  return Error(Code::kQuotaExceeded, fmt::format("the quota of {} does not allow it: {}", Quoted(name), cause))
      .WithNextStep(fmt::format("{}, or have the quota raised: picket quota set {}", remedy, ShellWord(name)));
}

Error QuotaLimits::Exceeded(const Limit& limit, bool names, uint64_t more_bytes) const {
  const QuotaUse& use = limit.usage.use;
  const QuotaUse& retained = limit.usage.snapshots;
  std::string cause = names ? fmt::format("{} of {} names are in use", use.names, limit.max.names)
                            : fmt::format("{} of {} are in use, all replicas counted", FormatSizeRounded(use.bytes),
                                          FormatSizeRounded(limit.max.bytes));
  std::string remedy = "delete files there";
  if (more_bytes > 0) cause += fmt::format(", and {} more are needed", FormatSizeRounded(more_bytes));
  if ((names ? retained.names : retained.bytes) > 0) {
    cause += "; snapshots retain " + (names ? std::to_string(retained.names) : FormatSizeRounded(retained.bytes));
  }
  if (!names_.snapshots().all().empty()) remedy += ", remove snapshots that keep old data (picket snapshot ls)";
  if (limit.usage.shrinking) {
    return Postponed(limit, cause, "try again when deleted files and removed snapshots have been reclaimed");
  }
  return Refusal(limit, cause, remedy).WithDetail(names ? ErrorDetail::kNameQuota : ErrorDetail::kNone);
}

Error QuotaLimits::HeldByWriters(const Limit& limit, std::string_view cause) const {
  if (!quotas_.EvictOverwrites(limit.directory)) return Refusal(limit, cause, kCloseFiles);
  return Postponed(limit, cause, "try again when the overwrites with expired leases have been abandoned");
}

Error QuotaLimits::Postponed(const Limit& limit, std::string_view cause, std::string_view remedy) const {
  Error error = Refusal(limit, cause, remedy);
  error.code = Code::kWaitingFor;
  error.retry_after_ms = kReclaimRetryMs;
  return error;
}

Status QuotaLimits::Check(const Limit& limit, QuotaUse more, QuotaUse freed) const {
  const QuotaUse& use = limit.usage.use;
  if (Excess(more.names, freed.names) > Excess(limit.max.names, use.names) && !PICKET_MUTANT(quota_names)) {
    return Fail(Exceeded(limit, true, 0));
  }
  const uint64_t bytes = Excess(more.bytes, freed.bytes);
  if (bytes > Excess(limit.max.bytes, use.bytes) && !PICKET_MUTANT(quota_bytes)) {
    return Fail(Exceeded(limit, false, bytes));
  }
  return {};
}

Status QuotaLimits::CheckWithOpen(const Limit& limit, QuotaUse more, QuotaUse freed, uint64_t more_open_bytes) const {
  PICKET_TRY(Check(limit, more, freed));
  if (more.bytes + more_open_bytes <= freed.bytes || PICKET_MUTANT(quota_open_with_change)) return {};
  return CheckOvercommit(limit, Excess(more.bytes, freed.bytes), more_open_bytes);
}

Status QuotaLimits::CheckOvercommit(const Limit& limit, uint64_t more_bytes, uint64_t more_open_bytes) const {
  const uint64_t open = limit.usage.adjustments.open_bytes + more_open_bytes;
  const uint64_t free = Excess(limit.max.bytes, limit.usage.use.bytes + more_bytes);
  if (Excess(open, free) < kMaxOvercommitBytes || PICKET_MUTANT(quota_open_chunks)) return {};
  return Fail(HeldByWriters(limit, "the chunks that are being written can grow to " + FormatSizeRounded(open)));
}

// A file that will replace another is checked when it closes, and can still fail then. Its bytes get no allowance.
bool QuotaLimits::HasAccepted(const Entry& file) const {
  return accepted_ && file.inode.replaces() == 0 && !PICKET_MUTANT(quota_accepted_passes);
}

Status QuotaLimits::CheckAccepted(const Limit& limit, uint64_t more_bytes, uint64_t open_bytes) const {
  const uint64_t used = limit.usage.use.bytes + more_bytes;
  if (Excess(used + open_bytes, limit.max.bytes) < kMaxOvercommitBytes || PICKET_MUTANT(quota_accepted_bounded))
    return {};
  if (Excess(used, limit.max.bytes) >= kMaxOvercommitBytes) return Fail(Exceeded(limit, false, more_bytes));
  return Fail(HeldByWriters(limit, "the chunks that are being written can grow to " + FormatSizeRounded(open_bytes)));
}

Status QuotaLimits::CheckRoom(InodeId at, QuotaUse more, const Entry* replaced) const {
  PICKET_ASSIGN(limits, LimitsOf(at));
  for (const Limit& limit : limits) {
    PICKET_ASSIGN(freed, FreedBy(limit, replaced));
    PICKET_TRY(CheckWithOpen(limit, more, freed));
  }
  return {};
}

Status QuotaLimits::CheckGoal(const Entry& file, uint32_t goal) const {
  if (quotas_.all().empty()) return {};
  PICKET_ASSIGN(limits, LimitsOf(file.id));
  record::Inode added = file.inode;
  added.set_replication(goal - file.inode.replication());
  PICKET_ASSIGN(open, quotas_.OpenBytesOf(file.id, added));
  const auto check = [&](const Limit& limit, uint64_t bytes, uint64_t open_bytes) -> Status {
    PICKET_ASSIGN(counted,
                  quotas_.displaced().ExtraReplicaBytes(file.id, file.inode.replication(), goal, limit.directory));
    return CheckWithOpen(limit, {.bytes = bytes}, {.bytes = counted}, open_bytes);
  };
  for (const Limit& limit : limits) PICKET_TRY(check(limit, Quotas::ChargeOf(added).bytes, open));
  if (PICKET_MUTANT(quota_goal_displaced)) return {};
  // Snapshots share the chunks, and get the further replicas too.
  PICKET_ASSIGN(places, names_.retained().PlacesOf(keys::Inode(file.id)));
  PICKET_ASSIGN(charged, names_.retained().table().QuotasOf({std::move(places), file.id}));
  PICKET_ASSIGN(elsewhere, LimitsOf(std::vector(charged.begin(), charged.end())));
  for (const Limit& limit : elsewhere) {
    PICKET_ASSIGN(shown, names_.retained().ShownBytes(file.id, file.inode.stored_bytes(), limit.directory));
    PICKET_TRY(check(limit, shown * added.replication(), 0));
  }
  return {};
}

Status QuotaLimits::CheckRoomForAll(InodeId directory, const std::map<InodeId, uint64_t>& bytes_from) const {
  PICKET_ASSIGN(limits, LimitsOf(directory));
  for (const Limit& limit : limits) {
    QuotaUse more;
    for (Subtree limited = quotas_.SubtreeOf(limit.directory); const auto& [from, bytes] : bytes_from) {
      PICKET_ASSIGN(counted, limited.Contains(from));
      if (!counted) more.bytes += bytes;
    }
    PICKET_TRY(CheckWithOpen(limit, more, {}));
  }
  return {};
}

Status QuotaLimits::AddSnapshots(const Entry& top, const Quotas::Tree& tree, InodeId quota, QuotaUse* more,
                                 QuotaUse* counted) const {
  Subtree limited = quotas_.SubtreeOf(quota);
  Subtree moved = quotas_.SubtreeOf(top.id);
  const auto add = [&](const ChargeTable::Rows& rows) -> Status {
    for (const auto& [charge, use] : rows) {
      const auto present = limited.Contains(charge.present);
      const auto moves = moved.Contains(charge.present);
      const auto charged = limited.ContainsAny(charge.places);
      const auto carried = moved.ContainsAny(charge.places);
      for (const auto* read : {&present, &moves, &charged, &carried}) PICKET_TRY(*read);
      if (*present) continue;
      const auto share = tree.displaced.find(charge);
      const QuotaUse in_tree = *moves ? use : share != tree.displaced.end() ? share->second : QuotaUse();
      if (*charged) {
        *counted += in_tree;
      } else if (*carried && !PICKET_MUTANT(quota_carried)) {
        *more += use;
        *more -= in_tree;
      }
    }
    return {};
  };
  if (top.is_file()) return add(tree.displaced);
  PICKET_ASSIGN(incomplete, quotas_.displaced().IsIncomplete(top.id));
  if (incomplete) {
    Error error(Code::kWaitingFor,
                fmt::format("what the snapshots of {} show is being counted", Quoted(top.inode.name())));
    error.retry_after_ms = kReclaimRetryMs;
    return Fail(std::move(error).WithNextStep("try again"));
  }
  if (!tree.has_places) return add(tree.displaced);
  PICKET_TRY(add(names_.retained().all()));
  return add(quotas_.displaced().table().rows());
}

Status QuotaLimits::CheckMove(const Entry& moved, InodeId to, const Entry* replaced, uint64_t new_directories) const {
  if (quotas_.all().empty()) return {};
  PICKET_ASSIGN(left, quotas_.Covering(InodeId(Quotas::UpOf(moved.inode))));
  PICKET_ASSIGN(entered, quotas_.Covering(to));
  if (left == entered) return CheckRoom(to, {.names = new_directories});
  // A file with hard links is charged only at its first name. It must fit here too, because the moved name becomes the
  // first if the others are deleted.
  PICKET_ASSIGN(charged, moved.name_index != 0 ? quotas_.Covering(moved.id) : std::vector<InodeId>());
  PICKET_ASSIGN(tree, quotas_.TreeOf(moved));
  PICKET_ASSIGN(limits, LimitsOf(to));
  for (const Limit& limit : limits) {
    PICKET_ASSIGN(freed, FreedBy(limit, replaced));
    QuotaUse more{.names = new_directories};
    if (std::ranges::count(left, limit.directory) + std::ranges::count(charged, limit.directory) != 0) {
      PICKET_TRY(Check(limit, more, freed));
      continue;
    }
    more += tree.use;
    QuotaUse counted = freed;
    PICKET_TRY(AddSnapshots(moved, tree, limit.directory, &more, &counted));
    PICKET_TRY(AddRestored(moved, tree, limit.directory, &more, &counted));
    PICKET_TRY(CheckWithOpen(limit, more, counted, tree.open_bytes));
  }
  return {};
}

Status QuotaLimits::CheckOverwrite(InodeId directory) const {
  PICKET_ASSIGN(limits, LimitsOf(directory));
  for (const Limit& limit : limits) {
    const uint64_t pending = limit.usage.adjustments.overwrites.names;
    if (pending < std::max(limit.max.names, limit.usage.use.names)) continue;
    return Fail(HeldByWriters(limit, fmt::format("{} names are in use by unfinished overwrites", pending))
                    .WithDetail(ErrorDetail::kNameQuota));
  }
  return {};
}

Error QuotaLimits::VolumeFull(InodeId volume) const {
  const record::Quota& quota = quotas_.all().at(volume);
  const std::string name = NameOfVolume(names_, volume);
  return Error(Code::kQuotaExceeded, fmt::format("the volume {} is full: {} of {} are stored", Quoted(name),
                                                 FormatSizeRounded(quota.size()), FormatSizeRounded(quota.max_size())))
      .WithDetail(ErrorDetail::kVolumeFull)
      .WithNextStep(fmt::format("delete files there, or run: picket volume resize {} --size SIZE", ShellWord(name)));
}

Status QuotaLimits::CheckSize(const Entry& file) const {
  const auto quota = quotas_.all().find(InodeId(file.inode.volume()));
  if (quota == quotas_.all().end() || PICKET_MUTANT(volume_size_bounded)) return {};
  const bool far_beyond = Excess(quota->second.size(), quota->second.max_size()) >= kMaxOvercommitBytes;
  return far_beyond ? Fail(VolumeFull(quota->first)) : Status();
}

Status QuotaLimits::CheckWrite(const Entry& file, uint64_t min_bytes) const {
  if (PICKET_MUTANT(quota_growth)) return {};
  if (min_bytes > 0) PICKET_TRY(CheckSize(file));
  PICKET_ASSIGN(limits, LimitsOf(file.id));
  if (limits.empty()) return {};
  const bool pending = file.inode.replaces() != 0;
  const uint64_t written = pending ? Quotas::ChargeOf(file.inode).bytes : 0;
  for (const Limit& limit : limits) {
    if (HasAccepted(file)) {
      PICKET_TRY(CheckAccepted(limit, 0, limit.usage.adjustments.open_bytes));
      continue;
    }
    PICKET_ASSIGN(freed, FreedByClose(limit, file));
    const uint64_t more = Excess(written + min_bytes, freed.bytes);
    const uint64_t used = limit.usage.use.bytes;
    if ((!pending || more > 0) && used + more > limit.max.bytes) {
      return Fail(Exceeded(limit, false, Excess(more, min_bytes)));
    }
    const QuotaAdjustments::Sum& unfinished = limit.usage.adjustments;
    if (pending && Excess(unfinished.overwrites.bytes, written) >= std::max(limit.max.bytes, used)) {
      return Fail(HeldByWriters(limit, "unfinished overwrites hold " + FormatSizeRounded(unfinished.overwrites.bytes)));
    }
    PICKET_TRY(CheckOvercommit(limit, 0, 0));
  }
  return {};
}

// The master cannot tell whether a chunk is reopened to be overwritten or to grow. Overwriting must work even if the
// usage is far above the limit, as after the limit was lowered. So there kMaxOvercommitBytes counts from the lowest
// usage seen above the limit, and not from the limit. Overwrites do not raise the usage, and growth is still bounded.
Status QuotaLimits::CheckReopen(const Entry& file, uint64_t index) const {
  if (IsAdmitted(file, index)) return {};
  if (!HasAccepted(file)) return CheckRewrite(file);
  PICKET_ASSIGN(limits, LimitsOf(file.id));
  for (Limit& limit : limits) {
    if (CopiesFreely(file)) limit.usage.use.bytes = Excess(limit.usage.use.bytes, limit.usage.snapshots.bytes);
    const uint64_t used = limit.usage.use.bytes;
    const uint64_t open = limit.usage.adjustments.open_bytes;
    if (used <= limit.max.bytes) quotas_.ForgetLeastUse(limit.directory);
    Status allowed = CheckAccepted(limit, 0, open);
    if (allowed) continue;
    if (used <= limit.max.bytes || PICKET_MUTANT(quota_far_overwrite)) return allowed;
    if (used + open - quotas_.NoteLeastUse(limit.directory, used) >= kMaxOvercommitBytes) return allowed;
  }
  return {};
}

Status QuotaLimits::CheckCopyOnWrite(const Entry& file, uint64_t index) const {
  Retained retained;
  PICKET_TRY(AddCopyOnWrite(file, index, &retained));
  return CheckRetained(file, retained);
}

Status QuotaLimits::AddCopyOnWrite(const Entry& file, uint64_t index, Retained* retained) const {
  if (quotas_.all().empty() || CopiesFreely(file)) return {};
  PICKET_ASSIGN(chain, quotas_.ChainOf(file.id));
  chain.use.insert(chain.use.end(), chain.trash.begin(), chain.trash.end());
  for (const InodeId quota : chain.use) {
    if (!Quotas::HasLimits(quotas_.all().at(quota))) continue;
    PICKET_ASSIGN(copied, names_.retained().RetainedByChange(file.id, index, quota));
    (*retained)[quota] += copied;
  }
  return {};
}

Status QuotaLimits::CheckRetained(const Entry& file, const Retained& retained) const {
  PICKET_ASSIGN(limits, LimitsOf(file.id));
  for (const Limit& limit : limits) {
    const auto more = retained.find(limit.directory);
    if (more == retained.end() || more->second == 0) continue;
    PICKET_TRY(HasAccepted(file) ? CheckAccepted(limit, more->second, limit.usage.adjustments.open_bytes)
                                 : CheckWithOpen(limit, {.bytes = more->second}, {}));
  }
  return {};
}

Status QuotaLimits::CheckSnapshotOfVolume(InodeId volume) const {
  PICKET_ASSIGN(limits, LimitsOf(volume));
  for (const Limit& limit : limits) {
    const bool exceeded = limit.usage.use.bytes > limit.max.bytes;
    if (exceeded && !PICKET_MUTANT(volume_snapshot_needs_room)) return Fail(Exceeded(limit, false, 0));
  }
  return {};
}

Status QuotaLimits::CheckTruncation(const Entry& file, uint64_t length) const {
  if (CopiesFreely(file)) return {};
  PICKET_ASSIGN(limits, LimitsOf(file.id));
  const uint64_t index = length / file.inode.chunk_size();
  const uint64_t kept = length % file.inode.chunk_size() * file.inode.replication();
  for (const Limit& limit : limits) {
    PICKET_ASSIGN(copied, names_.retained().RetainedByChange(file.id, index, limit.directory));
    if (copied <= kept) continue;  // no snapshot shows the chunk, or it is not cut
    PICKET_ASSIGN(freed, names_.retained().UnretainedBytes(file.id, index, limit.directory));
    PICKET_TRY(CheckWithOpen(limit, {.bytes = Excess(kept, freed)}, {}));
  }
  return {};
}

Result<uint64_t> QuotaLimits::FreeBytes(const Entry& file) const {
  PICKET_ASSIGN(limits, LimitsOf(file.id));
  uint64_t free = UINT64_MAX;
  for (const Limit& limit : limits) free = std::min(free, Excess(limit.max.bytes, limit.usage.use.bytes));
  return free;
}

Status QuotaLimits::AddQuotas(InodeId at, bool with_refusals, proto::Room* room) const {
  PICKET_ASSIGN(limits, LimitsOf(at));
  for (const Limit& limit : limits) {
    if (limit.max.bytes == UINT64_MAX) continue;
    proto::Room::Quota& quota = *room->add_quotas();
    quota.set_directory(limit.directory.value);
    quota.set_free_bytes(Excess(limit.max.bytes, limit.usage.use.bytes));
    if (with_refusals) ToProto(Exceeded(limit, false, 0), quota.mutable_refusal());
  }
  if (names_.guards().volumes().empty()) return {};
  PICKET_ASSIGN(entry, names_.Get(at));
  const auto volume = quotas_.all().find(InodeId(entry.inode.volume()));
  if (volume == quotas_.all().end()) return {};
  proto::Room::Quota& size = *room->add_quotas();
  size.set_directory(volume->first.value);
  size.set_size(true);
  size.set_free_bytes(Excess(volume->second.max_size(), volume->second.size()));
  if (with_refusals) ToProto(VolumeFull(volume->first), size.mutable_refusal());
  return {};
}

Status QuotaLimits::CheckLastBlock(const Entry& file) const {
  if (!quotas_.Outgrew(file.id, file.inode)) return {};
  PICKET_ASSIGN(limits, LimitsOf(file.id));
  for (const Limit& limit : limits) {
    if (limit.usage.use.bytes > limit.max.bytes && !limit.usage.shrinking) return Fail(Exceeded(limit, false, 0));
  }
  return {};
}

Status QuotaLimits::CheckNewFile(const Entry& file) const {
  if (PICKET_MUTANT(quota_close) || HasAccepted(file)) return {};
  const bool pending = file.inode.replaces() != 0;
  PICKET_ASSIGN(limits, LimitsOf(pending ? InodeId(file.inode.replaces()) : file.id));
  if (limits.empty()) return {};
  PICKET_ASSIGN(counted, names_.Get(file.id));
  const QuotaUse more{pending ? 1U : 0U, Quotas::ChargeOf(file.inode).bytes};
  for (Limit& limit : limits) {
    PICKET_ASSIGN(freed, FreedByClose(limit, file));
    if (!pending) limit.usage.use.bytes = Excess(limit.usage.use.bytes, Quotas::ChargeOf(counted.inode).bytes);
    PICKET_TRY(Check(limit, more, freed));
  }
  return {};
}

}  // namespace picket
