#include "master/metadata/namespace/tree_walk.h"

#include "tests/unit/master/metadata_half.h"

namespace picket::test {
namespace {

class TreeWalkTest : public MetadataTest {
 protected:
  TreeWalkTest() {
    for (const char* directory : {"/t/a/x", "/t/b", "/t/z/deep/er"}) EXPECT_TRUE(Mkdir(directory));
    for (const char* file : {"/t/a/1", "/t/a/x/2", "/t/c", "/t/z/deep/er/3", "/u"}) Put(file);
  }
  static Path At(std::string_view text) { return *Path::Parse(text); }
  Resolved Top(std::string_view text) { return *half().names.Resolve(nullptr, text, Purpose::kRead); }
  std::vector<std::string> Rest(TreeWalk& walk) {
    std::vector<std::string> seen;
    for (;;) {
      auto item = walk.Next();
      EXPECT_TRUE(item);
      if (!item || !*item) return seen;
      EXPECT_EQ((*item)->entry.id, half().names.Resolve((*item)->path)->id);
      seen.push_back((*item)->path.ToString());
    }
  }
  std::vector<std::string> After(std::string_view last) {
    TreeWalk walk(half().names);
    EXPECT_TRUE(walk.BeginAfter(Top("/t"), At(last)));
    return Rest(walk);
  }
};

TEST_F(TreeWalkTest, GoesOnAfterEveryPath) {
  TreeWalk walk(half().names);
  ASSERT_TRUE(walk.Begin(Top("/t")));
  const std::vector<std::string> all = Rest(walk);
  EXPECT_EQ(all, (std::vector<std::string>{"/t", "/t/a", "/t/a/1", "/t/a/x", "/t/a/x/2", "/t/b", "/t/c", "/t/z",
                                           "/t/z/deep", "/t/z/deep/er", "/t/z/deep/er/3"}));
  for (size_t i = 0; i < all.size(); ++i) {
    EXPECT_EQ(After(all[i]), std::vector<std::string>(all.begin() + static_cast<ptrdiff_t>(i) + 1, all.end())) << all[i];
  }
}

TEST_F(TreeWalkTest, GoesOnWhereSomethingHasGone) {
  EXPECT_EQ(After("/t/a/x/gone/deep").front(), "/t/b");
  EXPECT_EQ(After("/t/aa/gone").front(), "/t/b");
  EXPECT_TRUE(After("/t/zz").empty());
}

TEST_F(TreeWalkTest, OfAFileAndOfNothing) {
  TreeWalk file(half().names);
  ASSERT_TRUE(file.Begin(Top("/t/c")));
  EXPECT_EQ(Rest(file), std::vector<std::string>{"/t/c"});
  TreeWalk nothing(half().names);
  EXPECT_EQ(CodeOf(nothing.Begin(Top("/t/none"))), Code::kNotFound);
}

TEST_F(TreeWalkTest, SeesWhatWentMeanwhile) {
  TreeWalk walk(half().names);
  ASSERT_TRUE(walk.Begin(Top("/t")));
  ASSERT_TRUE(walk.Next());
  ASSERT_TRUE(walk.Next());  // a page of /t is read
  EXPECT_TRUE(Delete("/t/c", false, true));
  EXPECT_TRUE(Rename("/t/b", "/t/y"));
  const std::vector<std::string> rest = Rest(walk);
  EXPECT_EQ(std::ranges::count(rest, "/t/c") + std::ranges::count(rest, "/t/b"), 0);
}

TEST_F(TreeWalkTest, LeavesOutADirectory) {
  TreeWalk walk(half().names);
  ASSERT_TRUE(walk.Begin(Top("/t")));
  ASSERT_TRUE(walk.Next());
  auto a = walk.Next();
  ASSERT_EQ((*a)->path, At("/t/a"));
  walk.Skip();
  EXPECT_EQ(Rest(walk).front(), "/t/b");
}

TEST_F(TreeWalkTest, MoreThanAPage) {
  for (size_t i = 0; i < 2 * TreeWalk::kPage + 3; ++i) Put("/t/b/" + std::to_string(i));
  EXPECT_EQ(After("/t/b").size(), 2 * TreeWalk::kPage + 3 + 5);
}

}  // namespace
}  // namespace picket::test
