// A scene whose tests read `picket cluster status`.
#pragma once

#include <gmock/gmock.h>

#include <string>
#include <string_view>

#include "client/gateway/gateway.h"
#include "proto/cluster_status.pb.h"
#include "proto/disks.pb.h"
#include "proto/events.pb.h"
#include "proto/scrub.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {

using testing::HasSubstr;
using testing::Not;

class StatusScene : public Scene {
 protected:
  explicit StatusScene(const Cluster::Shape& shape) : Scene(shape, /*seed=*/11) { world_.RunFor(15s); }

  proto::ClusterStatusResponse Ask() { return Do(fs_->admin().ClusterStatus(false)).value(); }
  static proto::CheckResult CheckIn(const proto::ClusterStatusResponse& status, std::string_view name) {
    const auto check = std::ranges::find(status.checks(), name, &proto::CheckResult::name);
    return check == status.checks().end() ? proto::CheckResult() : *check;
  }
  std::string Findings(std::string_view name) {
    const proto::CheckResult check = CheckIn(Ask(), name);
    std::string text;
    for (const std::string& finding : check.findings()) text += finding + "\n";
    return text;
  }
  proto::ClusterSpace Space() { return Do(fs_->ReportServers()).value().space(); }
  size_t FilesIn(size_t index, const std::string& directory) {
    return std::ranges::count_if(server(index).disk().Files(),
                                 [&directory](const std::string& path) { return path.starts_with(directory + "/"); });
  }
  void AddDisk(size_t index, const std::string& path) {
    const DiskCommand add{.server = cluster_.server_id(index).value, .action = DiskCommand::Action::kAdd, .path = path};
    ASSERT_TRUE(Do(fs_->admin().Disks(add)));
    world_.RunFor(5s);
  }
  Node& StartGateway(const std::string& name, const std::string& audit_log = "") {
    Node& node = world_.AddNode(name);
    gateway::Options options = GatewayOptions(node, cluster_.master_endpoint());
    options.audit.path = audit_log;
    node.Start([options](Env& env) {
      auto process = std::make_unique<Running<gateway::Gateway>>(env, options);
      EXPECT_TRUE(process->object.Start());
      return process;
    });
    world_.RunFor(5s);
    return node;
  }
};

}  // namespace picket::sim
