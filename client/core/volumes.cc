#include "client/core/volumes.h"

#include <fmt/format.h>

#include <utility>

#include "client/core/snapshot_restore.h"
#include "common/base/clone_source.h"
#include "common/base/shell_word.h"
#include "common/base/volume_paths.h"
#include "common/obs/log.h"
#include "proto/snapshot.pb.h"

namespace picket::volumes {
namespace {

constexpr Nanos kPauseAfterOutage = 200ms;
constexpr uint32_t kCloneLeaseMs = 10'000;

proto::VolumeRequest RequestOn(proto::VolumeRequest::Action action, const std::string& name) {
  proto::VolumeRequest request;
  request.set_action(action);
  request.set_name(name);
  return request;
}

Task<Status> ChangeSnapshot(FileSystem* files, proto::SnapshotRequest::Action action, CloneSpec spec) {
  proto::SnapshotRequest request;
  request.set_action(action);
  request.set_path(VolumeDataPath(spec.source));
  request.set_name(spec.snapshot);
  PICKET_CO_TRY(co_await files->Change<proto::SnapshotResponse>(proto::SNAPSHOT, std::move(request)));
  co_return Status();
}

// The name is the same for a repetition, which thus completes what a killed clone has begun.
std::string SnapshotForClone(const std::string& name) { return "for-clone-" + name; }

Task<> RemoveSnapshotOfClone(FileSystem* files, CloneSpec spec) {
  const Status removed = co_await ChangeSnapshot(files, proto::SnapshotRequest::REMOVE, spec);
  if (removed || removed.error().code == Code::kNotFound) co_return;
  PICKET_LOG(files->env(), kWarning, "the snapshot {} stays: {}", ShellWord(spec.snapshot), removed.error().ToString());
}

Task<Result<proto::VolumeResponse>> Fill(FileSystem* files, CloneSpec spec, std::string id) {
  proto::AttachRequest claim;
  claim.mutable_limits()->set_soft_ms(kCloneLeaseMs);
  claim.mutable_volume()->set_name(spec.name);
  claim.mutable_volume()->set_id(std::move(id));
  claim.mutable_volume()->set_clones(true);
  Mono asked;
  // An earlier clone that was killed holds the volume until its lease ends.
  PICKET_CO_ASSIGN(attached, co_await Attach(files, std::move(claim), kCloneLeaseMs * 2ms, &asked));
  // Before FINISH_CLONE, so that no complete clone lacks it.
  const bool of_present = spec.snapshot == SnapshotForClone(spec.name);
  std::string source = CloneSourceText(spec.source, of_present ? "" : spec.snapshot);
  PICKET_CO_TRY(co_await files->SetXattr(VolumePath(spec.name), std::string(kCloneSourceAttribute), std::move(source),
                                         /*must_exist=*/std::nullopt, proto::Conditions()));
  CallContext call = files->call();
  call.attachment = attached.attachment();
  call.volume = attached.volume();
  FileSystem inside = files->As(std::move(call));
  PICKET_CO_ASSIGN(restored,
                   co_await snapshots::Restore(&inside, VolumeDataPath(spec.source) + "/.snapshot/" + spec.snapshot,
                                               VolumeDataPath(spec.name), /*overwrite=*/true));
  if (!restored.failures.empty()) co_return Fail(restored.failures.front().second);
  proto::VolumeRequest finish = RequestOn(proto::VolumeRequest::FINISH_CLONE, spec.name);
  finish.set_attachment(attached.attachment());
  co_return co_await Call(files, std::move(finish));
}

Task<Result<proto::VolumeResponse>> CloneSnapshot(FileSystem* files, CloneSpec spec, proto::VolumeInfo source) {
  proto::VolumeRequest create = RequestOn(proto::VolumeRequest::CREATE, spec.name);
  create.set_size(spec.size != 0 ? spec.size : source.size());
  create.set_shared(spec.shared.value_or(source.shared()));
  create.set_replication(source.replication());
  create.set_source_volume(spec.source);
  create.set_source_snapshot(spec.snapshot);
  PICKET_CO_TRY(co_await Call(files, std::move(create)));
  const std::string id = "clone-" + ToString(files->id());
  auto filled = co_await Fill(files, spec, id);
  if (filled) co_return filled;
  // The attachment may read nothing but that snapshot, so it is refused instead of being told that it is gone.
  const auto snapshot = co_await files->Stat(VolumeDataPath(spec.source) + "/.snapshot/" + spec.snapshot);
  if (!snapshot && snapshot.error().code == Code::kNotFound) {
    const std::string cause = fmt::format("the snapshot {} was deleted during the clone", ShellWord(spec.snapshot));
    filled = Fail(Error(Code::kNotFound, cause).WithNextStep("clone another snapshot"));
  }
  // Another clone of that name may be under way, or may have finished.
  proto::VolumeRequest revoke = RequestOn(proto::VolumeRequest::REVOKE, spec.name);
  revoke.set_id(id);
  const auto left = co_await Call(files, std::move(revoke));
  if (left && left->volumes_size() == 1 && left->volumes(0).state() == proto::VolumeInfo::CLONING) {
    proto::VolumeRequest removal = RequestOn(proto::VolumeRequest::REMOVE, spec.name);
    removal.set_source_volume(spec.source);
    std::ignore = co_await Call(files, std::move(removal));
  }
  co_return filled;
}

}  // namespace

Task<Result<proto::VolumeResponse>> Call(FileSystem* files, proto::VolumeRequest request) {
  const bool reads = request.action() == proto::VolumeRequest::LIST || request.action() == proto::VolumeRequest::GET;
  co_return co_await files->ChangeIf<proto::VolumeResponse>(!reads, proto::VOLUME, request);
}

Task<Result<proto::AttachResponse>> Attach(FileSystem* files, proto::AttachRequest request, Nanos wait, Mono* asked) {
  Env& env = files->env();
  const Mono end = env.Now() + wait;
  for (std::optional<Code> told;;) {
    *asked = env.Now();
    request.mutable_volume()->set_will_wait(*asked < end);
    auto attached = co_await files->Change<proto::AttachResponse>(proto::ATTACH, request);
    if (attached || env.Now() >= end) co_return attached;
    const Error& error = attached.error();
    const bool held = error.detail == ErrorDetail::kVolumeHeld;
    if (!held && !IsRetryable(error.code)) co_return attached;
    if (std::exchange(told, error.code) != error.code) PICKET_LOG(env, kWarning, "waiting: {}", error.message);
    if (!held) co_await env.Sleep(kPauseAfterOutage);
  }
}

Task<Result<proto::VolumeResponse>> Remove(FileSystem* files, std::string name) {
  const auto found = co_await Call(files, RequestOn(proto::VolumeRequest::GET, name));
  auto removed = co_await Call(files, RequestOn(proto::VolumeRequest::REMOVE, name));
  if (!found || found->volumes().empty() || found->volumes(0).state() != proto::VolumeInfo::CLONING) co_return removed;
  const proto::VolumeInfo& clone = found->volumes(0);
  if (!removed && removed.error().detail == ErrorDetail::kVolumeHeld) {
    for (const proto::VolumeInfo::Mount& filler : clone.mounts()) {
      proto::VolumeRequest revoke = RequestOn(proto::VolumeRequest::REVOKE, name);
      revoke.set_id(filler.id());
      PICKET_CO_TRY(co_await Call(files, std::move(revoke)));
    }
    removed = co_await Call(files, RequestOn(proto::VolumeRequest::REMOVE, name));
  }
  if (removed && clone.source_snapshot() == SnapshotForClone(name)) {
    co_await RemoveSnapshotOfClone(files, {.source = clone.source_volume(), .snapshot = clone.source_snapshot()});
  }
  co_return removed;
}

Task<Result<proto::VolumeResponse>> Clone(FileSystem* files, CloneSpec spec) {
  PICKET_CO_ASSIGN(source, co_await Call(files, RequestOn(proto::VolumeRequest::GET, spec.source)));
  if (source.volumes().empty()) co_return Fail(Code::kCorrupt, "the master has described no volume");
  if (!spec.snapshot.empty()) co_return co_await CloneSnapshot(files, std::move(spec), source.volumes(0));
  if (source.volumes(0).state() != proto::VolumeInfo::READY) {
    co_return Fail(
        Error(Code::kConflict, fmt::format("the volume {} was removed, or is not complete", ShellWord(spec.source)))
            .WithNextStep("name one of its snapshots"));
  }
  spec.snapshot = SnapshotForClone(spec.name);
  const auto target = co_await Call(files, RequestOn(proto::VolumeRequest::GET, spec.name));
  if (!target && target.error().code != Code::kNotFound) co_return target;
  if (!target) std::ignore = co_await ChangeSnapshot(files, proto::SnapshotRequest::REMOVE, spec);
  const Status taken = co_await ChangeSnapshot(files, proto::SnapshotRequest::CREATE, spec);
  if (!taken && (!target || taken.error().code != Code::kAlreadyExists)) co_return Fail(taken.error());
  auto cloned = co_await CloneSnapshot(files, spec, source.volumes(0));
  if (!cloned && cloned.error().detail == ErrorDetail::kVolumeHeld) co_return cloned;
  co_await RemoveSnapshotOfClone(files, std::move(spec));
  co_return cloned;
}

}  // namespace picket::volumes
