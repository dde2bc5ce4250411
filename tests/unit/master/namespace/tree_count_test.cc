// A count in steps against a count in one go, with changes between the steps (I460).
#include <fmt/format.h>

#include "master/metadata/namespace/quota/tree_count.h"

#include <tuple>

#include "common/base/rng.h"
#include "tests/support/test_duty.h"
#include "tests/unit/master/metadata_check.h"
#include "tests/unit/master/metadata_half.h"

namespace picket::test {
namespace {

class TreeCountTest : public MetadataTest {
 protected:
  void Fill(const std::string& path, size_t files) {
    ASSERT_TRUE(Mkdir(path));
    MetadataHalf& m = half();
    const InodeId directory = IdOf(path);
    Batch batch;
    for (size_t i = 0; i < files; ++i) {
      Entry file = m.names.NewInode(&batch, kFileInode, {"ann", "staff", 0644});
      m.names.Link(&batch, directory, "f" + std::to_string(i), &file);
    }
    ASSERT_TRUE(*sim::RunTask(world, node, TestDuty::Of(m.store).Commit(std::move(batch))));
    directories_.push_back(directory);
  }
  InodeId IdOf(const std::string& path) { return half().names.Resolve(*Path::Parse(path))->id; }

  std::string AnyDirectory() {
    const std::optional<Path> path = half().names.PathOf(directories_[rng_.Below(directories_.size())]).value();
    return path ? path->ToString() : "/top";
  }
  // Before, among or after the files.
  std::string AnyName() { return fmt::format("{}/{}{}", AnyDirectory(), "afz"[rng_.Below(3)], rng_.Below(600)); }

  // Many are refused, which does no harm.
  void ChangeSomething() {
    const uint64_t kind = rng_.Below(20);
    if (kind < 7) {
      std::ignore = Rename(AnyDirectory(), AnyName());
    } else if (kind < 10) {
      std::ignore = Rename(AnyName(), AnyName(), /*overwrite=*/true);
    } else if (kind < 13) {
      std::ignore = Delete(AnyName(), false, rng_.Chance(0.5));
    } else if (kind < 17) {
      const auto created = Create(AnyName(), /*overwrite=*/true);
      if (created) AddChunk(InodeId(created->status().inode()), true, 1 + rng_.Below(1000));
      if (created && rng_.Chance(0.7)) std::ignore = Close(*created);
    } else if (kind < 18) {
      const std::string path = AnyDirectory();
      if (path != "/top" && rng_.Chance(0.3)) std::ignore = Delete(path, true, rng_.Chance(0.2));
    } else if (const std::string path = AnyDirectory(); path != "/top" && rng_.Chance(0.15)) {
      proto::QuotaRequest request;
      request.set_action(proto::QuotaRequest::SET);
      Identify(request.mutable_mutation());
      request.set_path(path);
      std::ignore = Call<proto::QuotaResponse>(proto::QUOTA, request);
    }
  }

  Rng rng_{7};
  std::vector<InodeId> directories_;
};

TEST_F(TreeCountTest, IsExactWhateverChangesBetweenItsSteps) {
  size_t changes = 0;
  for (int round = 0; round < 12; ++round) {
    directories_.clear();
    Fill("/top", 100);
    const InodeId top = IdOf("/top");
    Fill(fmt::format("/outside{}", round), round % 2 == 0 ? 2100 : 100);
    for (const size_t files : {600, 5, 2100, 100, 600, 30, 100}) Fill(AnyName() + "-directory", files);
    for (int counts = 0; counts < 4 && !half().names.quotas().all().contains(top); ++counts) {
      TreeCount count(half().names, top);
      std::optional<Quotas::Tally> counted;
      for (int steps = 0; !(counted = count.Step().value()); ++steps) {
        ASSERT_LT(steps, 500);
        for (int i = 0; i < 5; ++i, ++changes) ChangeSomething();
      }
      const Quotas::Tally expected = half().names.quotas().Below(top, SIZE_MAX).value().value();
      ASSERT_EQ(counted->use.names, expected.use.names) << "round " << round;
      ASSERT_TRUE(*counted == expected) << "round " << round;
    }
    const std::optional<Path> path = half().names.PathOf(top).value();
    if (path) std::ignore = Delete(path->ToString(), true, true);
  }
  EXPECT_GT(changes, 500U);
  CheckMetadata(half());
}

}  // namespace
}  // namespace picket::test
