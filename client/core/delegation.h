// Requests about delegation tokens, and a gateway's checks of its clients (docs/protocol/security.md).
//
// A bad token is kPermissionDenied with ErrorDetail::kInvalidToken; an unreachable master never is.
#pragma once

#include <cstdint>
#include <string>

#include "client/core/file_system.h"
#include "common/security/hadoop_token.h"

namespace picket {

// Any action, as the user of `fs`. A host's CallContext must say CERTIFICATE or KERBEROS. Durable on return.
Task<Result<proto::DelegationResponse>> CallDelegation(FileSystem* fs, proto::DelegationRequest request);
// Leaves kind and service empty. `renewer` is a user name or empty, not a Kerberos principal.
Task<Result<HadoopToken>> IssueDelegationToken(FileSystem* fs, std::string renewer);
// Returns the new expiry in milliseconds since the Unix epoch. These two need no password: the caller's name decides.
Task<Result<int64_t>> RenewDelegationToken(FileSystem* fs, std::string identifier);
Task<Status> CancelDelegationToken(FileSystem* fs, std::string identifier);

// For hosts; the user of `fs` does not matter. Both return the user key, with which the host verifies the password.
// The token is in force, and the host may act for its owner.
Task<Result<proto::CheckCredentialResponse>> CheckDelegationToken(FileSystem* fs, std::string identifier,
                                                                  Mono deadline);
// The master would accept requests in this context. ErrorDetail::kProxyDenied if its real user lacks the grant.
Task<Result<proto::CheckCredentialResponse>> CheckGatewayClient(FileSystem* fs, const CallContext& client,
                                                                Mono deadline);
// The access key is in force, and the host may act for its owner. Returns its secret instead of the user key.
Task<Result<proto::CheckCredentialResponse>> CheckAccessKey(FileSystem* fs, std::string id, Mono deadline);

}  // namespace picket
