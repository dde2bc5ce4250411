#include "master/upkeep/coding/policy_walker.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "master/metadata/namespace/tree_walk.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

// A file with several names is visited under the first, whose policy applies.
bool NeedsWalk(const Entry& file) { return file.name_index == 0 && MayHaveCodedChunks(file.inode); }

bool IsWalkedSeparately(const Entry& directory) {
  return directory.inode.has_coding() || Namespace::IsLinkedAs(directory.inode, kRootInode, kTrashName);
}

}  // namespace

void PolicyWalker::OnPolicyChanged(InodeId directory) {
  if (to_walk_.size() < kMaxChanged) to_walk_.insert(directory);
  changed_.NotifyAll();
}

void PolicyWalker::AddTasks(TaskRunner* tasks) {
  if (!pool_.enabled()) {
    status_.state = "off";
    return;
  }
  tasks->Add({.name = kTaskName,
              .effect = TaskEffect::kConvertsChunks,
              .duty = MasterDuty::kConversion,
              .interval = interval_,
              .long_steps = true,
              .step = std::bind_front(&PolicyWalker::Step, this),
              .on_pause = [this] { return ShowPause(); }});
  tasks->Add({.name = "the conversion for changed coding policies",
              .effect = TaskEffect::kConvertsChunks,
              .signal = &changed_,
              .starts_at_once = true,
              .retry = ConversionPool::kRecheckInterval,
              .long_steps = true,
              .step = [this](const TaskContext&) { return WalkChanged(); },
              .on_pause = [this] { return ShowPause(); }});
}

Task<> PolicyWalker::ShowPause() {
  const auto policies = store_.Scan(keys::kCodingPolicies, "", 1);
  if (policies && !policies->empty()) co_await pool_.WaitWhilePaused();  // which keeps the reason in the status
}

StepResult PolicyWalker::Step(const TaskContext& task) {
  Status walked;
  if (next_pass_) {
    walked = co_await WalkClosed();
  } else {
    closed_.Skip();
  }
  if (!next_pass_ || env_.Now() >= *next_pass_) passed_ = co_await PassIfChanged(task);
  PICKET_CO_TRY(passed_);
  PICKET_CO_TRY(walked);
  co_return NextStep::Idle();
}

Task<Status> PolicyWalker::PassIfChanged(const TaskContext& task) {
  const uint64_t changes = changes_.count();
  if (!pool_.TakeLeftUndone() && settled_at_ == changes) co_return Status();
  settled_at_.reset();
  Tally tally(env_);
  const Status passed = co_await Pass(task, &tally);
  const Nanos pause = std::min(kLongestPause, kPausePerRow * static_cast<int64_t>(tally.examined));
  next_pass_ = pause > interval_ ? std::optional(env_.Now() + pause) : std::nullopt;
  PICKET_CO_TRY(passed);
  if (std::string lack = pool_.TakeLack(); !lack.empty()) tally.lack = std::move(lack);
  status_.waiting = tally.waiting;
  if (tally.waiting == 0 && tally.lack.empty()) settled_at_ = changes;
  status_.lack = std::move(tally.lack);
  co_return Status();
}

StepResult PolicyWalker::WalkChanged() {
  for (Tally tally(env_); !to_walk_.empty();) {
    co_await Pace(&tally, 1);
    co_await pool_.WaitWhilePaused();
    const InodeId directory = to_walk_.extract(to_walk_.begin()).value();
    const Status walked = co_await WalkTree(directory, &tally);
    if (!tally.lack.empty()) status_.lack = std::exchange(tally.lack, {});
    PICKET_CO_TRY(walked);
  }
  co_return NextStep::Idle();
}

Task<Status> PolicyWalker::WalkClosed() {
  PICKET_CO_TRY(co_await closed_.ReadEvents());
  Tally tally(env_);
  while (const std::optional<InodeId> file = closed_.TakeDue(env_.WallNanos())) {
    co_await Pace(&tally, 1);
    PICKET_CO_ASSIGN(due, IsDue(*file, &tally));
    if (due) PICKET_CO_TRY(co_await WalkFile(*file, &tally));
  }
  co_return Status();
}

Result<bool> PolicyWalker::IsDue(InodeId file, Tally* tally) {
  PICKET_ASSIGN(entry, names_.Find(file));
  if (!entry) return false;
  PICKET_ASSIGN(applied, CodingPolicyOf(names_, *entry));
  if (!applied.in_force() || !entry->is_file()) return false;
  const int64_t wait_ns = applied.replicates() ? 0 : applied.after().count();
  const int64_t mtime_ns = entry->inode.mtime_ns();
  if (wait_ns == 0 || mtime_ns <= env_.WallNanos() - wait_ns) return tally->lacks.For(applied.policy, servers_).empty();
  // A user may have set any time.
  closed_.Add(file, std::min(mtime_ns, INT64_MAX - wait_ns) + wait_ns);
  return false;
}

Task<Status> PolicyWalker::Pass(const TaskContext& task, Tally* tally) {
  for (std::string after;;) {
    PICKET_CO_ASSIGN(rows, store_.Scan(keys::kCodingPolicies, after, 1));
    if (rows.empty()) co_return Status();
    after = rows.front().key;
    co_await Pace(tally, 1);
    co_await pool_.WaitWhilePaused();
    const InodeId id(keys::LastNumber(after));
    PICKET_CO_ASSIGN(directory, names_.Find(id));
    if (directory && directory->inode.has_coding()) {
      PICKET_CO_TRY(co_await WalkTree(id, tally));
      continue;
    }
    Batch batch;
    batch.Remove(after);
    PICKET_CO_TRY(task.duty().Stage(std::move(batch)));
  }
}

Result<std::optional<Resolved>> PolicyWalker::TopOf(InodeId directory, Tally* tally) const {
  PICKET_ASSIGN(path, names_.PathOf(directory));
  if (!path) return std::nullopt;
  PICKET_ASSIGN(entry, names_.Get(directory));
  PICKET_ASSIGN(applied, CodingPolicyOf(names_, entry));
  if (!applied.in_force()) return std::nullopt;
  if (const std::string& lack = tally->lacks.For(applied.policy, servers_); !lack.empty()) {
    tally->lack = lack;
    return std::nullopt;
  }
  PICKET_ASSIGN(top, names_.Resolve(nullptr, kRootInode, *path, Purpose::kLive));
  return std::move(top);
}

Task<Status> PolicyWalker::WalkTree(InodeId directory, Tally* tally) {
  PICKET_CO_ASSIGN(top, TopOf(directory, tally));
  if (!top) co_return Status();
  TreeWalk walk(names_);
  PICKET_CO_TRY(walk.Begin(*top));
  for (;;) {
    co_await walk.Preload({});
    co_await Pace(tally, 1);
    PICKET_CO_ASSIGN(item, walk.Next());
    if (!item) co_return Status();
    const Entry& entry = item->entry;
    if (entry.is_directory() && entry.id != directory && IsWalkedSeparately(entry)) walk.Skip();
    if (entry.is_file() && NeedsWalk(entry)) PICKET_CO_TRY(co_await WalkFile(entry.id, tally));
  }
}

Task<Status> PolicyWalker::WalkFile(InodeId file, Tally* tally) {
  for (uint64_t next = 0;;) {
    PICKET_CO_ASSIGN(subjects, conversion_.SubjectsOf(file, next, kStep));
    for (const Conversion::Subject& subject : subjects) {
      next = subject.chunk.record.index() + 1;
      if (subject.plan.step == CodingPlan::Step::kKeep) continue;
      bool started = false;
      if (subject.plan.step != CodingPlan::Step::kWait)
        started = co_await pool_.Start(file, next - 1, subject.chunk.id);
      if (!started) ++tally->waiting;
    }
    co_await Pace(tally, subjects.size());
    if (subjects.size() < kStep) co_return Status();
  }
}

Task<> PolicyWalker::Pace(Tally* tally, size_t rows) {
  tally->examined += rows;
  if (!tally->pacer.Spend(rows)) co_return;
  co_await env_.Sleep(kYield);
  tally->lacks = {};
  tally->pacer.Reset();
}

}  // namespace picket
