// A directory's defaults and coding policy, read with one request and changed with one.
#include <algorithm>
#include <string>
#include <utility>

#include "client/core/coding_calls.h"
#include "proto/links.pb.h"
#include "tests/sim/coding/conversion_scene.h"

namespace picket::sim {
namespace {

class DirectoryPolicies : public ConversionScene {
 protected:
  static proto::SetAttributesRequest Replicated(uint32_t replication) {
    proto::SetAttributesRequest change;
    change.set_replication(replication);
    return change;
  }
  static proto::SetAttributesRequest Trashed(uint64_t retention_ms) {
    proto::SetAttributesRequest change;
    change.set_trash_retention_ms(retention_ms);
    return change;
  }
  Result<proto::FileStatus> SetDefaults(const std::string& path, proto::SetAttributesRequest change) {
    change.set_path(path);
    return Do(fs_->SetAttributes(std::move(change)));
  }
  // "VALUE SOURCE" of the replication factor, chunk size and trash retention, and the source of the coding policy.
  std::string Applied(const std::string& path) {
    const auto response = Do(GetCodingPolicy(fs_.get(), path));
    if (!response) return response.error().ToString();
    std::string text;
    for (const std::string name : {"replication", "chunk_size", "trash_retention_ms"}) {
      const auto one = std::ranges::find(response->defaults(), name, &proto::InheritedDefault::name);
      text += one == response->defaults().end() ? "-, " : std::to_string(one->value()) + " " + one->source() + ", ";
    }
    return text + (response->has_policy() ? response->directory() : "-");
  }
  void MakeTree() {
    ASSERT_TRUE(Do(fs_->Mkdir("/cold/a/b", true, 0755)));
    ASSERT_TRUE(SetDefaults("/", Trashed(0)));
    ASSERT_TRUE(Do(SetCodingPolicy(fs_.get(), kDirectory, PolicyOf(kRs21), Replicated(4))));
    ASSERT_TRUE(SetDefaults("/cold/a", Replicated(2)));
  }
  void ExpectRefusalsToChangeNothing() {
    proto::CodingPolicy too_late = PolicyOf(kRs32);
    too_late.set_after_ms(UINT64_MAX);
    proto::SetAttributesRequest both = Trashed(5);
    both.set_replication(1);
    EXPECT_EQ(CodeOf(Do(SetCodingPolicy(fs_.get(), "/cold/a", too_late, both))), Code::kInvalidArgument);
    EXPECT_EQ(CodeOf(Do(SetCodingPolicy(fs_.get(), "/cold/a", PolicyOf(kRs32), Replicated(99)))),
              Code::kInvalidArgument);
    EXPECT_EQ(Applied("/cold/a/b"), "2 /cold/a, -, 0 /, /cold");
  }
};

TEST_F(DirectoryPolicies, OneRequestGivesEachValueWithItsSource) {
  EXPECT_EQ(Applied("/"), "-, -, -, -");
  MakeTree();
  PutFile(10, "/cold/a/f");
  Capture(proto::STAT);
  EXPECT_EQ(Applied("/cold/a/b"), "2 /cold/a, -, 0 /, /cold");
  EXPECT_EQ(Applied("/cold/a/f"), "3 /cold/a/f, 4194304 /cold/a/f, 0 /, /cold");
  EXPECT_TRUE(TakeCaptured(proto::STAT).empty());
}

TEST_F(DirectoryPolicies, ASnapshotKeepsItsValues) {
  MakeTree();
  ChangeSnapshot(proto::SnapshotRequest::CREATE);
  ASSERT_TRUE(SetDefaults("/cold/a", Replicated(1)));
  EXPECT_EQ(Applied("/cold/.snapshot/s/a/b"), "2 /cold/.snapshot/s/a, -, 0 /, /cold");
  EXPECT_EQ(Applied("/cold/.snapshot/s"), "4 /cold/.snapshot/s, -, 0 /, /cold");
}

TEST_F(DirectoryPolicies, AHardLinkHasTheCodingOfItsFirstNameAndTheTrashOfItsOwn) {
  MakeTree();
  PutFile(10);
  ASSERT_TRUE(Do(fs_->Mkdir("/other", false, 0755)));
  ASSERT_TRUE(Do(SetCodingPolicy(fs_.get(), "/other", PolicyOf(kNoCode), Trashed(7))));
  proto::LinkRequest link;
  link.set_existing(kFile);
  link.set_path("/other/f");
  ASSERT_TRUE(Do(fs_->Change<proto::NewNameResponse>(proto::LINK, link)));
  EXPECT_EQ(Applied("/other/f"), "3 /other/f, 4194304 /other/f, 7 /other, ");
}

TEST_F(DirectoryPolicies, BothChangeOrNeither) {
  MakeTree();
  Capture(proto::SET_ATTRIBUTES);
  ExpectRefusalsToChangeNothing();
  FileSystem stranger = fs_->As({.user = "otto", .group = "staff", .groups = {"staff"}});
  EXPECT_EQ(CodeOf(Do(SetCodingPolicy(&stranger, kDirectory, std::nullopt, Replicated(1)))), Code::kPermissionDenied);

  LoseAnswers(proto::CODING, "");
  ASSERT_TRUE(Do(SetCodingPolicy(fs_.get(), kDirectory, std::nullopt, Trashed(9))));
  Reboot(master(), Node::Death::kPower);
  EXPECT_EQ(Applied(kDirectory), "4 /cold, -, 9 /cold, -");
  EXPECT_TRUE(TakeCaptured(proto::SET_ATTRIBUTES).empty());
}

}  // namespace
}  // namespace picket::sim
