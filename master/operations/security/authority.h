// A master's CA keys, and its own certificate. The keys are in the file security/authority.pem and in no row, so
// neither the journal nor a backup has them. The master's certificate is only in memory: it issues itself one whenever
// it needs.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/obs/background_tasks.h"
#include "common/obs/metrics.h"
#include "common/rpc/server.h"
#include "common/security/credentials.h"
#include "common/security/security_metrics.h"
#include "common/security/security_view.h"
#include "master/metadata/store/meta_store.h"

namespace picket {

inline constexpr std::string_view kAuthorityPem = "authority.pem";
inline constexpr std::string_view kNextAuthorityPem = "next-authority.pem";  // the operator's own CA, to be used next
inline constexpr std::string_view kBootstrapFile = "bootstrap";
inline constexpr std::string_view kSuperuserGrantFile = "superuser-grant";  // a Principal, for the active master

// kNotFound; kPermissionDenied if others can read the file; kInvalidArgument if it holds no CA with its key.
Task<Result<std::vector<pki::Authority>>> LoadAuthorities(Env* env, std::string path);
std::string FormatAuthorities(const std::vector<pki::Authority>& authorities);
void SetCertificates(const pki::Authority& authority, proto::SecurityState::Authority* entry);
bool HasSameCertificates(const proto::SecurityState::Authority& entry, const pki::Authority& authority);
// Whether less than an hour is left, which is how much clocks may differ.
bool IsAboutToExpire(const std::string& certificate, int64_t now_ns);
// `state` with this as its only CA.
void SetOnlyAuthority(const pki::Authority& authority, proto::SecurityState* state);

class CertificateAuthority {
 public:
  struct Options {
    std::string dir;  // security/ in the master's directory
    std::string cluster;
    Endpoint address;
    Nanos lifetime{};
    std::string etcd_ca = {};  // PEM; empty unless this master reaches etcd over TLS
  };
  CertificateAuthority(Env& env, SecurityView& view, Options options)
      : env_(env), view_(view), options_(std::move(options)), saving_(env), health_(env) {}

  // Reads the files; changes none.
  Task<Status> Open();
  const proto::SecurityState& saved_state() const { return saved_; }
  // Whether this master can serve in that state: it needs the key of one of its CAs.
  Status CheckKeys(const proto::SecurityState& state) const;
  Status CheckKeys() const { return CheckKeys(view_.state()); }
  // Puts a durable state in force, for the view and for the network. Returns whether this master has a certificate.
  Status Adopt(proto::SecurityState state);
  // The number of the state in force, once this master has the keys of all its CAs; else 0.
  uint64_t complete_state() const;

  // Keeps the certificate and the files current. A member of a group also follows the state in `store`, and fetches
  // keys that it lacks from `peers`.
  Task<> Run(const MetaStore* store, std::function<std::vector<std::string>()> peers);
  // See TlsCredentials. It takes effect at the next step of Run.
  void AcceptExpiredChunkservers(bool accept) { accepts_expired_ = accept; }
  // Whether Run works (I661).
  const BackgroundTasks& health() const { return health_; }
  // AUTHORITY_KEYS. Before server->Start.
  void Register(RpcServer* server);
  void Measure(MetricsPage* page) const;

  // Adds the CA to authority.pem, or replaces its certificates there. Durable on return.
  Task<Status> SaveKey(pki::Authority authority) { return SaveKeys({std::move(authority)}, {}); }
  Task<bool> HasNextAuthority() { return env_.fs().Exists(Path(kNextAuthorityPem)); }
  // The same of the master at that address; false if it does not answer.
  Task<bool> PeerHasNextAuthority(std::string peer);
  const pki::Authority* Find(const std::string& id) const;
  // The entry's certificates and their key. kUnavailable if this master lacks it.
  Result<pki::Authority> WithKey(const proto::SecurityState::Authority& entry) const;
  // kInvalidArgument if the name constraints of the newest CA exclude `principal`.
  Status CheckNames(const proto::Principal& principal) const;
  // kInvalidArgument if etcd's CA vouches for the certificates of `issuer`, so that etcd would admit every user.
  Status CheckApartFromEtcd(const pki::Authority& issuer) const;
  proto::Principal Self() const;
  const std::string& cluster() const { return options_.cluster; }

  struct Issued {
    std::string chain;
    proto::Principal::Certificate record;
  };
  // Signed by the CA that `state` names. kUnavailable if this master lacks its key; kInvalidArgument if the
  // certificate would not verify. `fingerprint` is that of the certificate which it renews.
  Result<Issued> Issue(const proto::SecurityState& state, const proto::Principal& principal, std::string public_key,
                       std::string fingerprint = {});
  // Above that of every certificate issued so far, unless the clock was set back between two starts.
  uint64_t NextSerial();
  Nanos lifetime() const { return options_.lifetime; }
  const std::string& dir() const { return options_.dir; }
  std::string Path(std::string_view name) const { return options_.dir + "/" + std::string(name); }

 private:
  Result<Issued> IssueBy(const proto::SecurityState::Authority& issuer, const proto::Principal& principal,
                         std::string public_key, Nanos lifetime, std::string fingerprint = {});
  const proto::SecurityState::Authority* OwnIssuer() const;
  Status RenewOwnCertificate(const proto::SecurityState::Authority& issuer, int64_t now_ns);
  Status UpdateOwnCertificate();
  Task<Status> SaveKeys(std::vector<pki::Authority> added, std::vector<std::string> removed);
  Task<Status> SaveState();
  Task<Status> FetchKeys(std::vector<std::string> peers);
  Task<> SendKeys(Responder responder);

  Env& env_;
  SecurityView& view_;
  const Options options_;
  FifoLock saving_;
  BackgroundTasks health_;
  std::vector<pki::Authority> keys_;
  proto::SecurityState saved_;
  std::optional<Credentials> own_;
  std::string own_issuer_;
  AppliedCredentials applied_;
  uint64_t last_serial_ = 0;
  bool accepts_expired_ = false;
};

// Lets `env` connect as a master, for commands that run without one. Chunkservers could not renew their
// certificates meanwhile, so expired ones are accepted.
Status ActAsMaster(Env* env, const std::string& cluster, const std::vector<pki::Authority>& authorities);

}  // namespace picket
