// What an application's subclass of Client, Reader or Writer gets for the calls that it does not override.
#include <algorithm>

#include "client/blocking/error_map.h"
#include "client/core/read/piece_stream.h"
#include "picket/client.h"

namespace picket::client {
namespace {

std::unexpected<Error> NotOverridden(const std::string& lack) {
  return PublicFailure(picket::Error(Code::kUnsupported, "this subclass of Client " + lack));
}

}  // namespace

Result<> Writer::SyncAndPublishLength() {
  return PublicFailure(picket::Error(Code::kUnsupported, "this subclass of Writer does not publish its length"));
}

Result<> Writer::Overwrite(const std::vector<FilePatch>&) {
  return PublicFailure(picket::Error(Code::kUnsupported, "this subclass of Writer does not overwrite"));
}

Result<Replacement> Writer::CloseReplacing(const ReplaceRules&) {
  return PublicFailure(picket::Error(Code::kUnsupported, "this subclass of Writer takes no rules for its close"));
}

Result<size_t> Reader::ReadPiecesAt(uint64_t offset, size_t size, const std::function<void(std::string_view)>& take) {
  std::string piece(std::min<size_t>(size, PieceStream::kPieceSize), '\0');
  size_t done = 0;
  while (done < size) {
    auto count = ReadAt(offset + done, piece.data(), std::min(piece.size(), size - done));
    if (!count) return count;
    if (*count == 0) break;
    take({piece.data(), *count});
    done += *count;
  }
  return done;
}

std::vector<WrittenFile> Client::WriteFiles(const std::vector<NewFile>& files) {
  std::vector<WrittenFile> results(files.size());
  for (size_t i = 0; i < files.size(); ++i) {
    results[i].status = WriteFile(files[i].path, files[i].bytes, files[i].options, &results[i].warnings);
  }
  return results;
}

std::vector<Result<FileContent>> Client::ReadFiles(const std::vector<std::string>& paths, uint64_t max_bytes_each) {
  const auto read = [&](const std::string& path) -> Result<FileContent> {
    auto status = Stat(path);
    if (!status) return std::unexpected(status.error());
    auto bytes = ReadFile(path, max_bytes_each);
    if (!bytes) return std::unexpected(bytes.error());
    return FileContent{true, std::move(*bytes), std::move(*status)};
  };
  std::vector<Result<FileContent>> results;
  results.reserve(paths.size());
  for (const std::string& path : paths) results.push_back(read(path));
  return results;
}

std::vector<Result<std::optional<FileStatus>>> Client::ReflinkFiles(const std::vector<Reflink>& copies) {
  return std::vector<Result<std::optional<FileStatus>>>(copies.size());
}

std::vector<Result<std::string>> Client::ReadRanges(const std::vector<FileRange>& ranges) {
  std::vector<Result<std::string>> results(ranges.size(), NotOverridden("does not read ranges"));
  return results;
}

Result<> Client::Access(std::string_view, uint32_t) { return NotOverridden("does not check access"); }

Result<ClockStatus> Client::SafeClock(ClockAction) { return NotOverridden("has no safe clock"); }

Result<> Client::RenameSnapshot(std::string_view, std::string_view, std::string_view) {
  return NotOverridden("does not rename snapshots");
}

Result<> Client::MarkSnapshottable(std::string_view, bool) { return NotOverridden("does not mark directories"); }

Result<SnapshotDiffPage> Client::SnapshotDiff(std::string_view, std::string_view, std::string_view, std::string_view) {
  return NotOverridden("does not compare snapshots");
}

Result<std::unique_ptr<Client>> Client::UnderLock(std::string_view) {
  return NotOverridden("does not fence changes by a lock");
}

Result<std::vector<GatewayInfo>> Client::Gateways() { return NotOverridden("does not list gateways"); }

Result<FileStatus> Client::MakeNode(std::string_view, const SpecialFile&, const NodeOptions&) {
  return NotOverridden("does not create special files");
}

Result<FileStatus> Client::Link(std::string_view, std::string_view, bool) {
  return NotOverridden("does not create hard links");
}

Result<CodingInfo> Client::GetCoding(std::string_view) { return NotOverridden("has no erasure coding"); }

Result<CodingInfo> Client::SetCoding(std::string_view, const std::optional<CodingPolicy>&) {
  return NotOverridden("has no erasure coding");
}

Result<DirectoryPolicy> Client::GetPolicy(std::string_view) { return NotOverridden("has no directory policies"); }

Result<CodingInfo> Client::SetPolicy(std::string_view, const DirectoryDefaults&, const std::optional<CodingPolicy>&) {
  return NotOverridden("has no directory policies");
}

Result<std::vector<MirrorEnd>> Client::ListMirrors(std::string_view) { return NotOverridden("has no mirrors"); }

Result<> Client::ReportMirror(MirrorEvent, const MirrorEnd&, uint32_t) { return NotOverridden("has no mirrors"); }

Result<std::string> Client::GetObjectState(std::string_view) { return NotOverridden("has no objects"); }

Result<> Client::SetObjectState(std::string_view, const std::string&) { return NotOverridden("has no objects"); }

Result<Volume> Client::CreateVolume(std::string_view, const VolumeOptions&) { return NotOverridden("has no volumes"); }

Result<Volume> Client::GetVolume(std::string_view) { return NotOverridden("has no volumes"); }

Result<VolumePage> Client::ListVolumes(std::string_view) { return NotOverridden("has no volumes"); }

Result<Volume> Client::ResizeVolume(std::string_view, uint64_t) { return NotOverridden("has no volumes"); }

Result<std::optional<Volume>> Client::RemoveVolume(std::string_view) { return NotOverridden("has no volumes"); }

Result<Volume> Client::CloneVolume(std::string_view, std::string_view, const VolumeCloneOptions&) {
  return NotOverridden("has no volumes");
}

Result<Volume> Client::GrantVolume(std::string_view, std::string_view, std::string_view) {
  return NotOverridden("has no volumes");
}

Result<> Client::RevokeVolume(std::string_view, std::string_view) { return NotOverridden("has no volumes"); }

Result<Guard> Client::SetGuard(std::string_view, std::string_view, bool) { return NotOverridden("has no guards"); }

Result<Guard> Client::ClearGuard(std::string_view) { return NotOverridden("has no guards"); }

Result<std::optional<Guard>> Client::GetGuard(std::string_view) { return NotOverridden("has no guards"); }

Result<GuardPage> Client::ListGuards(std::string_view, uint64_t) { return NotOverridden("has no guards"); }

Result<LockMarkPage> Client::ListLockMarks(std::string_view, std::string_view) {
  return NotOverridden("has no guards");
}

Result<SnapshotRestore> Client::RestoreSnapshot(std::string_view, std::string_view, bool) {
  return NotOverridden("does not restore from snapshots");
}

Result<> Client::ResumeLocks() { return NotOverridden("has no guards"); }

Result<std::optional<LockMark>> Client::ResetLockMark(std::string_view, std::optional<uint64_t>) {
  return NotOverridden("has no guards");
}

}  // namespace picket::client
