// The part of the blocking client that is about many names at once, what directories limit and say, what names bear,
// and snapshots.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "client/blocking/client_loop.h"
#include "client/blocking/convert.h"
#include "client/blocking/error_map.h"
#include "client/blocking/text_checks.h"
#include "picket/client.h"
#include "proto/volumes.pb.h"

namespace picket::client {

class NameCalls : public Client {
 public:
  explicit NameCalls(std::shared_ptr<ClientLoop> loop) : loop_(std::move(loop)) {}
  ClientLoop& client_loop() const { return *loop_; }

  Result<ListPage> List(std::string_view path, std::string_view start_after, uint32_t limit) final;
  Result<> ForEachEntry(std::string_view path, const std::function<void(FileStatus&&)>& visit) final;
  std::vector<Result<FileStatus>> StatMany(const std::vector<std::string>& paths) final;
  std::vector<Result<FileStatus>> MkdirMany(const std::vector<std::string>& paths, bool parents,
                                            std::optional<uint32_t> mode) final;
  std::vector<WrittenFile> WriteFiles(const std::vector<NewFile>& files) final;
  std::vector<Result<std::string>> ReadRanges(const std::vector<FileRange>& ranges) final;
  std::vector<Result<FileContent>> ReadFiles(const std::vector<std::string>& paths, uint64_t max_bytes_each) final;
  std::vector<Result<std::optional<FileStatus>>> ReflinkFiles(const std::vector<Reflink>& copies) final;
  Result<FileStatus> SetReplication(std::string_view path, uint32_t replication, const Conditions& conditions) final;
  Result<FileStatus> SetDefaults(std::string_view path, const DirectoryDefaults& defaults) final;
  Result<std::vector<Quota>> Quotas(std::string_view path) final;
  Result<Quota> SetQuota(std::string_view path, const QuotaChange& change) final;
  Result<std::vector<Snapshot>> Snapshots(std::string_view path) final;
  Result<Snapshot> TakeSnapshot(std::string_view path, std::string_view name) final;
  Result<> RemoveSnapshot(std::string_view path, std::string_view name) final;
  Result<> RenameSnapshot(std::string_view path, std::string_view name, std::string_view new_name) final;
  Result<> MarkSnapshottable(std::string_view path, bool marked) final;
  Result<SnapshotDiffPage> SnapshotDiff(std::string_view path, std::string_view from, std::string_view to,
                                        std::string_view cursor) final;
  Result<std::vector<Xattr>> Xattrs(std::string_view path, std::string_view name) final;
  Result<> SetXattr(std::string_view path, const Xattr& xattr) final;
  Result<> RemoveXattr(std::string_view path, std::string_view name) final;
  Result<std::vector<AclEntry>> GetAcl(std::string_view path) final;
  Result<FileStatus> ChangeAcl(std::string_view path, AclChange change, const std::vector<AclEntry>& entries,
                               const Conditions& conditions) final;
  Result<NewFileGroup> NewFileGroupRule(std::optional<NewFileGroup> rule) final;
  Result<ClockStatus> SafeClock(ClockAction action) final;
  Result<WatchPage> Watch(std::string_view path, const WatchOptions& options) final;
  Result<FileStatus> MakeNode(std::string_view path, const SpecialFile& special, const NodeOptions& options) final;
  Result<FileStatus> Link(std::string_view existing, std::string_view path, bool overwrite) final;
  Result<CodingInfo> GetCoding(std::string_view path) final;
  Result<CodingInfo> SetCoding(std::string_view path, const std::optional<CodingPolicy>& policy) final;
  Result<DirectoryPolicy> GetPolicy(std::string_view path) final;
  Result<CodingInfo> SetPolicy(std::string_view path, const DirectoryDefaults& defaults,
                               const std::optional<CodingPolicy>& coding) final;
  Result<Volume> CreateVolume(std::string_view name, const VolumeOptions& options) final;
  Result<Volume> GetVolume(std::string_view name) final;
  Result<VolumePage> ListVolumes(std::string_view cursor) final;
  Result<Volume> ResizeVolume(std::string_view name, uint64_t size) final;
  Result<std::optional<Volume>> RemoveVolume(std::string_view name) final;
  Result<Volume> CloneVolume(std::string_view source, std::string_view name, const VolumeCloneOptions& options) final;
  Result<Volume> GrantVolume(std::string_view name, std::string_view host, std::string_view id) final;
  Result<> RevokeVolume(std::string_view name, std::string_view id) final;
  Result<Guard> SetGuard(std::string_view directory, std::string_view lock, bool force) final;
  Result<Guard> ClearGuard(std::string_view directory) final;
  Result<std::optional<Guard>> GetGuard(std::string_view path) final;
  Result<GuardPage> ListGuards(std::string_view path, uint64_t cursor) final;
  Result<LockMarkPage> ListLockMarks(std::string_view path, std::string_view cursor) final;
  Result<std::optional<LockMark>> ResetLockMark(std::string_view lock, std::optional<uint64_t> token) final;
  Result<> ResumeLocks() final;
  Result<SnapshotRestore> RestoreSnapshot(std::string_view source, std::string_view target, bool overwrite) final;
  Result<std::vector<MirrorEnd>> ListMirrors(std::string_view path) final;
  Result<> ReportMirror(MirrorEvent event, const MirrorEnd& end, uint32_t round_ms) final;
  Result<std::string> GetObjectState(std::string_view path) final;
  Result<> SetObjectState(std::string_view path, const std::string& state) final;

 protected:
  template <class T, class Make>
  picket::Result<T> Run(Make make) {
    return loop_->Run<picket::Result<T>>(std::move(make));
  }
  // A path that is not UTF-8 is refused here: no message can carry it.
  template <class T, class Make>
  picket::Result<T> Run(std::string_view path, Make make) {
    PICKET_TRY(CheckText("path", path));
    return Run<T>(std::move(make));
  }
  // Either Run, with the library's errors.
  template <class T, class... Arguments>
  Result<T> Call(Arguments&&... arguments) {
    return Published(Run<T>(std::forward<Arguments>(arguments)...));
  }
  template <class Make>
  Result<FileStatus> StatusFrom(std::string_view path, Make make) {
    auto status = Run<proto::FileStatus>(path, std::move(make));
    if (!status) return PublicFailure(status.error());
    return Public(*status, std::string(path));
  }

  const std::shared_ptr<ClientLoop> loop_;

 private:
  Result<std::vector<Quota>> CallQuota(std::string_view path, std::optional<QuotaChange> change);
  Result<proto::VolumeResponse> CallVolume(proto::VolumeRequest::Action action, std::string_view name,
                                           proto::VolumeRequest request = {});
  Result<proto::GuardResponse> CallGuard(proto::GuardRequest::Action action, std::string_view path,
                                         proto::GuardRequest request = {});
  Result<std::vector<Xattr>> CallXattr(std::string_view path, proto::XattrRequest request);
};

}  // namespace picket::client
