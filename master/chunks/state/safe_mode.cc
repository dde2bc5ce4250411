#include "master/chunks/state/safe_mode.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cmath>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/rpc/methods.h"
#include "master/metadata/store/keys.h"

namespace picket {

using Mode = proto::SafeModeResponse;

uint64_t EnoughChunks(uint64_t chunks, double threshold) {
  // What a threshold in decimals leaves over in binary is no chunk.
  constexpr double kNoise = 1e-6;
  const double enough = std::ceil(static_cast<double>(chunks) * threshold - kNoise);
  return std::min(chunks, static_cast<uint64_t>(std::max(enough, 0.0)));
}

SafeMode::SafeMode(Env& env, MetaStore& store, ChunkTable& chunks, ServerTable& servers, const ChunkView& view,
                   KnownServers& known, Serving& serving, Options options)
    : env_(env),
      store_(store),
      chunks_(chunks),
      servers_(servers),
      view_(view),
      known_(known),
      serving_(serving),
      options_(options),
      changed_(env) {
  // What was staged and is dropped has not happened.
  store_.OnFailure([this] {
    if (auto loaded = Load(); !loaded) PICKET_LOG(env_, kError, "safe mode: {}", loaded.error().ToString());
  });
}

Status SafeMode::Load() {
  auto row = store_.Get(keys::Counter(keys::kManualSafeMode));
  if (!row) return Fail(row.error());
  SetManual(row->has_value());
  if (manual_) env_.Reached("safe_mode_manual_loaded");
  return {};
}

// ---- what is asked ---------------------------------------------------------------------------------

Mode::Mode SafeMode::mode() const { return manual_ ? Mode::MANUAL : starting_ ? Mode::STARTING : Mode::OFF; }

bool SafeMode::MayDelete() const { return mode() == Mode::OFF || PICKET_MUTANT(quiet_deletes); }

Status SafeMode::CheckDelete() const {
  if (MayDelete()) return {};
  env_.Reached("safe_mode_refused_delete");
  return Fail(Error(Code::kSafeMode, fmt::format("replicas cannot be deleted in {}", Describe()))
                  .WithNextStep("wait with 'picket admin safemode wait', or see what is missing with 'picket admin "
                                "safemode get' (settings: safemode_threshold, safemode_extension)"));
}

Status SafeMode::MayChange() const {
  if (!manual_ || PICKET_MUTANT(quiet_changes)) return {};
  return Fail(Error(Code::kSafeMode, "the cluster is read-only: an operator put it in safe mode")
                  .WithNextStep("an operator can end it with 'picket admin safemode leave'"));
}

Status SafeMode::MayChange(proto::Method method) const {
  return MethodRule::Of(method).Has(MethodRule::kInSafeMode) ? Status() : MayChange();
}

Nanos SafeMode::extension_left() const {
  if (!starting_ || !enough_since_) return Nanos(0);
  return std::max(Nanos(0), *enough_since_ + options_.extension - env_.Now());
}

std::string SafeMode::Describe() const {
  std::string text = manual_ ? "safe mode: entered by an operator" : "safe mode: starting";
  if (!starting_) return manual_ ? text : "off";
  if (manual_) text += ", and startup is not complete";
  if (!count_) return text + "; the chunks are being counted";
  text += fmt::format("; {} of {} chunks are reported, {} are needed", count_->reported, count_->chunks,
                      EnoughChunks(count_->chunks, options_.threshold));
  if (reports_.awaited() > 0) return text + fmt::format("; {} chunkservers are still reporting", reports_.awaited());
  if (enough_since_) text += fmt::format(", it ends in {:.1f} s", std::chrono::duration<double>(extension_left()).count());
  return text;
}

// ---- what an operator does -------------------------------------------------------------------------

void SafeMode::SetManual(bool manual) {
  manual_ = manual;
  serving_.SetSafeMode(manual_ || starting_);
  serving_.SetQuiet(manual && !PICKET_MUTANT(quiet_background));
  changed_.NotifyAll();
}

void SafeMode::Enter(Batch* batch) {
  batch->Put(keys::Counter(keys::kManualSafeMode), keys::EncodeU64(1));
  SetManual(true);
}

Status SafeMode::Leave(Batch* batch) {
  const bool missing = starting_ && !manual_ && (!count_ || count_->missing_count() > 0);
  if (missing && !PICKET_MUTANT(leave_missing)) {
    std::string what = "the chunks are not counted yet";
    if (count_) {
      what = fmt::format("{} chunks have no reported replica:", count_->missing_count());
      constexpr size_t kNamed = 5;
      for (size_t i = 0; i < std::min(kNamed, count_->missing.size()); ++i) what += " " + ToString(count_->missing[i]);
      if (count_->missing_count() > kNamed) what += " …";
    }
    return Fail(Error(Code::kConflict, "cannot leave safe mode: " + what)
                    .WithNextStep("start the servers that 'picket admin safemode get' lists, or continue without those "
                                  "chunks: picket admin safemode force-exit"));
  }
  if (!manual_) {
    EndStart("an operator left it, and nothing is missing");
    return {};
  }
  batch->Remove(keys::Counter(keys::kManualSafeMode));
  SetManual(false);
  return {};
}

void SafeMode::ForceExit(Batch* batch) {
  if (manual_) batch->Remove(keys::Counter(keys::kManualSafeMode));
  if (starting_) EndStart("forced by an operator");
  serving_.confirmation().Waive(env_.Now());
  SetManual(false);
}

// ---- counting --------------------------------------------------------------------------------------

Task<Result<SafeModeCount>> SafeMode::Count() {
  SafeModeCount count;
  count.after_all_reports = HasHeardAll();
  ChunkId after;
  boost::unordered_flat_map<uint64_t, ServerAvailability> known;
  Mono known_since = env_.Now();
  const std::function<ServerAvailability(ServerId)> availability = [&](ServerId id) {
    const auto [entry, is_new] = known.try_emplace(id.value);
    if (is_new) entry->second = view_.AvailabilityOf(id);
    return entry->second;
  };
  reports_.Update();
  for (size_t finished = reports_.finished();;) {
    co_await chunks_.PreloadScan(after, kStep);
    const Mono begun = env_.Now();
    if (begun - known_since >= kInterval) {
      known.clear();
      known_since = begun;
    }
    auto rows = chunks_.Scan(after, kStep);
    if (!rows) co_return Fail(rows.error());
    for (const ChunkRow& row : *rows) {
      const bool must_exist = row.record.inode() != 0 && (row.record.sealed() || PICKET_MUTANT(count_unsealed));
      if (!must_exist || (IsFragment(row.record) && !PICKET_MUTANT(safe_mode_fragments))) continue;
      ++count.chunks;
      const Redundancy redundancy = JudgeRedundancy(row.record, view_.Replicas(row.id, &row.record), availability);
      // Only repair can make damaged copies whole, and it waits for the end of safe mode.
      const bool reported = redundancy.CanBeRead(&Redundancy::readable_in_session) ||
                            (redundancy.MayBeSalvaged() && !PICKET_MUTANT(safe_mode_salvage));
      if (reported) ++count.reported;
      if (redundancy.MeetsGoal(&Redundancy::readable_in_session)) ++count.at_goal;
      if (!reported && count.missing.size() < SafeModeCount::kMaxMissing) count.missing.push_back(row.id);
    }
    if (rows->size() < kStep) co_return count;
    after = rows->back().id;
    const bool awaited = reports_.Update();
    if (std::exchange(finished, reports_.finished()) != reports_.finished()) {
      count = SafeModeCount();
      count.after_all_reports = HasHeardAll();
      after = ChunkId();
      known.clear();
    }
    const Nanos pause = awaited ? kIdlePauses * (env_.Now() - begun) : Nanos(0);
    co_await env_.Sleep(pause);
  }
}

bool SafeMode::EveryServerReported() const {
  return std::ranges::all_of(servers_.all(), [](const auto& entry) { return entry.second.reported; });
}

bool SafeMode::HasHeardAll() const {
  const auto registered = [this](const auto& known) { return servers_.Find(known.first) != nullptr; };
  return serving_.Check() && !known_.all().empty() && std::ranges::all_of(known_.all(), registered) &&
         EveryServerReported();
}

bool SafeMode::LacksChunks() const {
  if (!starting_ || !count_ || enough_since_ || reports_.awaited() > 0) return false;
  return count_->after_all_reports || !HasHeardAll();
}

bool SafeMode::IsFirstStartAfterRestore() const {
  const std::vector<record::Activation>& history = store_.activations();
  return history.size() >= 2 && history.back().timeline() != history[history.size() - 2].timeline() &&
         !PICKET_MUTANT(restore_ends_safe_mode);
}

void SafeMode::Judge(const SafeModeCount& count) {
  if (count.chunks == 0) return EndStart("there is no chunk");
  if (count.at_goal == count.chunks && EveryServerReported()) {
    env_.Reached("safe_mode_complete");
    known_.StopExpectingAbsent();
    return EndStart("all replicas of all chunks are reported");
  }
  const bool enough = count.reported >= EnoughChunks(count.chunks, options_.threshold) || PICKET_MUTANT(start_threshold);
  // After a restore, chunks may be missing for good.
  if ((enough || IsFirstStartAfterRestore()) && HasHeardAll()) return EndStart("every chunkserver has reported");
  if (!enough) {
    if (enough_since_) env_.Reached("safe_mode_lost_ground");
    enough_since_.reset();
    return;
  }
  if (!enough_since_) enough_since_ = env_.Now();
  if (extension_left() > Nanos(0) && !PICKET_MUTANT(start_extension)) return;
  if (reports_.Update()) return;
  env_.Reached("safe_mode_extended");
  EndStart("enough chunks are reported, for long enough");
}

void SafeMode::EndStart(std::string_view why) {
  PICKET_LOG(env_, kInfo, "startup safe mode has ended: {}; chunks may be repaired and deleted{}", why,
             manual_ ? " when the operator leaves safe mode" : "");
  starting_ = false;
  serving_.SetSafeMode(manual_);
  enough_since_.reset();
  changed_.NotifyAll();
}

void SafeMode::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the count for safe mode",
              .effect = TaskEffect::kObserves,
              .interval = kInterval,
              .starts_at_once = true,
              .retry = 1s,
              .step = [this](const TaskContext&) { return Step(); }});
}

StepResult SafeMode::Step() {
  if (!starting_) co_return NextStep::Done();
  const Mono begun = env_.Now();
  auto count = co_await Count();
  // An operator may have ended it meanwhile.
  if (!starting_) co_return NextStep::Done();
  if (!count) co_return Fail(count.error());
  const uint64_t before = count_ ? count_->at_goal : 0;
  count_ = std::move(*count);
  Judge(*count_);
  if (!starting_) co_return NextStep::Done();
  const Nanos took = env_.Now() - begun;
  if (reports_.Update()) {
    // A count decides nothing meanwhile, and takes the time that the reports need.
    const Mono next = env_.Now() + std::max(kInterval, took * kIdlePauses);
    while (env_.Now() < next && reports_.Update()) co_await env_.Sleep(kInterval);
    co_return NextStep::More();
  }
  Nanos pause = std::max(kInterval, took * (count_->at_goal == before ? kIdlePauses : kPauses));
  if (enough_since_) pause = std::min(pause, std::max(kInterval, extension_left()));
  co_return NextStep::Pause(pause);
}

}  // namespace picket
