// BUILD_FRAGMENT with inputs that are missing, slow, damaged or wrong, and with faults of its own memory.
#include <gmock/gmock.h>

#include "tests/unit/chunkserver/coding/build_rig.h"

namespace picket::cs {
namespace {

using testing::HasSubstr;

class BuildFaults : public testing::Test, public BuildRig {
 protected:
  void SetUp() override { EncodeAll(); }

  // The command fails for that reason, names that server, and leaves nothing on the spare one.
  Error ExpectRefused(const Request& request, ErrorDetail detail, size_t blamed) {
    const Answer answer = Build(request);
    EXPECT_EQ(Stored(spare, request.chunk()).size(), 0U);
    if (answer) {
      ADD_FAILURE() << "it succeeded";
      return {};
    }
    EXPECT_EQ(answer.error().detail, detail) << answer.error().ToString();
    EXPECT_EQ(answer.error().server, c.ids[blamed].value) << answer.error().ToString();
    return answer.error();
  }
  void ExpectRebuilt(const Request& request) {
    ASSERT_TRUE(Succeeds(Build(request)));
    EXPECT_TRUE(HasFragment(spare, request.index()));
  }
  void Rot(size_t server, uint64_t id, uint64_t offset) {
    ASSERT_TRUE(c.nodes[server]->disk().FlipBit(PathOf(id), offset, 3));
  }
};

// The record is wrong: each of the two indexes has the ID, the digest and the server of the other.
TEST_F(BuildFaults, SwappedIndexesAreFoundByTheHeaders) {
  std::swap(of.fragments[3], of.fragments[4]);
  Request proof = Proving(spare);
  proof.mutable_fragments(3)->set_index(4);
  proof.mutable_fragments(4)->set_index(3);
  EXPECT_THAT(ExpectRefused(proof, ErrorDetail::kTooFewFragments, 0).message, HasSubstr("another coding"));
}

// The replica under the ID of fragment 4 is a copy of fragment 3.
TEST_F(BuildFaults, AReplicaOfAnotherIndexIsNotUsed) {
  proto::CloneReplicaRequest copy;
  *copy.mutable_header() = c.Header(whole);
  copy.set_chunk(Id(4));
  copy.set_inode(kFragmentInode.value);
  copy.set_version(of.fragment_version.value);
  copy.set_generation(kSession.value);
  copy.set_chunk_size(of.chunk_size);
  copy.set_length(of.layout().FragmentLength(3));
  copy.set_digest(*of.fragments[3].digest);
  *copy.mutable_source() = c.Hop(3);
  copy.set_of_chunk(Id(3));
  copy.set_of_version(of.fragment_version.value);
  ASSERT_TRUE(c.Raw(whole, proto::CLONE_REPLICA, copy));

  Request proof = Proving(spare);
  *proof.mutable_fragments(4)->mutable_server() = c.Hop(whole);
  ExpectRefused(proof, ErrorDetail::kWrongFragment, whole);
  Request request = Rebuilding(0, spare, {1, 2});
  AddSource(&request, 4, whole);
  EXPECT_THAT(ExpectRefused(request, ErrorDetail::kTooFewFragments, whole).message,
              HasSubstr("fragment 4 was expected, but the header is that of fragment 3"));
  EXPECT_FALSE(Describe(whole, {Id(4)}).value().fragments(0).has_of());
}

TEST_F(BuildFaults, ADuplicateInputCountsOnce) {
  ASSERT_TRUE(Succeeds(Build(Encoding(1, whole))));
  Request request = Rebuilding(2, spare, {1, 1, 3});
  AddSource(&request, 1, whole);
  EXPECT_THAT(ExpectRefused(request, ErrorDetail::kTooFewFragments, spare).message, HasSubstr("2 of its 5 fragments"));
  ExpectRebuilt(Rebuilding(2, spare, {1, 1, 3, 3, 4}));
}

TEST_F(BuildFaults, ALateResponseIsDropped) {
  Request request = Rebuilding(2, spare, {1, 0, 3, 4});
  request.set_bytes_per_second(kMiB / 8);
  c.nodes[1]->Pause();
  const Pending pending = Start(request, 5min);
  ASSERT_TRUE(c.world.RunUntil([&] { return Stored(spare, Id(2)).size() > 0; }, 1min));
  c.nodes[1]->Resume();
  ASSERT_TRUE(Succeeds(Wait(pending)));
  EXPECT_TRUE(HasFragment(spare, 2));
  EXPECT_TRUE(c.world.marks().contains("coding_input_failed"));
}

TEST_F(BuildFaults, AnInputThatDiesHalfWayIsReplaced) {
  const Pending pending = HalfDone(Decoding({0, 1, 2, 3, 4}), spare);
  c.nodes[1]->Crash(Node::Death::kPower);
  c.nodes[2]->Crash(Node::Death::kProcess);
  ASSERT_TRUE(Succeeds(Wait(pending)));
  EXPECT_TRUE(Stored(spare, kCopy) == content);
}

TEST_F(BuildFaults, TooFewFragmentsNameTheChunkAndTheServers) {
  for (const size_t server : {0, 1, 4}) c.nodes[server]->Crash(Node::Death::kProcess);
  const Answer answer = Build(Decoding({0, 1, 2, 3, 4}));
  ASSERT_EQ(CodeOf(answer), Code::kUnavailable);
  EXPECT_EQ(answer.error().detail, ErrorDetail::kTooFewFragments);
  EXPECT_THAT(answer.error().message, HasSubstr(ToHex(kChunk)));
  for (const size_t server : {0, 1, 4}) EXPECT_THAT(answer.error().message, HasSubstr(ToString(c.ids[server])));
}

TEST_F(BuildFaults, ARottenFragmentIsPassedOverAndMarkedByItsServer) {
  Rot(1, Id(1), kBlockSize + kMiB + 5);
  ExpectRebuilt(Rebuilding(2, spare, {0, 1, 3, 4}));
  EXPECT_EQ(StateOf(1, Id(1)), proto::CORRUPT);
}

TEST_F(BuildFaults, ARottenLocalFragmentIsPassedOverAndMarked) {
  Rot(1, Id(1), kBlockSize + 5);
  ASSERT_TRUE(Succeeds(Build(Rebuilding(2, 1, {0, 1, 3, 4}))));
  EXPECT_TRUE(HasFragment(1, 2));
  EXPECT_EQ(StateOf(1, Id(1)), proto::CORRUPT);
}

TEST_F(BuildFaults, ARottenReplicaIsPassedOverAndMarkedByItsServer) {
  StoreWhole(whole + 1, content);
  Rot(whole, kChunk, (2 * kMiB) + 5);
  ExpectRefused(Encoding(3, spare), ErrorDetail::kNone, whole);
  EXPECT_EQ(StateOf(whole, kChunk), proto::CORRUPT);
  Request request = Encoding(3, spare);
  *request.add_replicas() = c.Hop(whole + 1);
  ExpectRebuilt(request);
}

TEST_F(BuildFaults, AReplicaWithOtherContentIsNotCoded) {
  Lie(whole);
  of.fragments[3].digest.reset();
  ExpectRefused(Encoding(3, spare), ErrorDetail::kNone, whole);
  StoreWhole(whole + 1, RandomBytes(99, content.size()));
  Request request = Encoding(3, spare);
  *request.mutable_replicas(0) = c.Hop(whole + 1);
  ExpectRefused(request, ErrorDetail::kNone, whole + 1);
}

TEST_F(BuildFaults, FragmentsTakeOverFromReplicas) {
  Request request = Rebuilding(4, spare, {0, 1, 2});
  *request.add_replicas() = c.Hop(whole);
  Rot(whole, kChunk, (2 * kMiB) + 5);
  ExpectRebuilt(request);
}

TEST_F(BuildFaults, WrongDataWithValidCrcsIsNamed) {
  Lie(1);
  ExpectRefused(Rebuilding(3, spare, {0, 1, 2}), ErrorDetail::kTooFewFragments, 1);
  ExpectRebuilt(Rebuilding(3, spare, {0, 1, 2, 4}));
}

TEST_F(BuildFaults, WrongParityWithValidCrcsIsNamedOrPassedOver) {
  Lie(3);
  ExpectRefused(Rebuilding(0, spare, {1, 2, 3}), ErrorDetail::kDecodeMismatch, 3);
  ExpectRefused(Rebuilding(4, spare, {1, 2, 3}), ErrorDetail::kDecodeMismatch, 3);
  ExpectRefused(Decoding({1, 2, 3}), ErrorDetail::kDecodeMismatch, 3);
  ExpectRebuilt(Rebuilding(0, spare, {1, 2, 3, 4}));
  ExpectRebuilt(Rebuilding(4, spare, {1, 2, 3, 0}));
}

TEST_F(BuildFaults, ABitThatFlipsAfterDecodingIsNeverSealed) {
  FlipBits(true);
  ExpectRebuilt(Rebuilding(0, spare, {1, 2, 3}));
  EXPECT_TRUE(c.world.marks().contains("decode_mismatch"));
  ExpectRefused(Rebuilding(4, spare, {0, 1, 2}), ErrorDetail::kDecodeMismatch, spare);
}

TEST_F(BuildFaults, TheProofNamesEachWrongParity) {
  for (const uint32_t index : {3, 4}) {
    const auto recorded = std::exchange(of.fragments[index].digest, std::nullopt);
    FlipBits(true);
    ASSERT_TRUE(Succeeds(Build(Encoding(index, whole))));
    FlipBits(false);
    Request proof = Proving(spare);
    *proof.mutable_fragments(static_cast<int>(index))->mutable_server() = c.Hop(whole);
    EXPECT_THAT(ExpectRefused(proof, ErrorDetail::kDecodeMismatch, whole).message, HasSubstr("wrong parity"));
    of.fragments[index].digest = recorded;
  }
}

TEST_F(BuildFaults, TheProofCoversEveryFragment) {
  for (uint32_t index = 0; index < of.fragments.size(); ++index) {
    Request without = Proving(spare);
    without.mutable_fragments()->DeleteSubrange(static_cast<int>(index), 1);
    ExpectRefused(without, ErrorDetail::kTooFewFragments, spare);
    Request other_digest = Proving(spare);
    other_digest.mutable_of()->mutable_coding()->mutable_fragments(static_cast<int>(index))->set_digest(1);
    ExpectRefused(other_digest, ErrorDetail::kDecodeMismatch, index);
  }
  // After a restore, no digest is known.
  for (CodedChunk::Fragment& fragment : of.fragments) fragment.digest.reset();
  EXPECT_TRUE(Succeeds(Build(Proving(spare))));
}

}  // namespace
}  // namespace picket::cs
