// Outside tokens (I690 to I692).
#include <gmock/gmock.h>

#include "common/base/inode_path.h"
#include "proto/guards.pb.h"
#include "proto/links.pb.h"
#include "tests/sim/locks/lock_scene.h"

namespace picket::sim {
namespace {

class OutsideTokens : public LockScene {
 protected:
  ErrorDetail RefusalOf(const LockOptions& options, const std::string& path = kLock) {
    const Contender& contender = Take(options, path);
    return contender.state() == "waits" || contender.taken() ? ErrorDetail::kNone : contender.taken().error().detail;
  }
  Result<proto::GuardResponse> Send(const Contender& client, const proto::GuardRequest& request) {
    return RunTask(world_, client.node, client.fs->Guard(request)).value();
  }
  std::string Reset(const Contender& client, std::optional<uint64_t> mark, const std::string& path = kLock) {
    proto::GuardRequest request;
    request.set_action(proto::GuardRequest::RESET);
    request.set_path(path);
    if (mark) request.set_mark(*mark);
    return Outcome(Send(client, request));
  }
  int CountMarks(const Contender& client, const std::string& under) {
    proto::GuardRequest request;
    request.set_action(proto::GuardRequest::LIST_MARKS);
    request.set_path(under);
    for (int count = 0;;) {
      const auto page = Send(client, request).value();
      count += page.marks_size();
      if (page.next_path().empty()) return count;
      request.set_after_path(page.next_path());
    }
  }
  void LoseHistory() {
    proto::CancelCloneRequest order;
    *order.mutable_header() = HeaderFor(0);
    order.mutable_header()->mutable_epoch()->set_number(9);
    ASSERT_EQ(Ask(0, proto::CANCEL_CLONE, order), Code::kOk);
    server(0).Restart();
    world_.RunFor(1s);
    ASSERT_TRUE(Do(fs_->admin().Adopt({})).value().history_lost());
    Reboot(master());
  }
  // Token 7 arrives while token 6 waits for the recovery of the open file.
  void ExpectTheHighestToWinAfterASlowRecovery() {
    LoseRequests(proto::BEGIN_RECOVERY, "", 100'000);
    const Contender& lower = Take({.token = 6});
    const Contender& higher = Take({.token = 7});
    world_.RunFor(2s);
    EXPECT_EQ(higher.state(), "waits");
    NothingIsLostAnyMore();
    world_.RunFor(40s);
    EXPECT_EQ(lower.state(), "STALE_LOCK");
    EXPECT_EQ(higher.state(), "OK");
    EXPECT_FALSE(Close());
    writer_.reset();
  }
};

TEST_F(OutsideTokens, AHigherOneTakesOverAtOnceAndALowerOneIsRefused) {
  const auto old_job = Under(Take({.token = 0}));
  const Contender& leader = Take({.token = UINT64_MAX});
  ASSERT_EQ(leader.state(), "OK");
  EXPECT_EQ(Outcome(Do(old_job->Mkdir("/d", false, 0755))), "STALE_LOCK");
  EXPECT_EQ(RefusalOf({.wait = 1min, .token = 0}), ErrorDetail::kTokenTooLow);
  Release(leader);
  Reboot(master(), Node::Death::kPower);
  EXPECT_EQ(RefusalOf({.token = UINT64_MAX - 1}), ErrorDetail::kTokenTooLow);
}

TEST_F(OutsideTokens, AHigherOneSkipsTheLockDelay) {
  Take({.token = 1});
  ASSERT_TRUE(Do(fs_->RecoverLease(kLock, true)));
  EXPECT_EQ(Take({.token = 2}).state(), "OK");
}

TEST_F(OutsideTokens, AnEqualOneNeedsTheSameWriter) {
  Take({.writer_id = "a", .token = 5});
  EXPECT_EQ(RefusalOf({.writer_id = "b", .token = 5}), ErrorDetail::kTokenTooLow);
  EXPECT_EQ(RefusalOf({.writer_id = "a", .token = 4}), ErrorDetail::kTokenTooLow);
  EXPECT_EQ(Take({.writer_id = "a", .token = 5}).state(), "OK");
  const auto lock = Do(fs_->Lock(kLock, {.token = 6})).value();
  ASSERT_EQ(RefusalOf({.token = 6}), ErrorDetail::kTokenTooLow);
  EXPECT_EQ(Outcome(Do(fs_->Lock(kLock, {.token = 6}))), "LEASE_CONFLICT");
  ASSERT_TRUE(Do(LockSession::Release(lock, 1min)));
  EXPECT_EQ(Outcome(Do(fs_->Lock(kLock, {.token = 6}))), "OK");
}

TEST_F(OutsideTokens, AClaimWithoutOneIsRefused) {
  Take({.shared = true});
  const Contender& waiter = Take();
  Release(Take({.token = 5}));
  EXPECT_EQ(waiter.state(), "PERMISSION_DENIED");
  EXPECT_EQ(RefusalOf({.shared = true}), ErrorDetail::kTokenRequired);
  EXPECT_EQ(Take({}).state(), "PERMISSION_DENIED");
  EXPECT_EQ(Take({.shared = true, .token = 6}).state(), "INVALID_ARGUMENT");
}

TEST_F(OutsideTokens, NoOtherNameLeadsRoundTheMark) {
  Release(Take({.token = 5}));
  const std::string by_inode = PathAt(Do(fs_->Stat(kLock))->inode());
  EXPECT_EQ(RefusalOf({}, by_inode), ErrorDetail::kTokenRequired);
  EXPECT_EQ(Take({.token = 6}, by_inode).state(), "INVALID_ARGUMENT");
  EXPECT_EQ(RefusalOf({.token = 4}, "//locks//l"), ErrorDetail::kTokenTooLow);
  proto::LinkRequest link;
  link.set_existing(kLock);
  link.set_path("/link");
  using Linked = proto::Messages<proto::LINK>::Response;
  ASSERT_TRUE(Do(fs_->master().Mutate<Linked>(proto::LINK, link, me().Now() + 1min)));
  EXPECT_EQ(RefusalOf({.token = 4}, "/link"), ErrorDetail::kTokenRequired);
  EXPECT_EQ(Take({.token = 6}).state(), "OK");
}

TEST_F(OutsideTokens, TheMarkOutlivesTheFile) {
  Release(Take({.token = 5}));
  ASSERT_TRUE(Do(fs_->WriteFile(kLock, Buffer::Copy("new"), {.overwrite = true})));
  EXPECT_EQ(RefusalOf({.token = 4}), ErrorDetail::kTokenTooLow);
  ASSERT_TRUE(Do(fs_->Remove(kLock, false, true)));
  EXPECT_EQ(RefusalOf({}), ErrorDetail::kTokenRequired);
  const auto old_job = Under(Take({.token = 6}));
  ASSERT_TRUE(Do(fs_->Rename("/locks", "/moved", false)));
  EXPECT_EQ(RefusalOf({.token = 5}), ErrorDetail::kTokenTooLow);
  Release(Take({.token = 7}));
  ASSERT_TRUE(Do(fs_->Rename("/moved/l", kLock, true)));
  EXPECT_EQ(Outcome(Do(old_job->Mkdir("/d", false, 0755))), "STALE_LOCK");
}

TEST_F(OutsideTokens, TheNewLeaderWaitsForTheStreamsOfTheOldOne) {
  ClosedFile(10);
  const auto job = Under(Take({.token = 5}));
  writer_ = Do(job->OpenForAppend("/f", {})).value();
  WriteAndFlush(10, 10);
  ExpectTheHighestToWinAfterASlowRecovery();
}

TEST_F(OutsideTokens, TheMarkIsComparedAgainAfterTheRecoveryOfTheLockFile) {
  OpenFile(10, 3, kLock);
  ExpectTheHighestToWinAfterASlowRecovery();
}

TEST_F(OutsideTokens, OnlyTheOwnerResetsAMark) {
  const Contender& owner = Take({.token = 1000});
  EXPECT_EQ(Reset(NewClient("bob"), {}), "PERMISSION_DENIED");
  EXPECT_EQ(Reset(owner, {}, "/locks"), "IS_DIRECTORY");
  EXPECT_EQ(Reset(owner, {}, "/none"), "NOT_FOUND");
  EXPECT_EQ(Reset(owner, 5), "OK");
  EXPECT_EQ(RefusalOf({.token = 4}), ErrorDetail::kTokenTooLow);
  Release(Take({.token = 5}));
  EXPECT_EQ(RefusalOf({.token = 5}), ErrorDetail::kTokenTooLow);
  EXPECT_EQ(Reset(owner, {}), "OK");
  EXPECT_EQ(Take({}).state(), "OK");
}

TEST_F(OutsideTokens, ALostHistorySuspendsTheMarkUntilItIsReset) {
  Release(Take({.token = 5}));
  ASSERT_NO_FATAL_FAILURE(LoseHistory());
  EXPECT_EQ(RefusalOf({.token = 6}), ErrorDetail::kMarkSuspended);
  EXPECT_EQ(RefusalOf({}), ErrorDetail::kTokenRequired);
  EXPECT_EQ(Reset(NewClient(), 8), "OK");
  EXPECT_EQ(RefusalOf({.token = 7}), ErrorDetail::kTokenTooLow);
  EXPECT_EQ(Take({.token = 8}).state(), "OK");
}

TEST_F(OutsideTokens, ALostHistoryMayHaveHeldTheFirstToken) {
  Release(Take());
  ASSERT_NO_FATAL_FAILURE(LoseHistory());
  Release(Take());
  EXPECT_EQ(RefusalOf({.token = 6}), ErrorDetail::kMarkSuspended);
  EXPECT_EQ(Reset(NewClient(), {}), "OK");
  EXPECT_EQ(CountMarks(NewClient(), "/"), 0);
  EXPECT_EQ(Take({.token = 6}).state(), "OK");
  EXPECT_EQ(Take({.token = 1}, "/locks/new").state(), "STALE_LOCK");  // its file may have been lost too
  proto::GuardRequest resume;
  resume.set_action(proto::GuardRequest::RESUME);
  EXPECT_EQ(Outcome(Send(NewClient("bob"), resume)), "PERMISSION_DENIED");
  EXPECT_EQ(Outcome(Send(NewClient(), resume)), "OK");
  EXPECT_EQ(Take({.token = 1}, "/locks/new").state(), "OK");
}

TEST_F(OutsideTokens, UsersListTheirOwnMarks) {
  const Contender& root = Take({.token = 1}, "/locks/annex");
  const Contender& ann = NewClient("ann");
  ASSERT_TRUE(RunTask(world_, ann.node, ann.fs->Mkdir("/locks/ann", false, 0700)).value());
  for (int i = 0; i <= 60; ++i) ASSERT_EQ(Reset(ann, 1, "/locks/ann/" + std::to_string(i)), "OK");
  EXPECT_EQ(Reset(root, {}, "/locks/ann/0"), "OK");
  EXPECT_EQ(CountMarks(ann, "/"), 60);
  EXPECT_EQ(CountMarks(root, "/"), 61);
  EXPECT_EQ(CountMarks(root, "/locks/ann"), 60);
  EXPECT_EQ(CountMarks(NewClient("bob"), "/"), 0);
}

}  // namespace
}  // namespace picket::sim
