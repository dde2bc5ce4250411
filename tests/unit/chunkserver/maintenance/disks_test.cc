// Several data directories of one chunkserver: each fails alone, comes and goes, and any one is enough for a start.
#include "chunkserver/disk/data_dirs.h"
#include "chunkserver/disk/server_state.h"
#include "chunkserver/store/room.h"
#include "proto/disks.pb.h"
#include "tests/unit/chunkserver/cluster.h"

namespace picket::cs {
namespace {

using Action = proto::ManageDisksRequest;

constexpr Version kSecond(3, 2);

// ---- which disk ------------------------------------------------------------------------------------

TEST(PickDisk, FollowsWhatIsFree) {
  constexpr uint64_t kGiB = 1 << 30;
  EXPECT_EQ(PickDisk({}, 1, 0), std::nullopt);
  EXPECT_EQ(PickDisk({99, 50}, 100, 7), std::nullopt);
  std::vector<int> times(3);
  for (uint64_t random = 0; random < 40'000; ++random) ++times[*PickDisk({kGiB, 3 * kGiB, 1000}, 2000, random)];
  EXPECT_EQ(times[2], 0) << "it has no room";
  EXPECT_NEAR(times[1], 3 * times[0], times[0] / 5);
}

TEST(DiskList, IsReadAsItWasWritten) {
  EXPECT_EQ(*ParseDiskList(FormatDiskList({"/a", "/b c"})), (std::vector<std::string>{"/a", "/b c"}));
  EXPECT_EQ(CodeOf(ParseDiskList("")), Code::kCorrupt);
  EXPECT_EQ(CodeOf(ParseDiskList("picket disks 2\n/a\n")), Code::kCorrupt);
}

// ---- a server --------------------------------------------------------------------------------------

class DisksTest : public testing::Test {
 protected:
  // A server with directories `data` and `data2`, and the chunk's replica in the second.
  void Open(std::string_view content, bool seal) {
    for (uint64_t seed = 1; seed < 50; ++seed) {
      c_ = std::make_unique<Cluster>(1, seed);
      ASSERT_TRUE(Manage(Action::ADD, "data2"));
      ASSERT_TRUE(c_->Create(0));
      if (Has("data2")) break;
    }
    ASSERT_TRUE(Has("data2"));
    ASSERT_TRUE(c_->Grant({0}));
    ASSERT_TRUE(c_->Write(0, 1, 0, content));
    if (seal) ASSERT_TRUE(c_->Seal(0, content.size()));
  }
  Result<proto::ManageDisksResponse> Manage(Action::Action action, const std::string& path = "") {
    proto::ManageDisksRequest r;
    *r.mutable_header() = c_->Header(0);
    r.set_action(action);
    r.set_path(path);
    return c_->Call<proto::ManageDisksResponse>(0, proto::MANAGE_DISKS, r);
  }
  std::map<std::string, std::string> States() {
    std::map<std::string, std::string> out;
    auto listed = Manage(Action::LIST);
    EXPECT_TRUE(listed) << listed.error().ToString();
    if (listed) {
      for (const auto& disk : listed->disks()) out[disk.path()] = disk.state();
    }
    return out;
  }
  std::string DataIn(const std::string& dir) { return dir + "/replicas/" + ToHex(kChunk) + ".data"; }
  bool Has(const std::string& dir) { return c_->nodes[0]->disk().Contents(DataIn(dir)).has_value(); }
  // As if nothing, or the right disk, were mounted there.
  void Mounted(const std::string& dir, bool mounted) {
    const std::string file = dir + "/picket.toml", away = dir + "/away";
    ASSERT_TRUE(c_->nodes[0]->disk().Rename(mounted ? away : file, mounted ? file : away));
    ASSERT_TRUE(c_->nodes[0]->disk().SyncDir(dir));
  }
  void Fail2() {
    Mounted("data2", false);
    c_->world.RunFor(25s);
    EXPECT_EQ(States(), (std::map<std::string, std::string>{{"data", "serving"}, {"data2", "failed"}}));
  }

  std::unique_ptr<Cluster> c_;
};

TEST_F(DisksTest, AnAddedDirectoryIsFoundAgainByAStart) {
  const std::string content = RandomBytes(1, 300'000);
  Open(content, true);
  const auto listed = Manage(Action::LIST);
  ASSERT_EQ(listed->disks_size(), 2);
  EXPECT_EQ(listed->disks(1).replica_count(), 1u);
  EXPECT_EQ(listed->disks(1).replica_bytes(), content.size());
  EXPECT_TRUE(Manage(Action::ADD, "data2")) << "a repeat";
  c_->Restart(0, Node::Death::kPower);
  EXPECT_EQ(States(), (std::map<std::string, std::string>{{"data", "serving"}, {"data2", "serving"}}));
  EXPECT_TRUE(c_->Read(0, 0, 1 << 20)->bytes == content);
  EXPECT_EQ(Manage(Action::CONTENT, "data2")->chunks_size(), 1);
  EXPECT_EQ(Manage(Action::CONTENT, "data")->chunks_size(), 0);
}

TEST_F(DisksTest, AFailedDirectoryIsLostAloneAndLeavesItsMarks) {
  Open("bytes that were acknowledged", false);
  Fail2();
  EXPECT_NE(CodeOf(c_->Read(0, 0, 100)), Code::kOk);
  // The order that created it comes once more: an empty replica under the same marks would pass for the member.
  EXPECT_EQ(CodeOf(c_->Create(0)), Code::kStaleVersion);
  EXPECT_EQ(CodeOf(c_->Create(0, kFirst, false, 2)), Code::kStaleVersion);
  ASSERT_TRUE(c_->Create(0, kSecond, false, 3));
  EXPECT_TRUE(Has("data"));
  EXPECT_TRUE(Has("data2")) << "nothing in it is removed";
}

TEST_F(DisksTest, WhatComesBackIsVouchedForByNobody) {
  Open("unsealed", false);
  Fail2();
  Mounted("data2", true);
  ASSERT_TRUE(Manage(Action::ADD, "data2"));
  EXPECT_EQ(c_->Describe(0).replica().length(), 8u);
  EXPECT_FALSE(c_->Describe(0).replica().clean());
  EXPECT_EQ(CodeOf(c_->Write(0, 2, 8, "more")), Code::kReplicaUnclean);
}

// What it had in the page cache went with it, though the machine kept its power.
TEST_F(DisksTest, AfterADirectoryWasAwayPowerDoesNotCountAsKept) {
  for (const bool added : {false, true}) {
    Open("unsealed", false);
    const Incarnation before = c_->Process(0)->server.incarnation();
    Fail2();
    Mounted("data2", true);
    if (added) ASSERT_TRUE(Manage(Action::ADD, "data2"));
    c_->Restart(0, Node::Death::kProcess);
    const auto promise = c_->Advance(0, kFirst, kSecond);
    ASSERT_TRUE(promise) << promise.error().ToString();
    EXPECT_GT(promise->powered_since(), before.value);
  }
}

TEST_F(DisksTest, WhatIsNewerElsewhereCounts) {
  for (const bool restart : {false, true}) {
    Open("old", true);
    Fail2();
    ASSERT_TRUE(c_->Create(0, kSecond, false, 2));
    ASSERT_TRUE(c_->Grant({0}, kSecond));
    ASSERT_TRUE(c_->Write(0, 1, 0, "newer", kSecond));
    ASSERT_TRUE(c_->Seal(0, 5, kSecond));
    Mounted("data2", true);
    if (restart) {
      c_->Restart(0, Node::Death::kPower);
    } else {
      ASSERT_TRUE(Manage(Action::ADD, "data2"));
    }
    EXPECT_EQ(c_->Describe(0).replica().version(), kSecond.value);
    EXPECT_EQ(c_->Read(0, 0, 100, kSecond)->bytes, "newer");
    EXPECT_FALSE(Has("data2"));
    c_->Restart(0, Node::Death::kPower);
    EXPECT_EQ(c_->Read(0, 0, 100, kSecond)->bytes, "newer");
  }
}

TEST_F(DisksTest, ADirectoryGoesByOrderAndTheLastDoesNot) {
  Open("sealed", true);
  ASSERT_TRUE(Manage(Action::REMOVE, "data2"));
  EXPECT_TRUE(Manage(Action::REMOVE, "data2")) << "a repeat";
  EXPECT_EQ(States(), (std::map<std::string, std::string>{{"data", "serving"}}));
  EXPECT_NE(CodeOf(c_->Read(0, 0, 100)), Code::kOk);
  EXPECT_EQ(CodeOf(Manage(Action::REMOVE, "data")), Code::kConflict);
  EXPECT_EQ(CodeOf(Manage(Action::REMOVE, "nowhere")), Code::kNotFound);
  ASSERT_TRUE(Manage(Action::ADD, "data2"));
  EXPECT_EQ(c_->Read(0, 0, 100)->bytes, "sealed");
}

TEST_F(DisksTest, AnyDirectoryIsEnoughForAStartThatReusesNoNumber) {
  Open("sealed", true);
  const Incarnation before = c_->Process(0)->server.incarnation();
  const ServerId id = c_->Process(0)->server.server_id();
  Mounted("data", false);
  c_->disks = "data2";
  c_->Restart(0, Node::Death::kPower);
  EXPECT_EQ(c_->Process(0)->server.server_id(), id);
  EXPECT_EQ(States(), (std::map<std::string, std::string>{{"data", "failed"}, {"data2", "serving"}}));
  EXPECT_EQ(c_->Read(0, 0, 100)->bytes, "sealed");
  const Incarnation alone = c_->Process(0)->server.incarnation();
  EXPECT_GT(alone.value, before.value + ServerState::kLeap) << "the missing one may have gone on by itself";
  Mounted("data", true);
  c_->Restart(0, Node::Death::kPower);
  EXPECT_EQ(c_->Process(0)->server.incarnation().value, alone.value + 1);
}

// ---- a full disk -----------------------------------------------------------------------------------

// A scenario that writes everything a server writes, on a disk that is full sooner or later. What was acknowledged is
// there all the time, whichever write had no room, and after a start on the full disk.
TEST(FullDisk, AtAnyWriteWhatIsValidStaysValid) {
  constexpr uint64_t kPage = 4096;
  const auto run = [](uint64_t capacity, std::vector<uint64_t>* used) {
    sim::Config config;
    config.disk_capacity_bytes = capacity;
    Cluster c(1, 1, config);
    const auto note = [&] {
      const SpaceInfo space = c.nodes[0]->disk().Space();
      if (used != nullptr) used->push_back(space.total_bytes - space.free_bytes);
    };
    note();
    if (!c.Create(0)) return 0;
    EXPECT_TRUE(c.Grant({0}));
    std::string content = RandomBytes(1, 700'000);
    int done = 1;
    if (!c.Write(0, 1, 0, content, kFirst, true)) return done;
    ++done;
    note();
    uint64_t serial = 1;
    for (uint64_t i = 0; i < 6; ++i) {  // each into the redo file, some moved into place
      const std::string piece = RandomBytes(10 + i, 70'000);
      proto::WritePacketRequest packet = c.Packet(0, serial + 1, i * 100'000, piece);
      packet.set_overwrite(true);
      packet.set_sync(i % 3 == 2);
      if (!c.Call<proto::WritePacketResponse>(0, proto::WRITE_PACKET, packet, Buffer::Copy(piece))) break;
      ++serial;
      ++done;
      content.replace(i * 100'000, piece.size(), piece);
    }
    note();
    const auto whole = [&](const char* when) {
      const auto replica = c.Describe(0).replica();
      EXPECT_NE(replica.state(), proto::CORRUPT) << when << ", capacity " << capacity;
      EXPECT_EQ(replica.length(), content.size()) << when << ", capacity " << capacity;
    };
    whole("after the writes");
    const bool sealed = c.Seal(0, content.size()).has_value();
    done += sealed;
    whole("after the seal");
    c.Restart(0, Node::Death::kPower);
    whole("after a start");
    if (!sealed) return done;
    EXPECT_TRUE(c.Read(0, 0, 1 << 20)->bytes == content) << "capacity " << capacity;
    // Its copy of the meta file may have no room: then it is deleted all the same, and its bytes are kept.
    EXPECT_TRUE(c.Delete(0, kFirst, c.Describe(0).replica().instance())) << "capacity " << capacity;
    note();
    c.Restart(0, Node::Death::kPower);
    std::string kept;
    for (const std::string& path : c.nodes[0]->disk().Files()) {
      if (path.starts_with("data/quarantine/") && path.ends_with(".data")) kept = *c.nodes[0]->disk().Contents(path);
    }
    EXPECT_TRUE(kept == content) << "capacity " << capacity;
    return done + 1;
  };
  std::vector<uint64_t> used;
  const int all = run(uint64_t{1} << 40, &used);
  ASSERT_EQ(used.size(), 4u);
  const uint64_t most = *std::ranges::max_element(used);
  int failed = 0, partly = 0;
  for (uint64_t capacity = used[1]; capacity <= most + 20 * kPage; capacity += 3 * kPage) {
    const int done = run(capacity, nullptr);
    failed += done < all;
    partly += done > 1 && done < all;
  }
  EXPECT_GT(failed, 0);
  EXPECT_GT(partly, 0) << "no write in the middle had no room";
}

}  // namespace
}  // namespace picket::cs
