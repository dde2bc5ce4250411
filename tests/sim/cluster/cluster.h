// A cluster in a world: one master "m0" or a group "m0"…, chunkservers "s0"…, clients "c0"…, each on a node of its own
// running the real role, and an operator who starts again what has died.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "chunkserver/chunkserver.h"
#include "chunkserver/disk/replica_format.h"
#include "client/core/file_system.h"
#include "client/gateway/base/options.h"
#include "common/identity/cluster_secret.h"
#include "master/master.h"
#include "tests/sim/checkers/guard_checker.h"
#include "tests/sim/checkers/protocol_checker.h"
#include "tests/sim/cluster/disk_replicas.h"
#include "tests/sim/cluster/fault_script.h"
#include "tests/sim/cluster/late_requests.h"
#include "tests/sim/cluster/master_group.h"
#include "tests/sim/cluster/operator.h"
#include "tests/sim/workloads/workload.h"
#include "tests/sim/world/node.h"
#include "tests/sim/world/world.h"

namespace picket::sim {

// Of a gateway on that node, on the standard ports.
gateway::Options GatewayOptions(const Node& node, MasterList master);

class Cluster {
 public:
  struct Shape {
    size_t chunkservers = 4;
    size_t clients = 2;
    // Called for each node before its first start, when its directory exists; with its id if it is a chunkserver.
    std::function<void(Node&, ServerId)> prepare = {};
    MasterOptions master = {};  // its timers; where it is, is set here
    size_t racks = 3;
    bool gateways = false;      // one in each client's process
    size_t masters = 1;         // more than one: a group on a simulated etcd
    bool form_group = true;     // false: m0 starts as a single master, and the other masters stay off
    uint64_t capacity_bytes = 0;  // of each chunkserver; 0: its whole disk
    Nanos quarantined_for = ChunkserverOptions().quarantined_for;
    bool local = false;  // the clients and the observer run on the chunkservers' machines
  };
  static constexpr uint16_t kMasterPort = 7400;
  static constexpr uint16_t kChunkserverPort = 7500;

  Cluster(World& world, Shape shape);
  // Ends every node of the world first: their deaths are told to the cluster.
  ~Cluster() { world_.ShutDown(); }

  // Makes the directories, starts master and chunkservers and waits until all are registered.
  void Start();
  // Starts the clients on a workload, which must outlive the cluster.
  void StartClients(Workload* workload);
  // Every client has ended its work.
  bool ClientsDone() const;
  std::string UnfinishedClients() const;

  void Apply(const Fault& fault);
  // From now on the network keeps copies of requests, for the fault that delivers them late.
  void RememberRequests();
  const LateRequests* late_requests() const { return late_.get(); }
  // Ends every fault: all machines up, connected, disks well. Nothing more is injected.
  void HealAll();
  bool AllRegistered();

  // A client of its own, outside of the workload; its node is never harmed.
  Node& observer() { return *observer_; }
  MasterList master_endpoint() const;
  // In a group: the one that holds the seat.
  Node& master() const { return group_ ? group_->holder() : *masters_.front(); }
  const std::vector<Node*>& masters() const { return masters_; }
  // Null unless the node runs a master.
  static Master* RoleOf(Node& node);
  // Null with a single master.
  MasterGroup* group() { return group_.get(); }
  // Kills the node's process. It is not restarted until Boot.
  void Stop(Node& node, Node::Death death = Node::Death::kProcess);
  // Starts the node's role. A master runs as a member if its directory is a member's. REQUIRES: not alive.
  void Boot(Node* node);
  // The `picket-master group` commands, on a stopped master, which stays stopped. kConnectionLost if the node dies.
  Status CreateGroup(Node& master, bool anew = false);
  Status JoinGroup(Node& master);
  Status DissolveGroup(Node& master);
  const std::vector<Node*>& servers() const { return servers_; }
  std::vector<std::string> gateway_hosts() const;
  ServerId server_id(size_t i) const { return ids_[i]; }
  size_t racks() const { return shape_.racks; }
  size_t RackOf(size_t i) const { return i % shape_.racks; }
  const ClusterSecret& secret() const { return secret_; }
  ProtocolChecker& checker() { return checker_; }
  const GuardChecker& guard_checker() const { return guard_checker_; }

  const MasterOptions& master_options() const { return shape_.master; }
  // For the chunkservers' later starts.
  void set_local_reads(std::string who) { local_reads_ = std::move(who); }
  // The operator has asked to take the server out of service, and does not know it to be back.
  bool MayBeOutOfService(size_t i) const { return operator_->MayBeOut(ids_[i]); }

  const Harm& harm() const { return harm_; }
  void NoteScattered(ChunkId id) { harm_.scattered.insert(id); }
  // A replica's bytes as they are on its disk now; nothing when there is none.
  std::optional<std::string> ReplicaBytes(ServerId server, ChunkId chunk) const;

  // On that server's disk.
  std::map<ChunkId, DiskReplica> ReplicasOf(size_t server) const;
  // Replicas on all disks against each other and their own checksums; suspended tasks against a bound.
  void CheckDisks();
  // For whoever looks at a failure: each replica's slot, into the world's log.
  void NoteReplicas();
  void CheckLeaks();
  // MasterGroup::CheckMembersEqual, if there is a group.
  void CheckMembersEqual();
  // Before a restore: the protocol checker follows only one history.
  void EndHistory() { history_ended_ = true; }

 private:
  struct Machine {
    Node* node = nullptr;
    Nanos restart_at{};       // when down
    bool stopped = false;     // by a test
    uint64_t faults = 0;      // counts, so that an old fault's end does not end a newer one
    std::optional<Nanos> out_since;
    Nanos unsure_until{};
  };

  static constexpr Nanos kSupervision = 500ms;
  Node* Find(const std::string& name) const;
  Machine& MachineOf(const Node& node) { return machines_[node.index()]; }
  bool IsMaster(const Node& node) const { return node.index() < masters_.size(); }
  void OnEvent(Node& node, const ProtocolEvent& event);
  void FormGroup();
  Status RunTool(Node& master, Task<Result<std::string>> tool);
  void BootMaster(Node* node);
  void Supervise();
  void WatchOutages();
  bool Lives(ServerId server) const;
  std::string Tail(ServerId server, ChunkId chunk, uint64_t end, size_t size) const;
  size_t IndexOf(ServerId server) const;
  void Damage(Node* node);
  void Until(Nanos lasts, Node* node, Fn end);
  void RotOneBit(Node* node, uint64_t pick);
  // Restarts the process, as an operator does after disk errors.
  void Recycle(Node* node);

  World& world_;
  const Shape shape_;
  std::string local_reads_ = ChunkserverOptions().local_reads;
  std::vector<Node*> masters_;
  std::unique_ptr<MasterGroup> group_;
  std::vector<Node*> servers_;
  std::vector<Node*> clients_;
  Node* observer_ = nullptr;
  std::unique_ptr<Operator> operator_;
  ClusterSecret secret_;
  std::vector<ServerId> ids_;
  std::map<uint32_t, Machine> machines_;
  std::vector<bool> done_;
  Workload* workload_ = nullptr;
  ProtocolChecker checker_;
  GuardChecker guard_checker_{&world_};
  Harm harm_;
  std::unique_ptr<LateRequests> late_;
  uint64_t late_faults_ = 0;
  bool supervising_ = false;
  bool history_ended_ = false;
};

}  // namespace picket::sim
