// A volume's sole writer while the cluster refuses its changes, and what it tells the master of its usage.
#include "tests/sim/mount/volume_scene.h"

namespace picket::sim {
namespace {

class SoleWriter : public VolumeMountScene {
 protected:
  void FillDisks(bool full) {
    for (Node* server : cluster_.servers()) server->disk().faults.full = full;
  }
  void SetReadOnly(bool read_only) {
    ASSERT_TRUE(
        Do(fs_->admin().SetSafeMode(read_only ? proto::SafeModeRequest::ENTER : proto::SafeModeRequest::LEAVE)));
  }
  Task<Result<mount::Attributes>> Set(const mount::Created& file, mount::AttributeChange change) {
    return mounted().SetAttributes({.pid = kPid}, file.entry.node, std::move(change));
  }
  // It has synced bytes, and buffered ones after them.
  mount::Created Dirty(const std::string& name) {
    const mount::Created file = Create(name);
    Must(holder_, WriteAt(file, 0, "synced"));
    Must(holder_, Sync(file));
    Must(holder_, WriteAt(file, 6, " buffered"));
    return file;
  }
  template <class T>
  void ExpectWaits(const char* call, Task<T> task) {
    SetReadOnly(true);
    const auto begun = Begin(holder_, std::move(task));
    world_.RunFor(3min);
    EXPECT_FALSE(begun->value) << call;
    SetReadOnly(false);
    EXPECT_EQ(Outcome(Await(begun)), "ok") << call;
  }
  uint64_t Used() { return Ask(proto::VolumeRequest::GET).used(); }
};

TEST_F(SoleWriter, AnUnlinkedFileShrinksWhileItsBytesAreRefused) {
  const mount::Created file = Create("f");
  Must(holder_, WriteAt(file, 0, "synced bytes"));
  Must(holder_, Sync(file));
  Must(holder_, mounted().Unlink({.pid = kPid}, mount::kRootNode, "f"));
  FillDisks(true);
  Must(holder_, WriteAt(file, kMiB, "refused"));
  Capture(proto::RECOVER_LEASE);
  LoseAnswers(proto::RECOVER_LEASE, "");
  const auto cut = Begin(holder_, Set(file, {.size = 6}));
  EXPECT_TRUE(Arrives(proto::RECOVER_LEASE, 3min));
  FillDisks(false);
  EXPECT_EQ(Outcome(Await(cut)), "ok");
  EXPECT_EQ(Must(holder_, host().Read(file.opened.handle, 0, 100)), "synced");
}

TEST_F(SoleWriter, EveryChangeWaitsForAReadOnlyMaster) {
  const mount::Created owned = Dirty("owned");
  ExpectWaits("chmod", Set(owned, {.mode = 0600}));
  ExpectWaits("chown", Set(owned, {.owner = "7"}));
  ExpectWaits("chmod", Set(Dirty("set-id"), {.mode = 04755}));
  ExpectWaits("utimens", Set(Dirty("dated"), {.mtime_ns = 7}));
  ExpectWaits("close", host().Close(Dirty("closed").opened.handle));
  const mount::Created finished = Create("finished");
  Must(holder_, WriteAt(finished, 0, "new"));
  Must(holder_, Set(finished, {.mtime_ns = 7}));
  ExpectWaits("write", WriteAt(finished, 3, " and more"));
  ExpectWaits("truncate", Set(Dirty("cut"), {.size = 3}));
  Dirty("emptied");
  ExpectWaits("O_TRUNC", host().Open("emptied", 0, /*truncate=*/true));
  ExpectWaits("fallocate", mounted().PunchHole({.pid = kPid}, Dirty("punched").opened.handle, 0, 7));
  ExpectWaits("link", mounted().Link({.pid = kPid}, Dirty("linked").entry.node, mount::kRootNode, "link"));
  Dirty("old");
  ExpectWaits("rename", mounted().Rename({.pid = kPid}, mount::kRootNode, "old", mount::kRootNode, "new", false));
  world_.RunFor(kBeyondIdle);
  TakeOver();
  EXPECT_EQ(AttributesAt("owned").mode, 0600U);
  EXPECT_EQ(AttributesAt("set-id").mode, 04755U);
  EXPECT_EQ(Content("cut"), "syn");
  EXPECT_EQ(Content("emptied"), "");
  EXPECT_EQ(Content("punched"), std::string(7, '\0') + "buffered");
  EXPECT_EQ(Content("link"), "synced buffered");
  EXPECT_EQ(Content("new"), "synced buffered");
}

TEST_F(SoleWriter, TheMasterKnowsTheUsageOfOpenChunks) {
  constexpr uint64_t kOpen = 700'000;
  const mount::Created file = Create("f");
  Must(holder_, WriteAt(file, 0, Pattern(1, kMiB + kOpen)));
  WriteAndClose("small", "bytes");
  world_.RunFor(1500ms);
  EXPECT_EQ(Used(), kMiB + kOpen + 5);
  Reboot(master());
  for (int second = 0; second < 30; ++second) {  // its session stays
    Must(holder_, WriteAt(file, kMiB, "again"));
    world_.RunFor(1s);
  }
  EXPECT_EQ(Used(), kMiB + kOpen + 5);
  for (int step = 0; step < 100; ++step) {  // it ends
    world_.RunFor(100ms);
    ASSERT_EQ(Used(), kMiB + kOpen + 5);
  }
  Must(holder_, mounted().Unlink({.pid = kPid}, mount::kRootNode, "small"));
  world_.RunFor(1500ms);
  EXPECT_EQ(Used(), kMiB + kOpen);
}

TEST_F(SoleWriter, OneRenewalOfTheRoomServesAllFiles) {
  constexpr size_t kFiles = 20;
  std::vector<mount::Created> files;
  files.reserve(kFiles);
  for (size_t i = 0; i < kFiles; ++i) files.push_back(Create(std::to_string(i)));
  for (const mount::Created& file : files) Must(holder_, WriteAt(file, 0, "opens a chunk"));
  world_.RunFor(2500ms);
  Capture(proto::FIND_STREAM);
  constexpr size_t kRounds = 3;
  for (size_t round = 0; round < kRounds; ++round) {
    world_.RunFor(1100ms);
    for (const mount::Created& file : files) Must(holder_, WriteAt(file, round, "x"));
  }
  world_.RunFor(100ms);
  EXPECT_EQ(TakeCaptured(proto::FIND_STREAM).size(), kRounds);
}

TEST_F(SoleWriter, ANewChunkCostsOneRequestToTheMaster) {
  const mount::Created file = Create("f");
  Must(holder_, WriteAt(file, 0, "head"));
  Must(holder_, Sync(file));
  for (const auto method : {proto::GET_FILE, proto::ADD_CHUNK, proto::COMMIT_SEAL}) Capture(method);
  Must(holder_, WriteAt(file, 2 * kMiB - 4, "tail"));
  Must(holder_, Sync(file));
  EXPECT_EQ(TakeCaptured(proto::GET_FILE).size() + TakeCaptured(proto::COMMIT_SEAL).size(), 0U);
  EXPECT_EQ(TakeCaptured(proto::ADD_CHUNK).size(), 1U);
}

}  // namespace
}  // namespace picket::sim
