// The journal is one chain with one writer, and every member's database is a prefix of it (I150 to I153, I155).
#include "master/operations/group/catch_up_log.h"
#include "tests/sim/group/group_scene.h"

namespace picket::sim {
namespace {

using GroupJournal = GroupScene;

TEST_F(GroupJournal, RefusesADeposedMaster) {
  const uint32_t before = epoch();
  member(0).Pause();
  ASSERT_TRUE(AwaitEpochAfter(before));
  member(0).Resume();
  Settle();
  EXPECT_TRUE(Logged("the journal refused"));
  EXPECT_EQ(epoch(), before + 1);
  EXPECT_EQ(StatusOf(member(0)).self().role(), "standby");
  ExpectEqualMembers();
}

TEST_F(GroupJournal, TakesEachEntryOnceWhateverItsWriterHears) {
  const uint32_t before = epoch();
  for (const EtcdFault fault : {EtcdFault::kLostRequest, EtcdFault::kLostResponse, EtcdFault::kLate,
                                EtcdFault::kAppliedButFailed, EtcdFault::kFailedThenLate}) {
    Disturb(member(0), "/log/", fault);
    EXPECT_EQ(MakeDirectory(fmt::format("/d{}", static_cast<int>(fault))), Code::kOk);
  }
  world_.RunFor(etcd().config().late_max);
  EXPECT_EQ(epoch(), before);
  ExpectEqualMembers();
}

TEST_F(GroupJournal, AnEntryThatNeverLandedLeavesNoTrace) {
  Disturb(member(0), "/log/", EtcdFault::kLostRequest, SIZE_MAX);
  const uint32_t before = epoch();
  EXPECT_EQ(MakeDirectory("/d"), Code::kOk);
  EXPECT_EQ(epoch(), before + 1);
  etcd().HealAll();
  Settle();
  EXPECT_EQ(ProblemOf(member(0)), "");
  ExpectEqualMembers();
}

TEST_F(GroupJournal, ATakeoverThatLandsAgainChangesNothing) {
  const uint32_t before = epoch();
  Stop(0);
  Stop(2);
  Disturb(member(1), "/seat", EtcdFault::kFailedThenLate);
  EXPECT_EQ(MakeDirectory("/d"), Code::kOk);
  world_.RunFor(etcd().config().late_max);
  EXPECT_EQ(epoch(), before + 1);
  EXPECT_TRUE(Exists("/d"));
}

TEST_F(GroupJournal, ATermBeginsWithEveryEntry) {
  constexpr size_t kSeveralReads = 700;
  member(1).Pause();
  MakeDirectories(kSeveralReads);
  const uint32_t before = epoch();
  Stop(0);
  Stop(2);
  member(1).disk().faults.extra_latency = 300ms;  // the lease is over long before it has caught up
  member(1).Resume();
  ASSERT_TRUE(AwaitEpochAfter(before, 1min));
  ExpectDirectories(kSeveralReads);
}

TEST_F(GroupJournal, AnAlteredEntryIsNotApplied) {
  member(1).Pause();
  world_.RunFor(100ms);
  MakeDirectories(1);
  KvTxn alter;
  for (KvRow& row : etcd().store().Read({"/", "0"})) {
    const size_t name = row.value.find("d0");
    if (!row.key.contains("/log/") || name == std::string::npos) continue;
    row.value[name] = 'e';
    alter.puts.push_back({row.key, row.value});
  }
  ASSERT_TRUE(!alter.puts.empty() && etcd().store().Txn(alter));
  member(1).Resume();
  world_.RunFor(3s);
  EXPECT_THAT(ProblemOf(member(1)), testing::HasSubstr("was not written by a master of this cluster"));
  EXPECT_GT(StatusOf(member(1)).self().lag(), 0u);
}

class GroupLargeEntry : public GroupScene {
 protected:
  GroupLargeEntry() {
    for (int i = 0; i < 1000; ++i) deep_ += "/abcdefg";
  }
  static constexpr const char* kSecondPiece = "/0000000000000001";
  static bool PutsSecondPiece(const KvTxn& txn) {
    return std::ranges::any_of(txn.puts, [](const KvTxn::Put& put) { return put.key.ends_with(kSecondPiece); });
  }
  std::string deep_;
};

TEST_F(GroupLargeEntry, IsVoidIfItsWriterDiesBetweenTwoPieces) {
  bool reached = false;
  etcd().SetTap([&](Node&, const KvTxn& txn) {
    reached = reached || PutsSecondPiece(txn);
    return PutsSecondPiece(txn) ? EtcdFault::kLostRequest : EtcdFault::kNone;
  });
  const auto impatient = Client(1s);
  EXPECT_FALSE(Do(impatient->Mkdir(deep_, true, 0755)));
  EXPECT_TRUE(reached);
  Stop(0, Node::Death::kPower);
  etcd().HealAll();
  EXPECT_EQ(CodeOf(Do(fs_->Stat("/abcdefg"))), Code::kNotFound);
  EXPECT_TRUE(Do(fs_->Mkdir(deep_, true, 0755)));
  Start(0);  // it reads its own void piece, and then a whole entry of several
  Settle();
  EXPECT_EQ(Marks("member_copied"), 0u);
  ExpectEqualMembers();
}

class GroupTrimming : public GroupScene {
 protected:
  GroupTrimming() : GroupScene(EagerTrimming()) {}
  // m1 is behind the trimmed journal, and stopped.
  void LeaveBehind() {
    world_.RunFor(CatchUpLog::kGrace + 10s);  // since the members joined
    Stop(1);
    world_.RunFor(5s);
    MakeDirectories(10);
    world_.RunFor(3s);
    EXPECT_EQ(MakeDirectory("/last"), Code::kOk);
    world_.RunFor(3s);
  }
};

TEST_F(GroupTrimming, KeepsWhatNoDiskHas) {
  for (Node* master : cluster_.masters()) master->disk().faults.hung = true;
  MakeDirectories(10);
  world_.RunFor(5s);
  for (Node* master : cluster_.masters()) {
    master->disk().faults = {};
    master->Restart(Node::Death::kPower);
  }
  ExpectDirectories(10);
  ExpectEqualMembers();
}

TEST_F(GroupTrimming, WaitsForALiveStandbyThatLags) {
  member(1).disk().faults.hung = true;
  MakeDirectories(1);
  world_.RunFor(1s);
  for (const char* path : {"/a", "/b", "/c"}) {
    EXPECT_EQ(MakeDirectory(path), Code::kOk);
    world_.RunFor(5s);
  }
  member(1).disk().faults = {};
  Settle();
  EXPECT_GT(Marks("journal_trimmed"), 0u);
  EXPECT_EQ(Marks("member_copied"), 0u);
}

TEST_F(GroupTrimming, AStandbyThatWasLeftBehindFetchesACopyAndTakesOver) {
  LeaveBehind();
  Start(1);
  Settle();
  EXPECT_EQ(Marks("member_copied"), 1u);
  ASSERT_TRUE(FailOver(AddressOf(member(1)).ToString()));
  ExpectDirectories(10);
  EXPECT_EQ(&master(), &member(1));
  ExpectEqualMembers();
}

TEST_F(GroupTrimming, OneCopyIsEnoughThoughTheJournalIsTrimmedPastIt) {
  LeaveBehind();
  Start(1);
  ASSERT_TRUE(world_.RunUntil([&] { return Marks("member_copied") == 1; }, 1min));
  Stop(1);  // as long as a large copy takes to install
  world_.RunFor(5s);
  for (int i = 0; i < 1500; ++i) ASSERT_EQ(MakeDirectory(fmt::format("/{:0>200}", i)), Code::kOk);  // several blocks
  world_.RunFor(5s);
  Start(1);
  Settle();
  EXPECT_EQ(Marks("member_copied"), 1U);
  EXPECT_GT(Marks("member_followed_kept_entries"), 0U);

  // The entries are not kept for ever.
  Stop(1);
  world_.RunFor(CatchUpLog::kGrace + 5s);
  for (const char* path : {"/later", "/latest"}) {
    EXPECT_EQ(MakeDirectory(fmt::format("{:x<200}", path)), Code::kOk);
    world_.RunFor(70s);
  }
  Start(1);
  Settle();
  EXPECT_EQ(Marks("member_copied"), 2U);
  ExpectEqualMembers();
}

TEST_F(GroupTrimming, AStandbyThatWasLeftBehindNeverTakesOverWithoutACopy) {
  LeaveBehind();
  const uint32_t before = epoch();
  Stop(0);
  Stop(2);
  Start(1);
  EXPECT_FALSE(AwaitEpochAfter(before, 30s));
  EXPECT_THAT(ProblemOf(member(1)), testing::HasSubstr("no longer has the entry"));
  EXPECT_THAT(ProblemOf(member(1)), testing::HasSubstr("group create --anew --accept-loss --dir /picket'"));
  Start(2);
  ExpectDirectories(10);
}

TEST_F(GroupTrimming, ACopySurvivesAPowerCutAtEveryStep) {
  LeaveBehind();
  // Fetching and installing happen in two lives of the process, and a restart clears the disk's countdown.
  bool cut = true;
  uint64_t step = 1;
  for (; cut && !HasFailure(); ++step) {
    cut = false;
    for (int life = 0; life < 2 && !cut; ++life) {
      Start(1);
      member(1).disk().faults.lose_power_at = step;
      world_.RunUntil([&] { return !member(1).alive(); }, 1s);
      cut = !member(1).powered();
      Stop(1);
    }
    ASSERT_LT(step, 500u);
  }
  Start(1);
  Settle();
  // A cut can come between the end of the copy and its mark. Nothing but a copy can have made the members equal.
  EXPECT_GT(step, 10u);
  EXPECT_EQ(Marks("member_followed_kept_entries"), 0u);
  ExpectEqualMembers();
}

TEST_F(GroupJournal, AStandbyWithADamagedDirectoryFetchesACopy) {
  MakeDirectories(10);
  Settle();
  member(1).Restart();  // which moves the rows into a table
  Settle();
  Stop(1);
  size_t damaged = 0;
  for (const std::string& path : member(1).disk().Files()) {
    if (path.ends_with(".ldb") && member(1).disk().FlipBit(path, 20, 0)) ++damaged;
  }
  ASSERT_GT(damaged, 0u);
  Start(1);
  Settle();
  EXPECT_EQ(Marks("member_copied"), 1u);
  ExpectEqualMembers();
}

}  // namespace
}  // namespace picket::sim
