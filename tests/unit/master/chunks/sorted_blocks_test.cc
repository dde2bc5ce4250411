// The collection behind the location map, against the standard one.
#include "common/base/sorted_blocks.h"

#include <gtest/gtest.h>

#include "common/base/ids.h"
#include "common/base/rng.h"

namespace picket {
namespace {

struct Item {
  ChunkId chunk;
  uint64_t value = 0;
  friend ChunkId KeyOf(const Item& item) { return item.chunk; }
};
using Blocks = SortedBlocks<Item>;
using Model = std::multimap<uint64_t, uint64_t>;

std::vector<uint64_t> Values(const Blocks& blocks, uint64_t chunk) {
  std::vector<uint64_t> out;
  for (const Item& item : blocks.Of(ChunkId(chunk))) out.push_back(item.value);
  return out;
}
std::vector<uint64_t> Values(const Model& model, uint64_t chunk) {
  std::vector<uint64_t> out;
  for (auto [it, end] = model.equal_range(chunk); it != end; ++it) out.push_back(it->second);
  return out;
}

void ExpectEqual(const Blocks& blocks, const Model& model, uint64_t after) {
  std::vector<std::pair<uint64_t, uint64_t>> got;
  blocks.Above(ChunkId(after), [&](const Item& item) {
    got.emplace_back(item.chunk.value, item.value);
    return true;
  });
  EXPECT_EQ(got, (std::vector<std::pair<uint64_t, uint64_t>>(model.upper_bound(after), model.end())));
  EXPECT_EQ(blocks.size(), model.size());
}

TEST(SortedBlocks, DoesWhatAMultimapDoes) {
  for (const uint64_t chunks : {3, 400, 4000}) {
    Rng rng(chunks);
    Blocks blocks;
    Model model;
    // It grows, then shrinks.
    for (uint64_t step = 0; step < 12'000; ++step) {
      const uint64_t chunk = rng.Next() % chunks;
      const bool grows = rng.Next() % 10 < (step < 7000 ? 8 : 1);
      const auto there = model.equal_range(chunk);
      if (grows) {
        blocks.Insert(Item{ChunkId(chunk), step});
        model.emplace(chunk, step);
      } else if (there.first != there.second) {
        blocks.Erase(ChunkId(chunk), blocks.Of(ChunkId(chunk)).front());
        model.erase(there.first);
      }
      ASSERT_EQ(Values(blocks, chunk), Values(model, chunk)) << chunks << " " << step;
    }
    for (const uint64_t after : {uint64_t{0}, chunks / 2, chunks}) ExpectEqual(blocks, model, after);
  }
}

TEST(SortedBlocks, TakesWhatComesInOrderFromSeveralSides) {
  Blocks blocks;
  Model model;
  for (uint64_t server = 0; server < 3; ++server) {
    for (uint64_t chunk = 1; chunk <= 5000; chunk += server + 1) {
      blocks.Insert(Item{ChunkId(chunk), server});
      model.emplace(chunk, server);
    }
  }
  ExpectEqual(blocks, model, 0);
  EXPECT_EQ(Values(blocks, 1), (std::vector<uint64_t>{0, 1, 2}));
}

TEST(SortedBlocks, StopsWhereItIsTold) {
  Blocks blocks;
  for (uint64_t chunk = 1; chunk <= 1000; ++chunk) blocks.Insert({ChunkId(chunk)});
  uint64_t last = 0;
  blocks.Above(ChunkId(300), [&](const Item& item) {
    last = item.chunk.value;
    return last < 700;
  });
  EXPECT_EQ(last, 700u);
}

}  // namespace
}  // namespace picket
