// Who gets a descriptor of which replica, and what is read through it. Small reads without one move only their range.
#include <gmock/gmock.h>

#include "client/core/read/file_reader.h"
#include "client/core/write/file_writer.h"
#include "client/core/write/random_writer.h"
#include "common/identity/token_signer.h"
#include "proto/quarantine.pb.h"
#include "tests/sim/checkers/pattern.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {
namespace {

class Descriptors : public SecureScene {
 protected:
  static constexpr uint64_t kFileBytes = 300'000;
  static constexpr const char* kPath = "/all/f";

  explicit Descriptors(proto::SecurityState::Mode mode = proto::SecurityState::REQUIRED) : SecureScene(mode) {
    world_.mutable_config().tail_chance = 0;  // the tests count requests, and a late response would be hedged
    server().machine = &server();
    RestartWith("hosts");
    world_.AddSendObserver([this](Node& from, Node&, uint64_t, const Frame& frame) {
      proto::RpcHeader header;
      if (from.name().starts_with("client") && header.ParseFromString(frame.header) && header.method() == proto::READ) {
        ++requests_;
      }
    });
    chunk_ = Stream(kPath, kFileBytes);
  }

  Node& server() { return *cluster_.servers()[0]; }
  void RestartWith(const std::string& local_reads) {
    cluster_.set_local_reads(local_reads);
    cluster_.Stop(server());
    cluster_.Boot(&server());
    server().disk().miss_chance = 0;
    world_.RunFor(20s);
  }
  Client& Beside(Client& client) {
    client.node.machine = &server();
    return client;
  }
  Client& LocalHost(const std::string& user = "ann") {
    return Beside(Connect({.role = Role::kHost, .name = "gateway"}, user));
  }

  // One of Ann's, whose replicas have files of their own. It is closed, unless `open` takes its writer.
  proto::ChunkLocation Stream(const std::string& path, uint64_t size, std::unique_ptr<FileWriter>* open = nullptr) {
    auto writer = Do(ann_, ann_.fs->Create(path, {})).value();
    EXPECT_TRUE(Do(ann_, writer->Write(PatternBuffer(1, 0, size))));
    EXPECT_TRUE(Do(ann_, writer->Flush()));
    if (open != nullptr) {
      *open = std::move(writer);
    } else {
      EXPECT_TRUE(Do(ann_, writer->Close()));
    }
    return ChunkOf(ann_, path);
  }
  void Overwrite() {
    const auto writer = Do(ann_, ann_.fs->OpenForWrite(kPath, {})).value();
    ASSERT_TRUE(Do(ann_, writer->WriteAt(0, PatternBuffer(2, 0, kFileBytes))));
    ASSERT_TRUE(Do(ann_, writer->Close()));
  }
  std::string DataPath() const { return "/picket/replicas/" + ToString(ChunkId(chunk_.chunk())) + ".data"; }

  Result<RpcReply> AskForDescriptor(Client& from, const proto::ChunkLocation& chunk, uint32_t length = 1024) {
    proto::ReadRequest request = ReadOf(chunk);
    request.set_length(length);
    request.set_wants_descriptor(true);
    const Endpoint to(server().host(), Cluster::kChunkserverPort, cluster_.server_id(0));
    return Send(from, to, proto::READ, request.SerializeAsString());
  }
  bool GetsDescriptor(Client& from, const proto::ChunkLocation& chunk) {
    const RpcReply reply = AskForDescriptor(from, chunk).value();
    EXPECT_GT(reply.payload.size(), 0);
    return reply.file != nullptr;
  }

  // Expects the pattern of `seed`, and returns the number of READs that it took.
  uint64_t Read(Client& client, FileReader& reader, uint64_t offset = 70'000, uint64_t size = 4096, uint64_t seed = 1) {
    const uint64_t before = requests_;
    const Buffer bytes = Do(client, reader.ReadAt(offset, size)).value();
    EXPECT_EQ(bytes.size(), size);
    EXPECT_FALSE(PatternDiffers(seed, offset, bytes.span()));
    return requests_ - before;
  }
  void ReadUntilDescriptor(Client& client, FileReader& reader) {
    // The first read also connects.
    for (int i = 0; i <= DescriptorCache::kReadsBeforeAsking; ++i) Read(client, reader);
    ASSERT_EQ(Read(client, reader), 0);
  }
  std::unique_ptr<FileReader> OpenWithDescriptor(Client& client) {
    auto reader = Do(client, client.fs->Open(kPath)).value();
    ReadUntilDescriptor(client, *reader);
    return reader;
  }
  bool IsReportedCorrupt() {
    world_.RunFor(2s);
    return std::ranges::any_of(world_.log(),
                               [](const std::string& line) { return line.contains("found its replica corrupt"); });
  }

  uint64_t requests_ = 0;
  proto::ChunkLocation chunk_;
};

TEST_F(Descriptors, WithTlsOnlyHostsGetOne) {
  Client& user = Beside(User("ann"));
  Client& host = LocalHost();
  EXPECT_FALSE(GetsDescriptor(user, chunk_));
  EXPECT_TRUE(GetsDescriptor(host, chunk_));
  RestartWith("all");
  EXPECT_TRUE(GetsDescriptor(user, chunk_));
  RestartWith("none");
  EXPECT_FALSE(GetsDescriptor(host, chunk_));
}

class DescriptorsWithoutTls : public Descriptors {
 protected:
  DescriptorsWithoutTls() : Descriptors(proto::SecurityState::OFFERED) {}
};

TEST_F(DescriptorsWithoutTls, AnyoneGetsOne) {
  Client& anyone = Beside(Connect({}, "bob"));
  chunk_.clear_token();
  EXPECT_TRUE(GetsDescriptor(anyone, chunk_));
  RestartWith("none");
  EXPECT_FALSE(GetsDescriptor(anyone, chunk_));
}

TEST_F(Descriptors, OneNeedsTheSocketATokenAndTheVersion) {
  Client& remote = Connect({.role = Role::kHost, .name = "gateway"}, "ann");
  proto::ReadResponse response;
  ASSERT_TRUE(response.ParseFromString(AskForDescriptor(remote, chunk_).value().body));
  EXPECT_FALSE(response.has_descriptor_grant());

  RestartWith("all");
  EXPECT_EQ(CodeOf(AskForDescriptor(Beside(User("bob")), chunk_)), kDenied) << "the token is Ann's";
  Client& host = LocalHost();
  proto::ChunkLocation without_token = chunk_;
  without_token.clear_token();
  EXPECT_EQ(CodeOf(AskForDescriptor(host, without_token)), kDenied);
  Overwrite();
  EXPECT_EQ(CodeOf(AskForDescriptor(host, chunk_)), "STALE_VERSION");
}

TEST_F(Descriptors, ItIsReadOnly) {
  Client& host = LocalHost();
  const std::shared_ptr<File> file = AskForDescriptor(host, chunk_).value().file;
  ASSERT_NE(file, nullptr);
  EXPECT_THAT(Said(Do(host, file->WriteAt(0, Buffer::Copy("x")))), testing::HasSubstr("reading only"));
}

TEST_F(Descriptors, NoneOfASegment) {
  ASSERT_TRUE(Do(bob_, bob_.fs->WriteFile("/all/his", Buffer::Copy("in the same segment"), {.mode = 0600})));
  ASSERT_TRUE(Do(ann_, ann_.fs->WriteFile("/all/packed", PatternBuffer(1, 0, 100'000), {})));
  EXPECT_FALSE(GetsDescriptor(LocalHost(), ChunkOf(ann_, "/all/packed")));
}

TEST_F(Descriptors, NoneOfAnOpenChunk) {
  std::unique_ptr<FileWriter> writer;
  const proto::ChunkLocation open = Stream("/all/open", kFileBytes, &writer);
  EXPECT_FALSE(GetsDescriptor(LocalHost(), open));
}

TEST_F(Descriptors, AStreamGetsOneOnlyIfItsPieceIsCached) {
  Client& host = LocalHost();
  EXPECT_EQ(AskForDescriptor(host, chunk_, kMaxFramePayload).value().file, nullptr);
  server().disk().cached_chance = 1;
  EXPECT_NE(AskForDescriptor(host, chunk_, kMaxFramePayload).value().file, nullptr);
}

TEST_F(Descriptors, LaterReadsNeedNoServer) {
  Client& host = LocalHost();
  const auto reader = Do(host, host.fs->Open(kPath)).value();
  Read(host, *reader);
  for (int i = 0; i < DescriptorCache::kReadsBeforeAsking; ++i) EXPECT_EQ(Read(host, *reader), 1);
  EXPECT_EQ(Read(host, *reader, 0, kFileBytes), 0);
  EXPECT_EQ(Read(host, *reader, kBlockSize - 1, 2), 0);
  EXPECT_EQ(Read(host, *reader, kFileBytes - 1, 1), 0);
}

TEST_F(Descriptors, AnIdleClientClosesIt) {
  Client& host = LocalHost();
  const auto reader = OpenWithDescriptor(host);
  const std::weak_ptr<File> file = reader->LocalReplicaOf(0)->file;
  world_.RunFor(9s);
  EXPECT_FALSE(file.expired());
  world_.RunFor(2s);
  EXPECT_TRUE(file.expired());
  ReadUntilDescriptor(host, *reader);
}

TEST_F(Descriptors, AClientHoldsABoundedNumber) {
  Client& host = LocalHost();
  const RpcReply reply = AskForDescriptor(host, chunk_).value();
  DescriptorCache cache(host.node);
  ChunkPlace place = PlaceFromProto(chunk_);
  for (uint64_t id = 1; id <= 2 * DescriptorCache::kMaxChunks; ++id) {
    place.chunk = ChunkId(id);
    for (int i = 0; i < DescriptorCache::kReadsBeforeAsking; ++i) cache.CountRead(ClientId(1), place, 0, 1);
    cache.Keep(ClientId(1), place, ServerId(1), reply, host.node.Now());
  }
  EXPECT_EQ(cache.size(), DescriptorCache::kMaxDescriptors);
  EXPECT_EQ(reply.file.use_count(), DescriptorCache::kMaxDescriptors + 1);
  world_.RunFor(11s);
  EXPECT_EQ(cache.size(), 0);
}

TEST_F(Descriptors, AMissLeavesTheDiskToTheServerForASecond) {
  Client& host = LocalHost();
  const auto reader = OpenWithDescriptor(host);
  server().disk().miss_chance = 1;
  EXPECT_EQ(Read(host, *reader), 1);
  server().disk().miss_chance = 0;
  EXPECT_EQ(Read(host, *reader), 1);
  world_.RunFor(1s);
  EXPECT_EQ(Read(host, *reader), 0);
}

TEST_F(Descriptors, DamageIsReportedAndNotServed) {
  Client& host = LocalHost();
  const auto reader = OpenWithDescriptor(host);
  ASSERT_TRUE(server().disk().FlipBit(DataPath(), 70'001, 3));
  EXPECT_EQ(Read(host, *reader), 2);
  EXPECT_EQ(reader->LocalReplicaOf(0), nullptr);
  EXPECT_TRUE(IsReportedCorrupt());
}

TEST_F(Descriptors, AShortFileIsNotAHole) {
  Client& host = LocalHost();
  const auto reader = OpenWithDescriptor(host);
  server().disk().Find(DataPath())->Truncate(71'000);
  EXPECT_EQ(Read(host, *reader), 2);
}

TEST_F(Descriptors, AnOpenReaderSeesAnOverwriteOfItsReplica) {
  Client& host = LocalHost();
  const auto reader = OpenWithDescriptor(host);
  // Until the seal, the new bytes are only in the redo file.
  const auto writer = Do(ann_, ann_.fs->OpenForWrite(kPath, {})).value();
  ASSERT_TRUE(Do(ann_, writer->WriteAt(70'000, PatternBuffer(2, 70'000, 4096))));
  ASSERT_TRUE(Do(ann_, writer->Flush()));
  Read(host, *reader, 70'000, 4096, /*seed=*/2);
}

TEST_F(Descriptors, ANewReaderIgnoresThatOfADroppedReplica) {
  Client& host = LocalHost();
  const auto old_reader = OpenWithDescriptor(host);
  cluster_.Stop(server());
  Overwrite();
  ASSERT_NE(old_reader->LocalReplicaOf(0), nullptr) << "it has expired, so the scene shows nothing";
  const auto reader = Do(host, host.fs->Open(kPath)).value();
  Read(host, *reader, 70'000, 4096, /*seed=*/2);
}

TEST_F(Descriptors, EachUserOfAHostShowsItsOwnToken) {
  Client& host = LocalHost();
  const auto hers = OpenWithDescriptor(host);
  FileSystem as_bob = host.fs->As({.user = "bob", .group = "bobs"});
  const auto his = Do(host, as_bob.Open(kPath)).value();
  EXPECT_EQ(Read(host, *his), 1);
  ASSERT_TRUE(Do(ann_, ann_.fs->SetMode(kPath, 0600)));
  EXPECT_EQ(CodeOf(Do(host, as_bob.Open(kPath))), kDenied);
}

TEST_F(Descriptors, ItEndsWithTheToken) {
  Client& host = LocalHost("bob");
  const auto reader = Do(host, host.fs->Open(kPath)).value();
  ASSERT_TRUE(Do(ann_, ann_.fs->SetMode(kPath, 0600)));
  world_.RunFor(kReadTokenLifetime - 4s);
  ReadUntilDescriptor(host, *reader);
  world_.RunFor(7s);
  EXPECT_EQ(CodeOf(Do(host, reader->ReadAt(0, 100))), kDenied);
}

TEST_F(Descriptors, APurgedReplicaKeepsNoSpace) {
  const InodePtr held = server().disk().Find(DataPath());
  ASSERT_TRUE(Do(ann_, ann_.fs->Remove(kPath, false, /*skip_trash=*/true)));
  ASSERT_TRUE(world_.RunUntil([&] { return !server().disk().Exists(DataPath()); }, 1h));
  world_.RunFor(10s);
  EXPECT_EQ(held->size(), kFileBytes);
  proto::QuarantineRequest purge;
  purge.set_server(cluster_.server_id(0).value);
  purge.set_action(proto::QuarantineRequest::PURGE);
  ASSERT_EQ(Said(Do(admin_, admin_.fs->Change<proto::QuarantineResponse>(proto::QUARANTINE, purge))), "");
  EXPECT_EQ(held->size(), 0);
}

using ExactRanges = Descriptors;

TEST_F(ExactRanges, ASmallReadMovesLittleMoreThanItsBytes) {
  std::unique_ptr<FileWriter> writer;
  Stream("/all/open", kFileBytes, &writer);
  ASSERT_TRUE(Do(ann_, ann_.fs->WriteFile("/all/packed", PatternBuffer(1, 0, kFileBytes), {})));
  const auto moved = std::make_shared<uint64_t>();
  world_.AddSendObserver([moved, bob = &bob_.node](Node& from, Node& to, uint64_t, const Frame& frame) {
    if (&from == bob || &to == bob) *moved += frame.header.size() + frame.payload.size();
  });
  for (const char* path : {kPath, "/all/open", "/all/packed"}) {
    const auto reader = Do(bob_, bob_.fs->Open(path)).value();
    ASSERT_EQ(Do(bob_, reader->Length()).value(), kFileBytes);
    for (const uint64_t offset : {uint64_t{0}, uint64_t{70'000}, kBlockSize - 1, kFileBytes - 4096}) {
      *moved = 0;
      Read(bob_, *reader, offset);
      EXPECT_LE(*moved, 4096 * 1.2) << path << " at " << offset;
    }
  }
}

TEST_F(ExactRanges, DamageGetsNoNewChecksum) {
  Client& user = Beside(User("ann"));
  const auto reader = Do(user, user.fs->Open(kPath)).value();
  ASSERT_TRUE(server().disk().FlipBit(DataPath(), 70'001, 3));
  EXPECT_EQ(Read(user, *reader), 2);
  EXPECT_TRUE(IsReportedCorrupt());
}

TEST_F(ExactRanges, DamageOnTheWayIsFound) {
  Client& user = Beside(User("ann"));
  const auto reader = Do(user, user.fs->Open(kPath)).value();
  world_.SetTap([this](Node& from, Node&, Frame& frame) {
    if (&from == &server() && frame.payload.size() == 4096) frame.payload = PatternBuffer(9, 0, 4096);
    return true;
  });
  EXPECT_EQ(Read(user, *reader), 2);
}

}  // namespace
}  // namespace picket::sim
