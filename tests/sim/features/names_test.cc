// What the master holds every change of names, attributes and limits to, in a whole cluster: conditions, quotas,
// concatenation, and what snapshots still need.
#include <gmock/gmock.h>

#include "client/core/update.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class NameScene : public Scene {
 protected:
  // A closed file of that many bytes.
  void Put(const std::string& path, size_t size) {
    Create({}, path);
    Write(0, size);
    ASSERT_TRUE(Close());
  }
  proto::FileStatus Stat(const std::string& path) {
    auto status = Do(fs_->Stat(path));
    EXPECT_TRUE(status) << status.error().ToString();
    return status.value_or(proto::FileStatus());
  }
  Code Limit(const std::string& path, std::optional<uint64_t> names, std::optional<uint64_t> bytes) {
    proto::QuotaRequest request;
    request.set_action(proto::QuotaRequest::SET);
    request.set_path(path);
    if (names) request.set_max_names(*names);
    if (bytes) request.set_max_bytes(*bytes);
    return CodeOf(Do(fs_->Quota(request)));
  }
  proto::QuotaInfo Use(const std::string& path) {
    proto::QuotaRequest request;
    request.set_path(path);
    auto listed = Do(fs_->Quota(request));
    EXPECT_TRUE(listed && listed->quotas_size() == 1);
    return listed && listed->quotas_size() == 1 ? listed->quotas(0) : proto::QuotaInfo();
  }
  Code Snapshot(proto::SnapshotRequest::Action action, const std::string& path, const std::string& name) {
    proto::SnapshotRequest request;
    request.set_action(action);
    request.set_path(path);
    request.set_name(name);
    return CodeOf(Do(fs_->Snapshot(request)));
  }
};

TEST_F(NameScene, ChangesUnderConditions) {
  Put("/f", 1000);
  const proto::FileStatus status = Stat("/f");
  proto::Conditions absent;
  absent.set_if_absent(true);
  EXPECT_EQ(CodeOf(Do(fs_->Create("/f", {.overwrite = true, .session = {.conditions = absent}}))), Code::kConflict);
  proto::Conditions object;
  object.set_if_revision(status.create_revision() + 1);
  EXPECT_EQ(CodeOf(Do(fs_->SetMode("/f", 0600, object))), Code::kConflict);
  proto::Conditions version;
  version.set_if_version(status.mod_revision() - 1);
  EXPECT_EQ(CodeOf(Do(fs_->SetMode("/f", 0600, version))), Code::kConflict);

  Append();
  WriteAndFlush(1000, 500);
  version.set_if_version(Stat("/f").mod_revision());
  EXPECT_EQ(CodeOf(Do(fs_->SetMode("/f", 0600, version))), Code::kConflict) << "it is being written";
  ASSERT_TRUE(Close());
  EXPECT_EQ(Stat("/f").mode(), 0644u);

  version.set_if_version(Stat("/f").mod_revision());
  auto swap = Do(fs_->Create("/f", {.overwrite = true, .chunk_size = 1 << 20, .session = {.conditions = version}}));
  ASSERT_TRUE(swap) << swap.error().ToString();
  ASSERT_TRUE(Do((*swap)->Write(Buffer::Copy("new"))));
  ASSERT_TRUE(Do(fs_->SetMode("/f", 0600)));
  EXPECT_EQ(CodeOf(Do((*swap)->Close())), Code::kConflict);
  ExpectFile(1500);
}

// Two read, and both write what they made of it.
TEST_F(NameScene, NoUpdateIsLost) {
  Updater one(fs_.get(), "/f", {});
  Updater other(fs_.get(), "/f", {});
  auto nothing = Do(one.Read());
  ASSERT_TRUE(nothing) << nothing.error().ToString();
  ASSERT_TRUE(Do(one.Replace(*nothing, "1")));
  auto read = Do(one.Read());
  auto also_read = Do(other.Read());
  ASSERT_TRUE(read && also_read);
  auto replaced = Do(one.Replace(*read, "12"));
  ASSERT_TRUE(replaced && *replaced);
  auto late = Do(other.Replace(*also_read, "13"));
  ASSERT_TRUE(late) << late.error().ToString();
  EXPECT_FALSE(*late) << "read it again";
  EXPECT_EQ(Do(one.Read())->bytes, "12");
}

TEST_F(NameScene, Quotas) {
  ASSERT_TRUE(Do(fs_->Mkdir("/q", false, 0755)));
  Put("/q/f", 1000);
  ASSERT_EQ(Limit("/q", 3, std::nullopt), Code::kOk);
  EXPECT_EQ(Use("/q").names(), 2u) << "itself included";
  EXPECT_EQ(Use("/q").bytes(), 3000u);
  Put("/q/g", 1000);
  EXPECT_EQ(Use("/q").names(), 3u);
  EXPECT_EQ(CodeOf(Do(fs_->Mkdir("/q/d", false, 0755))), Code::kQuotaExceeded);
  ASSERT_TRUE(Do(fs_->Remove("/q/g", false, false)));
  EXPECT_EQ(Use("/q").names(), 2u);
  EXPECT_EQ(Use("/q").in_trash().names(), 1u);

  ASSERT_EQ(Limit("/q", 100, 3000), Code::kOk);
  proto::SetAttributesRequest goal;
  goal.set_path("/q/f");
  goal.set_replication(5);
  EXPECT_EQ(CodeOf(Do(fs_->SetAttributes(goal))), Code::kQuotaExceeded);
  EXPECT_EQ(CodeOf(Do(fs_->OpenForAppend("/q/f", {}))), Code::kQuotaExceeded) << "nothing is left to grow by";
}

TEST_F(NameScene, Attributes) {
  ASSERT_TRUE(Do(fs_->Mkdir("/d", false, 0755)));
  proto::XattrRequest request;
  request.set_action(proto::XattrRequest::SET);
  request.set_path("/d");
  request.mutable_xattr()->set_value("1");
  for (int i = 0; i < 32; ++i) {
    request.mutable_xattr()->set_name("user." + std::to_string(i));
    ASSERT_TRUE(Do(fs_->Xattr(request))) << i;
  }
  request.mutable_xattr()->set_name("user.more");
  EXPECT_EQ(CodeOf(Do(fs_->Xattr(request))), Code::kInvalidArgument);
}

TEST_F(NameScene, Concatenation) {
  constexpr size_t kChunk = 1 << 20;
  Put("/full", kChunk);
  Put("/part", 1000);
  Put("/more", 1000);
  EXPECT_EQ(CodeOf(Do(fs_->Concat("/part", {"/more"}, {}))), Code::kInvalidArgument) << "a hole in the middle";
  Append({}, "/more");
  EXPECT_EQ(CodeOf(Do(fs_->Concat("/full", {"/more"}, {}))), Code::kLeaseConflict);
  ASSERT_TRUE(Close());
  ASSERT_EQ(Snapshot(proto::SnapshotRequest::CREATE, "/part", "s"), Code::kOk);
  EXPECT_EQ(CodeOf(Do(fs_->Concat("/full", {"/part"}, {}))), Code::kConflict) << "its chunks are a snapshot's too";
  EXPECT_EQ(CodeOf(Do(fs_->Concat("/full", {"/more"}, {}))), Code::kOk);
  EXPECT_EQ(Stat("/full").length(), kChunk + 1000);
}

// What two snapshots show stays until both are gone, and so does the directory that they are of.
TEST_F(NameScene, WhatSnapshotsStillNeed) {
  ASSERT_TRUE(Do(fs_->Mkdir("/d", false, 0755)));
  Put("/d/f", 1000);
  for (const char* name : {"one", "two"}) ASSERT_EQ(Snapshot(proto::SnapshotRequest::CREATE, "/d", name), Code::kOk);
  EXPECT_EQ(CodeOf(Do(fs_->Remove("/d", true, true))), Code::kConflict);
  ASSERT_TRUE(Do(fs_->Remove("/d/f", false, true)));
  ASSERT_EQ(Snapshot(proto::SnapshotRequest::REMOVE, "/d", "one"), Code::kOk);
  world_.RunFor(3min);
  ExpectFile(1000, "/d/.snapshot/two/f");
}

}  // namespace
}  // namespace picket::sim
