#include "master/writing/volumes/volume_service.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/shell_word.h"
#include "common/base/volume_paths.h"
#include "common/obs/units.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/guards/volume_check.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/writing/files/coding_policy.h"
#include "master/writing/files/file_limits.h"
#include "master/writing/files/lock_marks.h"

namespace picket {
namespace {

constexpr size_t kVolumesPerStep = 1024;

Status CheckVolumeSize(uint64_t size) {
  if (size >= VolumeService::kMinSize && size <= VolumeService::kMaxSize) return {};
  return Fail(Error(Code::kInvalidArgument, fmt::format("a volume cannot have a size of {} bytes", size))
                  .WithNextStep("choose one from 1 MiB to 1 EiB, such as 10GiB"));
}

Status CheckRoomForVolume(const Namespace& names, const proto::Caller& caller, const Resolved& at) {
  PICKET_TRY(at.blocked ? at.CheckExists() : Status());
  if (at.guard) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("{} has a guard, and guards do not nest", kVolumesPath))
                    .WithNextStep("clear that guard"));
  }
  const size_t own = IsSuperuser(names.superusers(), caller) ? 0 : names.guards().CountOf(caller.user());
  if (names.guards().all().size() >= GuardTable::kMaxGuards || own >= GuardTable::kMaxGuardsOfUser) {
    return Fail(Error(Code::kNoSpace, fmt::format("there are too many volumes and guards: at most {} of one user, and "
                                                  "{} in all",
                                                  GuardTable::kMaxGuardsOfUser, GuardTable::kMaxGuards))
                    .WithNextStep("remove some"));
  }
  const uint64_t new_names = at.path.names().size() - at.depth + 2;
  return QuotaLimits(names).CheckRoom(at.directory.value_or(Entry()).id, {.names = new_names});
}

}  // namespace

void VolumeService::Register(RpcServer* server) {
  server->Handle<proto::VOLUME>([this](auto request, Mono deadline) { return Serve(std::move(request), deadline); });
}

void VolumeService::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the deletion of removed volumes",
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kGuards,
              .interval = 2s,
              .step = std::bind_front(&VolumeService::DeleteRemoved, this)});
}

Task<Result<proto::VolumeResponse>> VolumeService::Serve(Request request, Mono deadline) {
  const Request::Action action = request.action();
  if (!Request::Action_IsValid(action)) {
    co_return Fail(Code::kUnsupported, "this master does not know that action on a volume");
  }
  if (action != Request::LIST) PICKET_CO_TRY(CheckVolumeName(request.name()));
  if (action == Request::GRANT) PICKET_CO_TRY(co_await holders_.Grant(request, deadline));
  if (action == Request::REVOKE) PICKET_CO_TRY(co_await holders_.Revoke(request, deadline));
  if (action == Request::CREATE || action == Request::RESIZE || action == Request::REMOVE ||
      action == Request::FINISH_CLONE) {
    const Result<Response> changed =
        co_await changes_.Run<Request, Response>(request, proto::VOLUME, std::bind_front(&VolumeService::Change, this));
    PICKET_CO_TRY(changed);
  }
  Result<Response> response = action == Request::LIST ? listing_.List(request) : listing_.Get(request);
  // The change has been made, whatever has become of the volume since.
  if (!response && action != Request::LIST && action != Request::GET) response = Response();
  if (response) response->set_revision(names_.store().revision());
  PICKET_CO_TRY(co_await names_.store().ReadBarrier());
  co_return response;
}

Result<proto::VolumeResponse> VolumeService::Change(const Request& request, Batch* batch) {
  if (request.action() == Request::CREATE) {
    PICKET_TRY(Create(request, batch));
    return Response();
  }
  PICKET_ASSIGN(volume, FindVolume(names_, &request.caller(), request.name()));
  if (request.action() == Request::RESIZE) {
    PICKET_TRY(Resize(request, volume, batch));
  } else if (request.action() == Request::REMOVE) {
    PICKET_TRY(Remove(request, std::move(volume), batch));
  } else {
    PICKET_TRY(FinishClone(request, std::move(volume), batch));
  }
  return Response();
}

Result<uint64_t> VolumeService::SourceOf(const Request& request) const {
  if (request.source_volume().empty() && request.source_snapshot().empty()) return 0;
  PICKET_ASSIGN(source, FindVolume(names_, &request.caller(), request.source_volume()));
  const uint64_t as_of = names_.snapshots().Find(source.id, request.source_snapshot());
  if (as_of != kNow && names_.snapshots().all().at(as_of).only().empty()) return as_of;
  return Fail(Error(Code::kNotFound, fmt::format("the volume {} has no snapshot {}", Quoted(source.name),
                                                 Quoted(request.source_snapshot())))
                  .WithNextStep("list them: picket volume snapshot --ls " + ShellWord(source.name)));
}

Status VolumeService::Create(const Request& request, Batch* batch) {
  const proto::Caller& caller = request.caller();
  PICKET_TRY(CheckVolumeSize(request.size()));
  PICKET_TRY(CheckWishes(request.replication(), 0));
  PICKET_ASSIGN(clone_of, SourceOf(request));
  proto::MkdirRequest creation;
  creation.set_path(VolumePath(request.name()));
  creation.set_owner(caller.user());
  creation.set_group(caller.groups().empty() ? "" : caller.groups(0));
  *creation.mutable_caller() = caller;
  auto at = CheckAccess(names_, creation);
  if (!at && at.error().subdetail == ErrorDetail::kDeniedByMode) {
    at.error().next_step = fmt::format(
        "ask a superuser for the right to write in {0}, such as with: picket mkdir -p "
        "{0} && picket chmod 1777 {0}",
        kVolumesPath);
  }
  if (!at) return Fail(at.error());
  if (at->id) {
    const auto present = FindVolume(names_, &caller, request.name());
    if (present && clone_of != 0 && present->state().clone_of() == clone_of && !present->state().removed()) {
      return CheckOwnsVolume(names_, caller, *present, "complete");
    }
    const bool removed = present && present->state().removed();
    return Fail(Error(Code::kAlreadyExists, removed   ? "a removed volume of that name still has snapshots"
                                            : present ? fmt::format("the volume {} exists", Quoted(request.name()))
                                                      : at->path.Quoted() + " exists")
                    .WithNextStep(removed ? "remove them, or choose another name" : "choose another name"));
  }
  PICKET_TRY(CheckRoomForVolume(names_, caller, *at));
  Namespace::Ownership as = Namespace::Ownership::Of(creation, 0755);
  PICKET_TRY(CheckOwnership(as));

  // Nothing can fail from here on.
  const Path path = at->path;
  const auto add = [&](Entry* directory, size_t depth, std::string_view name, Entry entry) {
    names_.Touch(batch, directory, entry.is_directory() ? 1 : 0);
    if (entry.is_directory()) entry.inode.set_subdirectories(0);
    names_.Link(batch, directory->id, name, &entry);
    NoteEvent(batch, EventOf(EventKind::kCreate, entry), path.Prefix(depth).Child(std::string(name)));
    return entry;
  };
  Entry all = std::move(at->directory).value_or(Entry());
  if (at->depth == 0) all = add(&all, 0, path.names().front(), names_.NewInodeIn(batch, all, kDirectoryInode, as));
  as.mode = 0700;
  Entry top = add(&all, 1, request.name(), names_.NewInodeIn(batch, all, kDirectoryInode, as));
  as.mode = 0600;
  Entry lock = names_.NewInodeIn(batch, top, kFileInode, as);
  lock.inode.set_replication(defaults_.replication);
  lock.inode.set_chunk_size(defaults_.chunk_size);
  lock = add(&top, 2, kVolumeLockName, std::move(lock));
  // As in /tmp, a service under any UID can make its own directory there.
  Entry data = names_.NewInode(batch, kDirectoryInode, {.owner = "0", .group = "0", .mode = 01777});
  data.inode.set_volume(data.id.value);
  data.inode.set_replication(request.replication());
  data.inode.mutable_coding();  // none: a write to a coded chunk would wait for its decoding
  data = add(&top, 2, kVolumeDataName, std::move(data));
  IndexCodingPolicies(batch);
  names_.quotas().SetSize(batch, data, request.size());

  record::Guard row;
  for (const Entry* entry : {&all, &top, &data}) row.add_directory_chain(entry->id.value);
  for (const Entry* entry : {&all, &top, &lock}) row.add_lock_chain(entry->id.value);
  row.set_set_by(caller.user());
  row.set_set_at_ns(env_.WallNanos());
  row.mutable_volume()->set_shared(request.shared());
  row.mutable_volume()->set_clone_of(clone_of);
  names_.guards().Put(batch, row);
  LockMarks(names_).NoteNewLock(batch, lock.id);
  return {};
}

Status VolumeService::Resize(const Request& request, const FoundVolume& volume, Batch* batch) {
  PICKET_TRY(CheckOwnsVolume(names_, request.caller(), volume, "resize"));
  PICKET_TRY(volume.CheckReady());
  PICKET_TRY(CheckVolumeSize(request.size()));
  PICKET_ASSIGN(data, names_.Get(volume.id));
  const record::Quota& quota = names_.quotas().all().at(volume.id);
  const uint64_t used = quota.size() + attachments_.UnsealedOf(volume.id, quota);
  if (request.size() < used && request.size() < quota.max_size()) {
    return Fail(Error(Code::kInvalidArgument,
                      fmt::format("the volume {} stores {}, which does not fit in {}", Quoted(volume.name),
                                  FormatSizeRounded(used), FormatSizeRounded(request.size())))
                    .WithNextStep("delete files there first"));
  }
  names_.quotas().SetSize(batch, data, request.size());
  return {};
}

Status VolumeService::FinishClone(const Request& request, FoundVolume volume, Batch* batch) {
  PICKET_TRY(CheckMayHoldVolume(names_, request.caller(), volume));
  PICKET_TRY(attachments_.Check(request.attachment()));
  const auto* const filler = attachments_.Find(request.attachment());
  if (filler == nullptr || filler->row.volume() != volume.id.value || volume.state().clone_of() == 0) {
    return Fail(Code::kInvalidArgument,
                fmt::format("that attachment does not fill the volume {}", Quoted(volume.name)));
  }
  const uint64_t stored = names_.quotas().all().at(volume.id).size();
  if (const uint64_t size = names_.quotas().all().at(volume.id).max_size(); stored > size) {
    return Fail(Error(Code::kQuotaExceeded, fmt::format("the snapshot has {}, which does not fit in {}",
                                                        FormatSizeRounded(stored), FormatSizeRounded(size)))
                    .WithDetail(ErrorDetail::kVolumeFull)
                    .WithNextStep("clone it with a greater --size"));
  }
  attachments_.End(batch, request.attachment(), std::string(AttachmentTable::kUnmounted));
  volume.row.mutable_volume()->clear_clone_of();
  names_.guards().Put(batch, volume.row);
  return {};
}

Status VolumeService::Remove(const Request& request, FoundVolume volume, Batch* batch) {
  PICKET_TRY(CheckOwnsVolume(names_, request.caller(), volume, "remove"));
  if (!request.source_volume().empty() && volume.state().clone_of() == 0) {
    return Fail(Code::kConflict, fmt::format("the volume {} is no incomplete clone", Quoted(volume.name)));
  }
  PICKET_TRY(holders_.CheckFree(volume));
  PICKET_ASSIGN(deleted, Delete(volume, batch));
  if (deleted) return {};
  volume.row.mutable_volume()->set_removed(true);
  names_.guards().Put(batch, volume.row);
  return {};
}

Result<bool> VolumeService::Delete(FoundVolume volume, Batch* batch) {
  PICKET_ASSIGN(path, Path::Parse(VolumePath(volume.name)));
  if (const Status free = names_.CheckNoSnapshots(path, volume.top); !free) {
    return free.error().code == Code::kConflict ? Result<bool>(false) : Fail(free.error());
  }
  // Somebody may have put the lock file of another guard beside it.
  if (names_.guards().PinsOf(volume.top.id) > 2) {
    return Fail(Error(Code::kPermissionDenied, path.Quoted() + " also holds another guard, or its lock file")
                    .WithDetail(ErrorDetail::kPinnedByGuard)
                    .WithNextStep("see 'picket guard ls', and clear that guard first"));
  }
  PICKET_ASSIGN(all, names_.ParentOf(volume.top));
  const Path lock = path.Child(std::string(kVolumeLockName));
  PICKET_TRY(LockMarks(names_).Remove(batch, lock));  // a new volume of that name is another lock
  names_.guards().Remove(batch, volume.id);
  names_.Touch(batch, &all, -1);
  NoteEvent(batch, EventOf(EventKind::kDelete, volume.top), path);
  purge_.AddUnreadable(batch, std::move(volume.top), "its volume was removed");
  return true;
}

StepResult VolumeService::DeleteRemoved(const TaskContext& task) {
  const std::set<InodeId>& volumes = names_.guards().volumes();
  for (size_t examined = 0; examined < kVolumesPerStep; ++examined) {
    const auto next = volumes.upper_bound(examined_);
    examined_ = next == volumes.end() ? InodeId() : *next;
    if (!examined_) co_return NextStep::Idle();
    if (!names_.guards().VolumeOf(examined_)->removed() || names_.snapshots().HasAny(examined_)) continue;
    PICKET_CO_ASSIGN(volume, FindVolume(names_, nullptr, NameOfVolume(names_, examined_)));
    Batch batch;
    if (Delete(std::move(volume), &batch).value_or(false)) PICKET_CO_TRY(co_await task.duty().Commit(std::move(batch)));
    break;
  }
  co_return NextStep::More();
}

}  // namespace picket
