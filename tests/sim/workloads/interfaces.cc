// Each client plays rounds (checkers/interface_plan.h) through the library, two mounts, and the S3, WebHDFS and Hadoop
// ports of all gateways. Like an SDK, it gives an attempt up after a timeout and repeats it at the next gateway.
// The rounds are read back and judged at the end, when every late request has arrived.
//
// After the faults, one more round runs one step at a time. It must see no error.
#include <fmt/format.h>

#include <deque>
#include <map>

#include "common/env/sync.h"
#include "tests/sim/checkers/interface_history.h"
#include "tests/sim/workloads/interface_mount.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim::interfaces {
namespace {

Outcome OutcomeOfCall(const Result<int>& result) {
  if (result) return Outcome::kOk;
  const Code code = result.error().code;
  if (code == Code::kNotFound) return Outcome::kMissing;
  return code == Code::kAlreadyExists || code == Code::kNotEmpty ? Outcome::kExists : Outcome::kUnknown;
}

class AllInterfaces final : public Workload {
 public:
  explicit AllInterfaces(const Surroundings& s) : in_(s), rng_(s.world->Stream("interfaces")) {}

  Task<> Work(Env* env, FileSystem* fs, size_t client) override;
  void ProcessEnded(size_t client) override { machines_.erase(client); }
  Task<> Verify(Env* env, FileSystem* fs) override;
  std::string Summary() const override {
    return fmt::format("rounds={} undecided={} answered={} abandoned={}", rounds_.size(), undecided_, answered_,
                       abandoned_);
  }

 private:
  static constexpr size_t kMaxRounds = 8;
  static constexpr int kMaxTries = 4;
  static constexpr Nanos kBackoff = 200ms;

  struct Machine {
    FileSystem* patient = nullptr;
    std::optional<FileSystem> impatient = {};
    std::deque<MountCalls> mounts = {};
  };
  struct Round {
    std::string directory;
    bool calm = false;  // no fault or other step disturbs its steps
    std::vector<Attempt> attempts = {};
  };

  Task<> Play(Machine* machine, bool calm);
  Task<> TakeStep(Machine* machine, Round* round, Step step);
  Task<Result<int>> Send(Machine* machine, const Round& round, const Step& step);
  // The world's time, made unique so that it orders all calls and answers.
  int64_t Now() { return last_ns_ = std::max(last_ns_ + 1, in_.world->now().count()); }

  const Surroundings in_;
  Rng rng_;
  std::map<size_t, Machine> machines_;
  std::deque<Round> rounds_;
  int64_t last_ns_ = 0;
  uint64_t undecided_ = 0;
  uint64_t answered_ = 0;
  uint64_t abandoned_ = 0;
};

Task<> AllInterfaces::Work(Env* env, FileSystem* fs, size_t client) {
  FileSystemOptions options{.master = fs->options().master, .user = fs->options().user, .group = fs->options().group};
  Machine& machine = machines_[client];
  machine.patient = fs;
  for (int i = 0; i < 2; ++i) {
    MountCalls& calls = machine.mounts.emplace_back(*env, options);
    while (!co_await calls.mount().Start()) co_await env->Sleep(kBackoff);
  }
  options.operation_timeout = 1500ms;
  machine.impatient.emplace(*env, options);
  while (!stopping() && rounds_.size() < kMaxRounds) co_await Play(&machine, /*calm=*/false);
  // The last round needs every client's gateway, and a client that has ended its work is not restarted.
  while (!stopping() || machines_.size() < in_.clients) co_await env->Sleep(1s);
  if (client == 0) co_await Play(&machine, /*calm=*/true);
  for (MountCalls& calls : machine.mounts) co_await calls.mount().Stop(10min);
}

Task<> AllInterfaces::Play(Machine* machine, bool calm) {
  using enum Interface;
  Env& env = machine->patient->env();
  Round* round = &rounds_.emplace_back(fmt::format("/round-{}", rounds_.size()), calm);
  while (!co_await machine->patient->Mkdir(round->directory, /*parents=*/true, 0755)) co_await env.Sleep(kBackoff);
  for (const StepGroup& group : PlanRound(rng_.Next(), {kLibrary, kMount, kS3, kWebHdfs, kHdfs})) {
    if (stopping() && !calm) break;
    const auto take = [&](size_t i) { return TakeStep(machine, round, group[i]); };
    const size_t lanes = calm ? 1 : group.size();
    co_await InLanes(&env, lanes, group.size(), take);
  }
}

Task<> AllInterfaces::TakeStep(Machine* machine, Round* round, Step step) {
  Env& env = machine->patient->env();
  co_await env.Sleep(std::chrono::milliseconds(step.delay_ms));
  for (int tries = 0; tries < kMaxTries; ++tries, ++step.route) {
    const size_t number = round->attempts.size();
    round->attempts.push_back({.step = step, .begin_ns = Now()});
    const Result<int> result = co_await Send(machine, *round, step);
    const Outcome outcome = OutcomeOfCall(result);
    if (outcome == Outcome::kUnknown) co_await env.Sleep(kBackoff);
    Attempt& attempt = round->attempts[number];
    attempt = {step, attempt.begin_ns, Now(), outcome, result.value_or(0)};
    ++(outcome == Outcome::kUnknown ? abandoned_ : answered_);
    const std::string text = fmt::format("{} {}{}", round->directory, AttemptText(attempt),
                                         outcome == Outcome::kUnknown ? " " + result.error().ToString() : "");
    env.Log(LogLevel::kInfo, text);
    const bool uploads = step.action == Action::kPut || step.action == Action::kCreate;
    if (round->calm && (outcome == Outcome::kUnknown || (uploads && !result)))
      in_.world->Fail("interfaces-error", text);
    if (result || !IsRetryable(result.error().code) || step.interface == Interface::kHdfs) break;
  }
}

Task<Result<int>> AllInterfaces::Send(Machine* machine, const Round& round, const Step& step) {
  FileSystem* fs = round.calm ? machine->patient : &*machine->impatient;
  // A gateway assumes that a client whose connection stays open waits for at least a second.
  const Nanos timeout = std::chrono::milliseconds(rng_.Range(step.hides_disconnection ? 1000 : 400, 1500));
  const StepCall call{step, round.directory, fs->options().user, in_.gateways, round.calm ? 2min : timeout};
  switch (step.interface) {
    case Interface::kMount:
      return machine->mounts[step.route % machine->mounts.size()].Call(call);
    case Interface::kS3:
      return CallS3(&fs->env(), call);
    case Interface::kWebHdfs:
      return CallWebHdfs(&fs->env(), call);
    case Interface::kHdfs:
      return CallHdfs(&fs->env(), call);
    default:
      return CallLibrary(fs, call);
  }
}

Task<> AllInterfaces::Verify(Env*, FileSystem* fs) {
  Machine observer{.patient = fs};
  for (Round& round : rounds_) {
    round.calm = true;
    for (const Step& step : ReadBackSteps()) co_await TakeStep(&observer, &round, step);
    const Judgement judgement = JudgeRound(round.attempts);
    if (!judgement.decided) ++undecided_;
    if (!judgement.violation.empty()) in_.world->Fail(judgement.violation, round.directory + " " + judgement.text);
  }
}

}  // namespace
}  // namespace picket::sim::interfaces

namespace picket::sim {

std::unique_ptr<Workload> MakeInterfaces(const Surroundings& surroundings) {
  return std::make_unique<interfaces::AllInterfaces>(surroundings);
}

}  // namespace picket::sim
