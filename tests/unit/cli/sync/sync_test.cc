// The decisions of sync that need no cluster. tests/fault/commands/copy_differential_test.py compares it with rsync.
#include <gmock/gmock.h>

#include <map>

#include "client/cli/engine/sync/filter.h"
#include "client/cli/engine/sync/obsolete.h"
#include "client/cli/engine/sync/rate_limit.h"
#include "client/cli/engine/tree/stored_writes.h"
#include "client/cli/shell/commands.h"

namespace picket::cli {
namespace {

using testing::ElementsAre;

bool PatternExcludes(std::string_view pattern, std::string_view path, bool directory = false) {
  Filter filter;
  filter.Add(false, pattern);
  return filter.Excludes(path, directory);
}

TEST(SyncFilter, Patterns) {
  for (const auto& [pattern, matched, other] :
       std::initializer_list<std::array<const char*, 3>>{{"*.o", "a/b.o", "a.o/b"},
                                                         {"/a", "a", "b/a"},
                                                         {"a/b", "x/a/b", "xa/b"},
                                                         {"a/*/c", "a/b/c", "a/b/b/c"},
                                                         {"/a/**/c", "a/b/b/c", "a/c"},
                                                         {"**/c", "c", "bc"},
                                                         {"a?c", "abc", "a/c"},
                                                         {"[!a-c]", "d", "b"},
                                                         {"[]a]", "]", "b"},
                                                         {"[[:digit:]x]", "7", "y"},
                                                         {"a\\b", "a\\b", "ab"},
                                                         {"\\**", "*a", "a"},
                                                         {"a/***", "a/b/c", "a"}}) {
    EXPECT_TRUE(PatternExcludes(pattern, matched)) << pattern;
    EXPECT_FALSE(PatternExcludes(pattern, other)) << pattern;
  }
  EXPECT_TRUE(PatternExcludes("a/***", "a", true));
  EXPECT_TRUE(PatternExcludes("a/", "a", true));
  EXPECT_FALSE(PatternExcludes("a/", "a"));
  for (const char* malformed : {"[", "[a", "[!", "[[:none:]]", "*\\", "", "/"}) {
    EXPECT_FALSE(PatternExcludes(malformed, "a")) << malformed;
  }
}

TEST(SyncFilter, NoPatternTakesExponentialTime) {
  std::string pattern;
  for (int i = 0; i < 100; ++i) pattern += "**a";
  EXPECT_FALSE(PatternExcludes(pattern + "b", std::string(1000, 'a')));
}

TEST(SyncRate, UnitsAreThoseOfRsync) {
  EXPECT_EQ(ParseRate("0"), 0U);
  EXPECT_EQ(ParseRate("100"), 102400U);
  EXPECT_EQ(ParseRate("1.5m"), 3U << 19);
  EXPECT_EQ(ParseRate("1GiB"), 1U << 30);
  EXPECT_EQ(ParseRate("1MB"), 977U * 1024);
  EXPECT_EQ(ParseRate("600b"), 1024U);
  for (const char* bad : {"", "-1", "1x", "1.2.3", "k", "100b", "1e9", "9999P"}) EXPECT_FALSE(ParseRate(bad)) << bad;
}

TEST(SyncHoles, ChunksShrinkOnlyWhereThatSavesSpace) {
  constexpr uint64_t kMiB = 1 << 20;
  EXPECT_EQ(ChunkSizeForHoles({}, 64 * kMiB), 64 * kMiB);
  EXPECT_EQ(ChunkSizeForHoles({{0, 4096}}, 64 * kMiB), 64 * kMiB);
  EXPECT_EQ(ChunkSizeForHoles({{100 * kMiB, 100 * kMiB + 4096}}, 64 * kMiB), 4 * kMiB);
  EXPECT_EQ(ChunkSizeForHoles({{0, 1}, {200 * kMiB - 1, 200 * kMiB}}, 64 * kMiB), kMiB);
  EXPECT_EQ(ChunkSizeForHoles({{0, 500 * kMiB}, {503 * kMiB, 900 * kMiB}}, 64 * kMiB), 64 * kMiB);
}

// The sources of the steps of a copy, in their order. Those named "bad" fail.
std::vector<std::string> StepsOfCopy(const std::vector<PlannedItem>& items) {
  Context context(*FindCommand("sync"), {});
  std::vector<std::string> steps;
  const auto step = [&steps](const PlannedItem& item) {
    steps.push_back(item.source);
    return item.source == "bad" ? std::unexpected(client::Error()) : client::Result<>();
  };
  const Walk walk = [&items](const Sink& sink) {
    return std::ranges::all_of(items, [&sink](PlannedItem item) { return sink.add(std::move(item)); });
  };
  RunPlan(context, walk,
          {.make_directories = [&](const Items& some) { return std::vector{step(*some.front())}; },
           .copy_file =
               [&](Progress&, const PlannedItem& file) {
                 return step(file) ? client::Result<uint64_t>(0) : std::unexpected(client::Error());
               },
           .make_link = step},
          1);
  return steps;
}

TEST(CopyLinks, AreCreatedAfterAllDirectoriesAndFiles) {
  EXPECT_THAT(StepsOfCopy({{.source = "symlink", .target = "/a", .special = {client::SpecialKind::kSymlink, "/etc"}},
                           {.source = "directory", .target = "/a", .directory = true},
                           {.source = "file", .target = "/a/f", .first_name = true},
                           {.source = "hard link", .target = "/b", .link_to = "/a/f"}}),
              ElementsAre("directory", "file", "symlink", "hard link"));
}

TEST(CopyLinks, NothingIsLinkedToWhatWasNotCopied) {
  const PlannedItem link{.source = "hard link", .target = "/b", .link_to = "/a/f"};
  EXPECT_THAT(StepsOfCopy({{.source = "bad", .target = "/a/f", .first_name = true}, link}), ElementsAre("bad"));
  EXPECT_THAT(StepsOfCopy({{.source = "bad", .target = "/a", .directory = true},
                           {.source = "file", .target = "/a/f", .first_name = true},
                           link}),
              ElementsAre("bad"));
}

std::vector<std::string> ObsoletePaths(std::string_view excluded, std::optional<uint64_t> max_delete) {
  const auto entry = [](const char* path, bool directory) {
    return TreeEntry{.item = {.source = path, .target = "", .directory = directory}};
  };
  const std::map<std::string, std::vector<TreeEntry>> tree{
      {"/old", {entry("/old/a", true), entry("/old/b", true)}},
      {"/old/a", {entry("/old/a/x", false)}},
      {"/old/b", {entry("/old/b/keep", false), entry("/old/b/y", false)}}};
  Context context(*FindCommand("sync"), {});
  Filter filter;
  filter.Add(false, excluded);
  ObsoleteFinder finder(context, [&tree](const std::string& path) { return tree.at(path); }, filter, max_delete, false);
  std::vector<std::string> paths;
  for (const ObsoleteTree& part : finder.Find(entry("/old", true), "old").trees) paths.push_back(part.top.item.source);
  return paths;
}

TEST(SyncDelete, SparesWhatIsExcludedOrBeyondTheLimit) {
  EXPECT_THAT(ObsoletePaths("other", {}), ElementsAre("/old"));
  EXPECT_THAT(ObsoletePaths("keep", {}), ElementsAre("/old/b/y", "/old/a"));
  EXPECT_THAT(ObsoletePaths("", 6), ElementsAre("/old"));
  EXPECT_THAT(ObsoletePaths("", 3), ElementsAre("/old/b/keep", "/old/a"));
  EXPECT_THAT(ObsoletePaths("", 0), ElementsAre());
}

}  // namespace
}  // namespace picket::cli
