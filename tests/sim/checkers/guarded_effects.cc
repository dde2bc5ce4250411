#include "tests/sim/checkers/guarded_effects.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <utility>

#include "common/base/object_names.h"
#include "common/identity/sequencer_text.h"
#include "proto/client_master.pb.h"

namespace picket::sim {
namespace {

using EffectKind = GuardedEffect::Kind;

template <class T>
bool IsAmong(T value, std::initializer_list<T> values) {
  return std::ranges::find(values, value) != values.end();
}

// Fields are left out by name, so that a new one is guarded.
record::Inode WithoutExemptFields(record::Inode inode) {
  inode.clear_replication();
  inode.clear_noted_quota();  // a copy of the quota, which an operator sets without the lock
  inode.clear_coding();
  inode.clear_charged();
  inode.clear_implicit();
  inode.clear_relied_on();
  inode.clear_mod_revision();
  inode.clear_ctime_ns();
  inode.clear_dormancy();  // GuardChecker has its own rule
  if (inode.has_publication()) inode.mutable_publication()->clear_replication();
  // Directory entries show these changes.
  inode.clear_parent();
  inode.clear_name();
  inode.clear_other_names();
  inode.clear_arrived_ns();
  inode.clear_subdirectories();
  return inode;
}

record::Inode WithoutContent(record::Inode inode) {
  inode.clear_length();
  inode.clear_stored_bytes();
  inode.clear_chunk_count();
  inode.clear_truncate_to();
  inode.clear_generation();
  inode.clear_mtime_ns();
  inode.clear_content_tag();
  inode.clear_content_changed();
  inode.clear_mtime_changed();
  return inode;
}

std::optional<EffectKind> EffectOnInode(const std::optional<record::Inode>& old,
                                        const std::optional<record::Inode>& inode) {
  // A directory entry or a session begins or ends with it.
  if (!old || !inode || (inode->parent() == 0 && inode->replaces() == 0)) return std::nullopt;
  const record::Inode a = WithoutExemptFields(*old);
  const record::Inode b = WithoutExemptFields(*inode);
  if (a.SerializeAsString() == b.SerializeAsString()) return std::nullopt;
  if (WithoutContent(a).SerializeAsString() != WithoutContent(b).SerializeAsString()) return EffectKind::kAttributes;
  return a.type() == 1 ? EffectKind::kContent : EffectKind::kDirectoryTime;
}

void AddEffectsOnName(const std::string& key, MetadataRows* before, MetadataRows* after,
                      std::vector<GuardedEffect>* effects) {
  const uint64_t guard = before->PlaceOf(FirstNumberOf(key)).guard;
  if (guard == 0) return;
  if (const auto old = before->Row<record::Dentry>(key))
    effects->push_back({EffectKind::kLostName, old->inode(), guard});
  if (const auto now = after->Row<record::Dentry>(key)) effects->push_back({EffectKind::kNewName, now->inode(), guard});
}

void AddEffectsOnInode(const std::string& key, MetadataRows* before, MetadataRows* after,
                       std::vector<GuardedEffect>* effects) {
  const uint64_t id = FirstNumberOf(key);
  const auto old = before->Inode(id);
  const auto inode = after->Inode(id);
  if (!old && !inode) return;
  const std::set<uint64_t> guards = before->GuardsOf(id, old ? *old : *inode);
  for (const uint64_t guard : guards) {
    // A name outside is still usable while the arming has not found it.
    if (guard == 0 || (guards.size() > 1 && before->Guard(guard).value_or(record::Guard()).arming())) continue;
    std::optional<EffectKind> kind = EffectKind::kAttributes;
    if (key.starts_with(keys::kInodes)) kind = EffectOnInode(old, inode);
    if (key.starts_with(keys::kFileChunks)) kind = EffectKind::kChunkList;
    if (key.starts_with(keys::kSessions)) kind = EffectKind::kSession;
    if (kind) effects->push_back({*kind, id, guard});
  }
}

bool IsHeldLock(uint64_t lock, const proto::Sequencer& sequencer, MetadataRows* rows) {
  if (sequencer.inode() != lock || sequencer.mode() != proto::EXCLUSIVE) return false;
  const auto held = rows->HeldLock(sequencer.inode());
  return held && held->generation() == sequencer.generation() && held->holder() == sequencer.holder();
}

bool CallerHolds(uint64_t guard, const proto::Caller* caller, MetadataRows* rows) {
  if (rows->IsVolume(guard)) return caller != nullptr && rows->HoldsVolume(caller->attachment(), guard);
  return HoldsLock(caller, rows->LockOf(guard), rows);
}

// A session from before the guard may go on until the guard is armed.
bool SessionHolds(uint64_t guard, uint64_t file, MetadataRows* rows) {
  const auto session = rows->Session(file);
  if (!session) return false;
  if (rows->IsVolume(guard)) return rows->HoldsVolume(session->attachment(), guard);
  const auto held = [&](const record::SessionLock& under) {
    return IsHeldLock(rows->LockOf(guard), under.lock(), rows);
  };
  return rows->Guard(guard).value_or(record::Guard()).arming() || std::ranges::any_of(session->locks(), held);
}

bool IsSessionStep(proto::Method method) {
  return IsAmong(method, {proto::ADD_CHUNK, proto::GRANT, proto::COMMIT_SEAL, proto::CLOSE, proto::ABANDON,
                          proto::RELEASE, proto::TAKE_OVER, proto::CLOSE_STREAM, proto::PUBLISH_LENGTH});
}

// These may seal what a session has written, and end it.
bool SettlesSessions(const BatchAuthor& author) {
  if (author.method == proto::OPEN_FILE) {
    const auto& request = static_cast<const proto::OpenRequest&>(*author.request);
    return request.lock() && author.duty == MasterDuty::kLeaseRecovery;
  }
  if (author.method != proto::METHOD_UNKNOWN) {
    return IsAmong(author.method, {proto::RELEASE, proto::DETACH, proto::GUARD, proto::SNAPSHOT});
  }
  return IsAmong(author.duty, {MasterDuty::kLeaseRecovery, MasterDuty::kPipelines, MasterDuty::kSnapshots,
                               MasterDuty::kAttachments, MasterDuty::kGuards});
}

bool IsExempt(const GuardedEffect& effect, const BatchAuthor& author, MetadataRows* rows) {
  if (IsAmong(author.duty, {MasterDuty::kRestore, MasterDuty::kTest}) || author.method == proto::ADOPT) return true;
  const bool expires = author.duty == MasterDuty::kUploadExpiry;
  const bool settles = SettlesSessions(author);
  const record::Inode inode = rows->Inode(effect.inode).value_or(record::Inode());
  switch (effect.kind) {
    case EffectKind::kNewName:
    case EffectKind::kAttributes:
      return false;
    case EffectKind::kLostName:
      return ((expires || settles) && inode.implicit()) || (expires && inode.name().starts_with(kUploadNamePrefix));
    case EffectKind::kDirectoryTime:
      return expires || settles;
    case EffectKind::kChunkList:
      if (IsAmong(author.duty, {MasterDuty::kChunkCopies, MasterDuty::kConversion})) return true;
      [[fallthrough]];
    case EffectKind::kContent:
    case EffectKind::kSession:
      return settles && rows->Session(effect.inode);
  }
  return false;
}

}  // namespace

std::string_view NameOf(GuardedEffect::Kind kind) {
  constexpr std::array kNames = {"a new name", "a former name",  "an attribute", "the content",
                                 "the time",   "the chunk list", "the session"};
  return kNames.at(std::to_underlying(kind));
}

bool HoldsLock(const proto::Caller* caller, uint64_t lock, MetadataRows* rows) {
  return caller != nullptr && std::ranges::any_of(caller->sequencers(), [&](const std::string& text) {
           const auto sequencer = ParseSequencer(text);
           return sequencer && IsHeldLock(lock, *sequencer, rows);
         });
}

std::vector<GuardedEffect> GuardedEffectsOf(MetadataRows* before, MetadataRows* after) {
  std::vector<GuardedEffect> effects;
  for (const auto& [key, value] : after->changed()) {
    const std::string_view table = std::string_view(key).substr(0, 1);
    if (!IsAmong(table, {keys::kDentries, keys::kInodes, keys::kXattrs, keys::kFileChunks, keys::kSessions})) continue;
    if (before->Value(key) == value) continue;
    (table == keys::kDentries ? AddEffectsOnName : AddEffectsOnInode)(key, before, after, &effects);
  }
  return effects;
}

bool IsAllowed(const GuardedEffect& effect, const std::vector<GuardedEffect>& all, const BatchAuthor& author,
               MetadataRows* before) {
  if (CallerHolds(effect.guard, author.caller, before) || IsExempt(effect, author, before)) return true;
  // A close also changes the directory and the file that it replaces, whose session gives no right.
  const auto by_session = [&](const GuardedEffect& other) {
    const bool pending = before->Inode(other.inode).value_or(record::Inode()).replaces() != 0;
    const bool publishes = std::ranges::count(all, EffectKind::kNewName, &GuardedEffect::kind) > 0;
    return (pending || !publishes) && SessionHolds(effect.guard, other.inode, before);
  };
  return IsSessionStep(author.method) && std::ranges::any_of(all, by_session);
}

}  // namespace picket::sim
