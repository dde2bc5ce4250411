// A node's own credentials. It makes its key once, and keeps it in its state directory, where the mounts read it.
#pragma once

#include <string>

#include "common/base/error.h"

namespace picket::csi {

struct NodeLogin {
  std::string credentials;  // the directory; empty on a cluster without security
  std::string host;         // whom the node's volumes are granted to
};

// Logs in with the invitation if the node has no credentials for that cluster, or if the master refuses them. With
// credentials, it succeeds also while the cluster is down.
Result<NodeLogin> LogIn(const std::string& masters, const std::string& state_directory,
                        const std::string& invitation_file);
// Renews the certificate if it is due. A mount does so too, but a node may have none for months.
void RenewLogin(const std::string& masters, const NodeLogin& login);

}  // namespace picket::csi
