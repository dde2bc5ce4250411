// The clients contend for one volume, as `picket volume run` does or with a grant, and revoke each other's claims. Each
// holder runs a VolumeProgram, and may be paused, cut off or killed at any point.
//
// A new holder first reads the whole volume. It must find the last modes and all that its predecessor had closed or
// synced, and all that was accepted if that mount has stopped with its attachment (`synced-lost`). What it finds
// becomes its model, so a byte of a former holder that lands later fails the next comparison. In some runs only one
// client wants the volume, and must then never lose it (`volume-lost`).
#include <fmt/format.h>

#include <list>
#include <map>

#include "client/core/volumes.h"
#include "common/base/volume_paths.h"
#include "tests/sim/workloads/volume_program.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

using Request = proto::VolumeRequest;

Request RequestTo(Request::Action action, const std::string& id = "") {
  Request request;
  request.set_action(action);
  request.set_name(std::string(VolumeUnderTest::kName));
  request.set_id(id);
  return request;
}

// Ends every grant, and with `mounts` every attachment.
Task<Result<proto::VolumeInfo>> Revoke(FileSystem* fs, bool mounts) {
  const auto got = co_await volumes::Call(fs, RequestTo(Request::GET));
  if (!got) co_return Fail(got.error());
  std::set<std::string> ids;
  for (const auto& grant : got->volumes(0).grants()) ids.insert(grant.id());
  for (const auto& mount : got->volumes(0).mounts()) {
    if (mounts) ids.insert(mount.id());
  }
  for (const std::string& id : ids) PICKET_CO_TRY(co_await volumes::Call(fs, RequestTo(Request::REVOKE, id)));
  co_return got->volumes(0);
}

class Volumes final : public Workload {
 public:
  explicit Volumes(const Surroundings& s) : world_(*s.world), rng_(s.world->Stream("volumes")) {}

  Task<> Work(Env* env, FileSystem* fs, size_t client) override;
  void ProcessEnded(size_t client) override { hosts_.erase(client); }
  Task<> Verify(Env* env, FileSystem* fs) override;
  std::string Summary() const override {
    return fmt::format(
        "volume-holders={} volume-takeovers={} volume-steps={} volume-accepted={} volume-full={} volume-audits={} "
        "volume-snapshots={}",
        tenures_.size() - 1, takeovers_, volume_.steps, volume_.accepted, volume_.refused, volume_.audits,
        volume_.snapshots);
  }

 private:
  static constexpr uint64_t kMaxSteps = 300;  // of all holders
  static constexpr size_t kMaxMounts = 10;    // of one process

  Task<Status> Create(FileSystem* fs);
  Task<> ChangeSnapshot(FileSystem* fs, size_t client);
  Task<> Claim(Env* env, FileSystem* fs, size_t client);
  Task<> Hold(Env* env, FileSystem* fs, VolumeHost* host);
  Task<VolumeTenure*> Succeed(FileSystem* fs, VolumeHost* host);
  void CheckLeft(FoundFiles found);
  void ExpectRefusal(const Error& error);
  bool Goes() const { return !stopping() && volume_.steps < kMaxSteps; }

  World& world_;
  Rng rng_;
  const bool contended_ = rng_.Chance(0.8);
  VolumeUnderTest volume_{.world = &world_,
                          .size = rng_.Chance(0.6) ? (1U << 20) + rng_.Below(3 << 19) : 1U << 30,
                          .takes_snapshots = rng_.Chance(0.5)};
  std::map<size_t, std::list<VolumeHost>> hosts_;  // a mount must outlive its process's tasks
  std::list<VolumeTenure> tenures_{1};
  uint64_t claims_ = 0;
  uint64_t starts_ = 0;
  uint64_t latest_start_ = 0;  // of the last tenure
  uint64_t takeovers_ = 0;     // from a holder that had changes to sync
};

Task<Status> Volumes::Create(FileSystem* fs) {
  proto::SetAttributesRequest small_chunks;
  small_chunks.set_path(std::string(kVolumesPath));
  small_chunks.set_chunk_size(VolumeUnderTest::kChunkBytes);
  PICKET_CO_TRY(co_await fs->Mkdir(std::string(kVolumesPath), true, 0755));
  PICKET_CO_TRY(co_await fs->SetAttributes(small_chunks));
  Request create = RequestTo(Request::CREATE);
  create.set_size(volume_.size);
  const auto created = co_await volumes::Call(fs, create);
  if (!created && created.error().code != Code::kAlreadyExists) co_return Fail(created.error());
  co_return Status();
}

Task<> Volumes::Work(Env* env, FileSystem* fs, size_t client) {
  while (Goes()) {
    if (co_await Create(fs)) break;
    co_await env->Sleep(500ms);
  }
  while (Goes() && hosts_[client].size() < kMaxMounts) {
    if (volume_.takes_snapshots && rng_.Chance(0.6)) co_await ChangeSnapshot(fs, client);
    if (contended_ || client == 0) co_await Claim(env, fs, client);
    co_await env->Sleep(std::chrono::milliseconds(rng_.Below(3000)));
  }
}

Task<> Volumes::ChangeSnapshot(FileSystem* fs, size_t client) {
  proto::SnapshotRequest request;
  request.set_action(rng_.Chance(0.6) ? proto::SnapshotRequest::CREATE : proto::SnapshotRequest::REMOVE);
  request.set_path(VolumeDataPath(VolumeUnderTest::kName));
  request.set_name(fmt::format("s{}-{}", client, rng_.Below(2)));
  std::ignore = co_await fs->Snapshot(request);
}

void Volumes::ExpectRefusal(const Error& error) {
  const bool contested = error.detail == ErrorDetail::kVolumeHeld || error.detail == ErrorDetail::kNotGranted ||
                         error.code == Code::kOvertaken || IsFenced(error.code);
  if (!contested && !FaultsExplain(error.code) && error.code != Code::kSafeMode) {
    world_.Fail("mount-error", "a claim: " + error.ToString());
  }
}

Task<> Volumes::Claim(Env* env, FileSystem* fs, size_t client) {
  const bool granted = rng_.Chance(0.3);
  // With the same ID, a process replaces the one that was killed on its machine at once.
  const std::string id = fmt::format("holder-{}-{}", client, granted || rng_.Chance(0.5) ? 0 : ++claims_);
  if (!contended_ || rng_.Chance(0.35)) std::ignore = co_await Revoke(fs, /*mounts=*/rng_.Chance(0.4));
  if (granted) {
    Request grant = RequestTo(Request::GRANT, id);
    grant.set_host(fmt::format("host-{}", client));
    if (const auto given = co_await volumes::Call(fs, grant); !given) co_return ExpectRefusal(given.error());
  }
  const mount::VolumeClaim claim{.name = std::string(VolumeUnderTest::kName),
                                 .id = id,
                                 .granted = granted,
                                 .wait = std::chrono::milliseconds(rng_.Below(12'000))};
  const mount::Options options{.mount_point = "/mnt",
                               .mount_id = "",
                               .soft_limit_ms = 3'000,
                               .max_buffered_bytes = rng_.Chance(0.3) ? 300'000U : 1U << 28,
                               .volume = claim};
  VolumeHost* const host = &hosts_[client].emplace_back(*env, fs->options(), options);
  if (const Status started = co_await host->mount().Start()) {
    co_await Hold(env, fs, host);
  } else {
    ExpectRefusal(started.error());
    std::ignore = co_await host->mount().Stop(10min);
  }
  if (const auto& lost = host->mount().volume_lost(); lost && !contended_) world_.Fail("volume-lost", lost->message);
  if (granted && rng_.Chance(0.8)) std::ignore = co_await volumes::Call(fs, RequestTo(Request::REVOKE, id));
}

Task<> Volumes::Hold(Env* env, FileSystem* fs, VolumeHost* host) {
  VolumeTenure* const tenure = co_await Succeed(fs, host);
  if (tenure == nullptr) {
    std::ignore = co_await host->mount().Stop(10min);
    co_return;
  }
  VolumeProgram program(&volume_, tenure, host, fs, Rng(rng_.Next()));
  for (uint64_t steps = 10 + rng_.Below(100); steps > 0 && Goes() && !program.ended(); --steps) {
    co_await program.Step();
    if (rng_.Chance(0.5)) co_await env->Sleep(std::chrono::milliseconds(rng_.Below(rng_.Chance(0.1) ? 1500 : 60)));
  }
  co_await program.Finish();
}

// Null if the volume has passed on meanwhile, or cannot be read now.
Task<VolumeTenure*> Volumes::Succeed(FileSystem* fs, VolumeHost* host) {
  // Of two mounts that the master confirms below, the earlier holder has the lower number.
  const uint64_t start = ++starts_;
  auto found = co_await SurveyVolume(fs);
  const std::string subdirectory(VolumeUnderTest::kSubdirectory);
  auto entry = co_await host->Lookup(subdirectory);
  if (!entry && entry.error().code == Code::kNotFound) {
    entry = co_await host->mount().Mkdir({.pid = 1}, mount::kRootNode, subdirectory, {.mode = 0755});
    if (entry) host->Remember(*entry);
  }
  const auto confirmed = co_await host->mount().StatFileSystem({.pid = 1});
  if (host->mount().volume_lost() || start < latest_start_) co_return nullptr;
  if (!entry || !confirmed) {
    world_.Fail("mount-error", (entry ? confirmed.error() : entry.error()).ToString());
  } else if (!found && !FaultsExplain(found.error().code)) {
    world_.Fail("synced-lost", "a new holder cannot read the volume: " + found.error().ToString());
  }
  if (!found || world_.failed()) co_return nullptr;
  latest_start_ = start;
  VolumeModel model = VolumeModel::Of(*found);
  CheckLeft(std::move(*found));
  co_return &tenures_.emplace_back(std::move(model));
}

void Volumes::CheckLeft(FoundFiles found) {
  VolumeTenure& last = tenures_.back();
  if (const auto complaint = last.model.Complaint(found)) world_.Fail("synced-lost", *complaint);
  if (std::ranges::any_of(last.model.names, [](const auto& name) { return !name.second->synced(); })) ++takeovers_;
  last.left = std::move(found);
}

Task<> Volumes::Verify(Env*, FileSystem* fs) {
  auto volume = co_await Revoke(fs, /*mounts=*/true);
  if (!volume && volume.error().code == Code::kNotFound && tenures_.size() == 1) co_return;
  if (volume) volume = co_await Revoke(fs, /*mounts=*/true);
  if (!volume) co_return world_.Fail("mount-error", "the last revocation: " + volume.error().ToString());
  if (volume->mounts_size() + volume->grants_size() > 0) co_return world_.Fail("volume-held", "revoked, and held");
  if (volume->used() > volume_.size) {
    co_return world_.Fail("volume-room", fmt::format("{} of {} bytes are used", volume->used(), volume_.size));
  }
  auto found = co_await SurveyVolume(fs);
  if (!found) co_return world_.Fail("synced-lost", found.error().ToString());
  CheckLeft(std::move(*found));
}

}  // namespace

std::unique_ptr<Workload> MakeVolumes(const Surroundings& surroundings) {
  return std::make_unique<Volumes>(surroundings);
}

}  // namespace picket::sim
