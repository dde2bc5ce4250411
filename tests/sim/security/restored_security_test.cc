// What was closed after a backup stays closed when that backup is restored (I1461).
#include <gmock/gmock.h>

#include "chunkserver/maintenance/security_keeper.h"
#include "client/core/delegation.h"
#include "client/core/metadata_backup.h"
#include "common/security/credentials.h"
#include "common/security/kept_revocations.h"
#include "master/operations/disaster/security_merge.h"
#include "master/tools/restore.h"
#include "master/tools/restore_cluster.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {
namespace {

class RestoredSecurity : public SecureScene {
 protected:
  enum class By : uint8_t { kRestore, kRestoreCluster };

  explicit RestoredSecurity(proto::SecurityState::Mode mode = proto::SecurityState::REQUIRED) : SecureScene(mode) {}

  Result<proto::SecurityAdminResponse> Administer(const std::string& request) {
    return Ask<proto::SecurityAdminResponse>(admin_, proto::SECURITY_ADMIN,
                                             FromText<proto::SecurityAdminRequest>(request));
  }
  void Revoke(const std::string& role, const std::string& name, const std::string& more = "") {
    ASSERT_EQ(Said(Administer(fmt::format("action: REVOKE principal {{ role: {} name: '{}' }} {}", role, name, more))),
              "");
    world_.RunFor(10s);
  }
  std::string NewAccessKey(Client& as) {
    const auto request = FromText<proto::DelegationRequest>("action: ISSUE_ACCESS_KEY");
    return Do(as, CallDelegation(as.fs.get(), request)).value().token().access_key_id();
  }
  bool Works(const std::string& key) {
    return Do(gateway_, CheckAccessKey(gateway_.fs.get(), key, gateway_.node.Now() + 20s)).has_value();
  }
  std::string_view StatBy(Client& as) {
    const auto stat = FromText<proto::StatRequest>("path: '/'");
    auto result = Ask<proto::StatResponse>(as, proto::STAT, stat);
    // The first attempt may only find that the master has restarted.
    if (CodeOf(result) == "CONNECTION_LOST") result = Ask<proto::StatResponse>(as, proto::STAT, stat);
    return CodeOf(result);
  }

  template <class T>
  void OnMaster(Task<Result<T>> task) {
    ASSERT_EQ(Said(RunTask(world_, cluster_.master(), std::move(task)).value()), "");
  }
  void BackUp() {
    Node& node = cluster_.master();
    ASSERT_EQ(Said(Do(admin_, BackupMetadata(&admin_.node, admin_.fs->options(), "/backup", false))), "");
    OnMaster(node.fs().MakeDir("/backup"));
    for (const std::string& path : admin_.node.disk().Files()) {
      OnMaster(WriteFileAtomic(&node.fs(), path, admin_.node.disk().Contents(path).value()));
    }
    OnMaster(SaveClusterSecret(&node.fs(), "/secret", cluster_.secret()));
  }
  // On the master's machine, which is left stopped.
  void Restore(By command) {
    Node& node = cluster_.master();
    cluster_.EndHistory();
    cluster_.Stop(node);
    node.Start();
    if (command == By::kRestore) {
      OnMaster(RestoreMaster(&node, {"/backup", "/restored", "/secret"}));
    } else {
      ClusterRestoreOptions options{.dir = "/restored", .secret = "/secret", .ca = "", .chunkservers = {}, .from = ""};
      options.from = "/backup";
      options.backup_only = true;
      OnMaster(RestoreCluster(&node, options));
    }
  }
  void StartRestored() {
    Node& node = cluster_.master();
    const MasterOptions options{.dir = "/restored", .listen = MasterAddress(), .cache_bytes = 1 << 20};
    node.Crash(Node::Death::kProcess);
    node.Start([options](Env& env) { return std::make_unique<Running<Master>>(env, options); });
    OnMaster(node.As<Master>()->Start());
  }
  void StopServers() {
    for (Node* server : cluster_.servers()) cluster_.Stop(*server);
  }

  void ExpectRevocationsToOutlast(By command) {
    Client& root = User("root");
    Client& stolen = Connect({.role = Role::kUser, .name = "root", .serial = 7}, "root");
    Client& host = Connect({.role = Role::kHost, .name = "bobs-gateway"}, "bob");
    const std::string anns = NewAccessKey(ann_);
    const std::string bobs = NewAccessKey(bob_);
    const std::string roots = NewAccessKey(root);
    BackUp();
    Revoke("USER", "ann");
    Revoke("USER", "root", "serial: 7 force: true");
    Revoke("HOST", "bobs-gateway");
    Restore(command);
    for (int start = 0; start < 2; ++start) {
      StartRestored();
      for (Client* revoked : {&ann_, &stolen, &host}) EXPECT_EQ(StatBy(*revoked), kDenied);
      for (Client* other : {&bob_, &root}) EXPECT_EQ(StatBy(*other), kAllowed);
      EXPECT_FALSE(Works(anns));
      EXPECT_FALSE(Works(bobs)) << "the revoked host knows it";
      EXPECT_TRUE(Works(roots));
      world_.RunFor(30s);
      StopServers();  // the second start needs none
    }
  }

  Client& gateway_ = Connect({.role = Role::kHost, .name = "gateway"}, "");
};

TEST_F(RestoredSecurity, RevocationsAfterTheBackupStayInForce) { ExpectRevocationsToOutlast(By::kRestore); }

TEST_F(RestoredSecurity, AlsoAfterARestoreOfTheCluster) { ExpectRevocationsToOutlast(By::kRestoreCluster); }

TEST_F(RestoredSecurity, ARemovedAccessKeyStaysRemoved) {
  const std::string stolen = NewAccessKey(bob_);
  const std::string kept = NewAccessKey(bob_);
  BackUp();
  const auto removal = FromText<proto::DelegationRequest>("action: CANCEL_ACCESS_KEY access_key_id: '" + stolen + "'");
  ASSERT_EQ(Said(Do(bob_, CallDelegation(bob_.fs.get(), removal))), "");
  world_.RunFor(10s);
  Restore(By::kRestore);
  StartRestored();
  EXPECT_FALSE(Works(stolen));
  EXPECT_TRUE(Works(kept));
  EXPECT_TRUE(Works(NewAccessKey(bob_)));
  const auto list = FromText<proto::DelegationRequest>("action: LIST_ACCESS_KEYS");
  EXPECT_EQ(Do(bob_, CallDelegation(bob_.fs.get(), list)).value().tokens_size(), 2);
}

TEST(RemovedKeys, OnlyTheLatestAreKeptAndEachOnce) {
  proto::SecurityState all;
  for (int number = kMaxRemovedKeys + 1; number > 0; --number) {
    proto::SecurityState::RemovedKey& key = *all.add_removed_keys();
    key.set_number(number);
    key.set_removed_ns(number);
  }
  proto::SecurityState kept;
  for (int round = 0; round < 2; ++round) KeepRemovedKeys(all, &kept);
  EXPECT_EQ(kept.removed_keys_size(), kMaxRemovedKeys);
  EXPECT_FALSE(WasRemoved(kept, 1, 0));
  EXPECT_TRUE(WasRemoved(kept, 2, 0));
  EXPECT_FALSE(WasRemoved(kept, 2, 1));
}

TEST_F(RestoredSecurity, ARestoreOfTheClusterEndsDelegationTokens) {
  const HadoopToken token = Do(bob_, IssueDelegationToken(bob_.fs.get(), "")).value();
  const auto check = [&] {
    return Do(gateway_, CheckDelegationToken(gateway_.fs.get(), token.identifier, gateway_.node.Now() + 1min));
  };
  BackUp();
  ASSERT_EQ(Said(check()), "");
  ASSERT_EQ(Said(Do(bob_, CancelDelegationToken(bob_.fs.get(), token.identifier))), "");
  Restore(By::kRestoreCluster);
  StartRestored();
  EXPECT_THAT(Said(check()), testing::HasSubstr("cancelled"));
}

TEST_F(RestoredSecurity, NobodyGetsInBeforeAChunkserverHasAnswered) {
  cluster_.Stop(*cluster_.servers()[0]);
  BackUp();
  Revoke("USER", "ann");
  StopServers();
  Restore(By::kRestore);
  StartRestored();
  world_.RunFor(1min);
  EXPECT_EQ(StatBy(ann_), "WAITING_FOR");
  const auto now = static_cast<uint64_t>(cluster_.master().WallNanos());
  EXPECT_EQ(StatBy(Connect({.role = Role::kUser, .name = "admin", .serial = now}, "admin")), kAllowed);

  cluster_.Boot(cluster_.servers()[0]);  // it has missed the revocation
  world_.RunFor(5s);
  EXPECT_EQ(StatBy(ann_), "WAITING_FOR");
  cluster_.Boot(cluster_.servers()[1]);
  world_.RunFor(2s);
  EXPECT_EQ(StatBy(ann_), kDenied);
  EXPECT_EQ(StatBy(bob_), kAllowed);
}

TEST_F(RestoredSecurity, AServerThatReturnsLateIsAskedToo) {
  BackUp();
  for (const size_t i : {0, 1}) cluster_.Stop(*cluster_.servers()[i]);
  Revoke("USER", "ann");
  StopServers();
  for (const size_t i : {0, 1}) cluster_.Boot(cluster_.servers()[i]);
  Restore(By::kRestore);
  StartRestored();
  world_.RunFor(1min);
  ASSERT_EQ(StatBy(ann_), kAllowed);
  cluster_.Boot(cluster_.servers()[2]);
  world_.RunFor(5s);
  EXPECT_EQ(StatBy(ann_), kDenied);
}

TEST_F(RestoredSecurity, AnUnconfirmedMasterAcknowledgesNoRevocation) {
  StopServers();
  cluster_.master().Restart(Node::Death::kProcess);
  world_.RunFor(10s);
  EXPECT_EQ(StatBy(admin_), kAllowed);
  EXPECT_EQ(CodeOf(Administer("action: REVOKE principal { role: USER name: 'ann' }")), "WAITING_FOR");
  EXPECT_EQ(CodeOf(Administer("action: LIST")), kAllowed);
}

TEST_F(RestoredSecurity, AChunkserverForgetsNoRevocation) {
  SecurityView view;
  MasterChannel master(admin_.node, cluster_.master_endpoint());
  cs::SecurityKeeper keeper(admin_.node, cluster_.secret(), view, master);
  keeper.Learn(FromText<proto::SecurityState>(R"(number: 2 mode: REQUIRED
      revoked { role: USER name: "ann" last_serial: 9 }
      revoked { role: USER name: "expired" last_serial: 9 forget_ns: 1 }
      revoked { role: MASTER name: "joins again" last_serial: 9 })")
                   .SerializeAsString());
  keeper.Learn(FromText<proto::SecurityState>("number: 1 mode: REQUIRED").SerializeAsString());
  EXPECT_FALSE(view.CheckNotRevoked({.role = Role::kUser, .name = "ann", .serial = 5}));
  EXPECT_EQ(view.state().revoked_size(), 1);
}

class RestoredOffered : public RestoredSecurity {
 protected:
  RestoredOffered() : RestoredSecurity(proto::SecurityState::OFFERED) {}
};

TEST_F(RestoredOffered, TlsStaysRequired) {
  Client& plain = Connect({}, "bob");
  ASSERT_EQ(StatBy(plain), kAllowed);
  BackUp();
  ASSERT_EQ(Said(Administer("action: REQUIRE force: true")), "");
  world_.RunFor(10s);
  Restore(By::kRestore);
  StartRestored();
  EXPECT_EQ(StatBy(plain), kDenied);
}

TEST(RestoredBeforeTls, ServesNobody) {
  World world({}, 5);
  Cluster cluster(world, {.chunkservers = 1, .clients = 0});
  cluster.Start();
  Node& server = *cluster.servers()[0];
  const auto state = FromText<proto::SecurityState>("number: 1 mode: REQUIRED");
  ASSERT_TRUE(RunTask(world, server, SaveSecurityState(&server.fs(), "/picket/security", state)).value());
  server.Restart(Node::Death::kProcess);
  world.RunFor(2s);
  cluster.master().Restart(Node::Death::kProcess);
  world.RunFor(2s);
  FileSystem fs(cluster.observer(), {.master = cluster.master_endpoint()});
  EXPECT_THAT(Said(RunTask(world, cluster.observer(), fs.Stat("/")).value()), testing::HasSubstr("new-ca"));
}

TEST(SecurityMerge, OnlyCloses) {
  const auto merged = [](const std::string& ours, const std::string& theirs) {
    const auto state = MergeSecurity(FromText<proto::SecurityState>(ours), FromText<proto::SecurityState>(theirs), 100);
    return state ? state->ShortDebugString() : "same";
  };
  const std::string rotating =
      "number: 5 mode: REQUIRED authorities { id: 'old' } authorities { id: 'new' } signing: 'old'";
  EXPECT_EQ(merged(rotating, "number: 6 authorities { id: 'new' }"),
            R"(number: 5 mode: REQUIRED authorities { id: "new" } signing: "new")");
  EXPECT_EQ(merged(rotating, "number: 4 authorities { id: 'new' }"), "same");
  EXPECT_EQ(merged(rotating, "number: 6 mode: OFFERED clear_payloads: true authorities { id: 'other' }"), "same");
  const std::string clear = "number: 5 mode: REQUIRED clear_payloads: true";
  EXPECT_EQ(merged(clear, "number: 6 mode: REQUIRED"), "number: 5 mode: REQUIRED");
  EXPECT_EQ(merged(clear, "number: 4 mode: REQUIRED"), "same");
  const std::string expired = " revoked { role: USER name: 'ann' forget_ns: 99 }";
  EXPECT_EQ(merged(clear, "number: 4" + expired), "same");
  EXPECT_THAT(merged(clear, "number: 6" + expired), testing::HasSubstr("ann"));
}

TEST(SecurityMerge, SparesTheOperatorsNewSuperuserAndAChunkserver) {
  const auto revoked = [](const std::string& row) {
    const auto all = FromText<proto::SecurityState::Revocation>("last_serial: 9");
    return AfterRevocation(FromText<proto::Principal>(row), all).revoked();
  };
  EXPECT_TRUE(revoked("role: USER certificates { serial: 10 }"));
  EXPECT_TRUE(revoked("role: USER superuser: true certificates { serial: 9 }"));
  EXPECT_FALSE(revoked("role: USER superuser: true certificates { serial: 10 }"));
  EXPECT_FALSE(revoked("role: CHUNKSERVER"));
}

}  // namespace
}  // namespace picket::sim
