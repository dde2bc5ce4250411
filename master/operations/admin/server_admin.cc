#include "master/operations/admin/server_admin.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "common/obs/log.h"
#include "master/chunks/servers/named_server.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/operations/health/snapshot_finder.h"
#include "master/upkeep/replication/repair_plan.h"

namespace picket {

using Request = proto::ServerAdminRequest;

namespace {
constexpr Nanos kCountPatience = 5s;  // with a new count of the chunks
constexpr Nanos kCountPoll = 100ms;
constexpr Nanos kCountAge = 10min;  // at most, where a count takes longer than that patience
constexpr Nanos kSnapshotPathPatience = 200ms;
constexpr Nanos kReplacedLook = 5s;
constexpr Nanos kRoomPatience = 10s;    // for a purge of the quarantines
constexpr Nanos kReplacedRetry = 1min;  // each attempt counts the chunks
constexpr Nanos kRepairPatience = 24h;  // some chunks may never reach their goal
// Repair looks at the chunk of each location that is dropped, and must keep up.
constexpr size_t kLocationsDroppedAtOnce = 256;
constexpr Nanos kLocationDropPause = 100ms;
}  // namespace

void ServerAdmin::Register(RpcServer* server) {
  server->Handle<proto::SERVER_ADMIN>([this](auto request, Mono) { return Serve(std::move(request)); });
}

Task<Result<proto::ServerAdminResponse>> ServerAdmin::Serve(Request request) {
  PICKET_CO_TRY(CheckAccess(view_.names(), request));
  if (request.action() == Request::FORGET) PICKET_CO_TRY(co_await CheckNothingIsMissing());
  if (request.action() != Request::SHOW) {
    auto answer = co_await changes_.Run<Request, proto::ServerAdminResponse>(
        std::move(request), proto::SERVER_ADMIN, [this](const auto& r, Batch* batch) { return Change(r, batch); });
    if (!answer) co_return answer;
    departures_.Wake();
    std::ignore = co_await AddSnapshotPaths(&*answer);  // the change has been made, with or without them
    co_return answer;
  }
  proto::ServerAdminResponse response;
  StepPacer pacer(env_);
  if (request.server().empty()) {
    for (auto next = duties_.all().begin(); next != duties_.all().end();) {
      const ServerId id = next->first;
      const auto& state = *response.add_servers() = Describe(id);
      pacer.Count(1 + static_cast<size_t>(state.held_size()) + ItemsOfPlan(servers_.all().size()));
      if (pacer.full()) co_await pacer.Yield();
      next = duties_.all().upper_bound(id);
    }
  } else {
    auto server = Named(request.server());
    if (!server) co_return Fail(server.error());
    *response.add_servers() = Describe(*server);
  }
  PICKET_CO_TRY(co_await AddSnapshotPaths(&response));
  for (auto& server : *response.mutable_servers()) {
    co_await HidePaths(&pacer, &view_.names(), request.caller(), server.mutable_held());
  }
  response.set_revision(store_.revision());
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

Task<Status> ServerAdmin::AddSnapshotPaths(proto::ServerAdminResponse* response) const {
  std::set<ChunkId> unnamed;
  for (const auto& server : response->servers()) {
    for (const auto& held : server.held()) {
      if (held.path().empty()) unnamed.insert(ChunkId(held.chunk()));
    }
  }
  const SnapshotFinder finder(env_, store_, view_.names());
  auto paths = co_await finder.FindAll(std::move(unnamed), env_.Now() + kSnapshotPathPatience);
  if (!paths) co_return Fail(paths.error());
  for (auto& server : *response->mutable_servers()) {
    for (auto& held : *server.mutable_held()) {
      if (held.path().empty()) held.set_path((*paths)[ChunkId(held.chunk())]);
    }
  }
  co_return Status();
}

std::string ServerAdmin::CodingRemedies(const Departures::Progress& progress) const {
  bool in_files = progress.chunks > progress.held.size();
  bool in_snapshots = false;
  bool in_trash = false;
  for (const Departures::Held& held : progress.held) {
    const record::Chunk record = view_.Record(held.chunk).value_or(std::nullopt).value_or(record::Chunk());
    if (!record.has_coding() || record.inode() == 0) continue;
    if (record.inode() == kKeptInode.value) {
      in_snapshots = true;
    } else if (view_.IsInTrash(held.chunk, record)) {
      in_trash = true;
    } else {
      in_files = true;
    }
  }
  std::string text;
  const auto add = [&text](std::string_view remedy) { text.append(text.empty() ? "" : " and ").append(remedy); };
  if (in_files || (!in_snapshots && !in_trash)) add("convert the files back (picket attr set --coding none)");
  if (in_snapshots) add("remove the snapshots or copies that keep the chunks coded (picket snapshot rm)");
  if (in_trash) add("empty the trash (picket expunge -immediate)");
  return text;
}

Result<ServerId> ServerAdmin::Named(const std::string& name) const {
  if (const ServerId server = FindKnown(servers_, known_, name)) return server;
  for (const auto& [id, duty] : duties_.all()) {
    if (name == ToString(id)) return id;
  }
  std::string step = "use an ID or address from: picket admin report";
  for (const auto& [id, row] : known_.recorded()) {
    const Endpoint at(row.hop().host(), static_cast<uint16_t>(row.hop().port()));
    if (at.host == name) step = "add the port, as in " + at.ToString();
  }
  return Fail(Error(Code::kNotFound, "there is no chunkserver \"" + name + "\" in this cluster").WithNextStep(step));
}

Status ServerAdmin::CheckUnambiguous(ServerId server, const std::string& name) const {
  if (name == ToString(server) || PICKET_MUTANT(replaced_address_refused)) return {};
  for (const auto& [old, successor] : FindReplaced(servers_, known_)) {
    if (successor != server) continue;
    return Fail(Error(Code::kConflict, fmt::format("{} is the address of the running chunkserver {}, and was that of "
                                                   "{}, which it has replaced",
                                                   name, ToString(server), ToString(old)))
                    .WithNextStep("give the ID; the replaced server is also forgotten by itself, once it is dead and "
                                  "no chunk is missing"));
  }
  return {};
}

bool ServerAdmin::IsDead(ServerId id) const {
  const Server* server = servers_.Find(id);
  if (server == nullptr) return servers_.AbsentAreDead();
  // An operator may still mean a server that has just been replaced by its address, so it stays listed (I434).
  return servers_.LivenessOf(*server) == Liveness::kDead && !servers_.IsOnlyDisplaced(*server);
}

void ServerAdmin::AddTasks(TaskRunner* tasks, LocationMap* locations) {
  tasks->Add({.name = "the removal of replaced chunkservers",
              .effect = TaskEffect::kKeepsRecords,
              .duty = MasterDuty::kServerRecords,
              .interval = kReplacedLook,
              .step = std::bind_front(&ServerAdmin::ForgetReplaced, this)});
  tasks->Add({.name = "the release of forgotten chunkservers",
              .effect = TaskEffect::kObserves,
              .interval = kReplacedRetry,
              .starts_at_once = true,
              .step = [this, locations](const TaskContext&) { return DropForgottenLocations(locations); }});
}

// Forgets each dead server whose address another has taken, once no chunk is missing. Its maintenance ends at once,
// because repair would wait for a server that does not return.
StepResult ServerAdmin::ForgetReplaced(const TaskContext& task) {
  Batch ended;
  for (const auto& [old, successor] : FindReplaced(servers_, known_)) {
    if (servers_.DutyOf(old) != Duty::kMaintenance) continue;
    PICKET_CO_TRY(duties_.Set(&ended, old, proto::ServerDuty::IN_SERVICE));
    PICKET_LOG(env_, kInfo, "the maintenance of chunkserver {} ends: {} has replaced it at its address", ToString(old),
               ToString(successor));
  }
  if (!ended.empty()) PICKET_CO_TRY(co_await task.duty().Commit(std::move(ended)));
  const auto dead = [this](const auto& replaced) { return IsDead(replaced.first); };
  if (std::ranges::none_of(FindReplaced(servers_, known_), dead)) co_return NextStep::Idle();
  const Status complete = co_await CheckNothingIsMissing();
  if (!complete) co_return NextStep::Pause(kReplacedRetry);
  PICKET_CO_TRY(task.MayGoOn());
  Batch batch;
  for (const auto& [old, successor] : FindReplaced(servers_, known_)) {
    if (!IsDead(old)) continue;
    Unlist(&batch, old);
    PICKET_LOG(env_, kInfo, "chunkserver {} is forgotten: {} has replaced it at its address, and no chunk is missing",
               ToString(old), ToString(successor));
  }
  if (!batch.empty()) PICKET_CO_TRY(co_await task.duty().Commit(std::move(batch)));
  co_return NextStep::Idle();
}

// Frees the locations of forgotten servers. Such a server has to register and report again anyway (I463).
StepResult ServerAdmin::DropForgottenLocations(LocationMap* locations) {
  std::erase_if(forgotten_at_, [this](const auto& entry) { return !IsForgotten(entry.first); });
  const auto due = std::ranges::find_if(forgotten_at_, [this](const auto& e) { return !NeedsLocations(e.second); });
  if (due == forgotten_at_.end()) co_return NextStep::Idle();
  if (locations->RemoveServer(due->first, kLocationsDroppedAtOnce)) forgotten_at_.erase(due);
  co_return NextStep::Pause(kLocationDropPause);
}

void ServerAdmin::Unlist(Batch* batch, ServerId id) {
  known_.Forget(batch, id);
  servers_.Forget(id);
  forgotten_at_[id] = env_.Now();
}

bool ServerAdmin::IsForgotten(ServerId id) const {
  const Server* server = servers_.Find(id);
  return server == nullptr || server->forgotten;
}

// The count that allowed a server to be forgotten may be older than its death. Without its locations a chunk that only
// it has would be called lost, and repair would find the chunks of a replaced server only in its slow pass.
bool ServerAdmin::NeedsLocations(Mono forgotten) const {
  const std::optional<ChunkCensus::Counts>& counts = census_.last();
  if (!counts || counts->begun < forgotten || counts->chunks[proto::Health::MISSING] > 0) return true;
  return counts->chunks[proto::Health::UNDER_GOAL] > 0 && env_.Now() < forgotten + kRepairPatience;
}

Status ServerAdmin::CheckOthers(ServerId server, const std::string& name) const {
  const auto others = static_cast<size_t>(std::ranges::count_if(servers_.all(), [&](const auto& s) {
    return s.first != server && servers_.DutyOf(s.first) == Duty::kInService &&
           servers_.LivenessOf(s.second) == Liveness::kLive;
  }));
  if (others >= options_.min_in_service || PICKET_MUTANT(last_servers)) return {};
  const std::string why = fmt::format(
      "cannot take chunkserver {} out of service: only {} would remain, and a write needs {} "
      "(min_write_replicas)",
      name, others, options_.min_in_service);
  return Fail(
      Error(Code::kConflict, why)
          .WithNextStep("start another chunkserver first, or return one to service: picket server recommission NAME"));
}

Task<Status> ServerAdmin::CheckNothingIsMissing() {
  const Mono asked = env_.Now();
  auto counts = co_await census_.Ask(kCountPatience);
  // The last one is as old as the last question.
  while (counts && counts->ended + ChunkCensus::kFresh < asked && env_.Now() < asked + kCountPatience) {
    co_await env_.Sleep(kCountPoll);
    counts = co_await census_.Ask(kCountPatience);
  }
  if (!counts || counts->ended + kCountAge < asked) {
    co_return Fail(Error(Code::kUnavailable, "the chunks are being counted").WithNextStep("try again later"));
  }
  const uint64_t missing = counts->chunks[proto::Health::MISSING];
  if (missing == 0 || PICKET_MUTANT(forget_missing)) co_return Status();
  co_return Fail(
      Error(Code::kConflict, fmt::format("{} chunks are missing, and may be on servers that are down", missing))
          .WithNextStep("list them with: picket fsck /"));
}

Result<proto::ServerAdminResponse> ServerAdmin::Forget(ServerId id, Batch* batch) {
  const std::string name = ToString(id);
  if (servers_.DutyOf(id) != Duty::kLetGo && !PICKET_MUTANT(forget_let_go)) {
    return Fail(
        Error(Code::kConflict, "chunkserver " + name + " is not decommissioned, so its replicas may still be needed")
            .WithNextStep("decommission it first, even if it is dead: picket server decommission --wait " + name));
  }
  if (!IsDead(id) && !PICKET_MUTANT(forget_gone)) {
    return Fail(Error(Code::kConflict, "chunkserver " + name + " is still running, or stopped only recently")
                    .WithNextStep("stop it, and try again once it is reported dead"));
  }
  proto::ServerAdminResponse response;
  proto::ServerAdminResponse::State& state = *response.add_servers() = Describe(id);
  state.set_duty("forgotten");
  state.set_progress("if it registers again, it returns to service");
  PICKET_TRY(duties_.Set(batch, id, proto::ServerDuty::IN_SERVICE));
  Unlist(batch, id);
  PICKET_LOG(env_, kInfo, "an operator removed chunkserver {} from the server list", name);
  return response;
}

Result<proto::ServerAdminResponse> ServerAdmin::Change(const Request& request, Batch* batch) {
  auto server = Named(request.server());
  if (!server) return Fail(server.error());
  if (request.action() == Request::DECOMMISSION) PICKET_TRY(CheckUnambiguous(*server, request.server()));
  const proto::ServerDuty::Kind now = duties_.Of(*server).kind();
  auto kind = proto::ServerDuty::IN_SERVICE;
  int64_t until_ns = 0;
  switch (request.action()) {
    case Request::RECOMMISSION:
      break;
    case Request::FORGET:
      return Forget(*server, batch);
    case Request::DECOMMISSION:
      kind = proto::ServerDuty::DECOMMISSIONING;
      break;
    case Request::MAINTAIN:
      if (request.maintenance_ms() == 0 || request.maintenance_ms() > kMaxMaintenanceMs) {
        return Fail(Code::kInvalidArgument, "the maintenance period must be between 1 ms and 30 days");
      }
      kind = proto::ServerDuty::MAINTENANCE;
      until_ns = env_.WallNanos() + static_cast<int64_t>(request.maintenance_ms()) * 1'000'000;
      break;
    default:
      return Fail(Code::kInvalidArgument,
                  "unknown server action; expected show, decommission, maintenance, recommission or forget");
  }
  // Asked again it goes on from where it is.
  const bool same = kind == now && kind != proto::ServerDuty::MAINTENANCE;
  const bool done = kind == proto::ServerDuty::DECOMMISSIONING && now == proto::ServerDuty::DECOMMISSIONED;
  if (!same && !done) {
    if (kind != proto::ServerDuty::IN_SERVICE) PICKET_TRY(CheckOthers(*server, request.server()));
    PICKET_TRY(duties_.Set(batch, *server, kind, until_ns));
    PICKET_LOG(env_, kInfo, "an operator set chunkserver {} to: {}", ToString(*server),
               DutyName(servers_.DutyOf(*server)));
  }
  proto::ServerAdminResponse response;
  *response.add_servers() = Describe(*server);
  return response;
}

std::string ServerAdmin::ProgressOf(Duty duty, const Departures::Progress* progress) const {
  if (duty == Duty::kInService) return "in service";
  if (duty == Duty::kLetGo) return "no chunk depends on it: it may be stopped";
  if (progress == nullptr) return "counting the chunks that depend on it";
  if (progress->chunks == 0)
    return duty == Duty::kMaintenance ? "it may be stopped until maintenance ends" : "no chunk depends on it";
  std::string text = fmt::format("{} chunks ({} bytes) still depend on it", progress->chunks, progress->bytes);
  if (progress->open > 0) text += fmt::format(", {} of them are being written", progress->open);
  const std::string repair = repairer_.State();
  if (repair != "running") text += fmt::format("; re-replication is paused: {}", repair);
  if (repairer_.StartsIn() > Nanos(0)) text += " ('picket admin repair status' shows for how long)";
  return text;
}

size_t ServerAdmin::CountRemaining() const {
  size_t remaining = 0;
  for (const auto& [id, server] : view_.Servers()) {
    if (server.duty == Duty::kMaintenance || (server.in_service() && !server.missed)) ++remaining;
  }
  if (repairer_.StartsIn() == Nanos(0)) return remaining;
  // They may not have found this master yet.
  for (const auto& [id, row] : known_.all()) {
    if (servers_.Find(id) == nullptr && servers_.DutyOf(id) == Duty::kInService) ++remaining;
  }
  return remaining;
}

proto::ServerAdminResponse::State ServerAdmin::Describe(ServerId id) const {
  proto::ServerAdminResponse::State out;
  out.mutable_hop()->set_server(id.value);
  out.set_state("not registered");
  if (const auto known = known_.recorded().find(id); known != known_.recorded().end()) {
    *out.mutable_hop() = known->second.hop();
    out.set_rack(known->second.rack());
  }
  if (const Server* server = servers_.Find(id)) {
    out.mutable_hop()->set_host(server->endpoint.host);
    out.mutable_hop()->set_port(server->endpoint.port);
    out.mutable_hop()->set_incarnation(server->incarnation.value);
    out.set_rack(server->rack);
    out.set_state(std::string(LivenessName(servers_.LivenessOf(*server))));
  }
  const Duty duty = servers_.DutyOf(id);
  const proto::ServerDuty row = duties_.Of(id);
  const Departures::Progress* progress = departures_.ProgressOf(id);
  out.set_duty(std::string(DutyName(duty)));
  out.set_since_ns(row.since_ns());
  out.set_until_ns(row.until_ns());
  out.set_may_stop(duty == Duty::kLetGo ||
                   (duty == Duty::kMaintenance && progress != nullptr && progress->chunks == 0));
  out.set_progress(ProgressOf(duty, progress));
  if (progress == nullptr || duty == Duty::kLetGo) return out;
  if (const size_t remaining = duty == Duty::kLeaving ? CountRemaining() : SIZE_MAX;
      progress->highest_goal > remaining) {
    out.set_too_few_servers(true);
    out.set_progress(
        fmt::format("{}; decommissioning cannot finish: files have a replication factor of {}, and {} other "
                    "chunkservers remain. Start another "
                    "chunkserver, lower the factor (picket setrep), or cancel (picket server recommission {})",
                    out.progress(), progress->highest_goal, remaining, ToString(id)));
  } else if (progress->most_fragments > remaining) {
    out.set_too_few_servers(true);
    out.set_progress(
        fmt::format("{}; decommissioning cannot finish: erasure-coded files have {} fragments, and {} other "
                    "chunkservers remain. Start another chunkserver, {}, or cancel (picket server recommission {})",
                    out.progress(), progress->most_fragments, remaining, CodingRemedies(*progress), ToString(id)));
  } else if (env_.Now() - progress->no_room_since.value_or(env_.Now()) >= kRoomPatience) {
    out.set_too_few_servers(true);
    out.set_progress(
        fmt::format("{}; this cannot finish: no other chunkserver has room for them. Free some space, start "
                    "another chunkserver, or cancel (picket server recommission {})",
                    out.progress(), ToString(id)));
  }
  out.set_held_count(progress->chunks);
  out.set_held_bytes(progress->bytes);
  out.set_open_count(progress->open);
  for (const Departures::Held& held : progress->held) {
    auto* item = out.add_held();
    item->set_chunk(held.chunk.value);
    auto record = view_.Record(held.chunk);
    if (record && *record) item->set_path(view_.PathOf(**record));
    item->set_reason(held.reason);
  }
  return out;
}

}  // namespace picket
