// Clients read a few files again and again, as readers through descriptors do, while each file's owner overwrites its
// regions. A read must show one write to its region: the last that was synced before the reader opened the file, or a
// later one.
#include <fmt/format.h>

#include <array>
#include <vector>

#include "client/core/read/file_reader.h"
#include "client/core/write/file_writer.h"
#include "client/core/write/random_writer.h"
#include "tests/sim/checkers/pattern.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

class Rereads final : public Workload {
 public:
  explicit Rereads(const Surroundings& s) : in_(s), rng_(s.world->Stream("rereads")), files_(s.clients) {}

  Task<> Work(Env* env, FileSystem* fs, size_t client) override;
  Task<> Verify(Env* env, FileSystem* fs) override;
  std::string Summary() const override { return fmt::format("rereads={} rewrites={}", reads_, writes_); }

 private:
  static constexpr uint64_t kChunkBytes = 1 << 20;
  static constexpr uint64_t kRegionBytes = 3 * kBlockSize;  // one of them lies in both chunks
  static constexpr size_t kRegions = 7;
  static constexpr uint64_t kMaxReads = 3000;  // of one run: bounds its time

  // For each region, the number of a write, which is the seed of its pattern.
  using Writes = std::array<uint64_t, kRegions>;
  struct File {
    std::string path;  // empty until it has been made
    Writes issued{};
    Writes synced{};
  };

  Task<> Make(FileSystem* fs, File* file);
  Task<> Overwrite(Env* env, FileSystem* fs, File* file);
  Task<> Read(Env* env, FileSystem* fs, const File* file, bool must);

  const Surroundings in_;
  Rng rng_;
  std::vector<File> files_;
  uint64_t attempts_ = 0;  // to make a file
  uint64_t reads_ = 0;
  uint64_t writes_ = 0;
};

Task<> Rereads::Work(Env* env, FileSystem* fs, size_t client) {
  File* const own = &files_[client];
  while (!stopping() && reads_ < kMaxReads) {
    if (own->path.empty()) {
      co_await Make(fs, own);
    } else if (rng_.Chance(0.3)) {
      co_await Overwrite(env, fs, own);
    } else {
      co_await Read(env, fs, &files_[rng_.Below(files_.size())], false);
    }
    co_await env->Sleep(rng_.Range(0, 500) * 1ms);
  }
}

Task<> Rereads::Make(FileSystem* fs, File* file) {
  const std::string path = fmt::format("/reread-{}", attempts_++);
  CreateFileOptions options;
  options.chunk_size = kChunkBytes;
  const auto writer = co_await fs->Create(path, options);
  if (!writer) co_return;
  const Status written = co_await (*writer)->Write(PatternBuffer(0, 0, kRegions * kRegionBytes));
  if (!written) co_return;
  const auto closed = co_await (*writer)->Close();
  if (closed) file->path = path;
}

Task<> Rereads::Overwrite(Env* env, FileSystem* fs, File* file) {
  AppendFileOptions options;
  options.session.writer_id = "owner";  // which takes over its own session after a failure
  const auto writer = co_await fs->OpenForWrite(file->path, options);
  if (!writer) co_return;
  for (int64_t left = rng_.Range(1, 2); left > 0; --left) {
    const size_t region = rng_.Below(kRegions);
    const uint64_t write = ++file->issued[region];
    const uint64_t offset = region * kRegionBytes;
    Status done = co_await (*writer)->WriteAt(offset, PatternBuffer(write, offset, kRegionBytes));
    if (done) done = co_await (*writer)->Sync();
    if (!done) co_return;
    file->synced[region] = write;
    ++writes_;
    co_await env->Sleep(rng_.Range(0, 300) * 1ms);
  }
  std::ignore = co_await (*writer)->Close();
}

Task<> Rereads::Read(Env* env, FileSystem* fs, const File* file, bool must) {
  if (file->path.empty()) co_return;
  const Writes oldest = file->synced;
  const auto reader = co_await fs->Open(file->path);
  for (int64_t left = rng_.Range(5, 40); left > 0; --left) {
    // Within one block, which is old or new as a whole.
    const uint64_t offset = rng_.Below(kRegions * kRegionBytes);
    const uint64_t size = 1 + rng_.Below(std::min<uint64_t>(kBlockSize - (offset % kBlockSize), 24 << 10));
    Result<Buffer> bytes;
    if (reader) bytes = co_await (*reader)->ReadAt(offset, size);
    if (!reader || !bytes) {
      const Error& error = reader ? bytes.error() : reader.error();
      if (must) in_.world->Fail("read", fmt::format("{} at {}: {}", file->path, offset, error.ToString()));
      co_return;
    }
    ++reads_;
    const size_t region = offset / kRegionBytes;
    uint64_t write = oldest[region];
    while (write <= file->issued[region] && PatternDiffers(write, offset, bytes->span())) ++write;
    if (write > file->issued[region] || bytes->size() != size) {
      co_return in_.world->Fail("wrong-bytes",
                                fmt::format("{}: {} of {} bytes at {} are not those of writes {} to {}", file->path,
                                            bytes->size(), size, offset, oldest[region], file->issued[region]));
    }
    if (!must) co_await env->Sleep(rng_.Range(0, 100) * 1ms);
  }
}

Task<> Rereads::Verify(Env* env, FileSystem* fs) {
  for (const File& file : files_) {
    if (file.path.empty()) continue;
    // A writer that has failed leaves its chunk open, and servers that have restarted since do not serve that.
    std::ignore = co_await fs->RecoverLease(file.path, /*wait=*/true);
    co_await Read(env, fs, &file, !in_.harm->MayLose(3, true));
  }
}

}  // namespace

std::unique_ptr<Workload> MakeRereads(const Surroundings& s) { return std::make_unique<Rereads>(s); }

}  // namespace picket::sim
