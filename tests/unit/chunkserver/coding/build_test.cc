// BUILD_FRAGMENT and DESCRIBE_FRAGMENTS with good inputs: results, limits and fencing.
#include <numeric>

#include "tests/unit/chunkserver/coding/build_rig.h"

namespace picket::cs {
namespace {

constexpr uint64_t kOneMiB = BuildRig::kMiB;

class EveryCode : public testing::TestWithParam<std::pair<ErasureCode, uint64_t>> {};

TEST_P(EveryCode, IsBuiltProvedRebuiltAndDecoded) {
  const auto [code, length] = GetParam();
  BuildRig rig(code, length);
  ASSERT_NO_FATAL_FAILURE(rig.EncodeAll());
  std::string data;
  for (uint32_t i = 0; i < code.data; ++i) data += rig.Stored(i, rig.Id(i)).substr(rig.of.layout().HeaderLength());
  EXPECT_TRUE(data == rig.content);
  const auto proved = rig.Build(rig.Proving(code.data));
  ASSERT_TRUE(Succeeds(proved));
  EXPECT_FALSE(proved->has_replica());

  // Without the first m fragments, and without the m that end with the last data fragment.
  for (const uint32_t first_lost : {0U, code.data - code.parity}) {
    std::vector<uint32_t> left(code.fragments());
    std::iota(left.begin(), left.end(), 0);
    left.erase(left.begin() + first_lost, left.begin() + first_lost + code.parity);
    const uint32_t index = first_lost + code.parity - 1;
    const size_t target = first_lost == 0 ? rig.spare : rig.whole + 1;
    ASSERT_TRUE(Succeeds(rig.Build(rig.Rebuilding(index, target, left))));
    EXPECT_TRUE(rig.HasFragment(target, index));
    BuildRig::Request decoding = rig.Decoding(left);
    decoding.set_chunk(BuildRig::kCopy + first_lost);
    ASSERT_TRUE(Succeeds(rig.Build(decoding)));
    EXPECT_TRUE(rig.Stored(rig.spare, decoding.chunk()) == rig.content);
  }
  // The last parity, from as much other parity as there is.
  std::vector<uint32_t> before(code.data);
  std::iota(before.begin(), before.end(), code.parity - 1);
  ASSERT_TRUE(Succeeds(rig.Build(rig.Rebuilding(code.fragments() - 1, rig.spare, before))));
  EXPECT_TRUE(rig.HasFragment(rig.spare, code.fragments() - 1));
}

INSTANTIATE_TEST_SUITE_P(Build, EveryCode,
                         testing::Values(std::pair(ErasureCode{2, 1}, 2 * kOneMiB),
                                         std::pair(ErasureCode{2, 1}, (2 * kOneMiB) + 1),
                                         std::pair(ErasureCode{2, 1}, (3 * kOneMiB) + kBlockSize - 1),
                                         std::pair(ErasureCode{3, 2}, (5 * kOneMiB) - 1),
                                         std::pair(ErasureCode{6, 3}, (7 * kOneMiB) + kBlockSize + 1),
                                         std::pair(ErasureCode{10, 4}, (10 * kOneMiB) + kBlockSize)));

TEST(Build, ALocalReplicaIsReadWithoutTheNetwork) {
  BuildRig rig;
  ASSERT_NO_FATAL_FAILURE(rig.Encode(4));
  rig.StoreWhole(rig.whole + 1, rig.content);
  BuildRig::Request request = rig.Encoding(4, rig.whole + 1);
  *request.add_replicas() = rig.c.Hop(rig.whole + 1);
  auto frames = std::make_shared<int>(0);
  rig.c.world.AddFrameObserver(
      [frames](Node&, Node&, const Frame& frame) { *frames += frame.payload.size() >= kBlockSize; });
  ASSERT_TRUE(Succeeds(rig.Build(request)));
  EXPECT_TRUE(rig.HasFragment(rig.whole + 1, 4));
  EXPECT_EQ(*frames, 0);
}

TEST(Build, ARepeatedCommandGetsTheSameReplica) {
  BuildRig rig;
  const BuildRig::Request request = rig.Encoding(3, 3);
  const auto first = rig.HalfDone(request, 3);
  const auto joined = rig.Build(request);
  const auto late = rig.Build(request);
  ASSERT_TRUE(Succeeds(joined));
  ASSERT_TRUE(Succeeds(late));
  EXPECT_EQ(rig.Wait(first).value().replica().instance(), joined->replica().instance());
  EXPECT_EQ(late->replica().instance(), joined->replica().instance());
}

TEST(Build, ACancelledOneLeavesNothingAndCannotComeBack) {
  BuildRig rig;
  const BuildRig::Request request = rig.Encoding(3, 3);
  const auto pending = rig.HalfDone(request, 3);
  proto::CancelCloneRequest cancel;
  *cancel.mutable_header() = rig.c.Header(3, 3, 1000);
  cancel.set_chunk(request.chunk());
  cancel.set_clone_attempt(request.header().attempt());
  EXPECT_TRUE(rig.c.Call<proto::CancelCloneResponse>(3, proto::CANCEL_CLONE, cancel).value().cancelled());
  EXPECT_EQ(CodeOf(rig.Wait(pending)), Code::kSuperseded);
  EXPECT_EQ(rig.Stored(3, rig.Id(3)).size(), 0U);
  EXPECT_EQ(CodeOf(rig.Build(request)), Code::kStaleVersion);
}

TEST(Build, APausedEncoderIsFencedByANewerMaster) {
  BuildRig rig;
  const auto pending = rig.HalfDone(rig.Encoding(3, 3), 3);
  ASSERT_TRUE(rig.Describe(3, {}, 4));
  rig.c.nodes[3]->Pause();
  rig.c.world.RunFor(3s);
  rig.c.nodes[3]->Resume();
  EXPECT_EQ(CodeOf(rig.Wait(pending)), Code::kStaleEpoch);
  EXPECT_EQ(rig.Stored(3, rig.Id(3)).size(), 0U);
}

TEST(Build, APausedEncoderDoesNotMixTwoVersionsOfTheChunk) {
  BuildRig rig({2, 1}, 6 * kOneMiB);
  const auto pending = rig.HalfDone(rig.Encoding(2, 2), 2);
  rig.c.nodes[2]->Pause();
  ASSERT_TRUE(rig.c.Advance(rig.whole, kFirst, Version(3, 2)));
  rig.c.nodes[2]->Resume();
  const auto refused = rig.Wait(pending);
  ASSERT_EQ(CodeOf(refused), Code::kStaleVersion);
  EXPECT_EQ(refused.error().server, rig.c.ids[rig.whole].value);
  EXPECT_EQ(rig.Stored(2, rig.Id(2)).size(), 0U);
}

TEST(Build, AProofIsFencedByANewerMaster) {
  BuildRig rig;
  ASSERT_NO_FATAL_FAILURE(rig.EncodeAll());
  BuildRig::Request request = rig.Proving(0);
  request.set_bytes_per_second(kOneMiB);
  const auto pending = rig.Start(request);
  rig.c.world.RunFor(1s);
  ASSERT_TRUE(rig.Describe(0, {}, 4));
  EXPECT_EQ(CodeOf(rig.Wait(pending)), Code::kStaleEpoch);
}

TEST(Build, ThePowerIsLostAtEveryChange) {
  BuildRig rig({2, 1}, (2 * kOneMiB) + 1000);
  for (uint64_t at = 1;; ++at) {
    SCOPED_TRACE("power lost at change " + std::to_string(at));
    ASSERT_LT(at, 200U);
    rig.of.fragments[2] = {ChunkId(kChunk + 1000 + at), std::nullopt};
    rig.c.nodes[2]->disk().faults.lose_power_at = at;
    const auto first = rig.Build(rig.Encoding(2, 2));
    const bool survived = rig.c.nodes[2]->alive();
    rig.c.nodes[2]->disk().faults = {};
    rig.c.Restart(2, Node::Death::kPower);
    if (first) EXPECT_EQ(rig.StateOf(2, rig.Id(2)), proto::SEALED);
    ASSERT_NO_FATAL_FAILURE(rig.Encode(2));
    ASSERT_TRUE(Succeeds(rig.Build(rig.Encoding(2, rig.spare))));
    ASSERT_TRUE(rig.HasFragment(rig.spare, 2));
    if (!survived) continue;
    EXPECT_GT(at, 5U);
    break;
  }
}

TEST(Build, TheRateLimitCountsInputAndProgressExtendsTheDeadline) {
  BuildRig rig({2, 1}, 12 * kOneMiB);
  BuildRig::Request request = rig.Encoding(2, 2);
  request.set_bytes_per_second(kOneMiB);
  const Nanos start = rig.c.world.now();
  ASSERT_TRUE(Succeeds(rig.Wait(rig.Start(request, 8s))));
  EXPECT_GE(rig.c.world.now() - start, 10s) << "five steps of 2 MiB come before the last";
  EXPECT_LT(rig.c.world.now() - start, 12s);
}

TEST(Build, PausesWhileClientsUseASource) {
  BuildRig rig({2, 1}, 8 * kOneMiB);
  const auto duration = [&rig](size_t target) {
    const Nanos start = rig.c.world.now();
    EXPECT_TRUE(Succeeds(rig.Build(rig.Encoding(2, target))));
    return rig.c.world.now() - start;
  };
  rig.c.world.RunFor(1h);
  const Nanos idle = duration(0);
  rig.AlterPieces(rig.whole, [](auto& response, Buffer&) { response.set_client_bytes_per_second(uint64_t{10} << 30); });
  EXPECT_GT(duration(1), 2 * idle);
}

TEST(Build, ConversionsHaveALimitOfTheirOwn) {
  BuildRig rig;
  ASSERT_NO_FATAL_FAILURE(rig.EncodeAll());
  const BuildRig::Request repair = rig.Rebuilding(0, rig.spare, {1, 2, 3});
  for (uint32_t i = 0; i < 5; ++i) rig.of.fragments[i] = {ChunkId(kChunk + 50 + i), std::nullopt};
  std::vector<BuildRig::Pending> conversions;
  for (uint32_t i = 0; i < 4; ++i) {
    BuildRig::Request request = rig.Encoding(i, rig.spare);
    request.set_bytes_per_second(4096);
    conversions.push_back(rig.Start(request));
  }
  rig.c.world.RunFor(1s);
  const auto refused = rig.Build(rig.Encoding(4, rig.spare));
  ASSERT_EQ(CodeOf(refused), Code::kUnavailable);
  EXPECT_GT(refused.error().retry_after_ms, 0U);
  EXPECT_TRUE(Succeeds(rig.Build(repair)));
}

TEST(Build, ACommandThatContradictsItselfIsRefused) {
  using Request = BuildRig::Request;
  BuildRig rig;
  const std::vector<std::function<void(Request&)>> changes{
      [](Request& r) { r.set_index(1); },
      [](Request& r) { r.set_index(5); },
      [](Request& r) { r.set_inode(9); },
      [](Request& r) { r.set_version(r.version() + 1); },
      [](Request& r) { r.clear_replicas(); },
      [](Request& r) { r.set_output(Request::CHUNK); },
      [](Request& r) { r.set_output(Request::NOTHING); },
      [](Request& r) { r.set_output(static_cast<Request::Output>(99)); },
      [](Request& r) { r.mutable_of()->set_length(kOneMiB); },
      [](Request& r) { r.mutable_of()->set_length(uint64_t{1} << 40); },
      [](Request& r) { r.mutable_of()->mutable_coding()->mutable_code()->set_data(0); },
      [](Request& r) { r.mutable_of()->mutable_coding()->mutable_fragments()->RemoveLast(); }};
  for (size_t i = 0; i < changes.size(); ++i) {
    Request request = rig.Encoding(3, 3);
    changes[i](request);
    EXPECT_EQ(CodeOf(rig.Build(request)), Code::kInvalidArgument) << i;
  }
  EXPECT_EQ(rig.StateOf(3, rig.Id(3)), proto::REPLICA_STATE_UNKNOWN);
}

TEST(DescribeFragments, GivesTheHeadersOfFragmentsOnly) {
  BuildRig rig;
  rig.of.share_hosts = true;
  ASSERT_TRUE(Succeeds(rig.Build(rig.Encoding(1, rig.whole))));
  ASSERT_TRUE(Succeeds(rig.Build(rig.Encoding(4, rig.whole))));
  rig.c.Restart(rig.whole, Node::Death::kPower);
  ASSERT_TRUE(rig.c.nodes[rig.whole]->disk().FlipBit(BuildRig::PathOf(rig.Id(1)), 20, 0));
  const auto described = rig.Describe(rig.whole, {kChunk, rig.Id(0), rig.Id(1), rig.Id(4)}).value();
  ASSERT_EQ(described.fragments_size(), 2);
  EXPECT_EQ(described.fragments(0).id(), rig.Id(1));
  EXPECT_FALSE(described.fragments(0).has_of());
  EXPECT_EQ(described.fragments(1).index(), 4U);
  EXPECT_EQ(described.fragments(1).of().DebugString(), rig.Encoding(4, 4).of().DebugString());
  EXPECT_EQ(CodeOf(rig.Describe(rig.whole, std::vector<uint64_t>(257, kChunk))), Code::kInvalidArgument);
}

TEST(DescribeFragments, DoesNotTakeAFailedReadForDamage) {
  BuildRig rig;
  ASSERT_NO_FATAL_FAILURE(rig.Encode(1));
  rig.c.nodes[1]->disk().faults.fail_reads = true;
  EXPECT_EQ(CodeOf(rig.Describe(1, {rig.Id(1)})), Code::kIoError);
  rig.c.nodes[1]->disk().faults.fail_reads = false;
  EXPECT_TRUE(rig.Describe(1, {rig.Id(1)}).value().fragments(0).has_of());
}

}  // namespace
}  // namespace picket::cs
