// One client that acts for many users, directly and as a gateway: what they share, and what they must not.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "client/gateway/gateway.h"
#include "client/gateway/hdfs/mapping.h"
#include "common/rpc/put_call.h"
#include "proto/trees.pb.h"
#include "proto/watch.pb.h"
#include "tests/sim/checkers/pattern.h"
#include "tests/sim/cluster/scene.h"
#include "tests/sim/workloads/hdfs_client.h"

namespace picket::sim {
namespace {

class SharedClient : public Scene {
 protected:
  SharedClient() {
    world_.RunFor(1min);  // safe mode is over
    EXPECT_TRUE(Do(fs_->SetMode("/", 0777)));
  }

  std::string StartGateway() {
    Node& node = world_.AddNode("g0");
    node.Start([options = GatewayOptions(node, cluster_.master_endpoint())](Env& env) {
      auto process = std::make_unique<Running<gateway::Gateway>>(env, options);
      PICKET_CHECK(process->object.Start().has_value());
      return process;
    });
    world_.RunFor(2s);
    return node.host();
  }
  template <class Request>
  std::vector<Request> Requests(proto::Method method) {
    std::vector<Request> requests;
    for (const Captured& sent : TakeCaptured(method)) EXPECT_TRUE(requests.emplace_back().ParseFromString(sent.body));
    return requests;
  }

  FileSystem ann_ = fs_->As({.user = "ann", .group = "staff"});
  FileSystem bob_ = fs_->As({.user = "bob", .group = "guests"});
};

TEST_F(SharedClient, AGatewayServesNobodyFromAnotherUsersLocations) {
  const std::string host = StartGateway();
  ASSERT_TRUE(Do(ann_.WriteFile("/f", Buffer::Copy("secret"), {.mode = 0600})));
  HdfsClient hdfs(me(), {host}, "ann");
  hadoop::PathAndNumbers request;
  request.set_path("/f");
  request.set_second(INT64_MAX);
  hadoop::LocationsResponse located;
  ASSERT_TRUE(Do(hdfs.Call("getBlockLocations", request, &located)));
  const auto read_as = [&](const std::string& user) {
    hadoop::LocatedBlock block = located.locations().blocks(0);
    gateway::Pool pool = gateway::Pool::Of(block.block()).value();
    pool.user = user;
    block.mutable_block()->set_pool(pool.ToString());
    std::string bytes;
    const Status read = Do(hdfs.ReadBlock(block, host, &bytes));
    return read ? bytes : read.error().message;
  };
  Capture(proto::GET_FILE);
  EXPECT_EQ(read_as("ann"), "secret");
  EXPECT_TRUE(TakeCaptured(proto::GET_FILE).empty()) << "her locations are cached";
  Capture(proto::READ);
  EXPECT_THAT(read_as("bob"), testing::HasSubstr("PERMISSION_DENIED"));
  EXPECT_TRUE(TakeCaptured(proto::READ).empty());
}

TEST_F(SharedClient, AGatewayServesHundredsOfUsersOverOneConnection) {
  const std::string host = StartGateway();
  ASSERT_TRUE(Do(ann_.WriteFile("/f", Buffer::Copy("public"), {})));
  std::set<uint64_t> call_ids;  // each connection counts its own
  AlterRequests<proto::MkdirRequest>(proto::MKDIR, [&](auto&, Message& sent) { call_ids.insert(sent.header.id()); });
  constexpr size_t kUsers = 300;
  for (size_t i = 0; i < kUsers; ++i) {
    HdfsClient hdfs(me(), {host}, fmt::format("user{}", i));
    hadoop::PermissionRequest request;
    request.set_path("/" + hdfs.user);
    request.mutable_permission()->set_value(0700);
    ASSERT_TRUE(Do(hdfs.Call("mkdirs", request)));
    EXPECT_EQ(Do(fs_->Stat(request.path())).value().owner(), hdfs.user);
    EXPECT_EQ(Do(hdfs.Read("/f", host)).value(), "public");
  }
  EXPECT_EQ(call_ids.size(), kUsers);
}

TEST_F(SharedClient, BatchesNeverMixUsers) {
  Capture(proto::FILE_BATCH);
  Capture(proto::PUT_CHUNKS);
  std::vector<Task<Result<proto::FileStatus>>> writes;
  for (size_t i = 0; i < 20; ++i) {
    writes.push_back(ann_.WriteFile(fmt::format("/ann{}", i), PatternBuffer(1, 0, 100), {}));
    writes.push_back(bob_.WriteFile(fmt::format("/bob{}", i), PatternBuffer(1, 0, 200), {}));
  }
  for (const auto& file : Do(WhenAll(&me(), std::move(writes)))) {
    ASSERT_TRUE(file) << file.error().ToString();
    EXPECT_EQ(file->owner(), file->name().substr(0, 3));
  }
  const auto batches = Requests<proto::FileBatchRequest>(proto::FILE_BATCH);
  EXPECT_FALSE(batches.empty());
  for (const auto& batch : batches) {
    for (const auto& create : batch.reservations()) EXPECT_EQ(create.owner(), batch.caller().user());
    for (const auto& commit : batch.commits()) EXPECT_EQ(commit.create().owner(), batch.caller().user());
  }
  const auto puts = Requests<proto::PutChunksRequest>(proto::PUT_CHUNKS);
  EXPECT_FALSE(puts.empty());
  for (const auto& put : puts) EXPECT_THAT(put.lengths(), testing::Each(put.lengths(0)));
}

TEST_F(SharedClient, EveryUsersLeaseIsRenewedAlsoBeyondTheLimitOfUsers) {
  const auto anns = Do(ann_.Create("/ann", {})).value();
  const auto bobs = Do(bob_.Create("/bob", {})).value();
  EXPECT_EQ(fs_->As(ann_.call()).id(), ann_.id());
  for (size_t i = 0; i < FileSystem::kMaxUsers; ++i) EXPECT_NE(fs_->As({.user = std::to_string(i)}).id(), ann_.id());
  EXPECT_NE(fs_->As(ann_.call()).id(), ann_.id());
  world_.RunFor(3 * MasterOptions().soft_limit);
  for (const char* path : {"/ann", "/bob"}) EXPECT_EQ(CodeOf(Do(fs_->OpenForAppend(path, {}))), Code::kLeaseConflict);
  EXPECT_TRUE(Do(anns->Close()));
  EXPECT_TRUE(Do(bobs->Close()));
}

TEST_F(SharedClient, ACallUsesTheMutationIdAndDeadlineOfItsContext) {
  CallContext call = ann_.call();
  call.mutation = MutationIds(ClientId(77)).Next();
  call.deadline = me().Now() + 5s;
  FileSystem fs = fs_->As(call);
  EXPECT_TRUE(Do(fs.Mkdir("/d", false, 0755)));
  EXPECT_TRUE(Do(fs.Mkdir("/d", false, 0755)));
  EXPECT_EQ(CodeOf(Do(ann_.Mkdir("/d", false, 0755))), Code::kAlreadyExists);
  LoseRequests(proto::STAT, "");
  EXPECT_EQ(CodeOf(Do(fs.Stat("/d"), 6s)), Code::kUnavailable);
}

TEST_F(SharedClient, OneUsersWatchesDoNotDelayAnother) {
  WatchQuery request{"/"};
  request.cursor = Do(ann_.Watch(request)).value().cursor();
  request.wait_ms = 10'000;
  std::vector<Task<Result<proto::WatchResponse>>> watches(200);
  for (auto& watch : watches) watch = ann_.Watch(request);
  const auto waiting = Spawn(WhenAll(&me(), std::move(watches)));
  world_.RunFor(1s);
  EXPECT_TRUE(Do(bob_.Mkdir("/d", false, 0755), 1s));
  for (const auto& page : Await(waiting)) EXPECT_EQ(page.value().events_size(), 1);
}

TEST_F(SharedClient, AFencedWriterIsToldThePathAndWhoTookOver) {
  const auto writer = Do(ann_.Create("/f", {.mode = 0666})).value();
  ASSERT_TRUE(Do(writer->Write(PatternBuffer(1, 0, 100))));
  ASSERT_TRUE(Do(writer->Flush()));
  LoseRequests(proto::RENEW, "", 1000);
  world_.RunFor(MasterOptions().soft_limit + 1s);
  ASSERT_TRUE(Do(bob_.Truncate("/f", 10, {})));
  const auto closed = Do(writer->Close());
  ASSERT_EQ(CodeOf(closed), Code::kStaleGeneration);
  EXPECT_THAT(closed.error().message, testing::StartsWith("/f: the write lease was lost: "));
  EXPECT_THAT(closed.error().message, testing::HasSubstr("user 'bob'"));
  EXPECT_THAT(closed.error().message, testing::HasSubstr(me().host()));
}

TEST_F(SharedClient, AccessFollowsTheModeAndRefusesWritesToSnapshots) {
  ASSERT_TRUE(Do(ann_.WriteFile("/f", Buffer::Copy("x"), {.mode = 0640})));
  proto::SnapshotRequest snapshot;
  snapshot.set_action(proto::SnapshotRequest::CREATE);
  snapshot.set_path("/");
  snapshot.set_name("s");
  ASSERT_TRUE(Do(fs_->Snapshot(snapshot)));
  FileSystem member = fs_->As({.user = "cat", .group = "cats", .groups = {"staff"}});
  for (const auto& [fs, given] : {std::pair(&ann_, 6U), {&member, 4U}, {&bob_, 0U}, {fs_.get(), 7U}}) {
    for (uint32_t rights = 0; rights < 8; ++rights) {
      EXPECT_EQ(CodeOf(Do(fs->Access("/f", rights))), (rights & ~given) == 0 ? Code::kOk : Code::kPermissionDenied)
          << fs->call().user << " " << rights;
    }
    EXPECT_EQ(CodeOf(Do(fs->Access("/missing", 0))), Code::kNotFound);
    EXPECT_EQ(CodeOf(Do(fs->Access("/.snapshot/s/f", 2))), Code::kPermissionDenied);
  }
}

}  // namespace
}  // namespace picket::sim
