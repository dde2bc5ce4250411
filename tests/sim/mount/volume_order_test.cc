// On a volume, a close stores the file (I350), and attributes keep their order with bytes and names (I750, I1009).
#include "tests/sim/mount/volume_scene.h"

namespace picket::sim {
namespace {

class VolumeOrder : public VolumeMountScene {
 protected:
  void Set(const mount::Created& file, mount::AttributeChange change) {
    Must(holder_, mounted().SetAttributes({.pid = kPid}, file.entry.node, std::move(change)));
  }
  // Takes a snapshot, and returns the file's status there.
  proto::FileStatus InSnapshot(const std::string& name) {
    proto::SnapshotRequest request;
    request.set_action(proto::SnapshotRequest::CREATE);
    request.set_path(VolumeDataPath("v"));
    request.set_name(std::to_string(++snapshots_));
    EXPECT_TRUE(Do(fs_->Snapshot(request)));
    return Do(fs_->Stat(VolumeDataPath("v") + "/.snapshot/" + request.name() + "/" + name)).value();
  }
  // A file in an open chunk, with nothing to store but its time.
  mount::Created Database() {
    const mount::Created file = Create("db");
    for (int i = 0; i < 2; ++i) Commit(file, "first");
    return file;
  }
  void Commit(const mount::Created& file, const std::string& bytes) {
    Must(holder_, WriteAt(file, 0, bytes));
    Must(holder_, Sync(file));
  }
  void PowerCutAndTakeOver() {
    holder_.node.Crash(Node::Death::kPower);
    for (Node* server : cluster_.servers()) server->Crash(Node::Death::kPower);
    ASSERT_TRUE(world_.RunUntil([this] { return cluster_.AllRegistered(); }, 1min));
    TakeOver();
  }
  size_t RequestsOf(const std::function<void()>& work) {
    constexpr std::array kMethods{proto::SET_ATTRIBUTES, proto::PUBLISH_LENGTH, proto::COMMIT_SEAL,
                                  proto::CLOSE,          proto::OPEN_FILE,      proto::GRANT};
    for (const auto method : kMethods) {
      Capture(method);
      TakeCaptured(method);
    }
    work();
    size_t requests = 0;
    for (const auto method : kMethods) requests += TakeCaptured(method).size();
    return requests;
  }

  int snapshots_ = 0;
};

TEST_F(VolumeOrder, AClosedFileIsWholeInASnapshotAndAfterAPowerCut) {
  const std::string large = Pattern(1, 2 * kMiB + 5);
  WriteAndClose("large", large);
  WriteAndClose("small", "bytes");
  const int64_t mtime_ns = AttributesAt("small").mtime_ns;
  const proto::FileStatus shown = InSnapshot("small");
  EXPECT_EQ(std::pair(shown.length(), shown.mtime_ns()), std::pair(uint64_t{5}, mtime_ns));
  WriteAndClose("last", "bytes");
  PowerCutAndTakeOver();
  EXPECT_TRUE(Content("large") == large);
  EXPECT_EQ(Content("last"), "bytes");
  EXPECT_EQ(AttributesAt("small").mtime_ns, mtime_ns);
}

TEST_F(VolumeOrder, ACloseBesideAnotherWriterStoresTheBytesWithoutTheMaster) {
  Database();
  const size_t requests = RequestsOf([this] {
    Must(holder_, host().Close(Must(holder_, host().Open("db")).opened.handle));
    const mount::Created second = Must(holder_, host().Open("db"));
    Must(holder_, WriteAt(second, 0, "other"));
    Must(holder_, host().Close(second.opened.handle));
  });
  EXPECT_EQ(requests, 0U);
  PowerCutAndTakeOver();
  EXPECT_EQ(Content("db"), "other");
}

TEST_F(VolumeOrder, WrittenBytesLeaveTheHolderWithinASecond) {
  Must(holder_, WriteAt(Create("log"), 0, "line"));
  world_.RunFor(1s);
  TakeOver();
  EXPECT_EQ(Content("log"), "line");
}

TEST_F(VolumeOrder, ASyncOfTheFileSystemStoresEveryOpenFile) {
  for (const char* name : {"f", "g"}) Must(holder_, WriteAt(Create(name), 0, name));
  Must(holder_, mounted().SyncAll({}));
  PowerCutAndTakeOver();
  EXPECT_EQ(Content("f") + Content("g"), "fg");
}

TEST_F(VolumeOrder, ASnapshotShowsACommitUnderANewTime) {
  const mount::Created file = Database();
  int64_t shown_ns = InSnapshot("db").mtime_ns();
  for (const char* bytes : {"again", "third"}) {
    Commit(file, bytes);  // it reopens the chunk
    world_.RunFor(1s);
    EXPECT_EQ(RequestsOf([&] { Commit(file, bytes); }), 0U);
    const int64_t next_ns = InSnapshot("db").mtime_ns();
    EXPECT_GE(next_ns - shown_ns, Nanos(1s).count());
    shown_ns = next_ns;
  }
}

TEST_F(VolumeOrder, AModeIsStoredBeforeTheSecretThatFollowsIt) {
  const mount::Created file = Database();
  Set(file, {.mode = 0600});
  Commit(file, "secret");
  EXPECT_EQ(InSnapshot("db").mode(), 0600U);
  TakeOver();
  EXPECT_EQ(AttributesAt("db").mode, 0600U);
}

TEST_F(VolumeOrder, AWiderModeDoesNotOvertakeTheWriteThatRemovesASecret) {
  const mount::Created file = Database();
  Set(file, {.mode = 0600});
  Commit(file, "secret");
  Must(holder_, WriteAt(file, 0, "xxxxxx"));
  Set(file, {.mode = 0644});
  PowerCutAndTakeOver();
  EXPECT_EQ(AttributesAt("db").mode, 0644U);
  EXPECT_EQ(Content("db"), "xxxxxx");
}

TEST_F(VolumeOrder, ADirectoryHasTheTimeThatIsStored) {
  MakeDirectory("d");
  const auto expect_stored = [this](const char* after) {
    EXPECT_EQ(AttributesAt("d").mtime_ns, InSnapshot("d").mtime_ns()) << after;
  };
  WriteAndClose("d/f", "bytes");
  expect_stored("a creation");
  const mount::NodeId directory = Must(holder_, host().Lookup("d")).node;
  Must(holder_, mounted().Rename({}, directory, "f", mount::kRootNode, "f", /*no_replace=*/false));
  expect_stored("a rename");
  host().Remember(Must(holder_, mounted().Mkdir({.pid = kPid}, directory, "sub", {.mode = 0755})));
  expect_stored("a mkdir");
  Must(holder_, mounted().Rmdir({.pid = kPid}, directory, "sub"));
  expect_stored("a removal");
}

TEST_F(VolumeOrder, AChosenTimeOutlastsASnapshotAndATakeover) {
  const mount::Created file = Database();
  Set(file, {.mtime_ns = 7});
  EXPECT_EQ(InSnapshot("db").mtime_ns(), 7);
  TakeOver();
  EXPECT_EQ(AttributesAt("db").mtime_ns, 7);
}

TEST_F(VolumeOrder, ASyncOrARenameOfANewFileIncludesItsModeAndTime) {
  for (const char* name : {"old", "synced"}) {
    const mount::Created file = Create(name);
    Must(holder_, WriteAt(file, 0, "bytes"));
    Set(file, {.mode = 0755, .mtime_ns = 7});
    if (name[0] == 's') Must(holder_, mounted().Fsync({.pid = kPid}, file.opened.handle, /*data_only=*/true));
  }
  Must(holder_, mounted().Rename({}, mount::kRootNode, "old", mount::kRootNode, "renamed", /*no_replace=*/false));
  TakeOver();
  for (const char* name : {"synced", "renamed"}) {
    const mount::Attributes found = AttributesAt(name);
    EXPECT_EQ(std::tuple(Content(name), found.mode, found.mtime_ns), std::tuple("bytes", 0755U, 7)) << name;
  }
}

TEST_F(VolumeOrder, ALaterWriteDoesNotOvertakeTheModeOfANewFile) {
  const mount::Created file = Create("f");
  Must(holder_, WriteAt(file, 0, "bytes"));
  Set(file, {.mode = 0755});
  Must(holder_, WriteAt(file, 5, " later"));
  EXPECT_EQ(InSnapshot("f").mode(), 0755U);
}

}  // namespace
}  // namespace picket::sim
