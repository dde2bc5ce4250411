// Probes etcd's members. If Picket manages etcd, it also keeps this master's endpoints equal to the voting members and
// its own. Of an operator's etcd it contacts only the configured addresses.
#pragma once

#include <memory>
#include <vector>

#include "master/operations/etcd/etcd_admin.h"
#include "master/operations/group/etcd_files.h"
#include "master/operations/group/roster.h"

namespace picket {

class EtcdMonitor {
 public:
  static constexpr Nanos kPeriod = 1s;

  EtcdMonitor(Env& env, GroupOptions options, JournalClient& journal, const MemberRoster& roster, EtcdFiles files);

  Task<> Run();
  // On success, members() includes every change that was made before the call.
  // REQUIRES, like admin(): the options have `etcd_admin`.
  Task<Status> Refresh();
  EtcdAdmin& admin() const { return *admin_; }

  // Valid until the next suspension.
  const std::vector<EtcdMember>& members() const { return members_; }
  // With the endpoints that are in use.
  const GroupOptions& options() const { return options_; }
  const EtcdFiles& files() const { return files_; }
  void Describe(proto::GroupStatusResponse* status) const;

 private:
  Task<Result<std::vector<EtcdMember>>> ListAndFollow();
  Task<EtcdMember> Probe(EtcdMember member);

  Env& env_;
  GroupOptions options_;
  JournalClient& journal_;
  const MemberRoster& roster_;
  const EtcdFiles files_;
  const std::unique_ptr<EtcdAdmin> admin_;
  FifoLock listing_;
  std::vector<Endpoint> saved_;
  std::vector<EtcdMember> listed_;
  std::vector<EtcdMember> members_;
  uint64_t rounds_ = 0;
  uint64_t round_of_members_ = 0;
};

}  // namespace picket
