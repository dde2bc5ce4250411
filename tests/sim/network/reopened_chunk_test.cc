// A chunk that is reopened for append again and again gets new replicas, although no copy fits between two appends.
#include <set>

#include "master/writing/leases/reopen_repair.h"
#include "tests/sim/network/testbed.h"

namespace picket::sim {
namespace {

class ReopenedLog {
 public:
  ReopenedLog(size_t servers, size_t bytes) : bed_({.servers = servers}) {
    Append(std::string(bytes, 'x'));
    for (size_t i = 0; i < servers; ++i) (bed_.cluster().ReplicasOf(i).empty() ? spares_ : holders_).push_back(i);
  }

  Testbed& bed() { return bed_; }
  Node& holder(size_t i) { return bed_.server(holders_.at(i)); }
  const std::vector<size_t>& spares() const { return spares_; }
  bool IsUnderReplicated() { return bed_.UnderReplicatedChunks("/log") > 0; }

  // Returns the time of the slowest append.
  Nanos KeepAppending(Nanos time) {
    Nanos slowest{};
    for (const auto end = bed_.world().now() + time; bed_.world().now() < end;) {
      bed_.world().RunFor(200ms);
      slowest = std::max(slowest, Append("line\n"));
    }
    return slowest;
  }

  void ExpectContentOnTheNewReplica() {
    EXPECT_FALSE(IsUnderReplicated());
    bed_.SetServerLinks(kLink);
    bed_.cluster().Stop(holder(1));
    bed_.cluster().Stop(holder(2));
    const auto read = RunTask(bed_.world(), bed_.client_node(0), bed_.client(0).fs.ReadFile("/log", content_.size()));
    EXPECT_TRUE(read && *read && (*read)->view() == content_);
  }

 private:
  static Task<Result<uint64_t>> OpenWriteAndClose(FileSystem* fs, bool create, std::string text) {
    auto open = create ? fs->Create("/log", {.replication = 3}) : fs->OpenForAppend("/log", {});
    auto file = co_await std::move(open);
    if (!file) co_return Fail(file.error());
    PICKET_CO_TRY(co_await (*file)->Write(Buffer::Copy(text)));
    PICKET_CO_TRY(co_await (*file)->Close());
    co_return text.size();
  }
  Nanos Append(const std::string& text) {
    const bool create = content_.empty();
    content_ += text;
    return bed_.Run([&](TestClient& client) { return OpenWriteAndClose(&client.fs, create, text); }).last;
  }

  Testbed bed_;
  std::vector<size_t> holders_;
  std::vector<size_t> spares_;
  std::string content_;
};

TEST(ReopenedChunk, RegainsItsReplicaOnAnotherServer) {
  ReopenedLog log(5, 8 * kMiB);
  log.bed().world().RunFor(2min);  // re-replication has started
  log.bed().cluster().Stop(log.holder(0));
  log.KeepAppending(1s);
  ASSERT_TRUE(log.IsUnderReplicated());
  EXPECT_LT(log.KeepAppending(1min), 5s);
  log.ExpectContentOnTheNewReplica();
}

TEST(ReopenedChunk, ReplacesTheStaleReplicaOfAServerThatReturns) {
  ReopenedLog log(3, 8 * kMiB);
  log.bed().world().RunFor(2min);
  log.holder(0).Pause();
  log.KeepAppending(1min);
  ASSERT_TRUE(log.IsUnderReplicated());
  log.holder(0).Resume();
  log.KeepAppending(1min);
  log.ExpectContentOnTheNewReplica();
}

TEST(ReopenedChunk, AnAppendOutlastsACopyThatTakesLongerThanItsTimeout) {
  ReopenedLog log(4, 16 * kMiB);
  log.bed().SetServerLinks(Mbit(1));
  log.bed().cluster().Stop(log.holder(0));
  const Nanos slowest = log.KeepAppending(1min);
  EXPECT_GT(slowest, 130s);
  EXPECT_LT(slowest, 170s) << "the chunk was copied more than once";
  log.ExpectContentOnTheNewReplica();
}

TEST(ReopenedChunk, AppendsContinueWhileEveryTargetHangs) {
  ReopenedLog log(12, 8 * kMiB);
  log.bed().cluster().Stop(log.holder(0));
  log.KeepAppending(ReopenRepair::kFirstAfter / 2);
  log.bed().world().RunFor(ReopenRepair::kFirstAfter);
  for (const size_t spare : log.spares()) log.bed().server(spare).disk().faults.extra_latency = 30s;
  const Nanos slowest = log.KeepAppending(30s);
  EXPECT_GT(slowest, 2s) << "no target was tried";
  EXPECT_LT(slowest, 20s);
  ASSERT_TRUE(log.IsUnderReplicated());
  for (const size_t spare : log.spares()) log.bed().server(spare).disk().faults.extra_latency = 0s;
  log.KeepAppending(90s);
  log.ExpectContentOnTheNewReplica();
}

TEST(ReopenedChunk, AppendsContinueWhileEveryCopyFailsLate) {
  constexpr Nanos kTargetDiesAfter = 100s;
  ReopenedLog log(8, 32 * kMiB);
  Testbed& bed = log.bed();
  bed.SetServerLinks(Mbit(1));
  bed.cluster().Stop(log.holder(0));
  const auto targets = std::make_shared<std::set<Node*>>();
  bed.world().AddSendObserver([&bed, targets, kTargetDiesAfter](Node&, Node& to, uint64_t, const Frame& frame) {
    if (frame.payload.size() != kMiB || !targets->insert(&to).second) return;
    bed.world().After(kTargetDiesAfter, [&bed, &to] { bed.cluster().Stop(to); });
  });
  for (int copy = 0; copy < 2; ++copy) {
    const Nanos slowest = log.KeepAppending(ReopenRepair::kRetryAfter);
    ASSERT_GT(slowest, kTargetDiesAfter / 2) << "no copy was tried";
    ASSERT_LT(slowest, kTargetDiesAfter + 40s) << "one append waited for several copies";
    ASSERT_TRUE(log.IsUnderReplicated());
    ASSERT_LT(log.KeepAppending(ReopenRepair::kRetryAfter / 2), 20s) << "the next copy started too soon";
  }
}

TEST(ReopenRepair, IsTriedAfterADelayAndThenAtIntervals) {
  ReopenRepair repair;
  const ChunkId chunk(1);
  Mono now;
  EXPECT_FALSE(repair.OnReopen(chunk, true, now));
  for (const Nanos wait : {ReopenRepair::kFirstAfter, ReopenRepair::kRetryAfter}) {
    now += wait;
    EXPECT_FALSE(repair.OnReopen(chunk, true, now - 1ms));
    EXPECT_TRUE(repair.OnReopen(chunk, true, now));
    now += 5min;
    EXPECT_FALSE(repair.OnReopen(chunk, true, now)) << "the repair is still running";
    repair.OnRepairEnded(chunk, now);
  }
  EXPECT_FALSE(repair.OnReopen(chunk, false, now + 1min));
  EXPECT_FALSE(repair.OnReopen(chunk, true, now + 2min)) << "a new loss starts a new delay";
}

TEST(ReopenRepair, IdleChunksMakeRoomForOthers) {
  ReopenRepair repair;
  const ChunkId last(ReopenRepair::kMaxChunks + 1);
  for (uint64_t id = 1; id <= last.value; ++id) repair.OnReopen(ChunkId(id), true, Mono());
  EXPECT_FALSE(repair.OnReopen(last, true, Mono() + 1min));
  const Mono later = Mono() + 2 * ReopenRepair::kForgetAfter;
  EXPECT_FALSE(repair.OnReopen(last, true, later));
  EXPECT_TRUE(repair.OnReopen(last, true, later + ReopenRepair::kFirstAfter));
}

}  // namespace
}  // namespace picket::sim
