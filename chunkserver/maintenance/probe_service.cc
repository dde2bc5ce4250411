#include "chunkserver/maintenance/probe_service.h"

#include "common/base/mutation.h"
#include "common/base/piece_crcs.h"
#include "common/base/printable.h"
#include "common/base/probe_chunk.h"
#include "common/identity/server_proof.h"
#include "common/rpc/client.h"
#include "common/rpc/hop.h"

namespace picket::cs {
namespace {

std::string ProbeContent(ChunkId chunk) {
  std::string content = ToString(chunk);
  content.resize(ProbeService::kDataBytes, 'p');
  return content;
}

}  // namespace

Task<Result<proto::ProbeLinksResponse>> ProbeService::ProbeLinks(proto::ProbeLinksRequest request, Mono /*deadline*/) {
  if (request.server() != in_.self.server.value) {
    co_return Fail(Code::kInvalidArgument, "chunkserver " + ToString(in_.self.server) + " answers at that address");
  }
  if (request.peers_size() > kMaxPeers || request.data().size() > kDataBytes) {
    co_return Fail(Code::kInvalidArgument, "the probe has too many peers, or too much data");
  }
  proto::ProbeLinksResponse response;
  response.set_data(request.data());
  if (!request.data().empty() || request.peers().empty()) co_return response;

  std::vector<Task<std::string>> trials;
  trials.reserve(request.peers_size());
  for (const proto::Hop& peer : request.peers()) trials.push_back(TryPeer(peer));
  const std::vector<std::string> failures = co_await WhenAll(&env_, std::move(trials));
  for (const std::string& failure : failures) response.add_peer_failures(Printable(failure));
  co_return response;
}

// On a new connection: a firewall may let established ones pass, and kept ones would join every pair of servers.
Task<std::string> ProbeService::TryPeer(proto::Hop peer) {
  proto::ProbeLinksRequest request;
  request.set_server(peer.server());
  request.set_data(std::string(kDataBytes, 'p'));
  std::string body = request.SerializeAsString();
  Payload proof(Buffer::Copy(ServerProof(in_.secret, proto::PROBE_LINKS, body)));
  Endpoint port = EndpointOf(peer);
  port.server = {};  // it is the port that is tested, not a local socket
  Channel channel(env_, std::move(port));
  const auto reply = co_await channel.Call(proto::PROBE_LINKS, std::move(body), std::move(proof), kPeerTimeout);
  if (!reply) co_return reply.error().message;
  proto::ProbeLinksResponse response;
  co_return response.ParseFromString(reply->body) && response.data() == request.data() ? "" : "other data came back";
}

Task<Result<proto::ProbeWriteResponse>> ProbeService::ProbeWrite(proto::ProbeWriteRequest request, Deadline deadline) {
  PICKET_CO_TRY(co_await in_.gate.Admit(request.header()));
  const ChunkId chunk(request.token().chunk());
  if (!IsProbeChunk(chunk) && !PICKET_MUTANT(probe_only_own_chunks)) {
    co_return Fail(Code::kInvalidArgument, "chunk " + ToString(chunk) + " is not that of a test write");
  }
  switch (request.step()) {
    case proto::ProbeWriteRequest::DIRECTORIES:
      PICKET_CO_TRY(co_await TryDirectories(deadline.progress));
      break;
    case proto::ProbeWriteRequest::CREATE:
      PICKET_CO_TRY(co_await Create(request, deadline));
      break;
    case proto::ProbeWriteRequest::WRITE:
      PICKET_CO_TRY(co_await Write(request, deadline));
      break;
    case proto::ProbeWriteRequest::READ_BACK:
      PICKET_CO_TRY(co_await ReadBack(request.token(), deadline));
      break;
    case proto::ProbeWriteRequest::DISCARD:
      co_await Discard(chunk);
      break;
    default:
      co_return Fail(Code::kUnsupported, "this server does not know that step of a test write");
  }
  co_return proto::ProbeWriteResponse();
}

Task<Status> ProbeService::Create(const proto::ProbeWriteRequest& request, const Deadline& deadline) {
  constexpr uint64_t kSmallestChunkSize = uint64_t{1} << 20U;
  const std::map<ChunkId, Mono> earlier = created_;
  for (const auto& [chunk, since] : earlier) {
    if (env_.Now() - since >= kProbeChunkLifetime) co_await Discard(chunk);
  }
  proto::CreateReplicaRequest order;
  *order.mutable_header() = request.header();
  order.set_chunk(request.token().chunk());
  order.set_version(request.token().version());
  order.set_generation(request.token().generation());
  order.set_chunk_size(kSmallestChunkSize);
  order.set_account(kProbeAccount);
  PICKET_CO_TRY(co_await in_.orders.Create(std::move(order), deadline));
  created_[ChunkId(request.token().chunk())] = env_.Now();
  co_return Status();
}

Task<Status> ProbeService::Write(const proto::ProbeWriteRequest& request, const Deadline& deadline) {
  const ChunkId chunk(request.token().chunk());
  proto::GrantLeaseRequest order;
  *order.mutable_header() = request.header();
  order.set_chunk(chunk.value);
  order.set_version(request.token().version());
  order.set_generation(request.token().generation());
  *order.mutable_members() = request.members();
  order.set_lease_ms(kProbeChunkLifetime / 1ms);
  PICKET_CO_TRY(co_await in_.orders.Grant(std::move(order), deadline.at));

  MutationService::Packet packet;
  packet.bytes = Buffer::Copy(ProbeContent(chunk));
  packet.deadline = deadline.answer_by();
  packet.progress = deadline.progress;
  *packet.request.mutable_token() = request.token();
  packet.request.set_serial(1);
  packet.request.set_target_incarnation(request.header().incarnation());
  for (const uint32_t crc : PieceCrcs(0, packet.bytes.view())) packet.request.add_piece_crcs(crc);
  LockedReplica locked = co_await in_.store.Locked(chunk);
  if (!locked.replica) co_return Fail(Code::kNotFound, "the test replica has been discarded");
  const auto written = co_await in_.mutations.Process(locked.replica, std::move(locked.ticket), std::move(packet));
  in_.leases.Drop(chunk);
  if (!written) co_return Fail(written.error());
  co_return Status();
}

Task<Status> ProbeService::ReadBack(const proto::WriteToken& token, const Deadline& deadline) {
  proto::SealRequest seal;
  *seal.mutable_token() = token;
  seal.set_length(kDataBytes);
  seal.set_sync(true);
  seal.set_target_incarnation(in_.self.incarnation.value);
  seal.set_from_primary(true);
  seal.set_forward_proof(in_.verifier.Proof(token, in_.self.server, in_.self.incarnation));
  PICKET_CO_TRY(co_await in_.seals.Seal(std::move(seal), deadline));

  auto read = std::make_unique<proto::ReadRequest>();
  read->set_chunk(token.chunk());
  read->set_fragment(token.chunk());
  read->set_version(token.version());
  read->set_length(kDataBytes);
  read->mutable_token()->set_user(kProbeAccount);
  RpcRequest call;
  call.message = std::move(read);
  call.deadline = deadline;
  PICKET_CO_ASSIGN(reply, co_await in_.reads.Read(std::move(call)));
  if (reply.payload.buffer().view() == ProbeContent(ChunkId(token.chunk()))) co_return Status();
  co_return Fail(Code::kCorrupt, "it does not hold what was written");
}

// The next start removes files that cannot be removed now.
Task<> ProbeService::Discard(ChunkId chunk) {
  created_.erase(chunk);
  const LockedReplica locked = co_await in_.store.Locked(chunk);
  if (!locked.replica) co_return;
  in_.leases.Drop(chunk);
  locked.replica->file.reset();
  const DiskPtr disk = locked.replica->disk;
  for (const std::string& name : {ReplicaFile::DataName(chunk), ReplicaFile::MetaName(chunk)}) {
    if (disk && !disk->gone) std::ignore = co_await env_.fs().Unlink(disk->replicas + "/" + name);
  }
  in_.store.ForgetEmpty(locked.replica);
  // A late request that waits for the lock keeps the empty place.
  if (in_.store.Find(chunk)) created_[chunk] = env_.Now();
}

// A disk that has failed, hangs or is full has a check of its own.
Task<Status> ProbeService::TryDirectories(ProgressReport progress) {
  for (const DiskPtr& disk : std::vector(in_.store.disks())) {
    for (const std::string& directory : {disk->replicas, disk->dir + "/puts"}) {
      if (disk->gone || disk->read_only || !disk->fault.empty() || !disk->no_room.empty()) continue;
      const std::string path = directory + "/probe";
      if (!trying_.insert(path).second) continue;
      Status tried = co_await TryFile(path);
      std::ignore = co_await env_.fs().Unlink(path);
      trying_.erase(path);
      progress();
      if (tried || tried.error().code == Code::kNoSpace) continue;
      // The put log makes its directory when it needs it.
      if (directory == disk->replicas || tried.error().code != Code::kNotFound) co_return tried;
    }
  }
  co_return Status();
}

Task<Status> ProbeService::TryFile(std::string path) {
  const std::string text = std::to_string(env_.WallNanos());
  PICKET_CO_ASSIGN(file, co_await env_.fs().Open(path, OpenMode::kCreate));
  PICKET_CO_TRY(co_await file->WriteAt(0, Buffer::Copy(text)));
  PICKET_CO_TRY(co_await file->Sync());
  const Buffer read = Buffer::Allocate(text.size());
  PICKET_CO_ASSIGN(size, co_await file->ReadAt(0, read));
  if (read.view().substr(0, size) != text) co_return Fail(Code::kCorrupt, path + " does not hold what was written");
  co_return Status();
}

}  // namespace picket::cs
