// The chunkservers that have registered with this master process. Soft state: a new process learns them
// anew from their registrations, within a heartbeat or two.
// Runs on the master's executor.
#pragma once

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "master/chunks/servers/cluster_layout.h"
#include "master/chunks/servers/placement.h"
#include "master/chunks/servers/room_demand.h"
#include "master/chunks/servers/write_load.h"
#include "proto/chunkserver_master.pb.h"

namespace picket {

enum class Liveness {
  kLive,
  kSuspect,  // silent for suspect_ms: no new replicas
  kDead,     // silent for dead_ms: its replicas count as lost
};
std::string_view LivenessName(Liveness liveness);

// What an operator wants of a server (server_duties.h).
enum class Duty {
  kInService,
  kLeaving,      // its replicas count towards no goal, and are copied elsewhere
  kLetGo,        // the same, and nothing needs them: it may be stopped for good at any moment
  kMaintenance,  // it may be away for a while
};
std::string_view DutyName(Duty duty);

struct Server {
  ServerId id;
  Incarnation incarnation;
  uint64_t session = 0;   // of its registration; a new one each time
  Endpoint endpoint;      // as advertised
  std::string rack;
  std::string software;
  uint32_t epoch_mark = 0;  // the newest epoch it has seen, before this registration
  proto::Space space;
  std::string no_room;    // why disks of it report no free space, other than lack of bytes (DiskService)
  Mono heard;             // last registration, report or heartbeat
  bool reported = false;  // all replicas, in this session
  uint64_t next_page = 0;  // of its report: those below were taken
  uint32_t recent_creations = 0;
  std::optional<Mono> refused;  // its disk took no new replica
  std::optional<Mono> slow;     // it was much slower than its peers
  uint64_t beat = 0;      // the newest heartbeat of this session
  uint64_t key_ring = 0;  // the number of the ring that its last heartbeat named (token_keys.h)
  uint64_t security = 0;  // the number of its SecurityState
  bool takes_large_puts = false;  // its memory budget allows puts of up to kMaxPutPayload
  bool must_report = false;      // the master has dropped some of its replicas, so it has to register again
  bool forgotten = false;  // by an operator, until it registers again: it has no name, and is in no list
  Mono unreported_since = {};  // unless `reported`: the first of the registrations that have brought no whole report
  // Ordered since its last heartbeat, and so not yet part of `space`.
  uint64_t bytes_to_copy = 0;
  uint64_t bytes_to_delete = 0;
  uint64_t earlier_bytes_to_copy = 0;  // ordered before that heartbeat, which may have left before the order arrived

  uint64_t archive_reserve = 0;
  bool unwritable = false;  // each of its disks has failed, hangs or is read-only (DiskService)
  bool unencrypted = false;  // encryption is required, and it has reported no disk with it
  bool displaced = false;    // another server has registered at its address since it was last heard
  // Of the latest series of replicas that it did not create in time for a writer.
  Mono first_timeout = Mono::min();
  Mono last_timeout = Mono::min();

  // What it has reported as free, less what the metadata archive needs.
  uint64_t free_for_replicas() const { return space.free_bytes() - std::min(space.free_bytes(), archive_reserve); }
  uint64_t incoming_bytes() const { return bytes_to_copy + earlier_bytes_to_copy; }
  bool has_lost_all_disks() const { return space.disks() == proto::Space::DISKS_FAILED; }
  // A server that cannot write cannot store a new master's epoch, and so may not report its replicas.
  bool cannot_report() const { return space.disks() == proto::Space::DISKS_UNWRITABLE && !reported; }
  bool has_no_working_disk() const { return has_lost_all_disks() || cannot_report(); }
  // A hop with only its ID and address.
  proto::Hop Address() const;
};

// Separated by commas, for a message.
std::string ListOfServers(const std::vector<ServerId>& servers);

class ServerTable {
 public:
  struct Options {
    Nanos suspect_after;
    Nanos dead_after;
    Nanos registration_grace = 10s;
    bool requires_encryption = false;
  };
  ServerTable(Env& env, Options options)
      : env_(env),
        options_(options),
        complete_by_(env.Now() + options.registration_grace),
        last_contact_(env.Now()),
        hears_since_(env.Now()),
        last_session_(env.Random() >> 1),
        changed_(env),
        room_demand_(env) {}

  // One that is gone (named_server.h).
  void Forget(ServerId id) {
    if (Server* server = Find(id)) server->forgotten = true;
  }
  // Sets the server's row, with a new session number. They begin anywhere: what was sent to an earlier process of this
  // master is of no session here.
  Server& Register(Server server);
  // Null: not registered.
  Server* Find(ServerId id);
  const Server* Find(ServerId id) const;
  // The same, only for the session of its present registration.
  Server* FindSession(ServerId id, uint64_t session);
  const std::map<ServerId, Server>& all() const { return servers_; }

  Liveness LivenessOf(const Server& server) const;
  // How long the server may pause because its link is full (common/rpc/congestion.h).
  Nanos CongestionOf(const Server& server) const;
  // How clients and other servers reach it.
  proto::Hop HopOf(const Server& server) const;
  // Not registered counts as dead.
  Liveness LivenessOf(ServerId id) const;
  // Its replicas will be known soon, so a reader that finds none should wait.
  bool IsReporting(const Server& server) const { return !server.reported && LivenessOf(server) == Liveness::kLive; }
  // It would be suspect if its link were not congested.
  bool IsOverdue(const Server& server) const { return SilenceOf(server) >= options_.suspect_after; }
  // Who has not registered by now will not come: that long after this master began to hear anybody.
  bool AbsentAreDead() const { return env_.Now() - hears_since_ >= options_.dead_after; }
  // It counts as dead only because another server has taken its address, and not yet for its silence.
  bool IsOnlyDisplaced(const Server& server) const;
  // Dead for at least that long.
  bool DeadFor(const Server& server, Nanos time) const;
  // Registered, and not dead, with that incarnation.
  bool IsUp(ServerId id, Incarnation incarnation) const;
  // Live, and in service.
  size_t live_count() const;
  bool requires_encryption() const { return options_.requires_encryption; }

  // Of a server that is not registered too. It gets no new replica unless it is in service.
  Duty DutyOf(ServerId id) const;
  // Those that are not in service.
  const std::map<ServerId, Duty>& duties() const { return duties_; }
  // Only for ServerDuties, which has the durable word.
  void SetDuties(std::map<ServerId, Duty> duties) { duties_ = std::move(duties); }
  // Soon after the start servers that live have not registered yet; from then on they count as absent.
  Mono complete_by() const { return complete_by_; }
  // Every server, as placement sees it.
  std::vector<PlacementCandidate> Candidates() const;
  // Whether Place would find a server among those, at much less cost.
  bool AnyFit(uint64_t bytes, const std::vector<ServerId>& exclude) const;

  // Counts every server that has ever registered, running or not, until an operator decommissions or forgets it. So an
  // outage changes neither the rules of placement nor the margin that the cluster promises. It walks all servers.
  ClusterLayout Layout() const;
  struct Site {
    std::string host;
    std::string rack;
  };
  // Where servers were last, for those that have not registered with this master. Only KnownServers changes it.
  std::map<ServerId, Site>& recorded_sites() { return recorded_sites_; }

  // Something came from it: it lives. When nobody was heard for `suspect_after`, it was this master that was cut off or
  // slept: then all others have as long again to come back before they count as dead.
  void Contact(Server* server);
  // A heartbeat: it lives; what was created lately counts less.
  void Heard(Server* server, const proto::Space& space);
  void NoteCreation(ServerId id);
  // It was ordered to store a copy of that size, or to delete a replica.
  void NoteCopy(ServerId id, uint64_t bytes);
  void NoteDeletion(ServerId id, uint64_t bytes);
  WriteLoad& writes() { return writes_; }
  RoomDemand& room_demand() { return room_demand_; }
  // It did not make a replica, with that error: if that is its disk's fault, it has no room for `dead_after`.
  void NoteRefusal(ServerId id, Code code);
  // When too few other servers have room: those that refused more than a few seconds ago may be tried again.
  void ForgetOldRefusals();
  // It did not create a writer's replica in time.
  void NoteTimeout(ServerId id);
  // That has gone on for kTimeoutSeries, and has never ceased for as long.
  bool KeepsTimingOut(const Server& server) const;
  // It was much slower than its peers: for kSlowTime it counts as heavily loaded.
  void NoteSlow(ServerId id);
  bool IsSlow(const Server& server) const { return server.slow && env_.Now() - *server.slow < kSlowTime; }
  // Replicas leave that much of the server's free space to the metadata archive.
  void SetArchiveReserve(ServerId id, uint64_t bytes);
  // For new replicas, in bytes.
  uint64_t RoomOf(const Server& server) const;

  // Somebody registered.
  Signal& changed() { return changed_; }

  static constexpr Nanos kTimeoutSeries = 30s;
  static constexpr Nanos kSlowTime = 2min;
  static constexpr size_t kMaxServers = 4096;
  // Forgotten servers do not count.
  bool full() const;

 private:
  Nanos SilenceOf(const Server& server) const;
  bool TakesReplicas(const Server& server) const;
  void JudgeEncryption(Server* server) const;

  Env& env_;
  const Options options_;
  const Mono complete_by_;
  Mono last_contact_;  // with whomever
  Mono hears_since_;
  std::map<ServerId, Server> servers_;
  // The same; every replica that is judged needs its server.
  boost::unordered_flat_map<ServerId, Server*, std::hash<ServerId>> by_id_;
  std::map<ServerId, Duty> duties_;
  std::map<ServerId, Site> recorded_sites_;
  WriteLoad writes_;
  uint64_t last_session_;
  Signal changed_;
  RoomDemand room_demand_;
};

}  // namespace picket
