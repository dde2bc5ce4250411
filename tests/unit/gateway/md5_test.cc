// The gateway's own MD5 against OpenSSL's.
#include "client/gateway/base/md5.h"

#include <gtest/gtest.h>

#include "client/gateway/base/background_md5.h"
#include "client/gateway/s3/wire/digest.h"
#include "common/base/rng.h"
#include "common/env/sync.h"
#include "tests/sim/world/node.h"
#include "tests/sim/world/world.h"

namespace picket::gateway {
namespace {

std::string RandomMessage(Rng& rng, size_t size) {
  std::string message(size, '\0');
  for (char& byte : message) byte = static_cast<char>(rng.Next());
  return message;
}

TEST(Md5, EveryLengthOfTheLastBlocks) {
  Rng rng(1);
  for (size_t size = 0; size < 200; ++size) {
    const std::string message = RandomMessage(rng, size);
    const size_t cut = rng.Below(size + 1);
    Md5 md5;
    md5.Update(message.substr(0, cut));
    md5.Update(message.substr(cut));
    EXPECT_EQ(md5.Finish(), s3::DigestOf(s3::Algorithm::kMd5, message)) << size;
  }
}

TEST(Md5, LanesOfDifferentLengthsAndAlignments) {
  Rng rng(2);
  for (size_t round = 0; round < 200; ++round) {
    const size_t count = 1 + round % Md5::kMaxLanes;
    std::vector<std::string> messages(count);
    std::vector<Md5> hashes(count);
    std::vector<Md5::Lane> lanes;
    for (size_t i = 0; i < count; ++i) {
      messages[i] = RandomMessage(rng, rng.Below(1000));
      const std::string_view first = std::string_view(messages[i]).substr(0, rng.Below(100));
      hashes[i].Update(first);
      lanes.push_back({&hashes[i], std::string_view(messages[i]).substr(first.size())});
    }
    while (!lanes.empty()) {
      Md5::UpdateTogether(lanes);
      ASSERT_GT(std::erase_if(lanes, [](const Md5::Lane& lane) { return lane.bytes.empty(); }), 0U);
    }
    for (size_t i = 0; i < count; ++i) EXPECT_EQ(hashes[i].Finish(), s3::DigestOf(s3::Algorithm::kMd5, messages[i]));
  }
}

// Every third upload gets no memory, and every third a little.
Task<Unit> HashUpload(BackgroundMd5::Queue* queue, uint64_t number) {
  Rng rng(number);
  const Buffer message = Buffer::Copy(RandomMessage(rng, 3 * BackgroundMd5::kBatchBytes / 2 + rng.Below(1 << 20)));
  const size_t most = std::array<size_t, 3>{1, 2, 100}[number % 3];
  const auto held = std::make_shared<size_t>(1);
  BackgroundMd5 md5(*queue, [most, held](size_t buffers) {
    EXPECT_LE(buffers, 7U);
    return *held = std::min(buffers, most);
  });
  for (size_t at = 0, size = 0; at < message.size(); at += size) {
    size = std::min<size_t>(rng.Below(rng.Chance(0.3) ? 100 : 300'000), message.size() - at);
    co_await md5.Update(message.Slice(at, size));
  }
  EXPECT_EQ(co_await md5.Finish(), s3::DigestOf(s3::Algorithm::kMd5, message.view())) << number;
  EXPECT_EQ(*held, 1U);
  co_return Unit();
}

Task<> HashUploads(Env* env, uint64_t count) {
  BackgroundMd5::Queue queue(*env);
  std::vector<Task<Unit>> uploads;
  uploads.reserve(count);
  for (uint64_t i = 0; i < count; ++i) uploads.push_back(HashUpload(&queue, i + 2));
  co_await WhenAll(env, std::move(uploads));
}

TEST(BackgroundMd5, ConcurrentUploadsKeepTheirOwnDigestsAndTheirBudget) {
  for (const uint64_t count : {1, 15}) {
    sim::World world;
    sim::Node& node = world.AddNode("gateway");
    node.Start();
    EXPECT_TRUE(sim::RunTask(world, node, HashUploads(&node, count), 1min));
  }
}

}  // namespace
}  // namespace picket::gateway
