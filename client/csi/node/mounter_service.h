// The mounter runs picket-mount for the node plugin. It is a process of its own, in a pod of its own, so that a restart
// of the driver ends no mount. Its mounts end with it.
#pragma once

#include <sys/types.h>

#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "client/csi/base/calls.h"
#include "client/csi/mounter.grpc.pb.h"

namespace picket::csi {

class MounterService final : public mounter::Mounter::Service {
 public:
  static constexpr size_t kMaxMounts = 1000;

  explicit MounterService(std::string program) : program_(std::move(program)) {}

  grpc::Status Mount(grpc::ServerContext* context, const mounter::MountRequest* request, mounter::Done*) override;
  grpc::Status Unmount(grpc::ServerContext* context, const mounter::UnmountRequest* request, mounter::Done*) override;
  grpc::Status GetCapability(grpc::ServerContext*, const mounter::CapabilityRequest* request,
                             mounter::CapabilityResponse* response) override;
  // Refuses new mounts, and returns when all have stored their writes and ended.
  void Stop();

 private:
  using Lock = std::unique_lock<std::mutex>;
  struct Process {
    std::string capability;
    pid_t pid = 0;
    bool has_mounted = false;
    bool stopping = false;
    std::optional<int> status;  // of waitpid, once it has ended
    std::string last_line;
  };

  Outcome<> AwaitMount(grpc::ServerContext& context, const mounter::MountRequest& request);
  Outcome<std::shared_ptr<Process>> Start(const mounter::MountRequest& request, Lock& lock);
  // The thread that starts a process, notices its mount, copies its log and reaps it.
  void Supervise(const std::string& directory, const std::vector<std::string>& words,
                 const std::shared_ptr<Process>& process);
  Outcome<> End(grpc::ServerContext& context, const std::string& directory, Lock& lock);
  static void AskToStop(Process* process);

  const std::string program_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<std::string, std::shared_ptr<Process>> running_;  // by directory
  bool stopping_ = false;
};

}  // namespace picket::csi
