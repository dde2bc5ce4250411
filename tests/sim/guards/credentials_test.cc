// Tokens, access keys and user names that carry locks (I700 to I702).
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "client/core/delegation.h"
#include "client/core/session/lock_session.h"
#include "client/gateway/base/client_locks.h"
#include "common/identity/fenced_credential.h"
#include "common/identity/sequencer_text.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {
namespace {

class FencedCredentials : public SecureScene {
 protected:
  struct Job {
    std::shared_ptr<LockSession> lock;
    std::string sequencer;
    proto::DelegationToken token;
    proto::DelegationToken key;
  };

  explicit FencedCredentials(size_t masters = 1) : SecureScene(proto::SecurityState::REQUIRED, masters) {}

  Result<proto::DelegationResponse> Delegate(const std::string& request, std::vector<std::string> sequencers = {}) {
    FileSystem fs = ann_.fs->As({.user = "ann", .sequencers = std::move(sequencers)});
    return Do(ann_, CallDelegation(&fs, FromText<proto::DelegationRequest>(request)));
  }
  Job StartJob(const std::string& path = "/all/lock") {
    Job job;
    job.lock = Do(ann_, ann_.fs->Lock(path, {})).value();
    job.sequencer = SequencerText(job.lock->sequencer());
    job.token = Delegate("action: ISSUE_FENCED", {job.sequencer}).value().token();
    job.key = Delegate("action: ISSUE_FENCED_ACCESS_KEY", {job.sequencer}).value().token();
    return job;
  }
  void EndJob(const Job& job) { EXPECT_EQ(Said(Do(ann_, LockSession::Release(job.lock, 1min))), ""); }

  // What a gateway of any release says about the job's clients.
  static std::vector<CallContext> ClientsOf(const Job& job) {
    const std::string& mark = job.token.real_user();
    return {
        {.user = "ann", .real_user = mark, .authentication = proto::Caller::TOKEN, .token_number = job.token.number()},
        {.user = "ann", .real_user = mark, .authentication = proto::Caller::BLOCK_TOKEN},
        {.user = "ann", .real_user = mark, .authentication = proto::Caller::TICKET},
        {.user = "ann", .authentication = proto::Caller::ACCESS_KEY, .token_number = job.key.number()}};
  }
  std::string_view ChangeAs(CallContext client) {
    FileSystem fs = gateway_.fs->As(std::move(client));
    return CodeOf(Do(gateway_, fs.Mkdir(fmt::format("/all/{}", ++directories_), false, 0755)));
  }
  void ExpectChanges(const Job& job, std::string_view code) {
    for (const CallContext& client : ClientsOf(job)) EXPECT_EQ(ChangeAs(client), code) << client.authentication;
  }
  std::vector<Result<proto::CheckCredentialResponse>> ChecksOf(const Job& job) {
    FileSystem* const fs = gateway_.fs.get();
    const Mono deadline = gateway_.node.Now() + 1min;
    return {Do(gateway_, CheckDelegationToken(fs, EncodeTokenIdentifier(job.token), deadline)),
            Do(gateway_, CheckGatewayClient(fs, ClientsOf(job)[2], deadline)),
            Do(gateway_, CheckAccessKey(fs, job.key.access_key_id(), deadline))};
  }
  static std::string OfAnotherCluster(const Job& job) {
    proto::Sequencer foreign = job.lock->sequencer();
    foreign.set_cluster("another");
    return SequencerText(foreign);
  }

  Client& gateway_ = Connect({.role = Role::kHost, .name = "sim"}, "");

 private:
  int directories_ = 0;
};

TEST_F(FencedCredentials, TheMasterAppliesTheLocksOfEachJob) {
  const Job old = StartJob();
  ExpectChanges(old, "OK");
  EndJob(old);
  const Job next = StartJob();
  ExpectChanges(old, "STALE_LOCK");
  ExpectChanges(next, "OK");

  CallContext with_both = ClientsOf(old).back();
  with_both.sequencers = {next.sequencer};
  EXPECT_EQ(ChangeAs(with_both), "STALE_LOCK");
  CallContext other_user = ClientsOf(next).front();
  other_user.user = "bob";
  EXPECT_EQ(ChangeAs(other_user), "STALE_LOCK");
  CallContext by_kerberos = ClientsOf(next).front();
  by_kerberos.authentication = proto::Caller::KERBEROS;
  EXPECT_EQ(ChangeAs(by_kerberos), kDenied);
}

TEST_F(FencedCredentials, OneThatIsPurgedOrCancelledDoesNotBecomeUnfenced) {
  const Job old = StartJob();
  EndJob(old);
  world_.RunFor(2min);
  ExpectChanges(old, "STALE_LOCK");
  FileSystem purged = gateway_.fs->As(ClientsOf(old).back());
  EXPECT_THAT(Said(Do(gateway_, purged.Stat("/"))), testing::HasSubstr("has ended with its lock"));
  // The sessions of the user's other jobs depend on this request.
  const auto renewal = FromText<proto::RenewRequest>("holder: 7");
  EXPECT_EQ(
      Said(Do(gateway_, purged.master().Read<proto::RenewResponse>(proto::RENEW, renewal, gateway_.node.Now() + 1min))),
      "");

  const Job job = StartJob();
  EXPECT_EQ(Said(Delegate(fmt::format("action: CANCEL number: {}", job.token.number()))), "");
  EXPECT_EQ(Said(Delegate(fmt::format("action: CANCEL_ACCESS_KEY access_key_id: '{}'", job.key.access_key_id()))), "");
  ExpectChanges(job, "STALE_LOCK");
}

TEST_F(FencedCredentials, TheyEndWithEachLockAndShowNoSequencer) {
  const Job outer = StartJob("/all/outer");
  const Job job = StartJob();
  EXPECT_EQ(Delegate("action: ISSUE_FENCED", {outer.sequencer, job.sequencer}).value().token().lock_paths_size(), 2);
  std::string shown = Delegate("action: LIST").value().SerializeAsString();
  for (const auto& check : ChecksOf(job)) shown += check.value().SerializeAsString();
  EXPECT_FALSE(shown.contains("picket1.") || shown.contains(job.lock->sequencer().signature()));
  EndJob(job);
  for (const auto& check : ChecksOf(job)) EXPECT_THAT(Said(check), testing::HasSubstr("has ended with its lock"));
  EXPECT_EQ(Delegate("action: LIST").value().tokens_size(), 1);
  EXPECT_EQ(Delegate("action: LIST_ACCESS_KEYS").value().tokens_size(), 1);
}

TEST_F(FencedCredentials, OnlyAHeldLockOfThisClusterMakesOne) {
  const Job ended = StartJob();
  EndJob(ended);
  const Job job = StartJob();
  proto::Sequencer unsigned_lock = job.lock->sequencer();
  unsigned_lock.clear_signature();
  for (const char* const request : {"action: ISSUE_FENCED", "action: ISSUE_FENCED_ACCESS_KEY"}) {
    EXPECT_EQ(CodeOf(Delegate(request)), "INVALID_ARGUMENT");
    EXPECT_EQ(CodeOf(Delegate(request, {OfAnotherCluster(job)})), "INVALID_ARGUMENT");
    EXPECT_EQ(CodeOf(Delegate(request, {ended.sequencer})), "STALE_LOCK");
    EXPECT_EQ(CodeOf(Delegate(request, {SequencerText(unsigned_lock)})), "TOKEN_FORGED");
  }
  EXPECT_EQ(Delegate("action: ISSUE", {job.sequencer}).value().token().lock_paths_size(), 0);
}

TEST_F(FencedCredentials, EndedOnesDoNotCountTowardsTheLimit) {
  constexpr int kLimit = 510;  // of the scene
  for (int i = 1; i < kLimit; ++i) ASSERT_EQ(Said(Delegate("action: ISSUE")), "");
  for (int run = 0; run < 5; ++run) {
    const Job job = StartJob();
    EXPECT_EQ(CodeOf(Delegate("action: ISSUE_FENCED", {job.sequencer})), "QUOTA_EXCEEDED");
    EndJob(job);
  }
}

TEST_F(FencedCredentials, AGatewayRefusesASequencerThatWouldNotFence) {
  const Job job = StartJob();
  const auto apply = [this](std::string user) {
    gateway::ClientLocks locks;
    locks.TakeFromName(&user);
    CallContext caller{.user = user};
    const Status applied = Do(gateway_, locks.Apply(*gateway_.fs, &caller));
    return applied ? fmt::format("{} {}", user, caller.sequencers.size()) : std::string(CodeOf(applied));
  };
  EXPECT_EQ(apply("ann+" + job.sequencer), "ann 1");
  EXPECT_EQ(apply("CORP+ann " + job.sequencer + "+" + job.sequencer), "CORP+ann 1");
  for (const std::string name : {"CORP+ann", "c++", "picket1.example", "mypicket1.a"})
    EXPECT_EQ(apply(name), name + " 0");
  EXPECT_EQ(apply("ann+"), "TOKEN_FORGED");
  EXPECT_EQ(apply("ann+picket1.x"), "TOKEN_FORGED");
  EXPECT_EQ(apply("ann+" + job.sequencer + "+"), "TOKEN_FORGED");
  EXPECT_EQ(apply("ann+" + OfAnotherCluster(job)), "WRONG_CLUSTER");
  EXPECT_EQ(HideSequencers("'ann+" + job.sequencer + "' at picket1.example"), "'ann+SEQUENCER' at picket1.example");
}

class FencedCredentialsInGroup : public FencedCredentials {
 protected:
  FencedCredentialsInGroup() : FencedCredentials(3) {}
};

TEST_F(FencedCredentialsInGroup, TheyHoldAfterAFailOver) {
  const Job old = StartJob();
  EndJob(old);
  const Job next = StartJob();
  Node& first = cluster_.master();
  cluster_.Stop(first, Node::Death::kPower);
  ASSERT_TRUE(world_.RunUntil([&] { return &cluster_.master() != &first; }, 1min));
  ExpectChanges(next, "OK");
  ExpectChanges(old, "STALE_LOCK");
  for (const auto& check : ChecksOf(next)) EXPECT_EQ(Said(check), "");
}

}  // namespace
}  // namespace picket::sim
