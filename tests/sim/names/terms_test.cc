// Name leases when the master changes (I1026, I1027).
#include "proto/group.pb.h"
#include "tests/sim/names/name_scene.h"

namespace picket::sim {
namespace {

class NamesAfterRestart : public NameScene {
 protected:
  // How long after a crash the first user's request waits at a master that answers.
  Nanos WaitAfterCrash() {
    cluster_.Stop(master(), Node::Death::kPower);
    cluster_.Boot(&master());
    for (int i = 0; i < 1000 && Try(admin_, proto::HELLO) != "ok"; ++i) world_.RunFor(5ms);
    const Nanos begun = world_.now();
    EXPECT_EQ(Try(admin_, proto::STAT, "path: '/out/d'"), "ok");
    return world_.now() - begun;
  }
};

TEST_F(NamesAfterRestart, RequestsWaitOnlyIfLeasesMayBeOut) {
  EXPECT_LT(WaitAfterCrash(), kAtOnce);
  NewHolder(ann_);
  EXPECT_GT(WaitAfterCrash(), 850ms);
  EXPECT_GT(WaitAfterCrash(), 850ms);
  world_.RunFor(70s);
  EXPECT_LT(WaitAfterCrash(), kAtOnce);
}

TEST_F(NamesAfterRestart, AnOrderlyStopSparesTheWait) {
  Holder mount = NewHolder(ann_);
  const auto left = Begin({.node = &master(), .user = ""}, internal::AsUnit(Cluster::RoleOf(master())->Leave()));
  world_.RunFor(kAtOnce);
  EXPECT_FALSE(left->value);
  EXPECT_EQ(Poll(mount).lease_ms(), 0U);
  Poll(mount, "wish: RETURN");
  world_.RunFor(kAtOnce);
  EXPECT_TRUE(left->value);
  EXPECT_LT(WaitAfterCrash(), kAtOnce);
}

class NamesInGroup : public NameScene {
 protected:
  NamesInGroup() : NameScene(Setup::kGroup) {
    world_.RunFor(7s);  // the standbys are ready
    first_ = &master();
    mount_ = NewHolder(ann_);
  }
  bool SuccessorServes() {
    const Master* const role = Cluster::RoleOf(master());
    return &master() != first_ && role != nullptr && role->active();
  }
  // Renews every 20 ms for as long as the first master answers. Returns when the last lease ends.
  Nanos RenewToTheEnd() {
    Nanos end{};
    for (int i = 0; i < 500 && &master() == first_; ++i, world_.RunFor(20ms)) {
      const Nanos sent = world_.now();
      const auto reply = Send(ann_, proto::NAME_LEASE, PollText(mount_, ""));
      proto::NameLeaseResponse response;
      if (!reply || !response.ParseFromString(reply->body)) break;
      end = std::max(end, sent + response.lease_ms() * 1ms);
    }
    return end;
  }

  Node* first_ = nullptr;
  Holder mount_;
};

TEST_F(NamesInGroup, ALeaseEndsWithTheTenureSoASuccessorDoesNotWait) {
  cluster_.group()->etcd().SetTap(
      [this](Node& sender, const KvTxn&) { return &sender == first_ ? EtcdFault::kLostRequest : EtcdFault::kNone; });
  const Nanos lease_end = RenewToTheEnd();
  EXPECT_LE(lease_end, world_.now()) << "the master has just lost its tenure";
  ASSERT_TRUE(world_.RunUntil([this] { return SuccessorServes(); }, 10s));
  EXPECT_EQ(After(kAtOnce, Begin(admin_, proto::STAT, "path: '/out/d'")), "ok");
  EXPECT_EQ(Try(ann_, proto::STAT, "path: '/out/d'" + Stamp(mount_)), "CONFLICT");
}

TEST_F(NamesInGroup, AFailoverAsksTheLeasesBack) {
  const Pending poll = Begin(ann_, proto::NAME_LEASE, PollText(mount_, "wait_ms: 5000"));
  const Pending failover = Begin(admin_, proto::FAILOVER, "");
  EXPECT_EQ(After(kAtOnce, poll), "ok");
  ASSERT_EQ(After(kAtOnce, failover), "waits");
  EXPECT_EQ(Poll(mount_).lease_ms(), 0U);
  Poll(mount_, "wish: RETURN");
  EXPECT_EQ(After(kAtOnce, failover), "ok");
  EXPECT_TRUE(world_.RunUntil([this] { return SuccessorServes(); }, 500ms));
}

TEST_F(NamesInGroup, AMasterThatMustResignLetsItsLeasesEnd) {
  store().Condemn(Error(Code::kCorrupt, "a table is damaged"));
  const Nanos lease_end = RenewToTheEnd();
  ASSERT_TRUE(world_.RunUntil([this] { return SuccessorServes(); }, 10s));
  EXPECT_GE(world_.now(), lease_end);
  EXPECT_LT(world_.now(), lease_end + 600ms);
}

}  // namespace
}  // namespace picket::sim
