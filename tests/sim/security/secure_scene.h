// A simulated cluster whose nodes have identities, as if from certificates, and clients with identities of their own.
#pragma once

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>

#include "client/core/file_system.h"
#include "common/rpc/client.h"
#include "proto/security.pb.h"
#include "tests/sim/cluster/cluster.h"

namespace picket::sim {

template <class Message>
Message FromText(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

template <class T>
std::string_view CodeOf(const Result<T>& result) {
  return CodeName(result ? Code::kOk : result.error().code);
}
// The message of an error.
template <class T>
std::string Said(const Result<T>& result) {
  return result ? "" : result.error().ToString();
}
inline constexpr std::string_view kAllowed = "OK";
inline constexpr std::string_view kDenied = "PERMISSION_DENIED";

// For Cluster::Shape::prepare. The principals are in scene.cc; workload clients get `client_role`.
std::function<void(Node&, ServerId)> Securing(proto::SecurityState::Mode mode, Role client_role = Role::kUser);

class SecureScene : public testing::Test {
 protected:
  struct Client {
    Node& node;
    std::unique_ptr<FileSystem> fs;
    ChannelPool channels;
  };

  explicit SecureScene(proto::SecurityState::Mode mode = proto::SecurityState::REQUIRED, size_t masters = 1);
  ~SecureScene() override;

  // A new client on a node of its own, whose requests claim to be of user `claimed`.
  Client& Connect(PeerIdentity identity, const std::string& claimed);
  Client& User(const std::string& name) { return Connect({.role = Role::kUser, .name = name}, name); }

  template <class T>
  T Do(Client& client, Task<T> task) {
    return std::move(RunTask(world_, client.node, std::move(task), 10min).value());
  }
  Endpoint MasterAddress() { return {cluster_.master().host(), Cluster::kMasterPort}; }
  Endpoint ServerAddress() { return {cluster_.servers()[0]->host(), Cluster::kChunkserverPort}; }
  // With the server proof that the method needs, if any.
  Result<RpcReply> Send(Client& from, const Endpoint& to, proto::Method method, const std::string& body);
  template <class Response>
  Result<Response> Ask(Client& from, proto::Method method, const google::protobuf::Message& request) {
    const auto reply = Send(from, MasterAddress(), method, request.SerializeAsString());
    if (!reply) return Fail(reply.error());
    Response response;
    EXPECT_TRUE(response.ParseFromString(reply->body));
    return response;
  }
  Result<RpcReply> AskServer(Client& from, proto::Method method, const google::protobuf::Message& request) {
    return Send(from, ServerAddress(), method, request.SerializeAsString());
  }

  // A closed file that holds kContent, with a replica on every chunkserver.
  proto::FileStatus Put(Client& as, const std::string& path, uint32_t mode);
  proto::ChunkLocation ChunkOf(Client& as, const std::string& path);
  Result<proto::GetFileResponse> GetByInode(Client& as, uint64_t inode, uint64_t as_of = 0);
  // With the location's token, if it has one.
  static proto::ReadRequest ReadOf(const proto::ChunkLocation& chunk);
  // A request for a step of a session, by default with a new mutation id.
  template <class Request>
  Request Step(const proto::WriteToken& session) {
    Request request;
    request.set_inode(session.inode());
    request.set_generation(session.generation());
    request.set_holder(session.holder());
    if constexpr (requires { request.mutation(); }) *request.mutable_mutation() = NewMutation();
    if constexpr (requires { request.chunk(); }) {
      request.set_chunk(session.chunk());
      request.set_version(session.version());
    }
    return request;
  }
  proto::MutationId NewMutation();
  // Creates a file under that holder id and adds a chunk.
  proto::WriteGrant BeginFile(Client& as, const std::string& path, uint64_t holder, uint32_t mode = 0644);

  static constexpr std::string_view kContent = "for her eyes only";

  World world_;
  Cluster cluster_;
  std::vector<std::unique_ptr<Client>> clients_;
  Client& admin_;
  Client& ann_;
  Client& bob_;

 private:
  Client& StartCluster(proto::SecurityState::Mode mode);

  uint64_t last_sequence_ = 0;
};

}  // namespace picket::sim
