// Each client mounts one directory. Its program locks one of a few files, compares it with a model, changes it at
// random and gives the lock up. A program may be paused or killed at any point, and then another takes the lock over.
//
// The successor must find everything that was committed, and may find any later bytes of the earlier holder. What it
// finds becomes the model, so a byte that arrives later fails the next comparison. Snapshots of committed files must
// keep them.
#include <fmt/format.h>

#include <array>
#include <map>

#include "tests/sim/checkers/pattern.h"
#include "tests/sim/workloads/mounted_host.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

class Mounts final : public Workload {
 public:
  explicit Mounts(const Surroundings& s) : in_(s), rng_(s.world->Stream("mounts")) {}

  Task<> Work(Env* env, FileSystem* fs, size_t client) override;
  void ProcessEnded(size_t client) override { hosts_.erase(client); }
  Task<> Verify(Env* env, FileSystem* fs) override;
  std::string Summary() const override {
    return fmt::format("mount-turns={} mount-changes={} mount-takeovers={} mount-fenced={} mount-snapshots={}", turns_,
                       changes_, takeovers_, fenced_, snapshots_.size());
  }

 private:
  using File = MountedHost::File;
  static constexpr std::string_view kDirectory = "/mounted";
  static constexpr uint64_t kMaxTurns = 120;
  static constexpr size_t kMaxSnapshots = 4;
  static constexpr uint64_t kChunkBytes = 1 << 20;

  // One program's time as the holder of a lock.
  struct Turn {
    bool over = false;                    // another program has the lock
    std::optional<std::string> promised;  // by a commit that returned after that
    std::optional<std::string> found;     // by the successor
  };
  struct Model {
    std::string name;
    std::vector<std::string> states = {""};  // the committed content, and each later one that was attempted
    std::vector<std::shared_ptr<Turn>> unjudged = {};
  };

  Task<> TakeTurn(Env* env, FileSystem* fs, MountedHost* host, Model* model);
  Task<Status> HoldLock(Env* env, FileSystem* fs, MountedHost* host, File file, Model* model,
                        std::shared_ptr<Turn> turn);
  Task<Status> Change(MountedHost* host, File file, Model* model);
  Task<> TakeSnapshot(FileSystem* fs, Model* model, std::shared_ptr<Turn> turn);
  Task<> ReadSnapshot(MountedHost* host);
  void Adopt(Model* model, const std::string& found);
  void Committed(Model* model, Turn* turn, const std::string& content);
  void Expect(const Status& outcome);

  const Surroundings in_;
  Rng rng_;
  std::array<Model, 2> models_ = {Model{"a"}, Model{"b"}};
  std::map<size_t, std::unique_ptr<MountedHost>> hosts_;
  std::vector<std::pair<std::string, std::string>> snapshots_;  // path and content
  uint32_t last_pid_ = 0;
  uint64_t snapshot_names_ = 0;
  uint64_t turns_ = 0;
  uint64_t changes_ = 0;
  uint64_t takeovers_ = 0;
  uint64_t fenced_ = 0;
};

Task<> Mounts::Work(Env* env, FileSystem* fs, size_t client) {
  const mount::Options options{.root = std::string(kDirectory),
                               .mount_id = rng_.Chance(0.7) ? fmt::format("mount-{}", client) : "",
                               .soft_limit_ms = 4'000,
                               .hard_limit_ms = 30'000,
                               .max_buffered_bytes = rng_.Chance(0.3) ? 100'000U : 1U << 28};
  proto::SetAttributesRequest small_chunks;
  small_chunks.set_path(options.root);
  small_chunks.set_chunk_size(kChunkBytes);
  MountedHost* host = nullptr;
  while (!stopping() && host == nullptr) {
    const auto made = co_await fs->Mkdir(options.root, true, 0755);
    if (made && co_await fs->SetAttributes(small_chunks)) {
      host = (hosts_[client] = std::make_unique<MountedHost>(*env, *fs, options)).get();
      if (!co_await host->mount().Start()) host = nullptr;
    }
    co_await env->Sleep(100ms);
  }
  if (host == nullptr) co_return;
  while (!stopping() && turns_ < kMaxTurns) {
    co_await TakeTurn(env, fs, host, &models_[rng_.Below(models_.size())]);
    if (!snapshots_.empty() && rng_.Chance(0.15)) co_await ReadSnapshot(host);
    co_await env->Sleep(std::chrono::milliseconds(rng_.Below(700)));
  }
  const mount::Counters left = host->mount().counters();
  if (left.handles + left.locked_files + left.write_sessions + left.buffered_bytes != 0) {
    in_.world->Fail("mount-leak", "a mount without open files still holds something");
  }
  co_await host->mount().Stop(10min);
}

// Faults may fence a program, or leave a session in its way. They must cause no other error.
void Mounts::Expect(const Status& outcome) {
  if (outcome) return;
  const Error& error = outcome.error();
  if (IsFenced(error.code)) {
    ++fenced_;
  } else if (mount::RefusalOf(error) != static_cast<int>(std::errc::device_or_resource_busy)) {
    in_.world->Fail("mount-error", error.ToString());
  }
}

Task<> Mounts::TakeTurn(Env* env, FileSystem* fs, MountedHost* host, Model* model) {
  const auto file = co_await host->Open({.pid = ++last_pid_}, model->name, {.read = true, .write = true}, 0644);
  if (!file) co_return Expect(Fail(file.error()));
  const auto turn = std::make_shared<Turn>();
  Status outcome = co_await host->Lock(*file, MountedHost::LockType::kExclusive, /*wait=*/true);
  if (outcome) outcome = co_await HoldLock(env, fs, host, *file, model, turn);
  Expect(outcome);
  const bool commits = outcome && !turn->over;
  const std::string content = model->states.back();
  const bool unlocks = commits && rng_.Chance(0.5);
  auto end = unlocks ? host->Lock(*file, MountedHost::LockType::kUnlock) : host->Close(*file);
  const Status ended = co_await std::move(end);
  Expect(ended);
  if (commits && ended) Committed(model, turn.get(), content);
  if (unlocks) Expect(co_await host->Close(*file));
}

Task<Status> Mounts::HoldLock(Env* env, FileSystem* fs, MountedHost* host, File file, Model* model,
                              std::shared_ptr<Turn> turn) {
  // A read returns only while the lock is known to be held, so turns begin in the order of their locks.
  PICKET_CO_TRY(co_await host->mount().Read(file.caller, file.opened.handle, 0, 0));
  ++turns_;
  for (const auto& earlier : model->unjudged) earlier->over = true;
  model->unjudged.push_back(turn);
  const auto found = co_await host->Read(file, 0, UINT32_MAX);
  if (!found) co_return Fail(found.error());
  if (turn->over) co_return Status();
  Adopt(model, *found);
  model->unjudged = {turn};

  for (uint64_t steps = rng_.Range(1, 8); steps > 0 && !stopping() && !turn->over; --steps) {
    const std::string content = model->states.back();
    const uint64_t kind = rng_.Below(10);
    if (kind < 6) {
      PICKET_CO_TRY(co_await Change(host, file, model));
    } else if (kind < 8) {
      // Past the model's page cache, so that the mount's own buffers are read.
      const uint64_t offset = rng_.Below(content.size() + 1);
      const uint64_t size = rng_.Range(1, 300'000);
      const auto pieces = co_await host->mount().Read(file.caller, file.opened.handle, offset, size);
      if (!pieces) co_return Fail(pieces.error());
      std::string bytes;
      for (const Buffer& piece : *pieces) bytes += piece.view();
      PICKET_CO_TRY(co_await host->Fsync(file));  // a node that has died shows only what was stored
      if (bytes != content.substr(offset, size)) {
        in_.world->Fail("mount-own-writes", fmt::format("{}: {} bytes at {} differ", model->name, size, offset));
      }
      Committed(model, turn.get(), content);
    } else if (kind < 9) {
      PICKET_CO_TRY(co_await host->Fsync(file));
      Committed(model, turn.get(), content);
      if (snapshots_.size() < kMaxSnapshots && !turn->over) co_await TakeSnapshot(fs, model, turn);
    } else {
      co_await env->Sleep(std::chrono::milliseconds(rng_.Below(2500)));
    }
  }
  if (turn->over && co_await host->Write(file, 0, "late")) {
    in_.world->Fail("mount-late-write", model->name + ": a write succeeded after its lock was taken over");
  }
  co_return Status();
}

Task<Status> Mounts::Change(MountedHost* host, File file, Model* model) {
  std::string content = model->states.back();
  const uint64_t reach =
      rng_.Chance(0.25) ? 5 * kChunkBytes / 2 : std::min<uint64_t>(content.size() + 20'000, 2 * kChunkBytes);
  const uint64_t offset = rng_.Chance(0.3) ? std::min<uint64_t>(content.size(), 2 * kChunkBytes) : rng_.Below(reach);
  ++changes_;
  if (rng_.Chance(0.25)) {
    content.resize(rng_.Chance(0.4) ? 0 : offset);
    model->states.push_back(content);
    co_return co_await host->Truncate(file, content.size());
  }
  const uint64_t size = rng_.Range(1, rng_.Chance(0.3) ? kChunkBytes : 10'000);
  const std::string bytes(PatternBuffer(changes_, 0, size).view());
  content.resize(std::max<uint64_t>(content.size(), offset + size));
  model->states.push_back(std::move(content.replace(offset, size, bytes)));
  co_return co_await host->Write(file, offset, bytes);
}

void Mounts::Committed(Model* model, Turn* turn, const std::string& content) {
  if (!turn->over) {
    model->states = {content};
  } else if (turn->found && *turn->found != content) {
    in_.world->Fail("mount-commit-lost", model->name + ": a commit succeeded that the next holder had not seen");
  } else {
    turn->promised = content;
  }
}

void Mounts::Adopt(Model* model, const std::string& found) {
  const std::vector<std::string>& states = model->states;
  if (std::ranges::find(states, found) == states.end()) {
    const auto [shortest, longest] = std::ranges::minmax_element(states, {}, &std::string::size);
    bool explained = shortest->size() <= found.size() && found.size() <= longest->size();
    size_t at = 0;
    for (; explained && at < found.size(); ++at) {
      explained = at >= shortest->size() && found[at] == '\0';
      for (const std::string& state : states) explained = explained || (at < state.size() && state[at] == found[at]);
    }
    if (!explained) {
      in_.world->Fail("mount-content",
                      fmt::format("{} has {} bytes, and from byte {} on none of {} states explains them", model->name,
                                  found.size(), at, states.size()));
    }
  }
  if (states.size() > 1) ++takeovers_;
  for (const auto& turn : model->unjudged) {
    if (!turn->over) continue;
    turn->found = found;
    if (turn->promised && *turn->promised != found)
      in_.world->Fail("mount-commit-lost", model->name + " lost a commit");
  }
  model->states = {found};
}

Task<> Mounts::TakeSnapshot(FileSystem* fs, Model* model, std::shared_ptr<Turn> turn) {
  proto::SnapshotRequest request;
  request.set_action(proto::SnapshotRequest::CREATE);
  request.set_path(std::string(kDirectory));
  request.set_name(fmt::format("s{}", snapshot_names_++));
  std::string content = model->states.back();
  if (!co_await fs->Snapshot(request)) co_return;
  if (turn->over) co_return;
  snapshots_.emplace_back(fmt::format(".snapshot/{}/{}", request.name(), model->name), std::move(content));
}

Task<> Mounts::ReadSnapshot(MountedHost* host) {
  const auto [path, content] = snapshots_[rng_.Below(snapshots_.size())];
  const auto found = co_await host->ReadFile({.pid = ++last_pid_}, path);
  if (!found) co_return in_.world->Fail("mount-error", path + ": " + found.error().ToString());
  if (*found != content) in_.world->Fail("mount-snapshot", path + " differs from what was committed before it");
}

Task<> Mounts::Verify(Env*, FileSystem* fs) {
  for (Model& model : models_) {
    for (const auto& turn : model.unjudged) turn->over = true;
    const std::string path = fmt::format("{}/{}", kDirectory, model.name);
    (void)co_await fs->RecoverLease(path, /*wait=*/true);  // of a mount that was killed
    const auto found = co_await fs->ReadFile(path, UINT32_MAX);
    if (!found && found.error().code != Code::kNotFound)
      co_return in_.world->Fail("mount-error", found.error().ToString());
    Adopt(&model, found ? std::string(found->view()) : "");
  }
}

}  // namespace

std::unique_ptr<Workload> MakeMounts(const Surroundings& surroundings) {
  return std::make_unique<Mounts>(surroundings);
}

}  // namespace picket::sim
