// The released program's use of the calls that administer a cluster without security.
#include <picket/buckets.h>
#include <picket/client.h>
#include <picket/cluster_status.h>
#include <picket/machines.h>
#include <picket/masters.h>
#include <picket/mirrors.h>
#include <picket/mounts.h>
#include <picket/protection.h>
#include <picket/salvage.h>
#include <picket/user_load.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "tests/compat/released_program.h"

using namespace picket::client;

namespace {

void Servers(Client& client) {
  const ClusterInfo cluster = Ok(client.Report());
  Expect(cluster.servers.size() == 3);
  const std::string server = cluster.servers[0].id;
  const ChunkInfo chunk = Ok(client.Chunks("/d/joined")).at(0);
  Expect(chunk.sealed && Ok(client.DescribeChunk(chunk.id)).path == "/d/joined");
  const FsckPage page =
      Ok(client.Fsck("/d/joined", {.all_files = true, .open_files = false, .all_chunks = true, .gone = {}}, ""));
  Expect(HealthName(page.files.at(0).health) == "healthy");
  Expect(Ok(client.FindSetAside({chunk.id})).replicas.empty());
  Fails(client.GiveUp("/d/joined", page.files.at(0).inode, chunk.id, {}), ErrorKind::kConflict);
  Expect(Ok(client.Explain("/d/joined")).kind == "file");
  Expect(!Ok(client.Repair()).state.empty() && Ok(client.SafeMode()).mode == "off");
  Expect(Ok(client.SetDuty(server, ServerAction::kMaintain, 60'000)).duty == "maintenance");
  Expect(Ok(client.Duties()).size() == 1);
  Expect(Ok(client.SetDuty(server, ServerAction::kRecommission)).duty == "in service");
  Expect(Ok(client.Balance(BalanceAction::kPlan, 0.5, 0)).servers.size() == 3);
  Ok(client.ListQuarantine(server));
  Ok(client.PurgeQuarantine(server, {}, false));
  const auto restored = client.RestoreQuarantine(server, {"no-such-replica"});
  Expect(!restored || !restored->at(0).refused.empty());
  Expect(!Ok(client.Adopt(false, true, {})).history_lost);
  Expect(Ok(client.Scrub(server, false)).size() == 1);
  Expect(Ok(client.Disks(server, DiskAction::kList, "", false)).at(0).state == "serving");
}

void Coding(Client& client) {
  Ok(client.Mkdir("/cold", false));
  const CodingPolicy policy{.code = "rs-2-1", .after_ms = 0, .share_hosts = false, .ignore_racks = false};
  Expect(Ok(client.SetCoding("/cold", policy)).warning.empty());
  const std::string content(4 << 20, 'c');
  Ok(client.WriteFile("/cold/file", content));
  const CodingInfo info = Ok(client.GetCoding("/cold/file"));
  Expect(info.policy && info.policy->code == "rs-2-1" && info.directory == "/cold");
  ChunkInfo chunk;
  for (int attempt = 0; attempt < 1200 && !(chunk = Ok(client.Chunks("/cold/file")).at(0)).coding; ++attempt) {
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  Expect(chunk.coding.has_value(), "/cold/file was not converted");
  Expect(chunk.coding->code == "rs-2-1" && chunk.coding->data == 2 && chunk.coding->parity == 1);
  Expect(std::ranges::any_of(chunk.replicas, [&](const ReplicaInfo& replica) {
    return replica.readable && replica.fragment == chunk.coding->fragments.at(2).id;
  }));
  Expect(Ok(client.ReadFile("/cold/file")) == content);

  const Summary summary = Ok(client.Summarize("/cold"));
  Expect(summary.code == "rs-2-1" && summary.coded.chunks == 1 && summary.coded.bytes == content.size());
  Expect(summary.disk_bytes() == summary.coded.fragment_bytes);
  Expect(summary.coded.saved_bytes() == summary.coded.replicated_bytes - summary.disk_bytes());
  const FsckTotals totals = Ok(client.Fsck("/cold")).totals;
  CodingProgress progress;
  progress.Add(totals.coding);
  Expect(totals.fragments == 3 && progress.coded.chunks == 1 && CodingProgress{}.finished());
  Expect(!Ok(client.Repair()).conversion.state.empty());
  Expect(!Ok(client.SetCoding("/cold", std::nullopt)).policy);
}

void StatusAndMasters(Client& client, const Options& options) {
  const ClusterStatus status = Ok(GetClusterStatus(options));
  Expect(status.verdict != "critical" && status.active_master == client.master(), status.verdict);
  Expect(std::ranges::count(status.checks, "gateways", &ClusterCheck::name) == 1);
  Expect(Ok(ListMasters(options)).masters.at(0).role == "active");
  Fails(Failover(options, ""), ErrorKind::kUnsupported);
  Expect(Ok(client.SafeClock(ClockAction::kShow)).hosts > 0);
  Ok(client.SafeClock(ClockAction::kForceAccept));
  Expect(Ok(client.Gateways()).empty());
  Fails(ForgetGateway(options, "127.0.0.1:8020"), ErrorKind::kNotFound);
  Expect(Ok(ListMounts(options)).empty());
  Fails(DetachMount(options, 1), ErrorKind::kNotFound);
}

void Schedules(Client& client, const Options& options) {
  Ok(client.WriteFile("/protected/file", "text", {.parents = true}));
  Ok(SetSnapshotSchedule(options, "/protected", SnapshotSchedule{.every_ms = 3'600'000, .keep = 2}));
  Expect(Ok(ListSnapshotSchedules(options, "/")).at(0).path == "/protected");
  Ok(SetSnapshotSchedule(options, "/protected", std::nullopt));
  Ok(client.TakeSnapshot("/protected", "before"));
  Ok(client.SetTimes("/protected/file", 1000));
  Expect(Ok(ExactSnapshotDiff(options, "/protected", "before", "", false)).at(0).path == "file");
  Fails(GetRestoreReport(options), ErrorKind::kNotFound);
}

void NamedSchedulesAndMirrors(Client& client, const Options& options) {
  Ok(ChangeSnapshotSchedule(options, "/files", "hourly", SnapshotSchedule{.every_ms = 3'600'000, .keep = 2}, true));
  Expect(Ok(ListSnapshotSchedules(options, "/")).at(0).name == "hourly");
  const ScheduleChange ended = Ok(ChangeSnapshotSchedule(options, "/files", "hourly", std::nullopt));
  Expect(ended.former.value_or(SnapshotSchedule()).keep == 2);

  Ok(client.WriteFile("/copy/file", "consent", {.parents = true}));
  const std::string state = Ok(client.GetObjectState("/files/file"));
  Ok(client.SetObjectState("/copy/file", state));
  Expect(!state.empty() && Ok(client.GetObjectState("/copy")).empty());

  const MirrorEnd end{.path = "/copy",
                      .is_source = false,
                      .peer = "/files",
                      .pair = "pair",
                      .lock = "/lock",
                      .max_lag_ms = 3'600'000,
                      .failure = ""};
  for (const MirrorEvent event : {MirrorEvent::kBegun, MirrorEvent::kFailed, MirrorEvent::kSucceeded,
                                  MirrorEvent::kDemoted, MirrorEvent::kPromoted}) {
    Ok(client.ReportMirror(event, end, 10));
  }
  Expect(Ok(client.ListMirrors("/")).at(0).promoted);
  Ok(client.ReportMirror(MirrorEvent::kForgotten, {.path = "/copy"}));
  Expect(Ok(client.ListMirrors("/")).empty());
}

void Salvage(Client& client, const Options& options) {
  std::string read;
  const auto take = [&read](std::string_view bytes) -> Result<> {
    read += bytes;
    return {};
  };
  Expect(Ok(SalvageFile(options, Ok(client.Stat("/stream")), take)).empty() && read == "content");
  const uint64_t chunk = Ok(client.Chunks("/stream")).at(0).id;
  Expect(!Ok(ChunkNeedsMending(options, chunk)) && !Ok(RecoverDamagedChunk(options, chunk)));
  Ok(MendChunk(options, chunk, Ok(client.Chunks("/result")).at(0).id));  // leaves an intact chunk as it is
  Expect(Ok(client.ReadFile("/stream")) == "content");
  const auto missing = client.ReadFile("/none");
  Expect(!missing && !IsDataLoss(missing.error()));
}

void LimitsAndBuckets(const Options& options) {
  Ok(SetUserLimit(options, {.user = "ann", .weight = 2, .requests = 100, .disk_percent = 50, .streams = 8}));
  const TopUsers top = Ok(GetTopUsers(options));
  Expect(top.all_users && top.limits.at(0).user == "ann" && top.limits.at(0).streams == 8U);
  Expect(Ok(CreateBucket(options, "/photos", "ann")).mode == 0700);
  const std::vector<BucketInfo> buckets = Ok(ListBuckets(options, "/"));
  const auto bucket = std::ranges::find(buckets, "photos", &BucketInfo::name);
  Expect(bucket != buckets.end() && bucket->owner == "ann" && !bucket->public_reading);
}

void Volumes(Client& client) {
  const Volume made = Ok(client.CreateVolume("db", {.size = 1 << 20, .shared = false, .replication = 1}));
  Expect(made.path == "/volumes/db/data" && Ok(client.ResizeVolume("db", 2 << 20)).size == 2 << 20);
  Expect(Ok(client.GrantVolume("db", "node", "grant")).grants.at(0).host == "node");
  Fails(client.RemoveVolume("db"), ErrorKind::kLeaseHeld);
  Ok(client.RevokeVolume("db", "grant"));
  Ok(client.TakeSnapshot(made.path, "monday"));
  Ok(client.CloneVolume("db", "test", {.snapshot = "monday", .size = 3 << 20, .shared = true}));
  Expect(Ok(client.GetVolume("test")).shared && Ok(client.ListVolumes("")).volumes.size() == 2);
  Expect(Ok(client.RemoveVolume("db")).value_or(Volume()).state == VolumeState::kRemoved);
}

}  // namespace

void Administer(Client& client, const Options& options) {
  Servers(client);
  Coding(client);
  StatusAndMasters(client, options);
  Schedules(client, options);
  NamedSchedulesAndMirrors(client, options);
  Salvage(client, options);
  LimitsAndBuckets(options);
  Volumes(client);
}
