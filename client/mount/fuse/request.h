// One request of the kernel, from its arrival to its reply. Everything here runs on the loop.
//
// Signals. The kernel reports the first signal that a waiting thread gets, but not which it was. It then waits for the
// reply, even if the process is killed, and passes EINTR on in spite of SA_RESTART (request_wait_answer in
// fs/fuse/dev.c). A lookup may be the first half of a rename, and a read may be a page fault, for which an error is
// SIGBUS. So a request ends early only for the reasons of EndedBy, which the mount finds in /proc. Of a caller that it
// cannot see there, it knows no such reason, and the request waits for the cluster.
#pragma once

#include <sys/stat.h>

#include <map>
#include <memory>
#include <optional>
#include <string_view>

#include "client/mount/fuse/accounts.h"
#include "client/mount/fuse/call_stats.h"
#include "client/mount/fuse/device.h"
#include "client/mount/mount.h"

namespace picket::fuse {

// Whose identity goes with a call.
enum class Identity : uint8_t {
  kMountUser,      // the mount serves one user
  kUser,           // the caller's name; a secure master knows the groups
  kUserAndGroups,  // the caller's name and groups
  kNumbers,        // in a volume: the caller's IDs, which only say who owns what it creates
};

// What libfuse passes to each operation.
struct Services {
  Env& env;
  mount::Mount& mount;
  Device& device;
  AccountMap& users;
  AccountMap& groups;
  CallStats& stats;
  Identity identity;
  Fn on_ready;                    // runs once the kernel has the reply to INIT
  uint32_t job_supervisor = 0;    // see mount::Options
  bool opens_directories = true;  // otherwise the kernel does that itself, and caches their listings
  // By the user's name and then those of the groups. The mount finds a user's client by the pointer.
  std::map<std::vector<std::string>, std::shared_ptr<const mount::User>> recent_users = {};
};

mount::Kind KindOfMode(mode_t mode);
// Nothing if the owner or the group must be looked up first.
std::optional<fuse_entry_param> CachedParamOf(const Services& services, const mount::Entry& entry);
// Replies with the entry, and with `file` as to a creation. False if the kernel has not taken the reply.
bool DeliverEntry(fuse_req_t request, mount::Entry entry, fuse_entry_param param, const fuse_file_info* file = nullptr);
inline double SecondsOf(Nanos duration) { return std::chrono::duration<double>(duration).count(); }

class Request {
 public:
  static constexpr size_t kMaxRecentUsers = 1024;

  // `operation` must be a literal.
  Request(fuse_req_t request, std::string_view operation);
  ~Request();
  Request(const Request&) = delete;

  // Finds the caller's names. Without it, caller() has no user, as for a call on an open file.
  Task<Status> Identify();
  // The default of an operation. It may call one of the next two before it first waits.
  void HeedCtrlC() { ended_by_ = EndedBy::kCtrlC; }
  // For a wait that programs expect any signal to end.
  void HeedAllSignals() { ended_by_ = EndedBy::kAnySignal; }
  // For a call that changes something. It may take effect after it was interrupted, and a program repeats a call that
  // has failed with EINTR. So only the end of its process interrupts it.
  void MarkAsChange() { ended_by_ = EndedBy::kFatalSignal; }
  // For a close. No signal reaches an exiting process, so its close would wait for the cluster without a limit. If it
  // is the command of a job, the close returns early, because the job's supervisor waits for the writes and reports a
  // loss.
  void LetExitingJobGo();
  const mount::Caller& caller() const { return caller_; }
  mount::Mount& mount() const { return services_.mount; }
  Services& services() const { return services_; }
  fuse_req_t raw() const { return request_; }

  Task<Result<struct stat>> StatOf(const mount::Attributes& attributes);
  Task<Result<fuse_entry_param>> ParamOf(const mount::Entry& entry);

  // These reply, unless they return an error.
  Status Reply(Status outcome);
  Task<Status> ReplyEntry(Result<mount::Entry> entry);
  Task<Status> ReplyAttributes(Result<mount::Attributes> attributes);
  void ReplyError(const Error& error);

 private:
  // Each includes those before it.
  enum class EndedBy : uint8_t { kFatalSignal, kCtrlC, kAnySignal };

  // For a request whose thread has got a signal.
  bool ShouldEnd() const;
  // Repeats until it has interrupted the call.
  void CheckSignalsSoon(Nanos delay = {});

  fuse_req_t const request_;  // libfuse frees it with the reply
  Services& services_;
  const std::string_view operation_;
  const Mono began_;
  EndedBy ended_by_ = EndedBy::kFatalSignal;  // until the operation starts, it may be a change
  std::optional<ScopedTimer> signal_check_;
  std::optional<ScopedTimer> exit_check_;
  mount::Caller caller_;
};

enum class Needs : uint8_t { kUser, kHandleOnly };

template <class... Args>
Task<> RunOperation(std::unique_ptr<Request> request, Needs needs, Task<Status> (*operation)(Request*, Args...),
                    Args... args) {
  Status outcome;
  if (needs == Needs::kUser && request->services().identity != Identity::kMountUser) {
    outcome = co_await request->Identify();
  }
  request->HeedCtrlC();
  if (outcome) outcome = co_await operation(request.get(), std::move(args)...);
  if (!outcome) request->ReplyError(outcome.error());
}

// Starts `operation`, which either replies or returns the error to reply with. Its arguments are copies, because
// libfuse's last only for the callback.
template <class... Args>
void StartOperation(fuse_req_t raw, std::string_view name, Needs needs, Task<Status> (*operation)(Request*, Args...),
                    std::type_identity_t<Args>... args) {
  auto request = std::make_unique<Request>(raw, name);
  Env& env = request->services().env;
  env.Spawn(RunOperation<Args...>(std::move(request), needs, operation, std::move(args)...));
}

inline Services& ServicesOf(fuse_req_t request) { return *static_cast<Services*>(fuse_req_userdata(request)); }

}  // namespace picket::fuse
