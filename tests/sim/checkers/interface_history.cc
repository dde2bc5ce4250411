#include "tests/sim/checkers/interface_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <unordered_set>

namespace picket::sim::interfaces {
namespace {

bool IsAnswered(const Attempt& attempt) { return attempt.outcome != Outcome::kUnknown; }

std::vector<std::string_view> NamesUsedBy(const Step& step) {
  if (step.to.empty() || step.action == Action::kSymlink) return {step.path};
  return {step.path, step.to};
}

// Whether `later`, which has led from `before` to `after`, ends the chance of `abandoned`.
bool Overtakes(const Attempt& later, const Attempt& abandoned, const TreeModel& before, const TreeModel& after) {
  // A mount never gives a change up. Its calls end without an answer only if it dies or is fenced.
  if (later.begin_ns < abandoned.end_ns || abandoned.step.interface == Interface::kMount) return false;
  // S3 also acknowledges the deletion of a missing key.
  const bool always_changes = later.step.action == Action::kDelete && later.step.interface == Interface::kS3;
  for (const std::string_view changed : NamesUsedBy(later.step)) {
    for (const std::string_view name : NamesUsedBy(abandoned.step)) {
      if (changed == name && always_changes) return true;
      if (!changed.starts_with(name) && !name.starts_with(changed)) continue;
      const std::string_view deeper = std::max(changed, name);
      if (before.Describe(deeper) != after.Describe(deeper)) return true;
    }
  }
  return false;
}

class OrderSearch {
 public:
  OrderSearch(const std::vector<Attempt>& attempts, bool allows_overtaken)
      : attempts_(attempts), allows_overtaken_(allows_overtaken) {}

  bool From(const TreeModel& state) {
    const Attempt* due = FirstToEnd(state);
    if (due == nullptr) return true;
    if (unexplained_ == nullptr || due->end_ns > unexplained_->end_ns) unexplained_ = due;
    if (gave_up() || !visited_.insert(state.Hash()).second) return false;
    for (const bool answered : {true, false}) {
      for (size_t i = 0; i < attempts_.size() && attempts_[i].begin_ns <= due->end_ns; ++i) {
        if (state.Finished(i) || IsAnswered(attempts_[i]) != answered) continue;
        std::optional<TreeModel> next = state.Advance(i, attempts_[i]);
        if (!next) continue;
        DropOvertaken(attempts_[i], state, &*next);
        if (From(*next)) return true;
      }
    }
    return false;
  }

  bool gave_up() const { return visited_.size() >= kMaxVisited; }
  const Attempt& unexplained() const { return *unexplained_; }

 private:
  static constexpr size_t kMaxVisited = 200'000;

  const Attempt* FirstToEnd(const TreeModel& state) const {
    const Attempt* first = nullptr;
    for (size_t i = 0; i < attempts_.size(); ++i) {
      if (state.Finished(i) || !IsAnswered(attempts_[i])) continue;
      if (first == nullptr || attempts_[i].end_ns < first->end_ns) first = &attempts_[i];
    }
    return first;
  }

  void DropOvertaken(const Attempt& later, const TreeModel& before, TreeModel* after) const {
    if (allows_overtaken_ || later.outcome != Outcome::kOk || later.step.reads()) return;
    for (size_t i = 0; i < attempts_.size(); ++i) {
      if (IsAnswered(attempts_[i]) || after->Finished(i)) continue;
      if (Overtakes(later, attempts_[i], before, *after)) after->Finish(i);
    }
  }

  const std::vector<Attempt>& attempts_;  // by their beginnings
  const bool allows_overtaken_;
  std::unordered_set<size_t> visited_;
  const Attempt* unexplained_ = nullptr;
};

}  // namespace

Judgement JudgeRound(std::vector<Attempt> attempts) {
  for (Attempt& attempt : attempts) {
    // An upload takes several requests, and the refusal of one does not undo those before it.
    const bool uploads = attempt.step.action == Action::kPut || attempt.step.action == Action::kCreate;
    if (uploads && attempt.outcome != Outcome::kOk) attempt.outcome = Outcome::kUnknown;
  }
  std::erase_if(attempts, [](const Attempt& attempt) { return attempt.step.reads() && !IsAnswered(attempt); });
  if (attempts.size() > TreeModel::kMaxAttempts) return {.decided = false};
  std::ranges::sort(attempts, {}, &Attempt::begin_ns);
  OrderSearch search(attempts, /*allows_overtaken=*/false);
  if (search.From({})) return {};
  if (search.gave_up()) return {.decided = false};
  const std::string attempt = AttemptText(search.unexplained());
  if (OrderSearch(attempts, /*allows_overtaken=*/true).From({})) {
    return {"interfaces-overtaken",
            "an abandoned request that took effect after a later change would explain " + attempt};
  }
  return {"interfaces-disagree", "no order of the calls explains " + attempt};
}

std::string AttemptText(const Attempt& attempt) {
  const Step& step = attempt.step;
  const auto seconds = [](int64_t ns) {
    return ns == Attempt::kNever ? "never" : fmt::format("{:.3f}", static_cast<double>(ns) / 1e9);
  };
  std::string text = fmt::format("[{}, {}] {} {} {}", seconds(attempt.begin_ns), seconds(attempt.end_ns),
                                 kInterfaceNames[static_cast<size_t>(step.interface)],
                                 kActionNames[static_cast<size_t>(step.action)], step.path);
  if (!step.to.empty()) text += " " + step.to;
  if (step.value != 0 || step.action == Action::kSetAcl) text += fmt::format(" {}", step.value);
  text += fmt::format(": {}", kOutcomeNames[static_cast<size_t>(attempt.outcome)]);
  if (step.reads() && attempt.outcome == Outcome::kOk) text += fmt::format(" {}", attempt.seen);
  return text;
}

}  // namespace picket::sim::interfaces
