// ResolveAfter and ResolveAll go on from one path to the next, and must find what Resolve finds from the root.
#include <fmt/format.h>

#include "tests/unit/master/metadata_half.h"

namespace picket::test {
namespace {

using ResolveAll = MetadataTest;

std::string DescribeEntry(const std::optional<Entry>& entry) {
  return entry ? fmt::format("{} {} {} {}", entry->id.value, entry->as_of, entry->snapshots, entry->inode.name()) : "-";
}

std::string DescribePlace(const Result<Resolved>& found) {
  if (!found) return found.error().ToString();
  const Resolved& at = *found;
  return fmt::format("{} {} {} {} {} {}", at.path.ToString(), at.depth, at.blocked, at.id.value,
                     DescribeEntry(at.directory), DescribeEntry(at.target));
}

void ExpectAllAsSingly(const Namespace& names, const proto::Caller* caller, const std::vector<std::string_view>& paths,
                       const std::function<Status(const Resolved&)>& check) {
  const auto all = names.ResolveAll(caller, paths, Reveals::kLastName, check);
  for (size_t i = 0; i < paths.size(); ++i) {
    const auto one = names.Resolve(caller, paths[i], Purpose::kLive, Reveals::kLastName);
    if (const Status checked = one ? check(*one) : Fail(one.error()); !checked) {
      EXPECT_EQ(all ? "no error" : all.error().ToString(), checked.error().ToString()) << paths.back();
      return;
    }
    if (all) EXPECT_EQ(DescribePlace(all->at(i)), DescribePlace(*one));
  }
  EXPECT_TRUE(all) << paths.front() << " " << paths.back();
}

void ExpectAsSingly(const Namespace& names, const proto::Caller* caller, const std::vector<std::string_view>& paths) {
  if (const auto known = names.Resolve(caller, paths.front(), Purpose::kId)) {
    const auto next = names.ResolveAfter(*known, paths.front(), caller, paths.back(), Purpose::kId, Reveals::kPaths);
    EXPECT_EQ(DescribePlace(next), DescribePlace(names.Resolve(caller, paths.back(), Purpose::kId))) << paths.front();
  }
  ExpectAllAsSingly(names, caller, paths, [](const Resolved& /*at*/) { return Status(); });
  ExpectAllAsSingly(names, caller, paths, &Resolved::CheckParent);
}

using SurvivingPart = MetadataTest;

TEST_F(SurvivingPart, IsAllThatIsParsedOfALongPath) {
  std::string deepest;
  for (size_t depth = 0; depth < kMaxPathDepth; ++depth) deepest += "/d";
  ASSERT_TRUE(Mkdir(deepest));
  const auto part = [this](const std::string& path) { return half().names.SurvivingPart(path).value().ToString(); };
  EXPECT_EQ(part("/"), "/");
  EXPECT_EQ(part(deepest), deepest);
  ASSERT_TRUE(Mkdir("/a"));
  ASSERT_TRUE(Rename("/d", "/a/d"));
  EXPECT_EQ(part("/a" + deepest + "/x/y"), "/a" + deepest + "/x");
  EXPECT_EQ(part("/a/x" + deepest + "/\xff"), "/a/x");
  Put("/a/f");
  EXPECT_EQ(part("/a/f/x"), "/a/f");
}

TEST_F(ResolveAll, AgreesWithResolveOnEachPair) {
  for (const char* directory : {"/a/b/c/d", "/a/b/cc", "/a/b/shut/in"}) ASSERT_TRUE(Mkdir(directory));
  for (const char* file : {"/f", "/a/b/f", "/a/b/c/f", "/a/b/c/d/f", "/a/b/cc/f", "/a/b/shut/in/f"}) Put(file);
  proto::SetAttributesRequest chmod;
  Identify(chmod.mutable_mutation());
  chmod.set_path("/a/b/shut");
  chmod.set_mode(0700);
  ASSERT_TRUE(Call<proto::SetAttributesResponse>(proto::SET_ATTRIBUTES, chmod));
  proto::SnapshotRequest snapshot;
  Identify(snapshot.mutable_mutation());
  snapshot.set_action(proto::SnapshotRequest::CREATE);
  snapshot.set_path("/a/b");
  snapshot.set_name("s");
  ASSERT_TRUE(Call<proto::SnapshotResponse>(proto::SNAPSHOT, snapshot));
  ASSERT_TRUE(Rename("/a/b/cc", "/a/b/c/cc"));

  std::vector<std::string> paths = {"", "/", "//", "/f", "/f/x", "/no/x", "/no/y", "/a/b"};
  const uint64_t middle = Stat("/a/b").value().inode();
  for (const char* below : {"",          "f",     "f/",   "f/x",       "f/x/y",          "c",          "c/",   "c/f",
                            "c//f",      "c/d/f", "cc/f", "no",        "no/x/y",         "no/x/z",     "shut", "shut/",
                            "shut/in/f", "..",    "\xff", ".snapshot", ".snapshot/no/f", ".snapshot/s"}) {
    paths.push_back(fmt::format("/a/b/{}", below));
    paths.push_back(fmt::format("/a/b/.snapshot/s/{}", below));
    paths.push_back(fmt::format("at:{}/{}", middle, below));
  }
  std::string too_deep = "/a/b";
  for (size_t depth = 2; depth <= kMaxPathDepth; ++depth) too_deep += "/x";
  paths.push_back(too_deep);
  paths.push_back("/a/b" + std::string(kMaxPathBytes - 4, '/') + "f");
  proto::Caller bob;
  bob.set_user("bob");
  for (const std::string& first : paths) {
    for (const std::string& second : paths) {
      ExpectAsSingly(half().names, &bob, {first, second});
      ExpectAsSingly(half().names, nullptr, {first, second});
    }
  }
}

}  // namespace
}  // namespace picket::test
