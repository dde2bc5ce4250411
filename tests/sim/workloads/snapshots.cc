// Each client changes the files of a directory of its own in every way there is, copies them, and takes snapshots of
// it:
//
//   a snapshot     shows for ever what was there when it was taken, whatever becomes of the files
//   the files      are as they were left
//
// As the workload `coding`, the files are larger, and the directory's erasure coding policy changes too.
//
// A file or a snapshot of which a fault left unknown what has become is not looked at again.
#include <fmt/format.h>

#include <deque>

#include "proto/snapshot.pb.h"
#include "tests/sim/checkers/pattern.h"
#include "tests/sim/workloads/coding_steps.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

using Content = std::shared_ptr<const std::string>;

class Snapshots final : public Workload {
 public:
  Snapshots(const Surroundings& s, bool coded)
      : in_(s), coded_(coded), rng_(s.world->Stream(coded ? "coding" : "snapshots")), directories_(s.clients) {}

  Task<> Work(Env* env, FileSystem* fs, size_t client) override;
  Task<> Verify(Env* env, FileSystem* fs) override;
  std::string Summary() const override {
    return fmt::format("snapshots={} changes={} looks={} unknown={}", taken_, changes_, looks_, unknown_);
  }

 private:
  using Files = std::map<std::string, Content>;
  struct Directory {
    std::string path;
    Files files;
    std::map<std::string, Files> snapshots;
    size_t unanswered = 0;  // requests for snapshots: the master may still be at them, and fence who writes here
  };
  using Request = proto::SnapshotRequest;

  static constexpr size_t kFilesMax = 6;       // of a directory
  static constexpr uint64_t kStepsMax = 150;   // of one run: bounds its time
  static constexpr uint64_t kCodedStepsMax = 40;
  static constexpr uint64_t kMiB = 1 << 20;

  std::string Bytes(uint64_t size);
  Task<> Step(FileSystem* fs, Directory* directory);
  Task<> CodingStep(FileSystem* fs, Directory* directory);
  Task<> Make(FileSystem* fs, Directory* directory);
  Task<> Copy(FileSystem* fs, Directory* directory);
  Task<> Change(FileSystem* fs, Directory* directory);
  Task<Status> ChangeTo(FileSystem* fs, std::string path, std::string* content);
  Task<Status> WriteAt(FileSystem* fs, std::string path, uint64_t offset, std::string bytes);
  Task<Status> Append(FileSystem* fs, std::string path, std::string bytes);
  Task<> Take(FileSystem* fs, Directory* directory);
  Task<> Drop(FileSystem* fs, Directory* directory);
  Task<> Look(FileSystem* fs, std::string path, Content content, bool must);
  bool Good(const Status& status, const std::string& what, bool may_be_fenced = false);

  const Surroundings in_;
  const bool coded_;
  Rng rng_;
  std::vector<Directory> directories_;
  uint64_t steps_ = 0;
  uint64_t names_ = 0;
  uint64_t taken_ = 0;
  uint64_t changes_ = 0;
  uint64_t looks_ = 0;
  uint64_t unknown_ = 0;
};

std::string Snapshots::Bytes(uint64_t size) {
  std::string bytes(size, '\0');
  FillPattern(rng_.Next(), 0, std::as_writable_bytes(std::span(bytes)));
  return bytes;
}

bool Snapshots::Good(const Status& status, const std::string& what, bool may_be_fenced) {
  if (status) return true;
  ++unknown_;
  if (may_be_fenced && IsFenced(status.error().code)) return false;
  // A writer whose bytes, not synced yet, went with the power of every member is told so.
  const bool lost = in_.harm->MayLose(3, /*synced=*/status.error().code != Code::kIntegrity);
  if (!FaultsExplain(status.error().code) && !lost) in_.world->Fail("snapshot-error", what + ": " + status.error().ToString());
  return false;
}

Task<> Snapshots::Work(Env* env, FileSystem* fs, size_t client) {
  Directory* directory = &directories_[client];
  directory->path = fmt::format("/{}/c{}", coded_ ? "coded" : "kept", client);
  auto made = co_await fs->Mkdir(directory->path, true, 0755);
  while (!stopping() && made && steps_ < (coded_ ? kCodedStepsMax : kStepsMax)) {
    ++steps_;
    if (coded_) {
      co_await CodingStep(fs, directory);
    } else {
      co_await Step(fs, directory);
    }
    // Long enough for conversions to end, and short enough to interrupt some.
    const int longest_ms = coded_ && rng_.Chance(0.6) ? 8000 : 1500;
    co_await env->Sleep(std::chrono::milliseconds(rng_.Range(0, longest_ms)));
  }
}

Task<> Snapshots::CodingStep(FileSystem* fs, Directory* directory) {
  if (directory->files.empty() || rng_.Chance(0.1)) {
    const Status set = co_await SetSomePolicy(fs, directory->path, &rng_);
    std::ignore = Good(set, "the policy of " + directory->path);
  }
  if (directory->files.empty() || rng_.Chance(0.7)) co_return co_await Step(fs, directory);
  const auto [name, content] =
      *std::next(directory->files.begin(), static_cast<ptrdiff_t>(rng_.Below(directory->files.size())));
  const std::string path = directory->path + "/" + name;
  if (rng_.Chance(0.5)) co_return co_await Look(fs, path, content, false);
  if (!co_await ReadFromAnyHolder(fs, path, content.get(), &rng_)) {
    in_.world->Fail("coded-bytes", path + ": a reader is sent the checksums of other bytes");
  }
}

Task<> Snapshots::Step(FileSystem* fs, Directory* directory) {
  const uint64_t dice = rng_.Below(100);
  if (directory->files.empty() || (dice < 10 && directory->files.size() < kFilesMax)) {
    co_await Make(fs, directory);
  } else if (dice < 25 && directory->files.size() < kFilesMax) {
    co_await Copy(fs, directory);
  } else if (dice < 60) {
    co_await Change(fs, directory);
  } else if (dice < 75 || directory->snapshots.empty()) {
    co_await Take(fs, directory);
  } else if (dice < 80) {
    co_await Drop(fs, directory);
  } else {
    const auto& [name, files] = *std::next(directory->snapshots.begin(), static_cast<ptrdiff_t>(rng_.Below(directory->snapshots.size())));
    if (files.empty()) co_return;
    const auto& [file, content] = *std::next(files.begin(), static_cast<ptrdiff_t>(rng_.Below(files.size())));
    co_await Look(fs, fmt::format("{}/.snapshot/{}/{}", directory->path, name, file), content, false);
  }
}

Task<> Snapshots::Make(FileSystem* fs, Directory* directory) {
  const std::string name = fmt::format("f{}", names_++);
  const std::string path = directory->path + "/" + name;
  uint64_t size = rng_.Chance(0.3) ? in_.chunk_size + rng_.Below(100'000) : 1 + rng_.Below(200'000);
  if (coded_) size = (kMiB * rng_.Range(2, 4)) + (rng_.Chance(0.2) ? 0 : rng_.Below(200'000));
  std::string bytes = Bytes(size);
  CreateFileOptions options;
  options.replication = 3;
  options.chunk_size = coded_ ? 4 * kMiB : in_.chunk_size;
  auto writer = co_await fs->Create(path, options);
  Status done;
  if (writer) {
    done = co_await (*writer)->Write(Buffer::Copy(bytes));
  } else {
    done = Fail(writer.error());
  }
  if (done) {
    auto closed = co_await (*writer)->Close();
    if (!closed) done = Fail(closed.error());
  }
  if (!Good(done, "make " + path, directory->unanswered > 0)) co_return;
  directory->files[name] = std::make_shared<const std::string>(std::move(bytes));
}

Task<> Snapshots::Copy(FileSystem* fs, Directory* directory) {
  const auto [source, content] =
      *std::next(directory->files.begin(), static_cast<ptrdiff_t>(rng_.Below(directory->files.size())));
  const std::string name = fmt::format("f{}", names_++);
  const FileReflink copy{directory->path + "/" + source, directory->path + "/" + name, {}};
  const auto made = co_await fs->Reflink(copy);
  if (Good(made ? Status() : Fail(made.error()), "copy to " + copy.target) && *made) directory->files[name] = content;
}

Task<Status> Snapshots::WriteAt(FileSystem* fs, std::string path, uint64_t offset, std::string bytes) {
  auto writer = co_await fs->OpenForWrite(path, {});
  if (!writer) co_return Fail(writer.error());
  PICKET_CO_TRY(co_await (*writer)->WriteAt(offset, Buffer::Copy(bytes)));
  auto closed = co_await (*writer)->Close();
  co_return closed ? Status() : Fail(closed.error());
}

Task<Status> Snapshots::Append(FileSystem* fs, std::string path, std::string bytes) {
  auto writer = co_await fs->OpenForAppend(path, {});
  if (!writer) co_return Fail(writer.error());
  PICKET_CO_TRY(co_await (*writer)->Write(Buffer::Copy(bytes)));
  auto closed = co_await (*writer)->Close();
  co_return closed ? Status() : Fail(closed.error());
}

Task<Status> Snapshots::ChangeTo(FileSystem* fs, std::string path, std::string* content) {
  const uint64_t size = content->size();
  switch (rng_.Below(3)) {
    case 0: {
      std::string bytes = Bytes(1 + rng_.Below(50'000));
      *content += bytes;
      co_return co_await Append(fs, path, std::move(bytes));
    }
    case 1: {
      const uint64_t length = coded_ && rng_.Chance(0.7) ? size - rng_.Below((size / 8) + 1) : rng_.Below(size + 1);
      content->resize(length);
      auto cut = co_await fs->Truncate(path, length, {});
      co_return cut ? Status() : Fail(cut.error());
    }
    default: {
      const uint64_t offset = rng_.Below(size + 1);
      std::string bytes = Bytes(1 + rng_.Below(50'000));
      if (content->size() < offset + bytes.size()) content->resize(offset + bytes.size());
      content->replace(offset, bytes.size(), bytes);
      co_return co_await WriteAt(fs, path, offset, std::move(bytes));
    }
  }
}

Task<> Snapshots::Change(FileSystem* fs, Directory* directory) {
  // Nobody knows how it is until the answer is there.
  auto file = directory->files.extract(std::next(directory->files.begin(), static_cast<ptrdiff_t>(rng_.Below(directory->files.size()))));
  const std::string path = directory->path + "/" + file.key();
  ++changes_;
  const uint64_t dice = rng_.Below(100);
  if (dice < 15) {
    auto removed = co_await fs->Remove(path, false, rng_.Chance(0.5));
    (void)Good(removed ? Status() : Fail(removed.error()), "remove " + path);
  } else if (dice < 30) {
    const std::string to = fmt::format("f{}", names_++);
    auto renamed = co_await fs->Rename(path, directory->path + "/" + to, false);
    if (Good(renamed, "rename " + path)) directory->files[to] = file.mapped();
  } else {
    std::string content = *file.mapped();
    auto changed = co_await ChangeTo(fs, path, &content);
    if (!Good(changed, "change " + path, directory->unanswered > 0)) co_return;
    file.mapped() = std::make_shared<const std::string>(std::move(content));
    directory->files.insert(std::move(file));
  }
}

Task<> Snapshots::Take(FileSystem* fs, Directory* directory) {
  Request request;
  request.set_action(Request::CREATE);
  request.set_path(directory->path);
  request.set_name(fmt::format("s{}", names_++));
  ++directory->unanswered;
  auto answer = co_await fs->Snapshot(request);
  if (!Good(answer ? Status() : Fail(answer.error()), "snapshot of " + directory->path)) co_return;
  --directory->unanswered;
  directory->snapshots[request.name()] = directory->files;
  ++taken_;
}

Task<> Snapshots::Drop(FileSystem* fs, Directory* directory) {
  const auto dropped = directory->snapshots.extract(directory->snapshots.begin());
  Request request;
  request.set_action(Request::REMOVE);
  request.set_path(directory->path);
  request.set_name(dropped.key());
  auto answer = co_await fs->Snapshot(request);
  (void)Good(answer ? Status() : Fail(answer.error()), "removing snapshot " + dropped.key() + " of " + directory->path);
}

Task<> Snapshots::Look(FileSystem* fs, std::string path, Content content, bool must) {
  const bool excused = !must || in_.harm->MayLose(3, true);
  ++looks_;
  auto reader = co_await fs->Open(path);
  if (!reader) {
    if (!excused || reader.error().code == Code::kNotFound) in_.world->Fail("snapshot-read", path + ": " + reader.error().ToString());
    co_return;
  }
  uint64_t at = 0;
  while (true) {
    auto piece = co_await (*reader)->Read();
    if (!piece) {
      if (!excused) in_.world->Fail("snapshot-read", fmt::format("{} at {}: {}", path, at, piece.error().ToString()));
      co_return;
    }
    if (piece->empty()) break;
    if (content->compare(at, piece->size(), piece->view()) != 0) {
      in_.world->Fail("snapshot-bytes", fmt::format("{}: {} bytes at {} are not those that were there", path, piece->size(), at));
      co_return;
    }
    at += piece->size();
  }
  if (at != content->size()) in_.world->Fail("snapshot-bytes", fmt::format("{}: {} bytes of {}", path, at, content->size()));
}

Task<> Snapshots::Verify(Env*, FileSystem* fs) {
  for (const Directory& directory : directories_) {
    for (const auto& [file, content] : directory.files) co_await Look(fs, directory.path + "/" + file, content, true);
    for (const auto& [name, files] : directory.snapshots) {
      for (const auto& [file, content] : files) {
        co_await Look(fs, fmt::format("{}/.snapshot/{}/{}", directory.path, name, file), content, true);
      }
    }
  }
}

}  // namespace

std::unique_ptr<Workload> MakeCoding(const Surroundings& s) { return std::make_unique<Snapshots>(s, true); }

std::unique_ptr<Workload> MakeSnapshots(const Surroundings& s) {
  std::vector<std::unique_ptr<Workload>> parts;
  parts.push_back(std::make_unique<Snapshots>(s, false));
  parts.push_back(MakeSnapshotWriters(s));
  return MakeTogether(std::move(parts));
}

}  // namespace picket::sim
