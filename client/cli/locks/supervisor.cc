#include "client/cli/locks/supervisor.h"

#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <new>
#include <thread>
#include <utility>

#include "client/cli/locks/descendants.h"
#include "client/cli/output/text.h"
#include "common/env/posix/boot_clock.h"

namespace picket::cli {
namespace {

using posix::BootClock;
using std::chrono::milliseconds;

constexpr milliseconds kExpiryPoll{50};
constexpr milliseconds kLongestGrace{5000};
constexpr milliseconds kGraceWithoutVolume{1000};

// Each name and each value ends with a NUL, and an empty name ends the list. None arrives if the lock was not taken.
std::vector<std::pair<std::string, std::string>> ReceiveVariables(int socket) {
  std::string text;
  std::array<char, 4096> buffer{};
  for (ssize_t size = 1; size > 0;) {
    size = read(socket, buffer.data(), buffer.size());
    if (size > 0) text.append(buffer.data(), static_cast<size_t>(size));
  }
  std::vector<std::pair<std::string, std::string>> variables;
  for (size_t at = 0; !text.substr(at).starts_with('\0');) {
    const size_t middle = text.find('\0', at);
    const size_t end = middle == std::string::npos ? middle : text.find('\0', middle + 1);
    if (end == std::string::npos) return {};
    variables.emplace_back(text.substr(at, middle - at), text.substr(middle + 1, end - middle - 1));
    at = end + 1;
  }
  return variables;
}

// Waits a moment and passes a signal on. Returns whether the child has ended.
bool AwaitEnd(const Child& child, HeldSignals& signals) {
  const Child::Wait waited = child.Await(signals, kExpiryPoll);
  if (waited == Child::Wait::kSignal) {
    bool from_terminal = false;
    const int signal = signals.Take(&from_terminal);
    if (signal != 0 && !from_terminal) child.Signal(signal);
  }
  return waited == Child::Wait::kEnded;
}

// Returns whether all descendants have ended in time.
bool AwaitLeftovers(milliseconds patience) {
  for (const auto end = BootClock::now() + patience; !Descendants({}).empty();
       std::this_thread::sleep_for(kExpiryPoll)) {
    if (BootClock::now() >= end) return false;
  }
  return true;
}

bool EndedBySignal(int code) { return code > 128 && code <= 128 + SIGRTMAX; }

}  // namespace

struct Supervisor::Shared {
  std::atomic<BootClock::time_point> expiry;
  // Between SIGTERM and SIGKILL. Written before the variables are sent.
  milliseconds grace{};
  milliseconds grace_after_loss{};
  bool on_volume = false;
  // Read after the supervisor has exited.
  bool lost = false;
  int start_error = 0;
  bool stopped_leftovers = false;
  bool mount_ended = false;

  milliseconds left() const { return std::chrono::floor<milliseconds>(expiry.load() - BootClock::now()); }
  milliseconds GraceNow() const {
    const milliseconds time = left();
    return time > milliseconds(0) ? std::min(grace, time) : grace_after_loss;
  }
};

std::expected<std::unique_ptr<Supervisor>, int> Supervisor::Start(const std::vector<std::string>& command,
                                                                  HeldSignals& signals, JobMount& mount) {
  static_assert(std::atomic<BootClock::time_point>::is_always_lock_free);
  std::unique_ptr<Supervisor> self(new Supervisor(signals, mount));
  void* const memory = mmap(nullptr, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return std::unexpected(errno);
  self->shared_ = new (memory) Shared();
  std::array<int, 2> ends{};
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) return std::unexpected(errno);
  self->socket_ = ends[0];
  auto process = Child::Fork([&, parent = getpid()] {
    mount.CloseOtherEnd();
    return self->Supervise(command, ends[1], parent);
  });
  close(ends[1]);
  if (!process) return std::unexpected(process.error());
  mount.set_supervisor(process->pid());
  self->process_.emplace(std::move(*process));
  return self;
}

Supervisor::~Supervisor() {
  if (socket_ >= 0) {
    close(socket_);
    if (process_) process_->Reap();
  }
  if (shared_ != nullptr) munmap(shared_, sizeof(Shared));
}

int Supervisor::Supervise(const std::vector<std::string>& command, int socket, pid_t parent) {
  // What is sent to the process group, or to all processes named picket, must not end this one too.
  sigset_t all;
  sigfillset(&all);
  sigprocmask(SIG_BLOCK, &all, nullptr);
  prctl(PR_SET_NAME, "lock-supervisor");
  close(socket_);
  const auto variables = ReceiveVariables(socket);
  shared_->lost = variables.empty();
  if (shared_->lost) return 0;
  mount_.ShieldDirectory();
  const int code = RunCommand(command, variables, parent);
  mount_.UnshieldDirectory();
  return code;
}

int Supervisor::RunCommand(const std::vector<std::string>& command,
                           const std::vector<std::pair<std::string, std::string>>& variables, pid_t parent) {
  const auto may_run = [&] {
    shared_->lost = getppid() != parent || shared_->left() <= shared_->grace;
    shared_->mount_ended = mount_.HasEnded();
    return !shared_->lost && !shared_->mount_ended;
  };
  if (!may_run()) return 0;
  auto child = Child::Start(command, variables);
  if (!child) {
    shared_->start_error = child.error();
    return 0;
  }
  while (!AwaitEnd(*child, signals_)) {
    if (may_run()) continue;
    child->StopAll(shared_->mount_ended && shared_->on_volume ? kGraceWithoutVolume : shared_->GraceNow());
    return child->Reap();
  }
  shared_->lost = shared_->left() <= milliseconds(0);
  const int code = child->Reap();
  // A shell that a signal has ended leaves the step running that it was waiting for.
  const bool cut_off = shared_->lost || EndedBySignal(code);
  shared_->stopped_leftovers = mount_.wanted() && !cut_off && !AwaitLeftovers(shared_->GraceNow());
  if (cut_off || shared_->stopped_leftovers) child->StopAll(shared_->GraceNow());
  return code;
}

void Supervisor::PublishExpiry(client::Lock& lock) {
  const auto now = BootClock::now();  // first, so that a pause here cannot extend the lock
  shared_->expiry = now + milliseconds(lock.left_ms());
}

Supervisor::Ending Supervisor::Run(client::Lock& lock, milliseconds lock_delay, const std::string& fence) {
  shared_->grace = std::min(kLongestGrace, milliseconds(lock.left_ms() / 4));
  shared_->grace_after_loss = lock_delay > milliseconds(0) ? std::min(shared_->grace, lock_delay / 4) : shared_->grace;
  PublishExpiry(lock);
  return Run(&lock, {{"PICKET_SEQUENCER", lock.sequencer()},
                     {"PICKET_LOCK_PATH", lock.path()},
                     {"PICKET_LOCK_GENERATION", TokenText(lock.generation())},
                     {"PICKET_FENCE", fence}});
}

Supervisor::Ending Supervisor::RunOnVolume(const std::string& directory) {
  shared_->grace = shared_->grace_after_loss = kLongestGrace;
  shared_->on_volume = true;
  shared_->expiry = BootClock::time_point::max();
  return Run(nullptr, {{"PICKET_VOLUME", directory}});
}

Supervisor::Ending Supervisor::Run(client::Lock* lock,
                                   const std::vector<std::pair<std::string, std::string>>& variables) {
  // The mount must outlast whatever is stopped.
  if (mount_.process() != 0) process_->Spare(mount_.process());
  std::string values;
  for (const auto& [name, value] : variables) values.append(name).append(1, '\0').append(value).append(1, '\0');
  values += '\0';
  send(socket_, values.data(), values.size(), MSG_NOSIGNAL);  // after a failure the command is not started
  close(std::exchange(socket_, -1));
  while (!AwaitEnd(*process_, signals_)) {
    if (lock != nullptr) PublishExpiry(*lock);
    if (shared_->left() <= shared_->grace) process_->Signal(SIGCONT);  // somebody may have suspended the supervisor
  }
  const int code = process_->Reap();
  if (EndedBySignal(code)) StopLeftovers();  // or killed it
  return {code, shared_->lost, shared_->start_error, shared_->stopped_leftovers, shared_->mount_ended};
}

void Supervisor::StopLeftovers() { process_->StopAll(shared_->grace_after_loss); }

}  // namespace picket::cli
