#include "tests/sim/world/node.h"

#include <fmt/format.h>

#include "tests/sim/world/fs.h"
#include "tests/sim/world/net.h"

namespace picket::sim {
namespace {

constexpr int64_t kBillion = 1'000'000'000;
constexpr Nanos kWallOrigin = std::chrono::seconds(1'800'000'000);  // an arbitrary day in 2027

}  // namespace

Node::Node(World& world, uint32_t index, std::string name)
    : world_(world),
      index_(index),
      name_(std::move(name)),
      rng_(world.Stream("node " + std::to_string(index))),
      clock_rng_(world.Stream("clock " + std::to_string(index))),
      compute_rng_(world.Stream("compute " + std::to_string(index))),
      disk_(*this),
      drift_ppb_(clock_rng_.Range(-world.config().drift_ppb_max, world.config().drift_ppb_max)) {}

Node::~Node() { PICKET_CHECK(!alive_); }

void Node::Start(Factory factory) {
  PICKET_CHECK(!alive_ && !tearing_down_);
  factory_ = std::move(factory);
  ++incarnation_;
  if (!powered_) ++machine_boots_;
  alive_ = powered_ = true;
  paused_ = false;
  condemned_.reset();
  world_base_ = world_.now();
  local_base_ = Nanos(clock_rng_.Range(0, world_.config().skew_max.count()));
  world_.Mix(uint64_t{index_} * 1'000'003 + incarnation_);
  world_.Note(this, LogLevel::kInfo, fmt::format("starts, incarnation {}", incarnation_));
  disk_.Mount();
  net_ = std::make_unique<SimNet>(*this);
  fs_ = std::make_unique<SimFs>(*this);
  if (factory_) process_ = factory_(*this);
}

void Node::Crash(Death death) {
  if (!alive_ || tearing_down_ || condemned_) return;
  world_.Note(this, LogLevel::kInfo, death == Death::kPower ? "loses power" : "is killed");
  condemned_ = death;
  // The tasks of this node may be on the stack: the world calls Die when they have left it.
  if (!running_) Die(death);
}

void Node::Die(Death death) {
  PICKET_CHECK(alive_ && !tearing_down_);
  tearing_down_ = true;
  world_.Mix(uint64_t{index_} ^ (death == Death::kPower ? 0xdead'0000ull : 0xdead'1111ull));
  net_->OnCrash(death == Death::kPower);
  fs_->OnCrash();
  alive_ = paused_ = parked_ = clock_stands_ = false;
  clock_stopped_at_.reset();
  condemned_.reset();
  ++incarnation_;

  // Frames first, wherever they wait, then the objects they used. Unwinding posts to the executor of
  // the dead incarnation, which fills the graveyard.
  { auto timers = std::exchange(timers_, {}); }
  { auto held = std::exchange(held_, {}); }
  world_.DropReady(this);
  EmptyGraveyard();
  process_.reset();
  EmptyGraveyard();
  fs_.reset();
  net_.reset();

  if (death == Death::kPower) {
    powered_ = false;
    disk_.LosePower();
  }
  tearing_down_ = false;
  for (auto& observer : world_.death_observers_) observer(*this, death == Death::kPower);
}

void Node::EmptyGraveyard() {
  AbandonAll();
  while (!graveyard_.empty()) {
    { auto dead = std::move(graveyard_.front()); graveyard_.pop_front(); }
    AbandonAll();
  }
}

void Node::Restart(Death death) {
  if (alive_) Crash(death);
  Start(factory_);
}

void Node::Pause() {
  if (!alive_ || paused_) return;
  world_.Note(this, LogLevel::kInfo, "pauses");
  world_.Mix(uint64_t{index_} ^ 0xaa00ull);
  paused_ = true;
}

void Node::PauseWithClockAt(Mono time) {
  if (!alive_) return;
  Pause();
  world_.Note(this, LogLevel::kInfo, "its clock stops");
  clock_stopped_at_ = time;
  clock_stands_ = true;
}

void Node::Resume() {
  if (!paused_) return;
  world_.Note(this, LogLevel::kInfo, "resumes");
  world_.Mix(uint64_t{index_} ^ 0xbb00ull);
  paused_ = false;
  if (clock_stands_) {
    local_base_ = Now().time_since_epoch();
    world_base_ = world_.now();
    clock_stands_ = false;
    for (auto& [id, timer] : timers_) Arm(id, timer.when);
  }
  ReleaseHeld();
}

void Node::ReleaseHeld() {
  for (auto& [fn, vital] : std::exchange(held_, {})) world_.MakeReady(this, std::move(fn), vital);
}

void Node::Park(Nanos time) {
  parked_time_ += time;
  ++parked_reads_;
}

void Node::EndStep() {
  const uint64_t reads = std::exchange(parked_reads_, 0);
  if (reads == 0) return;
  if (disk_.cache_dropped() && reads > world_.max_parked_reads_) {
    world_.Fail("I720", fmt::format("one step of {} has waited for {} reads from the disk", name_, reads));
  }
  parked_ = true;
  AtVital(Now() + std::exchange(parked_time_, {}), [this] {
    parked_ = false;
    ReleaseHeld();
  });
}

void Node::SetDrift(int64_t ppb) {
  const Nanos local = ToLocal(world_.now());
  world_base_ = world_.now();
  local_base_ = local;
  drift_ppb_ = ppb;
  for (auto& [id, timer] : timers_) Arm(id, timer.when);
}

Nanos Node::ToLocal(Nanos world) const {
  const int64_t passed = (world - world_base_).count();
  return local_base_ + Nanos(passed + static_cast<int64_t>(__int128{passed} * drift_ppb_ / kBillion));
}

Nanos Node::ToWorld(Nanos local) const {
  const int64_t passed = (local - local_base_).count();
  Nanos world = world_base_ + Nanos(static_cast<int64_t>(__int128{passed} * kBillion / (kBillion + drift_ppb_)));
  while (ToLocal(world) < local) ++world;
  return world;
}

int64_t Node::WallNanos() { return (kWallOrigin + world_.now() + wall_offset_).count(); }

std::string Node::RandomBytes(size_t n) {
  std::string bytes(n, '\0');
  for (char& c : bytes) c = static_cast<char>(rng_.Next() >> 56);
  return bytes;
}

void Node::Post(Fn fn) {
  if (alive_ && !tearing_down_) {
    world_.MakeReady(this, std::move(fn));
  } else if (tearing_down_) {
    graveyard_.push_back(std::move(fn));
  }
}

TimerId Node::At(Mono when, Fn fn) {
  if (!alive_ || tearing_down_) return 0;
  const TimerId id = next_timer_++;
  timers_.emplace(id, Timer{when, std::move(fn)});
  Arm(id, when);
  return id;
}

void Node::PostVital(Fn fn) {
  if (!alive_ || tearing_down_) return Post(std::move(fn));
  world_.MakeReady(this, std::move(fn), /*vital=*/true);
}

TimerId Node::AtVital(Mono when, Fn fn) {
  const TimerId id = At(when, std::move(fn));
  if (id != 0) timers_.at(id).vital = true;
  return id;
}

void Node::Arm(TimerId id, Mono when) {
  const Nanos local = std::max(when.time_since_epoch(), ToLocal(world_.now()));
  world_.Push({.when = std::max(world_.now(), ToWorld(local)),
               .sequence = world_.sequence_++,
               .node = this,
               .incarnation = incarnation_,
               .timer = id});
}

void Node::Cancel(TimerId id) noexcept {
  auto it = timers_.find(id);
  if (it == timers_.end()) return;
  auto dead = std::move(it->second);
  timers_.erase(it);
}

void Node::Fire(TimerId id) {
  auto it = timers_.find(id);
  if (it->second.when > Now()) return;  // armed anew when the rate of the clock changed
  Fn fn = std::move(it->second.fn);
  const bool vital = it->second.vital;
  timers_.erase(it);
  world_.MakeReady(this, std::move(fn), vital);
}

Task<> Node::Offload(Fn fn) {
  // The worker gets to it a little later; meanwhile other tasks run.
  co_await Sleep(fs_->OffloadDelay());
  while (disk_.faults.hung) co_await Sleep(100ms);
  co_await Sleep(fs_->RunOffloaded(std::move(fn)));
}

Task<> Node::Compute(Fn fn) {
  fn();
  co_await Sleep(compute_rng_.Range(1, 200) * 1us);
}

Net& Node::net() { return *net_; }
Fs& Node::fs() { return *fs_; }

void Node::Log(LogLevel level, std::string_view message) {
  if (LogEnabled(level)) world_.Note(this, level, message);
}

void Node::Trace(const ProtocolEvent& event) {
  if (!dying()) world_.Observe(*this, event);
}

void Node::Fatal(std::string what) {
  if (!dying()) world_.Fail("fatal", name_ + ": " + what);
}

void Node::Reached(std::string_view mark) {
  if (!dying()) ++world_.marks_[std::string(mark)];
}

bool Node::Buggify(std::string_view site) { return !dying() && world_.Buggify(site); }

}  // namespace picket::sim
