// What directories say for the files below them.
#include "master/writing/files/directory_defaults.h"

#include "tests/unit/master/metadata_half.h"

namespace picket::test {
namespace {

constexpr uint64_t kHourMs = 3600 * 1000;

class DirectoryDefaultsTest : public MetadataTest {
 protected:
  template <class Change>
  Code Set(const std::string& path, Change change) {
    proto::SetAttributesRequest r;
    Identify(r.mutable_mutation());
    r.set_path(path);
    change(r);
    return CodeOf(Call<proto::SetAttributesResponse>(proto::SET_ATTRIBUTES, r));
  }
};

TEST_F(DirectoryDefaultsTest, TheNearestThatSaysItCounts) {
  EXPECT_TRUE(Mkdir("/a/b/c"));
  ASSERT_EQ(Set("/a", [](auto& r) {
              r.set_replication(2);
              r.set_chunk_size(1 << 20);
            }),
            Code::kOk);
  ASSERT_EQ(Set("/a/b", [](auto& r) { r.set_replication(5); }), Code::kOk);
  Put("/f");
  Put("/a/f");
  Put("/a/b/c/f");
  EXPECT_EQ(Stat("/f")->replication(), 3u);
  EXPECT_EQ(Stat("/f")->chunk_size(), uint64_t{64} << 20);
  EXPECT_EQ(Stat("/a/f")->replication(), 2u);
  EXPECT_EQ(Stat("/a/b/c/f")->replication(), 5u);
  EXPECT_EQ(Stat("/a/b/c/f")->chunk_size(), uint64_t{1} << 20);
  EXPECT_EQ(Stat("/a/b/c")->replication(), 0u) << "it does not say";

  auto asked = CreateRequestFor("/a/b/asked");
  asked.set_replication(1);
  EXPECT_EQ(Call<proto::CreateResponse>(proto::CREATE, asked)->status().replication(), 1u) << "who asks, gets";
  auto deep = CreateRequestFor("/a/b/new/directories/f");
  deep.set_parents(true);
  EXPECT_EQ(Call<proto::CreateResponse>(proto::CREATE, deep)->status().replication(), 5u);
  auto opened = OpenRequestFor("/a/b/opened");
  opened.set_create(true);
  EXPECT_EQ(Open(opened)->status().replication(), 5u);

  ASSERT_EQ(Set("/a/b", [](auto& r) { r.set_replication(0); }), Code::kOk);
  Put("/a/b/g");
  EXPECT_EQ(Stat("/a/b/g")->replication(), 2u);
  EXPECT_EQ(Stat("/a/b/c/f")->replication(), 5u) << "what is there stays";
}

TEST_F(DirectoryDefaultsTest, Refusals) {
  EXPECT_TRUE(Mkdir("/d"));
  Put("/f");
  EXPECT_EQ(Set("/d", [](auto& r) { r.set_replication(17); }), Code::kInvalidArgument);
  EXPECT_EQ(Set("/d", [](auto& r) { r.set_chunk_size(12345); }), Code::kInvalidArgument);
  EXPECT_EQ(Set("/f", [](auto& r) { r.set_chunk_size(1 << 20); }), Code::kInvalidArgument);
  EXPECT_EQ(Set("/f", [](auto& r) { r.set_trash_retention_ms(1); }), Code::kInvalidArgument);
  EXPECT_EQ(Set("/d", [](auto& r) { r.set_trash_retention_ms(UINT64_MAX); }), Code::kInvalidArgument);
}

TEST_F(DirectoryDefaultsTest, TheTrashKeepsThingsAsLongAsTheirDirectorySaid) {
  EXPECT_TRUE(Mkdir("/short/d"));
  EXPECT_TRUE(Mkdir("/long"));
  ASSERT_EQ(Set("/short", [](auto& r) { r.set_trash_retention_ms(kHourMs); }), Code::kOk);
  ASSERT_EQ(Set("/long", [](auto& r) { r.set_trash_retention_ms(24 * 10 * kHourMs); }), Code::kOk);
  Put("/short/d/f");
  Put("/long/f");
  Put("/f");
  auto brief = Delete("/short/d/f");
  auto lasting = Delete("/long/f");
  auto usual = Delete("/f");
  ASSERT_TRUE(brief && lasting && usual);
  const auto status = Stat(brief->trash_path());
  EXPECT_EQ(status->trashed_from(), "/short/d/f");
  EXPECT_EQ(status->trash_expires_ns() - status->trashed_at_ns(), Nanos(1h).count());
  EXPECT_EQ(Stat(usual->trash_path())->trash_expires_ns() - Stat(usual->trash_path())->trashed_at_ns(),
            Nanos(72h).count());
  world.RunFor(1h + 2min);
  EXPECT_FALSE(Exists(brief->trash_path()));
  EXPECT_TRUE(Exists(usual->trash_path()));
  Restart();
  world.RunFor(73h);
  EXPECT_FALSE(Exists(usual->trash_path()));
  EXPECT_TRUE(Exists(lasting->trash_path()));
  ASSERT_TRUE(Rename(lasting->trash_path(), "/long/f"));
  EXPECT_EQ(Stat("/long/f")->trashed_from(), "");
  world.RunFor(24h * 11);
  EXPECT_TRUE(Exists("/long/f")) << "what was brought back does not expire";
}

}  // namespace
}  // namespace picket::test
