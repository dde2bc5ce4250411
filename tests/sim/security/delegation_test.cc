// Delegation tokens, access keys, user keys and proxy users at the master (I280 to I285).
#include "client/core/delegation.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include <set>

#include "client/core/metadata_backup.h"
#include "common/base/printable.h"
#include "master/operations/security/delegation_table.h"
#include "proto/operations.pb.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

template <class T>
ErrorDetail DetailOf(const Result<T>& result) {
  return result ? ErrorDetail::kNone : result.error().detail;
}

class Delegation : public SecureScene {
 protected:
  explicit Delegation(size_t masters = 1) : SecureScene(proto::SecurityState::REQUIRED, masters) {}

  Client& Host(const std::string& name) { return Connect({.role = Role::kHost, .name = name}, ""); }
  Result<proto::DelegationResponse> Call(Client& as, const std::string& request) {
    return Do(as, CallDelegation(as.fs.get(), FromText<proto::DelegationRequest>(request)));
  }
  Result<proto::DelegationResponse> CallThrough(Client& host, CallContext call, const std::string& request) {
    FileSystem fs = host.fs->As(std::move(call));
    return Do(host, CallDelegation(&fs, FromText<proto::DelegationRequest>(request)));
  }
  HadoopToken Issue(Client& as, const std::string& renewer = "") {
    return Do(as, IssueDelegationToken(as.fs.get(), renewer)).value();
  }
  Result<int64_t> Renew(Client& as, const HadoopToken& token) {
    return Do(as, RenewDelegationToken(as.fs.get(), token.identifier));
  }
  Status Cancel(Client& as, const HadoopToken& token) {
    return Do(as, CancelDelegationToken(as.fs.get(), token.identifier));
  }
  Result<proto::CheckCredentialResponse> Check(Client& host, const std::string& identifier) {
    return Do(host, CheckDelegationToken(host.fs.get(), identifier, host.node.Now() + 1min));
  }
  Result<proto::CheckCredentialResponse> CheckClient(Client& host, const CallContext& client) {
    return Do(host, CheckGatewayClient(host.fs.get(), client, host.node.Now() + 1min));
  }
  bool Valid(const HadoopToken& token) {
    const auto checked = Check(gateway_, token.identifier);
    return checked && IsTokenPassword(checked->user_key(), TokenPurpose::kDelegation, token.identifier, token.password);
  }
  bool Ended(const HadoopToken& token) {
    return DetailOf(Check(gateway_, token.identifier)) == ErrorDetail::kInvalidToken;
  }
  proto::DelegationResponse IssueKey(Client& as, const std::string& fields = "") {
    return Call(as, "action: ISSUE_ACCESS_KEY " + fields).value();
  }
  Result<proto::CheckCredentialResponse> CheckKey(Client& host, const std::string& id) {
    return Do(host, CheckAccessKey(host.fs.get(), id, host.node.Now() + 1min));
  }
  bool Valid(const proto::DelegationResponse& key) {
    const auto checked = CheckKey(gateway_, key.token().access_key_id());
    return checked && checked->secret_access_key() == key.password() && checked->user_key().empty();
  }
  bool Ended(const proto::DelegationResponse& key) {
    return DetailOf(CheckKey(gateway_, key.token().access_key_id())) == ErrorDetail::kInvalidToken;
  }
  void Administer(const std::string& request) {
    EXPECT_EQ(Said(Ask<proto::SecurityAdminResponse>(admin_, proto::SECURITY_ADMIN,
                                                     FromText<proto::SecurityAdminRequest>(request))),
              "");
  }
  void MakeBobAProxy(const std::string& users) {
    Administer("action: MODIFY principal { role: USER name: 'bob' } change { acts_for { names: '" + users +
               "' } proxy_from { names: '10.1.0.0/24' } }");
  }
  static CallContext BobAs(std::string user, std::string address = "10.1.0.7") {
    return {.user = std::move(user),
            .real_user = "bob",
            .client_address = std::move(address),
            .authentication = proto::Caller::KERBEROS};
  }
  Result<proto::FileStatus> StatThroughGateway(CallContext call) {
    FileSystem fs = gateway_.fs->As(std::move(call));
    return Do(gateway_, fs.Stat("/"));
  }

  // Renews until it is told to wait, or 500 times.
  static Task<> RenewCertificate(Client* host, Endpoint master, std::string* last_answer) {
    const auto channel = host->channels.Get(master);
    for (int attempt = 0; attempt < 500 && !last_answer->starts_with("WAITING_FOR"); ++attempt) {
      *last_answer = Said(co_await channel->Call(proto::RENEW_CERTIFICATE, "", Payload(), 30s));
    }
  }

  Client& gateway_ = Host("sim");  // acts for superusers too
};

TEST_F(Delegation, OnlyACertificateOrKerberosManagesTokens) {
  const HadoopToken token = Issue(ann_, "ann");
  for (const auto method : {proto::Caller::SIMPLE, proto::Caller::TOKEN, proto::Caller::BLOCK_TOKEN,
                            proto::Caller::TICKET, proto::Caller::ACCESS_KEY}) {
    for (const char* action :
         {"LIST", "ISSUE", "RENEW", "CANCEL", "CANCEL_ALL", "LIST_ACCESS_KEYS", "CANCEL_ACCESS_KEY"}) {
      EXPECT_THAT(Said(CallThrough(gateway_, {.user = "ann", .authentication = method},
                                   fmt::format("action: {} number: 1", action))),
                  HasSubstr("cannot get or manage"));
    }
  }
  EXPECT_TRUE(Valid(token));
  const CallContext kerberos{.user = "ann", .authentication = proto::Caller::KERBEROS};
  EXPECT_EQ(CallThrough(gateway_, kerberos, "action: ISSUE").value().token().owner(), "ann");

  const auto claimed = CallThrough(bob_, {.user = "ann", .real_user = "admin"}, "action: ISSUE").value().token();
  EXPECT_EQ(claimed.owner(), "bob");
  EXPECT_EQ(claimed.real_user(), "") << "only a host is believed";
}

TEST_F(Delegation, ATokenLastsUntilItsExpiryAndIsRenewedUpToItsMaximum) {
  const HadoopToken renewed = Issue(ann_, "bob");
  const HadoopToken neglected = Issue(ann_, "bob");
  const auto fixed = Call(ann_, "action: ISSUE no_renewal: true").value().token();
  EXPECT_EQ(fixed.expires_ms() - fixed.issued_ms(), 24h * 7 / 1ms);
  int64_t expires_ms = 0;
  for (int day = 0; day < 7; ++day) {
    cluster_.master().JumpWall(23h);
    EXPECT_EQ(Ended(neglected), day > 0);
    expires_ms = Renew(bob_, renewed).value();
    EXPECT_TRUE(Valid(renewed));
  }
  EXPECT_EQ(expires_ms, ParseTokenIdentifier(renewed.identifier).value().max_expires_ms());
  EXPECT_EQ(DetailOf(Renew(bob_, neglected)), ErrorDetail::kInvalidToken);
  cluster_.master().JumpWall(8h);
  EXPECT_TRUE(Ended(renewed));
  for (const char* request : {"lifetime_ms: 604800001", "lifetime_ms: 18446744073709551615", "renewer: 'a\\nb'"}) {
    EXPECT_EQ(CodeOf(Call(ann_, std::string("action: ISSUE ") + request)), "INVALID_ARGUMENT");
  }
}

TEST_F(Delegation, AClockThatIsAheadRefusesATokenButDoesNotRemoveIt) {
  const HadoopToken token = Issue(ann_);
  cluster_.master().JumpWall(25h);
  world_.RunFor(70s);  // a purge
  EXPECT_TRUE(Ended(token));
  cluster_.master().JumpWall(-25h);
  EXPECT_TRUE(Valid(token));
}

TEST_F(Delegation, EveryByteOfAnIdentifierCounts) {
  const HadoopToken token = Issue(ann_, "bob");
  for (size_t i = 0; i < token.identifier.size(); ++i) {
    HadoopToken changed = token;
    changed.identifier[i] ^= 1;
    EXPECT_TRUE(Ended(changed)) << i;
    EXPECT_TRUE(Ended({token.identifier.substr(0, i), token.password})) << i;
  }
  const std::string key = Check(gateway_, token.identifier).value().user_key();
  EXPECT_FALSE(IsTokenPassword(key, TokenPurpose::kBlock, token.identifier, token.password));
}

TEST_F(Delegation, OnlyTheNamedUsersRenewCancelAndList) {
  Client& stranger = User("root");
  for (Client* canceller : {&ann_, &bob_, &admin_}) {
    const HadoopToken token = Issue(ann_, "bob");
    for (Client* other : {&ann_, &admin_, &stranger})
      EXPECT_THAT(Said(Renew(*other, token)), HasSubstr("not the renewer"));
    EXPECT_THAT(Said(Cancel(stranger, token)), HasSubstr("may not cancel"));
    for (const char* request : {"user: 'ann'", "all_users: true", "action: CANCEL_ALL user: 'ann'"}) {
      EXPECT_THAT(Said(Call(bob_, request)), HasSubstr("only a superuser"));
    }
    EXPECT_EQ(Call(bob_, "").value().tokens_size(), 0);
    EXPECT_TRUE(Valid(token));
    EXPECT_EQ(Said(Cancel(*canceller, token)), "");
    EXPECT_TRUE(Ended(token));
  }
}

TEST_F(Delegation, AHostGetsOnlyTheSecretsOfItsUsers) {
  CallContext call{.user = "ann", .mutation = NewMutation(), .authentication = proto::Caller::KERBEROS};
  const auto issued = CallThrough(gateway_, call, "action: ISSUE").value();
  Client& general = Host("gateway");
  EXPECT_EQ(CallThrough(general, call, "action: ISSUE").value().password(), issued.password()) << "a retry";

  Client& narrow = Host("bobs-gateway");
  call.user = "bob";
  EXPECT_EQ(CodeOf(CallThrough(narrow, call, "action: ISSUE")), "CONFLICT");
  EXPECT_EQ(CodeOf(Check(narrow, EncodeTokenIdentifier(issued.token()))), kDenied);
  EXPECT_EQ(CodeOf(CheckClient(narrow, {"ann"})), kDenied);
  EXPECT_EQ(CodeOf(CheckClient(ann_, {"ann"})), kDenied);
  for (const char* user : {"admin", "eve", "unknown", ""}) EXPECT_EQ(CodeOf(CheckClient(general, {user})), kDenied);
  EXPECT_NE(CheckClient(narrow, {"bob"}).value().user_key(), CheckClient(general, {"ann"}).value().user_key());
}

TEST_F(Delegation, ANewKeyEndsAllTokensOfAUser) {
  const HadoopToken others = Issue(bob_);
  const HadoopToken cancelled = Issue(ann_);
  const std::string key = CheckClient(gateway_, {"ann"}).value().user_key();
  EXPECT_EQ(Said(Call(ann_, "action: CANCEL_ALL")), "");
  EXPECT_NE(CheckClient(gateway_, {"ann"}).value().user_key(), key);
  EXPECT_TRUE(Ended(cancelled));
  for (const char* action : {"MODIFY change { superuser: true }", "REVOKE"}) {
    const HadoopToken token = Issue(ann_);
    Administer("action: MODIFY principal { role: USER name: 'ann' } change { add_groups: 'dev' }");
    EXPECT_TRUE(Valid(token));
    Administer(std::string("principal { role: USER name: 'ann' } action: ") + action);
    EXPECT_TRUE(Ended(token)) << action;
  }
  EXPECT_TRUE(Valid(others));
}

TEST_F(Delegation, TheUsersWhomAHostLosesGetNewKeys) {
  const HadoopToken anns = Issue(ann_);
  const HadoopToken bobs = Issue(bob_);
  const HadoopToken admins = Issue(admin_);
  Administer("action: REVOKE principal { role: HOST name: 'bobs-gateway' } keep_tokens: true");
  Administer("action: MODIFY principal { role: HOST name: 'gateway' } change { acts_for { names: 'bob' } }");
  EXPECT_TRUE(Ended(anns));
  EXPECT_TRUE(Valid(bobs));
  Administer("action: REVOKE principal { role: HOST name: 'gateway' }");
  EXPECT_TRUE(Ended(bobs));
  EXPECT_TRUE(Valid(admins));
}

// The revocation takes several steps if the keys of many users end, and would not cover the new certificate.
TEST_F(Delegation, AHostRenewsNoCertificateDuringItsRevocation) {
  Client& host = Host("gateway");
  for (size_t i = 0; i <= DelegationTable::kPageRows; ++i) {
    const std::string user = fmt::format("user{}", i);
    Administer(fmt::format("action: IMPORT imports {{ name: '{}' groups: 'staff' }}", user));
    ASSERT_EQ(Said(CheckClient(host, {user})), "");
  }
  std::string answer;
  host.node.Spawn(RenewCertificate(&host, MasterAddress(), &answer));
  Administer("action: REVOKE principal { role: HOST name: 'gateway' }");
  world_.RunFor(1min);
  EXPECT_THAT(answer, HasSubstr("the keys of a host's users are being replaced"));
}

TEST_F(Delegation, TokensAreLimitedListedInPagesAndPurged) {
  const auto fill = [this] {
    size_t issued = 0;
    while (issued < 600 && Call(ann_, "action: ISSUE")) ++issued;
    return issued;
  };
  ASSERT_EQ(Said(Call(ann_, "action: ISSUE no_renewal: true")), "");
  EXPECT_EQ(fill(), 509U);
  EXPECT_EQ(CodeOf(Call(ann_, "action: ISSUE")), "QUOTA_EXCEEDED");
  Issue(bob_);
  for (const auto& [text, expected] : {std::pair("user: 'ann'", 510U), {"all_users: true", 511U}}) {
    auto request = FromText<proto::DelegationRequest>(text);
    std::set<uint32_t> numbers;
    for (const bool last : {false, true}) {
      const auto page = Do(admin_, CallDelegation(admin_.fs.get(), request)).value();
      for (const auto& token : page.tokens()) EXPECT_TRUE(numbers.insert(token.number()).second);
      EXPECT_EQ(page.cursor().empty(), last);
      request.set_cursor(page.cursor());
    }
    EXPECT_EQ(numbers.size(), expected);
  }
  EXPECT_EQ(Said(Call(ann_, "action: CANCEL number: 2")), "");
  EXPECT_EQ(fill(), 1U);
  cluster_.master().JumpWall(25h);
  const auto accept = FromText<proto::AgeClockRequest>("action: ACCEPT force: true");
  ASSERT_TRUE(Do(admin_, admin_.fs->Change<proto::AgeClockResponse>(proto::AGE_CLOCK, accept)));
  world_.RunFor(70s);
  EXPECT_EQ(Call(admin_, "all_users: true").value().cursor(), "") << "the rows are gone";
  EXPECT_EQ(fill(), 509U);
}

TEST_F(Delegation, AnAccessKeyLastsUntilItsExpiryAndIsNoToken) {
  const auto lasting = IssueKey(ann_);
  const auto brief = IssueKey(ann_, "lifetime_ms: 3600000");
  EXPECT_NE(lasting.password(), brief.password());
  EXPECT_TRUE(Valid(brief));
  EXPECT_EQ(DetailOf(Check(gateway_, EncodeTokenIdentifier(lasting.token()))), ErrorDetail::kInvalidToken);
  EXPECT_EQ(Call(ann_, "action: LIST").value().tokens_size(), 0);
  EXPECT_EQ(Said(Call(ann_, "action: CANCEL_ALL")), "");
  cluster_.master().JumpWall(24h * 8);
  world_.RunFor(70s);  // a purge
  EXPECT_TRUE(Ended(brief));
  EXPECT_TRUE(Valid(lasting));
  EXPECT_EQ(Call(ann_, "action: LIST_ACCESS_KEYS").value().tokens_size(), 1);
  for (const char* request : {"lifetime_ms: 18446744073709551615", "comment: 'a\\nb'"}) {
    EXPECT_EQ(CodeOf(Call(ann_, std::string("action: ISSUE_ACCESS_KEY ") + request)), "INVALID_ARGUMENT");
  }
}

TEST_F(Delegation, AnAccessKeyIsOnlyForItsOwnerAndTheOwnersHosts) {
  const auto key = IssueKey(admin_, "user: 'ann'");
  const std::string& id = key.token().access_key_id();
  for (size_t i = 0; i < id.size(); ++i) {
    std::string other = id;
    other[i] = id[i] == '0' ? '1' : '0';
    EXPECT_EQ(DetailOf(CheckKey(gateway_, other)), ErrorDetail::kInvalidToken) << other;
  }
  EXPECT_EQ(CodeOf(CheckKey(Host("bobs-gateway"), id)), kDenied);
  EXPECT_EQ(CodeOf(CheckKey(ann_, id)), kDenied);
  const CallContext kerberos{.user = "ann", .authentication = proto::Caller::KERBEROS};
  EXPECT_EQ(CodeOf(CallThrough(gateway_, kerberos, "action: ISSUE_ACCESS_KEY")), kDenied);
  EXPECT_EQ(CodeOf(Call(bob_, "action: ISSUE_ACCESS_KEY user: 'ann'")), kDenied);
  EXPECT_EQ(CodeOf(Call(bob_, "action: LIST_ACCESS_KEYS user: 'ann'")), kDenied);
  const std::string remove = "action: CANCEL_ACCESS_KEY access_key_id: '" + id + "'";
  EXPECT_EQ(CodeOf(Call(bob_, remove)), kDenied);
  EXPECT_TRUE(Valid(key));
  EXPECT_EQ(Said(Call(ann_, remove)), "");
  EXPECT_TRUE(Ended(key));
  EXPECT_EQ(CodeOf(Call(ann_, remove)), "NOT_FOUND");
}

TEST_F(Delegation, AccessKeysEndWhenOthersMayKnowTheirSecrets) {
  const auto bobs = IssueKey(bob_);
  for (const char* change : {"MODIFY principal { role: HOST name: 'gateway' } change { acts_for { names: 'bob' } }",
                             "MODIFY principal { role: USER name: 'ann' } change { superuser: true }",
                             "REVOKE principal { role: USER name: 'ann' }"}) {
    const auto key = IssueKey(ann_);
    EXPECT_TRUE(Valid(key));
    Administer(std::string("action: ") + change);
    EXPECT_TRUE(Ended(key)) << change;
  }
  EXPECT_EQ(CodeOf(Call(admin_, "action: ISSUE_ACCESS_KEY user: 'ann'")), kDenied);
  Administer("action: REVOKE principal { role: HOST name: 'bobs-gateway' } keep_tokens: true");
  EXPECT_TRUE(Valid(bobs));
}

TEST_F(Delegation, AProxyUserActsOnlyWithinItsGrant) {
  const auto denied = [this](const CallContext& call) {
    return DetailOf(StatThroughGateway(call)) == ErrorDetail::kProxyDenied &&
           DetailOf(CheckClient(gateway_, call)) == ErrorDetail::kProxyDenied;
  };
  EXPECT_TRUE(denied(BobAs("ann")));
  MakeBobAProxy("@staff");
  EXPECT_EQ(Said(StatThroughGateway(BobAs("ann"))), "");
  EXPECT_TRUE(denied(BobAs("root")));
  for (const char* address : {"10.1.1.7", "", "*"}) EXPECT_TRUE(denied(BobAs("ann", address)));
  MakeBobAProxy("*");
  EXPECT_EQ(Said(StatThroughGateway(BobAs("root"))), "");
  EXPECT_TRUE(denied(BobAs("admin")));

  const auto token = CallThrough(gateway_, BobAs("ann"), "action: ISSUE").value().token();
  EXPECT_EQ(Check(gateway_, EncodeTokenIdentifier(token)).value().token().real_user(), "bob");
  CallContext job = BobAs("ann", "10.9.9.9");
  job.authentication = proto::Caller::TOKEN;
  EXPECT_EQ(Said(StatThroughGateway(job)), "");
  MakeBobAProxy("root");
  EXPECT_TRUE(denied(job));
  EXPECT_EQ(DetailOf(Check(gateway_, EncodeTokenIdentifier(token))), ErrorDetail::kProxyDenied);
  Administer("action: REVOKE principal { role: USER name: 'bob' }");
  EXPECT_THAT(Said(StatThroughGateway(BobAs("root"))), HasSubstr("'bob', who has been revoked"));
}

TEST_F(Delegation, CallsOfOneUserShareAClientIdButNameTheirOwnAddress) {
  const ClientId id = gateway_.fs->As({"ann"}).id();
  for (const std::string address : {"10.0.0.1", "10.0.0.2"}) {
    FileSystem fs = gateway_.fs->As({.user = "ann", .client_address = address});
    EXPECT_EQ(fs.id(), id);
    EXPECT_EQ(Said(Do(gateway_, fs.Mkdir("/all/" + address, false, 0755))), "");
    EXPECT_EQ(Said(Do(gateway_, fs.Stat("/all/" + address))), "");
    EXPECT_THAT(Said(Do(gateway_, fs.Mkdir("/new", false, 0755))), HasSubstr(address + " via "));
  }
}

class DelegationInGroup : public Delegation {
 protected:
  DelegationInGroup() : Delegation(3) {}
  void FailOver() {
    Node& old = cluster_.master();
    cluster_.Stop(old, Node::Death::kPower);
    ASSERT_TRUE(world_.RunUntil([&] { return &cluster_.master() != &old; }, 1min));
    cluster_.Boot(&old);
  }
};

TEST_F(DelegationInGroup, EveryAnswerHoldsAfterAFailOver) {
  const HadoopToken token = Issue(ann_, "bob");
  FailOver();
  EXPECT_TRUE(Valid(token));
  const int64_t expires_ms = Renew(bob_, token).value();
  FailOver();
  EXPECT_EQ(Check(gateway_, token.identifier).value().token().expires_ms(), expires_ms);
  EXPECT_EQ(Said(Cancel(ann_, token)), "");
  FailOver();
  EXPECT_TRUE(Ended(token));

  const CallContext call{.user = "ann", .mutation = NewMutation(), .authentication = proto::Caller::KERBEROS};
  const std::string password = CallThrough(gateway_, call, "action: ISSUE").value().password();
  FailOver();
  EXPECT_EQ(CallThrough(gateway_, call, "action: ISSUE").value().password(), password);
  EXPECT_EQ(Call(ann_, "").value().tokens_size(), 1);
}

TEST_F(DelegationInGroup, AKeyLeavesOnlyWhenItsSaltIsDurable) {
  ASSERT_EQ(Said(CheckClient(gateway_, {"ann"})), "");
  Node& old = cluster_.master();
  cluster_.group()->etcd().Cut(old);
  const std::string key = CheckClient(gateway_, {"bob"}).value().user_key();
  cluster_.Stop(old);
  EXPECT_EQ(CheckClient(gateway_, {"bob"}).value().user_key(), key);
}

TEST_F(DelegationInGroup, AnOutageIsNoInvalidTokenButARollbackEndsAll) {
  const HadoopToken token = Issue(ann_);
  const auto access_key = IssueKey(ann_);
  world_.RunFor(10s);  // their rows reach the disk
  Node& survivor = cluster_.master();
  for (Node* master : cluster_.masters()) cluster_.Stop(*master);
  const auto unanswered = Check(gateway_, token.identifier);
  ASSERT_FALSE(unanswered);
  EXPECT_TRUE(IsRetryable(unanswered.error().code)) << Said(unanswered);
  cluster_.group()->etcd().Empty();
  ASSERT_EQ(Said(cluster_.CreateGroup(survivor, /*anew=*/true)), "");
  cluster_.Boot(&survivor);
  world_.RunFor(20s);
  EXPECT_THAT(Said(Check(gateway_, token.identifier)), HasSubstr("cancelled with all"));
  EXPECT_TRUE(Valid(Issue(ann_)));
  EXPECT_TRUE(Valid(access_key)) << "access keys survive, as certificates do";
}

TEST_F(DelegationInGroup, NoSecretIsStoredOrLogged) {
  const auto journal = std::make_shared<std::string>();
  cluster_.group()->etcd().AddObserver([journal](Node&, const KvTxn& txn, const KvTxnResult&) {
    for (const auto& put : txn.puts) *journal += put.value;
  });
  world_.mutable_config().log_level = LogLevel::kDebug;
  const HadoopToken token = Issue(ann_, "the-renewer");
  const std::string secret_access_key = IssueKey(ann_).password();
  const std::string key = Check(gateway_, token.identifier).value().user_key();
  ASSERT_EQ(Said(Do(admin_, BackupMetadata(&admin_.node, {.master = cluster_.master_endpoint()}, "/backup", false))),
            "");
  world_.RunFor(5s);
  std::vector<std::string> places{*journal};
  for (Node* node : {&cluster_.master(), &admin_.node}) {
    std::string& bytes = places.emplace_back();
    for (const std::string& path : node->disk().Files()) bytes += node->disk().Contents(path).value();
  }
  for (const std::string& bytes : places) EXPECT_TRUE(bytes.contains("the-renewer")) << "the search can see rows";
  places.insert(places.end(), world_.log().begin(), world_.log().end());
  for (const std::string& secret : {key, token.password, secret_access_key}) {
    for (const std::string& bytes : places) EXPECT_FALSE(bytes.contains(secret) || bytes.contains(Printable(secret)));
  }
}

}  // namespace
}  // namespace picket::sim
