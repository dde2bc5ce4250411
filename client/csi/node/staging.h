// The mounts in a volume's staging directory. Each grant has its own subdirectory there, so the mount table tells which
// grant a mount has, and the node plugin needs no state of its own.
#pragma once

#include <grpcpp/server_context.h>

#include <string>

#include "client/csi/base/capability.h"
#include "client/csi/base/mount_probe.h"
#include "client/csi/node/node_login.h"

namespace picket::csi {

class Staging {
 public:
  struct Order {
    std::string directory;  // without symbolic links
    std::string volume;
    std::string grant;
    Capability capability;
  };

  Staging(std::string mounter_socket, std::string masters, NodeLogin login, MountProbe& probe)
      : mounter_socket_(std::move(mounter_socket)),
        masters_(std::move(masters)),
        login_(std::move(login)),
        probe_(probe) {}

  // Returns a mount of that grant which the master has just confirmed. It replaces a dead one, and then ends
  // those of other grants.
  Outcome<MountInfo> Ensure(const grpc::ServerContext& call, const Order& order);
  // Fails with `code` if that mount was made for another capability.
  Outcome<> CheckCapability(const grpc::ServerContext& call, const MountInfo& staged, const Order& order,
                            grpc::StatusCode code) const;
  // Returns when the volume's mounts there have stored their writes. It removes only their empty directories, and
  // leaves other mounts alone.
  Outcome<> Clear(const grpc::ServerContext& call, const std::string& directory, const std::string& volume,
                  const std::string& except = "");

 private:
  Outcome<> Mount(const grpc::ServerContext& call, const Order& order, const std::string& path);
  Outcome<> Unmount(const grpc::ServerContext& call, const std::string& path);
  template <class Method, class Request, class Response>
  Outcome<> AskMounter(const grpc::ServerContext& call, Method method, const Request& request,
                       Response* response) const;

  const std::string mounter_socket_;
  const std::string masters_;
  const NodeLogin login_;
  MountProbe& probe_;
};

}  // namespace picket::csi
