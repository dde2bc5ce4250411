// One chunk at one version, as its writer sees it: packets to the primary in serial order, cumulative
// acknowledgements, the seal. A stream that broke stays broken, and the next version gets a new one, unless
// it broke for its token alone: then the same version goes on under a new token (F18).
//
// 1. end() is what was put on the wire, acked() <= end() what every member of the set has applied.
// 2. An acknowledgement of serial n covers all before it: a replica applies n+1 only.
// 3. told() <= acked() is what every member knows to be acknowledged, and so shows to readers whoever else is gone
//    (F16). Packets carry it one round late. A flush travels with its packet if the servers agree, or else by Tell().
// 4. It is sure of a connection only while it has requests in flight (channel_lender.h). Those that wait for one count
//    as in flight, and keep their order.
// Runs on one executor. The tasks it spawns keep it alive and end after Stop.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "client/core/session/channel_lender.h"
#include "client/core/session/master_client.h"
#include "client/core/session/packet.h"
#include "client/core/write/pipeline.h"
#include "client/core/write/write_window.h"
#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/rpc/client.h"
#include "proto/client_master.pb.h"
#include "proto/data.pb.h"

namespace picket {

class ChunkStream : public Pipeline, public std::enable_shared_from_this<ChunkStream> {
 public:
  static constexpr Nanos kPacketTimeout = 15s;
  static constexpr Nanos kSyncTimeout = 40s;       // a packet or seal that waits for disks
  static constexpr Nanos kShortageTimeout = 5s;    // for a descriptor, if the process has none left

  // sync_at_seal: what the writer means to do, for the replicas' disks to begin early.
  // `news` is notified whenever acked, synced or broken changed.
  ChunkStream(Env& env, proto::WriteGrant granted, bool sync_at_seal, std::shared_ptr<Signal> news,
              std::shared_ptr<ChannelLender> lender, std::shared_ptr<MasterClient> user);

  // Connects to the primary; breaks when that fails. `timeout` also applies to later liveness probes.
  static Task<> Connect(std::shared_ptr<ChunkStream> self, Nanos timeout);
  // The packet must begin at end(). With sync: it is acknowledged when all is durable.
  // With flush: told() may reach its end together with acked().
  void Send(const Packet& packet, bool sync, bool flush = false);
  // Appends whole blocks of zeros without sending them. `crcs` has one checksum for each.
  // REQUIRES: end() is a block boundary.
  void SendGap(std::span<const uint32_t> crcs);
  // Replaces bytes: the packet must end at or below end().
  void Overwrite(const Packet& packet, bool sync);
  // No bytes: all that was sent so far is made durable.
  void SendSync();
  // No bytes, and outside the sequence: every member is told what is acknowledged.
  void Tell();
  // Seals every member at end(). REQUIRES: nothing in flight. An answer that was lost is asked for once more.
  static Task<Result<proto::SealResponse>> Seal(std::shared_ptr<ChunkStream> self, bool sync);
  // Of an expired stream a weightier cause takes the place of the expiry.
  void Break(Error cause);
  // A member that another write has found silent since this grant.
  std::optional<ServerId> SilentMember() const;
  // Breaks the stream if there is one. Saves a second time-out.
  void LeaveSilentMember();
  // The same version goes on from what is acknowledged. REQUIRES: expired(), nothing in flight.
  void Renew(proto::WriteToken token);
  // Closes the connection; what is in flight ends and changes nothing any more.
  void Stop();
  // The same after a good end: the connection is left to the next stream, if it can be.
  void Leave();

  bool stopped() const { return loan_.closed(); }
  size_t in_flight() const { return in_flight_; }
  size_t window() const { return window_.packets(); }
  bool room() const { return in_flight_ < window(); }
  uint64_t end() const { return end_; }
  uint64_t acked() const { return acked_; }
  uint64_t told() const { return grant().chain_size() > 1 ? told_ : acked_; }
  uint64_t synced() const { return synced_; }            // durable on every member, by a sync on this stream
  uint64_t sync_asked() const { return sync_asked_; }    // a sync that covers it is on the wire
  // The same by packets: overwrites do not move the end.
  uint64_t serial() const { return serial_; }            // of the last packet sent
  uint64_t acked_serial() const { return acked_serial_; }
  uint64_t synced_serial() const { return synced_serial_; }
  // What the last answer to a packet said; nothing before the first.
  std::optional<bool> congested() const { return congested_; }
  const std::optional<Error>& broken() const { return broken_; }
  // Broken because the primary does not honour the token's key: nothing that was refused so was applied.
  bool expired() const { return broken_ && broken_->code == Code::kTokenExpired; }

 private:
  // What an answer to a packet says.
  struct Sent {
    uint64_t end = 0;
    uint64_t serial = 0;  // 0: outside the sequence
    bool sync = false;
    uint64_t acked = 0;   // when it was sent
    uint64_t bytes = 0;
    Mono at = {};
    bool local = false;   // the primary is on this machine
  };
  struct Request {
    std::string body;
    Payload payload;
    Sent sent;
  };
  // Gets a connection and keeps it until Rest. REQUIRES: a task keeps the stream alive.
  Task<Status> ObtainChannel();
  // Lets others have the connection, if nothing is in flight. `answered`: nothing speaks against using it again.
  void Rest(bool answered = true);
  void StartCall(Request request);
  static Task<> SendUnsent(std::shared_ptr<ChunkStream> self);
  void TransmitNext(proto::WritePacketRequest request, Payload payload);
  void Transmit(proto::WritePacketRequest request, Payload payload, Sent sent);
  static Task<> AwaitAnswer(std::shared_ptr<ChunkStream> self, std::unique_ptr<PendingCall> call, Sent sent);

  Env& env_;
  const bool sync_at_seal_;
  const std::shared_ptr<Signal> news_;
  const std::shared_ptr<MasterClient> user_;
  const Mono granted_at_ = env_.Now();
  ChannelLoan loan_;
  Nanos probe_timeout_{};
  std::vector<Request> unsent_;  // they wait for a connection
  uint64_t serial_ = 0;
  uint64_t acked_serial_ = 0;
  uint64_t synced_serial_ = 0;
  uint64_t end_ = 0;
  uint64_t acked_ = 0;
  uint64_t told_ = 0;
  uint64_t synced_ = 0;
  uint64_t sync_asked_ = 0;
  size_t in_flight_ = 0;
  bool reusable_ = true;  // the channel has the usual probe time-out
  std::optional<bool> congested_;
  WriteWindow window_;
  std::optional<Error> broken_;
};

}  // namespace picket
