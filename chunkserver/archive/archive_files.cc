#include "chunkserver/archive/archive_files.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/identity/data_dir.h"

namespace picket::cs {
namespace {

std::string ArchiveDirOf(const Disk& disk) { return disk.dir + "/archive"; }
std::string ArchivePath(const Disk& disk, const ArchiveName& name) {
  return ArchiveDirOf(disk) + "/" + name.ToString();
}
std::string DirectoryPath(const Disk& disk) { return ArchiveDirOf(disk) + "/servers"; }

bool TakesArchive(const Disk& disk) { return !disk.gone && !disk.read_only && disk.fault.empty(); }

std::unexpected<Error> NotInArchive(const ArchiveName& name) {
  return Fail(Code::kNotFound, "the metadata archive has no file " + name.ToString());
}

}  // namespace

Task<ArchiveFiles::Listing> ArchiveFiles::List() {
  Listing files;
  for (const DiskPtr& disk : std::vector(store_.disks())) {
    if (disk->gone) continue;
    const auto names = co_await env_.fs().List(ArchiveDirOf(*disk));
    if (!names) continue;
    for (const std::string& text : *names) {
      if (const auto name = ArchiveName::Parse(text)) files[*name] = disk;
    }
  }
  co_return files;
}

Task<> ArchiveFiles::Describe(google::protobuf::RepeatedPtrField<proto::ArchiveFile>* out) {
  const Listing files = co_await List();
  for (const auto& [name, disk] : files) {
    const auto file = co_await env_.fs().Open(ArchivePath(*disk, name), OpenMode::kReadOnly);
    if (!file) continue;
    const auto size = co_await (*file)->Size();
    if (!size) continue;
    proto::ArchiveFile* described = out->Add();
    described->set_name(name.ToString());
    described->set_size(*size);
  }
}

Task<Status> ArchiveFiles::MakeDirectory(DiskPtr disk) {
  if (co_await env_.fs().Exists(ArchiveDirOf(*disk))) co_return Status();
  if (!co_await env_.fs().Exists(disk->dir + "/" + kIdentityFile)) {
    co_return Fail(Code::kIoError, disk->dir + " was unmounted or wiped");
  }
  PICKET_CO_TRY(co_await env_.fs().MakeDir(ArchiveDirOf(*disk)));
  co_return co_await env_.fs().SyncDir(disk->dir);
}

Task<Result<DiskPtr>> ArchiveFiles::DiskForNewFile(Listing files) {
  const auto fits = [this](const Disk& disk) { return TakesArchive(disk) && !store_.LacksEncryption(disk); };
  if (!files.empty() && fits(*files.rbegin()->second)) co_return files.rbegin()->second;
  DiskPtr best;
  for (const DiskPtr& disk : store_.disks()) {
    if (fits(*disk) && (!best || disk->space.free_bytes > best->space.free_bytes)) best = disk;
  }
  if (!best) co_return Fail(Code::kIoError, "no disk of this server can be written, or is encrypted as required");
  PICKET_CO_TRY(co_await MakeDirectory(best));
  co_return best;
}

Task<Status> ArchiveFiles::Append(ArchiveName name, uint64_t offset, Buffer data) {
  Listing files = co_await List();
  const auto found = files.find(name);
  const bool is_new = found == files.end();
  if (is_new && offset != 0) co_return NotInArchive(name);
  Result<DiskPtr> chosen = is_new ? DiskPtr() : found->second;
  if (is_new) chosen = co_await DiskForNewFile(files);
  if (!chosen) co_return Fail(chosen.error());
  const DiskPtr disk = *chosen;
  if (store_.LacksEncryption(*disk)) co_return Fail(Code::kNoSpace, disk->dir + ": " + kLacksEncryption);
  ArchiveRoom::Write write{disk->dir, ArchivePath(*disk, name), name.kind == ArchiveName::Kind::kLog, data.size(), ""};
  for (const auto& [other, its_disk] : files) {
    if (other.kind == ArchiveName::Kind::kLog) write.newest_log = ArchivePath(*its_disk, other);
  }
  PICKET_CO_TRY(co_await room_.Begin(write));
  const Status written = co_await Write(name, disk, offset, std::move(data));
  co_await room_.End(std::move(write), written);
  co_return written;
}

Task<Status> ArchiveFiles::Write(ArchiveName name, DiskPtr disk, uint64_t offset, Buffer data) {
  PICKET_CO_ASSIGN(file, co_await env_.fs().Open(ArchivePath(*disk, name), OpenMode::kCreate));
  PICKET_CO_ASSIGN(size, co_await file->Size());
  if (size < offset) {
    co_return Fail(Code::kConflict, fmt::format("{} has {} bytes, not {}", name.ToString(), size, offset));
  }
  PICKET_CO_TRY(co_await file->WriteAt(offset, std::move(data)));
  PICKET_CO_TRY(co_await file->Sync());
  if (offset == 0) PICKET_CO_TRY(co_await env_.fs().SyncDir(ArchiveDirOf(*disk)));
  co_return Status();
}

Task<Status> ArchiveFiles::Complete(ArchiveName partial) {
  const Listing files = co_await List();
  const auto found = files.find(partial);
  if (found == files.end()) co_return NotInArchive(partial);
  ArchiveName base = partial;
  base.kind = ArchiveName::Kind::kBase;
  PICKET_CO_TRY(co_await env_.fs().Rename(ArchivePath(*found->second, partial), ArchivePath(*found->second, base)));
  co_return co_await env_.fs().SyncDir(ArchiveDirOf(*found->second));
}

Task<Result<std::string>> ArchiveFiles::Read(ArchiveName name, uint64_t offset, size_t size) {
  const Listing files = co_await List();
  const auto found = files.find(name);
  if (found == files.end()) co_return NotInArchive(name);
  PICKET_CO_ASSIGN(file, co_await env_.fs().Open(ArchivePath(*found->second, name), OpenMode::kReadOnly));
  const Buffer buffer = Buffer::Allocate(size);
  PICKET_CO_ASSIGN(read, co_await file->ReadAt(offset, buffer));
  co_return std::string(buffer.view().substr(0, read));
}

Task<Status> ArchiveFiles::Remove(ArchiveName name, DiskPtr disk) {
  co_return co_await env_.fs().Unlink(ArchivePath(*disk, name));
}

Task<proto::ArchiveDirectory> ArchiveFiles::LoadDirectory() {
  proto::ArchiveDirectory newest;
  for (const DiskPtr& disk : std::vector(store_.disks())) {
    if (disk->gone) continue;
    const auto bytes = co_await ReadFile(&env_.fs(), DirectoryPath(*disk));
    if (!bytes || bytes->size() < sizeof(uint32_t)) continue;
    const std::string message = bytes->substr(sizeof(uint32_t));
    proto::ArchiveDirectory stored;
    if (LoadFixed<uint32_t>(bytes->data()) != Crc32c(message) || !stored.ParseFromString(message)) continue;
    if (std::pair(stored.timeline(), stored.revision()) >= std::pair(newest.timeline(), newest.revision())) {
      newest = std::move(stored);
    }
  }
  co_return newest;
}

Task<Status> ArchiveFiles::SaveDirectory(proto::ArchiveDirectory directory) {
  const std::string message = directory.SerializeAsString();
  std::string bytes;
  PutFixed(&bytes, Crc32c(message));
  bytes += message;
  Status outcome = Fail(Code::kIoError, "no disk of this server can be written");
  for (const DiskPtr& disk : std::vector(store_.disks())) {
    if (!TakesArchive(*disk)) continue;
    Status saved = co_await MakeDirectory(disk);
    if (saved) saved = co_await WriteFileAtomic(&env_.fs(), DirectoryPath(*disk), bytes);
    if (!outcome) outcome = std::move(saved);
  }
  co_return outcome;
}

}  // namespace picket::cs
