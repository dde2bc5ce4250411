// The status reports what it has tried (I763).
#include "tests/sim/cluster/health_drill.h"

#include <gmock/gmock.h>

#include "common/base/probe_chunk.h"
#include "proto/cluster_status.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class TriedHealth : public Scene {
 protected:
  TriedHealth() : Scene(WithProbes(), /*seed=*/11) { world_.RunFor(40s); }

  static Cluster::Shape WithProbes() {
    Cluster::Shape shape{.chunkservers = 6, .clients = 0, .racks = 1};
    shape.master.archive_copies = 2;
    shape.master.write_probe_interval = 30s;
    return shape;
  }

  proto::ClusterStatusResponse Ask() { return Do(fs_->admin().ClusterStatus(false)).value(); }

  // The next one that the first server gets.
  proto::ProbeWriteRequest NextProbeStep() {
    Capture(proto::PROBE_WRITE);
    world_.RunFor(32s);
    proto::ProbeWriteRequest request;
    for (const Captured& step : TakeCaptured(proto::PROBE_WRITE)) {
      if (step.to == server(0).name() && request.ParseFromString(step.body)) break;
    }
    return request;
  }

  size_t ProbeFiles() {
    return std::ranges::count_if(server(0).disk().Files(), [](const auto& path) { return path.contains("/probe"); });
  }

  std::string Findings() {
    const proto::ClusterStatusResponse status = Ask();
    std::string text;
    for (const proto::CheckResult& check : status.checks()) {
      if (OutlastsFaults(check.name())) continue;
      for (const std::string& finding : check.findings()) text += check.name() + ": " + finding + "\n";
    }
    return text;
  }
};

TEST_F(TriedHealth, ABrokenLinkIsNamed) {
  world_.Cut(server(1), server(4));
  world_.RunFor(2min);
  EXPECT_THAT(Findings(), testing::HasSubstr(fmt::format("{}:7500 cannot send data to chunkserver {}:7500",
                                                         server(1).host(), server(4).host())));
  EXPECT_THAT(Findings(), testing::Not(testing::HasSubstr(server(0).host())));
  world_.HealAll();
  world_.RunFor(20s);
  EXPECT_EQ(Findings(), "");
}

TEST_F(TriedHealth, ABrokenLinkOutlastsRegistrations) {
  world_.Cut(server(1), server(4));
  world_.RunFor(2min);
  for (const size_t end : {1, 4}) {
    Reboot(server(end));
    world_.RunFor(5s);
    EXPECT_THAT(Findings(), testing::HasSubstr("cannot send data"));
  }
}

TEST_F(TriedHealth, PipelinesThatLosePacketsAreNamed) {
  LoseRequests(proto::WRITE_PACKET, server(2).name(), 1000);
  world_.RunFor(90s);
  EXPECT_THAT(Findings(), testing::HasSubstr("cannot write through a pipeline to chunkserver " + server(2).host()));
  NothingIsLostAnyMore();
  world_.RunFor(20s);
  EXPECT_EQ(Findings(), "");
}

TEST_F(TriedHealth, TokensThatServersRefuseAreNoticed) {
  AlterRequests<proto::ProbeWriteRequest>(proto::PROBE_WRITE,
                                          [](auto& request, Message&) { request.mutable_token()->set_key(1); });
  world_.RunFor(1min);
  EXPECT_THAT(Findings(), testing::ContainsRegex("write_probe: .* cannot write .*token"));
}

TEST_F(TriedHealth, AServerWithoutDescriptorsIsNamed) {
  server(3).disk().faults.descriptors_left = 0;
  world_.RunFor(1min);
  EXPECT_THAT(Findings(), testing::HasSubstr(server(3).host() + ":7500 cannot create a replica"));
  EXPECT_THAT(Findings(), testing::Not(testing::HasSubstr("to chunkserver")));
}

TEST_F(TriedHealth, UnwritableDisksAreNotCalledFull) {
  for (size_t i = 1; i < 6; ++i) server(i).disk().faults.fail_writes = true;
  world_.RunFor(30s);
  EXPECT_THAT(Findings(), testing::ContainsRegex("write_replicas: 1 of 6 .*cannot be written"));
  EXPECT_THAT(Findings(), testing::Not(testing::HasSubstr("space")));
  server(0).disk().faults.fail_writes = true;
  world_.RunFor(30s);
  EXPECT_EQ(Ask().verdict(), "critical");
  EXPECT_THAT(Findings(), testing::Not(testing::HasSubstr("space")));
}

TEST_F(TriedHealth, ASlowBusyDiskFailsNoProbe) {
  server(0).disk().device = SimDisk::Device{.sync_time = 200ms};
  proto::CreateReplicaRequest order;
  *order.mutable_header() = NextProbeStep().header();
  order.set_version(1);
  order.set_chunk_size(1 << 20);
  order.set_account("ann");
  Channel channel(me(), {server(0).host(), Cluster::kChunkserverPort});
  ASSERT_TRUE(Do(channel.Connect(1s)));
  std::vector<std::unique_ptr<PendingCall>> backlog;
  for (uint32_t i = 0; i < 400; ++i) {
    order.set_chunk(ProbeChunk(i).value);
    const std::string body = order.SerializeAsString();
    backlog.push_back(
        channel.Start(proto::CREATE_REPLICA, body, Payload(Buffer::Copy(Proof(proto::CREATE_REPLICA, body))), 10min));
  }
  for (int look = 0; look < 16; ++look) {
    world_.RunFor(5s);
    ASSERT_THAT(Findings(), testing::Not(testing::HasSubstr("write_probe")));
  }
  EXPECT_THAT(ProbeFiles(), testing::AllOf(testing::Gt(200U), testing::Lt(800U))) << "the disk is still busy";
}

TEST_F(TriedHealth, ADiskTooSlowForWritesIsNoBrokenLink) {
  server(0).disk().device = SimDisk::Device{.sync_time = 3s};
  world_.RunFor(2min);
  EXPECT_THAT(Findings(), testing::HasSubstr(server(0).host() + ":7500 cannot create a replica in time"));
  EXPECT_THAT(Findings(), testing::Not(testing::HasSubstr("to chunkserver")));
}

TEST_F(TriedHealth, ProbesLeaveNoTrace) {
  ASSERT_TRUE(Do(fs_->Mkdir("/d", false, 0755)));  // the master saves its safe clock a minute after a change
  const uint64_t revision = Do(fs_->Report()).value().revision();
  Capture(proto::WRITE_PACKET);
  world_.RunFor(55s);
  EXPECT_EQ(Do(fs_->Report()).value().revision(), revision);
  world_.RunFor(5s);
  EXPECT_EQ(TakeCaptured(proto::WRITE_PACKET).size(), 12U);
  EXPECT_EQ(ProbeFiles(), 0U);
}

TEST_F(TriedHealth, AbandonedProbeChunksAreHiddenAndRemoved) {
  AlterRequests<proto::ProbeWriteRequest>(proto::PROBE_WRITE, [](auto& request, Message&) {
    if (request.step() == proto::ProbeWriteRequest::DISCARD) request.set_step(proto::ProbeWriteRequest::DIRECTORIES);
  });
  AlterRequests<proto::ChunkReportRequest>(proto::CHUNK_REPORT,
                                           [](auto& report, Message&) { EXPECT_EQ(report.replicas_size(), 0); });
  AlterRequests<proto::HeartbeatRequest>(proto::HEARTBEAT, [](auto& beat, Message&) {
    EXPECT_EQ(beat.changed_size() + beat.space().replica_count(), 0U);
  });
  world_.RunFor(4min);
  EXPECT_THAT(ProbeFiles(), testing::AllOf(testing::Gt(0U), testing::Le(20U)));
  Reboot(master());
  Reboot(server(0));
  EXPECT_EQ(ProbeFiles(), 0U);
}

TEST_F(TriedHealth, AProbeCannotDiscardAFilesChunk) {
  const ChunkId chunk = OpenFile(100, 6);
  proto::ProbeWriteRequest request = NextProbeStep();
  request.set_step(proto::ProbeWriteRequest::DISCARD);
  request.mutable_token()->set_chunk(chunk.value);
  EXPECT_EQ(CodeOf(SendAgain({proto::PROBE_WRITE, request.SerializeAsString(), "", server(0).name()})),
            Code::kInvalidArgument);
}

TEST_F(TriedHealth, AServerThatKeepsStallingIsNoBrokenLink) {
  for (int stall = 0; stall < 16; ++stall) {
    server(0).Pause();
    world_.RunFor(11'700ms);
    server(0).Resume();
    world_.RunFor(50ms);
    ASSERT_THAT(Findings(), testing::Not(testing::HasSubstr("write_probe")));
  }
}

TEST_F(TriedHealth, AServerWhereOnlyRealWritesTimeOutIsNamed) {
  LoseRequests(proto::CREATE_REPLICA, server(0).name(), 1000);
  for (int file = 0; file < 5; ++file) {
    ClosedFile(100, 6, fmt::format("/{}", file));
    world_.RunFor(10s);
  }
  EXPECT_THAT(Findings(), testing::HasSubstr(server(0).host() + ":7500 sends heartbeats, but keeps failing"));
  world_.RunFor(30s);
  EXPECT_THAT(Findings(), testing::Not(testing::HasSubstr("client_writes")));
}

TEST_F(TriedHealth, APausedServerIsNoBrokenLink) {
  for (int second = 0; second < 200; ++second) {
    if (second % 37 == 0) server(0).Pause();
    if (second % 37 == 14) server(0).Resume();
    world_.RunFor(1s);
    ASSERT_THAT(Findings(), testing::Not(testing::HasSubstr("write_probe")));
  }
}

TEST_F(TriedHealth, AClientThatReachesNoChunkserverIsNamed) {
  for (const Node* node : cluster_.servers()) world_.Cut(me(), *node);
  ASSERT_FALSE(Do(fs_->WriteFile("/lost", PatternBuffer(1, 0, 100), {})));
  EXPECT_THAT(Findings(), testing::StartsWith("client_writes: writes from host " + me().host()));
  world_.HealAll();
  ClosedFile(100);
  EXPECT_THAT(Findings(), testing::Not(testing::HasSubstr("client_writes")));
}

TEST_F(TriedHealth, TheMarginIncludesTheMetadata) {
  ClosedFile(100, 5);
  EXPECT_THAT(Ask().margin_text(), testing::HasSubstr("any 4 servers and any 2 hosts"));
  DrillRestore(world_, cluster_);
  EXPECT_TRUE(world_.marks().contains("drill_restored"));
}

TEST_F(TriedHealth, TheVerdictFollowsAChangeAtOnce) {
  ClosedFile(100);
  EXPECT_EQ(Ask().margin().servers().losses(), 2U);
  ClosedFile(100, 1, "/single");
  EXPECT_EQ(Ask().margin().servers().losses(), 0U);
  SetGoal(7);
  EXPECT_THAT(Findings(), testing::HasSubstr("too few replicas"));
  cluster_.Stop(server(0));
  EXPECT_THAT(Findings(), testing::HasSubstr("refuses connections"));
}

}  // namespace
}  // namespace picket::sim
