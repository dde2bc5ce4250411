#include "client/java/jni/operations.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "client/gateway/hadoop/acls.h"
#include "client/gateway/hadoop/checksums.h"
#include "client/gateway/hadoop/operations.h"
#include "client/gateway/hadoop/snapshots.h"
#include "client/java/jni/statuses.h"
#include "proto/gateways.pb.h"

namespace picket::java {
namespace {

using gateway::Actor;

template <class T>
Task<Status> PutResult(Task<Result<T>> operation, [[maybe_unused]] Encoder& reply) {
  const auto result = co_await std::move(operation);
  if (!result) co_return Fail(result.error());
  if constexpr (!std::is_void_v<T>) reply.Put(*result);
  co_return Status();
}

// For a function whose parameters and result go on the wire as they are.
template <class T, class... Parameters>
Operation OperationOf(Task<Result<T>> (*function)(Actor&, Parameters...)) {
  return [function](Actor& actor, [[maybe_unused]] Decoder& arguments, Encoder& reply) {
    // Braces, unlike the parentheses of a call, evaluate from left to right.
    std::tuple<Actor&, Parameters...> taken{actor, arguments.Take<Parameters>()...};
    return PutResult(std::apply(function, std::move(taken)), reply);
  };
}

Task<Status> TruncateOwn(Actor& actor, uint64_t length) { return gateway::Truncate(actor, length, actor.fs.id()); }

Task<Result<bool>> IsFileClosed(Actor& actor) {
  proto::FileStatus status;
  PICKET_CO_TRY(co_await gateway::StatFile(actor, &status));
  co_return !status.open();
}

Task<Status> GetServerDefaults(Actor& actor, Decoder& /*arguments*/, Encoder& reply) {
  const auto cluster = co_await actor.fs.Gateways(/*defaults_only=*/true);
  if (!cluster) co_return Fail(cluster.error());
  reply.Put(actor.user(), cluster->default_chunk_size(), gateway::kCrcUnit, gateway::kWritePacketBytes,
            cluster->default_replication(), gateway::kFileBufferBytes, gateway::kHotPolicyId);
  co_return Status();
}

Task<Status> GetCapacity(Actor& actor, Decoder& /*arguments*/, Encoder& reply) {
  const auto report = co_await actor.fs.ReportServers();
  if (!report) co_return Fail(report.error());
  const gateway::Capacity capacity = gateway::CapacityOf(*report);
  reply.Put(capacity.total, capacity.used, capacity.remaining);
  co_return Status();
}

Task<Status> GetUsage(Actor& actor, Decoder& arguments, Encoder& reply) {
  gateway::Usage usage;
  PICKET_CO_TRY(co_await gateway::GetUsage(actor, /*itemised=*/arguments.Take<bool>(), &usage));
  for (const proto::SummaryResponse* sum : {&std::as_const(usage.summary), &usage.summary.in_snapshots()}) {
    reply.Put(sum->bytes(), sum->files(), sum->directories(), sum->bytes_with_replicas());
  }
  reply.Put(usage.coding_policy, usage.name_quota, usage.space_quota);
  co_return Status();
}

Task<Status> GetAclStatus(Actor& actor, Decoder& /*arguments*/, Encoder& reply) {
  const auto found = co_await gateway::GetAclStatus(actor);
  if (!found) co_return Fail(found.error());
  PutStatus(found->status(), reply);
  reply.Put(found->acl().entries_size());
  for (const proto::AclEntry& entry : found->acl().entries()) {
    reply.Put(static_cast<int>(entry.type()), entry.name(), entry.rights(), entry.is_default());
  }
  co_return Status();
}

template <proto::AclRequest::Action kAction>
Task<Status> ChangeAcl(Actor& actor, Decoder& arguments, Encoder& /*reply*/) {
  proto::Acl acl;
  for (size_t left = arguments.TakeCount(); left > 0; --left) {
    proto::AclEntry* entry = acl.add_entries();
    entry->set_type(static_cast<proto::AclEntry::Type>(arguments.Take<int>()));
    entry->set_name(arguments.Take<std::string>());
    entry->set_rights(arguments.Take<uint32_t>());
    entry->set_is_default(arguments.Take<bool>());
  }
  return gateway::ChangeAcl(actor, kAction, std::move(acl));
}

Task<Status> GetXattrs(Actor& actor, Decoder& arguments, Encoder& reply) {
  proto::XattrResponse found;
  PICKET_CO_TRY(co_await gateway::GetXattrs(actor, arguments.Take<std::vector<std::string>>(), &found));
  reply.Put(found.xattrs_size());
  for (const proto::Xattr& xattr : found.xattrs()) reply.Put(xattr.name(), xattr.value());
  co_return Status();
}

Task<Status> GetSnapshotDiff(Actor& actor, Decoder& arguments, Encoder& reply) {
  auto from = arguments.Take<std::string>();
  auto to = arguments.Take<std::string>();
  const auto changes = co_await gateway::WholeSnapshotDiff(actor, std::move(from), std::move(to));
  if (!changes) co_return Fail(changes.error());
  reply.Put(changes->size());
  for (const proto::SnapshotChange& change : *changes) {
    reply.Put(gateway::LabelOf(change), change.path(), change.target());
  }
  co_return Status();
}

// Of the file's first bytes.
Task<Status> GetFileChecksum(Actor& actor, Decoder& arguments, Encoder& reply) {
  const auto wanted = arguments.Take<uint64_t>();
  const auto composite = arguments.Take<bool>();
  const auto opened = co_await actor.fs.Open(actor.path);
  if (!opened) co_return gateway::AsFileRequest(Fail(opened.error()), actor.path);
  const proto::FileStatus& file = (*opened)->status();
  PICKET_CO_TRY(gateway::CheckHasChecksum(file, actor.path));
  const auto read = [&](PieceStream::Range range) {
    return PieceStream(actor.fs.env(), range, file.chunk_size(), {PieceStream::kMaxBytes}, actor.fs.chunks(),
                       FileView(file));
  };
  const uint64_t length = std::min(wanted, file.length());
  const auto checksum = co_await gateway::ComputeFileChecksum(actor.path, length, file.chunk_size(), composite, read);
  if (!checksum) co_return Fail(checksum.error());
  reply.Put(checksum->unit_bytes, checksum->units_per_block, checksum->sum);
  co_return Status();
}

}  // namespace

const Operation* FindOperation(std::string_view name) {
  static const std::map<std::string_view, Operation> operations = {
      {"getFileInfo", GetFileInfo},
      {"getListing", GetListing},
      {"getBlockLocations", GetBlockLocations},
      {"getFileChecksum", GetFileChecksum},
      {"mkdirs", OperationOf(gateway::MakeDirectories)},
      {"createSymlink", OperationOf(gateway::CreateSymlink)},
      {"getLinkTarget", OperationOf(gateway::GetLinkTarget)},
      {"rename", OperationOf(gateway::Rename)},
      {"rename2", OperationOf(gateway::RenameExactly)},
      {"delete", OperationOf(gateway::Delete)},
      {"truncate", OperationOf(TruncateOwn)},
      {"concat", OperationOf(gateway::Concat)},
      {"recoverLease", OperationOf(gateway::RecoverLease)},
      {"isFileClosed", OperationOf(IsFileClosed)},
      {"setPermission", OperationOf(gateway::SetPermission)},
      {"setOwner", OperationOf(gateway::SetOwner)},
      {"setTimes", OperationOf(gateway::SetTimes)},
      {"setReplication", OperationOf(gateway::SetReplication)},
      {"setStoragePolicy", OperationOf(gateway::SetStoragePolicy)},
      {"checkAccess", OperationOf(gateway::CheckAccess)},
      {"getContentSummary", GetUsage},
      {"getQuotaUsage", GetUsage},
      {"setQuota", OperationOf(gateway::SetQuota)},
      {"getAclStatus", GetAclStatus},
      {"setAcl", ChangeAcl<proto::AclRequest::SET>},
      {"modifyAclEntries", ChangeAcl<proto::AclRequest::MODIFY>},
      {"removeAclEntries", ChangeAcl<proto::AclRequest::REMOVE_ENTRIES>},
      {"removeDefaultAcl", ChangeAcl<proto::AclRequest::REMOVE_DEFAULT>},
      {"removeAcl", ChangeAcl<proto::AclRequest::REMOVE_ALL>},
      {"getXAttrs", GetXattrs},
      {"setXAttr", OperationOf(gateway::SetXattr)},
      {"removeXAttr", OperationOf(gateway::RemoveXattr)},
      {"allowSnapshot", OperationOf(gateway::AllowSnapshots<true>)},
      {"disallowSnapshot", OperationOf(gateway::AllowSnapshots<false>)},
      {"createSnapshot", OperationOf(gateway::CreateSnapshot)},
      {"deleteSnapshot", OperationOf(gateway::DeleteSnapshot)},
      {"renameSnapshot", OperationOf(gateway::RenameSnapshot)},
      {"getSnapshotDiffReport", GetSnapshotDiff},
      {"getServerDefaults", GetServerDefaults},
      {"getFsStats", GetCapacity},
  };
  const auto found = operations.find(name);
  return found == operations.end() ? nullptr : &found->second;
}

}  // namespace picket::java
