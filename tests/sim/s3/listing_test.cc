// LIST_KEYS (I573).
#include <array>
#include <set>

#include "tests/sim/s3/object_scene.h"

namespace picket::sim {
namespace {

class KeyListings : public ObjectScene {
 protected:
  // S3's rules, on a sorted set.
  static Names Expected(const std::set<std::string>& keys, const KeyQuery& query) {
    std::set<std::string> entries;
    for (std::string key : keys) {
      if (!key.starts_with(query.prefix)) continue;
      const size_t at = query.delimiter.empty() ? std::string::npos : key.find(query.delimiter, query.prefix.size());
      if (at != std::string::npos) key.resize(at + query.delimiter.size());
      if (key > query.start_after) entries.insert(key);
    }
    return {entries.begin(), entries.end()};
  }
  // Of characters that sort just before and after the slash.
  std::string RandomText(uint64_t max_pieces) {
    constexpr auto kPieces = std::to_array({"a", "a", "-", "a.", "0", "é", "a/", "-/", "/"});
    std::string text;
    for (uint64_t left = rng_.Below(max_pieces + 1); left > 0; --left) text += kPieces[rng_.Below(kPieces.size())];
    return text;
  }
  void MakeDirectories(const Names& paths) {
    const auto check = [](size_t, const Result<proto::FileStatus>& made) { EXPECT_TRUE(made); };
    ASSERT_TRUE(RunTask(world_, me(), fs_->MkdirMany(paths, false, 0755, check)));
  }

  Rng rng_{7};
};

TEST_F(KeyListings, EqualThoseOfASortedSet) {
  std::set<std::string> keys;
  for (int i = 0; i < 250; ++i) {
    const std::string key = RandomText(5);
    if (key.empty() || ("/" + key).contains("//")) continue;
    if (Do(key.ends_with('/') ? bucket_.PutDirectory({key}) : bucket_.Put({key}, {}, {}))) keys.insert(key);
  }
  ASSERT_GT(keys.size(), 80U);
  UploadParts("a-only/an/upload", {0});
  ChangeSnapshot(proto::SnapshotRequest::CREATE);
  const std::string snapshot = ".snapshot/s/";
  std::set<std::string> then = {snapshot};
  for (const std::string& key : std::set(keys)) {
    then.insert(snapshot + key);
    if (!rng_.Chance(0.2)) continue;
    DeleteKey(key);
    keys.erase(key);
  }
  ASSERT_EQ(Keys({.limit = 1}), Expected(keys, {}));
  for (int i = 0; i < 400; ++i) {
    const std::string top = i % 5 == 0 ? snapshot : "";
    const KeyQuery query{.prefix = top + RandomText(2),
                         .delimiter = i % 3 == 0 ? "/" : RandomText(2),
                         .start_after = top + RandomText(3),
                         .limit = 1 + static_cast<uint32_t>(rng_.Below(20))};
    ASSERT_EQ(Keys(query), Expected(top.empty() ? keys : then, query))
        << "prefix " << query.prefix << ", delimiter " << query.delimiter << ", after " << query.start_after;
  }
}

TEST_F(KeyListings, GoOnOverManySteps) {
  std::string deep;
  for (int depth = 0; depth < 500; ++depth) deep += "d/";
  std::set<std::string> keys = {deep + "1", deep + "2", "n/f", "z"};
  for (const std::string& key : keys) Must(bucket_.Put({key}, {}, {}));
  ChangeSnapshot(proto::SnapshotRequest::CREATE);
  Names paths;
  for (int i = 0; i < 1100; ++i) {
    paths.push_back("/cold/n-" + std::to_string(i));
    keys.insert("n-" + std::to_string(i) + "/");
  }
  MakeDirectories(paths);
  EXPECT_EQ(Keys(), Expected(keys, {}));
  EXPECT_EQ(Keys({.prefix = ".snapshot/s/n"}), Names{".snapshot/s/n/f"});
}

TEST_F(KeyListings, AnUnreadableDirectoryIsAnErrorAndNoGap) {
  PutObject("private/f");
  PutObject("public/f");
  Must(fs_->SetMode("/cold/private", 0711));
  EXPECT_EQ(CodeOf(Do(anns_.List({}))), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Do(anns_.List({.prefix = "private/f"}))), Code::kPermissionDenied);
  EXPECT_EQ(Must(anns_.List({.delimiter = "/"})).entries.size(), 2U);
  EXPECT_EQ(Must(anns_.List({.prefix = "pu"})).entries.size(), 1U);
}

TEST_F(KeyListings, PrefixesThatAreNoPathsMatchNothing) {
  PutObject("a/f");
  for (const std::string& prefix : Names{"/", "a//", "a/../", "a/f/", "\xff", {"a\0", 2}, std::string(9000, 'a')}) {
    EXPECT_EQ(Keys({.prefix = prefix}), Names{}) << prefix;
  }
}

}  // namespace
}  // namespace picket::sim
