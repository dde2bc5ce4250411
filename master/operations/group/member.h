// One life of a member of a group: it follows the journal as a standby, may win one term, and then has its process
// start again. Nothing in memory outlives a term.
//
// A standby and a term have separate listeners. Replacing the first by the second discards every connection, and so
// every request that was waiting at the standby, whose copy another master may have refused meanwhile (I158).
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "common/identity/directory_probe.h"
#include "common/identity/encryption_watch.h"
#include "common/obs/metrics.h"
#include "common/rpc/server.h"
#include "common/security/peer_gate.h"
#include "master/chunks/fragments/fragment_locator.h"
#include "master/metadata/tasks/metadata_scrubber.h"
#include "master/metadata/txn/serving.h"
#include "master/operations/admin/backup_service.h"
#include "master/operations/group/catch_up_log.h"
#include "master/operations/group/election.h"
#include "master/operations/group/etcd_monitor.h"
#include "master/operations/group/hot_locations.h"
#include "master/operations/group/reachability.h"
#include "master/operations/group/trimmer.h"
#include "master/operations/security/authority.h"
#include "master/writing/files/session_table.h"
#include "master/writing/service/chunk_service.h"
#include "proto/machines.pb.h"

namespace picket {

class Member {
 public:
  struct Options {
    GroupOptions group;
    std::string id;
    Endpoint listen;
    std::string address;  // as advertised; identifies the member
    std::string dir;
    uint64_t disk_reserve = 0;
    Nanos report_age{};  // after which a silent chunkserver's reports are not used
    std::function<void()> restart;
    std::function<void(Error)> quit;
    // Builds the term's tables, calls Attach, and listens.
    std::function<Task<Status>()> begin_term = {};
    // Stores a copy of the active master's metadata, which the next start installs.
    std::function<Task<Status>(MasterList, proto::MemberCopyRequest)> fetch_copy = {};
    // Returns some of the entries that the active master has kept since a copy (CatchUpLog).
    std::function<Task<Result<std::vector<std::string>>>(MasterList, proto::MemberCopyRequest)> fetch_log = {};
    CertificateAuthority* authority = nullptr;
    const MetadataScrubber* scrubber = nullptr;
    const EncryptionWatch* encryption = nullptr;
  };
  // What the member needs of its term.
  struct Active {
    RpcServer& server;
    Serving& serving;
    SessionTable& sessions;
    const Namespace& names;
    BackupService& backups;
    ChunkService& chunks;
    HotLocations::TermTables tables;
    FragmentLocator* fragments = nullptr;
    std::function<Task<>()> end_name_leases;  // NameLeaseService::EndLeases
  };

  Member(Env& env, MetaStore& store, const ClusterSecret& secret, SecurityView& security, Options options);

  // Listens as a standby. `opened` tells how the store was opened: corrupt metadata are replaced by a copy, and a full
  // disk is tried again.
  Status Start(Status opened);
  // Stops listening as a standby. REQUIRES: the term's server starts before the next suspension.
  void Attach(const Active& active);
  void StopListening() { standby_server_.Stop(); }
  // For an orderly stop: resigns, and applies what is durable.
  Task<> Leave();
  // Updates the standbys in Serving without waiting for the roster's next period. Keeps them if etcd fails.
  Task<> RefreshStandbys();

  static std::string MembershipKey();
  // As it is staged in a term, and otherwise as it is applied.
  Result<proto::GroupMembership> ReadMembership() const;
  // Takes the removed masters out of the roster.
  Status ApplyRemovals();
  // Returns the refusal that sends the caller to the successor. REQUIRES: a term, and a fit standby.
  Error ResignForRemoval();

  Status CheckActive() const;
  // REQUIRES: a term.
  Mono TenureEnd() const { return term_->tenure_end(); }
  void NoteClientRequest() { reachability_.NoteClientRequest(); }
  EtcdMonitor& etcd() { return etcd_; }
  const MemberRoster& roster() const { return roster_; }
  Task<Status> DeleteMove(std::string from) { return roster_.DeleteMove(std::move(from)); }
  proto::GroupStatusResponse GroupStatus() const;
  void Measure(MetricsPage* page) const;
  // Of a member that does not serve.
  Result<std::string> Health() const;

 private:
  // member.cc
  Task<> Run();
  Task<bool> FollowUntilElected();
  Task<bool> Mend(Error error);
  Task<Result<bool>> FollowKeptEntries(Endpoint active, proto::MemberCopyRequest request);
  Task<bool> Stand(JournalView view);
  Task<> Lead();
  Task<> Publish();
  void Supervise();
  void ResignIfUnreachable();
  void NoteDirectory(const DirectoryProbe::Finding& finding);
  Task<> LeaveAddressToTwin();
  std::string WayOn(Code code) const;
  const std::optional<Error>& DiskProblem() const { return directory_problem_ ? directory_problem_ : disk_problem_; }
  void SetProblem(std::optional<Error> problem);
  std::optional<Error> Problem() const;
  // member_service.cc
  void Register(RpcServer* server);
  void RegisterTerm(const Active& active);
  proto::HelloResponse Hello() const;
  Task<> AwaitActive(Nanos wait, Responder responder);
  // This master's own address if there is nothing to do.
  Result<std::string> ChooseSuccessor(const Namespace& names, const proto::FailoverRequest& request) const;
  Task<> Failover(Active active, proto::FailoverRequest request, Responder responder);
  Task<Result<proto::MetadataBackupResponse>> Copy(BackupService* backups, proto::MemberCopyRequest request);
  uint64_t JournalRevision() const;

  Env& env_;
  MetaStore& store_;
  const ClusterSecret& secret_;
  const Options options_;
  JournalClient journal_;
  Follower follower_;
  MemberRoster roster_;
  EtcdMonitor etcd_;
  Election election_;
  HotLocations hot_;
  CatchUpLog catch_up_;
  Reachability reachability_{env_};
  std::unique_ptr<Term> term_;  // from the attempt to take over on
  std::unique_ptr<JournalTrimmer> trimmer_;
  bool elected_ = false;
  std::optional<Mono> activating_since_;  // while the term's first entry is written to the local database
  std::optional<Active> active_;
  std::optional<std::string> successor_;
  proto::GroupStatusResponse::Takeover takeover_;
  Status opened_;
  std::optional<Error> problem_;  // with following the journal
  std::optional<Error> disk_problem_;
  std::optional<Error> directory_problem_;
  bool directory_gone_ = false;     // final: the open files are not those of the directory
  std::optional<Error> displaced_;  // another master answers at the advertised address
  std::optional<DirectoryProbe> probe_;
  proto::EpochId caught_up_with_;
  bool look_now_ = false;
  bool leaving_ = false;
  bool removed_ = false;
  bool ended_ = false;
  Signal wake_;
  RpcServer standby_server_;
  PeerGate standby_gate_;
};

}  // namespace picket
