// What clients do in a run, and what must come out of it. The workload lives outside of the world's
// nodes: it survives the crashes of the clients that do its work.
#pragma once

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/core/file_system.h"
#include "common/env/env.h"
#include "tests/sim/world/node.h"
#include "tests/sim/world/world.h"

namespace picket {
class MetaStore;
}  // namespace picket

namespace picket::sim {

// The chunkservers that have lost something for good, so far.
struct Harm {
  std::set<ServerId> damaged;    // disk errors, rot
  std::set<ServerId> powerless;  // un-synced bytes
  std::set<ChunkId> scattered;   // chunks and fragments with a bad block in each copy, which excuses no loss
  // All replicas of something written so may be gone. A set of replicas never shrinks below two.
  bool MayLose(uint32_t replication, bool synced) const {
    std::set<ServerId> servers = damaged;
    if (!synced) servers.insert(powerless.begin(), powerless.end());
    return servers.size() >= std::min<size_t>(replication, 2);
  }
};

// What a workload may know about the world it works in.
struct Surroundings {
  World* world = nullptr;
  size_t clients = 0;
  uint64_t chunk_size = 1 << 20;
  const Harm* harm = nullptr;
  std::vector<std::string> gateways = {};  // their hosts
  bool calm = false;                       // the network and the disks are fast, and no fault but the death of a client comes
};

class Workload {
 public:
  virtual ~Workload() = default;
  // The work of client number `client`, from now to the end of its process; ends soon after Stop.
  // `fs` lives as long as the process.
  virtual Task<> Work(Env* env, FileSystem* fs, size_t client) = 0;
  // A master has opened its metadata.
  virtual void StoreOpened(MetaStore* /*store*/) {}
  // The client's process is ending. Its tasks are gone, and `fs` still lives.
  virtual void ProcessEnded(size_t /*client*/) {}
  // Operations under way end, no new ones begin.
  virtual void Stop() { stopping_ = true; }
  bool stopping() const { return stopping_; }
  // After everything healed: compares what there is with what there must be. Fails the run.
  virtual Task<> Verify(Env* env, FileSystem* fs) = 0;
  // Figures for a line of output.
  virtual std::string Summary() const = 0;

 private:
  bool stopping_ = false;
};

std::unique_ptr<Workload> MakeWriteRead(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeNamespaceMix(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeContest(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeRecordAppend(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeSharedNames(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeSharedBytes(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeSnapshots(const Surroundings& surroundings);
// A part of MakeSnapshots.
std::unique_ptr<Workload> MakeSnapshotWriters(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeGatewayStreams(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeMounts(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeRoom(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeVolumes(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeVolumeCloses(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeMountCloses(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeRenames(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeRereads(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeFencedJobs(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeGuardedJobs(const Surroundings& surroundings);
std::unique_ptr<Workload> MakeInterfaces(const Surroundings& surroundings);
// The steps of MakeSnapshots, on files that are large enough for erasure coding, under changing policies.
std::unique_ptr<Workload> MakeCoding(const Surroundings& surroundings);
// Every client does the work of each.
std::unique_ptr<Workload> MakeTogether(std::vector<std::unique_ptr<Workload>> parts);

// It expects no error from a disk or a clock, and runs only where it is named.
inline constexpr std::string_view kMountWorkload = "mounts";
// Every sixteenth seed that names no workload runs it alone, with faults that destroy no data and with full disks.
inline constexpr std::string_view kRoomWorkload = "room";
// It has the same needs, and runs only where it is named.
inline constexpr std::string_view kVolumeWorkload = "volumes";
// The same holds for this one. Every fourth seed of it is calm.
inline constexpr std::string_view kRenameWorkload = "renames";
// It is made for clients on the chunkservers' machines, and runs only where it is named.
inline constexpr std::string_view kRereadWorkload = "rereads";
// Its short locks are made for faults of clients and masters, and it runs only where it is named.
inline constexpr std::string_view kJobWorkload = "fenced_jobs";
// The same holds for this one.
inline constexpr std::string_view kGuardWorkload = "guarded_jobs";
// Every eighth seed that names no workload runs it beside its own.
inline constexpr std::string_view kCodingWorkload = "coding";
// These two expect no full or failing disk, and run only where they are named.
inline constexpr std::string_view kVolumeClosesWorkload = "volume_closes";
inline constexpr std::string_view kMountClosesWorkload = "mount_closes";
// It needs a cluster with gateways, and runs only where it is named.
inline constexpr std::string_view kGatewayWorkload = "gateway_streams";
// It needs gateways too, and a network that does not delay requests to them. It runs only where it is named.
inline constexpr std::string_view kInterfaceWorkload = "interfaces";
const std::vector<std::string>& WorkloadNames();
// REQUIRES: `names` are of WorkloadNames, at least one.
std::unique_ptr<Workload> MakeWorkload(const std::vector<std::string>& names, const Surroundings& surroundings);

// An answer that faults alone explain, once the client's patience is over. Of a change it says nothing:
// it may have happened, and may even happen later.
bool FaultsExplain(Code code);

}  // namespace picket::sim
