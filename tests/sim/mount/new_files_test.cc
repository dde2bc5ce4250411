// A new small file costs two requests, also with its times, and no attribute waits for its close (I750).
#include "tests/sim/mount/mount_scene.h"

namespace picket::sim {
namespace {

class MountNewFiles : public MountScene {
 protected:
  MountNewFiles() {
    world_.RunFor(1s);
    directory_ = Must(a_, a_.mount().Mkdir(thread_, mount::kRootNode, "d", {.mode = 0777})).node;
  }

  void Unpack(const std::string& name, std::optional<uint32_t> mode = 0644) {
    EXPECT_EQ(Try(a_, a_->Resolve(thread_, "d/" + name)), "NOT_FOUND");
    file_ = Must(a_, a_.mount().Create(thread_, directory_, name, {.mode = 0600}, kWrite));
    Must(a_, a_.mount().GetAttributes(thread_, directory_));
    Must(a_, a_.mount().Write(thread_, file_.opened.handle, 0, Buffer::Copy(name), {}));
    EXPECT_EQ(Set({.atime_ns = 5, .mtime_ns = 7}).atime_ns, 5);
    if (!mode) return;
    EXPECT_EQ(Set({.mode = mode}).mode, mode);
  }
  mount::Attributes Set(mount::AttributeChange change) {
    return Must(a_, a_.mount().SetAttributes(thread_, file_.entry.node, std::move(change)));
  }
  void CloseFile() { Must(a_, a_.mount().Flush(thread_, file_.opened.handle, 1)); }
  uint32_t StoredMode(const std::string& name) { return Do(fs_->Stat("/m/d/" + name)).value().mode(); }

  mount::Caller thread_{.pid = kPid};
  mount::NodeId directory_ = 0;
  mount::Created file_;
};

TEST_F(MountNewFiles, OnlyTheCreationAndTheCommitAreSent) {
  constexpr std::array kOthers{proto::STAT, proto::LIST, proto::SET_ATTRIBUTES, proto::CLOSE};
  world_.RunFor(2s);
  for (const auto method : kOthers) Capture(method);
  for (const char* name : {"f", "g"}) {
    Unpack(name, /*mode=*/std::nullopt);
    const mount::Attributes made = Must(a_, a_.mount().GetAttributes(thread_, file_.entry.node));
    Set({.owner = made.owner, .group = made.group});
    CloseFile();
    thread_.pid = mount::kHiddenProcess;  // as in a container
  }
  for (const auto method : kOthers) EXPECT_TRUE(TakeCaptured(method).empty()) << method;
  const proto::FileStatus stored = Do(fs_->Stat("/m/d/g")).value();
  EXPECT_EQ(std::tuple(stored.mode(), stored.atime_ns(), stored.mtime_ns()), std::tuple(0600U, 5, 7));
  EXPECT_EQ(Stored("d/g"), "g");
}

TEST_F(MountNewFiles, TheTimesAndTheModeAreStoredWhenTheirCallsReturn) {
  Unpack("f", 0755);
  const proto::FileStatus stored = Do(fs_->Stat("/m/d/f")).value();
  EXPECT_EQ(std::tuple(stored.mode(), stored.atime_ns(), stored.mtime_ns()), std::tuple(0755U, 5, 7));
  EXPECT_EQ(Stored("d/f"), "f");
}

// Mounts of release 0.6.0 send a mode with the close.
TEST_F(MountNewFiles, TheModeOfACloseYieldsToAnotherClientsChange) {
  const auto mode_after = [this](const std::string& name, const std::function<void(std::string)>& change) {
    const std::string path = "/m/d/" + name;
    const auto writer = Do(fs_->OpenForWrite(path, {.create = true, .made = {.mode = 0600}})).value();
    proto::ClosingAttributes attributes;
    attributes.set_mode(0644);
    attributes.set_previous_mode(0600);
    writer->set_attributes(attributes);
    change(path);
    EXPECT_TRUE(Do(writer->Close()));
    return StoredMode(name);
  };
  EXPECT_EQ(mode_after("same", [](const std::string&) {}), 0644U);
  EXPECT_EQ(mode_after("mode", [this](const std::string& path) { ASSERT_TRUE(Do(fs_->SetMode(path, 0400))); }), 0400U);
  EXPECT_EQ(mode_after("owner", [this](const std::string& path) { ASSERT_TRUE(Do(fs_->SetOwner(path, "bob", ""))); }),
            0600U);
}

TEST_F(MountNewFiles, ARightIsTakenAwayAtOnce) {
  Unpack("f", 0400);
  EXPECT_EQ(StoredMode("f"), 0400U);
  Unpack("g");
  Set({.mode = 0600});
  CloseFile();
  EXPECT_EQ(StoredMode("g"), 0600U);
}

TEST_F(MountNewFiles, AModeDoesNotWaitForALateClose) {
  Unpack("synced");
  Must(a_, a_.mount().Write(thread_, file_.opened.handle, kMiB, Buffer::Copy("in an open chunk"), {}));
  Must(a_, a_.mount().Fsync(thread_, file_.opened.handle, false));
  EXPECT_EQ(StoredMode("synced"), 0644U);
  Unpack("program", 0755);
  Must(a_, a_.mount().Access(thread_, file_.entry.node, 1));
  Unpack("idle");
  world_.RunFor(1s);
  EXPECT_EQ(StoredMode("idle"), 0644U);
}

TEST_F(MountNewFiles, NoRenamePublishesAFileThatHasLostWritesUnnoticed) {
  const mount::Created file = Must(a_, a_.mount().Create(thread_, directory_, "f", {.mode = 0644}, kWrite));
  Must(a_, a_.mount().Write(thread_, file.opened.handle, 0, Buffer::Copy("half"), {}));
  ASSERT_TRUE(Do(fs_->RecoverLease("/m/d/f", /*wait=*/true)));
  world_.RunFor(2s);
  const auto rename = [this](mount::NodeId parent, const char* name) {
    return Try(a_, a_.mount().Rename(thread_, parent, name, parent, "new", /*no_replace=*/false));
  };
  EXPECT_EQ(rename(directory_, "f"), "ESTALE");
  Must(a_, a_.mount().Lookup(thread_, directory_, "f"));
  EXPECT_EQ(rename(directory_, "f"), "ESTALE");
  EXPECT_EQ(rename(mount::kRootNode, "d"), "ESTALE");
  EXPECT_EQ(Try(a_, a_.mount().Flush(thread_, file.opened.handle, 1)), "ESTALE");
  EXPECT_EQ(rename(directory_, "f"), "ok");
}

TEST_F(MountNewFiles, AnotherClientsLaterChangeStays) {
  for (const Nanos delay : {0s, 1s}) {
    const std::string suffix = std::to_string(delay / 1s);
    Unpack("mode" + suffix);
    ASSERT_TRUE(Do(fs_->SetMode("/m/d/mode" + suffix, 0400)));
    world_.RunFor(delay);
    CloseFile();
    EXPECT_EQ(StoredMode("mode" + suffix), 0400U);
    Unpack("owner" + suffix);
    ASSERT_TRUE(Do(fs_->SetOwner("/m/d/owner" + suffix, "bob", "")));
    world_.RunFor(delay);
    CloseFile();
    EXPECT_EQ(Do(fs_->Stat("/m/d/owner" + suffix)).value().owner(), "bob");
  }
}

}  // namespace
}  // namespace picket::sim
