#include "master/metadata/namespace/directory_pages.h"

#include <gtest/gtest.h>

#include "master/metadata/store/keys.h"
#include "tests/support/test_duty.h"
#include "tests/unit/master/store_world.h"

namespace picket {
namespace {

Batch Naming(InodeId directory, std::string_view name, InodeId inode) {
  record::Dentry dentry;
  dentry.set_inode(inode.value);
  return test::One(keys::Dentry(directory, name), dentry.SerializeAsString());
}

TEST(DirectoryPages, ShowEveryChangeAtOnce) {
  test::StoreWorldOf<> w;
  w.MustOpen();
  DirectoryPages pages(w.store());
  Rng rng(1);
  std::map<InodeId, std::map<std::string, InodeId>> directories;
  for (uint64_t i = 1; i < 3000; ++i) {
    const InodeId directory(1 + rng.Below(2));
    auto& names = directories[directory];
    const std::string name = std::to_string(rng.Below(5));
    if (rng.Chance(0.05)) {
      ASSERT_TRUE(TestDuty::Of(w.store()).Stage(Naming(directory, name, names[name] = InodeId(i))));
    } else if (rng.Chance(0.03)) {
      Batch batch;
      batch.Remove(keys::Dentry(directory, name));
      names.erase(name);
      ASSERT_TRUE(TestDuty::Of(w.store()).Stage(std::move(batch)));
    }
    const std::string after = rng.Chance(0.5) ? "" : name;
    const size_t limit = 2 + rng.Below(2);
    std::vector<InodeId> expected;
    for (auto it = names.upper_bound(after); it != names.end() && expected.size() < limit; ++it) {
      expected.push_back(it->second);
    }
    ASSERT_EQ(pages.Get(directory, after, limit).value(), expected);
  }
}

TEST(DirectoryPages, ShowNothingThatAFailedCommitDropped) {
  test::StoreWorldOf<> w;
  w.MustOpen();
  DirectoryPages pages(w.store());
  w.node.disk().faults.fail_writes = true;
  const uint64_t revision = *TestDuty::Of(w.store()).Stage(Naming(InodeId(1), "a", InodeId(7)));
  EXPECT_EQ(pages.Get(InodeId(1), "", 10).value().size(), 1u);
  ASSERT_FALSE(*sim::RunTask(w.world, w.node, w.store().Durable(revision)));
  EXPECT_EQ(pages.Get(InodeId(1), "", 10).value().size(), 0u);
}

}  // namespace
}  // namespace picket
