// Reading coded chunks: healthy, and with holders that are dead, hung or corrupt.
#include <gmock/gmock.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "client/core/read/chunk_reader.h"
#include "client/core/records/record_appender.h"
#include "common/base/block.h"
#include "common/base/piece_crcs.h"
#include "tests/sim/coding/coding_scene.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

// Five servers for rs-3-2, so that nothing can be rebuilt behind a test's back.
class CodedReads : public CodingScene {
 protected:
  static constexpr uint64_t kSize = (3 * kMiB) + 12'345;  // the last fragment has two pieces
  explicit CodedReads(const Cluster::Shape& shape = Servers(5)) : CodingScene(shape) {}

  void Prepare(uint64_t size = kSize, uint64_t chunk_size = 4 * kMiB) {
    CodedFile(kRs32, size, kFile, chunk_size);
    Remember();
  }
  void Remember() {
    chunk_ = Chunk(0, kFile);
    for (uint32_t i = 0; i < kRs32.fragments(); ++i) holders_.push_back(HolderOf(i));
  }

  static proto::ReadRequest RequestFor(const proto::ChunkLocation& chunk, uint64_t offset, uint32_t size = 1000) {
    proto::ReadRequest request;
    request.set_chunk(chunk.chunk());
    request.set_version(chunk.version());
    request.set_offset(offset);
    request.set_length(size);
    if (chunk.has_token()) *request.mutable_token() = chunk.token();
    return request;
  }
  proto::ReadRequest NamedRequest(uint32_t fragment, uint64_t offset, uint32_t size = 1000) const {
    proto::ReadRequest request = RequestFor(chunk_, offset, size);
    request.set_fragment(FragmentId(chunk_, fragment).value);
    return request;
  }
  Result<RpcReply> Send(proto::Method method, size_t to, const google::protobuf::MessageLite& request) {
    return SendAgain({.method = method, .body = request.SerializeAsString(), .payload = "", .to = server(to).name()});
  }
  void ExpectServed(size_t by, const proto::ReadRequest& request, uint64_t length = kSize) {
    const auto reply = Send(proto::READ, by, request);
    ASSERT_TRUE(reply) << reply.error().ToString();
    proto::ReadResponse response;
    ASSERT_TRUE(response.ParseFromString(reply->body));
    const Buffer bytes = reply->payload.buffer();
    EXPECT_TRUE(response.sealed());
    EXPECT_EQ(response.readable_length(), length);
    EXPECT_EQ(response.offset(), request.offset() / kBlockSize * kBlockSize);
    EXPECT_GE(response.offset() + bytes.size(), std::min(length, request.offset() + request.length()));
    EXPECT_FALSE(PatternDiffers(1, response.offset(), bytes.span()));
    EXPECT_THAT(response.block_crcs(), testing::ElementsAreArray(PieceCrcs(0, bytes.view())));
  }

  std::unique_ptr<FileReader> OpenReader() { return Do(fs_->Open(kFile)).value(); }
  // Returns how long it took.
  Nanos ExpectRead(FileReader& reader, uint64_t offset, uint64_t size) {
    const Nanos begun = world_.now();
    const auto bytes = Do(reader.ReadAt(offset, size));
    EXPECT_TRUE(bytes) << bytes.error().ToString();
    if (bytes) {
      EXPECT_EQ(bytes->size(), size);
      EXPECT_FALSE(PatternDiffers(1, offset, bytes->span()));
    }
    return world_.now() - begun;
  }
  uint64_t Indirect() const { return Marks("coded_read_fetched") + Marks("coded_read_decoded"); }
  uint64_t HeaderLength() const { return FragmentLayout(kRs32, chunk_.length()).HeaderLength(); }

  proto::ChunkLocation chunk_;
  std::vector<size_t> holders_;  // by index
};

TEST_F(CodedReads, EachPieceComesFromItsHolderAlone) {
  Prepare();
  Capture(proto::READ);
  Capture(proto::LOCATE_FRAGMENTS);
  const auto reader = OpenReader();
  uint64_t at = 0;
  for (int piece = 0; piece < 4; ++piece) {
    const auto bytes = Do(reader->Read());
    ASSERT_TRUE(bytes) << bytes.error().ToString();
    EXPECT_FALSE(PatternDiffers(1, at, bytes->span()));
    at += bytes->size();
  }
  EXPECT_EQ(at, kSize);
  EXPECT_EQ(TakeCaptured(proto::READ).size(), 4);
  ExpectRead(*reader, kMiB - 10, 20);
  ExpectRead(*reader, kSize - 1, 1);
  EXPECT_EQ(Indirect(), 0);
  EXPECT_TRUE(TakeCaptured(proto::LOCATE_FRAGMENTS).empty());
}

TEST_F(CodedReads, AnyTwoHoldersMayBeLost) {
  Prepare();
  for (size_t a = 0; a < holders_.size(); ++a) {
    for (size_t b = a + 1; b < holders_.size(); ++b) {
      SCOPED_TRACE(testing::Message() << "fragments " << a << " and " << b);
      Destroy(holders_[a]);
      Destroy(holders_[b]);
      const auto reader = OpenReader();
      for (const uint64_t offset : {kMiB - 5000, (2 * kMiB) - 5000, kSize - 20'000})
        ExpectRead(*reader, offset, 20'000);
      Revive(holders_[a]);
      Revive(holders_[b]);
      ASSERT_TRUE(Eventually([&] { return cluster_.AllRegistered(); }));
    }
  }
  EXPECT_GT(Marks("coded_read_decoded"), 0);
}

TEST_F(CodedReads, WithThreeLostTheErrorNamesTheChunkAndTheServers) {
  Prepare();
  const auto reader = OpenReader();
  for (const size_t fragment : {0, 3, 4}) Destroy(holders_[fragment]);
  // Before the master has noticed, and afterwards.
  for (const Nanos wait : {0s, 60s}) {
    world_.RunFor(wait);
    const auto bytes = Do(reader->ReadAt(0, 1000));
    ASSERT_FALSE(bytes);
    EXPECT_EQ(bytes.error().code, Code::kUnavailable);
    EXPECT_EQ(bytes.error().detail, ErrorDetail::kTooFewFragments);
    EXPECT_THAT(bytes.error().message, HasSubstr(ToHex(chunk_.chunk())));
    for (const size_t fragment : {0, 3, 4}) {
      EXPECT_THAT(bytes.error().message, HasSubstr(ToString(cluster_.server_id(holders_[fragment]))));
    }
    ExpectRead(*reader, kMiB, 1000);  // the remaining data fragments are still readable
  }
  Revive(holders_[3]);
  ExpectRead(*reader, 0, 1000);
}

TEST_F(CodedReads, ServersThatTheMasterHasGivenUpAreNamedToo) {
  Prepare();
  for (const size_t fragment : {0, 3, 4}) Destroy(holders_[fragment]);
  world_.RunFor(60s);
  const auto bytes = Do(OpenReader()->ReadAt(0, 1000));
  ASSERT_FALSE(bytes);
  for (const size_t fragment : {0, 3, 4}) {
    EXPECT_THAT(bytes.error().message, HasSubstr(ToString(cluster_.server_id(holders_[fragment]))));
  }
}

// It answers within the second after which a server counts as silent.
TEST_F(CodedReads, ASlowHolderIsReadAround) {
  Prepare();
  const auto reader = OpenReader();
  ExpectRead(*reader, kMiB, 1000);
  const auto read_while_slow = [&] {
    server(holders_[0]).Pause();
    const Nanos begun = world_.now();
    const auto read = Spawn(reader->ReadAt(0, 1000));
    world_.RunUntil([&] { return read->value.has_value(); }, 800ms);
    const Nanos took = world_.now() - begun;
    world_.RunFor(800ms - took);
    server(holders_[0]).Resume();
    const auto bytes = Await(read);
    EXPECT_TRUE(bytes && !PatternDiffers(1, 0, bytes->span()));
    world_.RunFor(50ms);
    return took;
  };
  // More reads than the budget of hedges allows.
  for (int i = 0; i < 10; ++i) EXPECT_LT(read_while_slow(), 300ms) << "read " << i;
}

TEST_F(CodedReads, WrongParityWithValidChecksumsIsNeverServed) {
  Prepare();
  Destroy(holders_[0]);
  std::set<std::string> liars;
  AlterAnswers<proto::ReadReplicaResponse>(proto::READ_REPLICA, [&](auto& response, Message& message) {
    if (!liars.contains(message.from.name()) || message.payload.size() != 2 * kBlockSize) return;
    const Buffer wrong = Buffer::Zeros(message.payload.size());
    const std::vector<uint32_t> crcs = PieceCrcs(0, wrong.view());
    response.mutable_block_crcs()->Assign(crcs.begin(), crcs.end());
    message.payload = wrong;
  });
  const proto::ReadRequest request = NamedRequest(1, 0, 2 * kBlockSize);
  for (const size_t parity : {4, 3}) {
    liars = {server(holders_[parity]).name()};
    ExpectServed(holders_[1], request);
  }
  EXPECT_GT(Marks("decode_mismatch"), 0);

  liars.insert(server(holders_[4]).name());
  const auto reply = Send(proto::READ, holders_[1], request);
  ASSERT_EQ(CodeOf(reply), Code::kCorrupt);
  EXPECT_EQ(reply.error().detail, ErrorDetail::kDecodeMismatch);
  NothingIsLostAnyMore();
}

TEST_F(CodedReads, ACorruptFragmentIsReadAroundAndReported) {
  Prepare();
  Corrupt(holders_[1], FragmentId(chunk_, 1), HeaderLength() + 70'000);
  Capture(proto::BUILD_FRAGMENT);
  ExpectFile(kSize, kFile);
  EXPECT_TRUE(Arrives(proto::BUILD_FRAGMENT, 2min));
}

TEST_F(CodedReads, AFragmentWithADamagedHeaderIsReadAroundAndReported) {
  Prepare();
  Corrupt(holders_[0], FragmentId(chunk_, 0), 40);
  Capture(proto::BUILD_FRAGMENT);
  ExpectFile(kSize, kFile);
  EXPECT_TRUE(Arrives(proto::BUILD_FRAGMENT, 2min));
}

TEST_F(CodedReads, ACorruptInputIsReplaced) {
  Prepare();
  Destroy(holders_[0]);
  Corrupt(holders_[1], FragmentId(chunk_, 1), HeaderLength() + 500);
  ExpectServed(holders_[4], NamedRequest(4, 0));
}

TEST_F(CodedReads, AHungHolderCostsTheClientOneWait) {
  Prepare();
  const auto reader = OpenReader();
  server(holders_[0]).Pause();
  EXPECT_LT(ExpectRead(*reader, 0, 1000), 3500ms);  // the time of a liveness probe, since no latency is known yet
  Capture(proto::READ);
  Nanos later{};
  for (uint64_t block = 1; block <= 8; ++block) later += ExpectRead(*reader, block * kBlockSize, 1000);
  EXPECT_LT(later, 400ms);
  for (const Captured& read : TakeCaptured(proto::READ)) EXPECT_NE(read.to, server(holders_[0]).name());
  server(holders_[0]).Resume();
}

TEST_F(CodedReads, AHungHolderCostsAnotherServerOneWait) {
  Prepare();
  server(holders_[0]).Pause();
  server(holders_[1]).Pause();  // an input
  const Nanos begun = world_.now();
  ExpectServed(holders_[4], NamedRequest(4, 0));
  const Nanos first = world_.now();
  EXPECT_LT(first - begun, 1500ms);
  for (uint64_t block = 1; block <= 4; ++block) ExpectServed(holders_[4], NamedRequest(4, block * kBlockSize));
  EXPECT_LT(world_.now() - first, 400ms);
  // Their late responses harm nothing.
  server(holders_[0]).Resume();
  server(holders_[1]).Resume();
  ExpectServed(holders_[4], NamedRequest(4, 0));
}

TEST_F(CodedReads, DecodingIsSpreadOverTheHolders) {
  constexpr uint64_t kLarge = 9 * kMiB;
  Prepare(kLarge, 16 * kMiB);
  const auto reader = OpenReader();
  Destroy(holders_[0]);
  ExpectRead(*reader, 0, 1000);
  Capture(proto::READ);
  for (uint64_t piece = 0; piece < 3; ++piece) ExpectRead(*reader, piece * kMiB, 1000);
  std::set<std::string> decoders;
  for (const Captured& read : TakeCaptured(proto::READ)) decoders.insert(read.to);
  EXPECT_EQ(decoders.size(), 3);
}

TEST_F(CodedReads, DegradedReadsGoOnWithoutAMaster) {
  Prepare();
  Destroy(holders_[0]);
  ExpectServed(holders_[3], NamedRequest(3, 0));
  cluster_.Stop(master());
  for (int i = 0; i < 3; ++i) {
    world_.RunFor(40s);
    ExpectServed(holders_[3], NamedRequest(3, 0));
    ExpectServed(holders_[3], NamedRequest(3, kMiB));
  }
  cluster_.Boot(&master());
}

TEST_F(CodedReads, VerifyReplicaChecksTheFragment) {
  Prepare();
  const auto verify = [&](uint32_t fragment, uint64_t offset, uint32_t size) {
    proto::VerifyReplicaRequest request;
    request.set_chunk(chunk_.chunk());
    request.set_version(chunk_.version());
    request.set_offset(offset);
    request.set_length(size);
    request.set_fragment(FragmentId(chunk_, fragment).value);
    const auto reply = Send(proto::VERIFY_REPLICA, holders_[fragment], request);
    proto::VerifyReplicaResponse response;
    EXPECT_TRUE(reply && response.ParseFromString(reply->body));
    return response.corrupt();
  };
  Corrupt(holders_[2], FragmentId(chunk_, 2), HeaderLength() + kMiB + 10);
  Corrupt(holders_[4], FragmentId(chunk_, 4), HeaderLength() + 10);
  EXPECT_FALSE(verify(0, 0, kSize));
  EXPECT_FALSE(verify(2, 0, 1000));
  EXPECT_FALSE(verify(2, 2 * kMiB, 1000));
  EXPECT_TRUE(verify(2, 3 * kMiB, 1000));
  EXPECT_TRUE(verify(4, 0, kSize));
}

TEST_F(CodedReads, ARecordIsFoundInACodedChunk) {
  AppendFileOptions options;
  ASSERT_TRUE(Do(fs_->WriteFile(kFile, Buffer(), {.replication = 3, .chunk_size = 4 * kMiB})));
  const auto appender = Do(fs_->AppendRecords(kFile, options)).value();
  Capture(proto::APPEND_RECORD);
  // The header of the second one lies in two fragments.
  std::vector<uint64_t> offsets;
  for (const uint64_t size : {kMiB - 42, kMiB - 1000, kMiB - 1000, uint64_t{50'000}, uint64_t{10}}) {
    offsets.push_back(Do(appender->Append(Buffer::Zeros(size), false)).value());
  }
  std::vector<proto::AppendRecordRequest> sent;
  for (const Captured& captured : TakeCaptured(proto::APPEND_RECORD))
    sent.emplace_back().ParseFromString(captured.body);
  ASSERT_EQ(sent.size(), offsets.size());
  ASSERT_TRUE(Do(appender->Close()));
  SetPolicy(kRs32);
  ASSERT_TRUE(AwaitHealthy());
  Remember();
  Destroy(holders_[1]);

  const auto lookup = [&](uint64_t sequence) {
    proto::LookupRecordRequest request;
    request.set_chunk(chunk_.chunk());
    request.set_version(chunk_.version());
    request.set_client(sent.front().token().holder());
    request.set_sequence(sequence);
    const auto reply = Send(proto::LOOKUP_RECORD, holders_[3], request);
    proto::LookupRecordResponse response;
    EXPECT_TRUE(reply && response.ParseFromString(reply->body));
    return response;
  };
  for (const size_t i : {0, 1, 4}) {
    const proto::LookupRecordResponse found = lookup(sent[i].sequence());
    EXPECT_TRUE(found.applied());
    EXPECT_EQ(found.offset(), offsets[i]);
  }
  const proto::LookupRecordResponse missing = lookup(sent.back().sequence() + 1);
  EXPECT_FALSE(missing.applied());
  EXPECT_TRUE(missing.definite());
}

// One server has no fragment.
class CodedReadsWithASpare : public CodedReads {
 protected:
  CodedReadsWithASpare() : CodedReads(Servers(6)) {}
};

TEST_F(CodedReadsWithASpare, EveryHolderServesEveryPiece) {
  Prepare();
  for (uint32_t i = 0; i < kRs32.fragments(); ++i) {
    for (const uint64_t at : {uint64_t{0}, kMiB + 70'000, kSize - 10}) ExpectServed(holders_[i], NamedRequest(i, at));
    ExpectServed(holders_[i], NamedRequest(i, 0, 0));
  }
  ExpectServed(holders_[4], NamedRequest(4, 2 * kMiB, kMiB));
  EXPECT_EQ(Marks("coded_read_decoded"), 0);
}

TEST_F(CodedReadsWithASpare, LocationsFromBeforeTheConversionStillServe) {
  PutFile(kSize);
  const auto reader = OpenReader();
  ExpectRead(*reader, 0, 1000);
  SetPolicy(kRs32);
  ASSERT_TRUE(AwaitHealthy());

  // The client asks the master again, and has no server fetch for it.
  ExpectRead(*reader, 0, kSize);
  EXPECT_EQ(Indirect(), 0);
}

TEST_F(CodedReadsWithASpare, AReaderFindsARebuiltFragment) {
  Prepare();
  const auto reader = OpenReader();
  Destroy(holders_[0]);
  ExpectRead(*reader, 0, 1000);
  ASSERT_TRUE(AwaitHealthy());
  ExpectRead(*reader, 0, 1000);
  world_.RunFor(1s);
  const uint64_t before = Indirect();
  ExpectRead(*reader, 0, 1000);
  EXPECT_EQ(Indirect(), before);
}

TEST_F(CodedReads, AReaderFollowsAChunkThatAWriterHasDecoded) {
  Prepare();
  const auto reader = OpenReader();
  ExpectRead(*reader, 0, 1000);
  Append({}, kFile);
  Write(kSize, 1000);
  ASSERT_TRUE(Eventually([&] { return OnDisks(FragmentId(chunk_, 0)).empty(); }));
  ExpectRead(*reader, 0, kSize);
  EXPECT_TRUE(Close());
}

TEST_F(CodedReads, OrdinaryRefusalsStayAndDoNotFloodTheMaster) {
  const ChunkId id = PutFile(1000);
  const proto::ChunkLocation plain = Chunk(0, kFile);
  const std::vector<size_t> replicas = OnDisks(id);
  size_t other = 0;
  while (std::ranges::find(replicas, other) != replicas.end()) ++other;
  Capture(proto::LOCATE_FRAGMENTS);

  proto::ReadRequest stale = RequestFor(plain, 0);
  stale.set_version(plain.version() - 1);
  EXPECT_EQ(CodeOf(Send(proto::READ, replicas.front(), stale)), Code::kStaleVersion);
  proto::ReadRequest whole = RequestFor(plain, 0);
  whole.set_fragment(plain.chunk());
  EXPECT_EQ(CodeOf(Send(proto::READ, other, whole)), Code::kNotFound);
  EXPECT_TRUE(TakeCaptured(proto::LOCATE_FRAGMENTS).empty());

  // This request names no fragment, so the server must ask whether the chunk is coded.
  proto::LookupRecordRequest lookup;
  lookup.set_chunk(plain.chunk());
  lookup.set_version(plain.version());
  Nanos begun = world_.now();
  for (int i = 0; i < 20; ++i) {
    const auto reply = Send(proto::LOOKUP_RECORD, other, lookup);
    ASSERT_EQ(CodeOf(reply), Code::kNotFound);
    EXPECT_THAT(reply.error().message, HasSubstr("no replica here"));
  }
  EXPECT_LE(TakeCaptured(proto::LOCATE_FRAGMENTS).size(), 1 + ((world_.now() - begun) / 1s));

  // A master that hangs delays one refusal a little.
  master().Pause();
  begun = world_.now();
  for (uint64_t i = 1; i <= 5; ++i) {
    lookup.set_chunk(plain.chunk() + i);
    EXPECT_EQ(CodeOf(Send(proto::LOOKUP_RECORD, other, lookup)), Code::kNotFound);
  }
  EXPECT_LT(world_.now() - begun, 600ms);
  master().Resume();
}

class SecureCodedReads : public CodedReads {
 protected:
  static Cluster::Shape Secured() {
    Cluster::Shape shape = Servers(5);
    shape.prepare = Securing(proto::SecurityState::REQUIRED);
    return shape;
  }
  SecureCodedReads() : CodedReads(Secured()) {}

  proto::ChunkLocation WithToken(const std::string& path) {
    return Do(fs_->chunks()->Locate(path, 0, 1)).value().chunks(0);
  }
};

TEST_F(SecureCodedReads, ATokenOpensOnlyTheFragmentsOfItsChunk) {
  Prepare();
  chunk_ = WithToken(kFile);
  ASSERT_TRUE(chunk_.has_token());
  ExpectServed(holders_[0], NamedRequest(0, 0));
  ExpectServed(holders_[4], NamedRequest(4, 0));
  const ChunkId plain = PutFile(1000, "/own");

  proto::ReadRequest request = RequestFor(WithToken("/own"), 0);
  request.set_fragment(FragmentId(chunk_, 0).value);
  for (const uint64_t version : {request.version(), chunk_.version()}) {
    request.set_version(version);
    const auto reply = Send(proto::READ, holders_[0], request);
    ASSERT_FALSE(reply);
    EXPECT_EQ(reply.error().detail, ErrorDetail::kWrongFragment);
    EXPECT_THAT(reply.error().message, testing::Not(HasSubstr(ToHex(chunk_.chunk()))));
  }

  // Nor is a replica of another chunk taken for a fragment, or harmed.
  request = NamedRequest(0, 0);
  request.set_fragment(plain.value);
  const auto reply = Send(proto::READ, OnDisks(plain).front(), request);
  ASSERT_FALSE(reply);
  EXPECT_EQ(reply.error().detail, ErrorDetail::kWrongFragment);
  EXPECT_EQ(OnDisks(plain).size(), 3);

  request = RequestFor(chunk_, 0);
  request.set_chunk(FragmentId(chunk_, 0).value);
  request.set_version(chunk_.coding().version());
  EXPECT_EQ(CodeOf(Send(proto::READ, holders_[0], request)), Code::kPermissionDenied);
}

class LocalCodedReads : public CodedReads {
 protected:
  LocalCodedReads() : CodedReads(LocalServers()) {}
  static Cluster::Shape LocalServers() {
    Cluster::Shape shape = Servers(5);
    shape.local = true;
    return shape;
  }
};

TEST_F(LocalCodedReads, AFragmentGivesAnExactRangeAndNoDescriptor) {
  Prepare();
  me().machine = &server(holders_[0]);
  Channel channel(me(), {me().machine->host(), Cluster::kChunkserverPort, cluster_.server_id(holders_[0])});
  for (const uint64_t offset : {uint64_t{70'000}, (2 * kMiB) + 70'000}) {  // its own piece, and another holder's
    proto::ReadRequest request = NamedRequest(0, offset);
    request.set_exact_range(true);
    request.set_wants_descriptor(true);
    const RpcReply reply = Do(channel.Call(proto::READ, request.SerializeAsString(), Payload(), 30s)).value();
    EXPECT_TRUE(channel.on_local_socket());
    EXPECT_EQ(reply.file, nullptr);
    EXPECT_EQ(reply.payload.buffer().view(), PatternBuffer(1, offset, 1000).view());
  }
}

TEST_F(CodedReads, AFragmentCannotBeReadByItsOwnId) {
  Prepare();
  proto::ReadRequest request = RequestFor(chunk_, 0);
  request.set_chunk(FragmentId(chunk_, 0).value);
  request.set_version(chunk_.coding().version());
  EXPECT_EQ(CodeOf(Send(proto::READ, holders_[0], request)), Code::kPermissionDenied);
}

}  // namespace
}  // namespace picket::sim
