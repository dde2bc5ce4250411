#include "master/writing/service/link_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "master/chunks/servers/cluster_space.h"
#include "master/chunks/servers/server_table.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/metadata/namespace/special_files.h"
#include "master/writing/files/directory_defaults.h"
#include "master/writing/files/file_limits.h"

namespace picket {
namespace {

Status CheckNewName(const Resolved& at, bool overwrite) {
  PICKET_TRY(CheckOutsideTrash(at.path));
  if (!at.target) return {};
  if (!overwrite) return Fail(Code::kAlreadyExists, fmt::format("{} exists", at.path.Quoted()));
  if (at.target->is_directory()) return Fail(Code::kIsDirectory, fmt::format("{} is a directory", at.path.Quoted()));
  return {};
}

Status CheckLinkable(const Resolved& at) {
  PICKET_TRY(at.CheckExists());
  PICKET_TRY(CheckOutsideTrash(at.path));
  if (at.target->is_directory()) {
    return Fail(
        Error(Code::kPermissionDenied, fmt::format("{} is a directory, which has only one name", at.path.Quoted()))
            .WithDetail(ErrorDetail::kNotOwner)
            .WithNextStep("make a symbolic link to it"));
  }
  if (!Namespace::IsLinked(at.target->inode))
    return Fail(Code::kNotFound, fmt::format("{} was deleted", at.path.Quoted()));
  return {};
}

// Lowers the space of the cluster to what a quota allows.
void ApplyQuota(const record::Quota& quota, QuotaUse use, proto::StatFileSystemResponse* space) {
  const auto left = [](uint64_t limit, uint64_t used) { return limit - std::min(limit, used); };
  if (quota.has_max_bytes()) {
    space->set_total_bytes(std::min(space->total_bytes(), quota.max_bytes()));
    space->set_free_bytes(std::min(space->free_bytes(), left(quota.max_bytes(), use.bytes)));
  }
  if (!quota.has_max_names()) return;
  if (!space->has_max_names() || left(quota.max_names(), use.names) < left(space->max_names(), space->used_names())) {
    space->set_max_names(quota.max_names());
    space->set_used_names(use.names);
  }
}

}  // namespace

void LinkService::Register(RpcServer* server) {
  changes_.Register<proto::MAKE_NODE, &LinkService::MakeNode>(server, this);
  changes_.Register<proto::LINK, &LinkService::Link>(server, this);
  changes_.Register<proto::RELEASE_KEPT, &LinkService::ReleaseKept>(server, this);
  server->Handle<proto::STAT_FILE_SYSTEM>([this](auto request, Mono) { return StatFileSystem(std::move(request)); });
}

Result<proto::NewNameResponse> LinkService::MakeNode(const proto::MakeNodeRequest& request, Batch* batch) {
  PICKET_ASSIGN(at, CheckAccess(names_, request));
  if (request.has_special()) PICKET_TRY(CheckSpecialFile(request.special()));
  OpenFiles::CreateSpec spec;
  spec.overwrite = request.overwrite();
  spec.parents = request.parents();
  spec.as = {request.owner(), request.group(), request.mode(), request.umasked_bits()};
  spec.default_replication = defaults_.replication;
  spec.default_chunk_size = defaults_.chunk_size;
  PICKET_TRY(CheckOwnership(spec.as));
  PICKET_TRY(CheckNewName(at, request.overwrite()));
  if (at.blocked || !request.parents()) PICKET_TRY(at.CheckParent());
  PICKET_ASSIGN(site, files_.Survey(spec, &at));
  PICKET_TRY(files_.MakeParents(batch, spec, &at));

  Entry file = files_.NewFile(batch, *at.directory, spec);
  file.inode.set_replication(site.layout.replication);
  file.inode.set_chunk_size(site.layout.chunk_size);
  if (request.mtime_ns() != 0) file.inode.set_mtime_ns(request.mtime_ns());
  if (request.has_special()) {
    *file.inode.mutable_special() = request.special();
    file.inode.mutable_special()->DiscardUnknownFields();
  }
  if (request.special().kind() == proto::SpecialFile::SYMLINK) {  // as on Linux
    file.inode.set_mode(0777);
    file.inode.clear_acl();
  }
  const uint32_t flags = at.target ? kEventOverwrite : 0;
  files_.SwapIn(batch, &*at.directory, at.path.name(), std::move(at.target), &file);
  NoteEvent(batch, EventOf(EventKind::kCreate, file, flags), at.path);
  NoteEvent(batch, EventOf(EventKind::kClose, file), at.path);
  proto::NewNameResponse response;
  *response.mutable_status() = files_.StatusOf(file);
  PromiseAfterChange(grantor_, request.caller(), *batch, at.directory->id, at.path.name(), &response);
  return response;
}

Result<proto::NewNameResponse> LinkService::Link(const proto::LinkRequest& request, Batch* batch) {
  PICKET_ASSIGN(places, CheckAccess(names_, request));
  auto& [existing, to] = places;
  PICKET_TRY(CheckLinkable(existing));
  PICKET_TRY(CheckNewName(to, request.overwrite()));
  PICKET_TRY(to.CheckParent());
  proto::NewNameResponse response;
  if (to.id == existing.id) {
    *response.mutable_status() = files_.StatusOf(*to.target);
    return response;
  }
  Entry& file = *existing.target;
  if (1 + file.inode.other_names_size() >= kMaxNamesOfFile && !PICKET_MUTANT(link_limit)) {
    return Fail(Error(Code::kInvalidArgument,
                      fmt::format("{} has {} names, which is the limit", existing.path.Quoted(), kMaxNamesOfFile))
                    .WithDetail(ErrorDetail::kTooManyLinks)
                    .WithNextStep("copy it, or make a symbolic link to it"));
  }
  // The new name is not charged, but it may take over from the first.
  PICKET_TRY(QuotaLimits(names_).CheckMove(file, to.directory->id, to.target_or_null(), 0));

  const uint32_t flags = to.target ? kEventOverwrite : 0;
  if (to.target) purge_.Add(batch, std::move(*to.target), "it was replaced by a hard link");
  names_.Touch(batch, &*to.directory);
  names_.AddName(batch, to.directory->id, to.path.name(), &file);
  *response.mutable_status() = files_.StatusOf(file);
  NoteEvent(batch, EventOf(EventKind::kCreate, file, flags), to.path);
  if (!response.status().open()) NoteEvent(batch, EventOf(EventKind::kClose, file), to.path);
  PromiseAfterChange(grantor_, request.caller(), *batch, to.directory->id, to.path.name(), &response);
  return response;
}

Result<proto::ReleaseResponse> LinkService::ReleaseKept(const proto::ReleaseKeptRequest& request, Batch* batch) {
  if (request.caller().attachment() == 0) return Fail(Code::kInvalidArgument, "only an attachment has kept files");
  if (std::cmp_greater(request.inodes_size(), KeptFiles::kMaxPerBatch)) {
    return Fail(Code::kInvalidArgument, fmt::format("{} files in one request; the limit is {}", request.inodes_size(),
                                                    KeptFiles::kMaxPerBatch));
  }
  const std::span files(request.inodes().data(), static_cast<size_t>(request.inodes_size()));
  PICKET_TRY(kept_.Release(batch, request.caller().attachment(), files));
  return proto::ReleaseResponse();
}

Task<Result<proto::StatFileSystemResponse>> LinkService::StatFileSystem(proto::StatFileSystemRequest request) const {
  auto space = SpaceAt(request);
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return space;
}

Result<proto::StatFileSystemResponse> LinkService::SpaceAt(const proto::StatFileSystemRequest& request) const {
  PICKET_ASSIGN(entry, TargetOf(CheckAccess(names_, request)));
  proto::StatFileSystemResponse space;
  space.set_used_names(names_.inode_count());
  if (servers_ != nullptr) {
    const proto::ClusterSpace cluster = MeasureClusterSpace(*servers_);
    space.set_total_bytes(cluster.total_bytes());
    space.set_free_bytes(cluster.free_bytes());
  }
  const Quotas& quotas = names_.quotas();
  PICKET_ASSIGN(covering, quotas.Covering(entry.id));
  for (const InodeId quota : covering) {
    PICKET_ASSIGN(usage, quotas.UsageOf(quota));
    ApplyQuota(quotas.all().at(quota), usage.use, &space);
  }
  // The directories above a snapshot cannot be read as they were.
  PICKET_ASSIGN(defaults, entry.as_of == kNow ? PolicyAt(names_, entry) : DirectoryPolicy());
  const uint32_t replication = defaults.replication.value_or(defaults_.replication);
  space.set_total_bytes(space.total_bytes() / replication);
  space.set_free_bytes(space.free_bytes() / replication);
  if (const auto volume = quotas.all().find(InodeId(entry.inode.volume())); volume != quotas.all().end()) {
    const uint64_t size = volume->second.max_size();
    space.set_total_bytes(size);
    PICKET_ASSIGN(above, QuotaLimits(names_).FreeBytes(entry));
    space.set_free_bytes(std::min(size - std::min(size, volume->second.size()), above / replication));
    if (!space.has_max_names()) space.set_used_names(volume->second.names());
  }
  return space;
}

}  // namespace picket
