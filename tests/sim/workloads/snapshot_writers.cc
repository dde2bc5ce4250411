// Clients stream, overwrite and append records in one directory, while all of them take snapshots of it.
//
//   a snapshot  has every write that was flushed before it was asked for, none begun after its answer, and never
//   changes a writer    is not ended, unless it may have been silent for the soft limit or its bytes may have been lost
#include <fmt/format.h>

#include <deque>

#include "client/core/read/file_reader.h"
#include "client/core/records/record_appender.h"
#include "client/core/records/record_reader.h"
#include "client/core/snapshot_calls.h"
#include "client/core/write/file_writer.h"
#include "client/core/write/random_writer.h"
#include "common/base/coding.h"
#include "common/env/sync.h"
#include "tests/sim/checkers/pattern.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

class SnapshotWriters final : public Workload {
 public:
  explicit SnapshotWriters(const Surroundings& s) : in_(s), rng_(s.world->Stream("snapshot_writers")) {
    files_.push_back({"records", Kind::kRecords, s.chunk_size / 50});
  }

  Task<> Work(Env* env, FileSystem* fs, size_t client) override;
  Task<> Verify(Env* env, FileSystem* fs) override;
  std::string Summary() const override {
    return fmt::format("writers={} closed={} open_in_snapshots={}", sessions_, closed_, views_.size());
  }

 private:
  enum class Kind { kStream, kRandom, kRecords };
  // Writes are numbered from 1. A stream's write is the next `unit` bytes of a pattern. A record begins with its
  // number. A random write stores its number at the start of chunk `number % kSlots`.
  struct File {
    std::string name;
    Kind kind = Kind::kStream;
    uint64_t unit = 0;
    uint64_t issued = 0;
    std::set<uint64_t> flushed = {};
    size_t writers = 0;
  };
  struct Content {
    uint64_t length = 0;
    std::multiset<uint64_t> writes;
    bool operator==(const Content&) const = default;
  };
  struct View {
    std::string directory;
    File file;
    std::optional<Content> seen = {};
  };
  static constexpr const char* kDirectory = "/live";
  static constexpr uint64_t kSlots = 3;
  static constexpr uint64_t kWrites = 10;  // of a session
  static constexpr uint64_t kMaxSessions = 24;
  static constexpr Nanos kSoftLimit = 59s;

  Task<Status> Session(Env* env, FileSystem* fs, File* file);
  template <class Writer>
  Task<Status> WriteAll(Env* env, Result<std::unique_ptr<Writer>> writer, File* file);
  Task<> Write(Env* env, FileSystem* fs);
  Task<> Take(Env* env, FileSystem* fs);
  Task<Result<Content>> Read(FileSystem* fs, std::string path, const File* file);
  Task<> Check(FileSystem* fs, View* view, bool healed);

  const Surroundings in_;
  Rng rng_;
  std::deque<File> files_;
  std::deque<View> views_;
  uint64_t sessions_ = 0, closed_ = 0, snapshots_ = 0;
};

template <class Writer>
Task<Status> SnapshotWriters::WriteAll(Env* env, Result<std::unique_ptr<Writer>> writer, File* file) {
  if (!writer) co_return Fail(writer.error());
  const uint64_t longest_pause_ms = rng_.Chance(0.4) ? 1 : 600;
  for (uint64_t i = 0; i < kWrites && !stopping(); ++i) {
    const uint64_t number = ++file->issued;
    Buffer bytes = PatternBuffer(1, (number - 1) * file->unit, file->unit);
    if (file->kind != Kind::kStream) StoreFixed<uint64_t>(bytes.data(), number);
    if constexpr (std::is_same_v<Writer, FileWriter>) {
      PICKET_CO_TRY(co_await (*writer)->Write(std::move(bytes)));
    } else if constexpr (std::is_same_v<Writer, RandomWriter>) {
      PICKET_CO_TRY(co_await (*writer)->WriteAt(number % kSlots * in_.chunk_size, std::move(bytes)));
    } else {
      PICKET_CO_TRY(co_await (*writer)->Append(std::move(bytes), false));
    }
    PICKET_CO_TRY(co_await (*writer)->Flush());
    file->flushed.insert(number);
    co_await env->Sleep(std::chrono::milliseconds(rng_.Below(longest_pause_ms)));
  }
  PICKET_CO_TRY(co_await (*writer)->Close());
  co_return Status();
}

Task<Status> SnapshotWriters::Session(Env* env, FileSystem* fs, File* file) {
  const std::string path = fmt::format("{}/{}", kDirectory, file->name);
  AppendFileOptions options;
  options.create = true;
  options.made.replication = 3;
  options.made.chunk_size = in_.chunk_size;
  if (file->kind == Kind::kStream) co_return co_await WriteAll(env, co_await fs->OpenForAppend(path, options), file);
  if (file->kind == Kind::kRandom) co_return co_await WriteAll(env, co_await fs->OpenForWrite(path, options), file);
  co_return co_await WriteAll(env, co_await fs->AppendRecords(path, options), file);
}

Task<> SnapshotWriters::Write(Env* env, FileSystem* fs) {
  const std::string name = fmt::format("f{}", sessions_++);
  const auto kind = static_cast<Kind>(rng_.Below(3));
  const uint64_t unit = kind == Kind::kStream && rng_.Chance(0.2) ? in_.chunk_size / 8 : 8 + rng_.Below(9000);
  File* file = kind == Kind::kRecords ? &files_.front() : &files_.emplace_back(File{name, kind, unit});
  const Nanos opened = in_.world->now();
  ++file->writers;
  const Status done = co_await Session(env, fs, file);
  --file->writers;
  if (done) ++closed_;
  if (done || FaultsExplain(done.error().code)) co_return;
  const bool fenced = done.error().code == Code::kStaleGeneration;
  if (fenced && in_.world->now() - opened >= kSoftLimit) co_return;
  if ((fenced || done.error().code == Code::kIntegrity) && in_.harm->MayLose(3, false)) co_return;
  in_.world->Fail("snapshot-ended-writer", done.error().ToString());
}

Task<> SnapshotWriters::Take(Env* env, FileSystem* fs) {
  co_await env->Sleep(std::chrono::milliseconds(rng_.Below(rng_.Chance(0.5) ? 200 : 2500)));
  std::vector<std::pair<const File*, File>> open;
  for (const File& file : files_) {
    if (file.writers > 0) open.emplace_back(&file, file);
  }
  const auto taken = co_await snapshots::Take(*fs, kDirectory, fmt::format("s{}", snapshots_++));
  if (!taken) {
    const Code code = taken.error().code;
    if (!FaultsExplain(code) && !in_.harm->MayLose(3, code != Code::kIntegrity)) {
      in_.world->Fail("snapshot-error", taken.error().ToString());
    }
    co_return;
  }
  for (auto& [now, before] : open) before.issued = now->issued;
  for (auto& [now, before] : open) {
    co_await Check(fs, &views_.emplace_back(View{taken->snapshots(0).content(), std::move(before)}), false);
  }
}

Task<> SnapshotWriters::Work(Env* env, FileSystem* fs, size_t) {
  if (!co_await fs->Mkdir(kDirectory, true, 0755)) co_return;
  while (!stopping() && sessions_ < kMaxSessions) {
    co_await InLanes(env, 2, 2, [&](size_t lane) { return lane == 0 ? Write(env, fs) : Take(env, fs); });
    co_await env->Sleep(std::chrono::milliseconds(rng_.Below(3000)));
  }
}

Task<Result<SnapshotWriters::Content>> SnapshotWriters::Read(FileSystem* fs, std::string path, const File* file) {
  Content content;
  if (file->kind == Kind::kRecords) {
    const auto reader = co_await fs->ReadRecords(path);
    if (!reader) co_return Fail(reader.error());
    for (;;) {
      const auto record = co_await (*reader)->Next();
      if (!record) co_return Fail(record.error());
      if (!*record) co_return content;
      content.writes.insert(LoadFixed<uint64_t>((*record)->bytes.data()));
    }
  }
  if (file->kind == Kind::kStream) {
    const auto bytes = co_await fs->ReadFile(path, UINT64_MAX);
    if (!bytes) co_return Fail(bytes.error());
    if (PatternDiffers(1, 0, bytes->span())) in_.world->Fail("snapshot-bytes", path + " has bytes that nobody wrote");
    content.length = bytes->size();
    for (uint64_t number = content.length / file->unit; number > 0; --number) content.writes.insert(number);
    co_return content;
  }
  const auto reader = co_await fs->Open(path);
  if (!reader) co_return Fail(reader.error());
  for (uint64_t slot = 0; slot < kSlots; ++slot) {
    const auto bytes = co_await (*reader)->ReadAt(slot * in_.chunk_size, sizeof(uint64_t));
    if (!bytes) co_return Fail(bytes.error());
    if (bytes->size() < sizeof(uint64_t)) continue;
    // A write stands for those that it replaced.
    const uint64_t last = std::min(LoadFixed<uint64_t>(bytes->data()), kWrites + 1);
    for (uint64_t number = last; number > 0; number -= std::min(number, kSlots)) content.writes.insert(number);
  }
  co_return content;
}

Task<> SnapshotWriters::Check(FileSystem* fs, View* view, bool healed) {
  const File& file = view->file;
  const std::string path = view->directory + "/" + file.name;
  const auto content = co_await Read(fs, path, &file);
  if (!content) {
    const bool missing = content.error().code == Code::kNotFound;
    if (missing ? !file.flushed.empty() : healed && !in_.harm->MayLose(3, view->seen.has_value())) {
      in_.world->Fail("snapshot-read", path + ": " + content.error().ToString());
    }
    co_return;
  }
  const std::multiset<uint64_t>& writes = content->writes;
  if (view->seen && view->seen != *content) in_.world->Fail("snapshot-bytes", path + " has changed");
  if (!std::ranges::includes(writes, file.flushed) && !in_.harm->MayLose(3, false)) {
    in_.world->Fail("snapshot-bytes", path + " lacks a flushed write");
  }
  if (writes.upper_bound(file.issued) != writes.end() || std::ranges::adjacent_find(writes) != writes.end()) {
    in_.world->Fail("snapshot-bytes", path + " has a later write, or one twice");
  }
  view->seen = *content;
}

Task<> SnapshotWriters::Verify(Env*, FileSystem* fs) {
  for (const File& file : files_) {
    (void)co_await fs->RecoverLease(fmt::format("{}/{}", kDirectory, file.name), true);
    View live{kDirectory, file};
    co_await Check(fs, &live, true);
  }
  for (View& view : views_) co_await Check(fs, &view, true);
}

}  // namespace

std::unique_ptr<Workload> MakeSnapshotWriters(const Surroundings& surroundings) {
  return std::make_unique<SnapshotWriters>(surroundings);
}

}  // namespace picket::sim
