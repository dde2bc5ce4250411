// The decisions of a mirror that need no cluster.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "client/cli/mirror/destination.h"
#include "client/cli/mirror/patch_plan.h"

namespace picket::cli {
namespace {

// Each letter is a chunk of 10 bytes with that ID, a digit one of that length, and a space a hole. All digests are
// equal.
ChunkList ChunksFrom(std::string_view text) {
  ChunkList chunks;
  for (size_t index = 0; index < text.size(); ++index) {
    if (text[index] == ' ') continue;
    client::ChunkInfo& chunk = chunks.emplace_back();
    chunk.id = static_cast<unsigned char>(text[index]);
    chunk.index = index;
    chunk.length = text[index] <= '9' ? chunk.id - '0' : 10;
    chunk.sealed = true;
    chunk.replicas.emplace_back().readable = true;
  }
  return chunks;
}

std::string PatchText(std::string_view earlier, std::string_view wanted, const ChunkList& copy) {
  const PatchPlan plan = PlanPatch(ChunksFrom(wanted), ChunksFrom(earlier), copy, 10);
  std::string text = fmt::format("keep {}", plan.keep_bytes);
  for (const ByteRange& range : plan.send) text += fmt::format(" {}-{}", range.begin, range.end);
  return text;
}

TEST(MirrorPatch, OnlyTheSameChunksAreKept) {
  const auto plan = [](std::string_view earlier, std::string_view wanted) {
    return PatchText(earlier, wanted, ChunksFrom(earlier));
  };
  EXPECT_EQ(plan("ab3", "ab3"), "keep 23");
  EXPECT_EQ(plan("ab3", "ab5"), "keep 20 20-25");
  EXPECT_EQ(plan("abc", "axc"), "keep 30 10-20");
  EXPECT_EQ(plan("abc", "a"), "keep 10");
  EXPECT_EQ(plan("a c", "a4c"), "keep 30 10-14");
  EXPECT_EQ(plan("abc", "a c"), "keep 10 20-30");
  EXPECT_EQ(plan("abc", "a4c"), "keep 10 10-14 20-30");
  EXPECT_EQ(plan("ab", "xy"), "keep 0 0-10 10-20");
}

TEST(MirrorPatch, ALostOrDifferentCopyIsSentAgain) {
  ChunkList copy = ChunksFrom("uvw");
  copy[1].digest = 1;
  EXPECT_EQ(PatchText("abc", "abc", copy), "keep 30 10-20");
  copy[1].replicas.clear();
  EXPECT_EQ(PatchText("abc", "abc", copy), "keep 10 10-20 20-30");
}

TEST(MirrorDestination, AnotherHolderOrGuardMeansASnapshot) {
  const auto guard = [](int64_t set_at_ns, uint64_t times_locked) {
    client::Guard made;
    made.set_at_ns = set_at_ns;
    made.times_locked = times_locked;
    return made;
  };
  const std::string note = HolderNote(guard(100, 7));
  EXPECT_FALSE(MustKeepInterrupted(note, guard(100, 8)));
  EXPECT_TRUE(MustKeepInterrupted(note, guard(100, 9)));
  EXPECT_TRUE(MustKeepInterrupted(note, guard(200, 8)));
  EXPECT_TRUE(MustKeepInterrupted(note, std::nullopt));
  EXPECT_TRUE(MustKeepInterrupted("", guard(100, 8)));
}

}  // namespace
}  // namespace picket::cli
