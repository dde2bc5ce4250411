#include "common/obs/background_tasks.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/mutation.h"

namespace picket {

void BackgroundTasks::Reporter::Begin() const {
  if (state_ != nullptr) state_->step_began = env_->Now();
}

void BackgroundTasks::Reporter::End(const Error* error) const {
  if (state_ == nullptr) return;
  state_->step_began.reset();
  if (error == nullptr) return state_->error.clear();
  state_->last_failure = env_->Now();
  if (state_->error.empty()) state_->first_failure = state_->last_failure;
  state_->error = error->ToString();
}

void BackgroundTasks::Reporter::NoteProgress() const {
  if (state_ != nullptr && state_->step_began) Begin();
}

void BackgroundTasks::NoteBacklog(const std::string& name, Backlog backlog) {
  State& task = tasks_[name];
  const Backlog& before = task.backlog;
  if (before.left == 0 || backlog.left < before.left || backlog.marker != before.marker ||
      PICKET_MUTANT(backlog_stalls)) {
    task.progressed = backlog.counted;
  }
  if (!before.behind) task.fell_behind = backlog.counted;
  task.backlog = std::move(backlog);
}

std::vector<BackgroundTasks::Trouble> BackgroundTasks::Troubles() const {
  std::vector<Trouble> troubles;
  for (const auto& [name, task] : tasks_) {
    const Nanos stalled = task.backlog.counted - task.progressed;
    const Nanos behind = task.backlog.counted - task.fell_behind;
    if (!task.error.empty() && task.last_failure - task.first_failure >= failing_for_) {
      troubles.push_back({fmt::format("{} has been failing for {} min: {}", name,
                                      (env_.Now() - task.first_failure) / 1min, task.error),
                          ""});
    } else if (task.step_began && env_.Now() - *task.step_began >= kLongestStep) {
      troubles.push_back(
          {fmt::format("{} has not finished a step for {} min", name, (env_.Now() - *task.step_began) / 1min), ""});
    } else if (task.backlog.left > 0 && stalled >= kStalledFor) {
      troubles.push_back({fmt::format("{} has made no progress for {} min; {} waiting: at least {}", name,
                                      stalled / 1min, task.backlog.unit, task.backlog.left),
                          task.backlog.command});
    } else if (task.backlog.behind && behind >= kBehindFor) {
      troubles.push_back({fmt::format("{} has been behind for {} h", name, behind / 1h), "", true});
    }
  }
  return troubles;
}

}  // namespace picket
