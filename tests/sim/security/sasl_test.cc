// The RPC and data ports of a secure gateway (I286 to I290).
#include "tests/sim/security/sasl_scene.h"

namespace picket::sim {
namespace {

template <class T>
testing::AssertionResult FailsWith(const Result<T>& result, std::string_view words) {
  if (Said(result).contains(words)) return testing::AssertionSuccess();
  return testing::AssertionFailure() << (result ? "it succeeded" : Said(result));
}

TEST(DigestMd5, MatchesTheExampleOfRfc2831) {
  gateway::DigestExchange server{
      .service = {"elwood.innosoft.com", "imap/elwood.innosoft.com"}, .nonce = "OA6MG9tEQGm2hh", .password = "secret"};
  const std::string response =
      R"(charset=utf-8,username="chris",realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",nc=00000001,)"
      R"(cnonce="OA6MHXh6VqTrRk",digest-uri="imap/elwood.innosoft.com",)"
      R"(response=d388dad90d4bbd760a152321f2143af7,qop=auth)";
  constexpr auto kAny = gateway::Protection::kAuthentication;
  const std::string proof = server.ReadResponse(response, kAny).value();
  EXPECT_EQ(proof, server.ClientProof());
  EXPECT_EQ(server.ServerProof(), "rspauth=ea40f60335c427b5527b84dbabcdfffd");
  EXPECT_TRUE(FailsWith(server.ReadResponse(response + ",QOP=auth", kAny), "repeats"));
  EXPECT_TRUE(FailsWith(server.ReadResponse(response + R"(,a="\")", kAny), "ends inside"));
  server.nonce = "another";
  EXPECT_TRUE(FailsWith(server.ReadResponse(response, kAny), "this connection's challenge"));
}

TEST_F(SaslScene, AClientMustProveItsToken) {
  StartGateways();
  hadoop::Token token = TokenOf(ann_);
  EXPECT_TRUE(FailsWith(Login(token, Protection::kIntegrity), "hadoop.rpc.protection to privacy"));
  Rpc as_bob = Login(token, Protection::kPrivacy, "bob").value();
  EXPECT_TRUE(FailsWith(Call(as_bob, "msync"), "cannot act for 'bob'"));
  token.set_password(TokenOf(bob_).password());
  EXPECT_TRUE(FailsWith(Login(token), "$InvalidToken: the delegation token has a wrong password"));
  EXPECT_TRUE(FailsWith(Login({}), "$InvalidToken"));
}

TEST_F(SaslScene, AuthenticationCannotBeSkipped) {
  StartGateways();
  Rpc plain{Dial(gateway::kRpcPort)};
  EXPECT_TRUE(FailsWith(Exchange(plain, std::string("hrpc\x09\0\0", 7) + CallFrame("msync")), "SIMPLE"));
  for (const std::string& next : {SaslFrame(gateway::kSaslInitiate, "", "SIMPLE"), SaslFrame(gateway::kSaslSuccess),
                                  SaslFrame(gateway::kSaslInitiate, "", "KERBEROS"), CallFrame("msync")}) {
    Rpc rpc = Negotiate();
    EXPECT_TRUE(FailsWith(Exchange(rpc, next + CallFrame("msync")), "AccessControlException"));
  }
}

TEST_F(SaslScene, AFrameThatIsNotTheNextWrappedOneEndsTheConnection) {
  StartGateways([](gateway::Options& options) { options.hadoop_protection = Protection::kIntegrity; });
  const hadoop::Token token = TokenOf(ann_);
  const std::string call = CallFrame("msync");
  for (const Protection level : {Protection::kIntegrity, Protection::kPrivacy}) {
    for (const std::string_view fault : {"unwrapped", "repeated", "reordered", "changed"}) {
      Rpc rpc = Login(token, level).value();
      std::string bad = Wrapped(rpc, call);
      ASSERT_EQ(Said(Exchange(rpc, bad)), "");
      if (fault == "unwrapped") bad = call;
      if (fault == "reordered") Wrapped(rpc, call);
      if (fault == "reordered" || fault == "changed") bad = Wrapped(rpc, call);
      if (fault == "changed") bad[bad.size() - 20] ^= 1;
      ASSERT_TRUE(FailsWith(Exchange(rpc, bad), fault == "unwrapped" ? "lacks the protection" : fault)) << fault;
      EXPECT_EQ(CodeOf(Call(rpc, "msync")), "CONNECTION_LOST");
    }
  }
}

TEST_F(SaslScene, TokensMayEndAnywhereInAFrame) {
  StartGateways();
  Rpc rpc = Login(TokenOf(ann_)).value();
  const std::string call = CallFrame("msync");
  for (size_t cut = 1; cut < call.size(); ++cut) {
    ASSERT_EQ(Said(Exchange(rpc, Wrapped(rpc, call + call.substr(0, cut)))), "");
    ASSERT_EQ(Said(Exchange(rpc, Wrapped(rpc, call.substr(cut)))), "");
  }
  EXPECT_TRUE(FailsWith(Exchange(rpc, Wrapped(rpc, "\x7f\xff\xff\xff")), "the limit is"));
}

// Takes any ticket as the name of a client that does not protect its messages.
class UnprotectedKerberos final : public GssAcceptor, GssContext {
  std::unique_ptr<GssContext> NewContext(Service, const std::string&) override {
    return std::unique_ptr<GssContext>(static_cast<GssContext*>(new UnprotectedKerberos));
  }
  const KerberosPrincipal& principal() const override { return principal_; }
  Task<Result<GssClient>> Accept(std::string token) override { co_return GssClient{token, "", false}; }
  Task<Result<std::string>> Wrap(std::string message, bool) override { co_return message; }
  Task<Result<std::string>> Unwrap(std::string token, bool) override { co_return token; }

  KerberosPrincipal principal_{"nn", "gateway", "SIM"};
};

TEST_F(SaslScene, AClientThatWillNotWrapIsRefusedByDefault) {
  static UnprotectedKerberos kerberos;
  StartGateways([](gateway::Options& options) { options.kerberos = &kerberos; });
  Rpc rpc = Negotiate();
  hadoop::Sasl levels;
  ASSERT_TRUE(Exchange(rpc, SaslFrame(gateway::kSaslInitiate, "ann", "KERBEROS"), &levels));
  EXPECT_TRUE(FailsWith(Exchange(rpc, SaslFrame(gateway::kSaslResponse, levels.token())), "hadoop_clear_requests"));
}

TEST_F(SaslScene, CancellationReachesAnOpenConnection) {
  StartGateways();
  const hadoop::Token token = TokenOf(ann_);
  Rpc rpc = Login(token).value();
  EXPECT_TRUE(FailsWith(Call(rpc, "getDelegationToken"), "AccessControlException"));
  world_.RunFor(1min);
  EXPECT_EQ(Said(Call(rpc, "msync")), "");
  ASSERT_TRUE(Do(ann_, CancelDelegationToken(ann_.fs.get(), token.identifier())));
  world_.RunFor(gateway::Authenticator::kRecheckAfter);
  EXPECT_TRUE(FailsWith(Call(rpc, "msync"), "$InvalidToken"));
  EXPECT_EQ(CodeOf(Call(rpc, "msync")), "CONNECTION_LOST");
}

TEST_F(SaslScene, AnUnreachableMasterMakesNoTokenInvalid) {
  StartGateways();
  const hadoop::Token token = TokenOf(ann_);
  Rpc rpc = Login(token).value();
  world_.SetTap([this](Node& from, Node& to, Frame&) { return &from != gateways_[0] || &to == &peer_.node; });
  world_.RunFor(10s);
  EXPECT_TRUE(FailsWith(Login(token), "StandbyException"));
  EXPECT_TRUE(FailsWith(Call(rpc, "msync"), "StandbyException"));
  world_.SetTap({});
  world_.RunFor(10s);
  EXPECT_EQ(Said(Login(token)), "");
}

TEST_F(SaslScene, ABlockTokenOpensOneFileInOneMode) {
  StartGateways();
  const hadoop::LocatedBlock block = BlockOf(ann_, "/all/one");
  const hadoop::Token& own = block.token();
  hadoop::LocatedBlock other = BlockOf(ann_, "/all/other");
  hadoop::Token forged = other.token();
  forged.set_password(own.password());
  const std::vector<std::pair<hadoop::Token, std::string>> refused = {
      {own, "is for another file"},
      {BlockOf(bob_, "/all/b").token(), "is for another file"},
      {forged, "has a wrong password"},
      {TokenOf(ann_), "is missing or malformed"},
      {{}, "is missing or malformed"}};
  for (const auto op : {gateway::kReadBlock, gateway::kBlockChecksum, gateway::kWriteBlock, gateway::kTransferBlock}) {
    const bool reads = op == gateway::kReadBlock || op == gateway::kBlockChecksum;
    const auto started = StartOp(op, block, own, gateways_[1]->host());
    EXPECT_TRUE(reads ? started.has_value() : Said(started).contains("is not for writing")) << Said(started);
    for (const auto& [token, why] : refused) {
      *other.mutable_token() = token;
      EXPECT_TRUE(FailsWith(StartOp(op, other, own), "status 5: the block token " + why));
    }
  }
  EXPECT_TRUE(FailsWith(StartOp(gateway::kReadBlock, block, forged), "ended the handshake"));

  Rpc rpc = Login(own).value();
  hadoop::BlockRequest request;
  *request.mutable_block() = block.block();
  EXPECT_EQ(Said(Call(rpc, "getReplicaVisibleLength", request)), "");
  *request.mutable_block() = other.block();
  EXPECT_TRUE(FailsWith(Call(rpc, "getReplicaVisibleLength", request), "is for another file"));
  EXPECT_TRUE(FailsWith(Call(rpc, "getDataEncryptionKey"), "allows no call but"));
}

TEST_F(SaslScene, ABlockTokenEndsWithItsTimeOrItsUserKey) {
  StartGateways();
  const hadoop::LocatedBlock block = BlockOf(ann_, "/all/file");
  Client& host = Connect({.role = Role::kHost, .name = "gateway"}, "");
  const CallContext ann{.user = "ann", .authentication = proto::Caller::BLOCK_TOKEN};
  const auto checked = Do(host, CheckGatewayClient(host.fs.get(), ann, host.node.Now() + 10s)).value();
  hadoop::Claims claims;
  ASSERT_TRUE(claims.ParseFromString(block.token().identifier()));
  claims.set_expiry_ms(checked.now_ms() + 5000);
  hadoop::Token brief;
  brief.set_identifier(claims.SerializeAsString());
  brief.set_password(TokenPassword(checked.user_key(), TokenPurpose::kBlock, brief.identifier()));
  EXPECT_EQ(Said(StartOp(gateway::kReadBlock, block, brief)), "");
  world_.RunFor(10s);
  EXPECT_TRUE(FailsWith(StartOp(gateway::kReadBlock, block, brief), "has expired"));

  ASSERT_TRUE(Do(ann_, CallDelegation(ann_.fs.get(), FromText<proto::DelegationRequest>("action: CANCEL_ALL"))));
  const hadoop::LocatedBlock fresh = BlockOf(ann_, "/all/new");
  EXPECT_EQ(Said(StartOp(gateway::kReadBlock, fresh, fresh.token())), "") << "while the old key is cached";
  world_.RunFor(gateway::Authenticator::kRecheckAfter);
  EXPECT_TRUE(FailsWith(StartOp(gateway::kReadBlock, block, fresh.token()), "was cancelled"));
}

TEST_F(SaslScene, AForwardedBlockIsEncryptedBetweenTheGateways) {
  StartGateways();
  Rpc rpc = Login(TokenOf(ann_)).value();
  hadoop::CreateRequest create;
  create.set_path("/all/log");
  create.set_flags(1);
  create.mutable_permission()->set_value(0600);
  ASSERT_EQ(Said(Call(rpc, "create", create)), "");
  hadoop::AddBlockRequest add;
  add.set_path(create.path());
  hadoop::BlockResponse added;
  ASSERT_EQ(Said(Call(rpc, "addBlock", add, &added)), "");
  const hadoop::LocatedBlock& block = added.block();
  const auto between = std::make_shared<std::string>();
  world_.SetTap([between](Node& from, Node& to, Frame& frame) {
    if (from.name()[0] == 'g' && to.name()[0] == 'g')
      between->append(frame.header).append(frame.payload.buffer().view());
    return true;
  });

  const Stream stream = StartOp(gateway::kWriteBlock, block, block.token(), block.nodes(1).id().host()).value();
  hadoop::PacketHeader header;
  header.set_length(static_cast<int32_t>(kContent.size()));
  stream->Send(gateway::PacketHead(header, ""), Buffer::Copy(kContent));
  hadoop::Ack ack;
  ASSERT_TRUE(ReadMessage(*stream, &ack));
  EXPECT_EQ(ack.replies(0), gateway::kOpSuccess);
  EXPECT_EQ(ChunkOf(ann_, create.path()).length(), kContent.size());
  EXPECT_TRUE(between->starts_with(gateway::kDataSaslMagic));
  EXPECT_FALSE(between->contains(kContent) || between->contains(block.token().password()));
}

TEST_F(SaslScene, UnauthenticatedPeersAreBounded) {
  StartGateways([](gateway::Options& options) { options.max_connections = 8; });
  const hadoop::Token token = TokenOf(ann_);
  Rpc idle = Login(token).value();
  Rpc slow = Negotiate();
  std::vector<Stream> crowd(20);
  for (size_t i = 0; i < crowd.size(); ++i)
    crowd[i] = Dial(i % 2 == 0 ? gateway::kRpcPort : gateway::kDataPort, "", &bob_);
  world_.RunFor(1s);
  ASSERT_EQ(Said(Call(idle, "msync")), "");
  EXPECT_EQ(Said(Login(token)), "");

  Mono begun = peer_.node.Now();
  EXPECT_TRUE(FailsWith(Exchange(slow, SaslFrame(gateway::kSaslInitiate, std::string(64 << 10, 'x'))), "the limit is"));
  EXPECT_EQ(CodeOf(Exchange(slow, "x")), "CONNECTION_LOST");
  EXPECT_LT(peer_.node.Now() - begun, 1s);

  begun = peer_.node.Now();
  slow = Negotiate();
  world_.RunFor(20s);
  EXPECT_EQ(CodeOf(Exchange(slow, "x")), "CONNECTION_LOST");
  EXPECT_LT(peer_.node.Now() - begun, gateway::kRequestTimeout + 2s);
}

}  // namespace
}  // namespace picket::sim
