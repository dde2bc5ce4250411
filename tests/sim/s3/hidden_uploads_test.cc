// Another user's unfinished upload does not disturb the owner of a tree (I632).
#include <fmt/format.h>

#include "common/base/object_names.h"
#include "proto/watch.pb.h"
#include "tests/sim/s3/object_scene.h"

namespace picket::sim {
namespace {

class HiddenUploads : public ObjectScene {
 protected:
  HiddenUploads() {
    Must(fs_->SetMode(kDirectory, 0777));  // as its owner, Ann would get rights to all that S3 creates
    Must(fs_->SetQuota(kDirectory, {.max = 1000}, {}));
    Must(ann_.Mkdir("/cold/d", false, 0755));
  }
  // As Ann sees them, one to a page.
  Names NamesIn(const std::string& path) {
    Names names;
    for (bool more = true; more && names.size() < 10;) {
      const auto page = Must(ann_.List(path, names.empty() ? "" : names.back(), 1));
      for (const proto::FileStatus& entry : page.entries()) names.push_back(entry.name());
      more = page.more() && !page.entries().empty();
      EXPECT_EQ(more, page.more());
    }
    return names;
  }
};

TEST_F(HiddenUploads, AreNotListedOrMeasured) {
  const Names names = {".a", UploadDirectoryName(std::string(32, 'f')), "z"};
  for (const std::string& name : names) Must(ann_.Mkdir("/cold/d/" + name, false, 0755));
  const std::string id = UploadParts("d/big", {10});
  for (int i = 0; i < 300; ++i) UploadParts("d/big", {});
  ChangeSnapshot(proto::SnapshotRequest::CREATE);
  for (const char* path : {"/cold/d", "/cold/.snapshot/s/d"}) {
    ASSERT_EQ(NamesIn(path), names);
    EXPECT_EQ(Must(ann_.Summary(path)).directories(), 4U);
  }
  EXPECT_EQ(Must(ann_.Summary("/cold/d", /*as_charged=*/true)).bytes(), 10U);
  EXPECT_EQ(CodeOf(Do(ann_.List("/cold/d/" + UploadDirectoryName(id), "", 0))), Code::kPermissionDenied);
  EXPECT_TRUE(Complete("d/big", id));
}

TEST_F(HiddenUploads, AreNotInDifferencesOrEvents) {
  const std::string id = UploadParts("d/big", {10});
  ChangeSnapshot(proto::SnapshotRequest::CREATE);
  const std::string cursor = Must(fs_->Watch({kDirectory, true})).cursor();
  Must(PutPart("d/big", id, 2, Buffer::Copy("x")));
  UploadParts("d/other", {10});
  proto::SnapshotRequest diff;
  diff.set_action(proto::SnapshotRequest::DIFF);
  diff.set_path(kDirectory);
  diff.set_name("s");
  EXPECT_EQ(Must(ann_.Snapshot(diff)).changes_size(), 0);
  EXPECT_EQ(Must(fs_->Watch({kDirectory, true, cursor})).events_size(), 0);
}

TEST_F(HiddenUploads, EndWithTheirDirectory) {
  for (const char* key : {"d/big", "d/new/prefix/big", "empty/big", "replaced/big"}) UploadParts(key, {10});
  Must(ann_.Remove("/cold/d", /*recursive=*/true, /*skip_trash=*/true));
  Must(ann_.Remove("/cold/empty", /*recursive=*/false, /*skip_trash=*/true));
  Must(ann_.Mkdir("/cold/d", false, 0755));
  Must(ann_.Rename("/cold/d", "/cold/replaced", {.overwrite = true, .replace_empty_directory = true}));
  EXPECT_TRUE(Must(bucket_.ListUploads({})).entries.empty());
  EXPECT_TRUE(Eventually([&] { return Usage().names() == 2 && Usage().bytes() == 0 && Replicas() == 0; }, 30min));
}

TEST_F(HiddenUploads, FreeTheirSpaceSoonAfterAMove) {
  UploadParts("d/big", {10});
  Must(ann_.Rename("/cold/d", "/cold/moved", false));
  EXPECT_TRUE(Eventually([&] { return Usage().bytes() == 0; }, 15min));
}

TEST_F(HiddenUploads, ExemptNothingElseFromPermissions) {
  const auto remove = [&] { return CodeOf(Do(ann_.Remove("/cold/d", true, true))); };
  PutObject("d/a/b/f");
  EXPECT_EQ(remove(), Code::kPermissionDenied);
  const std::string own = UploadDirectoryName(fmt::format("{:016x}{:016x}", Must(fs_->Stat("/cold/d/a")).inode(), 0));
  ASSERT_EQ(CodeOf(Do(ann_.Rename("/cold/d/a", "/cold/d/" + own, false))), Code::kInvalidArgument);
  DeleteKey("d/a/b/f");
  const std::string upload = UploadDirectoryName(UploadParts("d/big", {}));
  EXPECT_EQ(NamesIn("/cold/d"), Names{});
  Must(fs_->Mkdir("/cold/d/" + upload + "/tree", false, 0700));
  EXPECT_EQ(NamesIn("/cold/d"), Names{upload});
  EXPECT_EQ(remove(), Code::kPermissionDenied);
}

}  // namespace
}  // namespace picket::sim
