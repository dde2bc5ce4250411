#include "tests/sim/world/fs.h"

#include <algorithm>
#include <cstring>

#include "tests/sim/world/leveldb_env.h"
#include "tests/sim/world/node.h"

namespace picket::sim {
namespace {

// An operation takes effect somewhere within its time, so operations that overlap can change places.
struct Around {
  Nanos before;
  Nanos after;
  Around(Node& node, Nanos total) {
    before = Nanos(static_cast<int64_t>(node.world().scheduler_rng().Below(static_cast<uint64_t>(total.count()) + 1)));
    after = total - before;
  }
};

// What the kernel tells of itself: no disk is asked, and no time passes.
class KernelFile final : public File {
 public:
  explicit KernelFile(std::string text) : text_(std::move(text)) {}
  Task<Result<size_t>> ReadAt(uint64_t offset, Buffer into) override {
    const std::string_view rest = std::string_view(text_).substr(std::min<uint64_t>(offset, text_.size()));
    const size_t n = std::min(rest.size(), into.size());
    std::memcpy(into.data(), rest.data(), n);
    co_return n;
  }
  Task<Status> WriteAt(uint64_t, Buffer) override { co_return ReadOnly(); }
  Task<Status> Sync() override { co_return Status(); }
  Task<Status> Truncate(uint64_t) override { co_return ReadOnly(); }
  Task<Status> Reserve(uint64_t) override { co_return ReadOnly(); }
  Task<Result<uint64_t>> Size() override { co_return uint64_t{0}; }
  void StartWriteback(uint64_t, uint64_t) override {}

 private:
  static std::unexpected<Error> ReadOnly() { return Fail(Code::kIoError, "the kernel's own files are not written to"); }
  const std::string text_;
};

}  // namespace

// ---- SimFile -------------------------------------------------------------------------------------

Task<Result<size_t>> SimFile::ReadAt(uint64_t offset, Buffer into) {
  const InodePtr inode = inode_;
  const Around time(node_, node_.disk().QueueAccess(into.size()));
  co_await node_.Sleep(time.before);
  auto n = node_.disk().Read(*inode, offset, into.span());
  co_await node_.Sleep(time.after);
  co_return n;
}

Task<Status> SimFile::WriteAt(uint64_t offset, Buffer data) {
  if (!writable_) co_return Fail(Code::kIoError, "write: the file is open for reading only");
  const InodePtr inode = inode_;
  const Around time(node_, node_.disk().QueueAccess(data.size()));
  co_await node_.Sleep(time.before);
  auto status = node_.disk().Write(*inode, offset, data.span());
  co_await node_.Sleep(time.after);
  co_return status;
}

Task<Status> SimFile::Sync() {
  const InodePtr inode = inode_;
  const Around time(node_, node_.disk().QueueSync());
  co_await node_.Sleep(time.before);
  auto status = node_.disk().SyncInode(*inode, /*with_names=*/false);
  co_await node_.Sleep(time.after);
  co_return status;
}

Task<Status> SimFile::Truncate(uint64_t size) {
  if (!writable_) co_return Fail(Code::kIoError, "truncate: the file is open for reading only");
  const InodePtr inode = inode_;
  co_await node_.Sleep(node_.disk().AccessTime(0));
  co_return node_.disk().Truncate(*inode, size);
}

Task<Status> SimFile::Reserve(uint64_t size) {
  const InodePtr inode = inode_;
  co_await node_.Sleep(node_.disk().AccessTime(0));
  co_return node_.disk().Reserve(*inode, size);
}

Task<Status> SimFile::PunchHole(uint64_t offset, uint64_t size) {
  if (!writable_) co_return Fail(Code::kIoError, "fallocate: the file is open for reading only");
  if (size == 0 || offset % Inode::kPage != 0 || size % Inode::kPage != 0) co_return co_await File::PunchHole(offset, size);
  const InodePtr inode = inode_;
  co_await node_.Sleep(node_.disk().AccessTime(0));
  co_return node_.disk().PunchHole(*inode, offset, size);
}

Task<Status> SimFile::AllocateRange(uint64_t offset, uint64_t size) {
  const InodePtr inode = inode_;
  co_await node_.Sleep(node_.disk().AccessTime(0));
  co_return node_.disk().AllocateRange(*inode, offset, size);
}

Task<Result<uint64_t>> SimFile::Size() {
  const InodePtr inode = inode_;
  co_await node_.Sleep(node_.disk().AccessTime(0));
  co_return inode->size();
}

void SimFile::StartWriteback(uint64_t offset, uint64_t size) { node_.disk().StartWriteback(*inode_, offset, size); }

bool SimFile::IsCached(uint64_t /*offset*/, size_t /*size*/) { return node_.disk().IsCached(); }

CacheRead SimFile::ReadCached(uint64_t offset, std::span<std::byte> into) {
  return node_.disk().Read(*inode_, offset, into).value_or(0) == into.size() ? CacheRead::kDone : CacheRead::kFailed;
}

Task<> SimFile::Touch() {
  ++inode_->touches;
  co_return;
}

class SimFile::Passed final : public SimFile {
 public:
  explicit Passed(const SimFile& of) : SimFile(of.node_, of.inode_, of.writable_) {
    // As if the replica were always reopened just after the reader has looked.
    if (node_.Buggify("change_stamp_is_late")) late_stamp_ = inode_->touches;
  }
  CacheRead ReadCached(uint64_t offset, std::span<std::byte> into) override {
    if (node_.disk().MissesCache()) return CacheRead::kMiss;
    if (node_.alive()) return SimFile::ReadCached(offset, into);
    return node_.powered() && inode_->Read(offset, into) == into.size() ? CacheRead::kDone : CacheRead::kFailed;
  }
  uint64_t ChangeStamp() override { return late_stamp_.value_or(inode_->touches); }

 private:
  std::optional<uint64_t> late_stamp_;
};

std::shared_ptr<File> SimFile::Pass() const { return std::make_shared<Passed>(*this); }

// ---- SimFs ---------------------------------------------------------------------------------------

SimFs::SimFs(Node& node) : node_(node), leveldb_(std::make_unique<SimLevelDbEnv>(node)) {}
SimFs::~SimFs() = default;

Task<Result<std::unique_ptr<File>>> SimFs::Open(std::string path, OpenMode mode) {
  if (path == "/proc/sys/kernel/random/boot_id") co_return std::make_unique<KernelFile>(node_.boot_id() + "\n");
  co_await node_.Sleep(node_.disk().AccessTime(0));
  auto inode = node_.disk().Open(path, mode);
  if (!inode) co_return Fail(inode.error());
  std::unique_ptr<File> file = std::make_unique<SimFile>(node_, *inode, mode != OpenMode::kReadOnly);
  co_return file;
}

Task<Status> SimFs::Rename(std::string from, std::string to) {
  const Around time(node_, node_.disk().AccessTime(0));
  co_await node_.Sleep(time.before);
  auto status = node_.disk().Rename(from, to);
  co_await node_.Sleep(time.after);
  co_return status;
}

Task<Status> SimFs::Unlink(std::string path) {
  co_await node_.Sleep(node_.disk().AccessTime(0));
  co_return node_.disk().Unlink(path);
}

Task<Status> SimFs::MakeDir(std::string path) {
  co_await node_.Sleep(node_.disk().AccessTime(0));
  co_return node_.disk().MakeDir(path);
}

Task<Status> SimFs::RemoveDir(std::string path) {
  co_await node_.Sleep(node_.disk().AccessTime(0));
  co_return node_.disk().RemoveDir(path);
}

Task<Status> SimFs::SyncDir(std::string dir) {
  const Around time(node_, node_.disk().QueueSync());
  co_await node_.Sleep(time.before);
  auto status = node_.disk().SyncDir(dir);
  co_await node_.Sleep(time.after);
  co_return status;
}

Task<Result<std::vector<std::string>>> SimFs::List(std::string dir) {
  co_await node_.Sleep(node_.disk().AccessTime(0));
  co_return node_.disk().List(dir);
}

Task<bool> SimFs::Exists(std::string path) {
  co_await node_.Sleep(node_.disk().AccessTime(0));
  co_return node_.disk().Exists(path);
}

Task<Result<SpaceInfo>> SimFs::Space(std::string dir) {
  co_await node_.Sleep(node_.disk().AccessTime(0));
  if (!node_.disk().Exists(dir)) co_return Fail(Code::kNotFound, "statfs " + dir + ": no such directory");
  co_return node_.disk().Space();
}

// The times of calls are not kept. On a device with a queue, no call takes longer than a sync, unless it hangs.
Nanos SimFs::OldestCall(const std::string&) const {
  const SimDisk& disk = node_.disk();
  return disk.device && !disk.faults.hung ? disk.device->sync_time : Nanos::max();
}

Task<Result<VolumeInfo>> SimFs::InspectVolume(std::string dir) {
  auto space = co_await Space(std::move(dir));
  if (!space) co_return Fail(space.error());
  co_return VolumeInfo{.space = *space, .free_inodes = node_.disk().faults.free_inodes};
}

Task<Result<StorageInfo>> SimFs::InspectStorage(std::string path) {
  StorageInfo found{.encryption = Encryption::kNone};
  for (const auto& [prefix, storage] : node_.disk().storage) {
    if (path.starts_with(prefix)) found = storage;
  }
  co_return found;
}

class SimFs::Locked final : public FileLock {
 public:
  Locked(std::shared_ptr<std::set<std::string>> locks, std::string path)
      : locks_(std::move(locks)), path_(std::move(path)) {}
  ~Locked() override { locks_->erase(path_); }

 private:
  std::shared_ptr<std::set<std::string>> locks_;
  std::string path_;
};

Result<std::unique_ptr<FileLock>> SimFs::Lock(std::string path) {
  auto inode = node_.disk().Open(path, OpenMode::kCreate);
  if (!inode) return Fail(inode.error());
  if (!locks_->insert(path).second) return Fail(Code::kUnavailable, "lock " + path + ": held by another process");
  return std::unique_ptr<FileLock>(new Locked(locks_, std::move(path)));
}

class SimVolume final : public Volume {
 public:
  explicit SimVolume(Node& node) : node_(node) {}
  Task<Status> Sync() override {
    const Around time(node_, node_.disk().QueueSync());
    co_await node_.Sleep(time.before);
    auto status = node_.disk().SyncAll();
    co_await node_.Sleep(time.after);
    co_return status;
  }

 private:
  Node& node_;
};

Task<Result<std::unique_ptr<Volume>>> SimFs::OpenVolume(std::string dir) {
  co_await node_.Sleep(node_.disk().AccessTime(0));
  if (!node_.disk().Exists(dir)) co_return Fail(Code::kNotFound, "open " + dir + ": no such directory");
  std::unique_ptr<Volume> volume = std::make_unique<SimVolume>(node_);
  co_return volume;
}

leveldb::Env* SimFs::leveldb_env() { return leveldb_.get(); }

Nanos SimFs::OffloadDelay() { return Nanos(static_cast<int64_t>(node_.world().scheduler_rng().Below(50'000))); }
Nanos SimFs::RunOffloaded(Fn fn) { return leveldb_->RunOffloaded(std::move(fn)); }
void SimFs::OnCrash() { leveldb_->Drain(); }

Result<Buffer> SimFs::ReadSlice(Node& node, const FileSlice& slice) {
  auto* file = dynamic_cast<SimFile*>(slice.file.get());
  PICKET_CHECK(file != nullptr);
  Buffer bytes = Buffer::Allocate(slice.size);
  auto n = node.disk().Read(file->inode(), slice.offset, bytes.span());
  if (!n) return Fail(n.error());
  if (*n != slice.size) return Fail(Code::kIoError, "the file is shorter than the slice to send");
  return bytes;
}

}  // namespace picket::sim
