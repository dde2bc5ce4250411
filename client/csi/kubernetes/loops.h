// The two loops that act on Kubernetes' objects. Each runs for ever, and derives every step from what it reads, so it
// may be killed at any time, or run twice.
#pragma once

#include <string>

#include "client/csi/base/connection.h"
#include "client/csi/base/mount_probe.h"

namespace picket::csi {

struct KubernetesOptions {
  std::string api_server;       // an https URL
  std::string service_account;  // the directory with the files token and ca.crt
  std::string driver_name;
  Nanos interval{};
};

// In the controller: fences the volumes of a silent or deleted node, and then deletes their pods.
[[noreturn]] void MoveVolumesFromLostNodes(const KubernetesOptions& options, Connection& connection);
// In the node plugin: deletes the pods whose mount has died, so that their controllers replace them.
[[noreturn]] void RestartPodsOfDeadMounts(const KubernetesOptions& options, const std::string& node, MountProbe& probe);

}  // namespace picket::csi
