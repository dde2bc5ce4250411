// A scene that speaks for the master, or for a client: requests of its own that are right but for one thing, and what
// the cluster's servers say to each.
#pragma once

#include <string>
#include <utility>

#include "proto/data.pb.h"
#include "proto/disks.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {

// A master that soon collects replicas without a chunk.
inline MasterOptions EagerSweeps() {
  MasterOptions options;
  options.stale_interval = 1s;
  options.orphan_grace = 10s;
  return options;
}

class FenceScene : public Scene {
 protected:
  using Scene::Scene;

  // An order without a payload is signed, as a server would.
  template <class Request>
  Code Ask(size_t to, proto::Method method, const Request& request, std::string payload = "") {
    return CodeOf(SendAgain({method, request.SerializeAsString(), std::move(payload), server(to).name()}));
  }
  // The same request with one thing changed.
  template <class Request, class Change>
  Code AskWith(size_t to, proto::Method method, Request request, Change change) {
    change(request);
    return Ask(to, method, request);
  }
  // The same of the master; a change is one that nobody has asked for yet.
  template <class Request, class Change>
  Code AskMaster(proto::Method method, Request request, Change change) {
    change(request);
    return CodeOf(SendToMaster(method, std::move(request)));
  }
  template <class Request>
  Code AskMaster(proto::Method method, const Request& request) {
    return AskMaster(method, request, [](Request&) {});
  }
  // What it says to a request that it must not refuse.
  template <class Response, class Request>
  Response AnswerOfMaster(proto::Method method, Request request) {
    auto reply = SendToMaster(method, std::move(request));
    Response response;
    if (!reply) {
      ADD_FAILURE() << reply.error().ToString();
    } else {
      EXPECT_TRUE(response.ParseFromString(reply->body));
    }
    return response;
  }
  template <class Request>
  static Request Newest(const std::vector<Captured>& sent) {
    Request newest;
    EXPECT_FALSE(sent.empty());
    if (!sent.empty()) EXPECT_TRUE(newest.ParseFromString(sent.back().body));
    return newest;
  }

  // As the present master would write it to that server now, by an attempt that it never made.
  proto::OrderHeader HeaderFor(size_t to) {
    Channel channel(me(), Endpoint(server(to).host(), Cluster::kChunkserverPort));
    auto hello = Do(channel.Call<proto::HelloResponse>(proto::HELLO, proto::HelloRequest(), 5s));
    channel.Disconnect();
    proto::OrderHeader header;
    if (!hello) {
      ADD_FAILURE() << hello.error().ToString();
      return header;
    }
    header.set_cluster(hello->cluster());
    *header.mutable_epoch() = hello->epoch();
    header.set_server(hello->server());
    header.set_incarnation(hello->incarnation());
    header.set_attempt(uint64_t{hello->epoch().number()} << 32 | ++attempts_);
    return header;
  }
  template <class Order>
  Order OrderFor(size_t to, const proto::ChunkLocation& chunk) {
    Order order;
    *order.mutable_header() = HeaderFor(to);
    order.set_chunk(chunk.chunk());
    return order;
  }
  // To copy the sealed chunk of /f.
  proto::CloneReplicaRequest CopyFor(size_t to, const proto::ChunkLocation& chunk) {
    auto order = OrderFor<proto::CloneReplicaRequest>(to, chunk);
    order.set_inode(chunk.inode());
    order.set_version(chunk.version());
    order.set_generation(chunk.generation());
    order.set_chunk_size(Do(fs_->Stat("/f"))->chunk_size());
    order.set_length(chunk.length());
    order.set_digest(chunk.digest());
    for (const auto& replica : chunk.replicas()) {
      if (replica.counted() && replica.hop().server() != cluster_.server_id(to).value) *order.mutable_source() = replica.hop();
    }
    return order;
  }
  // To delete its replica of the chunk of /f.
  proto::DeleteReplicaRequest DeletionFor(size_t to) {
    auto order = OrderFor<proto::DeleteReplicaRequest>(to, Chunk());
    const proto::ReplicaReport replica = Replica(to, ChunkId(order.chunk())).replica();
    order.set_version(replica.version());
    order.set_instance(replica.instance());
    return order;
  }
  // A data directory comes or goes. Each server begins with "/picket".
  void OrderDisk(size_t to, proto::ManageDisksRequest::Action action, const std::string& path) {
    proto::ManageDisksRequest order;
    *order.mutable_header() = HeaderFor(to);
    order.set_action(action);
    order.set_path(path);
    ASSERT_EQ(Ask(to, proto::MANAGE_DISKS, order), Code::kOk);
  }

 private:
  template <class Request>
  Result<RpcReply> SendToMaster(proto::Method method, Request request) {
    if constexpr (requires { request.mutable_mutation(); }) {
      request.mutable_mutation()->set_client(kStranger);
      request.mutable_mutation()->set_sequence(++changes_);
      request.mutable_mutation()->set_first_unacked(changes_);
    }
    return SendAgain({method, request.SerializeAsString(), "", master().name()});
  }

  static constexpr uint64_t kStranger = 4711;
  uint32_t attempts_ = 1'000'000;
  uint64_t changes_ = 0;
};

}  // namespace picket::sim
