// WRITE_PACKET: one packet of the chain (design §3).
//
// 1. Packets of a chunk are judged and applied in the order of arrival: the place in the chunk's queue
//    is drawn when the packet arrives, and everything from fence to apply happens with the lock held.
// 2. The packet is on its way to the next hop before its checksums are verified and it is written here;
//    the lock keeps the order on that wire.
// 3. It is answered when it is applied here (with `sync`: durable here) and the next hop has answered:
//    an answer means applied on every later member.
// 4. The next hop has less time than this server, so that silence is blamed on the right one.
// 5. A flush is answered when every member knows how much is acknowledged: whichever of them a reader asks then,
//    and whoever is gone, it sees what was flushed (F16).
// 6. Small records go from the primary to all other members at once, which saves a hop of waiting (design §9). Packets
//    that are under way together take one route: on another they could overtake each other. While the links are
//    the bottleneck they take the chain, in which the primary sends each byte once.
// 7. An answer says whether this member or a later one is congested (docs/protocol/writes.md, "Congestion").
// 8. A small packet that asks for a flush is applied before it is forwarded, as in chain replication (van Renesse and
//    Schneider, 2004). A member that knows this of all earlier ones shows it once the later ones have answered (I317).
// 9. A small packet with `sync` takes the route of small records. If it asks for a flush, the primary announces it once
//    it is durable on every member, and then responds (I319).
// 10. Checksums without a payload are a gap: they append that many blocks of zeros.
// Runs on the chunkserver's executor.
#pragma once

#include <functional>
#include <optional>

#include "chunkserver/data/acked_announcer.h"
#include "chunkserver/data/route_choice.h"
#include "chunkserver/data/traffic_meter.h"
#include "chunkserver/data/write_pace.h"
#include "chunkserver/fence/lease_holder.h"
#include "chunkserver/fence/token_verifier.h"
#include "chunkserver/store/change_log.h"
#include "chunkserver/store/replica_store.h"
#include "common/rpc/server.h"
#include "proto/data.pb.h"

namespace picket::cs {

class MutationService {
 public:
  MutationService(Env& env, const Self& self, ReplicaStore& store, LeaseHolder& leases, ChannelPool& channels,
                  ChangeLog& changes, AckedAnnouncer& announcer, TokenVerifier& verifier, WritePace& pace,
                  const TrafficMeter& traffic)
      : env_(env),
        self_(self),
        store_(store),
        leases_(leases),
        channels_(channels),
        changes_(changes),
        announcer_(announcer),
        verifier_(verifier),
        pace_(pace),
        traffic_(traffic) {}

  // For RpcServer::HandleOrdered.
  void OnPacket(RpcRequest request, Responder responder);

  struct Packet {
    proto::WritePacketRequest request;
    Buffer bytes;
    std::vector<uint32_t> crcs;  // of `bytes` as received, if an I/O thread has computed them
    Mono deadline;
    std::optional<Mono> arrived;  // set if the response is to carry MemberTiming
    ProgressReport progress;  // of forwarding it
    bool own = false;  // made by this server, as primary, in a client's name: a record, padding
    bool small = false;  // its writers wait for each hop more than for the bytes
    // Told the chunk's length when the packet is applied here, before the lock is released.
    std::function<void(uint64_t length)> applied;
    uint64_t position = 0;  // see RouteChoice::Forwarded
    ChunkId chunk() const { return ChunkId(request.token().chunk()); }
    // Outside the sequence of packets. The primary's: carries the acknowledged length only. A client's: has the
    // primary announce now, and is answered when every member knows.
    bool announcement() const {
      return !own && bytes.empty() && !request.overwrite() && !request.sync() && request.serial() == 0;
    }
    // Rule 10.
    bool gap() const { return bytes.empty() && !request.piece_crcs().empty(); }
    // Of what it appends or replaces.
    uint64_t size() const;
  };

  // Steps 1 to 4 for one packet, with the chunk's lock held by `ticket`, which is released when the packet is
  // applied here.
  Task<Result<proto::WritePacketResponse>> Process(ReplicaPtr replica, FifoLock::Ticket ticket, Packet packet);
  // The fence of a packet. Fills the chain of a client's packet from the lease. REQUIRES: the lock.
  Status Judge(const Replica& replica, Packet* packet) const;
  // Whether packets are under way to all members at once although this server's link is full. The route can change only
  // when no packet is under way, which under load never happens by itself.
  bool ShouldLeaveStar(const Replica& replica) const;

  // The chunk's lock is held meanwhile, and the master's orders wait for it.
  static constexpr Nanos kConnectTimeout = 2s;
  // The server is congested while more bytes than this are unanswered. That is four writers with full windows, and a
  // quarter of what the buffer pool keeps.
  static constexpr size_t kCongestedBytes = 16 << 20;
  // The response to a packet of at least this size carries MemberTiming.
  static constexpr size_t kTimedPacketBytes = 256 << 10;
  // Writing a larger packet on one member after the other takes longer than the round trip of a separate flush.
  static constexpr size_t kMaxFlushPacketBytes = 128 << 10;
  static constexpr size_t kMaxStarPacketBytes = 64 << 10;
  static constexpr Nanos kMinAnnounceTime = 1s;

 private:
  Task<> Run(ReplicaPtr replica, FifoLock::Ticket ticket, Packet packet, Responder responder);
  Task<Result<proto::WritePacketResponse>> Announce(ReplicaPtr replica, FifoLock::Ticket ticket, Packet packet);
  // Whether the packet takes the way of rule 8 here.
  static bool AppliesFirst(const Packet& packet);
  // Sends the packet on its route, and adds a call for each hop to `onward`. REQUIRES: the lock.
  Task<Status> PassOn(Replica* replica, Packet* packet, uint64_t acked, Route route,
                      std::vector<std::unique_ptr<PendingCall>>* onward);
  // To that hop of the packet's chain.
  Task<Result<std::unique_ptr<PendingCall>>> Forward(const Packet* packet, uint64_t acked, int hop, Route route);
  Status VerifyPieces(const Packet& packet) const;
  bool LinkFull() const;
  // The hop has just answered a packet that left at `begun` and took `own_time` here.
  void NotePace(const Packet& packet, const proto::Hop& hop, const proto::WritePacketResponse& response, Mono begun,
                Nanos own_time);
  bool IsLocal(const proto::Hop& hop, ChunkId chunk) const;
  void Trace(ProtocolEvent::Kind kind, const Packet& packet, uint64_t length, uint64_t value) const;

  Env& env_;
  const Self& self_;
  ReplicaStore& store_;
  LeaseHolder& leases_;
  ChannelPool& channels_;
  ChangeLog& changes_;
  AckedAnnouncer& announcer_;
  TokenVerifier& verifier_;
  WritePace& pace_;
  const TrafficMeter& traffic_;
  RouteChoice routes_;
  size_t bytes_in_progress_ = 0;
};

// What the next hop gets of the time that is left here.
inline Nanos NextHopTime(Nanos left) { return left - std::min<Nanos>(left / 5, 500ms); }

}  // namespace picket::cs
