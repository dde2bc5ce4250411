// What changes between two steps of the check of a recursive delete.
#include "master/metadata/namespace/access/removal_check.h"
#include "master/metadata/namespace/access/acl.h"

#include <fmt/format.h>

#include "tests/support/test_duty.h"
#include "tests/unit/master/metadata_half.h"

namespace picket::test {
namespace {

// /t is ann's, and takes several steps. The first of them has passed /t/a, which holds a file.
class RemovalCheckTest : public MetadataTest {
 protected:
  RemovalCheckTest() {
    EXPECT_TRUE(Mkdir("/t/a"));
    Put("/t/a/f");
    EXPECT_TRUE(Mkdir("/bob"));
    Put("/bob/f");
    GiveToBob("/bob");
    proto::MkdirManyRequest many;
    many.set_directory("/t");
    for (size_t i = 0; i < 2 * RemovalCheck::kWorkPerStep; ++i) {
      many.add_names(fmt::format("d{}", i));
      if (many.names_size() < FileService::kMostNames) continue;
      Identify(many.mutable_mutation());
      EXPECT_TRUE(Call<proto::ManyNamesResponse>(proto::MKDIR_MANY, many));
      many.clear_names();
    }
  }

  void GiveToBob(const std::string& path) {
    proto::SetAttributesRequest request;
    Identify(request.mutable_mutation());
    request.set_path(path);
    request.set_owner("bob");
    ASSERT_TRUE(Call<proto::SetAttributesResponse>(proto::SET_ATTRIBUTES, request));
  }

  Code VerdictAfter(const std::function<void()>& change) {
    if (!watch_) watch_.emplace(half().store);
    proto::Caller ann;
    ann.set_user("ann");
    RemovalCheck check(*watch_, half().names, ann);
    const auto top = [this] { return half().names.Resolve(nullptr, "/t", Purpose::kRead).value(); };
    Result<bool> done = check.Step(top());
    EXPECT_TRUE(done && !*done);
    change();
    for (int step = 0; step < 100 && done && !*done; ++step) done = check.Step(top());
    EXPECT_TRUE(!done || *done);
    return CodeOf(done);
  }

  // The store calls the watch for as long as it runs.
  void TearDown() override {
    MetadataTest::TearDown();
    node.Crash(sim::Node::Death::kProcess);
  }

  std::optional<RemovalWatch> watch_;
};

TEST_F(RemovalCheckTest, WhatIsMovedInOrGivenAwayIsCheckedAgain) {
  EXPECT_EQ(VerdictAfter([&] { Put("/t/a/g"); }), Code::kOk);
  EXPECT_EQ(VerdictAfter([&] { ASSERT_TRUE(Rename("/bob", "/t/a/bob")); }), Code::kPermissionDenied);
  ASSERT_TRUE(Rename("/t/a/bob", "/t/z"));
  EXPECT_EQ(VerdictAfter([&] { ASSERT_TRUE(Rename("/t/z", "/bob")); }), Code::kOk) << "it left before its turn";
  EXPECT_EQ(VerdictAfter([&] { GiveToBob("/t/a"); }), Code::kPermissionDenied);
}

TEST_F(RemovalCheckTest, AChangeOfOnlyTheAclIsCheckedAgain) {
  GiveToBob("/t/a");
  const auto grant = [this](uint32_t rights) {
    Entry entry = half().names.Resolve(*Path::Parse("/t/a")).value();
    FullAcl acl = FullAcl::Of(entry.inode);
    acl.access[{proto::AclEntry::MASK}] = 7;
    acl.access[{proto::AclEntry::USER, "ann"}] = rights;
    acl.StoreIn(&entry.inode);
    Batch batch;
    half().names.PutInode(&batch, &entry);
    ASSERT_TRUE(TestDuty::Of(half().store).Stage(std::move(batch)));
  };
  grant(7);
  EXPECT_EQ(VerdictAfter([] {}), Code::kOk);
  EXPECT_EQ(VerdictAfter([&] { grant(5); }), Code::kPermissionDenied);
}

}  // namespace
}  // namespace picket::test
