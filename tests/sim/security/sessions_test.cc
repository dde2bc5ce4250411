// Sessions and reservations belong to one user, although their ids can be seen or guessed.
#include <fmt/format.h>

#include "master/writing/files/session_access.h"
#include "proto/streams.pb.h"
#include "proto/whole_file.pb.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {
namespace {

class UserSessions : public SecureScene {
 protected:
  // Every step of that session, as `client`.
  std::map<proto::Method, Result<RpcReply>> TrySteps(Client& client, const proto::WriteToken& session) {
    std::map<proto::Method, Result<RpcReply>> replies;
    const auto send = [&](proto::Method method, const google::protobuf::Message& request) {
      replies.emplace(method, Send(client, MasterAddress(), method, request.SerializeAsString()));
    };
    send(proto::REFRESH_TOKEN, Step<proto::RefreshTokenRequest>(session));
    send(proto::ADD_CHUNK, Step<proto::AddChunkRequest>(session));
    send(proto::GRANT, Step<proto::GrantRequest>(session));
    send(proto::COMMIT_SEAL, Step<proto::CommitSealRequest>(session));
    send(proto::RELEASE, Step<proto::ReleaseRequest>(session));
    send(proto::CLOSE, Step<proto::CloseRequest>(session));
    const std::string name = fmt::format("name {{ holder: {} inode: {} generation: {} }}", session.holder(),
                                         session.inode(), session.generation());
    const auto mutation = [this] {
      std::string text;
      EXPECT_TRUE(google::protobuf::TextFormat::PrintToString(NewMutation(), &text));
      return " mutation {" + text + "}";
    };
    send(proto::FIND_STREAM, FromText<proto::FindStreamRequest>(name));
    send(proto::PUBLISH_LENGTH, FromText<proto::PublishLengthRequest>(name + mutation()));
    send(proto::TAKE_OVER, FromText<proto::TakeOverRequest>(name + mutation()));
    send(proto::CLOSE_STREAM, FromText<proto::CloseStreamRequest>(name + mutation()));
    send(proto::ABANDON, Step<proto::AbandonRequest>(session));
    return replies;
  }

  void ExpectDeniedWithoutMarks(Client& client, const proto::WriteToken& session) {
    for (const auto& [method, reply] : TrySteps(client, session)) {
      SCOPED_TRACE(proto::Method_Name(method));
      ASSERT_EQ(CodeOf(reply), kDenied) << Said(reply);
      EXPECT_EQ(reply.error().mark, 0U);
      EXPECT_EQ(reply.error().holder, "");
      EXPECT_FALSE(reply.error().message.contains("'ann'"));
    }
  }

  int64_t RenewedMsAgo(const std::string& path) {
    return Do(admin_, admin_.fs->ShowLease(path)).value().lease().holders(0).renewed_ms_ago();
  }
};

// Gap 3.
TEST_F(UserSessions, NobodyElseTakesAStep) {
  const proto::WriteToken token = BeginFile(ann_, "/all/f", 5, 0666).token();
  EXPECT_EQ(token.user(), "ann");
  ExpectDeniedWithoutMarks(bob_, token);
  const auto refresh = Step<proto::RefreshTokenRequest>(token);
  EXPECT_EQ(Ask<proto::RefreshTokenResponse>(ann_, proto::REFRESH_TOKEN, refresh).value().token().user(), "ann");
  EXPECT_EQ(Ask<proto::RefreshTokenResponse>(admin_, proto::REFRESH_TOKEN, refresh).value().token().user(), "admin");
}

TEST_F(UserSessions, AWrongGuessShowsNoMarkOfAHiddenFile) {
  ASSERT_TRUE(Do(ann_, ann_.fs->Mkdir("/all/hidden", false, 0700)));
  proto::WriteToken guess = BeginFile(ann_, "/all/hidden/f", 5).token();
  guess.set_holder(6);
  guess.set_generation(1);
  ExpectDeniedWithoutMarks(bob_, guess);
}

TEST_F(UserSessions, AFencedWriterIsStillToldSo) {
  const proto::WriteToken token = BeginFile(ann_, "/all/f", 5).token();
  ASSERT_TRUE(Do(admin_, admin_.fs->SetOwner("/all/f", "bob", "")));
  ASSERT_TRUE(Do(bob_, bob_.fs->RecoverLease("/all/f", true)));
  for (const auto& [method, reply] : TrySteps(ann_, token)) {
    EXPECT_EQ(CodeOf(reply), CodeName(Code::kStaleGeneration)) << proto::Method_Name(method);
  }
}

TEST_F(UserSessions, SharingAHolderIdNeitherRenewsNorBlocks) {
  const proto::WriteToken hers = BeginFile(ann_, "/all/hers", 5).token();
  const proto::WriteToken his = BeginFile(bob_, "/all/his", 5).token();
  world_.RunFor(20s);
  EXPECT_EQ(
      Said(Ask<proto::RenewResponse>(bob_, proto::RENEW_HOLDER, FromText<proto::RenewHolderRequest>("holder: 5"))), "");
  EXPECT_LT(RenewedMsAgo("/all/his"), 10'000);
  EXPECT_GT(RenewedMsAgo("/all/hers"), 10'000);

  world_.RunFor(20s);
  const auto both = FromText<proto::RenewRequest>(
      fmt::format("holder: 5 sessions {{ inode: {} generation: {} }} sessions {{ inode: {} generation: {} }}",
                  hers.inode(), hers.generation(), his.inode(), his.generation()));
  const auto renewed = Ask<proto::RenewResponse>(bob_, proto::RENEW, both).value();
  ASSERT_EQ(renewed.lost_inodes_size(), 1);
  EXPECT_EQ(renewed.lost_inodes(0), hers.inode());
  EXPECT_LT(RenewedMsAgo("/all/his"), 10'000);
  EXPECT_GT(RenewedMsAgo("/all/hers"), 30'000);
}

TEST_F(UserSessions, AReservedChunkGoesOnlyIntoItsUsersFile) {
  auto create = FromText<proto::CreateRequest>("path: '/all/f' holder: 5 mode: 0600");
  const auto grant = Ask<proto::ReserveFileResponse>(ann_, proto::RESERVE_FILE, create).value().reserved();
  EXPECT_EQ(grant.token().user(), "ann");
  const auto commit = [&](Client& client, const std::string& path) {
    proto::CommitFileRequest request;
    *request.mutable_mutation() = NewMutation();
    create.set_path(path);
    *request.mutable_create() = create;
    request.mutable_sealed()->set_chunk(grant.token().chunk());
    request.mutable_sealed()->set_length(1);
    for (const proto::Hop& hop : grant.chain()) request.mutable_sealed()->add_sealed_servers(hop.server());
    return CodeOf(Ask<proto::CommitFileResponse>(client, proto::COMMIT_FILE, request));
  };
  EXPECT_EQ(commit(bob_, "/all/stolen"), CodeName(Code::kSuperseded));
  // Her reservation still stands: the request gets as far as the check of its path.
  EXPECT_EQ(commit(ann_, "/forbidden"), kDenied);
}

// The first release stored no user with a session.
TEST(OldSessions, AreForSuperusersOnly) {
  World world({}, 1);
  Node& node = world.AddNode("master");
  node.Start();
  MetaStore store(node, MetaStore::Options{"unused", 1 << 20});
  const Namespace names(node, store, Namespace::Superusers{"picket", ""});
  SessionTable sessions(node, store, {});
  SessionTable::Spec spec;
  spec.inode = InodeId(9);
  spec.holder = ClientId(5);
  Batch batch;
  sessions.Open(&batch, spec);
  const auto step = [&](const std::string& text) {
    const auto caller = FromText<proto::Caller>(text);
    return CodeOf(CheckSessionUser(names, sessions, spec.inode, spec.holder, &caller));
  };
  EXPECT_EQ(step("user: 'bob'"), kAllowed);
  EXPECT_EQ(step("user: 'bob' verified: true"), kDenied);
  EXPECT_EQ(step("user: 'bob' verified: true superuser: true"), kAllowed);
}

}  // namespace
}  // namespace picket::sim
