// A secure group that is built by the tools behind `picket cluster`. etcd's keys are in the simulated etcd; its members
// are a list that accepts every change, so that only the master's own rules protect the quorum.
#pragma once

#include <fmt/format.h>

#include <algorithm>

#include "common/security/credentials.h"
#include "common/security/machine_join.h"
#include "master/operations/etcd/etcd_admin.h"
#include "master/operations/group/etcd_files.h"
#include "master/tools/group_tools.h"
#include "master/tools/join_tools.h"
#include "master/tools/security_tools.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {

class ListedEtcd final : public EtcdAdmin {
 public:
  struct State {
    std::vector<EtcdMember> members;
    uint64_t last_id = 0;
    bool refuses_removals = false;
  };
  explicit ListedEtcd(State& state) : state_(state) {}

  Task<Result<std::vector<EtcdMember>>> List(Endpoint, Nanos) override { co_return state_.members; }
  Task<EtcdMember> Probe(EtcdMember member, Nanos) override { co_return member; }
  Task<Status> AddLearner(Endpoint, std::string peer_url) override {
    EXPECT_EQ(std::ranges::count_if(state_.members, &EtcdMember::learner), 0);
    state_.members.push_back({.id = ++state_.last_id, .peer_url = std::move(peer_url), .learner = true});
    co_return Status();
  }
  Task<Status> Promote(Endpoint, uint64_t id) override {
    for (EtcdMember& member : state_.members) member.learner = member.learner && member.id != id;
    co_return Status();
  }
  Task<Status> SetPeerUrl(Endpoint, uint64_t id, std::string peer_url) override {
    for (EtcdMember& member : state_.members) {
      if (member.id == id) member.peer_url = peer_url;
    }
    co_return Status();
  }
  Task<Status> Remove(Endpoint, uint64_t id) override {
    if (state_.refuses_removals) co_return Fail(Code::kUnavailable, "etcdserver: unhealthy cluster");
    for (const EtcdMember& member : state_.members) EXPECT_FALSE(member.id == id && member.leader);
    std::erase_if(state_.members, [id](const EtcdMember& member) { return member.id == id; });
    co_return Status();
  }
  Task<Status> MoveLeader(Endpoint, uint64_t to) override {
    for (EtcdMember& member : state_.members) member.leader = member.id == to;
    co_return Status();
  }

 private:
  State& state_;
};

class Machines : public testing::Test {
 protected:
  static constexpr size_t kMachines = 4;
  static constexpr char kDir[] = "/master";

  Machines() {
    for (size_t i = 0; i < kMachines; ++i) nodes_.push_back(&world_.AddNode(fmt::format("m{}", i)));
    EXPECT_EQ(Said(Tool(0, InitSecureMaster(nodes_[0], {.dir = kDir, .user = "admin"}))), "");
    issuer_ = pki::Inspect(FileOf(0, "security/ca.pem")).value().key_id;
    for (size_t i = 0; i < kMachines; ++i) Identify(*nodes_[i], Role::kMaster, Address(i).ToString());
    Identify(admin_, Role::kUser, "admin");
    Identify(stranger_, Role::kUnverified, "");
    EXPECT_EQ(Said(Tool(0, InitEtcd(nodes_[0], MachineOf(0), false))), "");
    listed_.members.push_back({.id = ++listed_.last_id, .peer_url = PeerUrl(0), .leader = true});
    StartEtcd(0);
    EXPECT_EQ(Said(Tool(0, CreateGroup(nodes_[0], kDir, Group()))), "");
    StartMaster(0);
  }
  ~Machines() override {
    EXPECT_FALSE(world_.failed()) << world_.violation().value_or(Violation()).detail;
    world_.ShutDown();
  }

  Endpoint Address(size_t i) const { return {nodes_[i]->host(), kMasterPort}; }
  std::string PeerUrl(size_t i) const { return EtcdUrl({nodes_[i]->host(), 7403}); }
  MasterMachine MachineOf(size_t i) const { return {kDir, Address(i), "/etcd", "127.0.0.1"}; }
  std::string FileOf(size_t i, const std::string& name) const {
    return nodes_[i]->disk().Contents(fmt::format("{}/{}", kDir, name)).value_or("");
  }
  // The serial is above every revocation, like that of a master which has just started.
  void Identify(Node& node, Role role, const std::string& name, uint64_t serial = UINT64_MAX) {
    node.identity =
        std::make_shared<PeerIdentity>(PeerIdentity{.role = role, .name = name, .serial = serial, .issuer = issuer_});
    if (!node.alive() && role != Role::kMaster) node.Start();
  }

  // The machine loses its power when the tool has ended, or after `limit`.
  Result<std::string> Tool(size_t i, Task<Result<std::string>> tool, Nanos limit = 10min) {
    auto result = RunTask(world_, *nodes_[i], std::move(tool), limit);
    nodes_[i]->Crash(Node::Death::kPower);
    world_.RunFor(1ms);
    return result.value_or(Fail(Code::kConnectionLost, "killed"));
  }
  Result<std::string> Join(size_t i, const std::string& invitation, Nanos limit = 10min) {
    return Tool(i, JoinByInvitation(nodes_[i], MachineOf(i), invitation, "/token", ""), limit);
  }
  EtcdMember& EtcdOf(size_t i) {
    const auto found = std::ranges::find(listed_.members, PeerUrl(i), &EtcdMember::peer_url);
    return listed_.members.at(static_cast<size_t>(found - listed_.members.begin()));
  }
  void StartEtcd(size_t i) {
    EtcdOf(i).name = Address(i).ToString();
    EtcdOf(i).address = {nodes_[i]->host(), 7402};
  }
  void StartMaster(size_t i) {
    Boot(i);
    world_.RunFor(6s);
  }
  void Add(size_t i) {
    ASSERT_EQ(Said(Join(i, Invite("roles: MASTER count: 1"))), "");
    StartEtcd(i);
    StartMaster(i);
  }
  void Destroy(size_t i) {
    nodes_[i]->Crash(Node::Death::kProcess);
    EtcdOf(i).problem = "does not answer";
    world_.RunFor(10s);
  }
  // For each machine: V for a voter, L for a learner, - for none.
  std::string Etcd() const {
    std::string text;
    for (size_t i = 0; i < kMachines; ++i) {
      const auto found = std::ranges::find(listed_.members, PeerUrl(i), &EtcdMember::peer_url);
      text += found == listed_.members.end() ? '-' : found->learner ? 'L' : 'V';
    }
    return text;
  }

  template <class Response, class Request>
  Result<Response> Ask(proto::Method method, const Request& request) {
    MasterList masters = Address(0);
    for (size_t i = 1; i < kMachines; ++i) masters.others.push_back(Address(i));
    const auto files = [masters](Env& env) {
      return std::make_unique<Running<FileSystem>>(env, FileSystemOptions{.master = masters});
    };
    admin_.Crash(Node::Death::kProcess);
    admin_.Start(files);
    world_.RunFor(1ms);
    return RunTask(world_, admin_, admin_.As<FileSystem>()->Ask<Response>(method, request)).value();
  }
  Result<proto::MachineAdminResponse> Admin(const std::string& text) {
    auto request = FromText<proto::MachineAdminRequest>(text);
    if (request.secret().empty()) request.set_secret(admin_.RandomBytes(32));
    return Ask<proto::MachineAdminResponse>(proto::MACHINE_ADMIN, request);
  }
  std::string Invite(const std::string& what) {
    return Admin("action: INVITE lifetime_ms: 3600000 " + what).value().text();
  }
  Result<proto::MachineAdminResponse> Remove(size_t i, const std::string& more = "") {
    auto removed = Admin(fmt::format("action: REMOVE_MASTER master: '{}' {}", Address(i).ToString(), more));
    world_.RunFor(3s);
    return removed;
  }
  // As the machine "host", whose token consists of that letter.
  Result<proto::JoinClusterResponse> Present(const std::string& invitation, char token, const std::string& text) {
    auto request = FromText<proto::JoinClusterRequest>("host: 'host' " + text);
    request.set_token(std::string(16, token));
    return RunTask(world_, stranger_, CallJoinCluster(&stranger_, ParseInvitation(invitation).value(), request))
        .value();
  }
  Result<Enrolment> Accept(const std::string& text) {
    const proto::Invitation invitation = ParseInvitation(text).value();
    proto::CertificateRequest request;
    request.set_name(invitation.name());
    return RunTask(world_, stranger_, Enrol(&stranger_, invitation, request)).value();
  }

  World world_{{}, 37};
  SimEtcd etcd_{world_};
  ListedEtcd::State listed_;
  Node& admin_ = world_.AddNode("admin");
  Node& stranger_ = world_.AddNode("stranger");
  std::vector<Node*> nodes_;
  std::map<size_t, std::string> exits_;

 private:
  GroupOptions Group() {
    return {.etcd = {{nodes_[0]->host(), 7402}},
            .connect = [this](Env& env, const Endpoint&) { return etcd_.factory()(env, SimEtcd::endpoints()[0]); },
            .etcd_admin = [this](Env&) { return std::make_unique<ListedEtcd>(listed_); },
            .etcd_managed = true};
  }
  static Task<> Serve(Master* master) {
    const Status started = co_await master->Start();
    EXPECT_EQ(Said(started), "");
  }
  void Boot(size_t i) {
    MasterOptions options{.dir = kDir, .listen = Address(i), .cache_bytes = 1 << 20, .group = Group()};
    options.restart = [this, i] {
      nodes_[i]->Crash(Node::Death::kProcess);
      world_.After(1ms, [this, i] { Boot(i); });
    };
    options.quit = [this, i](const Error& why) {
      exits_[i] = why.message;
      nodes_[i]->Crash(Node::Death::kProcess);
    };
    nodes_[i]->Start([options](Env& env) {
      auto process = std::make_unique<Running<Master>>(env, options);
      env.Spawn(Serve(&process->object));
      return process;
    });
  }

  std::string issuer_;
};

}  // namespace picket::sim
