// Credentials, users and the security mode of a cluster. Client::Connect finds credentials by itself; these calls
// obtain and manage them. See docs/operations/security.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "picket/client.h"

namespace picket::client {

struct CertificateInfo {
  uint64_t serial = 0;
  int64_t expires_ns = 0;  // since the Unix epoch
  bool renewed = false;    // its holder has got a newer one
};

// Somebody to whom certificates are issued.
struct Principal {
  std::string role = "user";               // "user", "host" (a gateway), "monitor", "chunkserver" or "master"
  std::string name;                        // of a chunkserver: its id
  std::vector<std::string> groups = {};    // the primary one first
  bool superuser = false;                  // a user is one; a host may act for one
  std::vector<std::string> acts_for = {};  // users, for a proxy user also "@group"; "*" stands for all
  std::vector<std::string> names = {};     // of a host: the host names and IP addresses in its certificates
  // Ignored by AddPrincipal.
  bool revoked = false;
  std::vector<CertificateInfo> certificates = {};
  bool imported = false;  // ImportUsers updates it

  std::vector<std::string> proxy_from = {};  // of a proxy user: the networks from which it may act; "*" stands for all
  bool mount_only = false;                   // of a host: it may not be a gateway
};

struct Identity {
  std::string cluster_id;
  std::string master;
  Principal principal;
  std::string credentials;      // the directory; empty: there are none, and the name is only claimed
  CertificateInfo certificate;  // with credentials
  std::string mode;             // as in SecurityStatus; empty if the master was not asked
  std::string warning;          // such as why the certificate could not be renewed
  std::string fingerprint;      // of a host's key, for GrantVolume; a renewal of the certificate keeps it
};

// Who a Client with these options is, as the master sees it.
Result<Identity> WhoAmI(const Options& options = {});

struct LoginOptions {
  std::string invitation = {};  // the text that AddPrincipal or Invite returned
  std::string import = {};      // instead: a credentials directory to copy
  std::string master = {};      // the masters' addresses, if not those of the invitation
  std::string directory = {};   // empty: $PICKET_CREDENTIALS, else ~/.config/picket/credentials/CLUSTER
  bool make_default = true;     // without `directory`: write ~/.config/picket/client.toml if it is missing
};
// Stores credentials. The invitation is not used up if the directory cannot be written, or holds the credentials of
// somebody else (kAlreadyExists).
Result<Identity> Login(const LoginOptions& options);
// Deletes the credentials in ~/.config/picket/credentials of that cluster, or else of the master in the options, and
// returns their directory. It revokes nothing. kNotFound.
Result<std::string> Logout(const Options& options = {}, std::string_view cluster_id = {});

// ---- For superusers.

// Creates or changes a principal, ends its revocation, and returns an invitation, which is a secret. A chunkserver
// without a name is a new one. kConflict if no superuser would be left, unless forced.
Result<std::string> AddPrincipal(const Options& options, const Principal& principal, bool force = false);
// A further invitation for an existing principal. Ordinary users may invite themselves, for another machine.
Result<std::string> Invite(const Options& options, std::string_view role, std::string_view name);
// An invitation for any number of machines, each of which gets its own fingerprint. The host must be mount_only and act
// for nobody. It has no expiry, and ends with the next such invitation or any revocation of that host.
Result<std::string> InviteMany(const Options& options, std::string_view host);
Result<std::vector<Principal>> ListPrincipals(const Options& options = {});
// Revokes the principal, or with a serial only that certificate of it. Revoking a user ends the user's delegation
// tokens, and revoking a host or its certificate ends those of all its users.
Result<> Revoke(const Options& options, std::string_view role, std::string_view name, uint64_t serial = 0,
                bool force = false);
// With `keep_tokens`, a host's users keep their tokens.
Result<> Revoke(const Options& options, std::string_view role, std::string_view name, uint64_t serial, bool force,
                bool keep_tokens);

// What is not set stays as it is.
struct PrincipalChange {
  using Names = std::vector<std::string>;
  std::optional<bool> superuser = {};
  std::optional<bool> imported = {};
  std::optional<Names> groups = {};
  Names add_groups = {};
  Names remove_groups = {};
  std::optional<Names> acts_for = {};
  std::optional<Names> proxy_from = {};
  std::optional<Names> names = {};
  bool force = false;        // even if no superuser is left
  bool keep_tokens = false;  // of the users for whom a host may no longer act
  std::optional<bool> mount_only = {};
};
// Changes a user or host in one step, and returns the result. kNotFound; kConflict if it is revoked.
Result<Principal> ModifyPrincipal(const Options& options, std::string_view role, std::string_view name,
                                  const PrincipalChange& change);

struct Account {
  std::string name;
  std::vector<std::string> groups = {};  // the primary one first
};
struct ImportOptions {
  bool prune = false;  // revoke the imported users who are not among the accounts
  bool force = false;  // even if those are more than ten and more than half, which is otherwise kConflict
  bool dry_run = false;
};
struct ImportResult {
  std::string name;
  std::string outcome;  // "added", "updated", "unchanged", "revoked" or "skipped"
  std::string reason;   // why it was skipped, or why imports leave it alone
};
// Adds users and updates the groups of imported ones. It makes no invitation or superuser, and ends no revocation.
// Of accounts with the same name the first counts. After an error some are done, and the call can be repeated.
Result<std::vector<ImportResult>> ImportUsers(const Options& options, const std::vector<Account>& accounts,
                                              const ImportOptions& how = {});

struct SecurityStatus {
  struct Authority {
    std::string id;
    int64_t expires_ns = 0;
    bool signing = false;
    std::vector<std::string> holders;  // "ROLE NAME" of some who have not renewed its certificates
  };
  struct PlaintextUse {
    std::string user;  // as claimed
    std::string host;
    uint64_t seconds_ago = 0;
  };
  std::string mode;                      // "off", "enrolling", "offered" or "required"
  std::string protection;                // "encrypt" or "authenticate"
  std::vector<Authority> authorities;    // the oldest first
  std::vector<std::string> waiting_for;  // live servers that do not have this state yet
  std::vector<PlaintextUse> plaintext;   // in the last day
};

Result<SecurityStatus> GetSecurityStatus(const Options& options = {});

// The following calls wait up to operation_timeout_ms until every live server has the change. After kTimeout it goes
// on at the master, and the call can be repeated.

// Moves a cluster from mode "off" to "offered", and logs the user of the options in as the first superuser, or stores
// the credentials in `directory`. `secret_file` is a copy of the master's cluster.secret.
Result<Identity> EnableSecurity(const Options& options, const std::string& secret_file,
                                const std::string& directory = {});
// kConflict while somebody has used plaintext in the last day, unless forced.
Result<SecurityStatus> RequireSecurity(const Options& options = {}, bool force = false);
Result<SecurityStatus> SetProtection(const Options& options, std::string_view protection);
// Adds a CA, and returns when it signs; or installs a renewed certificate of the present CA. kInvalidArgument if the
// operator's CA would issue certificates that do not verify.
Result<SecurityStatus> RotateCa(const Options& options = {});
// The same for a key that has leaked: earlier copies of authority.pem no longer restore the cluster, which is degraded
// until ConfirmSavedKey.
Result<SecurityStatus> ReplaceLeakedCa(const Options& options = {});
// kConflict unless that local copy of authority.pem can restore the cluster. No key is sent.
Result<SecurityStatus> ConfirmSavedKey(const Options& options, const std::string& file);
// Ends the trust in older CAs. kConflict while their certificates are in use or a master is down, unless forced.
Result<SecurityStatus> RetireCa(const Options& options = {}, bool force = false);

}  // namespace picket::client
