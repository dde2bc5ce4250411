// A list of faults: drawn from a seed, or read from a file. Each is addressed by its index, so that a
// run can be repeated without some of them.
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/error.h"
#include "common/base/rng.h"
#include "common/env/task.h"

namespace picket::sim {

enum class FaultKind : uint8_t {
  kKill,          // the process; restarted when it is over
  kPower,         // the machine loses power; switched on when it is over
  kPowerAt,       // the machine loses power at its disk's argument-th change
  kPause,         // SIGSTOP
  kCut,           // what node sends does not reach peer
  kSplit,         // node and peer do not reach each other
  kIsolate,       // node reaches nobody
  kReset,         // argument connections of the node break
  kSlowDisk,      // argument ms more for every operation
  kReadErrors,    // EIO
  kWriteErrors,
  kSyncErrors,
  kDiskFull,
  kBitRot,        // one bit of a replica's data, chosen by argument
  kClockDrift,    // argument ppb fast (signed)
  kWallJump,      // argument seconds (signed); if it lasts, the clock is set right afterwards
  kLoss,          // the whole network loses argument of 1000 packets
  kDecommission,  // an operator takes the chunkserver out of service; and back when it is over
  kMaintenance,   // the same, for a while in which it is not missed
  kLate,          // with a chance of argument percent, a step of the protocol brings old requests back (late_requests.h)
  kHungDisk,      // a master's writes do not end
  // These do nothing to a single master.
  kFailover,      // an operator asks the active master to resign
  kEtcdCut,       // the master does not reach endpoint argument of etcd; 3: none of them
  kEtcdElection,  // etcd has no leader
  kEtcdDown,      // endpoint argument of etcd is down; with two, etcd has no quorum
  kEtcdFlaky,     // argument percent of the calls to etcd are lost, late, or applied and reported as failed
  kEtcdQuota,     // etcd refuses every put
  // These hit chunkservers.
  kDeadDisk,      // every operation of the server's only disk fails, and its process goes on
  kScatter,       // a different block rots in each replica or fragment of a chunk (scattered_files.h)
  // This hits clients.
  kFreeze,        // a pause in which the machine's monotonic clock stands still; argument: ms until packets come again
};

// Names of nodes that are resolved when the fault begins: the master that holds the seat, and the two after it.
inline constexpr std::array<std::string_view, 3> kMasterRoles = {"m-active", "m-standby", "m-standby2"};

struct Fault {
  Nanos at{};
  FaultKind kind = FaultKind::kKill;
  std::string node;       // "m0" master, "s2" chunkserver, "c1" client; "" for the network
  std::string peer;
  Nanos lasts{};
  int64_t argument = 0;
};

std::string_view FaultName(FaultKind kind);
Result<FaultKind> ParseFaultKind(std::string_view name);
// "12.345 cut s2 m0 3.200 0": seconds, kind, node, peer, seconds, argument; "-" for none.
std::string ToText(const Fault& fault);
Result<Fault> ParseFault(std::string_view line);
// One fault a line; empty lines and lines that begin with '#' do not count.
Result<std::vector<Fault>> ParseFaults(std::string_view text);

struct FaultWeight {
  FaultKind kind = FaultKind::kKill;
  uint32_t weight = 1;
};

struct FaultPlan {
  size_t chunkservers = 0;
  size_t clients = 0;
  size_t masters = 1;
  Nanos from{};
  Nanos to{};
  std::vector<FaultWeight> kinds = {};  // empty: a random subset of all
  Nanos gap = 2s;                       // between two, on average
  Nanos shortest = 100ms;
  Nanos longest = 70s;
  int64_t master_percent = 20;          // of all that hit a machine; the others hit chunkservers
  int64_t client_percent = 10;
  size_t away = 0;                      // chunkservers that are harmed at one time, at most; 0: any number
  Nanos day{};                          // not 0: wall clocks jump by up to four such days, and are set right again
};
// The budget keeps the run satisfiable: `away`, and only one chunkserver's disk is ever damaged (errors, rot), since
// nothing but other replicas can make up for that.
std::vector<Fault> DrawFaults(Rng rng, const FaultPlan& plan);
// Adds times in which steps of the protocol bring old requests back, with a chance of `percent` each. They have draws
// of their own: the others stay.
void DrawLate(Rng rng, const FaultPlan& plan, int64_t percent, std::vector<Fault>* faults);

}  // namespace picket::sim
