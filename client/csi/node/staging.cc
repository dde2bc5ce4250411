#include "client/csi/node/staging.h"

#include <grpcpp/create_channel.h>
#include <sys/stat.h>

#include <filesystem>

#include "client/csi/base/ids.h"
#include "client/csi/base/log.h"
#include "client/csi/mounter.grpc.pb.h"
#include "common/base/volume_paths.h"
#include "common/env/posix/fd.h"

namespace picket::csi {
namespace {

constexpr Nanos kConfirmationTimeout = 30s;
// For the recovery of a dead predecessor's files, or a fail-over. The kubelet gives a call two minutes.
constexpr const char* kWaitOption = "wait=60s";

}  // namespace

// A channel that was kept would be in gRPC's back-off after a restart of the mounter.
template <class Method, class Request, class Response>
Outcome<> Staging::AskMounter(const grpc::ServerContext& call, Method method, const Request& request,
                              Response* response) const {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  const auto channel =
      grpc::CreateCustomChannel("unix:" + mounter_socket_, grpc::InsecureChannelCredentials(), arguments);
  mounter::Mounter::Stub stub(channel);
  const grpc::Status status = (stub.*method)(grpc::ClientContext::FromServerContext(call).get(), request, response);
  if (status.ok()) return {};
  if (channel->GetState(/*try_to_connect=*/false) == GRPC_CHANNEL_READY) {
    return Refuse(status.error_code(), status.error_message());
  }
  return Refuse(grpc::UNAVAILABLE,
                fmt::format("no mounter answers at {}; check that its pod runs on this node", mounter_socket_));
}

Outcome<MountInfo> Staging::Ensure(const grpc::ServerContext& call, const Order& order) {
  const std::string path = order.directory + "/" + DirectoryOfGrant(order.grant);
  for (bool is_new = false;; is_new = true) {
    PICKET_ASSIGN(mount, MountAt(path));
    if (mount && mount->volume != order.volume) {
      return Refuse(grpc::ALREADY_EXISTS,
                    fmt::format("{} holds something other than the volume {}", path, order.volume));
    }
    if (mount) {
      const MountHealth health = probe_.Ask(*mount, MountProbe::Depth::kMaster, kConfirmationTimeout);
      if (health.error == 0) {
        // Only now, because a late call with an old grant must not end the present mount.
        if (const auto cleared = Clear(call, order.directory, order.volume, path); !cleared)
          Log("{}", cleared.error().message);
        return *mount;
      }
      const std::string trouble = fmt::format("the mount of {} {}", order.volume, health.Describe());
      if (is_new || !health.dead()) return Refuse(grpc::UNAVAILABLE, trouble);
      Log("{}, and is replaced", trouble);
      if (const auto ended = Unmount(call, path); !ended && ended.error().code != grpc::DATA_LOSS) {
        return Refuse(ended.error());
      }
    } else if (is_new) {
      return Refuse(grpc::UNAVAILABLE, fmt::format("the mounter's mount at {} is not visible here; give both pods the "
                                                   "kubelet's directory with mountPropagation: Bidirectional",
                                                   path));
    }
    PICKET_TRY(Mount(call, order, path));
  }
}

Outcome<> Staging::CheckCapability(const grpc::ServerContext& call, const MountInfo& staged, const Order& order,
                                   grpc::StatusCode code) const {
  mounter::CapabilityRequest request;
  request.set_directory(staged.path);
  mounter::CapabilityResponse response;
  const Outcome<> asked = AskMounter(call, &mounter::Mounter::Stub::GetCapability, request, &response);
  // A mounter of release 0.6.0 does not know, and runs until its node is drained.
  if (!asked && asked.error().code != grpc::UNIMPLEMENTED) return asked;
  if (response.capability().empty() || response.capability() == order.capability.key) return {};
  return Refuse(code, fmt::format("this node has mounted the volume {} with another access mode or other mount "
                                  "options; stop its pods on this node first",
                                  order.volume));
}

Outcome<> Staging::Clear(const grpc::ServerContext& call, const std::string& directory, const std::string& volume,
                         const std::string& except) {
  std::vector<std::string> paths;
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end; at.increment(error)) {
    if (at->path() != except) paths.push_back(at->path());
  }
  if (error && error != std::errc::no_such_file_or_directory) {
    return Refuse(posix::ErrnoError(error.value(), "list", directory));
  }
  for (const std::string& path : paths) {
    PICKET_ASSIGN(mount, MountAt(path));
    if (mount && mount->volume != volume) continue;
    PICKET_TRY(Unmount(call, path));
  }
  return {};
}

Outcome<> Staging::Mount(const grpc::ServerContext& call, const Order& order, const std::string& path) {
  if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) return Refuse(posix::ErrnoError(errno, "create", path));
  mounter::MountRequest request;
  request.set_directory(path);
  request.set_source(masters_ + ":" + VolumeDataPath(order.volume));
  request.set_capability(order.capability.key);
  request.mutable_options()->Assign(order.capability.mount_options.begin(), order.capability.mount_options.end());
  request.add_options("grant=" + order.grant);
  request.add_options(kWaitOption);
  if (!login_.credentials.empty()) request.add_options("credentials=" + login_.credentials);
  mounter::Done done;
  Outcome<> mounted = AskMounter(call, &mounter::Mounter::Stub::Mount, request, &done);
  const grpc::StatusCode code = mounted ? grpc::OK : mounted.error().code;
  // After these codes no process is left, and the kubelet expects an empty directory.
  if (code == grpc::INVALID_ARGUMENT || code == grpc::FAILED_PRECONDITION || code == grpc::INTERNAL) {
    ::rmdir(path.c_str());
  }
  return mounted;
}

// The directory goes last, so a repeated call still finds it and waits for the process.
Outcome<> Staging::Unmount(const grpc::ServerContext& call, const std::string& path) {
  mounter::UnmountRequest request;
  request.set_directory(path);
  mounter::Done done;
  Outcome<> ended = AskMounter(call, &mounter::Mounter::Stub::Unmount, request, &done);
  if (!ended && ended.error().code != grpc::DATA_LOSS) return ended;
  if (::rmdir(path.c_str()) != 0 && errno != ENOENT) return Refuse(posix::ErrnoError(errno, "remove", path));
  return ended;
}

}  // namespace picket::csi
