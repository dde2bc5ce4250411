#include "master/metadata/store/young_keys.h"

#include <gtest/gtest.h>

#include "common/base/rng.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

TEST(YoungKeys, NothingIsSaidOfOldKeysOrOtherTables) {
  YoungKeys young(1024);
  young.Watch("d5");
  for (const char* key : {"", "d4", "d5", "e9"}) EXPECT_TRUE(young.MayExist(key)) << key;
  EXPECT_FALSE(young.MayExist("d6"));
}

TEST(YoungKeys, NoKeyIsEverDeniedAndNewOnesAreToldHoweverOftenItFillsUp) {
  YoungKeys young(1024);
  young.Watch(keys::Dentry(InodeId(1), ""));
  young.Watch(keys::Chunk(ChunkId(1)));
  Rng rng(1);
  std::vector<std::string> noted;
  size_t told = 0;
  for (uint64_t i = 0; i < 10'000; ++i) {
    noted.push_back(rng.Chance(0.5) ? keys::Dentry(InodeId(i / 10), std::to_string(rng.Next())) : keys::Chunk(ChunkId(i)));
    told += !young.MayExist(noted.back());
    young.Note(noted.back());
    ASSERT_TRUE(young.MayExist(noted.back()));
    ASSERT_TRUE(young.MayExist(noted[rng.Below(noted.size())]));
  }
  EXPECT_GT(told, 9'500u);
}

}  // namespace
}  // namespace picket
