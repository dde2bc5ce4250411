// `picket mount` as a process that can be paused, and a program that uses a file in it. The demonstration itself never
// touches a mount, because a call to a paused one cannot be interrupted.
#pragma once

#include <sys/types.h>

#include <memory>
#include <string>
#include <string_view>

#include "client/cli/demo/stage.h"
#include "client/cli/engine/copy/local_file.h"

namespace picket::cli::demo {

// Why this machine cannot mount; empty if it can.
std::string WhyNoMounts();

class MountProcess {
 public:
  // Mounts the stage's cluster on the new directory `name` in the stage's.
  static Result<std::unique_ptr<MountProcess>> Start(Stage& stage, const std::string& name);
  // Kills both processes, unmounts, and removes the directory.
  ~MountProcess();
  MountProcess(const MountProcess&) = delete;

  Status Pause() const;
  void Resume() const;

  // Starts the program. It opens `path`, waits for an exclusive flock, appends `first` and calls fsync.
  // Returns the errno of the call that failed, or 0.
  Result<int> LockAndWrite(std::string_view path, std::string_view first, std::string_view second);
  // The program appends `second`, calls fsync and closes the file. Returns the same.
  Result<int> WriteAndClose();

 private:
  MountProcess() = default;
  Result<int> AwaitProgram();

  std::string directory_;
  std::string log_;
  pid_t mount_ = 0;
  pid_t program_ = 0;
  LocalFd channel_;  // to the program
};

}  // namespace picket::cli::demo
