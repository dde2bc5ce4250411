// Descriptors and listings that stay open while time passes, other clients work, and faults come and go (I394 to I399).
#include <fmt/format.h>

#include <array>
#include <set>

#include "proto/attachments.pb.h"
#include "tests/sim/mount/mount_scene.h"

namespace picket::sim {
namespace {

using mount::kRootNode;

class MountOpenFiles : public MountScene {
 protected:
  void SafeMode(proto::SafeModeRequest::Action action) { ASSERT_TRUE(Do(fs_->admin().SetSafeMode(action))); }
  int64_t StoredTime(const std::string& name) { return Do(fs_->Stat("/m/" + name))->mtime_ns(); }
  uint64_t Inodes() { return Do(fs_->Report())->inode_count(); }
  // Past the page cache.
  std::string ReadDirectly(const Machine& machine, const File& file) {
    const auto pieces = On(machine, machine.mount().Read(file.caller, file.opened.handle, 0, 100));
    return pieces ? std::string(pieces->at(0).view()) : Outcome(pieces);
  }
  void MakeDirectories(const std::string& prefix, int count) {
    std::vector<std::string> paths;
    paths.reserve(static_cast<size_t>(count));
    for (int i = 0; i < count; ++i) paths.push_back(fmt::format("/m/{}{:04}", prefix, i));
    ASSERT_TRUE(RunTask(world_, me(), fs_->MkdirMany(paths, false, 0755, [](size_t, const auto&) {})));
  }
  std::vector<mount::DirectoryEntry> List(mount::HandleId handle, uint64_t offset, size_t most) {
    const auto fits = [&most](const std::string&) { return most-- > 0; };
    return Must(a_, a_.mount().ReadDirectory({}, handle, offset, false, fits));
  }
};

TEST_F(MountOpenFiles, ALogIsVisibleWithinASecondAndDurableWithinThirty) {
  const File log = Open(a_, "log", {.write = true, .append = true});
  std::string expected;
  for (int i = 0; i < 100; ++i) {
    Must(a_, a_->Write(log, 0, "line\n"));
    world_.RunFor(i < 3 ? 1100ms : 300ms);
    expected += "line\n";
    if (i < 3) EXPECT_EQ(Get(b_, "log"), expected);
  }
  world_.RunFor(25s);
  a_.node.Crash(Node::Death::kProcess);
  for (Node* server : cluster_.servers()) server->Crash(Node::Death::kPower);
  ASSERT_TRUE(world_.RunUntil([&] { return cluster_.AllRegistered(); }, 1min));
  Recover("/m/log");
  EXPECT_EQ(Stored("log"), expected);
}

TEST_F(MountOpenFiles, AppendsThatWaitForRoomKeepTheirOrder) {
  const std::string content = Pattern(1, 24 * kMiB);
  const File file = Open(a_, "f", {.write = true, .append = true});
  std::vector<std::shared_ptr<internal::TaskResult<Status>>> writes;
  for (size_t at = 0; at < content.size(); at += kMiB / 2) {
    Buffer piece = Buffer::Copy(content.substr(at, kMiB / 2));
    writes.push_back(Begin(a_, a_.mount().Write({}, file.opened.handle, at, std::move(piece), {.append = true})));
    if (writes.size() == 20) {  // later ones come while earlier ones wait
      writes.push_back(Begin(a_, a_.mount().Fsync({}, file.opened.handle)));
    }
    world_.RunFor(writes.size() > 20 ? 2ms : 1us);
  }
  for (const auto& write : writes) EXPECT_EQ(Outcome(Await(write)), "ok");
  Must(a_, a_->Close(file));
  EXPECT_TRUE(Stored("f") == content);
}

TEST_F(MountOpenFiles, SyncsStoreTheTime) {
  Put(a_, "db", "old");
  const File file = Open(a_, "db", kBoth);
  for (const bool data_only : {false, true}) {
    const int64_t before = StoredTime("db");
    world_.RunFor(1s);
    Must(a_, a_->Write(file, 0, "new"));
    Must(a_, a_.mount().Fsync({}, file.opened.handle, data_only));
    if (data_only) world_.RunFor(1s);
    EXPECT_GT(StoredTime("db"), before);
    EXPECT_EQ(StoredTime("db"), Stat(a_, "db").mtime_ns);
  }
}

TEST_F(MountOpenFiles, ClosingAnUnwrittenFileKeepsItsChangeTime) {
  const File file = Open(a_, "f", kWrite);
  const int64_t created = Do(fs_->Stat("/m/f"))->ctime_ns();
  world_.RunFor(100ms);
  Must(a_, a_->Close(file));
  world_.RunFor(3s);
  EXPECT_FALSE(Do(fs_->Stat("/m/f"))->open());
  EXPECT_EQ(Do(fs_->Stat("/m/f"))->ctime_ns(), created);
}

TEST_F(MountOpenFiles, AWriterKeepsATimeThatAnotherClientSetAfterItsLastWrite) {
  for (const Nanos later : {1s, 60s}) {  // with and without a sync in the background
    const File file = Open(a_, "f", kWrite);
    Must(a_, a_->Write(file, 0, "x"));
    world_.RunFor(2s);
    ASSERT_TRUE(Do(fs_->SetTime("/m/f", later.count())));
    world_.RunFor(later);
    Must(a_, a_->Close(file));
    EXPECT_EQ(StoredTime("f"), later.count());
  }
  const File file = Open(a_, "f", kWrite);
  Must(a_, a_->Write(file, 0, "y"));
  world_.RunFor(2s);
  ASSERT_TRUE(Do(fs_->SetTime("/m/f", 5)));
  Must(a_, a_->Write(file, 0, "z"));
  world_.RunFor(2s);
  const int64_t written = Stat(a_, "f").mtime_ns;
  Must(a_, a_->Close(file));
  EXPECT_NE(written, 5);
  EXPECT_EQ(StoredTime("f"), written) << "the write came later";
}

TEST_F(MountOpenFiles, TheNextHolderOfALockSeesAllThatWasChangedUnderIt) {
  for (const char* name : {"lock", "todo", "counter"}) Put(a_, name, "0");
  world_.RunFor(20s);
  const std::array<File, 2> locks = {Open(a_, "lock", kBoth), Open(b_, "lock", kBoth)};
  const std::array<File, 2> counters = {Open(a_, "counter", kRead), Open(b_, "counter", kRead)};
  Nanos begun{};
  for (size_t turn = 0; turn < 6; ++turn) {
    const Machine& machine = turn % 2 == 0 ? a_ : b_;
    const Machine& next = turn % 2 == 0 ? b_ : a_;
    if (turn == 3) begun = world_.now();
    Must(machine, machine->Lock(locks[turn % 2], LockType::kExclusive));
    EXPECT_EQ(Must(machine, machine->Read(counters[turn % 2], 0, 1)), std::to_string(turn));
    const std::string name = turn == 0 ? "todo" : std::to_string(turn);
    if (turn > 1) EXPECT_EQ(Try(machine, machine->Resolve({}, std::to_string(turn - 1))), "NOT_FOUND");
    Must(next, next->Resolve({}, name));
    Must(next, next->Read(counters[1 - turn % 2], 0, 1));
    Must(machine, machine->Rename({}, name, std::to_string(turn + 1)));
    Put(machine, "counter", std::to_string(turn + 1));
    Must(machine, machine->Lock(locks[turn % 2], LockType::kUnlock));
  }
  EXPECT_LT(world_.now() - begun, 1s) << "only the first turns wait";
}

TEST_F(MountOpenFiles, AMountThatLocksAloneGoesOnCaching) {
  const File file = Open(a_, "lock", kBoth);
  world_.RunFor(20s);
  for (const LockType type : {LockType::kExclusive, LockType::kUnlock, LockType::kExclusive}) {
    Must(a_, a_->Lock(file, type));
  }
  EXPECT_GT(Must(a_, a_.mount().Lookup({}, kRootNode, "lock")).attributes.valid_for, 0s);
}

TEST_F(MountOpenFiles, ANewFileThatIsDeletedRightAfterItsLookupStillOpens) {
  for (const Machine* opener : {&a_, &b_}) {
    const File created = Open(a_, "f", kWrite);
    const mount::NodeId node = Must(*opener, (*opener)->Resolve({}, "f", /*again=*/true));
    (*opener)->in_use = {node};
    ASSERT_TRUE(Do(fs_->Remove("/m/f", false, true)));
    Must(a_, a_->Close(created));
    world_.RunFor(1s);
    EXPECT_EQ(Try(*opener, opener->mount().Open({.pid = 200}, node, kWrite)), "ESTALE") << "the kernel tries again";
    const mount::Opened opened = Must(*opener, opener->mount().Open({.pid = 200}, node, kWrite));
    const File file{{.pid = 200}, node, opened, kWrite};
    Must(*opener, (*opener)->Lock(file, LockType::kExclusive));
    EXPECT_EQ(Try(*opener, (*opener)->Write(file, 0, "late")), "ESTALE");
    world_.RunFor(2s);
  }
}

TEST_F(MountOpenFiles, ARepeatedOpenSurvivesANameThatGoesAndComesBack) {
  const mount::Caller thread{.pid = 200};
  Put(a_, "f", "1");
  const mount::NodeId first = Must(b_, b_->Resolve({}, "f"));
  b_->in_use = {first};
  Must(a_, a_->Unlink({}, "f"));
  EXPECT_EQ(Try(b_, b_.mount().Open(thread, first, kRead)), "ESTALE");
  EXPECT_EQ(Try(b_, b_.mount().Lookup(thread, kRootNode, "f")), "NOT_FOUND");
  Must(a_, a_.mount().Mknod({}, kRootNode, "f", {.mode = 0644}));
  const mount::NodeId second = Must(b_, b_.mount().Lookup(thread, kRootNode, "f")).node;
  Must(a_, a_.mount().Unlink({}, kRootNode, "f"));
  EXPECT_EQ(Try(b_, b_.mount().Open(thread, second, kRead)), "ok");
}

TEST_F(MountOpenFiles, AReaderSeesAnOverwriteOfTheSameSize) {
  Put(a_, "f", "1111");
  const File reader = Open(b_, "f", kRead);
  EXPECT_EQ(Must(b_, b_->Read(reader, 0, 4)), "1111");
  const File writer = Open(a_, "f", kWrite);
  Must(a_, a_->Write(writer, 0, "2222"));
  world_.RunFor(2500ms);
  EXPECT_EQ(Must(b_, b_->Read(reader, 0, 4)), "2222") << "while the writer has it open";
  Must(a_, a_->Write(writer, 0, "3333"));
  Must(a_, a_->Close(writer));
  world_.RunFor(1500ms);
  EXPECT_EQ(Must(b_, b_->Read(reader, 0, 4)), "3333");
  const uint64_t read = b_.mount().counters().bytes_read;
  world_.RunFor(10s);
  EXPECT_EQ(Must(b_, b_->Read(reader, 0, 4)), "3333");
  EXPECT_EQ(b_.mount().counters().bytes_read, read) << "an unchanged file keeps its pages";
}

TEST_F(MountOpenFiles, AFileThatIsReplacedAfterEachLookupStillOpens) {
  const auto publish = [&](const std::string& content) {
    Put(a_, "next", content);
    Must(a_, a_.mount().SetXattr({}, Must(a_, a_->Resolve({}, "next")), "user.a", content, {}));
    Must(a_, a_->Rename({}, "next", "latest"));
  };
  publish("1");
  const mount::NodeId first = Must(b_, b_->Resolve({}, "latest"));
  b_->in_use = {first};
  publish("2");
  EXPECT_EQ(Try(b_, b_.mount().Open({.pid = kPid}, first, kRead)), "ESTALE") << "the kernel looks the name up again";
  const mount::NodeId second = Must(b_, b_->Resolve({}, "latest", /*again=*/true));
  b_->in_use = {second};
  publish("3");
  EXPECT_EQ(Try(b_, b_.mount().Access({}, second, 4)), "ok");
  EXPECT_EQ(Must(b_, b_.mount().GetXattr({}, second, "user.a")), "2");
  const mount::Opened opened = Must(b_, b_.mount().Open({.pid = kPid}, second, kRead));
  EXPECT_EQ(ReadDirectly(b_, {.opened = opened}), "2");
}

TEST_F(MountOpenFiles, AFileOutlivesItsDeletionByOthersUntilItIsClosed) {
  Mount(b_, {.read_only = true});
  const std::vector<std::string> names = {"unlinked", "open-there", "replaced", "tree/below/f"};
  ASSERT_TRUE(Do(fs_->Mkdir("/m/tree/below", true, 0777)));
  const uint64_t before = Inodes();
  std::vector<File> files;
  for (const std::string& name : names) {
    ASSERT_TRUE(Do(fs_->WriteFile("/m/" + name, Buffer::Copy(name), {.mode = 0666})));
    files.push_back(Open(b_, name, kRead));
  }
  Must(a_, a_->Unlink({}, "unlinked"));
  const File there = Open(a_, "open-there", kRead);
  Must(a_, a_->Unlink({}, "open-there"));
  ASSERT_TRUE(Do(fs_->WriteFile("/m/replaced", Buffer::Copy("new"), {.overwrite = true})));
  ASSERT_TRUE(Do(fs_->Remove("/m/tree", true, true)));
  world_.RunFor(5min);
  Must(a_, a_->Close(there));
  world_.RunFor(2s);
  cluster_.Stop(master());
  world_.RunFor(5min);
  cluster_.Boot(&master());
  world_.RunFor(10min);
  for (size_t i = 0; i < names.size(); ++i) {
    EXPECT_EQ(ReadDirectly(b_, files[i]), names[i]);
    EXPECT_EQ(Must(b_, b_.mount().GetAttributes({}, files[i].node)).links, 0U);
    Must(b_, b_->Close(files[i]));
  }
  world_.RunFor(3min);
  EXPECT_EQ(Inodes(), before - 2 + 1) << "two directories are gone, and one file is new";
}

TEST_F(MountOpenFiles, AUserWhoCouldNotReadADeletedFileCannotKeepIt) {
  const uint64_t before = Inodes();
  const uint64_t inode = Do(fs_->WriteFile("/m/secret", Buffer::Copy("x"), {.mode = 0600}))->inode();
  ASSERT_TRUE(Do(fs_->Remove("/m/secret", false, true)));
  proto::OpenFileReportRequest report;
  report.add_files()->set_inode(inode);
  FileSystem eve = fs_->As({.user = "eve", .group = "eve"});
  for (int i = 0; i < 15; ++i) {
    EXPECT_THAT(Do(eve.Ask<proto::OpenFileReportResponse>(proto::OPEN_FILE_REPORT, report))->changed(),
                testing::IsEmpty());
    world_.RunFor(1s);
  }
  EXPECT_EQ(Inodes(), before);
}

TEST_F(MountOpenFiles, AListingSkipsNothingWhateverIsDeletedOrDropped) {
  for (const uint64_t bound : {0U, 50'000U}) {
    Mount(a_, {.max_listed_entries = bound});
    MakeDirectories("job", 300);
    const mount::HandleId handle = Must(a_, a_.mount().OpenDirectory({}, kRootNode));
    std::vector<std::string> seen;
    uint64_t offset = List(handle, 0, 2).back().next_offset;
    for (auto entries = List(handle, offset, 40); !entries.empty(); entries = List(handle, offset, 40)) {
      entries.resize((entries.size() + 1) / 2);  // the program's buffer takes only a part of the reply
      for (const mount::DirectoryEntry& entry : entries) {
        ASSERT_TRUE(Do(fs_->Remove("/m/" + entry.name, false, true)));
        seen.push_back(entry.name);
      }
      offset = entries.back().next_offset;
    }
    EXPECT_EQ(seen.size(), 300U) << bound;
    EXPECT_EQ(std::set(seen.begin(), seen.end()).size(), seen.size());
  }
}

TEST_F(MountOpenFiles, AnEarlierOffsetKeepsItsPlace) {
  Mount(a_, {.max_listed_entries = 0});
  MakeDirectories("d", 50);
  const mount::HandleId handle = Must(a_, a_.mount().OpenDirectory({}, kRootNode));
  const auto entries = List(handle, 0, 100);
  for (const int gone : {3, 4, 20, 21}) ASSERT_TRUE(Do(fs_->Remove(fmt::format("/m/d{:04}", gone), false, true)));
  MakeDirectories("a", 5);
  EXPECT_EQ(List(handle, entries.at(2 + 20).next_offset, 1).at(0).name, "d0022");
  EXPECT_EQ(List(handle, entries.at(2 + 30).next_offset, 1).at(0).name, "d0031");
  EXPECT_EQ(List(handle, entries.at(2 + 2).next_offset, 1).at(0).name, "d0005");
}

TEST_F(MountOpenFiles, EvictionSparesADirectoryThatIsInUse) {
  MakeDirectories("d", 200);
  for (const bool prunes : {true, false}) {
    Mount(a_, {.max_nodes = 20});
    a_->prunes = prunes;
    a_->in_use.insert(Must(a_, a_->Resolve({}, "d0000")));
    for (int i = 1; i < 200; ++i) Must(a_, a_->Resolve({}, fmt::format("d{:04}", i)));
    EXPECT_FALSE(a_->broke_one_in_use);
    if (prunes) EXPECT_LE(a_.mount().counters().nodes, 25U);
  }
}

TEST_F(MountOpenFiles, ARefusedLookupLeavesTheNameOfADirectory) {
  Mount(a_, {.several_users = true});
  const mount::Caller eve{std::make_shared<mount::User>("eve", "eve")};
  const mount::NodeId home = Must(a_, a_.mount().Mkdir({}, kRootNode, "home", {.mode = 0700})).node;
  const mount::NodeId work = Must(a_, a_.mount().Mkdir({}, home, "work", {.mode = 0755})).node;
  const mount::Entry entry = Must(a_, a_.mount().Lookup(eve, home, "work"));
  EXPECT_EQ(entry.node, work);
  EXPECT_EQ(entry.valid_for + entry.attributes.valid_for, 0s);
  EXPECT_EQ(Try(a_, a_.mount().GetAttributes(eve, work)), "PERMISSION_DENIED");
  EXPECT_EQ(Try(a_, a_.mount().OpenDirectory(eve, work)), "PERMISSION_DENIED");
  EXPECT_EQ(Try(a_, a_.mount().Lookup(eve, home, "other")), "PERMISSION_DENIED");
}

TEST_F(MountOpenFiles, WhatIsGivenUpWhileTheMasterTakesNoChangesIsFreedLater) {
  for (const char* name : {"fcntl", "flock", "kept", "written"}) Put(a_, name, "old");
  const mount::FileLock whole{.type = LockType::kExclusive, .owner = 5};
  const std::vector<File> files = {Open(a_, "fcntl", kBoth), Open(a_, "flock", kBoth), Open(a_, "kept", kRead)};
  const File written = Open(a_, "written", kWrite);
  Must(a_, a_->Lock(files[0], LockType::kExclusive));
  Must(a_, a_.mount().Flock({}, files[1].opened.handle, whole, false));
  Must(a_, a_->Unlink({}, "kept"));
  Must(a_, a_.mount().Allocate({}, written.opened.handle, 0, 1));  // opens a session, which is closed when it is idle
  const uint64_t inodes = Inodes();
  SafeMode(proto::SafeModeRequest::ENTER);
  for (const File& file : files) Must(a_, a_->Close(file));
  world_.RunFor(1min);
  SafeMode(proto::SafeModeRequest::LEAVE);
  world_.RunFor(3min);
  EXPECT_EQ(Try(b_, b_->Lock(Open(b_, "fcntl", kBoth), LockType::kExclusive)), "ok");
  EXPECT_EQ(Try(b_, b_.mount().Flock({}, Open(b_, "flock", kBoth).opened.handle, whole, false)), "ok");
  EXPECT_EQ(Try(b_, b_->WriteFile({}, "written", "new")), "ok");
  EXPECT_EQ(Inodes(), inodes - 1);
  EXPECT_EQ(a_.mount().counters().locked_files, 0U);
}

TEST_F(MountOpenFiles, ALateUnlockLeavesALockThatWasTakenAgain) {
  const File file = Open(a_, "f", kBoth);
  Must(a_, a_->Lock(file, LockType::kExclusive));
  world_.RunFor(2s);
  SafeMode(proto::SafeModeRequest::ENTER);
  Must(a_, a_->Lock(file, LockType::kUnlock));
  SafeMode(proto::SafeModeRequest::LEAVE);
  Must(a_, a_->Lock(file, LockType::kExclusive));
  world_.RunFor(10s);
  EXPECT_NE(Try(b_, b_->Lock(Open(b_, "f", kBoth), LockType::kExclusive)), "ok");
}

TEST_F(MountOpenFiles, AnOrphanWithTheLockedFileIsFenced) {
  constexpr uint32_t kOrphan = 300;
  constexpr uint32_t kNextJob = 301;
  Mount(a_, {.has_open = [](uint32_t process, uint64_t) { return process == kOrphan || process == kNextJob; }});
  Put(a_, "lock", "");
  Must(a_, a_->Lock(Open(a_, "lock", kBoth, 200), LockType::kExclusive));
  PauseBeyondSoftLimit(a_);
  const File successor = Open(b_, "lock", kBoth);
  Must(b_, b_->Lock(successor, LockType::kExclusive, /*wait=*/true));
  Must(b_, b_->Close(successor));
  a_.node.Resume();
  EXPECT_EQ(Try(a_, a_->WriteFile({.pid = kOrphan}, "result", "late")), "ESTALE");
  EXPECT_EQ(Try(a_, a_->WriteFile({.pid = 400}, "other", "fine")), "ok");
  Must(a_, a_->Lock(Open(a_, "lock", kBoth, kNextJob), LockType::kExclusive));
  EXPECT_EQ(Try(a_, a_->WriteFile({.pid = kNextJob}, "result", "fine")), "ok");
}

TEST_F(MountOpenFiles, AFileThatIsDeletedElsewhereCanStillBeLocked) {
  Put(a_, "lock", "");
  const File first = Open(b_, "lock", kWrite, 200);
  const File second = Open(a_, "lock", kRead, 201);
  ASSERT_TRUE(Do(fs_->Remove("/m/lock", false, true)));
  Must(b_, b_->Lock(first, LockType::kExclusive));
  world_.RunFor(10min);
  EXPECT_NE(Try(a_, a_->Lock(second, LockType::kShared)), "ok");
  Must(b_, b_->Close(first));
  Must(a_, a_->Lock(second, LockType::kShared));
}

TEST_F(MountOpenFiles, ALockOfAnUnknownProcessFencesItsUser) {
  constexpr uint32_t kEnded = 300;
  for (const uint32_t holder : {mount::kHiddenProcess, kEnded}) {
    bool ended = false;
    Mount(a_, {.several_users = true, .process_of = [&](uint32_t pid) { return ended && pid == kEnded ? 0 : pid; }});
    Put(a_, "lock", "");
    const File locked = Open(a_, "lock", kBoth, holder);
    Must(a_, a_->Lock(locked, LockType::kExclusive));
    ended = true;
    PauseBeyondSoftLimit(a_);
    const File successor = Open(b_, "lock", kBoth);
    Must(b_, b_->Lock(successor, LockType::kExclusive, /*wait=*/true));
    Must(b_, b_->Close(successor));
    a_.node.Resume();
    EXPECT_EQ(Try(a_, a_->WriteFile({.pid = mount::kHiddenProcess}, "result", "late")), "ESTALE");
    EXPECT_EQ(Try(a_, a_->WriteFile({.pid = 400}, "result", "late")), "ESTALE");
    const mount::Caller bob{std::make_shared<mount::User>("bob", "bob"), 500};
    EXPECT_EQ(Try(a_, a_->WriteFile(bob, "of-bob", "fine")), "ok");
    EXPECT_EQ(Try(a_, a_->Close(locked)), "ESTALE");
    EXPECT_EQ(Try(a_, a_->WriteFile({.pid = 400}, "next", "fine")), "ok");
    a_.node.Crash(Node::Death::kProcess);
  }
}

}  // namespace
}  // namespace picket::sim
