// One machine of a world: power, clock, disk and network card, and the one process on it, whose Env it
// is. The disk outlives the process; everything else of the process dies with its incarnation.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/one_shot.h"
#include "tests/sim/world/disk.h"
#include "tests/sim/world/world.h"

namespace picket::sim {

class SimFs;
class SimNet;

// The root object of what runs on a node. Destroyed after every task of its incarnation.
struct Process {
  virtual ~Process() = default;
};

// Makes any class a Process.
template <class T>
struct Running final : Process {
  template <class... Args>
  explicit Running(Args&&... args) : object(std::forward<Args>(args)...) {}
  T object;
};

class Node final : public Env {
 public:
  using Factory = std::function<std::unique_ptr<Process>(Env&)>;
  enum class Death {
    kProcess,  // kill -9: the page cache survives, the kernel closes the connections
    kPower,    // un-synced sectors and names may be lost or torn; peers hear nothing
  };

  Node(World& world, uint32_t index, std::string name);
  ~Node() override;

  World& world() { return world_; }
  uint32_t index() const { return index_; }
  const std::string& name() const { return name_; }
  std::string host() const { return "node-" + std::to_string(index_); }
  uint32_t incarnation() const { return incarnation_; }
  // What the kernel calls this boot of the machine.
  std::string boot_id() const { return host() + "-boot-" + std::to_string(machine_boots_); }
  bool alive() const { return alive_; }
  bool powered() const { return powered_; }
  bool paused() const { return paused_; }
  // The tasks and timers that have begun to run on it.
  uint64_t turns() const { return turns_; }
  size_t timer_count() const { return timers_.size(); }  // armed and not yet fired or cancelled
  SimDisk& disk() { return disk_; }
  SimNet& sim_net() { return *net_; }
  // What the peers of its later connections learn, as from a certificate. Null: no TLS. It survives restarts.
  std::shared_ptr<const PeerIdentity> identity;
  // The server whose local socket it can reach; for such a server, itself. Each still has its own clock, disk and faults.
  Node* machine = nullptr;
  size_t min_computed_bytes = 128 << 10;  // Computed suspends for so many bytes or more
  size_t io_thread_count = 0;             // only decides how many connections it makes to a peer
  Process* process() { return process_.get(); }
  // The object inside of a Running<T> process; null when the node is down.
  template <class T>
  T* As() {
    auto* running = dynamic_cast<Running<T>*>(process_.get());
    return running == nullptr ? nullptr : &running->object;
  }

  // Boots and runs the factory's process (none: an empty one). REQUIRES: not alive.
  void Start(Factory factory = {});
  // Ends the incarnation. From inside one of its own tasks: takes effect when that task suspends, and
  // until then its I/O fails and its messages go nowhere.
  void Crash(Death death);
  // Crash if alive, then Start with the last factory.
  void Restart(Death death = Death::kProcess);
  // SIGSTOP and SIGCONT: tasks and timers wait; the kernel goes on taking bytes.
  void Pause();
  void Resume();
  // Pause, during which the monotonic clock stays at that time, as in a virtual machine. REQUIRES: it is not past.
  void PauseWithClockAt(Mono time);
  // The latest such time of this incarnation.
  std::optional<Mono> clock_stopped_at() const { return clock_stopped_at_; }
  // One of its tasks is on the stack.
  bool running() const { return running_; }
  // Parks the running step for a read (env.h). The step ends at once, and the time passes afterwards.
  void Park(Nanos time);
  Nanos parked_time() const { return parked_time_; }
  // The rate of this node's clock, in parts per billion fast.
  void SetDrift(int64_t ppb);
  void JumpWall(Nanos by) { wall_offset_ += by; }
  // True while an incarnation is being torn down or has been condemned: its effects no longer count.
  bool dying() const { return !alive_ || condemned_.has_value(); }

  // Env.
  void Post(Fn fn) override;
  bool parked() const override { return parked_; }
  Mono Now() override { return clock_stands_ ? clock_stopped_at_.value_or(Mono()) : Mono(ToLocal(world_.now())); }
  int64_t WallNanos() override;
  uint64_t Random() override { return rng_.Next(); }
  std::string RandomBytes(size_t n) override;
  TimerId At(Mono when, Fn fn) override;
  void Cancel(TimerId id) noexcept override;
  Task<> Offload(Fn fn) override;
  Task<> Compute(Fn fn) override;
  bool WorthAThread(size_t bytes) override { return bytes >= min_computed_bytes; }
  size_t io_threads() const override { return io_thread_count; }
  Buffer Allocate(size_t size) override { return Buffer::Allocate(size); }
  Net& net() override;
  Fs& fs() override;
  void Log(LogLevel level, std::string_view message) override;
  bool LogEnabled(LogLevel level) override { return level >= world_.config().log_level; }
  void Trace(const ProtocolEvent& event) override;
  void Fatal(std::string what) override;
  bool Buggify(std::string_view site) override;
  void Reached(std::string_view mark) override;

 private:
  friend class World;
  struct Timer {
    Mono when;
    Fn fn;
    bool vital = false;
  };

  void PostVital(Fn fn) override;
  TimerId AtVital(Mono when, Fn fn) override;
  void EndStep();
  void ReleaseHeld();
  void Arm(TimerId id, Mono when);
  void Fire(TimerId id);
  void Die(Death death);
  void EmptyGraveyard();
  Nanos ToLocal(Nanos world) const;
  Nanos ToWorld(Nanos local) const;  // rounded up: ToLocal(ToWorld(x)) >= x

  World& world_;
  const uint32_t index_;
  const std::string name_;
  Rng rng_;
  Rng clock_rng_;
  Rng compute_rng_;
  SimDisk disk_;

  uint32_t incarnation_ = 0;
  bool alive_ = false;
  bool powered_ = false;
  bool paused_ = false;
  bool running_ = false;       // one of its tasks is on the stack
  bool tearing_down_ = false;
  std::optional<Death> condemned_;
  Factory factory_;
  std::unique_ptr<SimNet> net_;
  std::unique_ptr<SimFs> fs_;
  std::unique_ptr<Process> process_;

  int64_t drift_ppb_ = 0;
  Nanos world_base_{};
  Nanos local_base_{};
  Nanos wall_offset_{};
  std::optional<Mono> clock_stopped_at_;
  bool clock_stands_ = false;

  std::map<TimerId, Timer> timers_;
  TimerId next_timer_ = 1;
  std::vector<std::pair<Fn, bool>> held_;  // ready while paused or parked, and whether it is vital
  bool parked_ = false;
  Nanos parked_time_{};  // of the running step
  uint64_t parked_reads_ = 0;
  std::list<Fn> graveyard_;  // posted by unwinding frames of a dead incarnation
  uint32_t machine_boots_ = 0;
  uint64_t turns_ = 0;
};

namespace internal {
template <class T>
struct TaskResult {
  std::optional<T> value;
};
template <class T>
Task<> RunAndKeep(std::shared_ptr<TaskResult<T>> result, Task<T> task) {
  T value = co_await std::move(task);
  result->value.emplace(std::move(value));
}
inline Task<Unit> AsUnit(Task<> task) {
  co_await std::move(task);
  co_return Unit{};
}
}  // namespace internal

// Runs a task on the node until it ends, and the world with it. Empty when the node died or `limit`
// passed first. Boots a node that is off.
template <class T>
std::optional<T> RunTask(World& world, Node& node, Task<T> task, Nanos limit = 1h) {
  if (!node.alive()) node.Start();
  auto result = std::make_shared<internal::TaskResult<T>>();
  node.Spawn(internal::RunAndKeep<T>(result, std::move(task)));
  world.RunUntil([&] { return result->value.has_value() || result.use_count() == 1; }, limit);
  if (!result->value) world.RunFor(0s);  // what it threw is on its way to Fatal
  return std::move(result->value);
}
// True when the task ended.
inline bool RunTask(World& world, Node& node, Task<> task, Nanos limit = 1h) {
  return RunTask<Unit>(world, node, internal::AsUnit(std::move(task)), limit).has_value();
}

}  // namespace picket::sim
