// The life of a mount's process: attach to the cluster, mount, serve, and commit what is left.
#pragma once

#include <optional>
#include <string>

#include "client/core/file_system.h"
#include "client/mount/fuse/invalidator.h"
#include "client/mount/fuse/program/command_line.h"
#include "client/mount/fuse/program/control.h"
#include "client/mount/fuse/request.h"
#include "common/daemon/http_server.h"
#include "common/env/one_shot.h"

namespace picket::fuse {

// Make it and use it on the loop. Calls in flight refer to it, so it must live until the process ends.
class MountProcess {
 public:
  MountProcess(FileSystem& files, Identity identity, Settings settings);

  // Calls `on_ready` when programs can use the mount, and returns when it has been unmounted or a signal has stopped
  // it. kIoError if writes were lost.
  Task<Status> Run(Fn on_ready);

 private:
  Task<Status> Start();
  // A standby may have answered the first contact. Waits for an active master for as long as the settings allow.
  Task<Status> Attach();
  // umount returns before a mount has stored its last writes, and the next mount of the grant would fence it.
  Task<> AwaitPredecessor();
  Task<> AcceptControl();
  // Ends the mount when picket lock closes the socket or dies. No signal ends the mount of a job.
  void FollowJob();
  void VolumeLost(const Error& cause);
  Task<Status> Stop();
  Task<HttpAnswer> AnswerHttp(std::string path);

  PosixEnv& env_;
  const Settings settings_;
  posix::UniqueFd mount_id_claim_;
  Device device_{env_};
  Invalidator invalidator_{env_, device_};
  mount::Mount mount_;
  AccountMap users_{env_, AccountMap::Database::kUsers};
  AccountMap groups_{env_, AccountMap::Database::kGroups};
  CallStats stats_{env_};
  Services services_;
  ControlServer control_;
  HttpServer http_;
  asio::posix::stream_descriptor job_socket_{env_.io()};
  OneShot<bool> ready_{env_};
  OneShot<> ended_{env_};
  bool started_ = false;
};

}  // namespace picket::fuse
