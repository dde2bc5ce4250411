// Operators' commands on more entries than one page has.
#include "client/core/file_system.h"
#include "master/operations/admin/quarantine_service.h"
#include "master/operations/disaster/adopt_service.h"
#include "master/operations/health/fsck_service.h"
#include "tests/unit/master/cluster_half.h"

namespace picket::test {
namespace {

class PagingTest : public ClusterTest {
 protected:
  PagingTest() {
    FileSystemOptions options;
    options.master = fleet.master;
    files_ = std::make_unique<FileSystem>(client, options);
    world.RunFor(1min);
  }
  ~PagingTest() override { client.Crash(sim::Node::Death::kProcess); }

  template <class T>
  T Do(Task<T> task) {
    return sim::RunTask(world, client, std::move(task)).value();
  }
  static std::string NameOf(uint64_t chunk) { return ToHex(chunk) + "." + ToHex(1); }
  void Fill(size_t server, uint64_t count) {
    for (uint64_t chunk = 1; chunk <= count; ++chunk) disk(server).quarantine[NameOf(chunk)] = {chunk, FakeReplica()};
  }
  proto::QuarantineRequest Purge() {
    proto::QuarantineRequest request;
    request.set_server(disk(0).id.value);
    request.set_action(proto::QuarantineRequest::PURGE);
    return request;
  }

  std::unique_ptr<FileSystem> files_;
};

TEST_F(PagingTest, APurgeReachesEveryPage) {
  const int count = 2 * QuarantineService::kMaxPerCall + 1;
  Fill(0, count);
  EXPECT_EQ(Do(files_->admin().Quarantine(Purge())).value().entries_size(), count);
  EXPECT_TRUE(disk(0).quarantine.empty());
}

TEST_F(PagingTest, AClientThatKnowsNoPagesGetsNoCutList) {
  Fill(0, 20'001);
  proto::QuarantineRequest list;
  list.set_server(disk(0).id.value);
  const auto refused = Do(files_->Ask<proto::QuarantineResponse>(proto::QUARANTINE, list));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().detail, ErrorDetail::kWrongRelease);
}

TEST_F(PagingTest, FsckFindsEveryChunkThoughEachHasSeveralReplicas) {
  const int count = FsckService::kMaxFound / 2 + 1;
  Fill(0, count);
  Fill(1, count);
  proto::FsckRequest find;
  for (int chunk = 1; chunk <= count; ++chunk) find.add_find(chunk);
  const auto found = Do(files_->admin().Fsck(find)).value();
  EXPECT_EQ(found.not_searched(), 0U);
  EXPECT_EQ(found.set_aside_size(), 2 * count);
}

TEST_F(PagingTest, AdoptReachesEveryPage) {
  const size_t count = AdoptService::kPageChunks + 10;
  server_node(0).Crash(sim::Node::Death::kProcess);
  for (uint64_t i = 1; i <= count; ++i) {
    FakeReplica& ahead = disk(0).replicas[(uint64_t{7} << 32) + i];
    ahead.version = Version(7, 1).value;
    ahead.instance = i;
    ahead.state = proto::SEALED;
  }
  StartServer(0);
  world.RunFor(5s);
  proto::AdoptRequest request;
  request.set_dry_run(true);
  EXPECT_EQ(Do(files_->admin().Adopt(request)).value().replicas_size(), count);
  request.set_dry_run(false);
  request.set_discard(true);
  ASSERT_TRUE(Do(files_->admin().Adopt(request)));
  EXPECT_EQ(disk(0).quarantine.size(), count);
}

}  // namespace
}  // namespace picket::test
