// Every check that a chunkserver makes of what a client, or another member, sends it: each packet, seal and record is
// right but for one thing. Tokens are signed with the master's keys, so that it is the fence that refuses them.
#include "client/core/records/record_appender.h"
#include "common/base/crc32c.h"
#include "common/base/record_frame.h"
#include "common/identity/token_signer.h"
#include "proto/records.pb.h"
#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {
namespace {

class PacketFence : public FenceScene {
 protected:
  void SetUp() override {
    Capture(proto::WRITE_PACKET);
    Capture(proto::GRANT_LEASE);
    Create();
    WriteAndFlush(0, 1000);
    world_.RunFor(1s);
    chunk_ = Chunk();
    set_ = SetOf(chunk_);
  }
  // What the writer would send next to the primary: `size` bytes.
  proto::WritePacketRequest Next(size_t size = 100) {
    for (const Captured& sent : TakeCaptured(proto::WRITE_PACKET)) {
      proto::WritePacketRequest packet;
      EXPECT_TRUE(packet.ParseFromString(sent.body));
      if (!packet.forwarded() && !sent.payload.empty()) newest_ = packet;
    }
    proto::WritePacketRequest next = newest_;
    next.set_serial(newest_.serial() + 1);
    next.set_offset(1000);
    next.clear_piece_crcs();
    bytes_ = std::string(PatternBuffer(1, 1000, size).view());
    next.add_piece_crcs(Crc32c(std::string_view(bytes_)));
    return next;
  }
  template <class Change>
  Code Send(size_t to, proto::WritePacketRequest packet, Change change) {
    change(packet);
    return Ask(to, proto::WRITE_PACKET, packet, bytes_);
  }
  // The keys that the master signs with, as a chunkserver learns them: it says that it has none.
  void LearnKeys() {
    Capture(proto::HEARTBEAT);
    std::vector<Captured> beats;
    ASSERT_TRUE(world_.RunUntil([&] { return !(beats = TakeCaptured(proto::HEARTBEAT)).empty(); }, 1min));
    proto::HeartbeatRequest beat;
    ASSERT_TRUE(beat.ParseFromString(beats[0].body));
    beat.set_beat(beat.beat() + 1);
    beat.set_key_ring(0);
    auto answered = SendAgain({proto::HEARTBEAT, beat.SerializeAsString(), "", master().name()});
    ASSERT_TRUE(answered) << answered.error().ToString();
    proto::HeartbeatResponse response;
    ASSERT_TRUE(response.ParseFromString(answered->body));
    auto ring = OpenKeyRing(cluster_.secret(), response.keys());
    ASSERT_TRUE(ring) << ring.error().ToString();
    ring_ = *ring;
  }
  void SignAnew(proto::WriteToken* token) { Sign(cluster_.secret().cluster, token->key(), ring_.keys.at(token->key()), token); }

  proto::ChunkLocation chunk_;
  Set set_;
  std::string bytes_;

 private:
  proto::WritePacketRequest newest_;
  TokenKeyRing ring_;
};

TEST_F(PacketFence, Tokens) {
  ASSERT_NO_FATAL_FAILURE(LearnKeys());
  const auto good = Next();
  const auto refusal = [&](auto change) {
    return Send(set_.primary, good, [&](auto& r) { change(*r.mutable_token()), SignAnew(r.mutable_token()); });
  };
  EXPECT_EQ(refusal([](auto& t) { t.set_version(t.version() - 1); }), Code::kStaleVersion);
  EXPECT_EQ(refusal([](auto& t) { t.set_version(t.version() + 1); }), Code::kReplicaBehind);
  EXPECT_EQ(refusal([](auto& t) { t.set_generation(t.generation() - 1); }), Code::kStaleGeneration);
  EXPECT_EQ(refusal([](auto& t) { t.set_generation(t.generation() + 1); }), Code::kReplicaBehind);
  EXPECT_EQ(refusal([](auto& t) { t.set_mode(proto::RECORD_APPEND); }), Code::kConflict) << "bytes that are no records";
  ASSERT_TRUE(Close());
  ExpectFile(1000);
}

TEST_F(PacketFence, Signatures) {
  const auto good = Next();
  const auto refusal = [&](auto change) { return Send(set_.primary, good, change); };
  EXPECT_EQ(refusal([](auto& r) { r.mutable_token()->set_signature("mine"); }), Code::kTokenForged);
  EXPECT_EQ(refusal([](auto& r) { r.mutable_token()->set_key(4711); }), Code::kTokenExpired);
  EXPECT_EQ(refusal([](auto& r) { r.set_forwarded(true); }), Code::kTokenForged) << "as another member would";
  ASSERT_TRUE(Close());
  ExpectFile(1000);
}

TEST_F(PacketFence, Sequence) {
  const auto good = Next();
  const auto refusal = [&](auto change) { return Send(set_.primary, good, change); };
  EXPECT_EQ(refusal([](auto& r) { r.set_serial(r.serial() + 1); }), Code::kOutOfOrder);
  EXPECT_EQ(refusal([](auto& r) { r.set_offset(r.offset() + 1); }), Code::kOutOfOrder);
  EXPECT_EQ(refusal([](auto& r) { r.set_overwrite(true), r.set_offset(950); }), Code::kOutOfOrder);
  EXPECT_EQ(refusal([](auto& r) { r.set_target_incarnation(r.target_incarnation() + 1); }), Code::kReplicaUnclean);
  EXPECT_EQ(refusal([](auto& r) { r.set_piece_crcs(0, r.piece_crcs(0) ^ 1); }), Code::kCorrupt);
  ASSERT_TRUE(Close());
  ExpectFile(1000);
}

// Whoever holds no lease for it, or has restarted since it was given, takes nothing from a client.
TEST_F(PacketFence, OnlyThePrimaryAndOnlyInItsTime) {
  const auto good = Next();
  const size_t other = set_.others[0];
  const auto to_other = [&](auto& r) {
    r.set_target_incarnation(Replica(other, ChunkId(chunk_.chunk())).incarnation());
  };
  EXPECT_EQ(Send(other, good, to_other), Code::kNotPrimary);
  proto::SealRequest seal;
  *seal.mutable_token() = good.token();
  seal.set_length(1000);
  seal.set_target_incarnation(Replica(other, ChunkId(chunk_.chunk())).incarnation());
  EXPECT_EQ(Ask(other, proto::SEAL, seal), Code::kNotPrimary);
  seal.set_target_incarnation(good.target_incarnation());
  seal.set_length(1001);
  EXPECT_EQ(Ask(set_.primary, proto::SEAL, seal), Code::kShort);
  server(other).Crash(Node::Death::kProcess);
  ASSERT_TRUE(world_.RunUntil([&] { return cluster_.AllRegistered(); }, 2min));
  EXPECT_EQ(Send(other, good, to_other), Code::kReplicaUnclean);
  ASSERT_TRUE(Close());
  EXPECT_EQ(Send(set_.primary, good, [](auto&) {}), Code::kStaleVersion) << "the grant without the one that restarted";
  ExpectFile(1000);
}

// The master is out of its reach, and the lease runs out.
TEST_F(PacketFence, ALeaseEnds) {
  const auto good = Next();
  world_.RunFor(30s);
  const auto granted = TakeCaptured(proto::GRANT_LEASE);
  ASSERT_FALSE(granted.empty());
  ASSERT_TRUE(SendAgain(granted.back()));
  EXPECT_LT(Replica(set_.primary, ChunkId(chunk_.chunk())).lease_left_ms(), 40'000u) << "counted from the first answer";
  world_.Cut(master(), server(set_.primary));
  world_.Cut(server(set_.primary), master());
  const auto over = [&] { return Replica(set_.primary, ChunkId(chunk_.chunk())).lease_left_ms() == 0; };
  for (int i = 0; i < 2000 && !over(); ++i) world_.RunFor(20ms);
  EXPECT_EQ(Send(set_.primary, good, [](auto&) {}), Code::kNotPrimary);
  world_.HealAll();
  ASSERT_TRUE(Close());
  ExpectFile(1000);
}

TEST_F(PacketFence, WhatIsSealedTakesNoMore) {
  const auto good = Next();
  ASSERT_TRUE(Close());
  EXPECT_EQ(Send(set_.primary, good, [](auto&) {}), Code::kConflict);
  ExpectFile(1000);
}

// The primary alone has the bytes, and the client says that they are acknowledged.
TEST_F(PacketFence, AClientsWordShowsNothing) {
  const auto good = Next();
  for (size_t i : set_.others) LoseRequests(proto::WRITE_PACKET, server(i).name(), 1000);
  EXPECT_NE(Send(set_.primary, good, [](auto& r) { r.set_acked_length(1100); }), Code::kOk);
  EXPECT_EQ(Replica(set_.primary, ChunkId(chunk_.chunk())).replica().length(), 1100u);
  EXPECT_EQ(Replica(set_.primary, ChunkId(chunk_.chunk())).known_acked(), 1000u);
  NothingIsLostAnyMore();
  Recover();
}

class RecordFence : public FenceScene {};

TEST_F(RecordFence, Records) {
  Capture(proto::APPEND_RECORD);
  AppendFileOptions options;
  options.made.chunk_size = 1 << 20;
  auto appender = Do(fs_->AppendRecords("/f", options));
  ASSERT_TRUE(appender) << appender.error().ToString();
  ASSERT_TRUE(Do((*appender)->Append(Buffer::Copy("one"), false)));
  const proto::ChunkLocation chunk = Chunk();
  const size_t primary = SetOf(chunk).primary;
  auto next = Newest<proto::AppendRecordRequest>(TakeCaptured(proto::APPEND_RECORD));
  next.set_sequence(next.sequence() + 1);
  next.set_crc(Crc32c(std::string_view("two")) ^ 1);
  EXPECT_EQ(Ask(primary, proto::APPEND_RECORD, next, "two"), Code::kCorrupt);

  // The primary alone has the next one: its repeat is not answered, nor is it said that it never comes.
  next.set_crc(next.crc() ^ 1);
  for (size_t i : SetOf(chunk).others) LoseRequests(proto::WRITE_PACKET, server(i).name(), 1000);
  EXPECT_NE(Ask(primary, proto::APPEND_RECORD, next, "two"), Code::kOk);
  EXPECT_NE(Ask(primary, proto::APPEND_RECORD, next, "two"), Code::kOk);
  proto::LookupRecordRequest lookup;
  lookup.set_chunk(chunk.chunk());
  lookup.set_version(chunk.version());
  lookup.set_client(next.token().holder());
  lookup.set_sequence(next.sequence());
  auto answer = SendAgain({proto::LOOKUP_RECORD, lookup.SerializeAsString(), "", server(primary).name()});
  ASSERT_TRUE(answer) << answer.error().ToString();
  proto::LookupRecordResponse found;
  ASSERT_TRUE(found.ParseFromString(answer->body));
  EXPECT_FALSE(found.applied());
  EXPECT_FALSE(found.definite());
  NothingIsLostAnyMore();
  Recover();
}

// Records that reach a paused primary wait together, and go on in one packet as far as they may.
class RecordGroup : public FenceScene {
 protected:
  struct Record {
    uint64_t sequence;
    std::string bytes = "two";
    bool forged = false;
    bool run = false;  // with one more, of the next sequence
  };
  void SetUp() override {
    Capture(proto::APPEND_RECORD);
    appender_ = Do(fs_->AppendRecords("/f", {})).value();
    ASSERT_TRUE(Do(appender_->Append(Buffer::Copy("one"), false)));
    first_ = Newest<proto::AppendRecordRequest>(TakeCaptured(proto::APPEND_RECORD));
    world_.RunFor(1s);
    Capture(proto::WRITE_PACKET);
  }
  void TearDown() override { EXPECT_TRUE(Do(appender_->Close())); }

  // What each is answered: its offset, or the code of the refusal.
  std::vector<std::string> Together(const std::vector<Record>& records) {
    Node& primary = server(SetOf(Chunk()).primary);
    Channel channel(me(), Endpoint(primary.host(), Cluster::kChunkserverPort));
    EXPECT_TRUE(Do(channel.Connect(1s)));
    primary.Pause();
    std::vector<std::unique_ptr<PendingCall>> calls;
    for (const Record& record : records) {
      proto::AppendRecordRequest request = first_;
      request.set_sequence(record.sequence);
      request.set_crc(Crc32c(record.bytes));
      if (record.forged) request.mutable_token()->set_holder(7);
      std::string payload = record.run ? "" : record.bytes;
      for (uint64_t sequence = record.sequence; record.run && sequence < record.sequence + 2; ++sequence) {
        payload += EncodeRecordHeader({false, 3, request.token().holder(), sequence, request.crc()}) + record.bytes;
      }
      calls.push_back(channel.Start(record.run ? proto::APPEND_RECORDS : proto::APPEND_RECORD, request.SerializeAsString(),
                                    Buffer::Copy(payload), 10s));
    }
    world_.RunFor(1s);
    primary.Resume();
    std::vector<std::string> answers;
    for (const auto& call : calls) {
      const auto reply = Do(call->Wait());
      proto::AppendRecordResponse placed;
      EXPECT_TRUE(!reply || placed.ParseFromString(reply->body));
      answers.push_back(reply ? std::to_string(placed.offset()) : std::string(CodeName(reply.error().code)));
    }
    return answers;
  }
  // Of the record that has so many of three bytes before it.
  static std::string Offset(size_t place) { return std::to_string(place * (kRecordHeaderSize + 3)); }
  // Of each packet with bytes since the last call: to how many its receiver was to pass it on.
  std::multiset<int> HopsLeft() {
    std::multiset<int> hops;
    for (const Captured& packet : TakeCaptured(proto::WRITE_PACKET)) {
      if (!packet.payload.empty()) hops.insert(Newest<proto::WritePacketRequest>({packet}).chain_size());
    }
    return hops;
  }

  std::unique_ptr<RecordAppender> appender_;
  proto::AppendRecordRequest first_;
};

TEST_F(RecordGroup, IsOnePacketFromThePrimaryToEachMember) {
  EXPECT_EQ(Together({{2}, {3}, {4}}), (std::vector{Offset(1), Offset(2), Offset(3)}));
  EXPECT_EQ(HopsLeft(), (std::multiset{0, 0}));
}

TEST_F(RecordGroup, EachRecordNeedsAGoodTokenOfItsOwn) {
  EXPECT_EQ(Together({{2}, {.sequence = 3, .forged = true}, {4}}),
            (std::vector<std::string>{Offset(1), "TOKEN_FORGED", Offset(2)}));
}

TEST_F(RecordGroup, ARetryBesideItsFirstAttemptOrLongAfterItIsNotAppended) {
  EXPECT_EQ(Together({{2}, {2}, {3}, {1, "one"}}), (std::vector{Offset(1), Offset(1), Offset(2), Offset(0)}));
}

TEST_F(RecordGroup, NorIsARetryBesideTheRunThatHasIt) {
  EXPECT_EQ(Together({{2}, {.sequence = 3, .run = true}, {4}, {5}}), (std::vector{Offset(1), Offset(2), Offset(3), Offset(4)}));
  Together({{7}, {.sequence = 6, .run = true}});
  EXPECT_EQ(Together({{8}}), std::vector{Offset(6)});
}

TEST_F(RecordGroup, ASmallRecordDoesNotOvertakeALargeOneInTheChain) {
  const std::string large(appender_->max_record(), 'l');
  // The forged one keeps the two from being one packet.
  Together({{2, large}, {.sequence = 3, .forged = true}, {4}});
  EXPECT_EQ(HopsLeft(), (std::multiset{0, 0, 1, 1}));
  Together({{5}});
  EXPECT_EQ(HopsLeft(), (std::multiset{0, 0}));
}

// Where the next record does not fit, every member fills the chunk up alike.
TEST_F(RecordFence, AFullChunkIsFull) {
  AppendFileOptions options;
  options.made.chunk_size = 1 << 20;
  auto appender = Do(fs_->AppendRecords("/f", options));
  ASSERT_TRUE(appender) << appender.error().ToString();
  for (int i = 0; i < 6; ++i) ASSERT_TRUE(Do((*appender)->Append(Buffer::Copy(std::string(200'000, 'r')), false)));
  EXPECT_EQ(Chunk(0).length(), 1u << 20);
  ASSERT_TRUE(Do((*appender)->Close()));
}

// One member's disk takes nothing for a moment. It has missed a packet that the others have, whatever comes next.
TEST_F(PacketFence, AMemberOutOfStepTakesNothingMore) {
  auto packet = Next();
  packet.set_overwrite(true);
  packet.set_offset(0);
  const size_t other = set_.others[0];
  server(other).disk().faults.fail_writes = true;
  EXPECT_EQ(Ask(set_.primary, proto::WRITE_PACKET, packet, bytes_), Code::kIoError);
  server(other).disk().faults.fail_writes = false;
  packet.set_target_incarnation(Replica(other, ChunkId(chunk_.chunk())).incarnation());
  packet.set_forwarded(true);
  const Forwarding forwarding{.chunk = ChunkId(chunk_.chunk()),
                              .version = Version(packet.token().version()),
                              .generation = Generation(packet.token().generation()),
                              .receiver = cluster_.server_id(other),
                              .boot = Incarnation(packet.target_incarnation())};
  packet.set_forward_proof(ForwardProof(cluster_.secret(), forwarding));
  packet.clear_chain();
  EXPECT_EQ(Ask(other, proto::WRITE_PACKET, packet, bytes_), Code::kOutOfOrder);
}

}  // namespace
}  // namespace picket::sim
