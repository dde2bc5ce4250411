// Chunks with more fragments that are damaged in the same block than their code can do without.
#include <gmock/gmock.h>

#include <string>
#include <vector>

#include "tests/sim/coding/repair_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

// The parameter is the number of servers. With five, a corrupt fragment is rebuilt in place.
class CorruptFragments : public FragmentScene, public testing::WithParamInterface<size_t> {
 protected:
  CorruptFragments() : FragmentScene(Servers(GetParam())) {
    CodedFile(kRs32, kBytes);
    chunk_ = Coded();
    for (uint32_t i = 0; i < kRs32.fragments(); ++i) holders_.push_back(HolderOf(i));
  }

  void Damage(uint32_t fragment) {
    const uint64_t offset = FragmentLayout(kRs32, kBytes).HeaderLength() + 200'000;
    Corrupt(holders_[fragment], FragmentId(chunk_, fragment), offset);
  }
  Result<Buffer> Read(uint64_t offset) {
    const auto reader = Do(fs_->Open(kFile)).value();
    return Do(reader->ReadAt(offset, kMiB));
  }
  // In place or in the quarantine.
  bool IsKept(uint32_t fragment) {
    const ChunkId id = FragmentId(chunk_, fragment);
    const size_t holder = holders_[fragment];
    const auto replicas = cluster_.ReplicasOf(holder);
    if (const auto found = replicas.find(id); found != replicas.end() && found->second.size > kMiB) return true;
    const proto::QuarantineResponse listed = Quarantine(holder, proto::QuarantineRequest::LIST);
    return std::ranges::count(listed.entries(), id.value, &proto::QuarantineEntry::chunk) > 0;
  }

  proto::ChunkLocation chunk_;
  std::vector<size_t> holders_;  // by index
};

TEST_P(CorruptFragments, AreReportedAsCorruptAndNeverDeleted) {
  for (const uint32_t fragment : {0, 1, 2}) Damage(fragment);
  // The first damage is found alone, so that a repair begins while the others still count as good.
  std::ignore = Read(0);
  world_.RunFor(1min);
  for (const uint64_t offset : {kMiB, 2 * kMiB}) std::ignore = Read(offset);
  const auto bytes = Read(0);
  ASSERT_EQ(CodeOf(bytes), Code::kCorrupt) << (bytes ? "" : bytes.error().ToString()) << Coded().DebugString();
  EXPECT_THAT(bytes.error().message, HasSubstr("3 of its 5 fragments are corrupt"));
  EXPECT_THAT(bytes.error().next_step, HasSubstr("another copy"));

  world_.RunFor(2min);
  SkipTime(25h);
  world_.RunFor(11min);
  for (uint32_t fragment = 0; fragment < kRs32.fragments(); ++fragment) {
    Quarantine(holders_[fragment], proto::QuarantineRequest::PURGE);
    EXPECT_TRUE(IsKept(fragment)) << "fragment " << fragment;
  }
  EXPECT_EQ(CodeOf(Read(0)), Code::kCorrupt);
}

TEST_P(CorruptFragments, AreReportedByTheReadThatFindsThem) {
  for (const uint32_t fragment : {0, 1, 2}) Damage(fragment);
  const auto bytes = Read(0);
  EXPECT_EQ(CodeOf(bytes), Code::kCorrupt) << (bytes ? "" : bytes.error().ToString());
}

TEST_P(CorruptFragments, AreUnavailableIfAServersReturnWouldHelp) {
  for (const uint32_t fragment : {0, 1}) Damage(fragment);
  Destroy(holders_[4]);
  EXPECT_EQ(CodeOf(Read(0)), Code::kUnavailable);
  Revive(holders_[4]);
  EXPECT_TRUE(Eventually([&] { return Read(0).has_value(); }, 2min));
}

INSTANTIATE_TEST_SUITE_P(Servers, CorruptFragments, testing::Values(5, 6));

}  // namespace
}  // namespace picket::sim
