#include "master/operations/disaster/restore_finisher.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/rpc/methods.h"
#include "master/chunks/servers/announce.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/store/keys.h"
#include "master/operations/disaster/adopt_chunks.h"
#include "master/operations/disaster/chunkserver_survey.h"
#include "master/operations/disaster/lost_rights.h"
#include "master/writing/guards/guard_listing.h"

namespace picket {
namespace {

constexpr char kRestoredReason[] = "the cluster was restored";
constexpr size_t kRestoreSessionPage = 256;

size_t CountRestoredSessions(const SessionTable& sessions) {
  size_t count = 0;
  for (auto page = sessions.List(InodeId(), kRestoreSessionPage); !page.empty();
       page = sessions.List(page.back().inode, kRestoreSessionPage)) {
    count += std::ranges::count(page, true, &SessionTable::Session::recovering);
  }
  return count;
}

// The recovery of its lease gives a file what was written since, with or without an adoption.
Status LeaveOpenFileToOwner(Env& env, const Namespace& names, Batch* batch, Entry file, proto::RestoreReport* report) {
  const uint32_t mode = file.inode.mode();
  PICKET_ASSIGN(narrowed, LeaveToOwner(names, batch, &file));
  names.PutInode(batch, &file);
  if (!narrowed) return {};
  PICKET_ASSIGN(path, names.PathOf(file.id));
  const std::string note =
      fmt::format("{} was open for writing. Its {}.", path ? path->Quoted() : "File " + ToString(file.id),
                  NarrowedModeText(file.inode.mode(), mode));
  PICKET_LOG(env, kWarning, "{}", note);
  if (report->ended_sessions() < ChunkAdopter::kMaxNotes) report->add_warnings(note);
  return {};
}

}  // namespace

Task<Status> RestoreFinisher::Load() {
  PICKET_CO_ASSIGN(row, in_.store.GetAs<proto::RestoreReport>(keys::Counter(keys::kRestore)));
  report_ = row.value_or(proto::RestoreReport());
  // A copy of these metadata that was restored in turn has the row too.
  if (report_.timeline() != in_.store.activations().back().timeline()) report_.Clear();
  if (report_.phase() == proto::RestoreReport::WRITTEN) PICKET_CO_TRY(co_await FenceThePast());
  in_.serving.SetAdopting(report_.phase() == proto::RestoreReport::FENCED && !PICKET_MUTANT(restore_adopts_first));
  co_return Status();
}

Task<Status> RestoreFinisher::FenceThePast() {
  PICKET_CO_ASSIGN(has_lost, MayHaveLostChanges(in_.store, report_));
  Batch batch;
  for (const auto& [id, attachment] : in_.attachments.all()) {
    if (!attachment.ended()) report_.set_ended_mounts(report_.ended_mounts() + 1);
    in_.attachments.End(&batch, id, kRestoredReason);
  }
  for (auto page = in_.sessions.List(InodeId(), kRestoreSessionPage);
       !page.empty() && !PICKET_MUTANT(restore_ends_sessions);
       page = in_.sessions.List(page.back().inode, kRestoreSessionPage)) {
    for (const SessionTable::Session& session : page) {
      PICKET_CO_ASSIGN(file, in_.names.Get(session.inode));
      in_.sessions.DropSuccessor(&batch, session.inode, kRestoredReason);
      file.inode.set_generation(in_.sessions.BeginRecovery(&batch, session.inode, kRestoredReason).generation.value);
      if (has_lost && (file.inode.mode() & 077) != 0) {
        PICKET_CO_TRY(LeaveOpenFileToOwner(env_, in_.names, &batch, file, &report_));
      } else {
        in_.names.PutUnchanged(&batch, file);
      }
      report_.set_ended_sessions(report_.ended_sessions() + 1);
    }
    // After a crash, the next master ends these sessions again.
    PICKET_CO_TRY(co_await duty_.Commit(std::exchange(batch, Batch())));
  }
  if (!PICKET_MUTANT(restore_retires_keys)) {
    const auto retire = [&batch](std::string_view key, std::string_view) { batch.Remove(std::string(key)); };
    PICKET_CO_TRY(in_.store.Scan(keys::kTokenKeys, "", SIZE_MAX, retire));
  }
  PICKET_CO_TRY(ReportGuards(in_.names, &report_));
  report_.set_phase(proto::RestoreReport::FENCED);
  co_return co_await Save(std::move(batch));
}

Task<Status> RestoreFinisher::Save(Batch batch) {
  batch.Put(keys::Counter(keys::kRestore), report_);
  PICKET_CO_TRY(co_await duty_.Commit(std::move(batch)));
  co_return Status();
}

void RestoreFinisher::Register(RpcServer* server) {
  server->Handle<proto::RESTORE_STATUS>([this](auto request, Mono) { return Serve(std::move(request)); });
}

Task<Result<proto::RestoreReport>> RestoreFinisher::Serve(proto::RestoreStatusRequest request) {
  PICKET_CO_TRY(CheckAccess(in_.names, request));
  proto::RestoreReport report = report_;
  report.set_waiting_for(waiting_for_);
  PICKET_CO_TRY(co_await in_.store.ReadBarrier());
  co_return report;
}

Status RestoreFinisher::MayChange(proto::Method method) const {
  if (!in_.serving.adopting() || MethodRule::Of(method).Has(MethodRule::kInSafeMode)) return {};
  Error error(Code::kWaitingFor, Describe());
  error.retry_after_ms = 500;
  return Fail(std::move(error).WithNextStep("try again"));
}

std::string RestoreFinisher::Describe() const {
  if (report_.phase() != proto::RestoreReport::FENCED) return "";
  return "the cluster is being restored, and waits for " + waiting_for_;
}

std::map<ServerId, Endpoint> RestoreFinisher::Absent() const {
  std::map<ServerId, Endpoint> absent;
  for (const auto& [id, server] : in_.known.recorded()) absent[id] = EndpointOf(server.hop());
  if (report_.phase() == proto::RestoreReport::FENCED) {
    for (const proto::Hop& hop : report_.servers()) absent[ServerId(hop.server())] = EndpointOf(hop);
  }
  std::erase_if(absent, [this](const auto& entry) {
    return in_.servers.Find(entry.first) != nullptr || in_.servers.DutyOf(entry.first) == Duty::kLetGo;
  });
  return absent;
}

Task<> RestoreFinisher::Announce(ServerId id, Endpoint at) {
  const Status told = co_await AnnounceMaster(&env_, &in_.secret, std::move(at), in_.advertised);
  if (told) {
    unreachable_.erase(id);
  } else {
    unreachable_.insert(id);
  }
}

Task<> RestoreFinisher::AwaitChunkservers() {
  for (const Mono begun = env_.Now();; co_await env_.Sleep(100ms)) {
    std::vector<Endpoint> awaited;
    for (const auto& [id, at] : Absent()) {
      const bool given_up =
          unreachable_.contains(id) ? env_.Now() - begun >= kUnreachableFor : in_.servers.AbsentAreDead();
      if (!given_up && (in_.known.all().contains(id) || !in_.known.recorded().contains(id))) awaited.push_back(at);
    }
    for (const auto& [id, server] : in_.servers.all()) {
      if (!server.reported && in_.servers.LivenessOf(server) != Liveness::kDead) awaited.push_back(server.endpoint);
    }
    if (awaited.empty() && !in_.servers.all().empty()) co_return;
    waiting_for_ = awaited.empty() ? "any chunkserver"
                                   : fmt::format("{} chunkservers, such as {}", awaited.size(), awaited[0].ToString());
  }
}

Task<> RestoreFinisher::AwaitRecoveries() {
  size_t fewest = SIZE_MAX;
  for (Mono progressed = env_.Now(); env_.Now() - progressed < kRecoveryPatience; co_await env_.Sleep(250ms)) {
    const size_t left = CountRestoredSessions(in_.sessions);
    if (left == 0) co_return;
    if (left < fewest) progressed = env_.Now();
    fewest = std::min(fewest, left);
    waiting_for_ = fmt::format("the lease recovery of {} files", left);
  }
  report_.add_warnings(fmt::format("{} files could not be closed yet; see 'picket fsck --open /'", fewest));
}

Task<Status> RestoreFinisher::Finish() {
  co_await AwaitChunkservers();
  waiting_for_ = "the adoption of newer replicas";
  PICKET_CO_TRY(co_await in_.adopt.AdoptAll(duty_, &report_));
  in_.serving.SetAdopting(false);
  PICKET_CO_TRY(co_await Save(Batch()));
  co_await AwaitRecoveries();
  waiting_for_ = "a count of the chunks";
  PICKET_CO_ASSIGN(counted, co_await in_.census.CountNow(Mono::max()));
  const ChunkCensus::Counts counts = counted.value_or(ChunkCensus::Counts());
  report_.set_missing_chunks(counts.unreadable);
  report_.set_unadopted_replicas(counts.ahead);
  for (const ChunkCensus::Endangered& file : counts.endangered) {
    const std::optional<Path> path = in_.names.PathOf(file.inode).value_or(std::nullopt);
    if (file.margin == 0 && path && report_.damaged_files_size() < kMaxNamed)
      report_.add_damaged_files(path->ToString());
  }
  for (const auto& [id, at] : Absent()) {
    if (report_.absent_servers_size() < kMaxNamed) report_.add_absent_servers(at.ToString());
  }
  report_.set_phase(proto::RestoreReport::FINISHED);
  waiting_for_.clear();
  co_return co_await Save(Batch());
}

void RestoreFinisher::AddTasks(TaskRunner* tasks) {
  if (report_.phase() == proto::RestoreReport::NONE) return;
  if (in_.advertised.host != "0.0.0.0" && in_.advertised.host != "::") {
    tasks->Add({.name = "the announcement of the restored master",
                .effect = TaskEffect::kPublishes,
                .interval = kAnnouncePeriod,
                .starts_at_once = true,
                .step = [this](const TaskContext&) { return AnnounceToAbsent(); }});
  }
  if (report_.phase() != proto::RestoreReport::FENCED) return;
  waiting_for_ = "the chunkservers";
  tasks->Add({.name = "the restore",
              .effect = TaskEffect::kKeepsRecords,
              .duty = MasterDuty::kRestore,
              .interval = 5s,
              .starts_at_once = true,
              .long_steps = true,
              .step = [this](const TaskContext&) { return Step(); }});
}

StepResult RestoreFinisher::AnnounceToAbsent() {
  constexpr size_t kLanes = 64;
  const std::map<ServerId, Endpoint> by_id = Absent();
  in_.authority.AcceptExpiredChunkservers(!by_id.empty());
  const std::vector<std::pair<ServerId, Endpoint>> absent(by_id.begin(), by_id.end());
  co_await InLanes(&env_, kLanes, absent.size(), [&](size_t i) { return Announce(absent[i].first, absent[i].second); });
  co_return NextStep::Idle();
}

StepResult RestoreFinisher::Step() {
  const Status finished = co_await Finish();
  if (finished) {
    PICKET_LOG(env_, kWarning, "the restore is finished; 'picket cluster restore-report' shows what was lost");
    co_return NextStep::Done();
  }
  report_.set_phase(proto::RestoreReport::FENCED);
  waiting_for_ = "another attempt, after " + finished.error().ToString();
  co_return Fail(finished.error());
}

}  // namespace picket
