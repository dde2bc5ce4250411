// What the master knows of mirrors.
#include "proto/cluster_status.pb.h"
#include "proto/mirrors.pb.h"
#include "proto/xattr.pb.h"
#include "tests/sim/guards/guard_scene.h"

namespace picket::sim {
namespace {

class MirrorRecords : public GuardScene {
 protected:
  std::string Tell(const std::string& action, const std::string& end = "", const std::string& more = "") {
    return Try<proto::MIRROR>(fmt::format("action: {} path: '/data/out' end {{ {} }} {}", action, end, more));
  }
  uint64_t Failures(const std::string& name = "mirrors") {
    world_.RunFor(5s);
    const auto reply = Send(proto::CLUSTER_STATUS, "");
    proto::ClusterStatusResponse status;
    EXPECT_TRUE(reply && status.ParseFromString(reply->body)) << said_;
    for (const proto::CheckResult& check : status.checks()) {
      if (check.name() == name) return check.failures();
    }
    return UINT64_MAX;
  }
};

TEST_F(MirrorRecords, AMirrorThatStopsOrFailsIsReportedUntilItSucceedsOrEnds) {
  EXPECT_EQ(Tell("FAIL", "failure: 'refused'"), "ok");
  EXPECT_EQ(Failures(), 0U);
  Tell("SUCCEED", "peer: 'a' max_lag_ms: 60000");
  Tell("FAIL", "peer: 'another' failure: 'refused'");
  EXPECT_EQ(Failures(), 0U);
  world_.RunFor(1min);
  EXPECT_EQ(Failures(), 1U);
  Tell("SUCCEED");
  EXPECT_EQ(Failures(), 0U);
  Tell("FAIL", "failure: 'down'");
  EXPECT_EQ(Failures(), 1U);
  Tell("PROMOTE");
  Tell("FAIL", "failure: 'fenced'");
  world_.RunFor(1min);
  EXPECT_EQ(Failures(), 0U);
  Tell("DEMOTE");
  EXPECT_EQ(Failures(), 0U);
  world_.RunFor(1min);
  EXPECT_EQ(Failures(), 1U);
  Tell("FORGET");
  EXPECT_EQ(Failures(), 0U);
}

TEST_F(MirrorRecords, AUsersRecordsAreLimitedAndEndWithTheDirectory) {
  Must<proto::SET_ATTRIBUTES>("path: '/data/out' owner: 'ann'");
  for (int i = 0; i <= 64; ++i) {
    const std::string end = fmt::format("is_source: true peer: '{}' max_lag_ms: 1 failure: 'secret'", i);
    EXPECT_EQ(Tell("FAIL", end, "caller { user: 'ann' }"), i < 64 ? "ok" : "QUOTA_EXCEEDED");
  }
  EXPECT_EQ(Failures(), 0U);
  EXPECT_EQ(Failures("user_mirrors"), 64U);
  EXPECT_EQ(Must<proto::MIRROR>("path: '/' caller { user: 'ann' }").ends(0).failure(), "secret");
  EXPECT_NE(Must<proto::MIRROR>("path: '/' caller { user: 'bob' }").ends(0).failure(), "secret");
  Must<proto::DELETE>("path: '/data/out' skip_trash: true");
  EXPECT_EQ(Failures("user_mirrors"), 0U);
  Must<proto::MKDIR>("path: '/data/out'");
  Must<proto::SET_ATTRIBUTES>("path: '/data/out' owner: 'ann'");
  EXPECT_EQ(Tell("BEGIN", "", "caller { user: 'ann' }"), "ok");
}

TEST_F(MirrorRecords, ALongListComesInPages) {
  for (int i = 0; i < 50; ++i) {
    ASSERT_EQ(Tell("FAIL", fmt::format("is_source: true peer: '{}' max_lag_ms: 1 failure: '{:9000}'", i, "")), "ok");
  }
  const auto first = Must<proto::MIRROR>("path: '/'");
  proto::MirrorRequest next;
  next.set_path("/");
  next.set_cursor(first.cursor());
  const auto reply = Send(proto::MIRROR, next.SerializeAsString());
  proto::MirrorResponse second;
  ASSERT_TRUE(reply && second.ParseFromString(reply->body));
  EXPECT_EQ(first.ends_size() + second.ends_size(), 50);
  EXPECT_EQ(second.cursor(), "");
}

TEST_F(MirrorRecords, AGuardCountsTheGrantsOfItsLock) {
  EXPECT_EQ(Set(), "ok");
  TakeLock();
  TakeLock();
  EXPECT_EQ(Must<proto::GUARD>("action: GET path: '/data/out'").guards(0).times_locked(), 2U);
}

TEST_F(MirrorRecords, NoOpenFileGetsAnETagAndNoPinnedDirectoryBecomesAPrefix) {
  EXPECT_EQ(Set(), "ok");
  Must<proto::CREATE>("path: '/free/f' holder: 7");
  EXPECT_EQ(Try<proto::XATTR>("action: SET_OBJECT path: '/free/f' object { content_tag { etag: 'a' } }"),
            "LEASE_CONFLICT");
  for (const std::string path : {"/free", "/data"}) {
    Must<proto::XATTR>(fmt::format("action: SET_OBJECT path: '{}' object {{ implicit: true }}", path));
    EXPECT_EQ(Must<proto::STAT>(fmt::format("path: '{}'", path)).status().implicit(), path == "/free");
  }
}

}  // namespace
}  // namespace picket::sim
