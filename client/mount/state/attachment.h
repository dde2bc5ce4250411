// The mount's lease at the master (docs/protocol/mount.md), and the clients that call under it.
//
// An attachment that has ended is replaced by the next call that needs one. `on_loss` runs before that, so nothing that
// was held under the old attachment is ever used under the new one.
// That of a volume is never replaced (I1007).
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "client/core/file_system.h"
#include "client/mount/options.h"
#include "client/mount/types.h"
#include "proto/attachments.pb.h"

namespace picket::mount {

// Stands for "no deadline". Sums with it do not overflow.
inline constexpr Nanos kForever = std::chrono::years(20);

using UserRef = std::shared_ptr<const User>;  // null: the mount's own user
using Client = std::shared_ptr<FileSystem>;

// Whether the client sends exactly those of the locks that are not released.
bool Carries(const Client& client, const CarriedLocks& locks);

class Attachment {
 public:
  Attachment(const FileSystem& fs, const Options& options, std::function<void(const Error&)> on_loss);

  // Checks that a master answers, and that the given locks are held.
  Task<Status> Connect();
  // Attaches unless it is attached.
  Task<Status> Ensure();
  Task<Status> Detach();
  // The master has refused a call under attachment `id`.
  void Lose(uint64_t id, const Error& cause);

  // Whether the master may have ended the attachment, because no renewal has succeeded for about the soft limit. Never
  // true for the sole writer of a volume: if it has been replaced, the chunkservers refuse its writes.
  bool InDoubt() const { return id_ != 0 && !sole_writer_ && env_.Now() >= valid_until_; }
  // Returns when it has been renewed or lost.
  Task<> Confirm();

  // For calls as that user, under the present attachment if there is one, without a deadline.
  Client As(const UserRef& user);
  // The same for the caller's changes, which carry its locks.
  Client For(const Caller& caller);
  // The same user, for reading a program that the kernel runs.
  UserRef Executing(const UserRef& user);
  // Whether the client's attachment is still the present one.
  bool Holds(const Client& client) const { return id_ != 0 && client->call().attachment == id_; }

  uint64_t id() const { return id_; }
  bool in_volume() const { return options_.volume.has_value(); }
  // The volume is not shared, so nobody else changes it for as long as this attachment lasts.
  bool sole_writer() const { return sole_writer_; }
  const std::string& NameOf(const UserRef& user) const { return user ? user->name : fs_.call().user; }

 private:
  static constexpr size_t kMaxClients = 1024;  // one for each recent user
  static constexpr Nanos kRetryDelay = 500ms;

  Task<Status> CheckHeld(std::string sequencer);
  Task<Result<proto::AttachResponse>> Ask(Mono* asked);
  void Set(uint64_t id);
  void Renewed(Mono asked, Nanos soft_limit);
  Task<> Renew(uint64_t id, Nanos soft_limit);

  FileSystem fs_;
  Env& env_ = fs_.env();
  const Options& options_;
  const std::function<void(const Error&)> on_loss_;
  uint64_t id_ = 0;
  uint64_t volume_ = 0;
  bool sole_writer_ = false;
  bool detached_ = false;  // for good
  Mono valid_until_;
  Signal changed_{env_};
  FifoLock attaching_{env_};
  std::map<UserRef, Client> clients_;
  std::map<UserRef, UserRef> executing_;
};

}  // namespace picket::mount
