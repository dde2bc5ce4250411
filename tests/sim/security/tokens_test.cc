// No byte of a chunk is read or written without a token of the connection's user.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "client/core/read/file_reader.h"
#include "client/core/records/record_appender.h"
#include "client/core/write/file_writer.h"
#include "proto/explain.pb.h"
#include "proto/put.pb.h"
#include "proto/snapshot.pb.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {
namespace {

constexpr std::string_view kExpired = "TOKEN_EXPIRED";
constexpr std::string_view kForged = "TOKEN_FORGED";

class Tokens : public SecureScene {
 protected:
  std::string ReadAll(Client& client, FileReader& reader) {
    const auto bytes = Do(client, reader.ReadAt(0, 100));
    return std::string(bytes ? bytes->view() : CodeOf(bytes));
  }
  uint64_t TakeSnapshot(Client& as, const std::string& directory) {
    const auto request =
        FromText<proto::SnapshotRequest>(fmt::format("action: CREATE path: '{}' name: 's'", directory));
    EXPECT_EQ(Said(Do(as, as.fs->Snapshot(request))), "");
    return Do(as, as.fs->Stat(directory + "/.snapshot/s")).value().as_of();
  }
};

// Gap 2.
TEST_F(Tokens, AReadNeedsTheReadersOwnTokenForThatChunk) {
  Put(ann_, "/all/private", 0600);
  Put(bob_, "/all/his", 0600);
  const proto::ReadRequest hers = ReadOf(ChunkOf(ann_, "/all/private"));
  EXPECT_EQ(AskServer(ann_, proto::READ, hers).value().payload.buffer().view(), kContent);
  EXPECT_EQ(Said(AskServer(Connect({.role = Role::kHost, .name = "gateway"}, ""), proto::READ, hers)), "");

  const auto expect = [&](const proto::ReadToken& token, std::string_view outcome) {
    proto::ReadRequest read = hers;
    *read.mutable_token() = token;
    EXPECT_EQ(CodeOf(AskServer(bob_, proto::READ, read)), outcome);
    proto::VerifyReplicaRequest verify;
    verify.set_chunk(hers.chunk());
    *verify.mutable_token() = token;
    EXPECT_EQ(CodeOf(AskServer(bob_, proto::VERIFY_REPLICA, verify)), outcome);
    proto::LookupRecordRequest lookup;
    lookup.set_chunk(hers.chunk());
    *lookup.mutable_token() = token;
    EXPECT_EQ(CodeOf(AskServer(bob_, proto::LOOKUP_RECORD, lookup)), outcome);
  };
  expect({}, kDenied);
  proto::ReadToken token = hers.token();
  expect(token, kDenied);
  token.set_user("bob");
  expect(token, kForged);
  token = ChunkOf(bob_, "/all/his").token();
  expect(token, kDenied);
  token.set_chunk(hers.chunk());
  expect(token, kForged);
}

// Gap 2.
TEST_F(Tokens, AChunkIsDescribedOnlyToItsReaders) {
  Put(ann_, "/all/private", 0622);
  const ChunkId chunk(ChunkOf(ann_, "/all/private").chunk());
  const auto explain = FromText<proto::ExplainRequest>(fmt::format("subject: '{}'", ToString(chunk)));
  for (Client* client : {&ann_, &admin_, &bob_}) {
    const std::string_view expected = client == &bob_ ? kDenied : kAllowed;
    EXPECT_EQ(CodeOf(Do(*client, client->fs->DescribeChunk(chunk))), expected);
    EXPECT_EQ(CodeOf(Ask<proto::ExplainResponse>(*client, proto::EXPLAIN, explain)), expected);
  }
}

TEST_F(Tokens, AWriteTokenServesOnlyItsUser) {
  const proto::WriteGrant grant = BeginFile(ann_, "/all/f", 5);
  const Endpoint primary(grant.chain(0).host(), Cluster::kChunkserverPort);
  const auto send = [&](Client& client, proto::Method method, auto request, const std::string& user = "ann") {
    *request.mutable_token() = grant.token();
    request.mutable_token()->set_user(user);
    request.set_target_incarnation(grant.chain(0).incarnation());
    return CodeOf(Send(client, primary, method, request.SerializeAsString()));
  };
  EXPECT_EQ(send(ann_, proto::WRITE_PACKET, proto::WritePacketRequest()), kAllowed);
  EXPECT_EQ(send(bob_, proto::WRITE_PACKET, proto::WritePacketRequest()), kDenied);
  EXPECT_EQ(send(bob_, proto::WRITE_PACKET, proto::WritePacketRequest(), "bob"), kForged);
  EXPECT_EQ(send(bob_, proto::WRITE_PACKET, proto::WritePacketRequest(), ""), kDenied);
  EXPECT_EQ(send(bob_, proto::PUT_CHUNK, proto::PutChunkRequest()), kDenied);
  EXPECT_EQ(send(bob_, proto::APPEND_RECORD, proto::AppendRecordRequest()), kDenied);
  EXPECT_EQ(send(bob_, proto::APPEND_RECORDS, proto::AppendRecordRequest()), kDenied);
  EXPECT_EQ(send(bob_, proto::SEAL, proto::SealRequest()), kDenied);

  EXPECT_EQ(send(ann_, proto::WRITE_PACKET, FromText<proto::WritePacketRequest>("forwarded: true")), kDenied);
  EXPECT_EQ(send(ann_, proto::SEAL, FromText<proto::SealRequest>("from_primary: true")), kDenied);
  Client& server = Connect(*cluster_.servers()[1]->identity, "");
  EXPECT_EQ(send(server, proto::WRITE_PACKET, proto::WritePacketRequest()), kDenied);
  EXPECT_EQ(send(server, proto::PUT_CHUNK, FromText<proto::PutChunkRequest>("others {}")), kDenied);
  auto puts = FromText<proto::PutChunksRequest>("chunks { token { user: 'bob' } } chunks {} others {}");
  *puts.mutable_chunks(1)->mutable_token() = grant.token();
  for (Client* client : {&bob_, &server}) {
    EXPECT_EQ(CodeOf(Send(*client, primary, proto::PUT_CHUNKS, puts.SerializeAsString())), kDenied);
  }

  proto::ReadRequest read;
  read.set_chunk(grant.token().chunk());
  *read.mutable_write_token() = grant.token();
  EXPECT_EQ(CodeOf(AskServer(ann_, proto::READ, read)), kDenied);
}

// Gap 4.
TEST_F(Tokens, AnInodeNumberNeedsTheSameRightsAsAPath) {
  ASSERT_TRUE(Do(ann_, ann_.fs->Mkdir("/all/hidden", false, 0700)));
  EXPECT_EQ(CodeOf(GetByInode(bob_, Put(ann_, "/all/hidden/f", 0644).inode())), kDenied);
  const uint64_t his_own = Put(ann_, "/all/hidden/g", 0644).inode();
  ASSERT_TRUE(Do(admin_, admin_.fs->SetOwner("/all/hidden/g", "bob", "")));
  EXPECT_EQ(CodeOf(GetByInode(bob_, his_own)), kDenied);

  const uint64_t drop_box = Put(ann_, "/all/drop-box", 0622).inode();
  const auto refusal = GetByInode(bob_, drop_box);
  EXPECT_EQ(CodeOf(refusal), kDenied);
  EXPECT_FALSE(Said(refusal).contains("drop-box"));
  const auto writer = Do(bob_, bob_.fs->OpenForAppend("/all/drop-box", {})).value();
  EXPECT_FALSE(GetByInode(bob_, drop_box).value().chunks(0).has_token());
  ASSERT_TRUE(Do(bob_, writer->Write(Buffer::Copy("!"))));
  ASSERT_EQ(Said(Do(bob_, writer->Close())), "");
  EXPECT_EQ(Do(ann_, ann_.fs->ReadFile("/all/drop-box", 100)).value().view(), std::string(kContent) + "!");
  EXPECT_EQ(GetByInode(ann_, drop_box).value().status().name(), "");
}

TEST_F(Tokens, RecreatingADirectoryDoesNotOpenItsTrash) {
  ASSERT_TRUE(Do(ann_, ann_.fs->Mkdir("/all/hidden", false, 0700)));
  const uint64_t inode = Put(ann_, "/all/hidden/f", 0644).inode();
  ASSERT_TRUE(Do(ann_, ann_.fs->Remove("/all/hidden/f", false, false)));
  ASSERT_TRUE(Do(ann_, ann_.fs->Remove("/all/hidden", false, true)));
  ASSERT_TRUE(Do(bob_, bob_.fs->Mkdir("/all/hidden", false, 0755)));
  EXPECT_EQ(CodeOf(GetByInode(bob_, inode)), kDenied);
  EXPECT_EQ(CodeOf(GetByInode(ann_, inode)), kAllowed);
}

TEST_F(Tokens, OnesOwnSnapshotShowsNoOtherFile) {
  ASSERT_TRUE(Do(ann_, ann_.fs->Mkdir("/all/ann", false, 0755)));
  ASSERT_TRUE(Do(bob_, bob_.fs->Mkdir("/all/bob", false, 0755)));
  const uint64_t inode = Put(ann_, "/all/ann/f", 0644).inode();
  const uint64_t his = TakeSnapshot(bob_, "/all/bob");
  const uint64_t hers = TakeSnapshot(ann_, "/all/ann");
  EXPECT_EQ(CodeOf(GetByInode(bob_, inode, his)), CodeName(Code::kNotFound));
  EXPECT_TRUE(GetByInode(bob_, inode, hers).value().chunks(0).has_token());
}

TEST_F(Tokens, TheyExpireByTheMastersClockAlone) {
  Put(ann_, "/all/f", 0644);
  const proto::ReadRequest first = ReadOf(ChunkOf(ann_, "/all/f"));
  for (const Nanos jump : {Nanos(24h), Nanos(-48h)}) {
    cluster_.servers()[0]->JumpWall(jump);
    ann_.node.JumpWall(jump);
    world_.RunFor(4min);
    EXPECT_EQ(Said(AskServer(ann_, proto::READ, first)), "");
  }
  world_.Cut(*cluster_.servers()[0], cluster_.master());  // no heartbeat tells the time
  world_.RunFor(3min);
  EXPECT_EQ(CodeOf(AskServer(ann_, proto::READ, first)), kExpired);
}

TEST_F(Tokens, ReadersOutlastJumpsOfTheMastersClock) {
  Put(ann_, "/all/f", 0644);
  const auto reader = Do(ann_, ann_.fs->Open("/all/f")).value();
  for (const Nanos jump : {Nanos(24h), Nanos(-48h), Nanos(15min)}) {
    const proto::ReadRequest before = ReadOf(ChunkOf(ann_, "/all/f"));
    cluster_.master().JumpWall(jump);
    EXPECT_EQ(Do(bob_, bob_.fs->ReadFile("/all/f", 100)).value().view(), kContent) << "before the next heartbeat";
    world_.RunFor(10s);
    EXPECT_EQ(CodeOf(AskServer(ann_, proto::READ, before)), kExpired);
    EXPECT_EQ(ReadAll(ann_, *reader), kContent);
  }
}

TEST_F(Tokens, AnOpenReaderIsCheckedAgainWhenItsTokenExpires) {
  ASSERT_TRUE(Do(ann_, ann_.fs->Mkdir("/all/ann", false, 0755)));
  for (const char* name : {"kept", "closed", "trashed", "deleted"}) Put(ann_, std::string("/all/ann/") + name, 0644);
  TakeSnapshot(ann_, "/all/ann");
  std::map<std::string, std::unique_ptr<FileReader>> readers;
  for (const char* name : {"kept", "closed", "trashed", "deleted", ".snapshot/s/deleted"}) {
    readers[name] = Do(bob_, bob_.fs->Open(std::string("/all/ann/") + name)).value();
  }
  ASSERT_TRUE(Do(ann_, ann_.fs->SetMode("/all/ann/closed", 0622)));
  ASSERT_TRUE(Do(ann_, ann_.fs->Remove("/all/ann/trashed", false, false)));
  ASSERT_TRUE(Do(ann_, ann_.fs->Remove("/all/ann/deleted", false, true)));
  EXPECT_EQ(ReadAll(bob_, *readers["closed"]), kContent);

  world_.RunFor(11min);
  EXPECT_EQ(ReadAll(bob_, *readers["kept"]), kContent);
  EXPECT_EQ(ReadAll(bob_, *readers["trashed"]), kContent);
  EXPECT_EQ(ReadAll(bob_, *readers[".snapshot/s/deleted"]), kContent);
  EXPECT_EQ(ReadAll(bob_, *readers["closed"]), kDenied);
  EXPECT_EQ(ReadAll(bob_, *readers["deleted"]), CodeName(Code::kNotFound));
}

TEST_F(Tokens, AnAppenderWhoMayNotReadFindsItsRecordInASealedChunk) {
  const auto hers =
      Do(ann_, ann_.fs->AppendRecords("/all/log", {.create = true, .made = {.mode = 0622, .chunk_size = 1 << 20}}))
          .value();
  const auto his = Do(bob_, bob_.fs->AppendRecords("/all/log", {})).value();
  const uint64_t first = Do(bob_, his->Append(Buffer::Copy("first"), false)).value();

  // His second record is applied, but he hears nothing from a chunkserver until she has filled the chunk.
  bool deaf = true;
  int lookups = 0;
  world_.SetTap([&](Node& from, Node& to, Frame& frame) {
    proto::RpcHeader header;
    if (header.ParseFromString(frame.header) && header.method() == proto::LOOKUP_RECORD) ++lookups;
    return !deaf || &to != &bob_.node || &from == &cluster_.master();
  });
  const auto second = std::make_shared<internal::TaskResult<Result<uint64_t>>>();
  bob_.node.Spawn(internal::RunAndKeep<Result<uint64_t>>(second, his->Append(Buffer::Copy("second"), false)));
  world_.RunFor(100ms);
  const uint64_t after = Do(ann_, hers->Append(Buffer::Copy("hers"), false)).value();
  for (int i = 0; i < 6; ++i) ASSERT_TRUE(Do(ann_, hers->Append(Buffer::Zeros(200 << 10), false)));
  deaf = false;
  ASSERT_TRUE(world_.RunUntil([&] { return second->value.has_value(); }, 5min));
  world_.SetTap({});
  const Result<uint64_t> offset = second->value.value();
  ASSERT_EQ(Said(offset), "");
  EXPECT_GT(*offset, first);
  EXPECT_LT(*offset, after);
  EXPECT_GT(lookups, 0);
}

}  // namespace
}  // namespace picket::sim
