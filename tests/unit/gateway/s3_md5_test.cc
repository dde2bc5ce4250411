// MD5s that are computed together equal OpenSSL's.
#include <gtest/gtest.h>

#include <optional>
#include <random>

#include "client/gateway/s3/wire/digest.h"
#include "client/gateway/s3/wire/md5_batch.h"
#include "common/base/hex.h"

namespace picket::gateway::s3 {
namespace {

struct CheckedMd5 {
  explicit CheckedMd5(std::shared_ptr<Md5Batch> batch) : stream(std::move(batch)) {}
  Md5Stream stream;
  Hasher expected{Algorithm::kMd5};
};

TEST(S3Md5, InterleavedStreamsAgreeWithOpenSslInEveryKernel) {
  std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed): the test must be repeatable
  std::string bytes(Md5Batch::kLaneBytes + 1000, 0);
  for (char& byte : bytes) byte = static_cast<char>(random());
  for (const Md5Kernel kernel : Md5Kernels()) {
    for (const size_t count : {size_t{1}, size_t{2}, kMd5Lanes, kMd5Lanes + 3}) {
      const auto batch = std::make_shared<Md5Batch>(kernel);
      std::vector<std::optional<CheckedMd5>> uploads(count);
      for (int step = 0; step < 3000; ++step) {
        std::optional<CheckedMd5>& upload = uploads[random() % count];
        if (!upload) upload.emplace(batch);
        const size_t size = step % 1000 < 2 ? bytes.size() : random() % 400;
        const std::string_view piece = std::string_view(bytes).substr(random() % 500, size);
        upload->stream.Update(piece);
        upload->expected.Update(piece);
        if (random() % 20 != 0) continue;
        const bool abandoned = random() % 4 == 0;
        if (!abandoned) ASSERT_EQ(upload->stream.Finish(), upload->expected.Finish()) << count << " " << step;
        upload.reset();
      }
    }
  }
}

// The length in bits carries into its second word.
TEST(S3Md5, StreamsMayBeLongerThan512Mib) {
  const auto batch = std::make_shared<Md5Batch>();
  Md5Stream first(batch);
  Md5Stream second(batch);
  const std::string zeros(1 << 20, 0);
  for (int mib = 0; mib < 513; ++mib) {
    first.Update(zeros);
    second.Update(zeros);
  }
  EXPECT_EQ(BytesToHex(first.Finish()), "f3a8799d64129a6fd8a5aa56f199ac54");  // from md5sum
}

}  // namespace
}  // namespace picket::gateway::s3
