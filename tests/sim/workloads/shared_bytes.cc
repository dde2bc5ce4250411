// Clients read a few places of a file, and take it over from each other to write there: whoever opens it fences the
// one before, who may be stalled in the middle of a write. What is read of each place must be explained by its own
// history (cell_history.h). Every write is synced, so that no power cut excuses a byte.
#include <fmt/format.h>

#include <deque>

#include "client/core/write/random_writer.h"
#include "common/base/coding.h"
#include "tests/sim/checkers/cell_history.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

constexpr uint64_t kMiB = 1 << 20;
// In different blocks, and in different chunks.
constexpr std::array<uint64_t, 3> kPlaces = {5'000, 300'000, kMiB + 5'000};
constexpr uint64_t kFileBytes = kMiB + 100'000;

class SharedBytes final : public Workload {
 public:
  explicit SharedBytes(const Surroundings& s) : in_(s), rng_(s.world->Stream("shared_bytes")) {}

  Task<> Work(Env* env, FileSystem* fs, size_t client) override;
  Task<> Verify(Env* env, FileSystem* fs) override;
  std::string Summary() const override {
    return fmt::format("cell-files={} cell-writes={} cell-reads={} takeovers={} undecided={}", files_.size(), writes_,
                       reads_, takeovers_, undecided_);
  }

 private:
  struct File {
    File(std::string p, size_t client, Ticks* ticks) : path(std::move(p)), maker(client), places(kPlaces.size(), CellHistory(ticks)) {}
    std::string path;
    size_t maker = 0;
    bool making = true;
    bool made = false;
    std::vector<CellHistory> places;
  };

  static constexpr size_t kMaxFiles = 5;  // of one run: bounds its time
  // A session and a read of each client may still come to a history, and the last look at it.
  static constexpr size_t kEnough = kMaxCalls - 24;

  static bool Full(const File& file) {
    return std::ranges::any_of(file.places, [](const CellHistory& h) { return h.size() >= kEnough; });
  }
  Task<> Make(FileSystem* fs, File* file);
  Task<> Read(FileSystem* fs, File* file, size_t place);
  Task<> Write(Env* env, FileSystem* fs, File* file, size_t client);
  void Judge(const File& file);

  const Surroundings in_;
  Rng rng_;
  Ticks ticks_;
  std::deque<File> files_;
  uint64_t last_value_ = 0;
  uint64_t writes_ = 0;
  uint64_t reads_ = 0;
  uint64_t takeovers_ = 0;
  uint64_t undecided_ = 0;
};

Task<> SharedBytes::Work(Env* env, FileSystem* fs, size_t client) {
  for (File& file : files_) {
    if (file.maker == client) file.making = false;  // it died over it
  }
  while (!stopping()) {
    File* file = files_.empty() ? nullptr : &files_.back();
    if (file != nullptr && file->making) {
      // Somebody is at it.
    } else if (file == nullptr || !file->made || Full(*file)) {
      if (files_.size() == kMaxFiles) co_return;
      files_.emplace_back(fmt::format("/places-{}", files_.size()), client, &ticks_);
      File* mine = &files_.back();
      co_await Make(fs, mine);
      mine->making = false;
    } else if (rng_.Chance(0.6)) {
      co_await Read(fs, file, rng_.Below(kPlaces.size()));
    } else {
      co_await Write(env, fs, file, client);
    }
    co_await env->Sleep(std::chrono::milliseconds(rng_.Range(0, 1500)));
  }
}

// Whole and closed before anybody writes at an offset: what is replaced is there, so a place is never half there.
Task<> SharedBytes::Make(FileSystem* fs, File* file) {
  CreateFileOptions options;
  options.chunk_size = kMiB;
  auto writer = co_await fs->Create(file->path, options);
  if (!writer) co_return;
  Buffer zeros = Buffer::Copy(std::string(kFileBytes, '\0'));
  auto written = co_await (*writer)->Write(zeros);
  if (!written) co_return;
  auto closed = co_await (*writer)->Close();
  file->made = closed.has_value();
}

Task<> SharedBytes::Read(FileSystem* fs, File* file, size_t place) {
  CellHistory& history = file->places[place];
  if (history.size() >= kMaxCalls - 1) co_return;
  const size_t read = history.BeginRead();
  auto reader = co_await fs->Open(file->path);
  if (!reader) co_return;
  auto bytes = co_await (*reader)->ReadAt(kPlaces[place], 2 * sizeof(uint64_t));
  if (!bytes) co_return;
  ++reads_;
  if (bytes->size() != 2 * sizeof(uint64_t)) {
    co_return in_.world->Fail("short-read", fmt::format("{}: {} bytes at {}", file->path, bytes->size(), kPlaces[place]));
  }
  const auto value = LoadFixed<uint64_t>(bytes->data());
  if (LoadFixed<uint64_t>(bytes->data() + sizeof(uint64_t)) != value * 3) {
    co_return in_.world->Fail("torn-write", fmt::format("{}: half of a write is read at {}", file->path, kPlaces[place]));
  }
  history.EndRead(read, value);
}

Task<> SharedBytes::Write(Env* env, FileSystem* fs, File* file, size_t client) {
  AppendFileOptions options;
  if (rng_.Chance(0.5)) options.session.writer_id = fmt::format("writer-{}", client);
  options.session.limits.set_soft_ms(static_cast<uint32_t>(rng_.Range(5'000, 15'000)));
  std::vector<size_t> fences;
  for (CellHistory& history : file->places) {
    if (history.size() >= kEnough) co_return;
    fences.push_back(history.BeginFence());
  }
  auto writer = co_await fs->OpenForWrite(file->path, options);
  if (!writer) co_return;
  ++takeovers_;
  const uint64_t generation = (*writer)->status().generation();
  for (size_t place = 0; place < kPlaces.size(); ++place) file->places[place].EndFence(fences[place], generation);
  for (uint64_t n = rng_.Range(1, 3); n > 0 && !stopping() && !Full(*file); --n) {
    const size_t place = rng_.Below(kPlaces.size());
    const uint64_t value = ++last_value_;
    Buffer bytes = Buffer::Allocate(2 * sizeof(uint64_t));
    StoreFixed<uint64_t>(bytes.data(), value);
    StoreFixed<uint64_t>(bytes.data() + sizeof(uint64_t), value * 3);
    const size_t write = file->places[place].BeginWrite(value, generation);
    auto written = co_await (*writer)->WriteAt(kPlaces[place], bytes);
    if (written) {
      auto synced = co_await (*writer)->Sync();
      written = std::move(synced);
    }
    if (!written) co_return;
    ++writes_;
    file->places[place].EndWrite(write);
    if (rng_.Chance(0.3)) co_await env->Sleep(std::chrono::milliseconds(rng_.Range(0, 20'000)));
  }
  if (rng_.Chance(0.2)) co_return;  // walks away
  (void)co_await (*writer)->Close();
}

void SharedBytes::Judge(const File& file) {
  for (size_t place = 0; place < kPlaces.size(); ++place) {
    const auto& history = file.places[place].history();
    const LinearizableResult result = file.places[place].Check();
    if (result.verdict == Linearizable::kUnknown) ++undecided_;
    if (result.verdict != Linearizable::kNo) continue;
    std::string calls;
    for (size_t i = 0; i < history.size(); ++i) {
      const Call& call = history.calls()[i];
      calls += fmt::format("\n  {}..{} {}{}", call.begin, call.end == Call::kNever ? "" : std::to_string(call.end),
                           ToText(history.ops()[i]), call.certain ? "" : " (nobody knows)");
    }
    in_.world->Note(nullptr, LogLevel::kInfo, fmt::format("{} at {}:{}", file.path, kPlaces[place], calls));
    in_.world->Fail("bytes-linearizable", fmt::format("{} at {}: no order of {} reads and writes explains what was read",
                                                      file.path, kPlaces[place], history.size()));
  }
}

Task<> SharedBytes::Verify(Env*, FileSystem* fs) {
  for (File& file : files_) {
    if (!file.made) continue;
    for (size_t place = 0; place < kPlaces.size(); ++place) {
      co_await Read(fs, &file, place);
      co_await Read(fs, &file, place);
    }
    Judge(file);
  }
}

}  // namespace

std::unique_ptr<Workload> MakeSharedBytes(const Surroundings& s) { return std::make_unique<SharedBytes>(s); }

}  // namespace picket::sim
