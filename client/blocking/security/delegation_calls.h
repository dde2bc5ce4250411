// Blocking DELEGATION requests, for tokens and access keys.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/error.h"
#include "picket/client.h"
#include "proto/delegation.pb.h"

namespace picket::client {

picket::Result<proto::DelegationResponse> SendDelegation(const Options& options,
                                                         const proto::DelegationRequest& request,
                                                         const std::vector<std::string>& sequencers = {});
// All pages of a listing action. An empty user is the caller, and "*" stands for all.
picket::Result<std::vector<proto::DelegationToken>> ListDelegations(const Options& options,
                                                                    proto::DelegationRequest::Action action,
                                                                    std::string_view user);

}  // namespace picket::client
