// The calls of a Session that open no stream: the rules of client/hadoop, with their results in public types.
#include <algorithm>
#include <utility>

#include "client/blocking/convert.h"
#include "client/blocking/hadoop/connection.h"
#include "client/blocking/hadoop/statuses.h"
#include "client/hadoop/acls.h"
#include "client/hadoop/checksums.h"
#include "client/hadoop/operations.h"
#include "client/hadoop/snapshots.h"
#include "proto/gateways.pb.h"

namespace picket::client::hadoop {
namespace {

using rules::Actor;

Task<Status> TruncateOwn(Actor& actor, uint64_t length) { return rules::Truncate(actor, length, actor.fs.id()); }

Task<picket::Result<bool>> IsClosed(Actor& actor) {
  proto::FileStatus status;
  PICKET_CO_TRY(co_await rules::StatFile(actor, &status));
  co_return !status.open();
}

Task<picket::Result<ServerDefaults>> DefaultsOf(Actor& actor) {
  PICKET_CO_ASSIGN(cluster, co_await actor.fs.Gateways(/*defaults_only=*/true));
  co_return ServerDefaults{.user = actor.user(),
                           .block_size = cluster.default_chunk_size(),
                           .bytes_per_crc = rules::kCrcUnit,
                           .packet_bytes = rules::kWritePacketBytes,
                           .replication = cluster.default_replication(),
                           .buffer_bytes = rules::kFileBufferBytes,
                           .storage_policy = rules::kHotPolicyId};
}

Task<picket::Result<Capacity>> ClusterCapacity(Actor& actor) {
  PICKET_CO_ASSIGN(report, co_await actor.fs.ReportServers());
  const rules::Capacity capacity = rules::CapacityOf(report);
  co_return Capacity{capacity.total, capacity.used, capacity.remaining};
}

Usage::Counts CountsOf(const proto::SummaryResponse& sum) {
  return {sum.bytes(), sum.files(), sum.directories(), sum.bytes_with_replicas()};
}

template <bool kItemised>
Task<picket::Result<Usage>> UsageOf(Actor& actor) {
  rules::Usage usage;
  PICKET_CO_TRY(co_await rules::GetUsage(actor, kItemised, &usage));
  co_return Usage{CountsOf(usage.summary), CountsOf(usage.summary.in_snapshots()), std::string(usage.coding_policy),
                  usage.name_quota, usage.space_quota};
}

Task<picket::Result<AclStatus>> AclOf(Actor& actor) {
  PICKET_CO_ASSIGN(found, co_await rules::GetAclStatus(actor));
  co_return AclStatus{InfoOf(found.status()), PublicAcl(found.acl())};
}

Task<Status> ApplyAcl(Actor& actor, AclChange change, const std::vector<AclEntry>& entries) {
  proto::Acl acl;
  for (const AclEntry& entry : entries) *acl.add_entries() = WireAclEntry(entry);
  return rules::ChangeAcl(actor, static_cast<proto::AclRequest::Action>(change), std::move(acl));
}

Task<picket::Result<std::vector<Xattr>>> XattrsOf(Actor& actor, std::vector<std::string> names) {
  proto::XattrResponse found;
  PICKET_CO_TRY(co_await rules::GetXattrs(actor, std::move(names), &found));
  std::vector<Xattr> xattrs;
  for (const proto::Xattr& xattr : found.xattrs()) xattrs.push_back({xattr.name(), xattr.value()});
  co_return xattrs;
}

Task<picket::Result<std::vector<DiffEntry>>> DiffOf(Actor& actor, std::string from, std::string to) {
  PICKET_CO_ASSIGN(changes, co_await rules::WholeSnapshotDiff(actor, std::move(from), std::move(to)));
  std::vector<DiffEntry> entries;
  entries.reserve(changes.size());
  for (const proto::SnapshotChange& change : changes) {
    entries.push_back({std::string(rules::LabelOf(change)), change.path(), change.target()});
  }
  co_return entries;
}

Task<picket::Result<Checksum>> ChecksumOf(Actor& actor, uint64_t wanted, bool composite) {
  PICKET_CO_ASSIGN(opened, co_await rules::OpenReader(actor));
  const proto::FileStatus& file = opened->status();
  PICKET_CO_TRY(rules::CheckHasChecksum(file, actor.path));
  const auto read = [&](PieceStream::Range range) {
    return PieceStream(actor.fs.env(), range, file.chunk_size(), {PieceStream::kMaxBytes}, actor.fs.chunks(),
                       FileView(file));
  };
  const uint64_t length = std::min(wanted, file.length());
  PICKET_CO_ASSIGN(checksum,
                   co_await rules::ComputeFileChecksum(actor.path, length, file.chunk_size(), composite, read));
  co_return Checksum{checksum.unit_bytes, checksum.units_per_block, checksum.sum};
}

}  // namespace

Outcome<std::optional<FileInfo>> Session::GetFileInfo(std::string_view path) const {
  return connection_->Call("getFileInfo", path, FindInfo);
}

Outcome<Listing> Session::GetListing(std::string_view path, std::string start_after, bool with_blocks) const {
  return connection_->Call("getListing", path, ListInfos, std::move(start_after), with_blocks);
}

Outcome<std::vector<Block>> Session::GetBlockLocations(std::string_view path, uint64_t offset, uint64_t length) const {
  return connection_->Call("getBlockLocations", path, FindBlocks, offset, length);
}

Outcome<Checksum> Session::GetFileChecksum(std::string_view path, uint64_t length, bool composite) const {
  return connection_->Call("getFileChecksum", path, ChecksumOf, length, composite);
}

Outcome<> Session::MakeDirectories(std::string_view path, uint32_t mode, uint32_t unmasked, bool parents) const {
  return connection_->Call("mkdirs", path, rules::MakeDirectories, mode, unmasked, parents);
}

Outcome<> Session::CreateSymlink(std::string_view path, std::string target, bool parents) const {
  return connection_->Call("createSymlink", path, rules::CreateSymlink, std::move(target), parents);
}

Outcome<std::string> Session::GetLinkTarget(std::string_view path) const {
  return connection_->Call("getLinkTarget", path, rules::GetLinkTarget);
}

Outcome<bool> Session::Rename(std::string_view path, std::string to) const {
  return connection_->Call("rename", path, rules::Rename, std::move(to));
}

Outcome<> Session::RenameExactly(std::string_view path, std::string to, bool overwrite) const {
  return connection_->Call("rename2", path, rules::RenameExactly, std::move(to), overwrite);
}

Outcome<bool> Session::Delete(std::string_view path, bool recursive) const {
  return connection_->Call("delete", path, rules::Delete, recursive);
}

Outcome<> Session::Truncate(std::string_view path, uint64_t length) const {
  return connection_->Call("truncate", path, TruncateOwn, length);
}

Outcome<> Session::Concat(std::string_view path, std::vector<std::string> sources) const {
  return connection_->Call("concat", path, rules::Concat, std::move(sources));
}

Outcome<bool> Session::RecoverLease(std::string_view path) const {
  return connection_->Call("recoverLease", path, rules::RecoverLease);
}

Outcome<bool> Session::IsFileClosed(std::string_view path) const {
  return connection_->Call("isFileClosed", path, IsClosed);
}

Outcome<> Session::SetPermission(std::string_view path, uint64_t mode) const {
  return connection_->Call("setPermission", path, rules::SetPermission, mode);
}

Outcome<> Session::SetOwner(std::string_view path, std::string owner, std::string group) const {
  return connection_->Call("setOwner", path, rules::SetOwner, std::move(owner), std::move(group));
}

Outcome<> Session::SetTimes(std::string_view path, int64_t mtime_ms, int64_t atime_ms) const {
  return connection_->Call("setTimes", path, rules::SetTimes, mtime_ms, atime_ms);
}

Outcome<bool> Session::SetReplication(std::string_view path, uint64_t replication) const {
  return connection_->Call("setReplication", path, rules::SetReplication, replication);
}

Outcome<> Session::SetStoragePolicy(std::string_view path, std::string name) const {
  return connection_->Call("setStoragePolicy", path, rules::SetStoragePolicy, std::move(name));
}

Outcome<> Session::CheckAccess(std::string_view path, uint32_t rights) const {
  return connection_->Call("checkAccess", path, rules::CheckAccess, rights);
}

Outcome<Usage> Session::GetContentSummary(std::string_view path) const {
  return connection_->Call("getContentSummary", path, UsageOf<true>);
}

Outcome<Usage> Session::GetQuotaUsage(std::string_view path) const {
  return connection_->Call("getQuotaUsage", path, UsageOf<false>);
}

Outcome<> Session::SetQuota(std::string_view path, int64_t names, int64_t bytes) const {
  return connection_->Call("setQuota", path, rules::SetQuota, names, bytes);
}

Outcome<AclStatus> Session::GetAclStatus(std::string_view path) const {
  return connection_->Call("getAclStatus", path, AclOf);
}

Outcome<> Session::ChangeAcl(std::string_view path, AclChange change, std::vector<AclEntry> entries) const {
  return connection_->Call("changeAcl", path, ApplyAcl, change, std::move(entries));
}

Outcome<std::vector<Xattr>> Session::GetXattrs(std::string_view path, std::vector<std::string> names) const {
  return connection_->Call("getXAttrs", path, XattrsOf, std::move(names));
}

Outcome<> Session::SetXattr(std::string_view path, std::string name, std::string value, bool may_create,
                            bool may_replace) const {
  return connection_->Call("setXAttr", path, rules::SetXattr, std::move(name), std::move(value), may_create,
                           may_replace);
}

Outcome<> Session::RemoveXattr(std::string_view path, std::string name) const {
  return connection_->Call("removeXAttr", path, rules::RemoveXattr, std::move(name));
}

Outcome<> Session::AllowSnapshot(std::string_view path) const {
  return connection_->Call("allowSnapshot", path, rules::AllowSnapshots<true>);
}

Outcome<> Session::DisallowSnapshot(std::string_view path) const {
  return connection_->Call("disallowSnapshot", path, rules::AllowSnapshots<false>);
}

Outcome<std::string> Session::CreateSnapshot(std::string_view path, std::string name) const {
  return connection_->Call("createSnapshot", path, rules::CreateSnapshot, std::move(name));
}

Outcome<> Session::DeleteSnapshot(std::string_view path, std::string name) const {
  return connection_->Call("deleteSnapshot", path, rules::DeleteSnapshot, std::move(name));
}

Outcome<> Session::RenameSnapshot(std::string_view path, std::string name, std::string new_name) const {
  return connection_->Call("renameSnapshot", path, rules::RenameSnapshot, std::move(name), std::move(new_name));
}

Outcome<std::vector<DiffEntry>> Session::GetSnapshotDiffReport(std::string_view path, std::string from,
                                                               std::string to) const {
  return connection_->Call("getSnapshotDiffReport", path, DiffOf, std::move(from), std::move(to));
}

Outcome<ServerDefaults> Session::GetServerDefaults(std::string_view path) const {
  return connection_->Call("getServerDefaults", path, DefaultsOf);
}

Outcome<Capacity> Session::GetCapacity(std::string_view path) const {
  return connection_->Call("getFsStats", path, ClusterCapacity);
}

}  // namespace picket::client::hadoop
