// Jobs take turns with the locks of three guarded trees, and go on after they have lost them. Other clients have no
// lock, a shared one or the wrong one. All of them make every kind of change everywhere, while one guard is set and
// cleared again and again. This file checks what the clients see, and checkers/guard_checker.h what the master stages.
//
//   guard-bypassed        a change succeeded in a guarded tree without its lock, or after a successor had got it
//   guard-not-alone       a holder found an open file, or a change of names, attributes or bytes that no holder made
//   guard-refused-holder  the present holder was refused, or a change that needs no lock
//   guard-unpinned        a guarded directory, a lock file or an ancestor was renamed, replaced or deleted
//   guard-token           an old outside token got the lock, or the newest did not
//   guard-leak            an error shows a sequencer
//   guard-forgotten       a guard is missing at the end
#include <fmt/format.h>

#include <array>
#include <tuple>
#include <utility>

#include "common/base/crc32c.h"
#include "common/identity/sequencer_text.h"
#include "proto/guards.pb.h"
#include "tests/sim/workloads/random_changes.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

constexpr uint64_t kMaxGuardedFileBytes = 64 << 20;

// Appends every entry below the directory, with a checksum of its bytes.
Task<Status> DescribeTree(FileSystem* fs, std::string directory, std::string* text) {
  const auto page = co_await fs->List(directory, "", 0);
  if (!page) co_return Fail(page.error());
  for (const proto::FileStatus& entry : page->entries()) {
    const std::string path = directory + "/" + entry.name();
    *text += fmt::format("; {} {:x} {:o} {} {} bytes at {}{}", path, entry.inode(), entry.mode(), entry.owner(),
                         entry.length(), entry.mtime_ns(), entry.open() ? " OPEN" : "");
    if (entry.type() == proto::DIRECTORY) {
      PICKET_CO_TRY(co_await DescribeTree(fs, path, text));
    } else if (entry.length() > 0 && !entry.has_special()) {
      const auto bytes = co_await fs->ReadFile(path, kMaxGuardedFileBytes);
      if (!bytes) co_return Fail(bytes.error());
      *text += fmt::format(" {:08x}", Crc32c(bytes->view()));
    }
  }
  co_return Status();
}

class GuardedJobs final : public Workload {
 public:
  explicit GuardedJobs(const Surroundings& s) : world_(s.world), rng_(s.world->Stream("guarded_jobs")) {}

  Task<> Work(Env* env, FileSystem* fs, size_t client) override;
  Task<> Verify(Env* env, FileSystem* fs) override;
  std::string Summary() const override {
    return fmt::format(
        "guard-jobs={} guard-sets={} by-holders={} guard-refusals={} of-them-late={} tree-comparisons={}", jobs_, sets_,
        by_holders_, refused_, late_, comparisons_);
  }

 private:
  static constexpr uint64_t kMaxSteps = 500;
  static constexpr const char* kUnguarded = "/guards/free";
  static constexpr const char* kFixedName = "/log";  // no client renames or links it

  struct JobLock {
    std::string path;
    uint64_t newest = 0;   // the highest generation with which a client has got it
    uint64_t changes = 0;  // begun by jobs that may have held it
  };
  struct Tree {
    std::string path;
    JobLock* lock = nullptr;
    uint64_t period = 0;  // numbers the time from an acknowledged SET to the next CLEAR; 0 outside such a time
    uint64_t clears_begun = 0;
    uint64_t clears_answered = 0;
    std::pair<uint64_t, uint64_t> seen_at = {};  // the period and the lock's changes
    std::string seen = {};
  };
  struct Job {
    FileSystem fs;
    JobLock* lock = nullptr;  // null without an exclusive one
    proto::Sequencer sequencer = {};
    std::optional<OpenStream> stream = {};
    bool late() const { return lock != nullptr && lock->newest > sequencer.generation(); }
  };
  // What was known of a path when a step began.
  struct Outlook {
    const Tree* tree = nullptr;
    uint64_t period = 0;
    bool entitled = false;
    bool guarded() const { return period != 0 && tree->period == period; }
    bool forbidden() const { return guarded() && !entitled; }
  };

  bool GoesOn() const { return !stopping() && steps_ < kMaxSteps; }
  Nanos UpTo(uint64_t ms) { return std::chrono::milliseconds(rng_.Below(ms)); }
  std::string DrawDirectory(const Job& job);
  std::string DrawName(ChangeKind::Target target);
  Outlook OutlookOf(const Job& job, const std::string& path) const;
  static Task<bool> Holds(Job* job);

  Task<> RunJobs(FileSystem* fs, size_t client);
  Task<> RunOutsider(FileSystem* fs);
  Task<> RunOperator(FileSystem* fs);
  Task<> SetGuard(FileSystem* fs, Tree* tree);
  Task<> ClearGuard(FileSystem* fs, Tree* tree);
  Task<Result<std::shared_ptr<LockSession>>> TakeElected(FileSystem* fs, LockOptions options);
  Task<> RunJob(FileSystem* fs, JobLock* lock, std::shared_ptr<LockSession> session);
  Task<> CheckTree(Job* job, Tree* tree);
  Task<> Step(Job* job);
  Task<> Change(Job* job);
  Task<> UseStream(Job* job);
  Task<> Publish(Job* job, const Tree* tree);
  Task<> MovePinnedPath(Job* job);
  Task<> Judge(Job* job, std::string what, Outlook target, Outlook source, Status outcome);

  World* world_;
  Rng rng_;
  JobLock queued_{"/guards/locks/queued"};
  JobLock elected_{"/guards/locks/elected"};  // taken with outside tokens
  std::array<Tree, 3> trees_ = {
      {{"/guards/data/out", &queued_}, {"/guards/data/led", &elected_}, {"/guards/toggled", &queued_}}};
  uint64_t last_token_ = 1;
  uint64_t highest_accepted_token_ = 0;
  uint64_t steps_ = 0;
  uint64_t jobs_ = 0;
  uint64_t sets_ = 0;
  uint64_t by_holders_ = 0;
  uint64_t refused_ = 0;
  uint64_t late_ = 0;
  uint64_t comparisons_ = 0;
};

Task<> GuardedJobs::Work(Env* env, FileSystem* fs, size_t client) {
  const auto role = [this, fs, client](size_t lane) {
    if (lane == 0) return RunJobs(fs, client);
    return lane == 1 ? RunOutsider(fs) : RunOperator(fs);
  };
  co_await InLanes(env, 3, 3, role);
}

Task<> GuardedJobs::Verify(Env* /*env*/, FileSystem* fs) {
  for (const Tree& tree : trees_) {
    if (tree.period == 0) continue;
    const auto made = co_await fs->Mkdir(tree.path + "/last", false, 0755);
    if (made || (made.error().detail != ErrorDetail::kGuarded && !FaultsExplain(made.error().code))) {
      world_->Fail("guard-forgotten", tree.path + ": " + (made ? "a change succeeds" : made.error().ToString()));
    }
  }
}

std::string GuardedJobs::DrawDirectory(const Job& job) {
  if (job.lock != nullptr && rng_.Chance(0.5)) return trees_[job.lock == &queued_ ? 0 : 1].path;
  if (rng_.Chance(0.35)) return kUnguarded;
  return (rng_.Chance(0.3) ? trees_.back() : trees_[rng_.Below(trees_.size())]).path;
}

std::string GuardedJobs::DrawName(ChangeKind::Target target) {
  if (target == ChangeKind::Target::kDirectory) return rng_.Chance(0.6) ? "/d" : "/e";
  return std::array{"/a", "/b", "/d/a"}[rng_.Below(3)];
}

GuardedJobs::Outlook GuardedJobs::OutlookOf(const Job& job, const std::string& path) const {
  for (const Tree& tree : trees_) {
    if (path.starts_with(tree.path)) return {&tree, tree.period, job.lock == tree.lock && !job.late()};
  }
  return {};
}

// If so, it has held the lock all the time.
Task<bool> GuardedJobs::Holds(Job* job) {
  const auto state = co_await job->fs.CheckSequencer(SequencerText(job->sequencer));
  co_return state.has_value() && state->verdict() == proto::CheckSequencerResponse::VALID;
}

Task<> GuardedJobs::RunOperator(FileSystem* fs) {
  while (GoesOn()) {
    for (Tree& tree : trees_) {
      if (tree.period == 0) {
        co_await SetGuard(fs, &tree);
      } else if (&tree == &trees_.back() && rng_.Chance(0.7)) {
        co_await ClearGuard(fs, &tree);
      }
    }
    co_await fs->env().Sleep(500ms + UpTo(4000));
  }
}

Task<> GuardedJobs::SetGuard(FileSystem* fs, Tree* tree) {
  std::ignore = co_await fs->Mkdir(tree->path, true, 0755);
  proto::GuardRequest request;
  request.set_action(proto::GuardRequest::SET);
  request.set_path(tree->path);
  request.set_lock(tree->lock->path);
  request.set_force(rng_.Chance(0.7));
  const uint64_t clears = tree->clears_answered;
  const auto set = co_await fs->Guard(request);
  if (set && tree->clears_begun == clears && tree->period == 0) tree->period = ++sets_;
  if (!set && set.error().detail == ErrorDetail::kCrossesGuard)
    std::ignore = co_await fs->Remove(tree->path, true, false);
}

Task<> GuardedJobs::ClearGuard(FileSystem* fs, Tree* tree) {
  proto::GuardRequest request;
  request.set_action(proto::GuardRequest::CLEAR);
  request.set_path(tree->path);
  tree->period = 0;
  ++tree->clears_begun;
  const auto cleared = co_await fs->Guard(request);
  if (cleared || !FaultsExplain(cleared.error().code)) ++tree->clears_answered;
}

Task<> GuardedJobs::RunOutsider(FileSystem* fs) {
  Job job{*fs};
  while (GoesOn()) {
    co_await Step(&job);
    co_await fs->env().Sleep(UpTo(600));
  }
  if (job.stream) std::ignore = co_await job.stream->Close();
}

Task<> GuardedJobs::RunJobs(FileSystem* fs, size_t client) {
  while (GoesOn()) {
    co_await fs->env().Sleep(20ms + UpTo(500));
    JobLock* const lock = rng_.Chance(0.35) ? &elected_ : &queued_;
    LockOptions options{.shared = lock == &queued_ && rng_.Chance(0.15),
                        .wait = 2s,
                        .writer_id = rng_.Chance(0.3) ? fmt::format("job-{}", client % 2) : "",
                        .lock_delay_ms = 1};
    options.limits.set_soft_ms(1500);
    auto take = lock == &elected_ ? TakeElected(fs, options) : fs->Lock(lock->path, options);
    const auto session = co_await std::move(take);
    if (session) co_await RunJob(fs, options.shared ? nullptr : lock, *session);
  }
}

Task<Result<std::shared_ptr<LockSession>>> GuardedJobs::TakeElected(FileSystem* fs, LockOptions options) {
  const bool outdated = highest_accepted_token_ > 0 && rng_.Chance(0.25);
  const uint64_t token = outdated ? highest_accepted_token_ - 1 : ++last_token_;
  if (!outdated || rng_.Chance(0.6)) options.token = token;
  auto session = co_await fs->Lock(elected_.path, options);
  if (session && outdated) world_->Fail("guard-token", "an old token, or none, got a lock that has a mark");
  if (!session && token == last_token_ && !FaultsExplain(session.error().code)) {
    world_->Fail("guard-token", "the newest token is refused: " + session.error().ToString());
  }
  if (session) highest_accepted_token_ = std::max(highest_accepted_token_, token);
  co_return session;
}

Task<> GuardedJobs::RunJob(FileSystem* fs, JobLock* lock, std::shared_ptr<LockSession> session) {
  ++jobs_;
  CallContext call = fs->call();
  call.sequencers = {SequencerText(session->sequencer())};
  Job job{fs->As(call), lock, session->sequencer()};
  if (lock != nullptr) {
    lock->newest = std::max(lock->newest, job.sequencer.generation());
    Tree* const tree = &trees_[lock == &elected_ ? 1 : 2 * rng_.Below(2)];
    co_await CheckTree(&job, tree);
    co_await fs->env().Sleep(UpTo(600));
    co_await CheckTree(&job, tree);
    if (rng_.Chance(0.5)) co_await Publish(&job, tree);
  }
  for (uint64_t steps = rng_.Below(20); steps > 0 && !stopping(); --steps) {
    co_await Step(&job);
    if (rng_.Chance(0.02)) std::ignore = co_await LockSession::Release(session, 10s);
    if (rng_.Chance(0.05)) {  // a pause
      session->Detach();
      co_await fs->env().Sleep(1s + UpTo(2000));
    }
    co_await fs->env().Sleep(UpTo(30));
  }
  if (job.stream && rng_.Chance(0.5)) std::ignore = co_await job.stream->Close();
  std::ignore = co_await LockSession::Release(session, 10s);
}

// REQUIRES: the job has not changed anything yet.
Task<> GuardedJobs::CheckTree(Job* job, Tree* tree) {
  const std::pair moment(tree->period, tree->lock->changes);
  std::string seen;
  if (tree->period == 0 || !co_await DescribeTree(&job->fs, tree->path, &seen)) co_return;
  if (!co_await Holds(job)) co_return;
  if (tree->period != moment.first) co_return;
  const bool comparable = std::exchange(tree->seen_at, moment) == moment;
  comparisons_ += comparable ? 1 : 0;
  if (seen.contains("OPEN") || (comparable && seen != tree->seen)) {
    world_->Fail("guard-not-alone", fmt::format("a holder found{}, and then{}", tree->seen, seen));
  }
  tree->seen = std::move(seen);
}

// Nobody else uses this name, so only a fault can keep the holder from writing it.
Task<> GuardedJobs::Publish(Job* job, const Tree* tree) {
  const Outlook outlook = OutlookOf(*job, tree->path);
  job->lock->changes += job->late() ? 0 : 1;
  const auto put = co_await job->fs.WriteFile(tree->path + "/result", Buffer::Copy("done"), {.overwrite = true});
  if (!put && !FaultsExplain(put.error().code) && outlook.guarded() && co_await Holds(job)) {
    world_->Fail("guard-refused-holder", put.error().ToString());
  }
}

Task<> GuardedJobs::Step(Job* job) {
  ++steps_;
  if (job->lock != nullptr && !job->late()) ++job->lock->changes;
  if (rng_.Chance(0.04)) return MovePinnedPath(job);
  return rng_.Chance(0.3) ? UseStream(job) : Change(job);
}

Task<> GuardedJobs::Change(Job* job) {
  const ChangeKind& kind = ChangeKinds()[rng_.Below(ChangeKinds().size())];
  ChangeArguments a{&job->fs, DrawDirectory(*job), DrawDirectory(*job), 1 + rng_.Below(1 << 30)};
  a.path += DrawName(kind.target);
  a.source += DrawName(kind.target);
  const Outlook target = OutlookOf(*job, a.path);
  const Outlook source = kind.changes == ChangeKind::Changes::kPathAndSource ? OutlookOf(*job, a.source) : target;
  const Status outcome = co_await kind.make(a);
  const std::string what = fmt::format("{} of {} (source {})", kind.name, a.path, a.source);
  if (kind.changes != ChangeKind::Changes::kOnlyStorage) {
    co_await Judge(job, what, target, source, outcome);
  } else if (!outcome && outcome.error().code == Code::kPermissionDenied) {
    world_->Fail("guard-refused-holder", what + " needs no lock: " + outcome.error().ToString());
  }
}

Task<> GuardedJobs::Judge(Job* job, std::string what, Outlook target, Outlook source, Status outcome) {
  const std::string told = what + ": " + (outcome ? "done" : outcome.error().ToString());
  job->fs.env().Log(LogLevel::kInfo, told);
  const bool forbidden = target.forbidden() || source.forbidden();
  if (outcome && forbidden) world_->Fail("guard-bypassed", told);
  if (told.contains("picket1.")) world_->Fail("guard-leak", told);
  by_holders_ += outcome && target.guarded() ? 1 : 0;
  if (outcome || (outcome.error().code != Code::kPermissionDenied && outcome.error().code != Code::kStaleLock))
    co_return;
  if (forbidden) {
    ++refused_;
    late_ += job->late() ? 1 : 0;
  } else if (target.guarded() && target.tree == source.tree && co_await Holds(job)) {
    world_->Fail("guard-refused-holder", told);
  }
}

Task<> GuardedJobs::UseStream(Job* job) {
  if (!job->stream) {
    std::string path = DrawDirectory(*job);
    path += rng_.Chance(0.4) ? kFixedName : DrawName(ChangeKind::Target::kFile);
    const Outlook outlook = OutlookOf(*job, path);
    const Status opened = co_await job->stream.emplace().Open({&job->fs, path, "", rng_.Below(4)});
    co_await Judge(job, "open of " + path, outlook, outlook, opened);
    if (!opened) co_return job->stream.reset();
  }
  const std::string path = job->stream->path();
  const Outlook outlook = OutlookOf(*job, path);
  const std::string text = fmt::format("<{}>", rng_.Below(uint64_t{1} << 60));
  const Status written = co_await job->stream->Write(text);
  if (!written || rng_.Chance(0.3)) {
    std::ignore = co_await job->stream->Close();
    job->stream.reset();
  }
  // The file may have been replaced, so an acknowledgement alone proves nothing.
  if (!outlook.forbidden() || !path.ends_with(kFixedName)) co_return;
  const auto bytes = co_await job->fs.ReadFile(path, kMaxGuardedFileBytes);
  if (bytes && bytes->view().contains(text) && outlook.forbidden()) {
    world_->Fail("guard-bypassed", "a stream without the lock has written to " + path);
  }
}

Task<> GuardedJobs::MovePinnedPath(Job* job) {
  const Tree& tree = trees_[rng_.Below(2)];  // these are never cleared
  if (tree.period == 0) co_return;
  std::string path = rng_.Chance(0.5) ? tree.path : tree.lock->path;
  if (rng_.Chance(0.4)) path.resize(path.rfind('/'));
  const std::string other =
      kUnguarded + DrawName(rng_.Chance(0.5) ? ChangeKind::Target::kFile : ChangeKind::Target::kDirectory);
  FileSystem& fs = job->fs;
  bool done = false;
  switch (rng_.Below(5)) {
    case 0:
      done = (co_await fs.Rename(path, path + "-old", false)).has_value();
      break;
    case 1:
      done = (co_await fs.Remove(path, true, rng_.Chance(0.5))).has_value();
      break;
    case 2:
      done = (co_await fs.WriteFile(path, Buffer::Copy("x"), {.overwrite = true})).has_value();
      break;
    case 3:
      done = (co_await fs.Concat(other, {path}, {})).has_value();
      break;
    default:
      done = (co_await fs.Rename(other, path, RenameOptions{.overwrite = true, .replace_empty_directory = true}))
                 .has_value();
  }
  if (done) world_->Fail("guard-unpinned", path + " was renamed, replaced or deleted");
}

}  // namespace

std::unique_ptr<Workload> MakeGuardedJobs(const Surroundings& surroundings) {
  return std::make_unique<GuardedJobs>(surroundings);
}

}  // namespace picket::sim
