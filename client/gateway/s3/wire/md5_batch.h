// The MD5s of concurrent uploads, computed together (bench/tuning.md). A batch keeps copies of their bytes until its
// lanes are used up or a digest is needed, so no upload ever waits for another. Runs on one executor.
#pragma once

#include <openssl/md5.h>

#include <array>
#include <memory>
#include <string>
#include <string_view>

#include "client/gateway/s3/wire/md5_lanes.h"

namespace picket::gateway::s3 {

class Md5Batch {
 public:
  static constexpr size_t kLaneBytes = 2 << 20;

  explicit Md5Batch(Md5Kernel kernel = Md5Kernels().back()) : kernel_(kernel) {}

 private:
  friend class Md5Stream;
  struct Pending {
    MD5_CTX* owner = nullptr;  // it has no partial block
    std::string bytes;
  };

  // The owner's lane, or for null a free one. Null if there is none.
  Pending* Find(const MD5_CTX* owner);
  void Add(MD5_CTX* owner, std::string_view bytes);
  // Hashes all pending bytes, and frees every lane.
  void Flush();

  const Md5Kernel kernel_;
  std::array<Pending, kMd5Lanes> lanes_;
  size_t streams_ = 0;
};

class Md5Stream {
 public:
  // Without a batch, or alone in it, it hashes its bytes at once.
  explicit Md5Stream(std::shared_ptr<Md5Batch> batch);
  ~Md5Stream();
  Md5Stream(const Md5Stream&) = delete;

  void Update(std::string_view bytes);
  // Only once.
  std::string Finish();

 private:
  void Leave();

  std::shared_ptr<Md5Batch> batch_;
  MD5_CTX context_{};
};

}  // namespace picket::gateway::s3
