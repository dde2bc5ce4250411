// A chunkserver: the composition of everything in this directory over one data directory.
//
// Start-up order is the safety argument: the directory is locked, then the incarnation is raised durably,
// then the replicas are read, and only then is anything served or said to the master.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/identity/cluster_secret.h"
#include "common/obs/metrics.h"
#include "proto/chunkserver_master.pb.h"

namespace picket {

class SecurityView;

struct ChunkserverOptions {
  std::string dir;                  // made by InitChunkserver
  Endpoint listen{"127.0.0.1", 0};  // port 0: any free one
  Endpoint advertise;               // where others reach it; empty host or port 0: as listened on
  MasterList master{"127.0.0.1", 7400};
  std::string rack = "default";
  uint64_t reserve_bytes = 1 << 30;   // of the disk, not offered to the master
  uint64_t memory_budget = 1 << 30;   // for requests and unsent responses
  uint64_t capacity_bytes = 0;        // of replicas, offered to the master; 0: as the disk has room
  uint32_t lease_margin_percent = 2;  // of a lease that is not used: clocks drift
  Nanos quarantined_for = 24h;        // deleted replicas wait that long, and for the master's consent
  Nanos purge_every = 10min;
  // Of all copies of sealed replicas to this server together; 0 = no limit. 64 MiB/s: a chunk in a second, and
  // half of a gigabit link, or two thirds of what one disk takes, stay for the clients.
  uint64_t clone_bytes_per_second = 64 << 20;
  // Other data directories of the same server, separated by commas: known from `dir` too, as long as that is there.
  std::string disks;
  std::vector<std::string> self_encrypting = {};  // see ExamineDirectory
  Nanos scrub_period = 24h * 14;               // every replica is read again once in it; 0: never
  uint64_t scrub_bytes_per_second = 16 << 20;  // at most
  std::string local_reads = "hosts";           // who gets descriptors with TLS: "hosts", "all" or "none"
  Nanos disk_patience = 45s;                   // after which a disk that hangs has failed
  // Called when the server cannot go on with its open files, because its last disk has failed. It must end the server,
  // and start another with `after_disk_failure`. Without it, the server is silent until that disk passes its test.
  std::function<void()> restart = {};
  bool after_disk_failure = false;  // what was written without a sync may be lost, as after a power cut
};

// Makes a data directory for a new chunkserver of the secret's cluster, durable on return.
// kAlreadyExists, kNotEmpty, kIoError. Returns the new server's id.
Task<Result<ServerId>> InitChunkserver(Env* env, std::string dir, ClusterSecret secret);

class Chunkserver {
 public:
  Chunkserver(Env& env, ChunkserverOptions options);
  ~Chunkserver();
  Chunkserver(const Chunkserver&) = delete;

  // Success: it serves. Registering with the master goes on by itself from then on.
  Task<Status> Start();
  // Serves nothing any more; what was acknowledged stays as durable as it was.
  void Stop();

  uint16_t port() const;
  ServerId server_id() const;
  Incarnation incarnation() const;
  bool registered() const;  // with a master, at present
  // Its figures; and a short text when it serves and is registered, else why not. At any time.
  Task<> Measure(MetricsPage* page);
  Result<std::string> Health() const;
  // Null, or in mode OFF, until the state is loaded.
  const SecurityView* security() const;
  // What a heartbeat's answer brings; for a server that is driven without a master. REQUIRES: started.
  Status LearnKeys(const proto::KeyRing& ring);
  // HMACs computed over tokens and proofs so far.
  uint64_t hmacs() const;

 private:
  struct Parts;
  // Finds, from time to time, what has been in quarantine long enough; heartbeats offer it to the master.
  static Task<> WatchQuarantine(Chunkserver* self);

  Env& env_;
  const ChunkserverOptions options_;
  std::unique_ptr<Parts> parts_;
};

}  // namespace picket
