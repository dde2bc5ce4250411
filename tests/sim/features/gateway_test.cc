// The rules of the HDFS gateway (docs/protocol/gateway.md), with two gateways and a client that speaks their protocols.
#include <gmock/gmock.h>

#include "client/gateway/http/cross_site.h"
#include "tests/sim/features/gateway_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

TEST_F(GatewayScene, AFileIsWrittenAppendedToAndReadAtAnyGateway) {
  ASSERT_TRUE(Do(stream_.Create(kBlock)));
  ASSERT_TRUE(Do(stream_.Write(2 * kBlock + 777, false)));
  const std::string flushed(PatternBuffer(1, 0, 2 * kBlock + 777).view());
  EXPECT_TRUE(Do(client_.Read("/f", gateways_[1]->host())) == flushed);
  ASSERT_TRUE(Do(stream_.Close()));
  HdfsWriter appender(&client_, "/f", 1);
  ASSERT_TRUE(Do(appender.Append()));
  ASSERT_TRUE(Do(appender.Write(kBlock + 5, false)));
  ASSERT_TRUE(Do(appender.Close()));
  ExpectFile(3 * kBlock + 782);
  EXPECT_EQ(stream_.recoveries + appender.recoveries, 0u);
}

TEST_F(GatewayScene, ASmallFileIsPutWhole) {
  Capture(proto::CREATE_REPLICA);
  ASSERT_TRUE(Do(stream_.Create(kBlock)));
  ASSERT_TRUE(Do(stream_.Write(4096, false)));
  ASSERT_TRUE(Do(stream_.Close()));
  ExpectFile(4096);
  EXPECT_TRUE(TakeCaptured(proto::CREATE_REPLICA).empty());
}

TEST_F(GatewayScene, AWriterWhoseLeaseWasRecoveredIsRefusedAtTheChunkserver) {
  OpenWithAnOpenChunk();
  Recover();
  Capture(proto::WRITE_PACKET);
  const Status written = Do(stream_.Write(1000, false));
  ASSERT_EQ(CodeOf(written), Code::kStaleGeneration);
  EXPECT_THAT(written.error().message, HasSubstr("'/f': the write lease was lost: lease recovery by user"));
  EXPECT_EQ(TakeCaptured(proto::WRITE_PACKET).size(), 1u) << "the primary refused it, and forwarded nothing";
  EXPECT_EQ(FencedAt(0), 1u);
  ExpectFile(2000);
}

TEST_F(GatewayScene, AKilledOrPausedGatewayCostsNoByte) {
  OpenWithAnOpenChunk();
  gateways_[0]->Pause();
  client_.gateway = 1;
  ASSERT_TRUE(Do(stream_.Write(200'000, false)));
  gateways_[0]->Resume();
  world_.RunFor(1s);
  gateways_[1]->Crash(Node::Death::kProcess);
  ASSERT_TRUE(Do(stream_.Write(kBlock, false)));
  ASSERT_TRUE(Do(stream_.Close()));
  EXPECT_EQ(stream_.recoveries, 2u);
  ExpectFile(kBlock + 202'000);
}

TEST_F(GatewayScene, APausedGatewayIsRefusedAtTheChunkserverWhenItWakes) {
  const auto pipeline = OpenFirstBlock();
  ASSERT_TRUE(Acknowledged(*pipeline, PacketAt(0, 1000)));
  ASSERT_TRUE(Acknowledged(*pipeline, PacketAt(1000, 1000)));
  gateways_[0]->Pause();
  pipeline->Send(PacketAt(2000, 1000));
  client_.gateway = 1;
  ASSERT_TRUE(Do(stream_.UpdateBlock()));
  Capture(proto::WRITE_PACKET);
  gateways_[0]->Resume();
  EXPECT_FALSE(Do(pipeline->NextAck()));
  EXPECT_EQ(TakeCaptured(proto::WRITE_PACKET).size(), 1u);
  EXPECT_EQ(FencedAt(0), 1u);
  EXPECT_EQ(ReadableBytes(), 2000u);
}

TEST_F(GatewayScene, ATakeoverFencesAGatewayThatHasNoChunkOpen) {
  const auto pipeline = OpenFirstBlock();
  ASSERT_TRUE(Do(stream_.UpdateBlock()));
  EXPECT_FALSE(Acknowledged(*pipeline, PacketAt(0, 1000)));
  EXPECT_EQ(ReadableBytes(), 0u);
}

TEST_F(GatewayScene, AGatewayWritesOnlyUnderTheGenerationThatItIsSent) {
  OpenFirstBlock();
  const hadoop::Block old = stream_.block();
  ASSERT_TRUE(Do(stream_.UpdateBlock()));
  const auto late = Do(BlockPipeline::Open(&client_, gateways_[1]->host(), old, BlockPipeline::kCreate, 0));
  ASSERT_FALSE(late);
  EXPECT_THAT(late.error().message, HasSubstr("STALE_GENERATION"));
}

TEST_F(GatewayScene, AnOldStreamDoesNotGetALaterSessionOfItsClient) {
  OpenWithAnOpenChunk();
  Recover();
  HdfsWriter later(&client_, "/f", 1);
  ASSERT_TRUE(Do(later.Append()));
  EXPECT_EQ(CodeOf(Do(stream_.UpdateBlock())), Code::kStaleGeneration);
  EXPECT_EQ(CodeOf(Do(stream_.Complete())), Code::kStaleGeneration);
  EXPECT_TRUE(Do(later.Close()));
}

TEST_F(GatewayScene, ALeaseRecoveryDuringATakeoverWins) {
  OpenWithAnOpenChunk();
  PauseServers(1s);
  const auto taken = Spawn(stream_.UpdateBlock());
  world_.RunFor(300ms);
  ASSERT_TRUE(Do(fs_->RecoverLease("/f", false)));
  EXPECT_EQ(CodeOf(Await(taken)), Code::kStaleGeneration);
  EXPECT_FALSE(Do(fs_->Stat("/f"))->open());
  ExpectFile(2000);
}

TEST_F(GatewayScene, ATakeoverOutlastsARestartOfTheMasterAndNeverClosesTheFile) {
  OpenWithAnOpenChunk();
  PauseServers(1s);
  const auto taken = Spawn(stream_.UpdateBlock());
  world_.RunFor(300ms);
  master().Restart();
  for (int i = 0; i < 10'000 && !taken->value; ++i) ASSERT_TRUE(Do(fs_->Stat("/f"))->open());
  ASSERT_TRUE(Await(taken));
  ASSERT_TRUE(Do(stream_.Complete()));
  ExpectFile(2000);
}

TEST_F(GatewayScene, ANewBlockWaitsForChunkserversThatAreBrieflyUnheard) {
  ASSERT_TRUE(Do(stream_.Create(kBlock)));
  PauseServers(20s);
  world_.RunFor(17s);
  EXPECT_TRUE(Do(stream_.AddBlock()));
  PauseServers(40s);
  world_.RunFor(17s);
  EXPECT_THAT(MessageOf(Do(stream_.AddBlock())), HasSubstr("NOT_ENOUGH_REPLICAS"));
}

TEST_F(GatewayScene, AFileIsNotClosedAtALengthThatWasNeverStored) {
  const auto pipeline = OpenFirstBlock();
  ASSERT_TRUE(Acknowledged(*pipeline, PacketAt(0, 1000)));
  stream_.block().set_length(2000);
  const Status closed = Do(stream_.Complete());
  ASSERT_FALSE(closed);
  EXPECT_THAT(closed.error().message, HasSubstr("cannot be closed at 2000 bytes: 1000 are stored"));
}

TEST_F(GatewayScene, AStreamEndsWhenItsFileGoesToTheTrash) {
  OpenWithAnOpenChunk();
  ASSERT_TRUE(Do(fs_->Remove("/f", {})));
  EXPECT_EQ(CodeOf(Do(stream_.Close())), Code::kNotFound);
}

TEST_F(GatewayScene, AnAcknowledgedByteOutlivesItsGateway) {
  OpenWithAnOpenChunk();
  ASSERT_TRUE(Do(stream_.Write(1000, false)));
  gateways_[0]->Crash(Node::Death::kProcess);
  EXPECT_EQ(ReadableBytes(), 3000u);
  EXPECT_FALSE(Chunk().sealed()) << "a lost connection seals nothing";
}

TEST_F(GatewayScene, AClosedFileSurvivesAPowerCut) {
  ASSERT_TRUE(Do(stream_.Create(kBlock)));
  ASSERT_TRUE(Do(stream_.Write(kBlock + 1000, false)));
  ASSERT_TRUE(Do(stream_.Write(1000, false)));
  ASSERT_TRUE(Do(stream_.Close()));
  for (Node* node : cluster_.servers()) node->Crash(Node::Death::kPower);
  world_.RunFor(10s);
  ExpectFile(kBlock + 2000);
}

TEST_F(GatewayScene, ASyncCoversTheBlocksThatOtherGatewaysWrote) {
  RestartWithoutSyncOnClose();
  ASSERT_TRUE(Do(stream_.Create(kBlock)));
  ASSERT_TRUE(Do(stream_.Write(2 * kBlock, false)));
  stream_.gateway = 1;
  ASSERT_TRUE(Do(stream_.Write(1000, false)));
  ASSERT_TRUE(Do(stream_.Write(1000, true)));
  for (Node* node : cluster_.servers()) node->Crash(Node::Death::kPower);
  world_.RunFor(10s);
  Recover();
  ExpectFile(2 * kBlock + 2000);
}

TEST_F(GatewayScene, ASyncIsNotAcknowledgedBeforeTheDisksHaveIt) {
  const auto pipeline = OpenFirstBlock();
  ASSERT_TRUE(Acknowledged(*pipeline, PacketAt(0, 1000)));
  ASSERT_TRUE(Acknowledged(*pipeline, PacketAt(1000, 1000)));
  for (Node* node : cluster_.servers()) node->disk().faults.fail_syncs = true;
  EXPECT_FALSE(Acknowledged(*pipeline, {.sequence = 2000, .offset = 2000, .sync = true}));
}

TEST_F(GatewayScene, ResentBytesAreSkipped) {
  const auto pipeline = OpenFirstBlock();
  ASSERT_TRUE(Acknowledged(*pipeline, PacketAt(0, 1000)));
  ASSERT_TRUE(Acknowledged(*pipeline, PacketAt(512, 1000)));
  ASSERT_TRUE(Acknowledged(*pipeline, PacketAt(0, 512)));
  EXPECT_EQ(ReadableBytes(), 1512u);
}

TEST_F(GatewayScene, AGapIsRefused) {
  const auto pipeline = OpenFirstBlock();
  pipeline->Send(PacketAt(512, 1000));
  world_.RunFor(1s);
  ASSERT_EQ(Do(fs_->Stat("/f"))->length(), 0u);
  EXPECT_EQ(Do(pipeline->NextAck()).error().message, "status 1");
}

TEST_F(GatewayScene, ADamagedPacketIsRefused) {
  const auto pipeline = OpenFirstBlock();
  const Status damaged = Acknowledged(*pipeline, PacketAt(0, 1000), true);
  ASSERT_FALSE(damaged);
  EXPECT_EQ(damaged.error().message, "status 2");
  EXPECT_EQ(ReadableBytes(), 0u);
}

TEST_F(GatewayScene, OnlyTheClientRenewsItsLease) {
  OpenWithAnOpenChunk();
  hadoop::Text renew;
  renew.set_value(client_.name);
  HdfsClient other(me(), client_.hosts, "ann");
  HdfsWriter claimant(&other, "/f", 1);
  world_.RunFor(40s);
  ASSERT_TRUE(Do(client_.Call("renewLease", renew)));
  world_.RunFor(40s);
  EXPECT_EQ(CodeOf(Do(claimant.Append())), Code::kLeaseConflict);
  world_.RunFor(30s);
  EXPECT_TRUE(Do(claimant.Append()));
}

TEST_F(GatewayScene, ACallThatIsRepeatedAtAnotherGatewayTakesEffectOnce) {
  ASSERT_TRUE(Do(fs_->Mkdir("/a", false, 0777)));
  hadoop::PathAndText rename;
  rename.set_path("/a");
  rename.set_text("/b");
  hadoop::Number renamed;
  ASSERT_TRUE(Do(client_.Call("rename", rename, &renamed)));
  ASSERT_EQ(renamed.value(), 1u);
  // Call ids also count reads, so the next mutation may be far ahead.
  client_.next_call_id = 50'000;
  ASSERT_TRUE(Do(stream_.Create(kBlock)));
  Reboot(master());
  client_.next_call_id = 0;
  client_.gateway = 1;
  ASSERT_TRUE(Do(client_.Call("rename", rename, &renamed)));
  EXPECT_EQ(renamed.value(), 1u) << "executed again, it would find no source";
}

TEST_F(GatewayScene, ARefusedCallIsNotExecutedByAGatewayThatWakesLater) {
  // As a gateway of release 0.4.0, whose late call the master cannot refuse as overtaken.
  AlterRequests<proto::DeleteRequest>(
      proto::DELETE, [](auto& request, Message&) { request.mutable_mutation()->clear_known_revision(); });
  hadoop::PathAndNumbers remove;
  remove.set_path("/f");
  hadoop::Number removed;
  gateways_[0]->Pause();
  ASSERT_TRUE(Do(client_.Call("delete", remove, &removed)));
  ASSERT_EQ(removed.value(), 0u);
  ClosedFile(1000);
  Reboot(master());
  Capture(proto::DELETE);
  gateways_[0]->Resume();
  ASSERT_TRUE(Arrives(proto::DELETE, 10s));
  world_.RunFor(10s);
  EXPECT_TRUE(Do(fs_->Stat("/f")));
}

TEST_F(GatewayScene, ACallIsRefusedOnlyWhenManyOldAnswersAreNewerThanIt) {
  hadoop::PermissionRequest mkdirs;
  mkdirs.set_path("/d");
  mkdirs.set_parents(true);
  const auto call = [&](int32_t id) {
    client_.next_call_id = id;
    return Do(client_.Call("mkdirs", mkdirs));
  };
  for (int32_t i = 1; i <= 1030; ++i) ASSERT_TRUE(call(100 * i));
  EXPECT_TRUE(call(1));
  world_.RunFor(3min);
  ASSERT_TRUE(call(200'000));
  EXPECT_THAT(MessageOf(call(2)), HasSubstr("DEDUP_WINDOW_EXCEEDED"));
  EXPECT_TRUE(call(1000));
}

TEST_F(GatewayScene, ACloseRecoverySyncsTheStream) {
  RestartWithoutSyncOnClose();
  ASSERT_TRUE(Do(stream_.Create(kBlock)));
  ASSERT_TRUE(Do(stream_.Write(kBlock + 1000, false)));
  gateways_[0]->Crash(Node::Death::kProcess);
  ASSERT_TRUE(Do(stream_.Close()));
  for (Node* node : cluster_.servers()) node->Crash(Node::Death::kPower);
  world_.RunFor(10s);
  ExpectFile(kBlock + 1000);
}

TEST_F(GatewayScene, AQuotaStopsANewChunkButNoFailOver) {
  ASSERT_TRUE(Do(stream_.Create(kBlock)));  // before the quota, which would make its blocks smaller
  proto::QuotaRequest quota;
  quota.set_action(proto::QuotaRequest::SET);
  quota.set_path("/");
  quota.set_max_bytes(1000);
  ASSERT_TRUE(Do(fs_->Quota(quota)));
  ASSERT_TRUE(Do(stream_.Write(1000, false)));
  ASSERT_TRUE(Do(stream_.Write(1000, false)));
  ASSERT_FALSE(Chunk().sealed());
  gateways_[0]->Crash(Node::Death::kProcess);
  ASSERT_TRUE(Do(stream_.Write(1000, false)));
  EXPECT_THAT(MessageOf(Do(stream_.Write(kBlock, false))), HasSubstr("DSQuotaExceededException"));
}

TEST_F(GatewayScene, AReaderIsNotServedFromLocationsOlderThanItsOwn) {
  gateways_[1]->Crash(Node::Death::kProcess);
  StartGateway(gateways_[1], server(0).host());  // it prefers that server
  ClosedFile(1000);
  ASSERT_TRUE(Do(client_.Read("/f", gateways_[1]->host())));
  world_.Cut(server(0), master());
  world_.Cut(master(), server(0));
  const auto writer = Do(fs_->OpenForWrite("/f", {}));
  ASSERT_TRUE(Do((*writer)->WriteAt(0, Buffer::Copy("new"))));
  ASSERT_TRUE(Do((*writer)->Close()));
  EXPECT_TRUE(Do(client_.Read("/f", gateways_[1]->host())).value_or("").starts_with("new"));
}

class RelayScene : public GatewayScene {
 protected:
  static constexpr uint64_t kSize = 7 * kBlock + 333;

  RelayScene() {
    EXPECT_TRUE(Do(fs_->WriteFile("/f", PatternBuffer(1, 0, kSize), {})));
    AlterAnswers<proto::ReadResponse>(proto::READ, [this](auto& answer, Message& message) {
      if (answer.offset() == 3 * kBlock && alter_) std::exchange(alter_, nullptr)(answer, message);
    });
  }
  bool ReadsRight() { return Do(client_.Read("/f", gateways_[0]->host())) == PatternBuffer(1, 0, kSize).view(); }
  uint64_t Relayed() { return gateways_[0]->As<gateway::Gateway>()->counters().bytes_relayed; }

  std::function<void(proto::ReadResponse&, Message&)> alter_;  // the next answer for the fourth MiB
};

TEST_F(RelayScene, WholeMegabytesAfterTheFirstAreRelayed) {
  EXPECT_TRUE(ReadsRight());
  EXPECT_TRUE(ReadsRight());
  EXPECT_EQ(Relayed(), 12 * kBlock);
}

TEST_F(RelayScene, AReplicaThatStopsCostsTheReaderNothing) {
  alter_ = [this](auto& answer, Message& message) {
    answer.clear_block_crcs();
    cluster_.Apply({.kind = FaultKind::kPause, .node = message.from.name(), .lasts = 20s});
  };
  EXPECT_TRUE(ReadsRight());
  EXPECT_EQ(Relayed(), 2 * kBlock);
}

TEST_F(RelayScene, AReaderThatFoundABadChecksumGetsVerifiedBytesNext) {
  const auto damage = [](auto& answer, Message&) { answer.set_block_crcs(0, answer.block_crcs(0) ^ 1); };
  alter_ = damage;
  EXPECT_EQ(CodeOf(Do(client_.Read("/f", gateways_[0]->host()))), Code::kCorrupt);
  alter_ = damage;
  EXPECT_TRUE(ReadsRight());
}

TEST_F(GatewayScene, AnotherUserGetsNeitherTheBlocksNorTheStream) {
  OpenWithAnOpenChunk();
  ASSERT_TRUE(Do(fs_->SetMode("/f", 0600)));
  HdfsClient other(me(), client_.hosts, "otto");
  EXPECT_THAT(MessageOf(Do(other.Read("/f", gateways_[0]->host()))), HasSubstr("AccessControlException"));
  hadoop::BlockRequest update;
  *update.mutable_block() = stream_.block();
  update.set_second(client_.name);
  EXPECT_FALSE(Do(other.Call("updateBlockForPipeline", update)));
  EXPECT_TRUE(Do(stream_.Close()));
  EXPECT_EQ(stream_.recoveries, 0u);
}

bool WebPageCheckPasses(std::map<std::string, std::string, std::less<>> headers) {
  gateway::Options options;
  options.host = "node7.example";
  options.allowed_hosts = {"hdfs.example"};
  return gateway::CheckNotFromWebPage({.headers = std::move(headers)}, options).has_value();
}

TEST(GatewayHttp, OnlyItsOwnNamesAreServed) {
  for (const char* host : {"127.0.0.1:9870", "[::1]:9870", "localhost", "NODE7.example:1", "hdfs.example"}) {
    EXPECT_TRUE(WebPageCheckPasses({{"host", host}})) << host;
  }
  for (const char* host : {"other.example", "127.0.0.1.other.example:9870", "localhost:x", "localhost, other", "[x]"}) {
    EXPECT_FALSE(WebPageCheckPasses({{"host", host}})) << host;
  }
}

TEST(GatewayHttp, RequestsOfOtherSitesAreRefused) {
  EXPECT_TRUE(WebPageCheckPasses({{"host", "localhost:1"}, {"origin", "http://localhost:1"}}));
  EXPECT_TRUE(WebPageCheckPasses({{"host", "localhost:1"}, {"sec-fetch-site", "none"}}));
  EXPECT_FALSE(WebPageCheckPasses({{"host", "localhost:1"}, {"origin", "http://localhost:2"}}));
  EXPECT_FALSE(WebPageCheckPasses({{"host", "localhost:1"}, {"origin", "null"}}));
  EXPECT_FALSE(WebPageCheckPasses({{"host", "localhost:1"}, {"sec-fetch-site", "cross-site"}}));
}

}  // namespace
}  // namespace picket::sim
