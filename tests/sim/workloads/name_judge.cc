#include "tests/sim/workloads/name_judge.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "proto/name_leases.pb.h"

namespace picket::sim {
namespace {

using SystemCall = NameKernel::SystemCall;

// A poll that was parked when the clock stopped may still bring a lease.
constexpr Nanos kBlindFor = 1600ms;
constexpr Nanos kWaitForLiving = 170ms;  // the kernel's time and its slack, a late thread, round trips and syncs
constexpr Nanos kWaitForDead = 1s;

std::string TextOfCall(size_t machine, const SystemCall& call) {
  constexpr std::array<std::string_view, 13> kVerbs = {"chdir",  "stat",  "list",  "read",    "overwrite",
                                                       "create", "chmod", "mkdir", "symlink", "link",
                                                       "unlink", "rmdir", "rename"};
  return fmt::format("c{}: {} {} {} from {:x}, begun at {:.3f}{}", machine, kVerbs[std::to_underlying(call.verb)],
                     call.path, call.other, NameKernel::InodeOf(call.from),
                     std::chrono::duration<double>(call.begun).count(), call.again ? " and repeated" : "");
}

}  // namespace

NameJudge::NameJudge(const Surroundings& surroundings, EntryHistory* history) : in_(surroundings), history_(history) {
  in_.world->AddSendObserver([this](const Node& from, Node&, uint64_t, const Frame& frame) { OnSend(from, frame); });
}

void NameJudge::OnSend(const Node& from, const Frame& frame) {
  const auto mount = mounts_.find(from.index());
  proto::RpcHeader header;
  if (mount == mounts_.end() || mount->second.lost || !header.ParseFromString(frame.header)) return;
  proto::NameLeaseRequest poll;
  if (header.method() != proto::NAME_LEASE || !poll.ParseFromString(header.body())) return;
  const uint64_t before = std::exchange(mount->second.last, poll.holder());
  mount->second.lost = before != 0 && before != poll.holder();
}

bool NameJudge::IsBlind(const Node& node, Mono time) {
  const auto stopped = node.clock_stopped_at();
  return stopped && time < *stopped + kBlindFor;
}

void NameJudge::CheckCall(const Machine& machine, const SystemCall& call, Mono begun, const Status& outcome,
                          const std::vector<std::string>& names) {
  ++calls_;
  if (in_.world->config().print) {
    const std::string text = TextOfCall(machine.number, call) + ": " + (outcome ? "ok" : outcome.error().ToString());
    in_.world->Note(machine.node, LogLevel::kInfo, text);
  }
  const bool looks = call.verb == NameKernel::Verb::kReach || call.verb == NameKernel::Verb::kStat ||
                     call.verb == NameKernel::Verb::kList;
  const bool acts = outcome && !looks;
  std::vector<NameKernel::Step> steps = call.steps;
  for (const std::string& name : names) {
    if (!outcome || call.verb != NameKernel::Verb::kList ||
        std::ranges::count(call.listed, name, &SystemCall::Listed::name) > 0)
      continue;
    steps.push_back({{NameKernel::InodeOf(call.reached), name}, 0, call.begun});
  }
  CheckSteps(machine, call, steps, IsBlind(*machine.node, begun), acts);
  if (acts && !call.path.starts_with('/')) CheckSteps(machine, call, call.from.trail, /*blind=*/true, acts);
  if (outcome && call.verb == NameKernel::Verb::kStat) CheckMode(machine, call, begun);
  if (!outcome) CheckError(machine, call, outcome.error());
  CheckWait(call.change_begun, call.change_took);
  for (const auto& [key, value] : call.changes) history_->Acknowledge(key, value, call.begun, machine.number);
  changes_ += call.changes.empty() ? 0 : 1;
}

void NameJudge::CheckSteps(const Machine& machine, const SystemCall& call, const std::vector<NameKernel::Step>& steps,
                           bool blind, bool acts) {
  for (const NameKernel::Step& step : steps) {
    if (step.inode == 0 && history_->MayBeDeleted(step.key.directory)) continue;
    EntryHistory::Observer observer{.machine = machine.number, .since = step.begun, .with_reads = in_.calm};
    if (history_->Allows(step.key, step.inode, observer)) continue;
    observer.only_own = true;
    observer.with_reads = false;
    const bool misses_own = !history_->Allows(step.key, step.inode, observer);
    const bool directed = acts && step.directs;
    ++blind_uses_;
    if (blind && !directed && !misses_own) continue;
    in_.world->Fail(misses_own ? "name-own-change"
                    : directed ? "name-misdirected"
                               : "name-outdated",
                    fmt::format("{} has taken {:x} at {:.3f}, but {}", TextOfCall(machine.number, call), step.inode,
                                std::chrono::duration<double>(step.begun).count(), history_->Describe(step.key)));
  }
}

void NameJudge::CheckMode(const Machine& machine, const SystemCall& call, Mono begun) {
  const EntryHistory::Key key{call.attributes.inode};
  const uint32_t mode = call.attributes.mode;
  const Nanos oldest = call.begun - machine.cache_timeout - NameKernel::kLateThread;
  const bool misses_own =
      !history_->Allows(key, mode, {.machine = machine.number, .since = call.begun, .only_own = true});
  const bool is_old = !history_->Allows(key, mode, {.machine = machine.number, .since = oldest});
  // The kernel counts the time of attributes from their reply, however late that is.
  const auto stopped = machine.node->clock_stopped_at();
  const bool blind = stopped && begun < *stopped + machine.cache_timeout + kBlindFor;
  const bool excused = blind || history_->MayBeDeleted(key.directory) || call.late_attributes;
  if (!misses_own && (!is_old || excused)) return;
  in_.world->Fail(
      misses_own ? "name-own-change" : "name-attributes",
      fmt::format("{} shows the mode {:x}, but {}", TextOfCall(machine.number, call), mode, history_->Describe(key)));
}

void NameJudge::CheckError(const Machine& machine, const SystemCall& call, const Error& error) {
  constexpr std::array kOfRaces = {Code::kNotFound,     Code::kAlreadyExists, Code::kNotEmpty,
                                   Code::kNotDirectory, Code::kIsDirectory,   Code::kInvalidArgument};
  constexpr std::array kRefusals = {ELOOP, ENOTDIR, EBUSY};
  const auto text = [&] { return TextOfCall(machine.number, call) + ": " + error.ToString(); };
  if (!IsStaleHandle(error)) {
    const bool explained =
        std::ranges::count(kOfRaces, error.code) + std::ranges::count(kRefusals, mount::RefusalOf(error)) > 0;
    if (!explained) in_.world->Fail("name-error", text());
    return;
  }
  const auto was_deleted = [this](const NameKernel::Step& step) { return history_->MayBeDeleted(step.inode); };
  const bool deleted =
      history_->MayBeDeleted(NameKernel::InodeOf(call.from)) || std::ranges::any_of(call.steps, was_deleted);
  if (call.alias_busy || (deleted && error.detail != ErrorDetail::kNameMoved)) return;
  ++refusals_;
  if (in_.calm) in_.world->Fail("name-estale", text());
  // Other causes belong to the attachment.
  std::string& refused = mounts_[machine.node->index()].refused;
  if (error.detail == ErrorDetail::kNameMoved && refused.empty()) refused = text();
}

void NameJudge::CheckRefusals(const Machine& machine) {
  const Holders& mount = mounts_[machine.node->index()];
  if (!mount.lost && !mount.refused.empty()) in_.world->Fail("name-estale", mount.refused);
}

void NameJudge::CheckWait(Nanos begun, Nanos took) {
  if (!in_.calm) return;
  // The lease of a dead mount is over by then, so it cannot delay a later change, except for one move (I1100).
  bool meets_dead =
      std::ranges::any_of(deaths_, [&](Nanos death) { return begun + took > death && begun < death + kBlindFor; });
  if (!meets_dead && took > kWaitForLiving && unnoticed_deaths_ > 0) {
    --unnoticed_deaths_;
    deaths_.push_back(begun);
    meets_dead = true;
  }
  if (!meets_dead) longest_wait_ = std::max(longest_wait_, took);
  if (took <= (meets_dead ? kWaitForDead : kWaitForLiving)) return;
  in_.world->Fail("name-slow", fmt::format("a change has taken {} ms", took / 1ms));
}

Nanos NameJudge::MomentWhenCalm() const {
  const Nanos moment = 3 * kWaitForLiving;
  const bool after_death = !deaths_.empty() && in_.world->now() < deaths_.back() + kBlindFor + kWaitForDead + moment;
  return after_death ? moment + kWaitForDead : moment;
}

bool NameJudge::HasOldPath(const Machine& machine, const NameKernel::Place& place, Nanos age, bool report) const {
  const EntryHistory::Observer observer{.machine = machine.number, .since = in_.world->now() - age};
  std::vector<NameKernel::Step> path = NameKernel::PathOf(place);
  const bool has_path = !path.empty();
  if (!has_path && !machine.detached) {
    path = NameKernel::ParentsOf(place);
    // As on Linux, a deleted directory keeps its parent.
    std::erase_if(path, [this](const NameKernel::Step& step) { return history_->MayBeDeleted(step.inode); });
  }
  const auto old = std::ranges::find_if(
      path, [&](const NameKernel::Step& step) { return !history_->Allows(step.key, step.inode, observer); });
  if (old != path.end() && report) {
    in_.world->Fail(has_path ? "name-getcwd" : "name-parent",
                    fmt::format("c{}: the path of {:x} has {:x}, but {}", machine.number, NameKernel::InodeOf(place),
                                old->inode, history_->Describe(old->key)));
  }
  return old != path.end();
}

std::string NameJudge::Summary() const {
  return fmt::format("name-calls={} name-changes={} name-blind={} name-estale={} name-wait-ms={}", calls_, changes_,
                     blind_uses_, refusals_, longest_wait_ / 1ms);
}

}  // namespace picket::sim
