// The master's table of users, hosts, monitors and chunkservers, and the cluster's SecurityState.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/security/security_view.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/txn/duty_handle.h"

namespace picket {

// An entry without a serial stands for the certificates of its issuer that no longer fit into a principal's list. It
// expires with the last of them.
inline bool StandsForUnlisted(const proto::Principal::Certificate& certificate) { return certificate.serial() == 0; }

class Principals {
 public:
  static constexpr size_t kMax = 100'000;
  using Key = std::pair<Role, std::string>;

  Principals(MetaStore& store, DutyHandle duty) : store_(store), duty_(duty) {}

  static std::string StateKey();
  // The prefix of the rows of users, hosts and servers.
  static std::string PrincipalRows();
  static std::string InvitationKey(std::string_view hash);

  // Reads the rows, which are all kept in memory; see load_rows.h.
  Result<bool> LoadPage(std::string* after);
  // Undoes in memory what a failed commit would have changed. From then on, this must live as long as the store.
  void RereadAfterFailures();
  // Null if there is none. Valid until the next suspension. Sees what is staged.
  const proto::Principal* Find(Role role, const std::string& name) const;
  const std::map<Key, proto::Principal>& all() const { return all_; }
  // As it is staged.
  const proto::SecurityState& state() const { return state_; }
  // For forgetting certificates and revocations. They are refused by the wall clock.
  AgeReading ReadAges() const { return store_.age_clock().Read(); }

  // Stages `batch` with these rows. Returns its revision. Revoking or promoting a user ends the user's tokens.
  Result<uint64_t> Stage(Batch batch, const std::vector<proto::Principal>& principals,
                         std::optional<proto::SecurityState> state);

  // Set while the salts that a host knows are removed in steps. No salt may be made meanwhile, since the host could
  // learn it (I284), and no host may get a certificate.
  void SetHostChanging(bool changing) { host_changing_ = changing; }
  // kWaitingFor while that is set.
  Status CheckNoHostChanging() const;

  // Who has used a connection without TLS, in memory only. For the gate, in the modes ENROLLING and OFFERED.
  void NotePlaintext(std::string user, const std::string& peer, Mono now);
  using PlaintextUses = std::map<std::pair<std::string, std::string>, Mono>;  // by claimed user and host
  const PlaintextUses& plaintext() const { return plaintext_; }
  void ForgetPlaintext() { plaintext_.clear(); }

 private:
  // Reads the state or one principal again. Changes nothing if it fails.
  Status Reread(std::string_view key);

  MetaStore& store_;
  const DutyHandle duty_;
  std::map<Key, proto::Principal> all_;
  proto::SecurityState state_;
  uint32_t last_state_ = 0;  // of this epoch
  PlaintextUses plaintext_;
  bool host_changing_ = false;
};

}  // namespace picket
