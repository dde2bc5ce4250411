// ClosingPrograms run on the mounts of a volume, or on ordinary mounts of one directory. The rules are the same for
// both, and FileHistory judges each file:
//
//   * in snapshots, which are taken between two calls of a program and beside the calls of others;
//   * after a takeover of the volume, or of the open files of ordinary mounts;
//   * when the faults are over, along with some of the snapshots.
//
// The files are read past every mount. Faults may fence a program, and must cause no other error (`mount-error`).
#include <fmt/format.h>

#include <deque>
#include <list>
#include <map>

#include "client/core/volumes.h"
#include "common/base/volume_paths.h"
#include "tests/sim/workloads/closing_program.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

class Closes final : public Workload {
 public:
  enum class Place : uint8_t { kVolume, kDirectory };

  Closes(const Surroundings& s, Place place)
      : world_(*s.world),
        on_volume_(place == Place::kVolume),
        label_(on_volume_ ? "volume-closes" : "mount-closes"),
        root_(on_volume_ ? VolumeDataPath(label_) : "/" + label_),
        rng_(s.world->Stream(label_)) {}

  Task<> Work(Env* env, FileSystem* fs, size_t client) override;
  void ProcessEnded(size_t client) override { hosts_.erase(client); }
  Task<> Verify(Env* env, FileSystem* fs) override;
  std::string Summary() const override {
    return fmt::format("{0}={1} {0}-fenced={2} {0}-snapshots={3} {0}-judged={4}", label_, closes_, fenced_, snapshots_,
                       judged_);
  }

 private:
  static constexpr uint64_t kMaxPrograms = 60;
  static constexpr size_t kMaxMounts = 10;   // of one process
  static constexpr size_t kClosedFiles = 3;  // among which a program chooses
  static constexpr uint64_t kMaxSnapshots = 30;
  static constexpr size_t kKeptSnapshots = 3;

  struct Snapshot {
    std::string name;
    FileHistory::Look taken;
  };

  Task<Status> Prepare(FileSystem* fs);
  Task<> UseMount(Env* env, FileSystem* fs, size_t client);
  Task<Status> RunProgram(Env* env, FileSystem* fs, MountedHost* host);
  Task<> ExpectFenced(MountedHost* host, Error error);
  ClosingFile* ChooseFile();
  Task<Status> TakeOver(FileSystem* fs);
  Task<> TakeSnapshot(FileSystem* fs);
  Task<Status> Look(FileSystem* fs, std::optional<Snapshot> snapshot);
  void ExpectReadable(const Status& looked);
  proto::VolumeRequest RequestTo(proto::VolumeRequest::Action action) const;
  bool Goes() const { return !stopping() && programs_ < kMaxPrograms; }

  World& world_;
  const bool on_volume_;
  const std::string label_;
  const std::string root_;
  Rng rng_;
  std::map<size_t, std::list<MountedHost>> hosts_;  // a mount must outlive its process's tasks
  std::deque<ClosingFile> files_;
  std::vector<Snapshot> kept_;
  uint32_t programs_ = 0;
  uint64_t mounts_ = 0;
  uint64_t snapshots_ = 0;
  uint64_t closes_ = 0;
  uint64_t fenced_ = 0;
  uint64_t judged_ = 0;
};

proto::VolumeRequest Closes::RequestTo(proto::VolumeRequest::Action action) const {
  proto::VolumeRequest request;
  request.set_action(action);
  request.set_name(label_);
  return request;
}

Task<Status> Closes::Prepare(FileSystem* fs) {
  proto::SetAttributesRequest small_chunks;
  small_chunks.set_path(on_volume_ ? std::string(kVolumesPath) : root_);
  small_chunks.set_chunk_size(ClosingProgram::kChunkBytes);
  PICKET_CO_TRY(co_await fs->Mkdir(small_chunks.path(), true, 0755));
  PICKET_CO_TRY(co_await fs->SetAttributes(small_chunks));
  if (!on_volume_) co_return Status();
  proto::VolumeRequest create = RequestTo(proto::VolumeRequest::CREATE);
  create.set_size(1U << 30);
  const auto created = co_await volumes::Call(fs, create);
  if (!created && created.error().code != Code::kAlreadyExists) co_return Fail(created.error());
  co_return Status();
}

Task<> Closes::Work(Env* env, FileSystem* fs, size_t client) {
  while (Goes()) {
    if (co_await Prepare(fs)) break;
    co_await env->Sleep(500ms);
  }
  while (Goes() && hosts_[client].size() < kMaxMounts) {
    if (rng_.Chance(0.3)) std::ignore = co_await TakeOver(fs);
    co_await UseMount(env, fs, client);
    co_await env->Sleep(std::chrono::milliseconds(rng_.Below(2000)));
    if (rng_.Chance(0.5)) co_await TakeSnapshot(fs);
  }
}

Task<> Closes::UseMount(Env* env, FileSystem* fs, size_t client) {
  mount::Options options{.root = root_,
                         .mount_point = "/mnt",
                         .mount_id = "",
                         .soft_limit_ms = 3'000,
                         .max_buffered_bytes = rng_.Chance(0.3) ? 100'000U : 1U << 28};
  if (on_volume_) {
    const std::chrono::milliseconds wait(rng_.Below(8'000));
    options.volume = {.name = label_, .id = fmt::format("holder-{}", ++mounts_), .wait = wait};
  } else {
    options.hard_limit_ms = 30'000;
  }
  FileSystemOptions new_client = fs->options();
  new_client.id = {};
  MountedHost* const host = &hosts_[client].emplace_back(*env, FileSystem(*env, new_client), options);
  Status outcome = co_await host->mount().Start();
  if (outcome) ExpectReadable(co_await Look(fs, std::nullopt));
  for (uint64_t left = 3 + rng_.Below(12); left > 0 && outcome && Goes(); --left) {
    outcome = co_await RunProgram(env, fs, host);
    if (!outcome) co_await ExpectFenced(host, outcome.error());
    if (rng_.Chance(0.2)) co_await TakeSnapshot(fs);
    co_await env->Sleep(std::chrono::milliseconds(rng_.Below(on_volume_ ? 600 : 1500)));
  }
  std::ignore = co_await host->mount().Stop(10min);
}

ClosingFile* Closes::ChooseFile() {
  std::vector<ClosingFile*> closed;
  for (ClosingFile& file : files_) {
    if (file.state == ClosingFile::State::kClosed) closed.push_back(&file);
  }
  if (closed.size() >= kClosedFiles && rng_.Chance(0.9)) return closed[rng_.Below(closed.size())];
  return &files_.emplace_back(std::to_string(files_.size()));
}

Task<Status> Closes::RunProgram(Env* env, FileSystem* fs, MountedHost* host) {
  ClosingProgram program(world_, host, ChooseFile(), ++programs_, Rng(rng_.Next()));
  PICKET_CO_TRY(co_await program.Open());
  for (uint64_t steps = 1 + rng_.Below(7); steps > 0; --steps) {
    if (const Status stepped = co_await program.Step(); !stepped) {
      co_await program.Abandon();
      co_return stepped;
    }
    if (rng_.Chance(0.08)) co_await TakeSnapshot(fs);
    if (rng_.Chance(0.3)) co_await env->Sleep(std::chrono::milliseconds(rng_.Below(rng_.Chance(0.3) ? 1500 : 60)));
  }
  PICKET_CO_TRY(co_await program.Close());
  ++closes_;
  co_return Status();
}

// A former holder of the volume may also miss a name, because it answers from its caches.
Task<> Closes::ExpectFenced(MountedHost* host, Error error) {
  ++fenced_;
  if (IsFenced(error.code) || mount::RefusalOf(error) == static_cast<int>(std::errc::device_or_resource_busy))
    co_return;
  const auto holds = co_await host->mount().StatFileSystem({.pid = 1});
  if (holds || !on_volume_) world_.Fail("mount-error", label_ + ": " + error.ToString());
}

// Ends the volume's attachments, or the sessions in the directory, whether or not their mounts are alive.
Task<Status> Closes::TakeOver(FileSystem* fs) {
  if (on_volume_) {
    const auto got = co_await volumes::Call(fs, RequestTo(proto::VolumeRequest::GET));
    if (!got) co_return Fail(got.error());
    for (const auto& mount : got->volumes(0).mounts()) {
      proto::VolumeRequest revoke = RequestTo(proto::VolumeRequest::REVOKE);
      revoke.set_id(mount.id());
      PICKET_CO_TRY(co_await volumes::Call(fs, revoke));
    }
    co_return Status();
  }
  const auto page = co_await fs->List(root_, "", 0);
  if (!page) co_return Fail(page.error());
  for (const proto::FileStatus& row : page->entries()) {
    if (row.open()) PICKET_CO_TRY(co_await fs->RecoverLease(root_ + "/" + row.name(), /*wait=*/true));
  }
  co_return Status();
}

Task<> Closes::TakeSnapshot(FileSystem* fs) {
  if (snapshots_ >= kMaxSnapshots) co_return;
  proto::SnapshotRequest request;
  request.set_action(proto::SnapshotRequest::CREATE);
  request.set_path(root_);
  request.set_name(fmt::format("s{}", ++snapshots_));
  const Nanos begin = world_.now();
  if (!co_await fs->Snapshot(request)) co_return;
  const Snapshot snapshot{request.name(), {begin, world_.now()}};
  const bool keeps = kept_.size() < kKeptSnapshots && rng_.Chance(0.2);
  if (keeps) kept_.push_back(snapshot);
  ExpectReadable(co_await Look(fs, snapshot));
  request.set_action(proto::SnapshotRequest::REMOVE);
  if (!keeps) std::ignore = co_await fs->Snapshot(request);
}

// Judges the files of a snapshot, or those of the present that no mount is changing.
Task<Status> Closes::Look(FileSystem* fs, std::optional<Snapshot> snapshot) {
  const std::string directory = snapshot ? fmt::format("{}/.snapshot/{}", root_, snapshot->name) : root_;
  const Nanos begin = world_.now();
  std::map<std::string, proto::FileStatus> rows;  // by the file's ID
  const auto page = co_await fs->List(directory, "", 0);
  if (!page) co_return Fail(page.error());
  PICKET_CHECK(!page->more());
  const FileHistory::Look look = snapshot ? snapshot->taken : FileHistory::Look{begin, world_.now()};
  for (const proto::FileStatus& row : page->entries()) rows[row.name().substr(0, row.name().find('.'))] = row;
  for (size_t i = 0; i < files_.size(); ++i) {  // others add files meanwhile
    ClosingFile& file = files_[i];
    std::optional<StoredFile> found;
    if (rows.contains(file.id)) {
      const proto::FileStatus& row = rows.at(file.id);
      const std::string path = directory + "/" + row.name();
      if (!snapshot && row.open()) continue;
      const auto content = co_await fs->ReadFile(path, UINT32_MAX);
      if (!snapshot) {
        const auto after = co_await fs->Stat(path);
        if (!after || after->open() || after->mod_revision() != row.mod_revision()) continue;
      }
      if (!content) co_return Fail(content.error().code, path + ": " + content.error().message);
      found = {row.name(),
               row.mode(),
               row.owner(),
               row.group(),
               row.mtime_ns(),
               row.atime_ns(),
               std::string(content->view())};
    }
    ++judged_;
    if (const auto fault = file.history.Judge(look, found ? &*found : nullptr)) {
      world_.Fail(fault->invariant, fmt::format("file {} in {}: {}", file.id, directory, fault->detail));
    }
  }
  co_return Status();
}

void Closes::ExpectReadable(const Status& looked) {
  if (!looked && !FaultsExplain(looked.error().code)) world_.Fail("closed-lost", looked.error().ToString());
}

Task<> Closes::Verify(Env*, FileSystem* fs) {
  if (files_.empty()) co_return;
  Status outcome = co_await TakeOver(fs);
  const uint64_t before = judged_;
  if (outcome) outcome = co_await Look(fs, std::nullopt);
  if (outcome && judged_ - before != files_.size()) outcome = Fail(Code::kConflict, "a file is still open");
  for (const Snapshot& snapshot : kept_) {
    if (outcome) outcome = co_await Look(fs, snapshot);
  }
  if (!outcome) world_.Fail("closed-lost", label_ + " after the faults: " + outcome.error().ToString());
}

}  // namespace

std::unique_ptr<Workload> MakeVolumeCloses(const Surroundings& surroundings) {
  return std::make_unique<Closes>(surroundings, Closes::Place::kVolume);
}

std::unique_ptr<Workload> MakeMountCloses(const Surroundings& surroundings) {
  return std::make_unique<Closes>(surroundings, Closes::Place::kDirectory);
}

}  // namespace picket::sim
