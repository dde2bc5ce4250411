// A directory with one principal's credentials, and how they are obtained and renewed.
//
//   identity.pem   the private key and its certificate chain; readable by its owner only
//   ca.pem         the CA certificates to trust
//   masters        the masters' addresses, as they were at the last enrolment or renewal
//   state          of a chunkserver or a master: the SecurityState
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/identity/cluster_secret.h"
#include "common/rpc/master_channel.h"
#include "common/security/invitation.h"
#include "common/security/pki.h"
#include "proto/security.pb.h"

namespace picket {

inline constexpr std::string_view kIdentityPem = "identity.pem";
inline constexpr std::string_view kTrustedPem = "ca.pem";
inline constexpr std::string_view kMastersFile = "masters";
inline constexpr std::string_view kSecurityStateFile = "state";
// The credentials of a master or a chunkserver, within its directory.
inline constexpr std::string_view kSecurityDir = "security";

struct Credentials {
  TlsCredentials tls;
  pki::CertificateFacts facts;
  std::string masters;

  // Past half of its life.
  bool IsDue(int64_t now_ns) const {
    return now_ns >= facts.issued_ns + (facts.identity.expires_ns - facts.issued_ns) / 2;
  }
  // Whether key, certificate and CAs fit together (I236). The local clock has no say. kInvalidArgument.
  Status Verify() const;
};
// From a private key and what the master answered. kInvalidArgument.
Result<Credentials> MakeCredentials(const std::string& key, const proto::CertificateResponse& response);

// What a Net was last given. Giving it the same again would make it replace its connections for nothing.
class AppliedCredentials {
 public:
  Status Apply(Net& net, TlsCredentials credentials, TlsPolicy policy);

 private:
  TlsCredentials credentials_;
  TlsPolicy policy_;
};

inline constexpr uint64_t kMaxPemFileBytes = 1 << 20;
// The file's PEM blocks, normalised. The errors of ReadTextFile.
Task<Result<std::string>> ReadPemFile(Fs* fs, std::string path);
// kPermissionDenied if other users can read or change the file, which holds a private key.
Status CheckPrivate(Fs* fs, const std::string& path);
Task<Status> MakeDirDurably(Fs* fs, std::string dir);

// kNotFound without identity.pem. kPermissionDenied if others can read it, or it is not a key and a certificate.
Task<Result<Credentials>> LoadCredentials(Fs* fs, std::string dir);
// Creates `dir`, whose parent must exist. Durable on return; after a crash, old or new credentials work.
Task<Status> SaveCredentials(Fs* fs, std::string dir, Credentials credentials);

// Mode OFF without the file. kCorrupt.
Task<Result<proto::SecurityState>> LoadSecurityState(Fs* fs, std::string dir);
Task<Status> SaveSecurityState(Fs* fs, std::string dir, proto::SecurityState state);

// Calls the active master without a certificate, and returns the body of the response. The Env then trusts only the
// invitation's CA. Follows a standby's referral, and retries for longer than a fail-over takes.
Task<Result<std::string>> CallWithInvitation(Env* env, proto::Invitation invitation, proto::Method method,
                                             std::string body);

struct Enrolment {
  Credentials credentials;
  proto::CertificateResponse response;
};
// Makes a key and exchanges the invitation for a certificate, at the invitation's masters. Sets the Env's credentials.
// `request` has what a chunkserver adds. Saving is the caller's.
Task<Result<Enrolment>> Enrol(Env* env, proto::Invitation invitation, proto::CertificateRequest request = {});
// The same with the cluster secret, for ENROL_BY_SECRET and ENABLE_SECURITY. Does not set the Env's credentials.
Task<Result<Enrolment>> EnrolBySecret(Env* env, MasterChannel* master, proto::Method method, ClusterSecret secret,
                                      proto::CertificateRequest request);
std::string EnrolmentProof(const ClusterSecret& secret, std::string_view public_key,
                           const proto::CertificateResponse& response);
// A new key and certificate for the principal of the Env's credentials. Saving and setting them is the caller's.
Task<Result<Enrolment>> RenewCredentials(Env* env, MasterChannel* master, std::vector<std::string> addresses = {});

}  // namespace picket
