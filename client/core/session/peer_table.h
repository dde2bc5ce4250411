// What one client knows about each chunkserver: its outstanding reads, how long it takes for one, and when it last
// failed. It only guides the choice of a server, and whatever it records expires, so every server is tried again.
// Bounded. Pure: the caller passes the time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "client/core/session/location_cache.h"
#include "common/base/ids.h"
#include "common/rpc/peer_policy.h"

namespace picket {

class PeerTable {
 public:
  static constexpr size_t kMaxServers = 1024;  // exceeded only if all have outstanding reads

  // ---- failures
  // A read has failed there, or stayed silent. Readers ask that server last.
  void NoteFailed(ServerId server, Mono now) { At(server, now).failed_until = now + peer_policy::kMemory; }
  void ClearFailed(ServerId server, Mono now) { At(server, now).failed_until = {}; }
  bool Failed(ServerId server, Mono now) const { return now < Find(server).failed_until; }
  // Servers that have not failed and are in service come first. In each group `preferred` leads (0: none), and the
  // others follow from a place that `spread` chooses, so that the readers of one chunk do not all ask the same server.
  std::vector<ReplicaPlace> Order(const std::vector<ReplicaPlace>& replicas, ServerId preferred, uint64_t spread,
                                  Mono now) const;

  // A write has timed out there, or could not connect. Writers learn that sooner than the master does.
  void NoteUnreachable(ServerId server, Mono now, std::optional<uint64_t> incarnation = std::nullopt);
  bool UnreachableAfter(ServerId server, Mono after, Mono now) const;
  // The unreachable servers whose incarnation is known, each with it.
  std::vector<std::pair<ServerId, uint64_t>> UnreachableIncarnations(Mono now) const;

  // ---- outstanding reads. Each Began is followed by one Ended.
  void Began(ServerId server, bool large, Mono now);
  // Nobody waits for one of the server's reads any more. Returns whether that is true of all of them.
  bool Abandon(ServerId server);
  struct Outcome {
    bool served = false;
    bool abandoned = false;
  };
  void Ended(ServerId server, bool large, Outcome outcome, Mono now);
  size_t Outstanding(ServerId server) const { return Find(server).outstanding(); }

  // The latency of one more read behind the outstanding ones, if the server has been measured lately.
  std::optional<Nanos> Predicted(ServerId server, bool large, Mono now) const;
  // The same for a large read, with a guess for a server that has not.
  Nanos Expected(ServerId server, Mono now) const;
  // The time that all outstanding large reads need, at the rate at which this client has been receiving them.
  Nanos Backlog() const { return all_.service_time.value * static_cast<int64_t>(all_.reads); }

  // ---- latency, from request to response
  // A response took that long, or there was none for so long.
  void NoteLatency(ServerId server, bool large, Nanos time, Mono now) {
    At(server, now).queue(large).latency.Add(time, now);
  }
  std::optional<Nanos> Quickest(const std::vector<ReplicaPlace>& replicas, bool large, Mono now) const;
  // Those that are much slower than the quickest. `cost`: reading elsewhere is so many times the work.
  std::vector<ServerId> Slow(const std::vector<ReplicaPlace>& replicas, bool large, Mono now, int cost = 1) const;

 private:
  friend class WriteExclusions;

  struct Smoothed {
    Nanos value{};
    Mono known_until;

    bool Known(Mono now) const { return now < known_until; }
    void Add(Nanos sample, Mono now);
  };
  // Reads of similar size that share a link.
  struct Queue {
    size_t reads = 0;
    Mono head_since;        // when the oldest one began to be served
    Smoothed service_time;  // excludes the wait behind other reads
    Smoothed latency;       // includes it

    // The latency of one more read, if each takes that long.
    Nanos Predict(Nanos usual, Mono now) const;
    void Push(Mono now);
    void Pop(bool served, Mono now);
  };
  struct Peer {
    Queue large;
    Queue small;
    size_t abandoned = 0;
    Mono failed_until;
    Mono excluded_until;
    uint64_t write_failure = 0;  // the value of write_failures_ after its last one
    Mono unreachable_until;
    std::optional<uint64_t> incarnation;  // that was unreachable
    Mono updated;

    size_t outstanding() const { return large.reads + small.reads; }
    Queue& queue(bool is_large) { return is_large ? large : small; }
    const Queue& queue(bool is_large) const { return is_large ? large : small; }
  };

  Peer& At(ServerId server, Mono now);
  // An empty record if the server is unknown.
  const Peer& Find(ServerId server) const;

  std::map<ServerId, Peer> peers_;
  Queue all_;  // large reads
  uint64_t write_failures_ = 0;
};

// The servers that one writer asks the master to leave out: those on which a write of this client has failed lately,
// and since the writer began. The master then accepts fewer replicas, so a new writer begins with none.
class WriteExclusions {
 public:
  // The table must outlive this object.
  explicit WriteExclusions(PeerTable& peers) : peers_(peers), ignored_(peers.write_failures_) {}

  void Add(ServerId server, Mono now);
  bool Contains(ServerId server, Mono now) const { return Applies(peers_.Find(server), now); }
  std::vector<ServerId> All(Mono now) const;
  // For this writer only.
  void Clear() { ignored_ = peers_.write_failures_; }

 private:
  bool Applies(const PeerTable::Peer& peer, Mono now) const {
    return peer.write_failure > ignored_ && now < peer.excluded_until;
  }

  PeerTable& peers_;
  uint64_t ignored_;  // so many of the client's write failures
};

}  // namespace picket
