// Orders to chunkservers: fills in who orders, under which epoch, and which boot of the server is meant, and proves that
// it is a server of the cluster that orders.
//
// Every order carries a revision that is durable here: a server keeps the highest it has seen, and a
// master that has lost it afterwards is found out (F12).
// Runs on the master's executor.
#pragma once

#include <concepts>
#include <optional>
#include <string>

#include "common/env/env.h"
#include "common/identity/server_proof.h"
#include "common/rpc/client.h"
#include "common/rpc/methods.h"
#include "common/rpc/overflow_channels.h"
#include "master/chunks/servers/server_table.h"
#include "master/metadata/store/meta_store.h"
#include "proto/chunkserver_master.pb.h"
#include "proto/records.pb.h"

namespace picket {

// A request can send these only through FencedOrders.
template <class Request>
concept DestructiveOrder =
    std::same_as<Request, proto::DeleteReplicaRequest> || std::same_as<Request, proto::RestoreReplicaRequest> ||
    std::same_as<Request, proto::PurgeQuarantineRequest>;

class Orders {
 public:
  Orders(Env& env, MetaStore& store, ServerTable& servers, ClusterSecret secret)
      : store_(store), servers_(servers), channels_(env), queued_(env, channels_), secret_(std::move(secret)) {}

  // A number no order has borne before: epoch << 32 | counter.
  AttemptId NewAttempt();

  // kUnavailable without sending when the server is not registered, or as another boot than the one meant.
  // An error names the server (Error::server).
  template <class Response, class Request>
    requires(!DestructiveOrder<Request>)
  Task<Result<Response>> Send(proto::Method method, ServerId server, Incarnation incarnation, AttemptId attempt,
                              Request request, Nanos timeout, ProgressReport progress = {}) {
    return Transmit<Response>(method, server, incarnation, attempt, std::move(request), timeout, std::move(progress));
  }

  // Tells the server to end a CLONE_REPLICA or BUILD_FRAGMENT. If the replica is stored all the same, it is reported.
  Task<> CancelCopy(ServerId server, Incarnation incarnation, ChunkId output, AttemptId attempt);

  struct Expected {
    Version version;
    uint64_t length = 0;
    std::optional<uint32_t> digest;  // that of a new fragment is not known
  };
  // The server that has answered a CLONE_REPLICA or BUILD_FRAGMENT, if it has made the expected replica and has not
  // restarted since. An error names it.
  Result<const Server*> CheckCopy(ServerId server, const proto::CloneReplicaResponse& response,
                                  const Expected& expected) const;

  // The order to make a replica of that record by the bytes that `source` has.
  static proto::CloneReplicaRequest Request(ChunkId chunk, const record::Chunk& record, proto::Hop source);
  // How long a copy of that many bytes may take, at that limit (0: none).
  static Nanos TimeFor(uint64_t bytes, uint64_t bytes_per_second);
  // A copy that makes less is given up.
  static constexpr uint64_t kFloorBytesPerSecond = 2 << 20;
  static constexpr Nanos kBaseTime = 20s;  // beside the bytes: syncs, and a server that is busy

 private:
  friend class DeleteOrders;
  friend class FencedOrders;

  template <class Response, class Request>
  Task<Result<Response>> Transmit(proto::Method method, ServerId server, Incarnation incarnation, AttemptId attempt,
                                  Request request, Nanos timeout, ProgressReport progress = {}) {
    auto channel = Prepare(server, incarnation, attempt, request.mutable_header());
    if (!channel) co_return Fail(channel.error());
    bool queues = std::same_as<Request, proto::DeleteReplicaRequest>;
    if constexpr (requires { request.account(); }) queues = !request.account().empty();
    if (queues) *channel = queued_.Get((*channel)->endpoint(), std::to_string(method), 0);
    std::string message = request.SerializeAsString();
    Payload proof(Buffer::Copy(ServerProof(secret_, method, message)));
    auto reply = co_await (*channel)->Call(method, std::move(message), std::move(proof), timeout, std::move(progress));
    Response response;
    if (reply && !response.ParseFromString(reply->body)) {
      reply = Fail(Code::kCorrupt, "the response of chunkserver " + ToString(server) + " does not parse");
    }
    if (!reply) {
      Error error = std::move(reply).error();
      if (error.server == 0) error.server = server.value;
      co_return Fail(std::move(error));
    }
    co_return std::move(response);
  }
  Result<std::shared_ptr<Channel>> Prepare(ServerId server, Incarnation incarnation, AttemptId attempt,
                                           proto::OrderHeader* header);

  MetaStore& store_;
  ServerTable& servers_;
  ChannelPool channels_;
  OverflowChannels queued_;  // for orders that wait in a disk's queue, and must not block a fence
  const ClusterSecret secret_;
  uint32_t last_attempt_ = 0;
};

}  // namespace picket
