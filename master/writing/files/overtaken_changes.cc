#include "master/writing/files/overtaken_changes.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/env/cache_misses.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/conditions.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/publication.h"
#include "proto/whole_file.pb.h"

namespace picket {
namespace {

// Whether its path and its writer's permissions would let the request publish its file now. REQUIRES: it has one.
bool CouldPublishNow(const Namespace& names, proto::Method method, const OrderFence::Request& request) {
  if (method == proto::COMMIT_FILE) {
    return CheckAccess(names, static_cast<const proto::CommitFileRequest&>(request).create()).has_value();
  }
  const NamesOfRequest changed = NamesChangedBy(method, request);
  const auto file = names.Get(changed.names.front().pending_file);
  if (!file) return false;
  proto::CreateRequest create = NotedRequest(file->inode, std::nullopt, nullptr);
  *create.mutable_caller() = *changed.caller;
  return PlaceToPublish(names, create, *file).has_value();
}

}  // namespace

OvertakenChanges::OvertakenChanges(Env& env, MetaStore& store, const Namespace& names, AnswerTable& answers)
    : env_(env), store_(store), names_(names), started_(env.Now()) {
  answers.SetOrder(this);
  store_.OnFailure([this] { overwrites_.clear(); });
  store_.AddHook(BatchHook::kObserver, [this](Batch* batch) {
    StartRevision();
    const EventNotes& events = batch->events();
    if (events.empty()) return;
    const uint64_t arrived = PICKET_MUTANT(overtaken_concurrent) ? 0 : TickOf(events.arrival_ticket);
    recent_.Add(events.bytes(), {store_.next_revision(), arrived != 0 ? arrived : NextTick()});
  });
}

uint64_t OvertakenChanges::NextTick() {
  tick_ = std::max(tick_ + 1, static_cast<uint64_t>((env_.Now() - started_) / 1us));
  return tick_;
}

uint64_t OvertakenChanges::IssueTicket() { return store_.epoch().nonce + NextTick(); }

uint64_t OvertakenChanges::TickOf(uint64_t ticket) const {
  const uint64_t tick = ticket - store_.epoch().nonce;
  return ticket != 0 && tick <= tick_ ? tick : 0;
}

uint64_t OvertakenChanges::StartRevision() {
  if (!start_revision_) start_revision_ = store_.revision();
  return *start_revision_;
}

Status OvertakenChanges::LoadStoredEvents() {
  constexpr size_t kRowsAtOnce = 16;
  const uint64_t end = StartRevision();
  PICKET_ASSIGN(compacted, store_.Get(keys::Counter(kCompactedCounter)));
  const uint64_t begin =
      std::clamp(keys::DecodeU64(compacted.value_or("")), end - std::min(end, kLoadedRevisions), end);
  uint64_t last = begin;
  size_t bytes = 0;
  const MetaStore::Visitor visit = [&](std::string_view key, std::string_view row) {
    last = keys::LastNumber(key);
    bytes += row.size();
    for (EventRecord record; bytes <= kLoadedBytes && TakeEventRecord(&row, &record) && record.revision <= end;) {
      recent_.Add(record.events, {record.revision, RecentChanges::kBeforeStart});
    }
  };
  // Events that must come from the disk count as forgotten, which costs their clients only another attempt.
  constexpr uint64_t kMaxDiskReads = 4;
  const uint64_t parked = cache_misses.parked;
  const auto affordable = [&] { return bytes <= kLoadedBytes && cache_misses.parked - parked < kMaxDiskReads; };
  while (last < end && affordable()) {
    const uint64_t previous = last;
    PICKET_TRY(store_.Scan(keys::kEvents, keys::Events(last), kRowsAtOnce, visit));
    if (last == previous) break;
  }
  recent_.ForgetUntil({affordable() ? begin : end, RecentChanges::kBeforeStart});
  loaded_ = true;
  return {};
}

Result<RecentChanges::Removal> OvertakenChanges::FindRemoval(const Path& path, uint64_t since_revision) {
  if (!loaded_ && since_revision < StartRevision()) PICKET_TRY(LoadStoredEvents());
  return recent_.FindRemoval(since_revision, path.names());
}

Result<std::optional<Path>> OvertakenChanges::PathOf(const ChangedName& name) const {
  const auto unless_unreadable = [](const Error& error) -> Result<std::optional<Path>> {
    if (IsRetryable(error.code) || error.code == Code::kIoError) return Fail(error);
    return std::nullopt;
  };
  if (name.pending_file) {
    const auto file = names_.Get(name.pending_file);
    if (!file) return unless_unreadable(file.error());
    if (file->inode.replaces() == 0) return std::nullopt;
    const auto directory = names_.PathOf(InodeId(file->inode.replaces()));
    if (!directory) return unless_unreadable(directory.error());
    return directory->transform([&](const Path& path) { return path.Child(file->inode.replaces_name()); });
  }
  Result<Path> path;
  if (name.path.starts_with('/')) {
    path = Path::Parse(name.path);
  } else if (auto at = names_.Resolve(nullptr, name.path, Purpose::kId)) {
    path = std::move(at->path);
  } else {
    path = Fail(at.error());
  }
  if (!path) return unless_unreadable(path.error());
  if (name.snapshot) *path = path->Child(kSnapshotsName);
  return name.child.empty() ? std::move(*path) : path->Child(name.child);
}

proto::Conditions OvertakenChanges::ConditionsOf(const ChangedName& name) const {
  if (!name.pending_file) return name.conditions != nullptr ? *name.conditions : proto::Conditions();
  const Entry file = names_.Get(name.pending_file).value_or(Entry());
  proto::Conditions conditions = KeptConditions(file.inode);
  if (file.inode.publication().exclusive()) conditions.set_if_absent(true);
  return conditions;
}

Result<bool> OvertakenChanges::IsOvertaken(const ChangedName& name, const Path& path, const proto::Caller& caller,
                                           const RecentChanges::Known& known) const {
  using enum ChangedName::Effect;
  const auto found = recent_.Since(known, path.names(), name.effect == kRemovesTree);
  if (found == RecentChanges::Found::kNothing) return false;
  const auto at = names_.Resolve(name.pending_file ? nullptr : &caller, kRootInode, path, Purpose::kRead);
  // The handler refuses such a caller, who must not learn what has changed there.
  if (!at) return at.error().code != Code::kPermissionDenied;
  // A request that can have no effect gets its usual answer.
  const std::optional<Entry>& target = at->target;
  if (target ? name.effect == kCreates : name.effect == kModifies || name.effect == kRemovesTree) return false;
  if (!CheckConditions(ConditionsOf(name), path, at->target_or_null(), /*in_change=*/false)) return false;
  if (found == RecentChanges::Found::kChanged) return true;
  // The name was neither moved nor deleted, so a file's inode tells of all its changes.
  return target && (target->is_directory() || target->inode.mod_revision() > known.until.revision);
}

Error OvertakenChanges::Refusal(const ChangedName& name, std::string_view cause) {
  const std::string object = name.pending_file ? "the file's name" : Quoted(name.path);
  return Error(Code::kOvertaken, fmt::format("this request has not changed {}, because {}", object, cause))
      .WithTokens(IssueTicket(), store_.durable_revision())
      .WithNextStep("send it again if it is still wanted");
}

Status OvertakenChanges::Judge(proto::Method method, const Request& request, const proto::MutationId& mutation) {
  const bool abandoned = mutation.abandoned() && !PICKET_MUTANT(abandoned_change);
  if (PICKET_MUTANT(overtaken_change) || (!abandoned && mutation.known_revision() == store_.revision())) return {};
  // A revision that does not exist yet is of a history that a restore has replaced.
  const uint64_t revision = mutation.known_revision() <= store_.revision() ? mutation.known_revision() : 0;
  const uint64_t tick = TickOf(mutation.known_ticket());
  if (!abandoned && tick != 0 && NextTick() < tick + uint64_t{mutation.grace_ms()} * 1000) return {};
  if (!loaded_ && tick == 0 && revision < StartRevision() && !PICKET_MUTANT(overtaken_before_start)) {
    PICKET_TRY(LoadStoredEvents());
  }
  const NamesOfRequest changed = NamesChangedBy(method, request);
  for (const ChangedName& name : changed.names) {
    PICKET_ASSIGN(path, PathOf(name));
    if (!path) continue;
    if (abandoned) return Fail(Refusal(name, "its client has stopped waiting"));
    PICKET_ASSIGN(overtaken, IsOvertaken(name, *path, *changed.caller, {{revision, tick}, mutation.own_revision()}));
    if (!overtaken) continue;
    env_.Reached("change_overtaken");
    return Fail(Refusal(name, "it was delayed, and may be older than another change there"));
  }
  return {};
}

std::string OvertakenChanges::OverwrittenPath(proto::Method method, const Request& request) const {
  if (method != proto::COMMIT_FILE && method != proto::CLOSE && method != proto::COMMIT_SEAL) return "";
  const NamesOfRequest changed = NamesChangedBy(method, request);
  if (changed.names.empty() || changed.names[0].effect != ChangedName::Effect::kReplaces) return "";
  const std::optional<Path> path = PathOf(changed.names[0]).value_or(std::nullopt);
  return path && ConditionsOf(changed.names[0]).ByteSizeLong() == 0 ? path->Absolute() : "";
}

Status OvertakenChanges::Check(proto::Method method, const Request& request, const proto::MutationId& mutation) {
  Status verdict = Judge(method, request, mutation);
  checked_.path.clear();
  if (verdict) {
    if (mutation.known_ticket() != 0)
      checked_ = {mutation.client(), mutation.sequence(), OverwrittenPath(method, request)};
    return verdict;
  }
  const uint64_t arrived = TickOf(mutation.arrival_ticket());
  if (verdict.error().code != Code::kOvertaken || mutation.abandoned() || arrived == 0) return verdict;
  // A client that was still waiting after this request had arrived cannot be the one that sent it.
  const auto other = overwrites_.find(OverwrittenPath(method, request));
  if (other != overwrites_.end() && (other->second >= arrived || PICKET_MUTANT(overwritten_concurrently)) &&
      CouldPublishNow(names_, method, request)) {
    verdict.error().detail = ErrorDetail::kOverwritten;
  }
  return verdict;
}

void OvertakenChanges::NoteMade(const proto::MutationId& mutation) {
  constexpr size_t kBytesPerEntry = 96;
  if (checked_.path.empty() || checked_.client != mutation.client() || checked_.sequence != mutation.sequence()) return;
  overwrite_bytes_ += kBytesPerEntry + checked_.path.size();
  if (overwrite_bytes_ > kMaxOverwriteBytes) {
    overwrites_.clear();
    overwrite_bytes_ = 0;
  }
  uint64_t& tick = overwrites_[std::exchange(checked_.path, {})];
  tick = std::max(tick, TickOf(mutation.known_ticket()));
}

void OvertakenChanges::NoteSilent(proto::Method method, const Request& request, Batch* batch) const {
  // These have no event only if a later request is to publish the file.
  if (method == proto::CREATE || method == proto::COPY_FILE || PICKET_MUTANT(overtaken_by_silent)) return;
  const NamesOfRequest changed = NamesChangedBy(method, request);
  for (const ChangedName& name : changed.names) {
    const std::optional<Path> path = PathOf(name).value_or(std::nullopt);
    if (path) batch->events().Add({.kind = EventKind::kSilent}, path->Parent().names(), path->name());
  }
}

}  // namespace picket
