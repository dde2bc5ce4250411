// Who may act for whom: a host for its users, and behind a host a proxy user for others (I285). Pure.
#pragma once

#include "master/operations/security/principals.h"
#include "proto/client_master.pb.h"

namespace picket {

// Whether the user is among the host's, superuser or not.
bool HostLists(const proto::Principal& host, const std::string& user);
// kPermissionDenied unless the attributes of `host` let it act for `user`.
Status CheckHostActsFor(const proto::Principal& host, const proto::Principal& user);

// The row of the user as whom the host's client acts. kPermissionDenied, with ErrorDetail::kProxyDenied if the client's
// real user lacks the grant.
Result<const proto::Principal*> EffectiveUser(const Principals& principals, const proto::Principal& host,
                                              const proto::Caller& client);

// kInvalidArgument for a malformed `proxy_from`.
Status CheckProxyNetworks(const proto::Principal& user);

}  // namespace picket
