// What the master asks before a data directory of a chunkserver goes.
#include <gmock/gmock.h>

#include "proto/disks.pb.h"
#include "tests/unit/master/cluster_half.h"

namespace picket::test {
namespace {

using testing::HasSubstr;

class DiskServiceTest : public ClusterTest {
 protected:
  // A closed file of one chunk; returns the servers that have it.
  std::vector<uint64_t> File(const std::string& path, uint32_t replication) {
    const OpenFile file = Create(path, replication);
    auto grant = AddChunk(file);
    EXPECT_TRUE(grant) << grant.error().ToString();
    Write(*grant, "sealed bytes");
    proto::CommitSealRequest seal = Seal(file, *grant);
    seal.set_close(true);
    EXPECT_TRUE(CommitSeal(seal));
    return ServersOf(*grant);
  }
  Result<proto::DisksResponse> Ask(uint64_t server, proto::ManageDisksRequest::Action action, bool force = false) {
    proto::DisksRequest request;
    request.set_server(server);
    request.set_action(action);
    request.set_path("data");
    request.set_force(force);
    return Call<proto::DisksResponse>(proto::MANAGE_DISKS, request);
  }
};

TEST_F(DiskServiceTest, TheOnlyGoodReplicaOfAChunkKeepsItsDisk) {
  const std::vector<uint64_t> all = File("/three", 3);
  EXPECT_TRUE(Ask(all[0], proto::ManageDisksRequest::REMOVE)) << "others count";
  const uint64_t only = File("/one", 1)[0];
  const auto refused = Ask(only, proto::ManageDisksRequest::REMOVE);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kConflict);
  EXPECT_THAT(refused.error().message, HasSubstr("/one"));
  EXPECT_TRUE(Ask(only, proto::ManageDisksRequest::REMOVE, true));
}

TEST_F(DiskServiceTest, AsksTheServerThatIsNamed) {
  const auto listed = Ask(disk(0).id.value, proto::ManageDisksRequest::LIST);
  ASSERT_TRUE(listed) << listed.error().ToString();
  EXPECT_EQ(listed->disks(0).path(), "data");
  EXPECT_EQ(Ask(1, proto::ManageDisksRequest::LIST).error().code, Code::kNotFound);
  EXPECT_EQ(Ask(disk(0).id.value, proto::ManageDisksRequest::CONTENT).error().code, Code::kInvalidArgument);
}

}  // namespace
}  // namespace picket::test
