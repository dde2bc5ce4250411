// ACLs and the group of new files (I250 to I252).
#include "client/core/acl.h"

#include <fmt/format.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class Acls : public Scene {
 protected:
  using Request = proto::AclRequest;

  Acls() : ann_(fs_->As({"ann", "anns", {}})) {
    EXPECT_TRUE(Do(fs_->SetMode("/", 0777)));
    EXPECT_TRUE(Do(ann_.Mkdir("/d", false, 0755)));
  }

  Code Change(const std::string& path, const std::string& entries, Request::Action action = Request::MODIFY) {
    const auto acl = entries.empty() ? proto::Acl() : ParseAclText(entries, action != Request::REMOVE_ENTRIES).value();
    return CodeOf(Do(CallAcl(&ann_, path, action, acl)));
  }
  static std::string Text(const proto::Acl& acl) {
    std::string text;
    for (const proto::AclEntry& entry : acl.entries()) text += AclEntryText(entry) + ",";
    return text;
  }
  void ExpectAcl(const std::string& path, const std::string& entries) {
    EXPECT_EQ(Text(Do(CallAcl(&ann_, path, Request::GET)).value().acl()), Text(ParseAclText(entries, true).value()))
        << path;
  }
  proto::FileStatus Make(FileSystem& who, const std::string& path, const CreateFileOptions& options = {}) {
    return Do(who.WriteFile(path, Buffer::Copy("x"), options)).value();
  }
  bool May(const std::string& user, std::vector<std::string> groups, uint32_t rights, const std::string& path = "/d") {
    FileSystem who = fs_->As({user, "", std::move(groups)});
    return Do(who.Access(path, rights)).has_value();
  }

  FileSystem ann_;
};

TEST_F(Acls, TheFirstMatchingClassDecides) {
  ASSERT_EQ(Change("/d", "u::x,u:ann:rwx,u:bob:wx,g::-,g:readers:r,g:writers:w,m::rw,o::rwx", Request::SET), Code::kOk);
  EXPECT_TRUE(May("ann", {}, 1));
  EXPECT_FALSE(May("ann", {}, 4));
  EXPECT_TRUE(May("bob", {}, 2));
  EXPECT_FALSE(May("bob", {}, 1));
  EXPECT_FALSE(May("bob", {"readers"}, 4));
  EXPECT_FALSE(May("carl", {"anns"}, 4));
  for (const uint32_t rights : {2, 4, 6}) EXPECT_EQ(May("dora", {"anns", "readers", "writers"}, rights), rights != 6);
  EXPECT_TRUE(May("eve", {}, 7));
  ASSERT_TRUE(Do(ann_.SetMode("/d", 0707)));
  EXPECT_FALSE(May("bob", {}, 2));
}

TEST_F(Acls, ChangesFollowHdfs) {
  const struct {
    Request::Action action;
    const char* entries;
    const char* result;
  } steps[] = {
      {Request::MODIFY, "u:bob:w", "u::rwx,u:bob:w,g::rx,m::rwx,o::rx"},
      {Request::MODIFY, "m::r", "u::rwx,u:bob:w,g::rx,m::r,o::rx"},
      {Request::REMOVE_ENTRIES, "u:absent", "u::rwx,u:bob:w,g::rx,m::r,o::rx"},
      {Request::SET, "d:g:x:w", "u::rwx,u:bob:w,g::rx,m::r,o::rx,d:u::rwx,d:g::rx,d:g:x:w,d:m::rwx,d:o::rx"},
      {Request::REMOVE_ENTRIES, "u:bob,d:g:x,d:m", "u::rwx,g::rx,m::rx,o::rx,d:u::rwx,d:g::rx,d:o::rx"},
      {Request::SET, "o::-,g:x:w,g::r,u::rwx", "u::rwx,g::r,g:x:w,m::rw,o::-,d:u::rwx,d:g::rx,d:o::rx"},
      {Request::REMOVE_DEFAULT, "", "u::rwx,g::r,g:x:w,m::rw,o::-"},
      {Request::REMOVE_ALL, "", "u::rwx,g::r,o::-"},
  };
  for (const auto& step : steps) {
    ASSERT_EQ(Change("/d", step.entries, step.action), Code::kOk) << step.entries;
    ExpectAcl("/d", step.result);
    EXPECT_EQ(Do(ann_.Stat("/d"))->extended_acl(), step.action != Request::REMOVE_ALL);
  }
}

TEST_F(Acls, InvalidEntriesAreRefused) {
  Make(ann_, "/f");
  for (const char* entries : {"u:bob:r,u:bob:w", "m:bob:r", "o:bob:r", "d:u:bob:r", "u:\xff:r"}) {
    EXPECT_EQ(Change("/f", entries), Code::kInvalidArgument) << entries;
  }
  EXPECT_EQ(Change("/f", "u:" + std::string(256, 'x') + ":r"), Code::kInvalidArgument);
  EXPECT_EQ(Change("/f", "u::r,g::r", Request::SET), Code::kInvalidArgument);
  ExpectAcl("/f", "u::rw,g::r,o::r");
  for (int i = 0; i < 28; ++i) ASSERT_EQ(Change("/d", fmt::format("u:{0}:r,d:u:{0}:r", i)), Code::kOk);
  for (const char* entry : {"u:more:r", "d:u:more:r"}) EXPECT_EQ(Change("/d", entry), Code::kInvalidArgument);
  for (const char* entry : {"m", "d:m", "u"})
    EXPECT_EQ(Change("/d", entry, Request::REMOVE_ENTRIES), Code::kInvalidArgument);
}

TEST_F(Acls, TheModeBeforeTheUmaskLimitsWhatIsInherited) {
  const std::string defaults = "d:u::rwx,d:u:bob:rwx,d:g::-,d:m::rwx,d:o::rx";
  ASSERT_EQ(Change("/d", defaults), Code::kOk);
  EXPECT_EQ(Make(ann_, "/outside", {.mode = 0600, .umasked_bits = 0066}).mode(), 0600U);
  Make(ann_, "/d/private", {.mode = 0600});
  ExpectAcl("/d/private", "u::rw,u:bob:rwx,g::-,m::-,o::-");
  Make(ann_, "/d/a/b/f", {.parents = true, .mode = 0600, .umasked_bits = 0066});
  ExpectAcl("/d/a/b", "u::rwx,u:bob:rwx,g::-,m::rwx,o::rx," + defaults);
  ExpectAcl("/d/a/b/f", "u::rw,u:bob:rwx,g::-,m::rw,o::r");
}

TEST_F(Acls, TheGroupComesFromTheDirectoryOnlyByTheRuleOrSetgid) {
  FileSystem hadoop = fs_->As({.user = "ann", .group = "anns", .groups = {}, .from_hadoop = true});
  ASSERT_TRUE(Do(fs_->SetOwner("/d", "", "history")));
  EXPECT_EQ(Make(hadoop, "/d/a/f", {.parents = true}).group(), "history");
  EXPECT_EQ(Make(ann_, "/d/native").group(), "anns");
  ASSERT_TRUE(Do(CallNewFileGroup(&*fs_, false)));
  EXPECT_EQ(Make(hadoop, "/d/old-rule").group(), "anns");
  ASSERT_TRUE(Do(fs_->SetMode("/d", 02755)));
  const auto program = Make(ann_, "/d/b/c/program", {.parents = true, .mode = 02755});
  EXPECT_EQ(program.group(), "history");
  EXPECT_EQ(program.mode(), 0755U);
}

TEST_F(Acls, ParentsFromHadoopTakeNeitherAMaskNorTheRightsOfAStickyDirectory) {
  FileSystem hadoop = fs_->As({.user = "ann", .group = "anns", .groups = {}, .from_hadoop = true});
  const auto parent_below = [&](uint32_t mode) {
    const std::string parent = fmt::format("/d/{:o}", mode);
    EXPECT_TRUE(Do(ann_.SetMode("/d", mode)));
    Make(hadoop, parent + "/f", {.parents = true});
    return Do(ann_.Stat(parent))->mode();
  };
  EXPECT_EQ(parent_below(0775), 0775U);
  EXPECT_EQ(parent_below(01777), 0755U);
  ASSERT_EQ(Change("/d", "u:bob:rwx,g::-"), Code::kOk);
  EXPECT_EQ(parent_below(0770), 0700U);
}

TEST_F(Acls, AnOverwriteKeepsTheAclWithTheMode) {
  for (const char* path : {"/d/plain", "/d/shared"}) Make(ann_, path, {.mode = 0640});
  ASSERT_EQ(Change("/d/shared", "u:bob:rw"), Code::kOk);
  ASSERT_EQ(Change("/d", "d:u:eve:rwx"), Code::kOk);
  for (const char* path : {"/d/plain", "/d/shared"})
    Make(ann_, path, {.overwrite = true, .mode = 0666, .keep_attributes = true});
  ExpectAcl("/d/plain", "u::rw,g::r,o::-");
  ExpectAcl("/d/shared", "u::rw,u:bob:rw,g::r,m::rw,o::-");
}

TEST_F(Acls, ARestoredParentGivesNobodyMore) {
  const std::string shared = "u::rwx,u:bob:rwx,u:eve:-,g::rx,m::rwx,o::rx";
  ASSERT_EQ(Change("/d", shared), Code::kOk);
  ASSERT_TRUE(Do(CallAcl(&*fs_, "/", Request::MODIFY, *ParseAclText("d:u:carl:rwx", true))));
  Make(ann_, "/d/f");
  for (const bool revoked : {false, true}) {
    const std::string trashed = Do(ann_.Remove("/d/f", false, false)).value();
    if (revoked) ASSERT_EQ(Change("/d", "u:bob:r,m::rwx"), Code::kOk);
    ASSERT_TRUE(Do(ann_.Remove("/d", true, false)));
    ASSERT_TRUE(Do(ann_.Rename(trashed, "/d/f", RenameOptions{.restore_parents = true})));
    ExpectAcl("/d", revoked ? "u::rwx,g::-,o::-" : shared);
  }
  ExpectAcl("/.Trash/ann", "u::rwx,g::-,o::-");
}

TEST_F(Acls, ASnapshotKeepsTheAclOfItsTime) {
  Make(ann_, "/d/f", {.mode = 0600});
  ASSERT_EQ(Change("/d/f", "u:bob:r"), Code::kOk);
  proto::SnapshotRequest snapshot;
  snapshot.set_action(proto::SnapshotRequest::CREATE);
  snapshot.set_path("/d");
  snapshot.set_name("s");
  ASSERT_TRUE(Do(ann_.Snapshot(snapshot)));
  ASSERT_EQ(Change("/d/f", "u:bob:-,u:eve:r"), Code::kOk);
  EXPECT_TRUE(May("bob", {}, 4, "/d/.snapshot/s/f"));
  EXPECT_FALSE(May("eve", {}, 4, "/d/.snapshot/s/f"));
  EXPECT_EQ(Change("/d/.snapshot/s/f", "u:eve:r"), Code::kPermissionDenied);
}

}  // namespace
}  // namespace picket::sim
