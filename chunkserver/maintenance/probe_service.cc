#include "chunkserver/maintenance/probe_service.h"

#include "common/base/printable.h"
#include "common/identity/server_proof.h"
#include "common/rpc/client.h"
#include "common/rpc/hop.h"

namespace picket::cs {

Task<Result<proto::ProbeWriteResponse>> ProbeService::Probe(proto::ProbeWriteRequest request, Mono /*deadline*/) {
  if (request.server() != self_.server.value) {
    co_return Fail(Code::kInvalidArgument, "chunkserver " + ToString(self_.server) + " answers at that address");
  }
  if (request.peers_size() > kMaxPeers || request.data().size() > kDataBytes) {
    co_return Fail(Code::kInvalidArgument, "the write probe has too many peers, or too much data");
  }
  proto::ProbeWriteResponse response;
  response.set_data(request.data());
  if (!request.data().empty()) co_return response;

  std::vector<Task<std::string>> trials;
  trials.push_back(TryDisks());
  for (const proto::Hop& peer : request.peers()) trials.push_back(TryPeer(peer));
  const std::vector<std::string> failures = co_await WhenAll(&env_, std::move(trials));
  response.set_disk_failure(Printable(failures.front()));
  for (size_t i = 1; i < failures.size(); ++i) response.add_peer_failures(Printable(failures[i]));
  co_return response;
}

// On a new connection: a firewall may let established ones pass, and kept ones would join every pair of servers.
Task<std::string> ProbeService::TryPeer(proto::Hop peer) {
  proto::ProbeWriteRequest request;
  request.set_server(peer.server());
  request.set_data(std::string(kDataBytes, 'p'));
  std::string body = request.SerializeAsString();
  Payload proof(Buffer::Copy(ServerProof(secret_, proto::PROBE_WRITE, body)));
  Channel channel(env_, EndpointOf(peer));
  const auto reply = co_await channel.Call(proto::PROBE_WRITE, std::move(body), std::move(proof), kPeerTimeout);
  if (!reply) co_return reply.error().message;
  proto::ProbeWriteResponse response;
  co_return response.ParseFromString(reply->body) && response.data() == request.data() ? "" : "other data came back";
}

// A disk that has failed or is full has a check of its own.
Task<std::string> ProbeService::TryDisks() {
  std::string failure;
  for (const DiskPtr& disk : std::vector(store_.disks())) {
    for (const std::string& directory : {disk->replicas, disk->dir + "/puts"}) {
      if (disk->gone || disk->read_only || !disk->fault.empty() || !disk->no_room.empty()) continue;
      const std::string path = directory + "/probe";
      if (!trying_.insert(path).second) co_return "the last test write to " + path + " has not ended";
      const Status tried = co_await TryFile(path);
      std::ignore = co_await env_.fs().Unlink(path);
      trying_.erase(path);
      if (tried || tried.error().code == Code::kNoSpace) continue;
      // The put log makes its directory when it needs it.
      if (directory == disk->replicas || tried.error().code != Code::kNotFound) failure = tried.error().message;
    }
  }
  co_return failure;
}

Task<Status> ProbeService::TryFile(std::string path) {
  const std::string text = std::to_string(env_.WallNanos());
  const auto file = co_await env_.fs().Open(path, OpenMode::kCreate);
  if (!file) co_return Fail(file.error());
  PICKET_CO_TRY(co_await (*file)->WriteAt(0, Buffer::Copy(text)));
  PICKET_CO_TRY(co_await (*file)->Sync());
  const Buffer read = Buffer::Allocate(text.size());
  const auto size = co_await (*file)->ReadAt(0, read);
  if (!size) co_return Fail(size.error());
  if (read.view().substr(0, *size) != text) co_return Fail(Code::kCorrupt, path + " does not hold what was written");
  co_return Status();
}

}  // namespace picket::cs
