// Implicit directories (I572, I630).
#include "client/core/acl.h"
#include "tests/sim/s3/object_scene.h"

namespace picket::sim {
namespace {

class Prefixes : public ObjectScene {
 protected:
  void AddAcl(const std::string& path, std::string_view text) {
    Must(CallAcl(fs_.get(), path, proto::AclRequest::MODIFY, ParseAclText(text, true).value()));
  }
  Task<Status> WriteAndDelete(std::string key, size_t size, bool skip_trash) {
    for (int round = 0; round < 20; ++round) {
      co_await me().Sleep(std::chrono::milliseconds(me().Random() % 100));
      PICKET_CO_TRY(co_await bucket_.Put({key}, PatternBuffer(1, 0, size), {}));
      PICKET_CO_TRY(co_await bucket_.Delete(key, skip_trash));
    }
    co_return Status();
  }
};

TEST_F(Prefixes, ADirectoryIsAnObjectUntilItsKeyIsDeleted) {
  PutObject("a/b/f");
  EXPECT_EQ(CodeOf(Do(bucket_.Head("a/b/"))), Code::kNotFound);
  Must(bucket_.PutDirectory({"a/b/", Attribute("type", "folder"), IfAbsent()}));
  EXPECT_EQ(CodeOf(Do(bucket_.PutDirectory({"a/b/", {}, IfAbsent()}))), Code::kConflict);
  EXPECT_EQ(Must(bucket_.List({})).entries.at(0).status().object_attributes_size(), 1);
  DeleteKey("a/b/f");
  Must(bucket_.PutDirectory({"a/b/c/d/"}));
  EXPECT_EQ(Keys(), (Names{"a/b/", "a/b/c/d/"}));
  DeleteKey("a/b/");
  EXPECT_EQ(Keys(), Names{"a/b/c/d/"});
  DeleteKey("a/b/c/d/");
  EXPECT_FALSE(HasPath("a"));
  EXPECT_EQ(Must(fs_->Stat(kDirectory)).subdirectories(), 0U);
}

TEST_F(Prefixes, WhatAnotherInterfaceHasUsedStays) {
  const Names directories = {"entry", "mode", "quota", "snapshot"};
  for (const std::string& name : directories) PutObject(name + "/f");
  Must(fs_->WriteFile("/cold/entry/f", Buffer::Copy("x"), {.overwrite = true}));
  Must(fs_->SetMode("/cold/mode", 0700));
  Must(fs_->SetQuota("/cold/quota", {.max = 5}, {}));
  proto::SnapshotRequest snapshot;
  snapshot.set_action(proto::SnapshotRequest::CREATE);
  snapshot.set_path("/cold/snapshot");
  snapshot.set_name("s");
  Must(fs_->Snapshot(snapshot));
  for (const std::string& name : directories) {
    DeleteKey(name + "/f");
    EXPECT_TRUE(HasPath(name)) << name;
  }
  PutObject("inner/f");
  Bucket inner(fs_.get(), "/cold/inner");
  Must(inner.Delete("f", true));
  EXPECT_TRUE(HasPath("inner"));
}

TEST_F(Prefixes, ADirectoryWithSettingsOutlivesAllItsKeys) {
  const Names directories = {"mode",  "sticky",      "owner", "group",  "acl",     "default",
                             "xattr", "replication", "trash", "coding", "schedule"};
  for (const std::string& name : directories) PutObject(name + "/inner/f");
  Must(fs_->SetMode("/cold/mode", 0700));
  Must(fs_->SetMode("/cold/sticky", 01755));
  Must(fs_->SetOwner("/cold/owner", "ann", ""));
  Must(fs_->SetOwner("/cold/group", "", "team"));
  AddAcl("/cold/acl", "user:ann:---");
  AddAcl("/cold/default", "default:other::---");
  Must(fs_->SetXattr("/cold/xattr", "user.project", "x", std::nullopt, {}));
  Must(fs_->SetReplication("/cold/replication", 2, {}));
  proto::SetAttributesRequest retention;
  retention.set_path("/cold/trash");
  retention.set_trash_retention_ms(0);
  Must(fs_->SetAttributes(retention));
  SetPolicy(kRs21, "/cold/coding");
  proto::SnapshotRequest schedule;
  schedule.set_action(proto::SnapshotRequest::SCHEDULE);
  schedule.set_path("/cold/schedule");
  schedule.mutable_schedule()->set_every_ms(3'600'000);
  schedule.mutable_schedule()->set_keep(1);
  Must(fs_->Snapshot(schedule));
  for (const std::string& name : directories) {
    DeleteKey(name + "/");
    DeleteKey(name + "/inner/f");
    ASSERT_TRUE(HasPath(name)) << name;
    Must(bucket_.AbortUpload(name + "/f", UploadParts(name + "/f", {})));
    Must(BeginObject({name + "/f"})->Abandon());
    DeleteKey(name + "/");
    EXPECT_TRUE(HasPath(name)) << name;
  }
  EXPECT_EQ(Keys({.delimiter = "/"}), Names{});
}

TEST_F(Prefixes, InheritedPermissionsAreNotSettings) {
  Must(fs_->SetOwner(kDirectory, "", "team"));
  Must(fs_->SetMode(kDirectory, 02770));
  AddAcl(kDirectory, "user:ann:rwx,default:user:ann:rwx");
  Must(anns_.Put({"a/b/f"}, {}, {}));
  Must(anns_.PutDirectory({"a/c/", Attribute("type", "folder")}));
  Must(bucket_.AbortUpload("a/d/f", UploadParts("a/d/f", {})));
  DeleteKey("a/b/f");
  DeleteKey("a/c/");
  EXPECT_FALSE(HasPath("a"));
}

TEST_F(Prefixes, APendingFileKeepsItsDirectoryAlsoAfterARestart) {
  PutObject("a/b/old");
  const auto writer = BeginObject({"a/b/new"});
  Reboot(master());
  DeleteKey("a/b/old");
  Must(writer->Close());
  EXPECT_EQ(Keys(), Names{"a/b/new"});
}

TEST_F(Prefixes, ADeadWriterLeavesNothing) {
  AlterRequests<proto::CreateRequest>(proto::CREATE, [](auto& request, Message&) {
    request.mutable_limits()->set_soft_ms(10'000);
    request.mutable_limits()->set_hard_ms(20'000);
  });
  BeginObject({"a/b/f"}).reset();
  world_.RunFor(1min);
  EXPECT_FALSE(HasPath("a"));
}

TEST_F(Prefixes, PruningLosesNoWriteAndKeepsQuotasAndSnapshotsExact) {
  Must(fs_->SetQuota(kDirectory, {.max = 1000}, {}));
  PutObject("a/b/kept");
  ChangeSnapshot(proto::SnapshotRequest::CREATE);
  DeleteKey("a/b/kept");
  const auto writers = {Spawn(WriteAndDelete("a/b/1", 0, true)), Spawn(WriteAndDelete("a/b/2", 9, true)),
                        Spawn(WriteAndDelete("a/b/c/3", 0, false)), Spawn(WriteAndDelete("a/4", 9, false))};
  for (const auto& writer : writers) EXPECT_EQ(CodeOf(Await(writer)), Code::kOk);
  EXPECT_FALSE(HasPath("a"));
  ExpectFile(10, "/cold/.snapshot/s/a/b/kept");
  ChangeSnapshot(proto::SnapshotRequest::REMOVE);
  EXPECT_TRUE(Eventually([&] { return Usage().names() == 1 && Usage().bytes() == 0; }, 2min));
  EXPECT_EQ(Usage().in_trash().names(), 40U);
}

}  // namespace
}  // namespace picket::sim
