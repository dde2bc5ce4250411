// A cluster with real certificates. A simulated connection has no TLS, so a client gets the identity that its
// certificate names, and the chunkservers stay without one.
#pragma once

#include <fmt/format.h>

#include "common/security/credentials.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {

using AdminRequest = proto::SecurityAdminRequest;
using AdminResponse = proto::SecurityAdminResponse;

class Certificates : public testing::Test {
 protected:
  explicit Certificates(size_t masters = 1) : cluster_(world_, {.chunkservers = 3, .clients = 0, .masters = masters}) {
    cluster_.Start();
  }
  ~Certificates() override {
    EXPECT_FALSE(world_.failed()) << world_.violation().value_or(Violation()).detail;
    file_systems_.clear();
    world_.ShutDown();
  }

  Node& NewNode(std::optional<PeerIdentity> identity = std::nullopt) {
    Node& node = world_.AddNode(fmt::format("client{}", nodes_++));
    if (identity) node.identity = std::make_shared<PeerIdentity>(std::move(*identity));
    node.Start();
    return node;
  }
  Node& NodeOf(const Enrolment& enrolment) {
    PeerIdentity identity = enrolment.credentials.facts.identity;
    identity.issuer = pki::Inspect(enrolment.response.trusted()).value().key_id;
    return NewNode(identity);
  }
  template <class T>
  T Do(Node& node, Task<T> task) {
    auto result = RunTask(world_, node, std::move(task), 10min);
    if (!result) throw std::runtime_error("the task did not end");
    return std::move(*result);
  }
  template <class Response>
  Result<Response> Call(Node& from, proto::Method method, const google::protobuf::Message& request) {
    Channel channel(from, Endpoint(cluster_.master().host(), Cluster::kMasterPort));
    return Do(from, channel.Call<Response>(method, request, 30s));
  }
  Result<Enrolment> Enable(const Endpoint& master) {
    Node& node = NewNode();
    MasterChannel channel(node, master);
    return Do(node, EnrolBySecret(&node, &channel, proto::ENABLE_SECURITY, cluster_.secret(),
                                  FromText<proto::CertificateRequest>("name: 'admin'")));
  }
  void Secure() {
    admin_ = &NodeOf(Enable(cluster_.master_endpoint()).value());
    world_.RunFor(15s);
  }
  Result<AdminResponse> Admin(const std::string& request, Node* as = nullptr) {
    return Call<AdminResponse>(as != nullptr ? *as : *admin_, proto::SECURITY_ADMIN, FromText<AdminRequest>(request));
  }
  proto::Invitation Invite(const std::string& user) {
    return ParseInvitation(Admin("action: ADD principal { role: USER name: '" + user + "' }").value().invitation())
        .value();
  }
  Result<Enrolment> Accept(const proto::Invitation& invitation) {
    Node& node = NewNode(PeerIdentity{.role = Role::kUnverified});
    return Do(node, Enrol(&node, invitation));
  }
  FileSystem& FilesOf(Node& node, const std::string& user) {
    return *file_systems_.emplace_back(
        std::make_unique<FileSystem>(node, FileSystemOptions{.master = cluster_.master_endpoint(), .user = user}));
  }

  World world_{{}, 23};
  Cluster cluster_;
  std::vector<std::unique_ptr<FileSystem>> file_systems_;
  Node* admin_ = nullptr;
  int nodes_ = 0;
};

}  // namespace picket::sim
