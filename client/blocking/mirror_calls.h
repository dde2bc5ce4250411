// The requests with which `picket mirror` carries settings. They are no part of the public library, because their
// messages change with every new setting. REQUIRES: the client comes from Client::Connect or UnderLock.
#pragma once

#include <optional>
#include <string>

#include "client/blocking/error_map.h"
#include "picket/client.h"
#include "proto/guards.pb.h"
#include "proto/mirrors.pb.h"
#include "proto/xattr.pb.h"

namespace picket::client {

Result<proto::MirrorResponse> CallMaster(Client& client, const proto::MirrorRequest& request);
Result<proto::XattrResponse> CallMaster(Client& client, const proto::XattrRequest& request);
Result<proto::GuardResponse> CallMaster(Client& client, const proto::GuardRequest& request);
Result<proto::SummaryResponse> CallMaster(Client& client, const proto::SummaryRequest& request);

Result<> SetWireAcl(Client& client, const std::string& path, const proto::Acl& acl);
// Without a policy, the directory inherits again.
Result<> SetWireCoding(Client& client, const std::string& path, const std::optional<proto::CodingPolicy>& policy);
// The cluster's. The caller must be able to read `path`.
Result<uint32_t> DefaultReplication(Client& client, const std::string& path);

}  // namespace picket::client
