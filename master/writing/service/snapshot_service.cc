#include "master/writing/service/snapshot_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/rows_touched.h"
#include "common/base/utc_time.h"
#include "common/rpc/previous_release.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/guards/volume_check.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/metadata/namespace/snapshots/snapshot_diff.h"
#include "master/metadata/namespace/snapshots/snapshot_limits.h"
#include "master/metadata/namespace/snapshots/snapshottable.h"
#include "master/metadata/store/age_clock.h"
#include "master/writing/files/file_limits.h"
#include "master/writing/service/open_service.h"

namespace picket {
namespace {

constexpr size_t kSubjectsPerStep = 128;  // of a list
constexpr uint64_t kRowsPerListed = 4;    // as much work as describing one snapshot

// "s20260131-235959.123", in UTC.
std::string NameFrom(int64_t wall_ns) {
  return fmt::format("s{}.{:03}", FormatUtc(wall_ns, "%Y%m%d-%H%M%S"), wall_ns / 1'000'000 % 1000);
}

// Of what a snapshot is: the directory it is in, or, of a directory, itself.
struct Subject {
  Entry directory;
  std::string only;
};
Result<Subject> SubjectAt(const Result<Resolved>& at) {
  PICKET_TRY(at ? at->CheckExists() : Fail(at.error()));
  return at->target->is_directory() ? Subject{*at->target, ""} : Subject{*at->directory, at->target->inode.name()};
}

// kNow: it has none of that name.
uint64_t Find(const Snapshots& snapshots, const Subject& subject, const std::string& name) {
  const uint64_t as_of = snapshots.Find(subject.directory.id, name);
  return as_of != kNow && snapshots.all().at(as_of).only() == subject.only ? as_of : kNow;
}

// Whether what the snapshot is of has its path still: another file may have been put in its place.
Result<bool> IsThereStill(const Namespace& names, const Subject& subject, uint64_t as_of) {
  if (subject.only.empty()) return true;
  auto directory = names.Get(subject.directory.id, as_of);
  if (!directory) return Fail(directory.error());
  auto then = names.Lookup(*directory, subject.only);
  if (!then) return Fail(then.error());
  auto now = names.Lookup(subject.directory, subject.only);
  if (!now) return Fail(now.error());
  return *then && *now && (*then)->id == (*now)->id;
}

// A snapshot appears as a directory in the `.snapshot` of its directory, whose permissions decide who sees the event.
Status NoteSnapshotEvent(const Namespace& names, Batch* batch, EventKind kind, const record::Snapshot& snapshot) {
  const auto directory = names.Get(InodeId(snapshot.directory()));
  if (!directory) return Fail(directory.error());
  const auto path = names.PathOf(directory->id);
  if (!path) return Fail(path.error());
  NamespaceEvent event = EventOf(kind, *directory);
  event.parent = directory->id;
  if (*path) NoteEvent(batch, event, (*path)->Child(kSnapshotsName).Child(snapshot.name()));
  return {};
}

Status CheckNameIsFree(const Snapshots& snapshots, const record::Snapshot& wanted, std::string_view path) {
  PICKET_TRY(CheckName(wanted.name()));
  if (snapshots.Find(InodeId(wanted.directory()), wanted.name()) == kNow) return {};
  return Fail(Error(Code::kAlreadyExists, fmt::format("there is a snapshot {} of {} or of something in its directory",
                                                      Quoted(wanted.name()), Quoted(path)))
                  .WithNextStep("choose another name"));
}

Status CheckRoomOfVolume(const Namespace& names, InodeId directory) {
  const auto volume = VolumeAt(names, directory);
  if (!volume) return Fail(volume.error());
  return *volume ? QuotaLimits(names).CheckSnapshotOfVolume(*volume) : Status();
}

}  // namespace

SnapshotService::SnapshotService(Env& env, MetaStore& store, Changes changes, Namespace& names, SessionTable& sessions,
                                 Recover recover, size_t limit, ChunkSuspender* suspender)
    : env_(env),
      store_(store),
      changes_(changes),
      names_(names),
      sessions_(sessions),
      recover_(std::move(recover)),
      limit_(limit),
      suspender_(suspender),
      changed_names_(env, store, names) {
  store_.AddHook(BatchHook::kObserver, [this](Batch* batch) {
    std::erase_if(searches_, [](const auto& search) { return search.expired(); });
    for (const auto& search : searches_) search.lock()->Observe(*batch);
  });
  store_.OnFailure([this] {
    for (const auto& search : searches_) {
      if (const auto live = search.lock()) live->Restart();
    }
  });
}

void SnapshotService::Register(RpcServer* server) {
  server->Handle<proto::SNAPSHOT>([this](auto request, Mono deadline) { return Run(std::move(request), deadline); });
}

Task<Result<proto::SnapshotResponse>> SnapshotService::Run(proto::SnapshotRequest request, Mono deadline) {
  using Request = proto::SnapshotRequest;
  const Request::Action action = request.action();
  Result<proto::SnapshotResponse> response;
  if (action == Request::CREATE) {
    response = co_await Create(std::move(request), deadline);
  } else if (action == Request::REMOVE || action == Request::RENAME || action == Request::ALLOW ||
             action == Request::DISALLOW) {
    response = co_await changes_.Run<Request, proto::SnapshotResponse>(
        std::move(request), proto::SNAPSHOT, [this](const auto& r, Batch* batch) { return Change(r, batch); });
  } else if (schedules_ && (action == Request::SCHEDULE || action == Request::NAMED_SCHEDULE ||
                            action == Request::LIST_SCHEDULES)) {
    response = co_await schedules_(std::move(request));
  } else {
    if (action == Request::DIFF) {
      response = co_await DiffSnapshots(&env_, &store_, &names_, &changed_names_, std::move(request));
    } else if (action == Request::LIST) {
      response = co_await List(std::move(request));
    } else {
      response = Read(request);
    }
    if (response) response->set_revision(store_.revision());
    PICKET_CO_TRY(co_await store_.ReadBarrier());
  }
  if (response) previous_release::EchoSnapshotAction(action, &*response);
  co_return response;
}

// ---- taking one ------------------------------------------------------------------------------------

Result<record::Snapshot> SnapshotService::Wanted(const proto::SnapshotRequest& request) const {
  const auto at = CheckAccess(names_, request);
  if (at) PICKET_TRY(CheckOutsideTrash(at->path));
  auto subject = SubjectAt(at);
  if (!subject) return Fail(subject.error());
  record::Snapshot wanted;
  wanted.set_made_at_ns(env_.WallNanos());
  wanted.set_name(request.name().empty() ? NameFrom(wanted.made_at_ns()) : request.name());
  wanted.set_directory(subject->directory.id.value);
  wanted.set_only(subject->only);
  wanted.set_creator(IsSuperuser(names_.superusers(), request.caller()) ? "" : request.caller().user());
  PICKET_TRY(CheckNameIsFree(names_.snapshots(), wanted, request.path()));
  PICKET_TRY(CheckSnapshotRoom(names_, limit_, wanted.creator(), 1));
  PICKET_TRY(CheckRoomOfVolume(names_, subject->directory.id));
  return wanted;
}

Result<record::Snapshot> SnapshotService::WantedBySchedule(const ScheduleTable::Key& key) const {
  const auto& [directory, name] = key;
  const Snapshots& snapshots = names_.snapshots();
  const record::SnapshotSchedule* const schedule = snapshots.schedules().Find(key);
  if (schedule == nullptr) return Fail(Code::kNotFound, "the schedule has ended");
  const auto entry = names_.Get(directory);
  if (!entry) return Fail(entry.error());
  const auto path = names_.PathOf(directory);
  if (!path) return Fail(path.error());
  if (!*path) return Fail(Code::kNotFound, "the directory was deleted");
  PICKET_TRY(CheckOutsideTrash(**path));
  record::Snapshot wanted;
  wanted.set_made_at_ns(env_.WallNanos());
  wanted.set_name("auto-" + name + (name.empty() ? "" : "-") + NameFrom(wanted.made_at_ns()).substr(1));
  wanted.set_directory(directory.value);
  wanted.set_creator(entry->inode.owner() == names_.superusers().user ? "" : entry->inode.owner());
  wanted.set_made_at_running_ns(store_.age_clock().running_ns());
  wanted.set_scheduled(true);
  wanted.set_schedule(name);
  PICKET_TRY(CheckNameIsFree(snapshots, wanted, (*path)->ToString()));
  PICKET_TRY(CheckRoomOfVolume(names_, directory));
  // Its room is reserved, unless release 0.4.0 has accepted more schedules than fit.
  if (snapshots.all().size() >= limit_ && snapshots.index().OfSchedule(directory, name).size() < schedule->keep()) {
    PICKET_TRY(CheckSnapshotRoom(names_, limit_, "", 1));
  }
  return wanted;
}

bool SnapshotService::MustRecover(const SessionTable::Session& session) const {
  if (session.recovering) return true;
  return !session.open_chunks.empty() && (suspender_ == nullptr || sessions_.PastSoftLimit(session));
}

std::shared_ptr<WriterSearch> SnapshotService::BeginSearch() {
  // The writer of a suspended chunk begins to resume without a change of its session.
  auto search = std::make_shared<WriterSearch>(names_, sessions_, [this](const SessionTable::Session& session) {
    return !session.open_chunks.empty() || session.recovering || !session.suspended_chunks.empty() ||
           IsResuming(session.inode);
  });
  searches_.push_back(search);
  return search;
}

void SnapshotService::AddWriter(InodeId file, Writers* writers) const {
  const auto session = sessions_.Find(file);
  if (!session) return;
  writers->resuming = writers->resuming || IsResuming(file);
  if (session->open_chunks.empty() && !session->recovering) return;
  if (MustRecover(*session)) {
    writers->to_recover.push_back(file);
  } else if (const auto index = suspender_->IndexIfEmpty(session->open_chunks.front())) {
    writers->empty_chunks.emplace_back(file, *index);  // a new chunk is open alone
  } else {
    writers->to_suspend.push_back(file);
  }
}

Result<SnapshotService::Writers> SnapshotService::WritersIn(const record::Snapshot& wanted, Taking* taking) {
  Writers writers;
  if (PICKET_MUTANT(snapshot_revokes)) return writers;
  const InodeId directory(wanted.directory());
  if (!wanted.only().empty()) {
    const auto file = names_.Lookup(directory, wanted.only());
    if (!file) return Fail(file.error());
    if (*file) AddWriter((*file)->id, &writers);
    return writers;
  }
  if (!taking->search) taking->search = BeginSearch();
  const auto complete = taking->search->Step(directory);
  if (!complete) return Fail(complete.error());
  writers.searching = !*complete;
  if (writers.searching) return writers;
  for (const InodeId file : taking->search->found()) AddWriter(file, &writers);
  return writers;
}

Task<> SnapshotService::Settle(InodeId file, std::string name, const Taking* taking, Status* all) {
  const auto session = sessions_.Find(file);
  if (!*all || !session || (session->open_chunks.empty() && !session->recovering)) co_return;
  Recoverer::Ask ask;
  ask.inode = file;
  ask.reason = "snapshot " + Quoted(name) + " is taken";
  ask.deadline = taking->until;
  ask.mutation = taking->mutation;
  Error error;
  bool recovers = MustRecover(*session);
  if (!recovers) {
    const Status suspended = co_await suspender_->Suspend(file, taking->until);
    const auto now = sessions_.Find(file);
    if (suspended || !now || now->generation != session->generation) co_return;
    error = suspended.error();
    recovers = ChunkSuspender::NeedsRecovery(error);
    ask.reason += " (" + error.message + ")";
  }
  if (recovers) {
    const auto closed = co_await recover_(std::move(ask));
    if (closed || closed.error().code == Code::kNotFound) co_return;
    error = closed.error();
  }
  const std::optional<Path> path = names_.PathOf(file).value_or(std::nullopt);
  if (!recovers) {
    // Clients do not retry this code, which would hold up the writers again and again.
    error = Error(Code::kNotEnoughReplicas, (path ? path->Quoted() + ": " : "") + error.message)
                .WithNextStep("its writer goes on; see which servers are missing (picket admin report), then try again");
  }
  if (path && !IsVisible(names_, taking->caller, *path)) {
    error.message = "it is in a directory that you may not list";
    error.next_step = "try again, or ask a superuser to look at it with 'picket lease ls'";
  }
  error.message.insert(0, recovers ? "no snapshot is taken as long as a file is not closed: "
                                   : "no snapshot was taken, because an open file could not be sealed in time: ");
  if (*all) *all = Fail(std::move(error));
}

Result<proto::SnapshotResponse> SnapshotService::Add(record::Snapshot wanted, const Writers& writers, Batch* batch) {
  proto::SnapshotResponse response;
  auto directory = names_.PathOf(InodeId(wanted.directory()));
  if (directory && *directory) *response.add_snapshots() = DescribeSnapshot(**directory, wanted);
  PICKET_TRY(NoteSnapshotEvent(names_, batch, EventKind::kCreate, wanted));
  for (const auto& [file, index] : writers.empty_chunks) names_.snapshots().HideChunk(batch, file, index);
  names_.snapshots().Add(batch, std::move(wanted));
  return response;
}

// Otherwise frequent snapshots would starve a writer: each one makes it wait for another copy of its chunk.
bool SnapshotService::YieldsToWriter(const Writers& writers, const Taking& taking) const {
  return writers.resuming && !taking.hold && env_.Now() - taking.begun < (taking.until - taking.begun) / 4;
}

bool SnapshotService::MayTakeNow(const Writers& writers, const Taking& taking) const {
  if (writers.searching) return false;
  return writers.to_recover.empty() && writers.to_suspend.empty() && !YieldsToWriter(writers, taking);
}

Task<Status> SnapshotService::SettleWriters(record::Snapshot wanted, Writers writers, Taking* taking) {
  if (writers.searching) {
    taking->ran_out_of_time = env_.Now() >= taking->until;
    if (taking->ran_out_of_time) {
      co_return Fail(Error(Code::kWaitingFor, "the search for open files has used up the time for taking the snapshot")
                         .WithNextStep("try again"));
    }
    co_await env_.Sleep(Nanos(0));
    co_return Status();
  }
  if (YieldsToWriter(writers, *taking)) {
    co_await env_.Sleep(100ms);
    co_return Status();
  }
  // Recoveries first: one that cannot finish would hold up all other writers for nothing.
  const bool suspends = writers.to_recover.empty();
  const std::vector<InodeId>& files = suspends ? writers.to_suspend : writers.to_recover;
  if (suspends && !taking->hold) {
    if (taking->until - env_.Now() < std::min<Nanos>(kHeldAtMost, (taking->until - taking->begun) / 2)) {
      taking->ran_out_of_time = true;
      co_return Fail(Error(Code::kWaitingFor, "lease recoveries have used up the time for taking the snapshot")
                         .WithNextStep("try again"));
    }
    taking->hold = names_.snapshots().Hold(wanted);
    taking->until = std::min(taking->until, env_.Now() + kHeldAtMost);
  }
  Status all;
  const auto settle = [&](size_t i) { return Settle(files[i], wanted.name(), taking, &all); };
  co_await InLanes(&env_, kSettledAtOnce, files.size(), settle);
  co_return all;
}

Task<Result<proto::SnapshotResponse>> SnapshotService::Create(proto::SnapshotRequest request, Mono deadline) {
  for (Taking taking{request.caller(), env_.Now(), deadline};;) {
    auto admitted = co_await changes_.Admit<proto::SnapshotResponse>(request, proto::SNAPSHOT);
    if (!admitted) co_return Fail(admitted.error());
    if (admitted->answer) co_return std::move(*admitted->answer);
    Mutation& mutation = admitted->mutation;
    Result<record::Snapshot> wanted;
    std::optional<proto::SnapshotResponse> response;
    const auto writers = mutation.Apply([&](Batch* batch) -> Result<Writers> {
      wanted = Wanted(request);
      Result<Writers> found = wanted ? WritersIn(*wanted, &taking) : Fail(wanted.error());
      if (!found || !MayTakeNow(*found, taking)) return found;
      auto added = Add(*wanted, *found, batch);
      if (!added) return Fail(added.error());
      mutation.Remember(batch, &response.emplace(std::move(*added)));
      return found;
    });
    if (!writers) co_return Fail(co_await mutation.Refuse(writers.error()));
    if (response) co_return co_await mutation.Finish<proto::SnapshotResponse>(std::move(*response));
    if (!taking.mutation) taking.mutation = mutation.ForJob(request);
    const Status settled = co_await SettleWriters(std::move(*wanted), *writers, &taking);
    if (taking.ran_out_of_time) co_return Fail(settled.error());
    if (!settled) co_return Fail(co_await mutation.Refuse(settled.error()));
  }
}

Task<Status> SnapshotService::TakeScheduled(DutyHandle duty, ScheduleTable::Key schedule) {
  constexpr Nanos kPatience = 30s;
  proto::Caller anybody;  // whoever may list the schedule sees its failure
  anybody.set_user("/");
  for (Taking taking{anybody, env_.Now(), env_.Now() + kPatience};;) {
    PICKET_CO_TRY(store_.CheckWritable());
    auto wanted = WantedBySchedule(schedule);
    const Result<Writers> writers = wanted ? WritersIn(*wanted, &taking) : Fail(wanted.error());
    if (!writers) co_return Fail(writers.error());
    if (MayTakeNow(*writers, taking)) {
      Batch batch;
      PICKET_CO_TRY(Add(std::move(*wanted), *writers, &batch));
      PICKET_CO_TRY(co_await duty.Commit(std::move(batch)));
      co_return Status();
    }
    PICKET_CO_TRY(co_await SettleWriters(std::move(*wanted), *writers, &taking));
  }
}

Task<Status> SnapshotService::RemoveScheduled(DutyHandle duty, std::vector<uint64_t> revisions) {
  PICKET_CO_TRY(store_.CheckWritable());
  Batch batch;
  Snapshots& snapshots = names_.snapshots();
  for (const uint64_t as_of : revisions) {
    PICKET_CO_TRY(NoteSnapshotEvent(names_, &batch, EventKind::kDelete, snapshots.all().at(as_of)));
  }
  snapshots.Remove(&batch, revisions);
  PICKET_CO_TRY(co_await duty.Commit(std::move(batch)));
  co_return Status();
}

// ---- the others ------------------------------------------------------------------------------------

Result<uint64_t> SnapshotService::FindOwned(const proto::SnapshotRequest& request) const {
  const auto reached = names_.Resolve(&request.caller(), request.path(), Purpose::kExempt);
  const Result<Path> path = reached ? Result<Path>(reached->path) : Path::Parse(request.path());
  if (!path) return Fail(reached.error());
  const Snapshots& snapshots = names_.snapshots();
  // The creator of a snapshot whose file is gone may remove it without access to its directory.
  const auto at = reached ? reached : names_.Resolve(nullptr, kRootInode, *path, Purpose::kLive);
  const auto subject = SubjectAt(at);
  uint64_t as_of = subject ? Find(snapshots, *subject, request.name()) : kNow;
  bool there = true;
  if (as_of != kNow) {
    auto still = IsThereStill(names_, *subject, as_of);
    if (!still) return Fail(still.error());
    there = *still;
  } else if (at && at->has_parent() && !path->is_root()) {
    // The file that it is of may have gone, or its name mean a directory by now.
    as_of = Find(snapshots, Subject{*at->directory, std::string(path->name())}, request.name());
    there = as_of == kNow;
  }
  // Whoever owns what has the path now need not be who owned that file: its directory's owner decides, or its creator.
  const std::string& user = request.caller().user();
  if (!path->IsInSnapshot() && (there || user.empty() || SnapshotCreator(names_, as_of) != user)) {
    if (!reached) return Fail(reached.error());
    const std::optional<Entry>& judged = there || PICKET_MUTANT(access_snapshot) ? at->target : at->directory;
    if (judged) PICKET_TRY(CheckSnapshotOwner(names_, request.caller(), *judged));
  }
  if (as_of == kNow) return Fail(NoSuchSnapshot(*path, request.name()));
  return as_of;
}

Result<proto::SnapshotResponse> SnapshotService::Change(const proto::SnapshotRequest& request, Batch* batch) {
  const bool renames = request.action() == proto::SnapshotRequest::RENAME;
  if (!renames && request.action() != proto::SnapshotRequest::REMOVE) return MarkSnapshottable(names_, request, batch);
  const auto as_of = FindOwned(request);
  if (!as_of) return Fail(as_of.error());
  if (renames && request.to() == request.name()) return proto::SnapshotResponse();
  Snapshots& snapshots = names_.snapshots();
  record::Snapshot snapshot = snapshots.all().at(*as_of);
  PICKET_TRY(NoteSnapshotEvent(names_, batch, EventKind::kDelete, snapshot));
  if (renames) {
    snapshot.set_name(request.to());
    PICKET_TRY(CheckNameIsFree(snapshots, snapshot, request.path()));
    if (snapshot.scheduled()) PICKET_TRY(CheckSnapshotRoom(names_, limit_, snapshot.creator(), 1));  // for its successor
    PICKET_TRY(NoteSnapshotEvent(names_, batch, EventKind::kCreate, snapshot));
    snapshots.Rename(batch, *as_of, request.to());
  } else {
    snapshots.Remove(batch, std::span(&*as_of, 1));
  }
  return proto::SnapshotResponse();
}

Result<proto::SnapshotResponse> SnapshotService::Read(const proto::SnapshotRequest& request) const {
  switch (request.action()) {
    case proto::SnapshotRequest::LIST_OWN: return ListOwnSnapshots(names_, request);
    case proto::SnapshotRequest::LIST_DIRECTORIES: return ListSnapshottable(names_, request);
    default:
      return Fail(Error(Code::kUnsupported, "this master does not know that action on snapshots")
                      .WithNextStep("upgrade the master"));
  }
}

Result<std::optional<Path>> SnapshotService::ListedAt(const record::Snapshot& snapshot, const proto::Caller& caller,
                                                      const Path& top) const {
  auto directory = names_.PathOf(InodeId(snapshot.directory()));
  if (!directory || !*directory) return directory;
  const Path subject = snapshot.only().empty() ? **directory : (*directory)->Child(snapshot.only());
  if (!subject.IsWithin(top) || !IsVisible(names_, caller, subject, top)) return std::nullopt;
  if (snapshot.only().empty()) {  // its name lies in the directory
    const auto entry = names_.Get(InodeId(snapshot.directory()));
    if (!entry) return Fail(entry.error());
    if (!CheckListing(names_, caller, *entry)) return std::nullopt;
  }
  return directory;
}

Task<Result<proto::SnapshotResponse>> SnapshotService::List(proto::SnapshotRequest request) const {
  const auto at = CheckAccess(names_, request);
  if (!at) co_return Fail(at.error());
  const auto& all = names_.snapshots().all();
  std::multimap<std::string, proto::SnapshotInfo> found;
  proto::SnapshotResponse response;
  size_t bytes = 0;
  const auto full = [&] { return request.limit() != 0 && (found.size() >= request.limit() || bytes >= kSnapshotPageBytes); };
  for (uint64_t after = keys::DecodeU64(request.cursor()); response.cursor().empty(); co_await env_.Sleep(Nanos(0))) {
    std::map<std::pair<uint64_t, std::string>, Result<std::optional<Path>>> subjects;
    auto it = all.upper_bound(after);
    const RowBudget budget;
    for (; it != all.end() && subjects.size() < kSubjectsPerStep && !budget.spent() && !full(); after = (it++)->first) {
      rows_touched += kRowsPerListed;
      const record::Snapshot& snapshot = it->second;
      const auto [subject, added] = subjects.try_emplace({snapshot.directory(), snapshot.only()});
      Result<std::optional<Path>>& directory = subject->second;
      if (added) directory = ListedAt(snapshot, request.caller(), at->path);
      if (!directory) co_return Fail(directory.error());
      if (!*directory) continue;
      const proto::SnapshotInfo info = DescribeSnapshot(**directory, snapshot);
      found.emplace(info.path(), info);
      bytes += info.ByteSizeLong();
    }
    if (it == all.end()) break;
    if (full()) response.set_cursor(keys::EncodeU64(after));
  }
  if (found.empty() && request.cursor().empty()) PICKET_CO_TRY(at->CheckExists());
  for (auto& [subject, info] : found) *response.add_snapshots() = std::move(info);
  co_return response;
}

}  // namespace picket
