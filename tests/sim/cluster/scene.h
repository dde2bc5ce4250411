// A scene: a small cluster without chance, one or two writers, and one message that is lost, held or sent
// again at the wrong moment. For the traces that the protocol was once broken by.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "client/core/file_system.h"
#include "client/core/read/file_reader.h"
#include "client/core/write/file_writer.h"
#include "common/identity/server_proof.h"
#include "common/rpc/client.h"
#include "proto/chunkserver_master.pb.h"
#include "tests/sim/checkers/pattern.h"
#include "tests/sim/cluster/cluster.h"

namespace picket::sim {

// A request as it was on the wire, to be sent again when it is long out of date.
struct Captured {
  proto::Method method = proto::METHOD_UNKNOWN;
  std::string body;
  std::string payload;
  std::string to;  // name of the node
};

// A request or an answer as it arrives.
struct Message {
  Node& from;
  Node& to;
  proto::RpcHeader& header;
  Payload& payload;

  // Of an answer: "not now, ask again soon" in its place.
  void PutOff();
};

class Scene : public testing::Test {
 protected:
  explicit Scene(size_t chunkservers = 3, uint64_t seed = 11, MasterOptions timers = {});
  Scene(const Cluster::Shape& shape, uint64_t seed);
  ~Scene() override;

  Node& me() { return cluster_.observer(); }
  Node& master() { return cluster_.master(); }
  Node& server(size_t i) { return *cluster_.servers()[i]; }
  size_t IndexOf(ServerId id) const;
  size_t IndexOf(const std::string& name) const;

  // ---- what happens to messages
  // The next `count` requests (or answers) of that method between these nodes are lost. "" = any node.
  void LoseRequests(proto::Method method, std::string to, size_t count = 1);
  void LoseAnswers(proto::Method method, std::string from, size_t count = 1);
  // From now on requests of that method are kept as copies.
  void Capture(proto::Method method) { capturing_.insert(method); }
  std::vector<Captured> TakeCaptured(proto::Method method);
  // Sends a copy, as a late duplicate. What the server answers. Without a payload it is signed anew, where a server's
  // proof belongs to it.
  Result<RpcReply> SendAgain(const Captured& request);
  std::string Proof(proto::Method method, const std::string& message) const {
    return ServerProof(cluster_.secret(), method, message);
  }
  void NothingIsLostAnyMore();
  // Until then the receiver gets what `change(Body&, Message&)` makes of each such request, or of each answer that is no
  // refusal: its sender lies. Orders and reports are signed anew.
  template <class Body, class Change>
  void AlterRequests(proto::Method method, Change change) {
    alterations_.push_back({method, false, OfBody<Body>(std::move(change))});
  }
  template <class Body, class Change>
  void AlterAnswers(proto::Method method, Change change) {
    alterations_.push_back({method, true, OfBody<Body>(std::move(change))});
  }
  // The server registers and beats, but no full report of it comes to its end.
  void WithholdReports(size_t server);
  // Whether such a request, to that node or to any, is among the captured ones now or within that time.
  bool Arrives(proto::Method method, Nanos within, const std::string& to = "");
  // The server's next heartbeat also says this of a replica, true or not.
  void ReportFalsely(size_t server, const proto::ReplicaReport& replica);
  // The order in which packets, captured, first went through these servers.
  std::vector<size_t> ChainOfCaptured();
  // Dead, and up again afterwards.
  void Away(size_t server, Nanos lasts);
  // Up again at once, and every server registered.
  void Reboot(Node& node, Node::Death death = Node::Death::kProcess);
  // Everything becomes that much older: all servers' clocks jump, and the safe clock follows.
  void SkipTime(Nanos by);
  // The writer's connections break: it asks the master for a grant.
  void BreakConnections(Node& node);
  // A set without `left_out`, whose answer to the grant is lost although it raised its mark.
  void GrantWithoutTheAnswerOf(size_t left_out);
  // The same, and it never hears of the grant either.
  void GrantWithout(size_t left_out);

  // ---- tasks, files
  template <class T>
  T Do(Task<T> task, Nanos limit = 10min) {
    auto r = RunTask(world_, me(), std::move(task), limit);
    EXPECT_TRUE(r.has_value()) << "the task did not end";
    return std::move(r.value());
  }
  // Do in two halves. What is spawned must be awaited.
  template <class T>
  std::shared_ptr<internal::TaskResult<T>> Spawn(Task<T> task) {
    auto result = std::make_shared<internal::TaskResult<T>>();
    me().Spawn(internal::RunAndKeep<T>(result, std::move(task)));
    return result;
  }
  template <class T>
  T Await(const std::shared_ptr<internal::TaskResult<T>>& spawned) {
    EXPECT_TRUE(world_.RunUntil([&] { return spawned->value.has_value(); }, 10min)) << "the task did not end";
    return std::move(spawned->value.value());
  }
  template <class T>
  static Code CodeOf(const Result<T>& result) {
    return result ? Code::kOk : result.error().code;
  }
  // A file of one chunk, flushed and left open, or closed.
  ChunkId OpenFile(size_t size, uint32_t replication = 3, const std::string& path = "/f");
  ChunkId ClosedFile(size_t size, uint32_t replication = 3, const std::string& path = "/f");
  void SetGoal(uint32_t replication, std::string path = "/f");
  void Create(CreateFileOptions options = {}, std::string path = "/f");
  void Write(uint64_t offset, size_t size);
  // Written, and acknowledged by every member.
  void WriteAndFlush(uint64_t offset, size_t size);
  // The same, in two halves: between them something happens to what is on the wire.
  void BeginFlush(uint64_t offset, size_t size);
  void AwaitFlush();
  Status FlushResult();
  Status Close();
  // The file is written on at its end, by a session of its own.
  void Append(AppendFileOptions options = {}, std::string path = "/f");
  // Whoever writes it is fenced, and the file closed.
  void Recover(std::string path = "/f");
  // The whole file is the pattern, and that long.
  void ExpectFile(size_t size, std::string path = "/f");
  // Of a file that may still be open: how many bytes a reader sees; all of them the pattern.
  size_t ReadableBytes(std::string path = "/f");
  proto::ChunkLocation Chunk(uint64_t index = 0, std::string path = "/f");
  // The chunk's primary, and its other members in ascending order.
  struct Set {
    size_t primary = 0;
    std::vector<size_t> others;
  };
  Set SetOf(const proto::ChunkLocation& chunk) const;
  static bool Counted(const proto::ChunkLocation& chunk, ServerId server);
  bool Counted(const proto::ChunkLocation& chunk, size_t server) const {
    return Counted(chunk, cluster_.server_id(server));
  }
  // The first server whose replica of the file's first chunk counts.
  size_t Holder(std::string path = "/f");
  // Where its "data", "meta" or "redo" file is.
  static std::string FileOf(ChunkId chunk, const std::string& kind);
  // What a replica's server says of it.
  proto::DescribeReplicaResponse Replica(size_t server, ChunkId chunk);
  std::string Bytes(size_t server, ChunkId chunk) const;
  // Of the first chunk: every replica counts, and has the same `size` bytes.
  void ExpectEqualReplicas(size_t size, std::string path = "/f");

  World world_;
  Cluster cluster_;
  std::unique_ptr<FileSystem> fs_;
  std::unique_ptr<FileWriter> writer_;

 private:
  struct Loss {
    proto::Method method;
    bool answer;
    std::string node;
    size_t left;
  };
  struct Alteration {
    proto::Method method;
    bool answer;
    std::function<void(Message&)> change;
  };
  template <class Body, class Change>
  static std::function<void(Message&)> OfBody(Change change) {
    return [change](Message& message) mutable {
      Body body;
      ASSERT_TRUE(body.ParseFromString(message.header.body()));
      change(body, message);
      message.header.set_body(body.SerializeAsString());
    };
  }
  bool OnFrame(Node& from, Node& to, Frame& frame);

  std::shared_ptr<std::optional<Status>> flushed_;
  std::vector<Loss> losses_;
  std::vector<Alteration> alterations_;
  std::set<proto::Method> capturing_;
  std::vector<Captured> captured_;
  std::map<std::tuple<uint32_t, uint32_t, uint64_t>, proto::Method> asked_;  // client, server, id
};

}  // namespace picket::sim
