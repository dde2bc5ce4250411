#include "master/metadata/store/row_cache.h"

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>

namespace picket {
namespace {

TEST(RowCacheTest, KnowsRowsMissingRowsAndWhatItCannotTell) {
  RowCache cache(1 << 20);
  EXPECT_FALSE(cache.Find("a"));
  EXPECT_EQ(*cache.Put("a", "1"), "1");
  cache.Put("b", std::nullopt);
  ASSERT_TRUE(cache.Find("a"));
  EXPECT_EQ(**cache.Find("a"), "1");
  ASSERT_TRUE(cache.Find("b"));
  EXPECT_FALSE(cache.Find("b")->has_value());
  cache.Forget("b");
  EXPECT_FALSE(cache.Find("b"));
  cache.Clear();
  EXPECT_FALSE(cache.Find("a"));
  EXPECT_EQ(cache.bytes(), 0u);
}

TEST(RowCacheTest, FollowsChangesOfWhatItHolds) {
  RowCache cache(1 << 20);
  const std::string value = "new";
  cache.Put("row", "old");
  cache.Put("missing", std::nullopt);
  cache.Update("row", nullptr);
  cache.Update("missing", &value);
  cache.Update("unknown", &value);
  EXPECT_FALSE(cache.Find("row")->has_value());
  EXPECT_EQ(**cache.Find("missing"), value);
  EXPECT_FALSE(cache.Find("unknown"));
}

TEST(RowCacheTest, StaysInItsBoundsAndKeepsWhatCameLast) {
  constexpr size_t kBytes = 64 << 10;
  RowCache cache(kBytes);
  for (int i = 0; i < 10'000; ++i) {
    cache.Put(std::to_string(i), std::string(static_cast<size_t>(i % 100), 'x'));
    cache.Put("again", "yes");
    ASSERT_LE(cache.bytes(), kBytes);
  }
  EXPECT_FALSE(cache.Find("0"));
  EXPECT_TRUE(cache.Find("9900"));
  EXPECT_TRUE(cache.Find("again"));
  // One row may be larger than all of it.
  EXPECT_EQ(cache.Put("huge", std::string(2 * kBytes, 'x'))->size(), 2 * kBytes);
  EXPECT_FALSE(cache.Find("again"));
}

TEST(RowCacheTest, ARowThatKeepsChangingItsLengthDoesNotFillIt) {
  RowCache cache(64 << 10);
  for (size_t i = 0; i < 10'000; ++i) cache.Put("row", std::string(i % 100, 'x'));
  EXPECT_FALSE(cache.full());
  for (int i = 0; i < 10'000; ++i) cache.Put(std::to_string(i), "value");
  EXPECT_TRUE(cache.full());
}

TEST(RowCacheTest, ARowOutlivesTheSegmentOfItsFormerValue) {
  RowCache cache(64 << 10);
  cache.Put("row", "old");
  cache.Put("neighbour", "old");
  for (int i = 0; i < 10'000 && cache.Find("neighbour"); ++i) {
    cache.Put(std::to_string(i), "value");
    if (i == 100) cache.Put("row", "longer");
  }
  EXPECT_FALSE(cache.Find("neighbour"));
  ASSERT_TRUE(cache.Find("row"));
  EXPECT_EQ(*cache.Find("row"), "longer");
}

TEST(RowCacheTest, WhatItTellsIsWhatItWasToldLast) {
  constexpr size_t kBytes = 8 << 20;  // several shards
  constexpr size_t kSizes[] = {0, 1, 7, 100, 3000, 70'000};
  RowCache cache(kBytes);
  std::map<std::string, std::optional<std::string>> told;
  std::mt19937 random(1);
  int hits = 0;
  for (int i = 0; i < 20'000; ++i) {
    const std::string key = std::to_string(random() % 500);
    if (const auto found = cache.Find(key)) {
      ASSERT_TRUE(*found == told.at(key)) << "step " << i;
      ++hits;
    }
    auto& value = told[key] = std::string(kSizes[random() % std::size(kSizes)], static_cast<char>(i));
    if (random() % 5 == 0) value.reset();
    switch (random() % 4) {
      case 0: cache.Forget(key); break;
      case 1: cache.Update(key, value ? &*value : nullptr); break;
      default: ASSERT_TRUE(cache.Put(key, value) == value);
    }
    ASSERT_LE(cache.bytes(), kBytes);
  }
  EXPECT_GT(hits, 5'000);
}

}  // namespace
}  // namespace picket
