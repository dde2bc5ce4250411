// Why things are as they are, and the figures, told by a whole master.
#include "common/obs/metrics.h"
#include "proto/operations.pb.h"
#include "proto/repair.pb.h"
#include "proto/snapshot.pb.h"
#include "tests/unit/master/inspect_half.h"

namespace picket::test {
namespace {

using testing::HasSubstr;
using testing::Not;

class ExplainTest : public InspectTest {
 protected:
  static std::string Commands(const proto::ExplainResponse& page) {
    std::string all;
    for (const auto& step : page.steps()) all += step.command() + "\n";
    return all;
  }
  static std::string Reasons(const proto::ExplainResponse& page) {
    std::string all;
    for (const auto& reason : page.reasons()) all += reason + "\n";
    return all;
  }
};

TEST_F(ExplainTest, WhatIsWellNeedsNothing) {
  const uint64_t chunk = WriteFile("/f");
  for (const std::string& subject : {std::string("/f"), ToHex(chunk)}) {
    const auto page = Explain(subject);
    EXPECT_THAT(page.state(), HasSubstr("healthy"));
    EXPECT_EQ(page.steps_size(), 0) << Commands(page);
    EXPECT_EQ(page.reasons_size(), 0) << Reasons(page);
  }
  EXPECT_EQ(Explain(ToHex(chunk)).replicas_size(), 3);
  EXPECT_THAT(Commands(Explain("/")), HasSubstr("picket fsck /"));
  proto::ExplainRequest request;
  request.set_subject("00000000000000aa");
  EXPECT_EQ(Call<proto::ExplainResponse>(proto::EXPLAIN, request).error().code, Code::kNotFound);
}

TEST_F(ExplainTest, AServerThatIsMissed) {
  const uint64_t chunk = WriteFile("/only", 1);
  const std::string server = ToHex(members[0]);
  EXPECT_THAT(Reasons(Explain(server)), HasSubstr("it holds the only replica of 1 chunks"));
  Lose(index_of(members[0]));
  const auto dead = Explain(server);
  EXPECT_EQ(dead.state(), "dead");
  EXPECT_THAT(Reasons(dead), HasSubstr("its replicas are considered lost"));
  const auto page = Explain(ToHex(chunk));
  EXPECT_THAT(page.state(), HasSubstr("missing"));
  EXPECT_THAT(Commands(page), HasSubstr("picket explain " + server));
  EXPECT_THAT(Commands(page), HasSubstr("picket fsck /only --delete-corrupt --dry-run --gone " + server));
  ASSERT_EQ(page.replicas_size(), 1);
  EXPECT_FALSE(page.replicas(0).counts());
  EXPECT_THAT(page.replicas(0).reason(), HasSubstr("usable again if the server returns"));
  EXPECT_THAT(Explain("/only").state(), HasSubstr("1 of 1 chunk is"));
  // A new master knows its name still.
  RestartMaster();
  world.RunFor(5s);
  EXPECT_EQ(Explain(server).state(), "not registered");
}

TEST_F(ExplainTest, AChunkThatOnlyASnapshotShows) {
  const uint64_t chunk = WriteFile("/only", 1);
  proto::SnapshotRequest take;
  Identify(take.mutable_mutation());
  take.set_action(proto::SnapshotRequest::CREATE);
  take.set_path("/");
  take.set_name("s");
  ASSERT_TRUE(Call<proto::SnapshotResponse>(proto::SNAPSHOT, take));
  proto::DeleteRequest remove;
  Identify(remove.mutable_mutation());
  remove.set_path("/only");
  remove.set_skip_trash(true);
  ASSERT_TRUE(Call<proto::DeleteResponse>(proto::DELETE, remove));
  world.RunFor(5s);
  Lose(index_of(members[0]));
  const auto page = Explain(ToHex(chunk));
  EXPECT_THAT(page.state(), HasSubstr("missing"));
  EXPECT_THAT(Commands(page), HasSubstr("picket fsck /.snapshot/s/only\n"));
  EXPECT_THAT(Commands(page), Not(HasSubstr("--delete-corrupt")));
  const auto fsck = Fsck("/.snapshot/s/only");
  ASSERT_EQ(fsck.files_size(), 1);
  EXPECT_EQ(fsck.files(0).state(), proto::Health::MISSING);
}

TEST_F(ExplainTest, AServerThatIsFullOrOutOfService) {
  const std::string server = ToHex(disk(0).id.value);
  EXPECT_EQ(Explain(server).reasons_size(), 0);
  disk(0).free_bytes = 0;
  world.RunFor(10s);
  EXPECT_THAT(Reasons(Explain(server)), HasSubstr("it gets no new replicas, but still serves reads"));
  EXPECT_THAT(Commands(Explain(server)), HasSubstr("picket disk ls " + server));
  proto::ServerAdminRequest request;
  Identify(request.mutable_mutation());
  request.set_action(proto::ServerAdminRequest::DECOMMISSION);
  request.set_server(server);
  ASSERT_TRUE(Call<proto::ServerAdminResponse>(proto::SERVER_ADMIN, request));
  EXPECT_THAT(Reasons(Explain(server)), HasSubstr("decommissioned"));
  EXPECT_THAT(Commands(Explain(server)), HasSubstr("picket server recommission " + server));
}

TEST_F(ExplainTest, ALeaseRecoveryThatWaits) {
  const OpenFile open = Create("/open");
  auto added = AddChunk(open);
  ASSERT_TRUE(added);
  Write(*added, "ab");
  EXPECT_THAT(Reasons(Explain("/open")), HasSubstr("open for writing by user"));
  for (size_t i = 0; i < 3; ++i) Kill(i);
  proto::RecoverLeaseRequest recover;
  recover.set_path("/open");
  Identify(recover.mutable_mutation());
  ASSERT_TRUE(Call<proto::RecoverLeaseResponse>(proto::RECOVER_LEASE, recover));
  world.RunFor(10s);
  const auto page = Explain("/open");
  EXPECT_THAT(Reasons(page), HasSubstr("lease recovery waits for"));
  EXPECT_THAT(Commands(page), HasSubstr("picket lease show /open"));
  proto::FsckRequest request;
  request.set_path("/");
  const auto fsck = Fsck(request);
  ASSERT_TRUE(fsck);
  ASSERT_EQ(fsck->files_size(), 1);
  EXPECT_THAT(fsck->files(0).reason(), HasSubstr("lease recovery waits for"));
}

using MetricsTest = ExplainTest;

TEST_F(MetricsTest, OfAMaster) {
  WriteFile("/f");
  WriteFile("/only", 1);
  Lose(index_of(members[0]));
  Master& master = master_node.As<MasterProcess>()->master;
  EXPECT_TRUE(master.Health()) << master.Health().error().ToString();
  const auto figures = [&] {
    auto page = std::make_unique<MetricsPage>();
    EXPECT_TRUE(sim::RunTask(world, master_node, master.Measure(page.get())));
    return page->Text();
  };
  const std::string text = figures();
  EXPECT_THAT(text, HasSubstr("picket_chunks{health=\"missing\"} 1\n"));
  EXPECT_THAT(text, HasSubstr("picket_chunks{health=\"under_goal\"} 1\n"));
  EXPECT_THAT(text, HasSubstr("picket_chunkservers{state=\"dead\"} 1\n"));
  EXPECT_THAT(text, HasSubstr("picket_epoch 1\n"));
  EXPECT_THAT(text, HasSubstr("picket_safe_mode{mode=\"manual\"} 0\n"));
  EXPECT_THAT(text, HasSubstr("picket_rpc_seconds_count{method=\"COMMIT_SEAL\"} 2\n"));
  EXPECT_THAT(text, Not(HasSubstr("picket_rpc_refusals_total{code=\"NOT_FOUND\"")));
  EXPECT_FALSE(GetFile("/none"));
  EXPECT_THAT(figures(), HasSubstr("picket_rpc_refusals_total{code=\"NOT_FOUND\",method=\"GET_FILE\"} 1\n"));

  proto::SafeModeRequest enter;
  enter.set_action(proto::SafeModeRequest::ENTER);
  Identify(enter.mutable_mutation());
  ASSERT_TRUE(Call<proto::SafeModeResponse>(proto::SAFE_MODE, enter));
  ASSERT_FALSE(master.Health());
  EXPECT_EQ(master.Health().error().code, Code::kSafeMode);
  EXPECT_THAT(figures(), HasSubstr("picket_healthy 0\n"));
}

}  // namespace
}  // namespace picket::test
