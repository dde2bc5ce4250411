// Whose steps a write session takes, for requests without a caller and for rows of the first release.
#include "master/writing/files/session_access.h"

#include "tests/support/test_duty.h"
#include "tests/unit/master/metadata_half.h"

namespace picket::test {
namespace {

class SessionAccessTest : public MetadataTest {
 protected:
  // On a master whose superuser has a name, so that a request without a caller is not his.
  Code StepBy(const char* user, uint64_t inode) {
    proto::Caller caller;
    if (user != nullptr) caller.set_user(user);
    return CodeOf(CheckSessionUser(*named_, half().sessions, InodeId(inode), ClientId(kClient),
                                   user != nullptr ? &caller : nullptr));
  }
  uint64_t OpenAsAnn() {
    EXPECT_TRUE(Mkdir("/d"));
    proto::CreateRequest request = CreateRequestFor("/d/f");
    request.mutable_caller()->set_user("ann");
    request.mutable_caller()->add_groups("staff");
    return Call<proto::CreateResponse>(proto::CREATE, request).value().status().inode();
  }

  MetaStore unopened_{client, MetaStore::Options{"unused", 1 << 20}};
  std::optional<Namespace> named_{std::in_place, client, unopened_, Namespace::Superusers{"picket", ""}};
};

TEST_F(SessionAccessTest, LeavingOutTheCallerDoesNotOpenTheSession) {
  const uint64_t inode = OpenAsAnn();
  EXPECT_EQ(StepBy(nullptr, inode), Code::kPermissionDenied);
  EXPECT_EQ(StepBy("bob", inode), Code::kPermissionDenied);
  EXPECT_EQ(StepBy("ann", inode), Code::kOk);
  EXPECT_EQ(StepBy("picket", inode), Code::kOk);
}

TEST_F(SessionAccessTest, ARowOfTheFirstReleaseIsBoundToNobody) {
  const uint64_t inode = OpenAsAnn();
  record::Session row = half().store.GetAs<record::Session>(keys::Session(InodeId(inode))).value().value();
  row.clear_user();
  Batch batch;
  batch.Put(keys::Session(InodeId(inode)), row);
  ASSERT_TRUE(sim::RunTask(world, node, TestDuty::Of(half().store).Commit(std::move(batch))).value());
  Restart();
  EXPECT_EQ(StepBy(nullptr, inode), Code::kOk);
  EXPECT_EQ(StepBy("ann", inode), Code::kOk);
  EXPECT_TRUE(Renew(inode, row.generation()));
}

}  // namespace
}  // namespace picket::test
