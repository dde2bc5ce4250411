// A chunkserver's credentials and its copy of the SecurityState: it enrols when the cluster is being secured, renews
// its certificate, and keeps both durable. Every data directory has a copy, so that no lost disk makes the server
// forget that TLS is required.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/env/sync.h"
#include "common/obs/metrics.h"
#include "common/security/credentials.h"
#include "common/security/security_view.h"

namespace picket::cs {

// What a server's data directories hold.
struct StoredSecurity {
  proto::SecurityState state;
  std::optional<Credentials> credentials;
};
// The newest state and certificate among `dirs`. Refuses what would leave the server more open than it was, or useless.
Task<Result<StoredSecurity>> LoadSecurity(Fs* fs, std::vector<std::string> dirs);
Task<Status> SaveSecurity(Fs* fs, std::string dir, StoredSecurity security);

class SecurityKeeper {
 public:
  struct Options {
    ServerId server;
    std::string host;                                // as advertised
    std::function<std::vector<std::string>()> dirs;  // that are in use
    std::function<void()> on_saved;
  };
  SecurityKeeper(Env& env, const ClusterSecret& secret, SecurityView& view, MasterChannel& master)
      : env_(env), secret_(secret), view_(view), master_(master), told_(env) {}

  // Before anything is served.
  Status Begin(StoredSecurity stored);
  Task<> Run(Options options);
  // A serialised SecurityState from the master. It is in force at once, and is saved soon.
  void Learn(const std::string& bytes);
  // Of the state that is durable and in force.
  uint64_t number() const { return number_; }
  void Measure(MetricsPage* page) const;

 private:
  Status Apply();
  bool NeedsCertificate() const;
  Task<Status> Step();

  Env& env_;
  const ClusterSecret& secret_;
  SecurityView& view_;
  MasterChannel& master_;
  Options options_;
  std::optional<Credentials> credentials_;
  AppliedCredentials applied_;
  Mono next_renewal_{};  // at the earliest
  uint64_t number_ = 0;
  bool unsaved_ = true;
  std::vector<std::string> saved_in_;
  Signal told_;
};

}  // namespace picket::cs
