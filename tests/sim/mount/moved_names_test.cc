// No cached name directs an open or a change, and the cache still saves requests (I483, I610 to I613).
#include <fmt/format.h>

#include "client/core/bucket.h"
#include "common/base/inode_path.h"
#include "tests/sim/mount/mount_scene.h"

namespace picket::sim {
namespace {

using mount::Intent;
using mount::NodeId;

class MountMovedNames : public MountScene {
 protected:
  static constexpr std::array kCounted{proto::STAT, proto::LIST, proto::WATCH, proto::GET_FILE};

  MountMovedNames() {
    MakeTree("old");
    MountB();
    for (const auto method : kCounted) Capture(method);
  }
  void MountB() {
    Mount(b_, {.process_of = [](uint32_t pid) { return pid; },
               .working_directory_of = [this](uint32_t) { return working_directory_; },
               .intent_of = [this](uint32_t) { return call_; }});
    world_.RunFor(2s);
  }
  void MakeTree(const std::string& content) {
    for (const char* path : {"/m/a", "/m/a/b", "/m/a/b/c"}) EXPECT_TRUE(Do(fs_->Mkdir(path, true, 0777)));
    EXPECT_TRUE(Do(fs_->WriteFile("/m/a/b/c/f", Buffer::Copy(content), {})));
  }
  void Replace(const std::string& path, const std::string& content = "new") {
    EXPECT_TRUE(Do(fs_->Rename("/m/" + path, fmt::format("/m/moved{}", ++moves_), false)));
    MakeTree(content);
  }

  // Begins a system call.
  mount::Caller Call(Intent intent) {
    call_ = {intent, call_.id + 1};
    return thread_;
  }
  NodeId Walk(Intent intent, const std::string& path) { return Must(b_, b_->Resolve(Call(intent), path)); }
  std::string Read() { return Must(b_, b_->ReadFile(Call(Intent::kRead), "a/b/c/f")); }
  Result<mount::HandleId> OpenDirectory(const std::string& path) {
    return On(b_, b_.mount().OpenDirectory(thread_, Walk(Intent::kList, path)));
  }
  void List(std::initializer_list<const char*> paths) {
    for (const char* path : paths) b_.mount().ReleaseDirectory(OpenDirectory(path).value());
  }
  uint64_t InodeOf(NodeId node) { return Must(b_, b_.mount().GetAttributes(thread_, node)).inode; }
  size_t Requests() {
    size_t count = 0;
    for (const auto method : kCounted) count += TakeCaptured(method).size();
    return count;
  }

  static constexpr uint32_t kChild = 71;
  std::string working_directory_;
  const mount::Caller thread_{.pid = 70};
  mount::SystemCall call_;
  int moves_ = 0;
};

TEST_F(MountMovedNames, AChangeFindsWhatHasTheNameNow) {
  for (const std::string moved : {"a", "a/b", "a/b/c", "a/b/c/f"}) {
    for (const std::string how : {"rename", "trash", "delete"}) {
      for (int i = 0; i < 3; ++i) Walk(Intent::kOther, "a/b/c/f");
      if (how == "rename") {
        Replace(moved);
      } else {
        ASSERT_TRUE(Do(fs_->Remove("/m/" + moved, true, how == "delete")));
        MakeTree("new");
      }
      for (const std::string path : {"a/b/c", "a/b/c/f"}) {
        EXPECT_EQ(InodeOf(Walk(Intent::kOther, path)), Do(fs_->Stat("/m/" + path))->inode()) << how << " " << moved;
      }
    }
  }
}

TEST_F(MountMovedNames, AnOpenFindsWhatHasTheNameNow) {
  for (const char* moved : {"a", "a/b", "a/b/c", "a/b/c/f"}) {
    Read();
    Replace(moved, moved);
    EXPECT_EQ(Read(), moved);
  }
  List({"a/b"});
  Walk(Intent::kList, "a/b");  // the thread now has a recent poll
  Replace("a");
  EXPECT_EQ(Outcome(OpenDirectory("a/b")), "ESTALE");
}

TEST_F(MountMovedNames, AMasterThatIgnoresRoutesIsNotReliedOn) {
  AlterAnswers<proto::HelloResponse>(proto::HELLO, [](auto& hello, Message&) {
    std::ranges::replace(*hello.mutable_features(), proto::HelloResponse::ROUTES, proto::HelloResponse::NO_FEATURE);
  });
  AlterRequests<proto::StatRequest>(proto::STAT, [](auto& request, Message&) { request.clear_route(); });
  MountB();
  Read();
  Replace("a");
  EXPECT_EQ(Read(), "new");
}

TEST_F(MountMovedNames, TheKernelsSecondLookupIsRefusedTooButAWorkingDirectoryIsNot) {
  Read();
  Replace("a");
  const NodeId old = Walk(Intent::kRead, "a/b/c");
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Try(b_, b_.mount().Lookup(thread_, old, "f")), "ESTALE");
  for (const Intent intent : {Intent::kRead, Intent::kOther}) Must(b_, b_.mount().Lookup(Call(intent), old, "f"));
  Must(b_, b_.mount().Unlink(thread_, old, "f"));
  EXPECT_FALSE(Do(fs_->Stat("/m/moved1/b/c/f")));
  EXPECT_EQ(Read(), "new");
}

TEST_F(MountMovedNames, ARouteTellsNothingAboutAClosedDirectory) {
  proto::StatRequest request;
  request.set_path("/m");
  request.mutable_route()->set_path(PathAt(Do(fs_->Stat("/m"))->inode(), "a/b"));
  request.mutable_route()->set_inode(Do(fs_->Stat("/m/a/b"))->inode());
  FileSystem eve = fs_->As({.user = "eve", .group = "eve"});
  EXPECT_EQ(Outcome(Do(eve.Ask<proto::StatResponse>(proto::STAT, request))), "ok");
  ASSERT_TRUE(Do(fs_->SetMode("/m/a", 0700)));
  EXPECT_EQ(Outcome(Do(eve.Ask<proto::StatResponse>(proto::STAT, request))), "CONFLICT");
}

TEST_F(MountMovedNames, TheDepthOfAPathCostsNoRequests) {
  Read();
  List({"a", "a/b", "a/b/c"});
  Requests();
  Walk(Intent::kProbe, "a/b/c/f");
  EXPECT_EQ(Requests(), 0U);
  Read();
  EXPECT_EQ(Requests(), 1U);
  Must(b_, b_.mount().Mkdir(thread_, Walk(Intent::kOther, "a/b/c"), "made", {.mode = 0755}));
  Walk(Intent::kOther, "a/b/c");
  EXPECT_EQ(Requests(), 2U);
}

TEST_F(MountMovedNames, ATraversalChangesNothingInADirectoryThatHadLostItsName) {
  List({"a", "a/b", "a/b/c", "a", "a/b"});
  Replace("a/b/c");
  Requests();
  const NodeId old = Walk(Intent::kList, "a/b/c");
  Must(b_, b_.mount().OpenDirectory(thread_, old));
  EXPECT_EQ(Requests(), 0U);
  for (const Intent intent : {Intent::kRead, Intent::kOther}) {
    EXPECT_EQ(Try(b_, b_.mount().Lookup(Call(intent), old, "f")), "ESTALE");
  }
  EXPECT_EQ(Try(b_, b_.mount().SetAttributes(thread_, old, {.atime_now = true, .mtime_now = true})), "ESTALE");
  Must(b_, b_.mount().Lookup({.pid = 8}, old, "f"));
}

TEST_F(MountMovedNames, NorDoesItsChildAfterItHasEnteredAndClosedThatDirectory) {
  List({"a", "a/b", "a/b/c", "a", "a/b"});
  Replace("a/b/c");
  const NodeId old = Walk(Intent::kList, "a/b/c");
  working_directory_ = "c";
  b_.mount().ReleaseDirectory(Must(b_, b_.mount().OpenDirectory(thread_, old)));
  EXPECT_EQ(Try(b_, b_.mount().Lookup(Call(Intent::kOther), old, "f")), "ESTALE");
  EXPECT_EQ(Try(b_, b_.mount().Lookup({.pid = kChild}, old, "f")), "ESTALE");
}

TEST_F(MountMovedNames, ADescriptorThatATraversalKeepsOutlastsARename) {
  List({"a", "a/b", "a/b/c", "a", "a/b"});
  const NodeId kept = Walk(Intent::kList, "a/b/c");
  Must(b_, b_.mount().OpenDirectory(thread_, kept));
  world_.RunFor(1s);
  Replace("a");
  Must(b_, b_.mount().Lookup(Call(Intent::kOther), kept, "f"));
}

TEST_F(MountMovedNames, OnlyAProbeIsAnsweredAtOnce) {
  Read();
  for (const Intent intent : {Intent::kProbe, Intent::kReadLink, Intent::kRead, Intent::kList, Intent::kOther}) {
    EXPECT_EQ(b_.mount().LookupAtOnce(Call(intent).pid, mount::kRootNode, "a").has_value(), intent == Intent::kProbe);
  }
  world_.RunFor(1s);
  EXPECT_FALSE(b_.mount().LookupAtOnce(Call(Intent::kProbe).pid, mount::kRootNode, "a"));
}

TEST_F(MountMovedNames, TheUnlinkOfAListedFileChecksItsNameItself) {
  Read();
  const NodeId directory = Walk(Intent::kOther, "a/b/c");
  List({"a/b/c"});
  Replace("a/b/c/f");
  Requests();
  Call(Intent::kOther);
  call_.unlinks_entry = true;
  for (const bool repeated : {false, true}) {
    Must(b_, b_.mount().Lookup(thread_, directory, "f"));
    ASSERT_EQ(Try(b_, b_.mount().Unlink(thread_, directory, "f")), repeated ? "ok" : "ESTALE");
    EXPECT_EQ(Requests(), repeated ? 1U : 0U);
  }
  EXPECT_EQ(Stored("moved1"), "old");
}

TEST_F(MountMovedNames, APollProvesANameMissingInANewDirectoryUntilAnotherClientChangesThat) {
  const NodeId made = Must(b_, b_.mount().Mkdir(thread_, mount::kRootNode, "new", {.mode = 0777})).node;
  const auto look = [&](const std::string& name) { return Try(b_, b_->Resolve(Call(Intent::kOther), "new/" + name)); };
  for (int i = 0; i < 2; ++i) Walk(Intent::kOther, "new");  // the first poll reports its creation
  for (const char* name : {"first", "second"}) {
    Requests();
    EXPECT_EQ(look(name), "NOT_FOUND");
    EXPECT_EQ(Requests(), 1U);
    b_.mount().Forget(Must(b_, b_.mount().Mknod(thread_, made, name, {.mode = 0644})).node, 1);
    EXPECT_EQ(look(name), "ok");
  }
  ASSERT_TRUE(Do(fs_->Mkdir("/m/new/foreign", false, 0777)));
  Must(b_, b_.mount().Mknod(thread_, made, "third", {.mode = 0644}));
  EXPECT_EQ(look("foreign"), "ok");
}

TEST_F(MountMovedNames, S3DoesNotPruneADirectoryThatSomebodyReliesOn) {
  Bucket bucket(fs_.get(), "/m");
  const std::vector<std::string> names{"entered", "made", "listed"};
  for (const std::string& name : names) ASSERT_TRUE(Do(bucket.Put({name + "/k"}, Buffer::Copy("x"), {})));
  call_.relies_on_directory = true;
  Must(b_, b_->Resolve(thread_, "entered"));
  ASSERT_TRUE(Do(fs_->Mkdir("/m/made", true, 0755)));
  List({"listed"});
  for (const std::string& name : names) {
    ASSERT_TRUE(Do(bucket.Delete(name + "/k", true)));
    EXPECT_EQ(Do(fs_->Stat("/m/" + name)).has_value(), name != "listed") << name;
    EXPECT_FALSE(Do(bucket.Head(name + "/"))) << name;
  }
}

}  // namespace
}  // namespace picket::sim
