#include "master/operations/admin/disk_service.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "master/chunks/servers/named_server.h"
#include "master/metadata/namespace/access/access.h"

namespace picket {

void DiskService::Register(RpcServer* server) {
  server->Handle<proto::MANAGE_DISKS>([this](auto request, Mono) { return Serve(std::move(request)); });
}

Task<Result<proto::ManageDisksResponse>> DiskService::Send(ServerId server, proto::ManageDisksRequest order,
                                                           Nanos timeout) {
  const Server* row = servers_.Find(server);
  if (row == nullptr) {
    co_return Fail(
        Error(Code::kNotFound, "chunkserver " + ToString(server) + " has not registered with this master")
            .WithNextStep("list the chunkservers with 'picket admin report'"));
  }
  if (row->has_no_working_disk()) {
    co_return Fail(
        Error(Code::kIoError, "chunkserver " + ToString(server) + " has no working disk: " + row->space.disk_faults())
            .WithNextStep("mount or repair the disk; for a new one, run 'sudo picket cluster replace-disk' "
                          "on that machine"));
  }
  co_return co_await orders_.Send<proto::ManageDisksResponse>(proto::MANAGE_DISKS, server, row->incarnation,
                                                              orders_.NewAttempt(), std::move(order), timeout);
}

Task<Result<proto::DisksResponse>> DiskService::Serve(proto::DisksRequest request) {
  PICKET_CO_TRY(CheckAccess(names_, request));
  const ServerId server(request.server());
  const bool remove = request.action() == proto::ManageDisksRequest::REMOVE;
  if (request.action() == proto::ManageDisksRequest::CONTENT) {
    co_return Fail(Code::kInvalidArgument, "unknown disk action; expected list, add or remove");
  }
  if (remove && !request.force()) PICKET_CO_TRY(co_await CheckRemoval(server, request.path()));
  proto::ManageDisksRequest order;
  order.set_action(request.action());
  order.set_path(request.path());
  auto answer = co_await Send(server, std::move(order), kTimeout);
  if (!answer) co_return Fail(answer.error());
  proto::DisksResponse response;
  *response.mutable_disks() = std::move(*answer->mutable_disks());
  co_return response;
}

// ---- removal ---------------------------------------------------------------------------------------

Task<Status> DiskService::CheckRemoval(ServerId server, std::string path) {
  uint64_t needed = 0;
  std::string first;
  proto::ManageDisksRequest order;
  order.set_action(proto::ManageDisksRequest::CONTENT);
  order.set_path(path);
  while (true) {
    auto page = co_await Send(server, order, kTimeout);
    if (!page) co_return Fail(page.error());
    StepPacer pacer(env_);
    for (const uint64_t chunk : page->chunks()) {
      co_await pacer.Pace();
      auto found = IsNeeded(server, ChunkId(chunk), needed == 0 ? &first : nullptr);
      if (!found) co_return Fail(found.error());
      if (*found) ++needed;
    }
    if (!page->more()) break;
    order.set_after(page->next());
  }
  if (needed == 0 || PICKET_MUTANT(disk_last_copy)) co_return Status();
  co_return Fail(Error(Code::kConflict, path + " has the only good replica of " + std::to_string(needed) +
                                            " chunks, including one of " + first)
                     .WithNextStep("wait until they are re-replicated ('picket admin repair status'), or use --force"));
}

Result<bool> DiskService::IsNeeded(ServerId server, ChunkId chunk, std::string* path) const {
  auto owner = view_.OwnerOf(chunk);
  if (!owner) return Fail(owner.error());
  if (!*owner || (*owner)->record.inode() == 0) return false;
  const auto& [id, record] = **owner;
  const InodeId inode(record.inode());
  // Whatever else the server has of a coded chunk may be on the same disk.
  std::vector<JudgedReplica> replicas = view_.Replicas(id, &record);
  const bool has = std::ranges::any_of(replicas, [&](const JudgedReplica& replica) {
    return replica.server == server && IsGood(replica.worth) && (replica.fragment ? replica.fragment : id) == chunk;
  });
  std::erase_if(replicas, [server](const JudgedReplica& replica) { return replica.server == server; });
  const Redundancy rest = JudgeRedundancy(record, replicas, [this](ServerId at) { return view_.AvailabilityOf(at); });
  const bool here = has && !rest.CanBeRead(&Redundancy::valid);
  if (here && path != nullptr) {
    auto name = names_.PathOf(inode);
    if (!name) return Fail(name.error());
    *path = *name ? (*name)->ToString() : "a deleted or unfinished file";
  }
  return here;
}

// ---- the watch -------------------------------------------------------------------------------------

void DiskService::AddTasks(TaskRunner* tasks) {
  ask_all_at_ = env_.Now() + kWatchEvery;
  tasks->Add({.name = "the monitoring of disks",
              .effect = TaskEffect::kObserves,
              .interval = kLookEvery,
              .step = [this](const TaskContext&) { return Step(); }});
}

StepResult DiskService::Step() {
  const bool all = env_.Now() >= ask_all_at_;
  if (all) ask_all_at_ = env_.Now() + kWatchEvery;
  std::vector<Task<bool>> asks;
  for (const auto& [id, server] : servers_.all()) {
    if (IsGone(servers_, server)) {
      troubles_.erase(id);
      seen_.erase(id);
      continue;
    }
    if (server.space.disks() == proto::Space::DISKS_FAILED) {
      troubles_[id] = "has no working disk: " + server.space.disk_faults();
      seen_[id] = {true, troubles_[id]};
    }
    if (servers_.LivenessOf(server) != Liveness::kLive) continue;
    const std::pair<bool, std::string> now(server.space.free_bytes() == 0, server.space.disk_faults());
    const bool changed = std::exchange(seen_[id], now) != now;
    if (all || changed) asks.push_back(Watch(this, id));
  }
  (void)co_await WhenAll(&env_, std::move(asks));
  co_return NextStep::Idle();
}

Task<bool> DiskService::Watch(DiskService* self, ServerId server) {
  proto::ManageDisksRequest order;
  order.set_brief(true);
  auto answer = co_await self->Send(server, std::move(order), kWatchTimeout);
  if (!answer) {
    self->seen_.erase(server);  // so that one with a fault is asked again soon
    co_return false;
  }
  std::string failed;
  std::string no_room;
  for (const auto& disk : answer->disks()) {
    if (disk.state() == "failed") {
      failed += (failed.empty() ? "" : ", ") + disk.path();
    } else if (disk.state() != "serving") {
      no_room += (no_room.empty() ? "" : ", ") + disk.path() + ": " + disk.reason();
    }
  }
  if (Server* row = self->servers_.Find(server)) {
    row->no_room = no_room;
    row->unwritable = std::ranges::none_of(
        answer->disks(), [](const auto& disk) { return disk.state() == "serving" || disk.state() == "full"; });
  }
  std::string trouble = failed.empty() ? "" : "has lost " + failed;
  if (!no_room.empty()) trouble += (trouble.empty() ? "" : " and ") + ("takes no new replicas in " + no_room);
  self->troubles_.erase(server);
  if (!trouble.empty()) self->troubles_[server] = std::move(trouble);
  co_return true;
}

std::string DiskService::Describe() const {
  std::string out;
  size_t named = 0;
  for (const auto& [server, trouble] : troubles_) {
    if (named++ == kMaxNamed) return out + "; and more";
    out += (out.empty() ? "" : "; ") + ("chunkserver " + ToString(server)) + " " + trouble +
           ", see 'picket disk ls " + ToString(server) + "'";
  }
  return out;
}

}  // namespace picket
