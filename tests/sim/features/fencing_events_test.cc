// The master's fencing log and traffic history, and how chunkservers report to them.
#include "chunkserver/fence/refusal_log.h"
#include "client/core/session/master_client.h"
#include "master/metadata/events/fencing_log.h"
#include "master/metadata/events/traffic_history.h"
#include "proto/events.pb.h"
#include "proto/guards.pb.h"
#include "proto/snapshot.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

using Recorded = proto::FencingEvent;

class FencingEvents : public Scene {
 protected:
  template <class Response, class Request>
  Response Query(FileSystem& as, proto::Method method, const Request& request) {
    return Do(as.master().Read<Response>(method, request, me().Now() + 1min)).value();
  }
  std::vector<Recorded> OfKind(Recorded::Kind kind, FileSystem& as, const std::string& under = "") {
    proto::EventsRequest request;
    request.set_under(under);
    const auto response = Query<proto::EventsResponse>(as, proto::EVENTS, request);
    std::vector<Recorded> events;
    for (const Recorded& event : response.events()) {
      if (event.kind() == kind) events.push_back(event);
    }
    return events;
  }
  std::unique_ptr<FileSystem> ClientOf(const std::string& user) {
    return std::make_unique<FileSystem>(
        me(), FileSystemOptions{.master = cluster_.master_endpoint(), .user = user, .group = user});
  }
};

TEST_F(FencingEvents, ARefusedPacketIsRecordedOnceAlthoughHeartbeatsAreRepeated) {
  Capture(proto::WRITE_PACKET);
  const ChunkId chunk = OpenFile(100);
  const Captured packet = TakeCaptured(proto::WRITE_PACKET).at(0);
  const proto::ChunkLocation before = Chunk();
  Recover();
  LoseAnswers(proto::HEARTBEAT, "", 3);
  const auto refused = SendAgain(packet);
  ASSERT_EQ(CodeOf(refused), Code::kStaleVersion);
  world_.RunFor(15s);

  const Recorded takeover = OfKind(Recorded::TAKEOVER, *fs_, "/f").at(0);
  EXPECT_EQ(takeover.token(), before.generation());
  EXPECT_GT(takeover.mark(), takeover.token());
  std::vector<Recorded> refusals = OfKind(Recorded::REFUSAL, *fs_);
  std::erase_if(refusals, [](const Recorded& event) { return event.server() == 0; });
  ASSERT_EQ(refusals.size(), 1);
  EXPECT_EQ(refusals[0].token(), before.version());
  EXPECT_EQ(refusals[0].mark(), refused.error().mark);
  EXPECT_EQ(refusals[0].server(), before.primary());
  EXPECT_EQ(refusals[0].holder(), fs_->id().value);
  EXPECT_EQ(refusals[0].chunk(), chunk.value);
  EXPECT_EQ(refusals[0].path(), "/f");
}

TEST_F(FencingEvents, AFencedWritersRenewalIsARefusalByTheMaster) {
  OpenFile(100);
  Recover();
  world_.RunFor(1min);
  const std::vector<Recorded> refusals = OfKind(Recorded::REFUSAL, *fs_);
  ASSERT_EQ(refusals.size(), 1);
  EXPECT_EQ(refusals[0].detail(), "STALE_GENERATION");
  EXPECT_EQ(refusals[0].server(), 0);
}

TEST_F(FencingEvents, AnOrderOfThePreviousMasterIsReportedToTheNewOne) {
  Capture(proto::GRANT_LEASE);
  ClosedFile(100);
  const Captured order = TakeCaptured(proto::GRANT_LEASE).at(0);
  cluster_.Stop(master());
  cluster_.Boot(&master());
  world_.RunFor(20s);
  ASSERT_EQ(CodeOf(SendAgain(order)), Code::kStaleEpoch);
  world_.RunFor(5s);
  const Recorded refusal = OfKind(Recorded::REFUSAL, *fs_).at(0);
  EXPECT_EQ(refusal.subject(), Recorded::EPOCH);
  EXPECT_EQ(refusal.mark(), OfKind(Recorded::TAKEOVER, *fs_).at(0).mark());
  EXPECT_LT(refusal.token(), refusal.mark());
}

TEST_F(FencingEvents, OrdinaryWorkIsNoTakeover) {
  ClosedFile(100);
  ASSERT_TRUE(Do(fs_->Truncate("/f", 50, {})));
  const auto appender = Do(fs_->AppendRecords("/records", {.create = true})).value();
  ASSERT_TRUE(Do(appender->Append(Buffer::Copy("record"), true)));
  ASSERT_TRUE(Do(appender->Close()));
  EXPECT_TRUE(OfKind(Recorded::TAKEOVER, *fs_).empty());
}

TEST_F(FencingEvents, TheWriterOfASnapshotsFileIsNotShownAsRefused) {
  ASSERT_TRUE(Do(fs_->Mkdir("/d", true, 0777)));
  OpenFile(100, 3, "/d/f");
  const uint64_t version = Chunk(0, "/d/f").version();
  proto::SnapshotRequest snapshot;
  snapshot.set_action(proto::SnapshotRequest::CREATE);
  snapshot.set_path("/d");
  snapshot.set_name("s");
  ASSERT_TRUE(Do(fs_->Snapshot(snapshot)));
  ASSERT_GT(Chunk(0, "/d/f").version(), version);
  ASSERT_TRUE(Do(writer_->Write(Buffer::Copy("more"))));
  ASSERT_TRUE(Do(writer_->Close()));
  world_.RunFor(15s);
  EXPECT_TRUE(OfKind(Recorded::REFUSAL, *fs_).empty());
}

TEST_F(FencingEvents, AnExpectedRefusalCoversOneHolderAndEndsWithItsTakeover) {
  FencingLog log(me());
  const FencingEvent refusal{.kind = FencingEvent::Kind::kRefusal,
                             .subject = FencingEvent::Subject::kVersion,
                             .token = 5,
                             .holder = ClientId(1),
                             .inode = InodeId(2),
                             .chunk = ChunkId(3)};
  log.ExpectRefusal(ChunkId(3), ClientId(1), 5);
  log.Add(refusal);
  EXPECT_EQ(log.last_sequence(), 0U);
  FencingEvent later = refusal;
  later.token = 6;
  log.Add(later);
  FencingEvent other = refusal;
  other.holder = ClientId(9);
  log.Add(other);
  EXPECT_EQ(log.last_sequence(), 2U);
  log.Add({.kind = FencingEvent::Kind::kTakeover, .holder = ClientId(1), .inode = InodeId(2)});
  log.Add(refusal);
  EXPECT_EQ(log.last_sequence(), 4U);
}

TEST_F(FencingEvents, AGuardsRefusalsOfOneUserAreOneEventForAWhile) {
  ASSERT_TRUE(Do(fs_->Mkdir("/out", true, 0777)));
  ASSERT_TRUE(Do(fs_->WriteFile("/f", Buffer(), {})));
  proto::GuardRequest guard;
  guard.set_action(proto::GuardRequest::SET);
  guard.set_path("/out");
  guard.set_lock("/f");
  ASSERT_TRUE(Do(fs_->Guard(guard)));
  const auto ann = ClientOf("ann");
  for (const char* path : {"/out/a", "/out/b"}) ASSERT_FALSE(Do(ann->Mkdir(path, false, 0777)));
  const std::vector<Recorded> refusals = OfKind(Recorded::REFUSAL, *fs_);
  ASSERT_EQ(refusals.size(), 1U);
  EXPECT_EQ(refusals[0].path(), "/out");
  EXPECT_EQ(refusals[0].user(), "ann");
  ASSERT_FALSE(Do(fs_->Mkdir("/out/a", false, 0777)));
  world_.RunFor(FencingLog::kRepeatWindow);
  ASSERT_FALSE(Do(ann->Mkdir("/out/a", false, 0777)));
  EXPECT_EQ(OfKind(Recorded::REFUSAL, *fs_).size(), 3U);
}

TEST_F(FencingEvents, AUserSeesVisibleFilesAndOwnEventsOnly) {
  const auto ann = ClientOf("ann");
  const auto bob = ClientOf("bob");
  ASSERT_TRUE(Do(fs_->Mkdir("/d", false, 0777)));
  ASSERT_TRUE(Do(ann->WriteFile("/d/f", Buffer(), {})));
  EXPECT_EQ(OfKind(Recorded::GRANT, *bob).at(0).path(), "/d/f");

  ASSERT_TRUE(Do(fs_->SetMode("/d", 0700)));
  EXPECT_TRUE(OfKind(Recorded::GRANT, *bob).empty());
  EXPECT_EQ(OfKind(Recorded::GRANT, *ann).at(0).path(), "(no permission)");
  EXPECT_TRUE(OfKind(Recorded::GRANT, *ann, "/d").empty());

  ASSERT_TRUE(Do(fs_->Remove("/d", true, true)));
  EXPECT_TRUE(OfKind(Recorded::GRANT, *bob).empty());
  EXPECT_EQ(OfKind(Recorded::GRANT, *fs_).at(0).user(), "ann");
}

TEST_F(FencingEvents, TheSamplesAddUpToWhatWasWrittenAndRead) {
  constexpr size_t kSize = 300'000;
  world_.RunFor(10s);
  ClosedFile(kSize);
  ExpectFile(kSize);
  world_.RunFor(15s);
  proto::ActivityRequest request;
  request.set_samples(true);
  const auto activity = Query<proto::ActivityResponse>(*fs_, proto::ACTIVITY, request);
  double written = 0;
  double read = 0;
  for (const auto& sample : activity.samples()) {
    written += sample.written_bytes() * activity.sample_ms() / 1000;
    read += sample.read_bytes() * activity.sample_ms() / 1000;
  }
  EXPECT_NEAR(written, 3.0 * kSize, 1);
  EXPECT_NEAR(read, kSize, kSize / 100.0);  // a response also carries checksums
}

TEST_F(FencingEvents, TheLogIsBoundedAndGrantsDoNotDisplaceRefusals) {
  FencingLog log(me());
  log.Add({.kind = FencingEvent::Kind::kRefusal});
  for (size_t i = 0; i <= FencingLog::kMaxGrants; ++i) log.Add({});
  EXPECT_EQ(log.Find({}).size(), FencingLog::kMaxGrants + 1);
  EXPECT_EQ(log.Find({}).front()->kind, FencingEvent::Kind::kRefusal);
  EXPECT_TRUE(log.Missed({.after = 1}));
  EXPECT_FALSE(log.Missed({.after = 2}));
  EXPECT_FALSE(log.Missed({.grants = false}));
  for (size_t i = 0; i < FencingLog::kMaxIncidents; ++i) log.Add({.kind = FencingEvent::Kind::kTakeover});
  EXPECT_EQ(log.Find({.grants = false}).size(), FencingLog::kMaxIncidents);
  EXPECT_EQ(log.Find({.newest = 2}).size(), 4);
}

TEST_F(FencingEvents, PagesHaveEveryEventOnce) {
  constexpr int kFiles = 600;
  for (int i = 0; i < kFiles; ++i) ASSERT_TRUE(Do(fs_->WriteFile("/" + std::to_string(i), Buffer(), {})));
  proto::EventsRequest request;
  uint64_t seen = 0;
  int pages = 0;
  for (bool more = true; more; ++pages) {
    const auto page = Query<proto::EventsResponse>(*fs_, proto::EVENTS, request);
    for (const Recorded& event : page.events()) ASSERT_EQ(event.sequence(), ++seen);
    request.set_epoch(page.epoch());
    request.set_after(page.after());
    more = page.more();
  }
  EXPECT_EQ(seen, kFiles);
  EXPECT_GT(pages, 1);
}

TEST(RefusalLog, CountsRepeatsAndWhatDoesNotFit) {
  cs::RefusalLog log;
  const auto refuse = [&log](Code code, uint64_t token) {
    (void)log.Refuse(Error(code, "").WithTokens(token, 1000), {}, Mono());
  };
  refuse(Code::kNotFound, 1);
  refuse(Code::kStaleVersion, 1);
  for (uint64_t token = 1; token <= cs::RefusalLog::kMaxEntries + 2; ++token) refuse(Code::kStaleVersion, token);
  proto::ServerActivity offered;
  log.Offer(Mono(), &offered);
  ASSERT_EQ(offered.refusals_size(), cs::RefusalLog::kMaxEntries);
  EXPECT_EQ(offered.refusals(0).count(), 2);
  EXPECT_EQ(offered.dropped_refusals(), 2);
  log.Delivered();
  offered.Clear();
  log.Offer(Mono(), &offered);
  EXPECT_EQ(offered.refusals_size(), 0);
}

TEST(TrafficHistory, KeepsOnlyTheLatestIntervals) {
  TrafficHistory history{Mono()};
  history.Add({3600}, Mono(), Mono() + 1h);
  const auto samples = history.Samples(Mono() + 2h);
  ASSERT_EQ(samples.size(), TrafficHistory::kMaxIntervals);
  EXPECT_DOUBLE_EQ(samples.front().per_second[TrafficHistory::kReadBytes], 1);
}

}  // namespace
}  // namespace picket::sim
