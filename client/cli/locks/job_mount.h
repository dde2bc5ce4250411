// The mount of `picket lock --mount` and of `picket volume run`. Through the first, only descendants of this process
// can change anything.
//
// The mount's process has a session of its own, and a socket as its standard input. It sends the directory that it has
// covered when it is ready, and one byte when it has stored everything. It ignores signals, and unmounts when the
// socket ends, also if this process is killed. The directory stays in the socket until Stop, and so stays claimed for
// as long as this process or the supervisor lives. A mount that loses its volume sends 'F' and closes its side.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "client/cli/locks/child.h"
#include "client/cli/locks/directory_shield.h"
#include "client/cli/shell/context.h"
#include "common/env/posix/fd.h"

namespace picket::cli {

class JobMount {
 public:
  // With an empty `directory` it does nothing. Construct it before the supervisor, which then keeps the socket open
  // until the job has been stopped. Without the mount, the job would write to the local directory.
  JobMount(Context& context, std::string directory);
  bool wanted() const { return !directory_.empty(); }
  pid_t process() const { return process_; }  // after Start; 0 without a mount

  // The job descends from that process too, and can go on saving its state if this one is killed.
  void set_supervisor(pid_t supervisor) { supervisor_ = supervisor; }

  // Both return 0, or an exit code after they have reported the failure.
  // `fence` is a value of PICKET_FENCE that ends with the job's own lock.
  int Start(std::string fence);
  // The same for a volume, for which the mount may wait. `holder` is the value of picket-mount's --holder. If one of
  // the signals comes first, the result is 128 plus its number.
  int StartVolume(const std::string& name, std::string holder, const std::string& options, HeldSignals& signals);
  // Unmounts, also if it is busy, and waits until what was written is stored. Call it before the lock is released.
  // `ended_early`: the supervisor has stopped the job because the mount had ended.
  int Stop(bool ended_early = false);

  // After a failure: the mount has ended without giving up what it held.
  bool has_died() const { return died_; }

  // For the supervisor's copy of this object, in this order. ShieldDirectory comes after the parent's Start.
  void CloseOtherEnd() { other_end_ = {}; }
  void ShieldDirectory();
  bool HasEnded() const;
  void UnshieldDirectory() { shield_.Lower(); }

 private:
  // Returns an errno.
  int OpenSocket();
  // Starts picket-mount, and gives it `other_end_`. 0 after a failure, which it has reported.
  pid_t Spawn(std::vector<std::string> args);
  bool AwaitReady();
  int Launch(std::vector<std::string> args, HeldSignals* signals);
  std::optional<char> AwaitByte() const;

  Context& context_;
  const std::string directory_;
  std::string fence_;
  std::string holder_;  // only with a volume
  bool died_ = false;
  posix::UniqueFd socket_;
  posix::UniqueFd other_end_;
  pid_t process_ = 0;
  pid_t supervisor_ = 0;
  DirectoryShield shield_;
};

}  // namespace picket::cli
