#include "master/writing/attachments/attachment_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "common/base/check.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/obs/log.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/txn/load_rows.h"

namespace picket {
namespace {

// After an outage, a waiter may reach the master before the holder does. Clients try again within 2 s.
constexpr Nanos kTimeToReconnect = 2500ms;
constexpr Nanos kLongestGapOfClaims = 1s;

// Whether a restore has begun a new timeline since the epoch that issued the ID.
bool PredatesRestore(const MetaStore& store, uint64_t id) {
  const std::vector<record::Activation>& all = store.activations();
  if (all.empty() || all.back().timeline() == 0) return false;
  const auto first = std::ranges::find(all, all.back().timeline(), &record::Activation::timeline);
  return id < Generation(first->epoch(), 0).value;
}

std::unexpected<Error> StaleAttachment(uint64_t id, std::string_view what) {
  return Fail(Error(Code::kStaleAttachment, fmt::format("attachment {} {}", Generation(id).ToString(), what))
                  .WithTokens(id, 0)
                  .WithNextStep("attach again; the mount's write sessions and locks are lost"));
}

}  // namespace

record::Attachment::Role AttachmentRoleOf(const PeerIdentity* peer) {
  if (peer == nullptr) return record::Attachment::PLAINTEXT;
  return peer->role == Role::kHost ? record::Attachment::HOST : record::Attachment::USER;
}

bool HaveSameOwner(const record::Attachment& a, const record::Attachment& b) {
  return a.role() == b.role() && a.principal() == b.principal() &&
         (a.fingerprint() == b.fingerprint() || PICKET_MUTANT(key_owns_place));
}

// Without TLS nothing tells a mount that serves several users from several mounts.
bool AttachmentTable::Attachment::Serves(const PeerIdentity* peer) const {
  const bool other_key = !row.fingerprint().empty() && (peer == nullptr || peer->fingerprint != row.fingerprint());
  if (other_key && !PICKET_MUTANT(attachment_key)) return false;
  return row.role() == AttachmentRoleOf(peer) && (peer == nullptr || peer->name == row.principal());
}

AttachmentTable::AttachmentTable(Env& env, MetaStore& store, AnswerTable& answers, SessionTable& sessions,
                                 FencingLog& log)
    : env_(env), store_(store), sessions_(sessions), log_(log), ended_(env), removed_(env) {
  answers.SetAttachments(this);
  sessions.SetAttachments(this);
  store_.OnUndone(std::string(keys::kAttachments), "attachments", [this](std::string_view key) -> Status {
    Erase(keys::LastNumber(key));
    PICKET_ASSIGN(stored, store_.GetAs<record::Attachment>(key));
    if (std::optional<record::Attachment>& row = stored) Keep(keys::LastNumber(key), std::move(*row), env_.Now());
    return {};
  });
}

Result<bool> AttachmentTable::LoadPage(std::string* after) {
  while (after->empty() && !all_.empty()) Erase(all_.begin()->first);
  const Mono renewed = env_.Now() - (PICKET_MUTANT(attachments_renewed) ? 24h : 0h);
  const auto keep = [&](std::string_view key, auto row) { Keep(keys::LastNumber(key), std::move(row), renewed); };
  return LoadRows<record::Attachment>(store_, keys::kAttachments, "attachments", after, keep);
}

void AttachmentTable::Keep(uint64_t id, record::Attachment row, Mono renewed) {
  // Its caches have changes that are lost, and it may have been fenced since. Every load finds this again.
  if (row.volume() != 0 && row.end_reason().empty() && PredatesRestore(store_, id) &&
      !PICKET_MUTANT(restore_ends_volume_mounts)) {
    row.set_end_reason("the metadata were restored from a backup");
  }
  if (row.volume() != 0) of_volume_.emplace(InodeId(row.volume()), id);
  for (const proto::Sequencer& lock : row.locks()) under_lock_.emplace(InodeId(lock.inode()), id);
  all_[id] = {std::move(row), renewed};
}

void AttachmentTable::Erase(uint64_t id) {
  const auto erased = all_.extract(id);
  if (erased.empty()) return;
  of_volume_.erase({InodeId(erased.mapped().row.volume()), id});
  for (const proto::Sequencer& lock : erased.mapped().row.locks()) under_lock_.erase({InodeId(lock.inode()), id});
}

std::vector<uint64_t> AttachmentTable::Indexed(const Index& index, InodeId key) {
  std::vector<uint64_t> ids;
  for (auto it = index.lower_bound({key, 0}); it != index.end() && it->first == key; ++it) ids.push_back(it->second);
  return ids;
}

std::string AttachmentTable::DescribeHolderOf(InodeId volume) const {
  for (const uint64_t id : OfVolume(volume)) {
    const record::Attachment& row = all_.at(id).row;
    if (all_.at(id).ended()) continue;
    return fmt::format("{} {} at {}", row.role() == record::Attachment::HOST ? "host" : "user", Quoted(row.principal()),
                       row.address());
  }
  return "";
}

bool AttachmentTable::NoteWanted(uint64_t id) {
  Attachment& attachment = all_.at(id);
  const Mono now = env_.Now();
  if (now - std::exchange(attachment.wanted_last, now) > kLongestGapOfClaims) attachment.wanted_since = now;
  const bool reachable = now - attachment.wanted_since >= kTimeToReconnect || PICKET_MUTANT(volume_outage_spares);
  return reachable && (IsSilent(attachment) || PICKET_MUTANT(volume_needs_silence));
}

void AttachmentTable::NoteUnsealed(uint64_t id, uint64_t unsealed_bytes, uint64_t sealed_bytes) {
  Attachment& attachment = all_.at(id);
  attachment.unsealed_bytes = unsealed_bytes;
  attachment.sealed_bytes = sealed_bytes;
}

uint64_t AttachmentTable::UnsealedOf(InodeId volume, const record::Quota& quota) const {
  uint64_t bytes = 0;
  for (const uint64_t id : OfVolume(volume)) {
    const Attachment& mount = all_.at(id);
    // What has been sealed since the report must not count twice.
    const uint64_t sealed_since = quota.size() - std::min(quota.size(), mount.sealed_bytes);
    bytes += std::min(mount.unsealed_bytes - std::min(mount.unsealed_bytes, sealed_since), quota.max_size() - bytes);
  }
  return bytes;
}

const AttachmentTable::Attachment* AttachmentTable::Find(uint64_t id) const {
  const auto found = all_.find(id);
  return found == all_.end() ? nullptr : &found->second;
}

bool AttachmentTable::IsSilent(const Attachment& attachment) const {
  return env_.Now() - attachment.renewed >= attachment.soft_limit() || PICKET_MUTANT(attachment_soft_limit);
}

void AttachmentTable::Record(FencingEvent::Kind kind, uint64_t id, std::string detail) const {
  const Attachment* const attachment = Find(id);
  log_.Add({.kind = kind,
            .token = id,
            .inode = InodeId(attachment != nullptr ? attachment->row.volume() : 0),
            .detail = std::move(detail),
            .user = attachment != nullptr ? attachment->row.principal() : ""});
}

Result<uint64_t> AttachmentTable::Add(Batch* batch, record::Attachment row) {
  size_t own = 0;
  uint64_t earlier = 0;
  for (const auto& [id, other] : all_) {
    if (other.row.role() != row.role() || other.row.principal() != row.principal()) continue;
    ++own;
    const bool same_place = !row.mount_id().empty() && other.row.mount_id() == row.mount_id();
    if (!other.ended() && same_place && HaveSameOwner(other.row, row)) earlier = id;
  }
  if (own >= kMaxOfPrincipal || all_.size() >= kMaxAttachments) {
    return Fail(
        Error(Code::kNoSpace, fmt::format("there are too many mounts: at most {} of one user or host, and {} in all",
                                          kMaxOfPrincipal, kMaxAttachments))
            .WithNextStep("unmount some; 'picket lease mounts' lists them"));
  }
  End(batch, earlier, "the directory was mounted again");
  PICKET_CHECK(last_number_ < std::numeric_limits<uint32_t>::max());  // the next start has a new epoch
  const uint64_t id = Generation(store_.epoch().number, ++last_number_).value;
  batch->Put(keys::Attachment(id), row);
  Keep(id, std::move(row), env_.Now());
  Record(FencingEvent::Kind::kGrant, id, "mount");
  return id;
}

void AttachmentTable::End(Batch* batch, uint64_t id, std::string reason) {
  const auto found = all_.find(id);
  if (found == all_.end() || found->second.ended()) return;
  record::Attachment& row = found->second.row;
  PICKET_LOG(env_, kInfo, "attachment {} of {} at {} ends: {}", Generation(id).ToString(), Printable(row.principal()),
             row.address(), reason);
  if (reason != kUnmounted) {
    Record(FencingEvent::Kind::kTakeover, id, "a mount's attachment ended: " + reason);
    ++fenced_;
  }
  row.set_end_reason(std::move(reason));
  if (!PICKET_MUTANT(attachment_durable)) batch->Put(keys::Attachment(id), row);
  ended_.NotifyAll();
}

void AttachmentTable::EndIfSilent(Batch* batch, uint64_t id, InodeId file) {
  const Attachment* const attachment = Find(id);
  if (attachment == nullptr || !IsSilent(*attachment) || attachment->row.sole_writer()) return;
  End(batch, id,
      fmt::format("it was not renewed for {} s (soft_limit), and its file {} was needed",
                  (env_.Now() - attachment->renewed) / 1s, ToString(file)));
}

void AttachmentTable::Remove(Batch* batch, uint64_t id) {
  reasons_.NoteSession(InodeId(), Generation(id), all_.at(id).row.end_reason());
  Erase(id);
  batch->Remove(keys::Attachment(id));
  removed_.NotifyAll();
}

Status AttachmentTable::Admit(uint64_t id, const PeerIdentity* peer) {
  const Attachment* const attachment = Find(id);
  if (attachment == nullptr) {
    // Otherwise somebody else could get the ID while this request waits.
    if (id > Generation(store_.epoch().number, last_number_).value) return StaleAttachment(id, "was never issued");
    return {};
  }
  if (!attachment->Serves(peer) && !PICKET_MUTANT(attachment_principal)) {
    return StaleAttachment(id, "belongs to another user or host");
  }
  // A renewal visits every session, so not each request makes one.
  if (!attachment->ended() && env_.Now() - attachment->renewed >= attachment->soft_limit() / 2) std::ignore = Renew(id);
  return {};
}

Status AttachmentTable::Renew(uint64_t id) {
  const auto found = all_.find(id);
  if (found != all_.end() && PICKET_MUTANT(attachment_final)) found->second.row.clear_end_reason();
  PICKET_TRY(Check(id));
  if (found == all_.end()) return {};
  found->second.renewed = env_.Now();
  if (!PICKET_MUTANT(attachment_renews_sessions)) sessions_.RenewAttached(id);
  return {};
}

Status AttachmentTable::Check(uint64_t id) const {
  const Attachment* const attachment = Find(id);
  if ((attachment != nullptr && !attachment->ended()) || PICKET_MUTANT(attachment_checked)) return {};
  const std::string reason =
      attachment != nullptr ? attachment->row.end_reason() : reasons_.OfSession(InodeId(), Generation(id));
  if (reason != kUnmounted) Record(FencingEvent::Kind::kRefusal, id, std::string(CodeName(Code::kStaleAttachment)));
  return StaleAttachment(id, reason.empty() ? "has ended" : "has ended: " + reason);
}

proto::SessionLimits AttachmentTable::LimitsOf(uint64_t id) const {
  proto::SessionLimits limits;
  if (const Attachment* const attachment = Find(id)) {
    const bool unlimited = attachment->row.sole_writer() && !PICKET_MUTANT(volume_snapshot_spares);
    limits.set_soft_ms(unlimited ? std::numeric_limits<uint32_t>::max() : attachment->row.soft_limit_ms());
    limits.set_hard_ms(unlimited ? std::numeric_limits<uint32_t>::max() : attachment->row.hard_limit_ms());
  }
  return limits;
}

void AttachmentTable::RenewAll() {
  for (auto& [id, attachment] : all_) attachment.renewed = env_.Now();
}

void AttachmentTable::Measure(MetricsPage* page) const {
  const auto ending = std::ranges::count_if(all_, [](const auto& one) { return one.second.ended(); });
  const char* const help = "Attachments of mounts. An ending one waits for the recovery of its write sessions.";
  page->Gauge("picket_attachments", help, static_cast<double>(std::ssize(all_) - ending), {{"state", "live"}});
  page->Gauge("picket_attachments", help, static_cast<double>(ending), {{"state", "ending"}});
  page->Counter("picket_attachments_fenced_total", "Attachments that ended otherwise than by unmounting.",
                static_cast<double>(fenced_));
}

}  // namespace picket
