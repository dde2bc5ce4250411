#include "chunkserver/data/mutation.h"

#include <algorithm>

#include "chunkserver/disk/holes.h"
#include "chunkserver/fence/blame.h"
#include "common/base/mutation.h"
#include "common/base/piece_crcs.h"
#include "common/base/probe_chunk.h"
#include "common/env/compute.h"
#include "common/env/zeros.h"
#include "common/obs/log.h"
#include "common/rpc/hop.h"
#include "common/rpc/previous_release.h"
#include "common/rpc/sparse_payload.h"

namespace picket::cs {

uint64_t MutationService::Packet::size() const {
  return gap() && !announcement() ? static_cast<uint64_t>(request.piece_crcs_size()) * kBlockSize : bytes.size();
}

void MutationService::OnPacket(RpcRequest request, Responder responder) {
  Packet packet;
  packet.request = std::move(request.As<proto::WritePacketRequest>());
  packet.bytes = request.payload.buffer();
  packet.deadline = request.deadline.at;
  packet.progress = std::move(request.deadline.progress);
  packet.small = packet.request.sync() && !packet.request.forwarded() && packet.bytes.size() <= kMaxStarPacketBytes;
  if (IsProbeChunk(packet.chunk())) responder.CountAs(proto::PROBE_WRITE);
  ReplicaPtr replica = store_.Find(packet.chunk());
  if (!replica) {
    // The fence's answer for a chunk without a replica.
    Marks none;
    none.chunk = packet.chunk();
    Error e = FenceMutation(none, self_, MutationTokens()).error();
    return responder.Reply(Result<RpcReply>(Fail(BlameSelf(std::move(e), self_.server))));
  }
  FifoLock::Ticket ticket = replica->lock().Enqueue();
  env_.Spawn(Run(std::move(replica), std::move(ticket), std::move(packet), std::move(responder)));
}

Task<> MutationService::Run(ReplicaPtr replica, FifoLock::Ticket ticket, Packet packet, Responder responder) {
  const size_t size = packet.bytes.size();
  bytes_in_progress_ += size;
  if (size >= kTimedPacketBytes) packet.arrived = env_.Now();
  // The ticket keeps its place meanwhile, and the fence is checked afterwards.
  if (env_.WorthAThread(size)) packet.crcs = co_await ComputePieceCrcs(&env_, packet.request.offset(), packet.bytes);
  co_await ticket.Wait();
  auto result = co_await Process(std::move(replica), std::move(ticket), std::move(packet));
  if (result && bytes_in_progress_ > kCongestedBytes) result->set_congested(true);
  bytes_in_progress_ -= size;
  responder.Reply(result);
}

Status MutationService::Judge(const Replica& replica, Packet* packet) const {
  proto::WritePacketRequest& r = packet->request;
  const Marks marks = replica.marks();
  MutationTokens tokens;
  tokens.version = Version(r.token().version());
  tokens.generation = Generation(r.token().generation());
  tokens.target = Incarnation(r.target_incarnation());
  PICKET_TRY(r.forwarded() ? verifier_.VerifyForwarded(r.token(), tokens.target, r.forward_proof())
                           : verifier_.Verify(r.token()));
  const auto refuse = [&](Error error) { return changes_.refusals().Refuse(std::move(error), r.token(), env_.Now()); };
  if (Status fenced = FenceMutation(marks, self_, tokens); !fenced) return refuse(std::move(fenced).error());
  if (!r.forwarded()) {
    auto lease = leases_.Held(packet->chunk(), tokens.version);
    if (!lease && !PICKET_MUTANT(primary_lease)) {
      return refuse(Error(Code::kNotPrimary, "chunk " + ToString(packet->chunk()) +
                                               ": this server holds no primary "
                                               "lease for version " +
                                               tokens.version.ToString())
                      .WithTokens(tokens.version.value, marks.version.value)
                      .WithNextStep("ask the master for a grant"));
    }
    r.clear_chain();
    if (lease) {
      for (const proto::Hop& hop : lease->others) *r.add_chain() = hop;
    }
  }
  if (!(r.forwarded() && packet->announcement())) PICKET_TRY(FenceStep(marks, replica.out_of_step, tokens.version));
  // Bytes that are no frames would hide every record behind them.
  const bool records_only = !r.forwarded() && !packet->own && r.token().mode() == proto::RECORD_APPEND;
  if (records_only && packet->size() > 0 && !PICKET_MUTANT(record_only)) {
    return Fail(Error(Code::kConflict,
                      "chunk " + ToString(packet->chunk()) + ": in a record-append session bytes come as records")
                    .WithNextStep("append records, or open the file for writing"));
  }
  if (r.overwrite()) {
    PICKET_TRY(FenceOverwrite(marks, replica.last_serial, r.serial(), r.offset(), packet->bytes.size()));
  } else if (!packet->announcement()) {
    PICKET_TRY(FenceSequence(marks, replica.last_serial, r.serial(), r.offset(), packet->size() == 0));
  }
  if (packet->gap()) {
    if (previous_release::AsksForGaps(*packet)) return {};
    if (marks.length % kBlockSize != 0 || std::ranges::count(r.piece_crcs(), ZeroBlockCrc()) != r.piece_crcs_size()) {
      return Fail(Code::kInvalidArgument, "chunk " + ToString(packet->chunk()) + ": the gap at " +
                                              std::to_string(marks.length) + " is not one of whole blocks of zeros");
    }
  }
  const uint64_t start = r.overwrite() ? r.offset() : marks.length;
  const uint64_t end = start + packet->size();
  const uint64_t pieces = end == start ? 0 : BlocksIn(end) - start / kBlockSize;
  if (end > replica.file->slot().chunk_size || static_cast<uint64_t>(r.piece_crcs_size()) != pieces) {
    return Fail(Code::kInvalidArgument, "chunk " + ToString(packet->chunk()) + ": a packet of " +
                                            std::to_string(packet->size()) + " bytes with " +
                                            std::to_string(r.piece_crcs_size()) + " checksums does not fit at " +
                                            std::to_string(start));
  }
  return {};
}

Status MutationService::VerifyPieces(const Packet& packet) const {
  const proto::WritePacketRequest& r = packet.request;
  const auto bad = packet.crcs.empty() ? FirstBadPiece(r.offset(), packet.bytes.view(), r.piece_crcs())
                                       : FirstBadPiece(r.offset(), packet.crcs, r.piece_crcs());
  if (bad && !PICKET_MUTANT(verify_packet)) return Fail(CorruptAsReceived(packet.chunk(), *bad));
  return {};
}

bool MutationService::AppliesFirst(const Packet& packet) {
  const proto::WritePacketRequest& r = packet.request;
  // Readers must not see a synced packet before it is durable on every member.
  if (!r.flush() || (r.sync() && !PICKET_MUTANT(flush_not_synced)) || r.overwrite()) return false;
  if (packet.bytes.empty() || packet.bytes.size() > kMaxFlushPacketBytes) return false;
  return !r.forwarded() || r.applied_upstream() == r.forward_proof();
}

Task<Status> MutationService::PassOn(Replica* replica, Packet* packet, uint64_t acked, Route route,
                                     std::vector<std::unique_ptr<PendingCall>>* onward) {
  const proto::WritePacketRequest& r = packet->request;
  packet->position = routes_.Forwarded(packet->bytes.size());
  for (int hop = 0; hop < (route == Route::kStar ? r.chain_size() : 1); ++hop) {
    auto started = co_await Forward(packet, acked, hop, route);
    if (!started) {
      // An earlier hop has it; or the hop is unreachable, and each queued packet would hold the lock while it tries.
      const bool unreachable = started.error().code == Code::kDeadlineExceeded && started.error().server == 0;
      if (hop > 0 || unreachable) replica->out_of_step = Version(r.token().version());
      co_return Fail(BlameHop(std::move(started).error(), r.chain(hop), self_.server));
    }
    onward->push_back(std::move(*started));
  }
  if (!r.forwarded()) announcer_.Told(packet->chunk(), acked);
  co_return Status();
}

Task<Result<std::unique_ptr<PendingCall>>> MutationService::Forward(const Packet* packet, uint64_t acked,
                                                                    int hop, Route route) {
  const proto::Hop& next = packet->request.chain(hop);
  const Nanos left = NextHopTime(packet->deadline - env_.Now());
  if (left <= 0ns) {
    // Spent here: it waited for the chunk's lock.
    co_return Fail(BlameSelf(
        Error(Code::kDeadlineExceeded, "chunk " + ToString(packet->chunk()) + ": no time is left to forward a packet"),
        self_.server));
  }
  auto channel = channels_.Get(EndpointOf(next), packet->chunk().value);
  if (!channel->connected()) {
    Status connected = co_await channel->Connect(std::min(left, kConnectTimeout));
    if (!connected) co_return Fail(connected.error());
  }
  proto::WritePacketRequest onward = packet->request;
  onward.set_forwarded(true);
  onward.set_acked_length(acked);
  onward.set_target_incarnation(next.incarnation());
  onward.set_forward_proof(verifier_.Proof(onward.token(), ServerId(next.server()), Incarnation(next.incarnation())));
  onward.clear_applied_upstream();
  if (route == Route::kChain && AppliesFirst(*packet)) onward.set_applied_upstream(onward.forward_proof());
  onward.mutable_chain()->DeleteSubrange(0, route == Route::kStar ? onward.chain_size() : 1);
  const Nanos rest = NextHopTime(packet->deadline - env_.Now());
  co_return channel->Start(proto::WRITE_PACKET, onward.SerializeAsString(), Payload(packet->bytes), rest, packet->progress);
}

bool MutationService::LinkFull() const { return routes_.LinkFull(env_.Now()) && !PICKET_MUTANT(records_leave_star); }

bool MutationService::ShouldLeaveStar(const Replica& replica) const {
  const auto route = replica.route.lock();
  return route && *route == Route::kStar && LinkFull();
}

bool MutationService::IsLocal(const proto::Hop& hop, ChunkId chunk) const {
  return channels_.Get(EndpointOf(hop), chunk.value)->local();
}

Task<Result<proto::WritePacketResponse>> MutationService::Process(ReplicaPtr replica, FifoLock::Ticket ticket,
                                                                  Packet packet) {
  const bool from_client = !packet.request.forwarded();
  Status judged = Judge(*replica, &packet);
  if (!judged) {
    if (judged.error().code == Code::kStaleVersion) env_.Reached("packet_of_an_old_version");
    if (judged.error().code == Code::kReplicaUnclean) env_.Reached("packet_for_an_unclean_replica");
    Trace(ProtocolEvent::Kind::kMutationRefused, packet, 0, static_cast<uint64_t>(judged.error().code));
    co_return Fail(BlameSelf(std::move(judged).error(), self_.server));
  }
  if (previous_release::AsksForGaps(packet)) co_return proto::WritePacketResponse();
  if (Status ready = co_await store_.Use(replica); !ready) {
    if (ready.error().code == Code::kCorrupt) changes_.Changed(packet.chunk());
    co_return Fail(BlameSelf(std::move(ready).error(), self_.server));
  }
  if (from_client && packet.announcement()) {
    co_return co_await Announce(std::move(replica), std::move(ticket), std::move(packet));
  }
  const proto::WritePacketRequest& r = packet.request;
  auto file = replica->file;
  // Before any member has the packet: running out of space in the middle of it would cost the chunk its replicas.
  if (from_client && r.overwrite() && file->MayHaveHolesIn(r.offset(), r.offset() + packet.bytes.size()) &&
      !IsAllZeros(packet.bytes.view()) && !PICKET_MUTANT(holes_keep_reserve)) {
    PICKET_CO_TRY(co_await store_.CheckRoomInHoles(replica->disk, packet.bytes.size()));
  }
  // What every member has the primary knows itself: a client's word for it would be shown to readers.
  const uint64_t acked = from_client && !PICKET_MUTANT(acked_by_client) ? replica->known_acked : r.acked_length();

  std::vector<std::unique_ptr<PendingCall>> onward;  // by hop
  std::shared_ptr<const Route> route;
  if (r.chain_size() > 0 && !packet.announcement()) {
    route = replica->route.lock();
    if (!route) replica->route = route = std::make_shared<Route>(packet.small && !LinkFull() ? Route::kStar : Route::kChain);
  }
  const bool star = route && *route == Route::kStar;
  // The hop to a server that is still sent the zeros would seem slow beside the others.
  if (packet.arrived && ZeroParts(packet.bytes.view()) != 0) packet.arrived.reset();
  const bool flushes = AppliesFirst(packet);
  const bool forward_last = flushes && !PICKET_MUTANT(flush_applies_first);
  if (route && !forward_last) PICKET_CO_TRY(co_await PassOn(replica.get(), &packet, acked, *route, &onward));

  const Mono begun = env_.Now();
  // The checksums of an own packet were made a moment ago, of records that matched theirs.
  if (!packet.own && !packet.gap()) PICKET_CO_TRY(VerifyPieces(packet));
  replica->out_of_step = Version(r.token().version());  // until it is applied
  std::vector<uint32_t> crcs(r.piece_crcs().begin(), r.piece_crcs().end());
  Status applied;
  if (r.overwrite()) {
    applied = co_await file->Overwrite(r.offset(), packet.bytes, std::move(crcs));
  } else if (packet.gap()) {
    applied = co_await file->AppendZeroBlocks(crcs.size());
  } else {
    applied = co_await file->Append(packet.bytes, std::move(crcs), !r.unsynced_seal());
  }
  if (!applied) {
    PICKET_LOG(env_, kWarning, "chunk {}: a packet could not be written: {}", ToString(packet.chunk()),
               applied.error().ToString());
    changes_.Changed(packet.chunk());
    // The replica is open, so what is missing is its directory on the disk.
    if (applied.error().code == Code::kNotFound) applied.error().code = Code::kIoError;
    co_return Fail(BlameSelf(std::move(applied).error(), self_.server));
  }
  replica->out_of_step = Version();
  const uint64_t length = file->length();
  const uint64_t lineage = file->slot().lineage;
  if (!packet.announcement()) replica->last_serial = r.serial();
  replica->Committed();
  replica->known_acked = std::max(replica->known_acked, std::min(acked, length));
  if (from_client) leases_.MarkMutated(packet.chunk(), Version(r.token().version()), route);
  if (packet.applied) packet.applied(length);
  if (r.overwrite()) {
    Trace(ProtocolEvent::Kind::kOverwriteApplied, packet, r.offset() + packet.bytes.size(), r.serial());
  } else if (packet.size() > 0) {
    Trace(ProtocolEvent::Kind::kMutationApplied, packet, length, r.serial());
  }
  Mono done = env_.Now();
  if (route && forward_last) PICKET_CO_TRY(co_await PassOn(replica.get(), &packet, acked, *route, &onward));
  const DiskPtr disk = replica->disk;
  ticket.Release();
  Appended last;
  if (r.sync() && !r.overwrite() && packet.bytes.size() < ReplicaFile::kTailSyncMax) last = {r.offset(), packet.bytes};
  packet.bytes = Buffer();  // serves the next packet while the answers are awaited

  if (r.sync() && !PICKET_MUTANT(sync_packet)) {
    // The page cache has taken the bytes. It is their sync, or the seal, that needs the disk.
    const DiskQueue::Turn turn = co_await disk->queue->Enter({AccountOf(r.token()), packet.progress});
    Status synced = co_await file->SyncUpTo(length, lineage, ReplicaFile::Where::kAnywhere, std::move(last));
    if (!synced) {
      changes_.Changed(packet.chunk());
      co_return Fail(BlameSelf(std::move(synced).error(), self_.server));
    }
    done = env_.Now();
  }
  proto::WritePacketResponse response;
  // A stream that has followed a small packet on its route gets back to the chain only when its window is empty.
  response.set_congested(star && !packet.small && !packet.own);
  int showing = 0;  // hops
  for (int hop = 0; hop < std::ssize(onward) && !PICKET_MUTANT(ack_every_member); ++hop) {
    auto answered = co_await onward[hop]->Wait();
    if (!answered) co_return Fail(BlameHop(std::move(answered).error(), r.chain(hop), self_.server));
    proto::WritePacketResponse of_hop;
    if (!of_hop.ParseFromString(answered->body)) continue;
    NotePace(packet, r.chain(hop), of_hop, begun, done - begun);
    if (packet.arrived) response.mutable_members()->Swap(of_hop.mutable_members());
    if (of_hop.congested()) response.set_congested(true);
    showing += of_hop.visible() || PICKET_MUTANT(flush_every_member) ? 1 : 0;
  }
  // Applied on every member: a later version takes none of it away.
  if ((from_client || flushes) && file == replica->file && file->slot().lineage == lineage) {
    replica->known_acked = std::max(replica->known_acked, length);
    response.set_visible(flushes && showing == std::ssize(onward));
    if (from_client && r.chain_size() > 0) {
      announcer_.Acked(replica, r.token(), replica->known_acked);
      if (response.visible()) announcer_.Told(packet.chunk(), length);
    }
    // On a slow link the deadline has moved without this server's knowledge, and the writer must ask.
    const Nanos left = NextHopTime(packet.deadline - env_.Now());
    if (packet.small && r.flush() && left >= kMinAnnounceTime) {
      std::vector<proto::Hop> others(r.chain().begin(), r.chain().end());
      if (PICKET_MUTANT(announce_on_flush)) others.clear();
      PICKET_CO_TRY(co_await announcer_.Tell(r.token(), length, std::move(others), left, packet.progress));
      response.set_visible(true);
    }
  }
  response.set_serial(r.serial());
  response.set_length(length);
  const Nanos waited = env_.Now() - done;
  response.set_waited_ms(static_cast<uint32_t>(waited / 1ms));
  response.set_disk_ms(static_cast<uint32_t>((done - begun) / 1ms));
  if (packet.arrived) {
    proto::MemberTiming* const own = response.add_members();
    own->set_held_us(static_cast<uint32_t>((env_.Now() - *packet.arrived) / 1us));
    own->set_traffic_bytes(traffic_.TotalBytes());
    // After a shorter wait, the response may have lain here while this server's disk worked.
    if (!onward.empty() && waited > (done - begun) / 4) {
      own->set_forward_us(static_cast<uint32_t>((done - begun + waited) / 1us));
      own->set_next_is_local(IsLocal(r.chain(0), packet.chunk()));
    }
  }
  co_return response;
}

void MutationService::NotePace(const Packet& packet, const proto::Hop& hop, const proto::WritePacketResponse& response,
                               Mono begun, Nanos own_time) {
  // Disks are compared with disks. The round trip also depends on the links, and on how many writers share them.
  const Nanos disk_time = response.disk_ms() * 1ms;
  pace_.Took(ServerId(hop.server()), packet.request.sync(), begun, disk_time, own_time);
  if (!packet.own) return;
  const Mono now = env_.Now();
  const Nanos network_time = now - begun - std::max(own_time, disk_time + response.waited_ms() * 1ms);
  if (routes_.Queued(packet.position, network_time) && !IsLocal(hop, packet.chunk())) routes_.NoteLinkFull(now, network_time);
}

Task<Result<proto::WritePacketResponse>> MutationService::Announce(ReplicaPtr replica, FifoLock::Ticket ticket,
                                                                   Packet packet) {
  const proto::WritePacketRequest& r = packet.request;
  const uint64_t acked = replica->known_acked;
  ticket.Release();
  std::vector<proto::Hop> others(r.chain().begin(), r.chain().end());
  if (PICKET_MUTANT(announce_on_flush)) others.clear();
  Status told =
      co_await announcer_.Tell(r.token(), acked, std::move(others), NextHopTime(packet.deadline - env_.Now()),
                               packet.progress);
  if (!told) co_return Fail(std::move(told).error());
  proto::WritePacketResponse response;
  response.set_length(acked);
  co_return response;
}

void MutationService::Trace(ProtocolEvent::Kind kind, const Packet& packet, uint64_t length, uint64_t value) const {
  if (IsProbeChunk(packet.chunk())) return;
  ProtocolEvent e{};
  e.kind = kind;
  e.server = self_.server;
  e.chunk = packet.chunk();
  e.version = Version(packet.request.token().version());
  e.generation = Generation(packet.request.token().generation());
  e.length = length;
  e.value = value;
  env_.Trace(e);
}

}  // namespace picket::cs
