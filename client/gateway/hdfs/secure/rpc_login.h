// Who the client of one Hadoop RPC connection is: its SASL negotiation, and the checks that keep the result valid.
//
// I286  Outside hadoop_networks, a call runs as the authenticated user, or as one for whom the master lets it act.
// Runs on one executor.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/gateway/auth/authenticator.h"
#include "client/gateway/auth/pending_peers.h"
#include "client/gateway/hdfs/secure/rpc_transport.h"

namespace picket::gateway {

class RpcLogin {
 public:
  RpcLogin(Context& context, RpcTransport& transport, std::string address)
      : context_(context), transport_(transport), address_(std::move(address)) {}

  // Also succeeds if a client in hadoop_networks chooses not to authenticate.
  Task<Status> Negotiate(PendingPeer& peer);
  bool authenticated() const { return outcome_.has_value(); }

  bool NeedsCheck() const;
  // `named_user` is from the connection context. REQUIRES: authenticated().
  Task<Status> Check(std::string named_user);
  // Null before the first Check.
  const std::shared_ptr<const VerifiedClient>& client() const { return client_; }

  void ReportFailure(const Error& error) const;

 private:
  Task<Status> Receive(PendingPeer& peer, SaslState expected, hadoop::Sasl* message);
  hadoop::Sasl Offer(std::string challenge) const;
  Task<Result<SaslStep>> Exchange(PendingPeer& peer, SaslMechanism& mechanism, std::string response);
  Task<Status> Succeed(std::unique_ptr<SaslMechanism> mechanism, SaslStep last);
  Task<Result<VerifiedClient>> VerifyToken(std::string named_user);
  Task<Result<VerifiedClient>> VerifyPrincipal(std::string named_user);

  Context& context_;
  RpcTransport& transport_;
  const std::string address_;
  std::string_view method_ = "simple";  // these two are for the log
  std::string claimed_user_;
  std::optional<SaslOutcome> outcome_;
  std::optional<Credential> token_;
  std::shared_ptr<const VerifiedClient> client_;
};

}  // namespace picket::gateway
