// Gives certificates: for an invitation, for the cluster secret while a cluster is being secured, and for the previous
// certificate. Also WHO_AM_I.
#pragma once

#include "master/operations/security/authority.h"
#include "master/operations/security/principals.h"

namespace picket {

// kInvalidArgument unless the name, groups, users and addresses are within their limits.
Status CheckPrincipal(const proto::Principal& principal);
// kInvalidArgument for a mistyped address, such as 10.0.0.300. Only for new input: a stored one must stay renewable.
Status CheckTypedAddresses(const proto::Principal& principal);
// The key of the invitation with this secret. It changes with a restore, after which the rows cannot tell which
// invitations have been used or withdrawn.
Result<std::string> InvitationKeyFor(MetaStore& store, const std::string& secret);
// I1250. Only a host whose certificate reaches nothing but its granted volumes may have a reusable invitation.
Status CheckMayShareInvitation(const proto::Principal& principal);
// The rows of invitations, by key.
Result<std::vector<std::pair<std::string, proto::InvitationRow>>> ReadInvitations(MetaStore& store);

class CertificateService {
 public:
  static constexpr size_t kMaxInvitations = 10'000;

  // `masters` gives the addresses for clients.
  CertificateService(Env& env, MetaStore& store, const ClusterSecret& secret, const SecurityView& view,
                     CertificateAuthority& authority, Principals& principals, std::function<std::string()> masters)
      : env_(env),
        store_(store),
        secret_(secret),
        view_(view),
        authority_(authority),
        principals_(principals),
        masters_(std::move(masters)) {}

  // Before server->Start.
  void Register(RpcServer* server);
  // Records the certificate with `principal`, commits that with `batch`, and returns the serialised response.
  Task<Result<RpcReply>> Certify(Batch batch, proto::Principal principal, std::string public_key, proto::Method method,
                                 std::string fingerprint = {});

  // The masters' addresses; empty if unknown.
  std::string masters() const { return masters_(); }
  // With what its holder needs to find and to trust the masters.
  Result<proto::Invitation> BlankInvitation() const;
  // Puts `terms` into `batch` as the invitation's row. Removes the expired ones, and a reusable one that it replaces.
  Status RecordInvitation(const proto::Invitation& invitation, proto::InvitationRow terms, Batch* batch) const;
  const ClusterSecret& secret() const { return secret_; }

 private:
  Task<Result<RpcReply>> Serve(RpcRequest raw);
  Result<proto::Principal> Invited(const proto::CertificateRequest& request, Batch* batch);
  Result<proto::Principal> Chunkserver(const proto::CertificateRequest& request) const;
  Result<proto::Principal> Renewing(const PeerIdentity* peer, const proto::CertificateRequest& request) const;
  proto::WhoAmIResponse WhoAmI(const PeerIdentity* peer) const;

  Env& env_;
  MetaStore& store_;
  const ClusterSecret& secret_;
  const SecurityView& view_;
  CertificateAuthority& authority_;
  Principals& principals_;
  const std::function<std::string()> masters_;
};

}  // namespace picket
