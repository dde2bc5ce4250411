// Each client mounts one directory, whose quota fills and is moved about, and changes files of its own there. The plan
// of such a run also fills all disks at once, and the master's.
//
// The checker of I396: a file holds exactly the writes that were accepted, when it is read through its mount, when it
// has been renamed, and after the mount has stopped. Only the end of the mount's attachment excuses a loss, or a
// snapshot that fences it. A quota must not refuse to delete, to shrink or to overwrite.
#include <fmt/format.h>

#include <array>
#include <list>
#include <map>

#include "client/core/write/write_failure.h"
#include "tests/sim/checkers/pattern.h"
#include "tests/sim/workloads/mounted_host.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

class RoomWorkload final : public Workload {
 public:
  explicit RoomWorkload(const Surroundings& s) : in_(s), rng_(s.world->Stream("room")) {}

  Task<> Work(Env* env, FileSystem* fs, size_t client) override;
  void ProcessEnded(size_t client) override { hosts_.erase(client); }
  Task<> Verify(Env* env, FileSystem* fs) override;
  std::string Summary() const override {
    return fmt::format("room-accepted={} room-over-quota={} room-refused={} room-kept={} room-verified={}", accepted_,
                       over_quota_, refused_, kept_, verified_);
  }

 private:
  static constexpr std::string_view kDirectory = "/room";
  static constexpr uint64_t kChunkBytes = 1 << 20;
  static constexpr uint64_t kMaxFileBytes = 3 * kChunkBytes;
  static constexpr uint64_t kMaxSteps = 250;  // of one mount

  struct Model {
    std::string name;  // empty: there is no file
    std::string accepted;
    bool has_holes = false;
    std::optional<MountedHost::File> open;
  };
  // One process of a client.
  struct Program {
    Env* env = nullptr;
    FileSystem* fs = nullptr;
    MountedHost* host = nullptr;
    std::array<Model, 3> files = {};
    bool stored = false;  // its mount has stopped, and nothing excuses a loss
  };

  Task<bool> Mount(Program* p, size_t client);
  Task<> MoveQuota(FileSystem* fs);
  Task<> Step(Program* p, Model* file);
  Task<> Write(Program* p, Model* file);
  Task<> Truncate(Program* p, Model* file);
  Task<> Unlink(Program* p, Model* file);
  Task<> Rename(Program* p, Model* file);
  Task<> Compare(Program* p, Model* file);
  Task<> Close(Program* p, Model* file);
  bool Excused(const Program& p) const;
  // Whether the call succeeded. `needs_room`: a quota may refuse it.
  bool Judge(const Program& p, const Status& outcome, bool needs_room);
  void ExpectContent(const Model& file, std::string_view found, std::string_view where) const;
  std::string NewName() { return fmt::format("f{}", names_++); }
  static std::string PathOf(const Model& file) { return fmt::format("{}/{}", kDirectory, file.name); }

  const Surroundings in_;
  Rng rng_;
  const bool takes_snapshots_ = rng_.Chance(0.3);
  std::map<size_t, std::unique_ptr<MountedHost>> hosts_;
  std::list<Program> programs_;
  uint64_t names_ = 0;
  uint64_t accepted_ = 0;
  uint64_t over_quota_ = 0;
  uint64_t refused_ = 0;
  uint64_t kept_ = 0;  // steps during which a mount kept bytes that the cluster had refused
  uint64_t verified_ = 0;
};

Task<bool> RoomWorkload::Mount(Program* p, size_t client) {
  const mount::Options options{.root = std::string(kDirectory),
                               .mount_id = fmt::format("room-{}", client),
                               .soft_limit_ms = 100'000,
                               .hard_limit_ms = 200'000,
                               .max_buffered_bytes = rng_.Chance(0.3) ? 1'500'000U : 1U << 28};
  proto::SetAttributesRequest small_chunks;
  small_chunks.set_path(options.root);
  small_chunks.set_chunk_size(kChunkBytes);
  for (; !stopping(); co_await p->env->Sleep(200ms)) {
    if (!co_await p->fs->Mkdir(options.root, true, 0755)) continue;
    if (!co_await p->fs->SetAttributes(small_chunks)) continue;
    p->host = (hosts_[client] = std::make_unique<MountedHost>(*p->env, *p->fs, options)).get();
    if (co_await p->host->mount().Start()) co_return true;
  }
  co_return false;
}

Task<> RoomWorkload::Work(Env* env, FileSystem* fs, size_t client) {
  Program* const p = &programs_.emplace_back(env, fs);
  if (!co_await Mount(p, client)) co_return;
  mount::Mount& mounted = p->host->mount();
  for (uint64_t step = 0; step < kMaxSteps && !stopping() && !Excused(*p); ++step) {
    if (step == 0 || rng_.Chance(0.06)) co_await MoveQuota(fs);
    co_await Step(p, &p->files[rng_.Below(p->files.size())]);
    if (mounted.counters().refused_files > 0) ++kept_;
    co_await env->Sleep(std::chrono::milliseconds(rng_.Below(rng_.Chance(0.2) ? 1500 : 100)));
  }
  for (Model& file : p->files) co_await Close(p, &file);
  const std::vector<std::string> lost = co_await mounted.Stop(10min);
  p->stored = !Excused(*p);
  if (p->stored && (!lost.empty() || mounted.counters().bytes_discarded > 0)) {
    in_.world->Fail("accepted-lost", "a mount has discarded bytes: " + (lost.empty() ? "" : lost.front()));
  }
}

Task<> RoomWorkload::MoveQuota(FileSystem* fs) {
  const std::string directory(kDirectory);
  if (takes_snapshots_) {
    proto::SnapshotRequest request;
    request.set_action(rng_.Chance(0.5) ? proto::SnapshotRequest::CREATE : proto::SnapshotRequest::REMOVE);
    request.set_path(directory);
    request.set_name("s");
    std::ignore = co_await fs->Snapshot(request);
  }
  const auto quotas = co_await fs->ListQuotas(directory);
  const uint64_t used = quotas && !quotas->quotas().empty() ? quotas->quotas().rbegin()->bytes() : 0;
  const uint64_t limit = rng_.Chance(0.2) ? 1 + used / 2 : 1 + used + rng_.Below(5 * kMaxFileBytes);
  std::ignore = co_await fs->SetQuota(directory, {}, {.max = limit});
}

// A snapshot fences a writer whose chunk it cannot seal.
bool RoomWorkload::Excused(const Program& p) const {
  const mount::Counters counters = p.host->mount().counters();
  return counters.attachments_lost > 0 || (takes_snapshots_ && counters.nodes_fenced > 0);
}

bool RoomWorkload::Judge(const Program& p, const Status& outcome, bool needs_room) {
  if (outcome || Excused(p)) return outcome.has_value();
  const Error& error = outcome.error();
  const bool by_quota = error.code == Code::kQuotaExceeded;
  ++(by_quota ? over_quota_ : refused_);
  // The mount may learn only later that the snapshot has ended its session.
  if (!MayPass(error) && !(takes_snapshots_ && LosesSession(error.code))) {
    in_.world->Fail("mount-error", error.ToString());
  } else if (by_quota && !needs_room) {
    in_.world->Fail("quota-refuses", "a call that needs no room: " + error.ToString());
  }
  return false;
}

void RoomWorkload::ExpectContent(const Model& file, std::string_view found, std::string_view where) const {
  if (found == file.accepted) return;
  const auto at = std::ranges::mismatch(found, file.accepted).in1 - found.begin();
  in_.world->Fail("accepted-lost", fmt::format("{} has {} bytes {}, and {} were accepted; they differ from byte {} on",
                                               PathOf(file), found.size(), where, file.accepted.size(), at));
}

Task<> RoomWorkload::Step(Program* p, Model* file) {
  if (!file->open) {
    const std::string name = file->name.empty() ? NewName() : file->name;
    const auto opened = co_await p->host->Open({.pid = 1}, name, {.read = true, .write = true}, 0644);
    if (!Judge(*p, opened ? Status() : Fail(opened.error()), /*needs_room=*/false)) co_return;
    file->name = name;
    file->open = *opened;
  }
  const uint64_t kind = rng_.Below(100);
  if (kind < 55) co_return co_await Write(p, file);
  if (kind < 70) co_return co_await Compare(p, file);
  if (kind < 78) co_return co_await Truncate(p, file);
  if (kind < 86) co_return co_await Close(p, file);
  if (kind < 90) co_return co_await Rename(p, file);
  if (kind < 94) co_return co_await Unlink(p, file);
  const MountedHost::File open = file->open.value_or(MountedHost::File());
  Judge(*p, co_await p->host->Fsync(open), /*needs_room=*/false);
}

Task<> RoomWorkload::Write(Program* p, Model* file) {
  const MountedHost::File open = file->open.value_or(MountedHost::File());
  const uint64_t length = file->accepted.size();
  const uint64_t reach = rng_.Chance(0.15) ? kMaxFileBytes : length + 1;
  const uint64_t offset = std::min(rng_.Chance(0.5) ? length : rng_.Below(reach), kMaxFileBytes);
  const uint64_t size = rng_.Range(1, rng_.Chance(0.3) ? kChunkBytes : 20'000);
  const Buffer bytes = PatternBuffer(++names_, 0, size);
  const bool within = offset + size <= length;
  const bool mapped = within && rng_.Chance(0.2);
  const Status written =
      co_await p->host->mount().Write(open.caller, open.opened.handle, offset, bytes, {.from_cache = mapped});
  if (!Judge(*p, written, !mapped && (!within || file->has_holes || takes_snapshots_))) co_return;
  ++accepted_;
  file->has_holes = file->has_holes || offset > length;
  file->accepted.resize(std::max(length, offset + size));
  file->accepted.replace(offset, size, bytes.view());
}

// A master that stops taking changes may leave a truncation half done, so it is repeated.
Task<> RoomWorkload::Truncate(Program* p, Model* file) {
  const MountedHost::File open = file->open.value_or(MountedHost::File());
  const uint64_t before = file->accepted.size();
  const uint64_t length = rng_.Chance(0.3) ? 0 : rng_.Below(rng_.Chance(0.2) ? kMaxFileBytes : before + 1);
  for (bool first = true; !Excused(*p); first = false) {
    const Status cut = co_await p->host->Truncate(open, length);
    if (Judge(*p, cut, takes_snapshots_ && length > 0)) break;
    if (cut.error().code == Code::kQuotaExceeded && first) co_return;
    if (cut.error().code == Code::kQuotaExceeded) co_await MoveQuota(p->fs);
    co_await p->env->Sleep(1s);
  }
  file->has_holes = length > before || (file->has_holes && length > 0);
  file->accepted.resize(length);
}

Task<> RoomWorkload::Unlink(Program* p, Model* file) {
  if (rng_.Chance(0.5)) co_await Close(p, file);
  if (!Judge(*p, co_await p->host->Unlink({.pid = 1}, file->name), /*needs_room=*/false)) co_return;
  co_await Close(p, file);
  *file = Model();
}

Task<> RoomWorkload::Rename(Program* p, Model* file) {
  const std::string name = NewName();
  if (!Judge(*p, co_await p->host->Rename({.pid = 1}, file->name, name), /*needs_room=*/false)) co_return;
  file->name = name;
  const auto found = co_await p->fs->ReadFile(PathOf(*file), UINT32_MAX);
  if (found && !Excused(*p)) ExpectContent(*file, found->view(), "after its rename");
}

Task<> RoomWorkload::Compare(Program* p, Model* file) {
  const MountedHost::File open = file->open.value_or(MountedHost::File());
  const auto pieces = co_await p->host->mount().Read(open.caller, open.opened.handle, 0, 2 * kMaxFileBytes);
  if (Excused(*p)) co_return;
  if (!pieces) co_return in_.world->Fail("mount-error", "a read fails: " + pieces.error().ToString());
  std::string found;
  for (const Buffer& piece : *pieces) found += piece.view();
  ExpectContent(*file, found, "on its mount");
}

Task<> RoomWorkload::Close(Program* p, Model* file) {
  if (const auto open = std::exchange(file->open, std::nullopt)) {
    Judge(*p, co_await p->host->Close(*open), /*needs_room=*/false);
  }
}

Task<> RoomWorkload::Verify(Env*, FileSystem* fs) {
  for (const Program& program : programs_) {
    for (const Model& file : program.files) {
      if (!program.stored || file.name.empty()) continue;
      const auto found = co_await fs->ReadFile(PathOf(file), UINT32_MAX);
      if (!found) co_return in_.world->Fail("accepted-lost", found.error().ToString());
      ExpectContent(file, found->view(), "in the end");
      ++verified_;
    }
  }
}

}  // namespace

std::unique_ptr<Workload> MakeRoom(const Surroundings& surroundings) {
  return std::make_unique<RoomWorkload>(surroundings);
}

}  // namespace picket::sim
