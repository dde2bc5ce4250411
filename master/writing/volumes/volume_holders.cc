#include "master/writing/volumes/volume_holders.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/shell_word.h"
#include "common/base/volume_paths.h"
#include "master/writing/files/lock_marks.h"

namespace picket {
namespace {

constexpr uint32_t kVolumeRetryMs = 1;  // the master has waited already

std::string HowToRevoke(const FoundVolume& volume, const std::string& id) {
  return fmt::format("picket volume revoke {} --id {}", ShellWord(volume.name), ShellWord(id));
}

// The grant that keeps the claim out, or null.
const record::Guard::Volume::Grant* GrantAgainst(const FoundVolume& volume, const proto::VolumeClaim& claim) {
  if (claim.granted() || volume.state().grants().empty() || PICKET_MUTANT(grant_outlasts_mount)) return nullptr;
  return volume.state().shared() ? volume.FindGrant(claim.id()) : &volume.state().grants(0);
}

Error GrantedElsewhere(const FoundVolume& volume, const record::Guard::Volume::Grant& grant) {
  return Error(Code::kLeaseConflict,
               fmt::format("the volume {} is granted to the host {}", Quoted(volume.name), Quoted(grant.host())))
      .WithDetail(ErrorDetail::kVolumeHeld)
      .WithNextStep("end that grant first: " + HowToRevoke(volume, grant.id()));
}

Error ChangesHands(std::string_view name, std::string_view why) {
  Error error(Code::kWaitingFor, fmt::format("the last mount of the volume {} {}", Quoted(name), why));
  error.retry_after_ms = kVolumeRetryMs;
  return std::move(error).WithNextStep("try again; 'picket lease ls' shows what a recovery waits for");
}

Error BeingReleased(std::string_view name) {
  return ChangesHands(name, "has ended, and its files are being recovered");
}

Path PathOfLock(const FoundVolume& volume) {
  return Path().Child(std::string(kVolumesPath.substr(1))).Child(volume.name).Child(std::string(kVolumeLockName));
}

// Without TLS no host can be told from another, and none proves a key.
bool Admits(const record::Guard::Volume::Grant& grant, const record::Attachment& row) {
  if (IsFingerprint(grant.host())) return grant.host() == row.fingerprint() || PICKET_MUTANT(grant_key_checked);
  return row.role() == record::Attachment::PLAINTEXT ||
         (row.role() == record::Attachment::HOST && grant.host() == row.principal());
}

Status CheckGrantee(const proto::VolumeRequest& request) {
  PICKET_TRY(CheckGrantText("the name of a host", request.host()));
  const bool lacks_prefix = IsFingerprint(std::string(kFingerprintPrefix) + request.host());
  if (!request.host().contains('/') && !lacks_prefix) return {};
  if (!IsFingerprint(request.host())) {
    return Fail(Error(Code::kInvalidArgument, Quoted(request.host()) + " is neither a host's name nor a fingerprint")
                    .WithNextStep("copy the fingerprint that 'picket whoami' prints with the host's credentials"));
  }
  if (request.caller().verified()) return {};
  return Fail(Error(Code::kInvalidArgument, "a volume can be granted to a key only over TLS")
                  .WithNextStep("grant it to a host's name, or see 'picket admin security enable' and 'picket login'"));
}

Status CheckGranted(const FoundVolume* volume, const proto::VolumeClaim& claim, const record::Attachment& row) {
  const auto* const grant = volume != nullptr ? volume->FindGrant(claim.id()) : nullptr;
  if (grant != nullptr && Admits(*grant, row)) return {};
  if (volume != nullptr && PICKET_MUTANT(grant_checked)) return {};
  const bool secure = row.role() != record::Attachment::PLAINTEXT;
  const bool host = row.role() == record::Attachment::HOST;
  std::string whom = secure ? fmt::format(" to the {} {}", host ? "host" : "user", Quoted(row.principal())) : "";
  if (!row.fingerprint().empty()) whom += " or to " + row.fingerprint();
  return Fail(Error(Code::kPermissionDenied, fmt::format("no volume {} is granted{} with the ID {}",
                                                         Quoted(claim.name()), whom, Quoted(claim.id())))
                  .WithDetail(ErrorDetail::kNotGranted)
                  .WithNextStep(secure && !host ? "mount it with the certificate of the host that has the grant"
                                                : "see 'picket volume ls', and 'picket volume grant'"));
}

}  // namespace

Mono VolumeHolders::EndOfWait(Mono deadline) const {
  return env_.Now() + std::min<Nanos>(kLongestWait, (deadline - env_.Now()) / 2);
}

template <class Response, class Request>
Task<Result<Response>> VolumeHolders::Await(const Request& request, proto::Method method, Mono deadline, bool will_wait,
                                            std::function<Result<Obstacle>(Batch*, Response*)> step) {
  for (const Mono until = EndOfWait(deadline);;) {
    PICKET_CO_ASSIGN(admitted, co_await changes_.Admit<Response>(request, method));
    if (auto& answer = admitted.answer) co_return std::move(*answer);
    Mutation& mutation = admitted.mutation;
    Response response;
    const Result<Obstacle> stepped = mutation.Apply([&](Batch* batch) {
      Result<Obstacle> obstacle = step(batch, &response);
      if (obstacle && !*obstacle) {
        mutation.NoteIfSilent(batch);
        mutation.Remember(batch, &response);
      }
      return obstacle;
    });
    if (!stepped) co_return Fail(co_await mutation.Refuse(stepped.error()));
    const Obstacle& obstacle = *stepped;
    if (!obstacle) co_return co_await mutation.Finish<Response>(std::move(response));
    const bool waits = (will_wait || obstacle->code == Code::kWaitingFor) && env_.Now() < until;
    if (!waits) co_return Fail(co_await mutation.Refuse(*obstacle));
    co_await attachments_.removed().WaitFor(kPoll);
  }
}

Error VolumeHolders::HeldBy(const FoundVolume& volume, const AttachmentTable::Attachment& holder) const {
  return Error(Code::kLeaseConflict,
               fmt::format("the volume {} is held by {}, whose mount was last heard {} s ago", Quoted(volume.name),
                           attachments_.DescribeHolderOf(volume.id), (env_.Now() - holder.renewed) / 1s))
      .WithDetail(ErrorDetail::kVolumeHeld)
      .WithNextStep("stop its service, or fence it: " + HowToRevoke(volume, holder.row.volume_id()));
}

Status VolumeHolders::CheckFree(const FoundVolume& volume) const {
  if (!volume.state().grants().empty()) return Fail(GrantedElsewhere(volume, volume.state().grants(0)));
  const std::vector<uint64_t> attached = attachments_.OfVolume(volume.id);
  for (const uint64_t id : attached) {
    if (const auto& holder = *attachments_.Find(id); !holder.ended()) return Fail(HeldBy(volume, holder));
  }
  return attached.empty() ? Status() : Fail(BeingReleased(volume.name));
}

VolumeHolders::Obstacle VolumeHolders::Vacate(const FoundVolume& volume, const Replaces& replaces, Batch* batch) {
  Obstacle obstacle;
  for (const uint64_t id : attachments_.OfVolume(volume.id)) {
    const AttachmentTable::Attachment& holder = *attachments_.Find(id);
    std::string reason = replaces(holder.row);
    if (reason.empty() && volume.state().shared()) continue;
    if (reason.empty() && !holder.ended() && attachments_.NoteWanted(id)) {
      reason = fmt::format("it was not renewed for {} s (--ttl), and somebody else wanted its volume {}",
                           (env_.Now() - holder.renewed) / 1s, Quoted(volume.name));
    }
    if (!reason.empty()) attachments_.End(batch, id, std::move(reason));
    if (!holder.ended()) {
      return attachments_.IsSilent(holder) ? ChangesHands(volume.name, "is silent") : HeldBy(volume, holder);
    }
    if (!PICKET_MUTANT(volume_awaits_release)) obstacle = BeingReleased(volume.name);
  }
  return obstacle;
}

Task<Result<proto::AttachResponse>> VolumeHolders::Attach(proto::AttachRequest request, record::Attachment row,
                                                          Mono deadline) {
  co_return co_await Await<proto::AttachResponse>(
      request, proto::ATTACH, deadline, request.volume().will_wait(),
      [&](Batch* batch, proto::AttachResponse* response) { return TryAttach(request, row, batch, response); });
}

Result<bool> VolumeHolders::JudgeClaim(const proto::AttachRequest& request, const record::Attachment& row,
                                       const FoundVolume& volume, Batch* batch) const {
  const proto::VolumeClaim& claim = request.volume();
  if (claim.has_token() && (claim.granted() || volume.state().shared())) {
    return Fail(Code::kInvalidArgument, "a token is neither for a grant nor for a shared volume");
  }
  if (!claim.granted()) PICKET_TRY(CheckMayHoldVolume(names_, request.caller(), volume));
  if (!claim.clones()) PICKET_TRY(volume.CheckReady());
  if (claim.clones() && (volume.state().clone_of() == 0 || volume.state().removed())) {
    return Fail(Code::kAlreadyExists, fmt::format("the volume {} is complete already", Quoted(volume.name)));
  }
  if (claim.granted()) return false;  // the grant has been judged, and a restore voids it
  // A mark would keep the grant's host out, which has no token.
  if (GrantAgainst(volume, claim) != nullptr && !PICKET_MUTANT(grant_before_token)) return false;
  proto::OpenRequest lock;
  *lock.mutable_caller() = request.caller();
  *lock.mutable_mutation() = request.mutation();
  lock.set_holder(request.mutation().client());
  lock.set_writer_id(row.volume_id());
  if (claim.has_token()) lock.set_outside_token(claim.token());
  return LockMarks(names_).Judge(batch, lock, PathOfLock(volume), &volume.lock);
}

Result<VolumeHolders::Obstacle> VolumeHolders::TryAttach(const proto::AttachRequest& request, record::Attachment row,
                                                         Batch* batch, proto::AttachResponse* response) {
  const proto::VolumeClaim& claim = request.volume();
  PICKET_TRY(CheckGrantText("the ID of a holder", claim.id()));
  const auto volume = FindVolume(names_, claim.granted() ? nullptr : &request.caller(), claim.name());
  // A host does not learn which volumes exist.
  const bool missing = !volume && volume.error().code == Code::kNotFound;
  if (claim.granted() && (volume || missing)) PICKET_TRY(CheckGranted(volume ? &*volume : nullptr, claim, row));
  if (!volume) return Fail(volume.error());
  // A restore may have brought back a grant that was revoked.
  if (claim.granted()) PICKET_TRY(LockMarks(names_).CheckNoTokenIsNeeded(PathOfLock(*volume), volume->lock.id));
  row.set_volume(volume->id.value);
  row.set_volume_id(claim.id());
  row.set_sole_writer(!volume->state().shared());
  // Under a grant to its name, a host may log in anew while it has the mount.
  const auto* const own_grant = claim.granted() ? volume->FindGrant(claim.id()) : nullptr;
  if (own_grant == nullptr || !IsFingerprint(own_grant->host())) row.clear_fingerprint();
  PICKET_ASSIGN(outranks, JudgeClaim(request, row, *volume, batch));
  if (const auto* const grant = GrantAgainst(*volume, claim)) return GrantedElsewhere(*volume, *grant);

  const auto replaces = [&](const record::Attachment& other) -> std::string {
    if (outranks) return "its volume was taken with a newer outside token";
    const bool own = HaveSameOwner(other, row);
    const bool same_place = !row.mount_id().empty() && other.mount_id() == row.mount_id();
    const bool same_id = other.volume_id() == claim.id() && !PICKET_MUTANT(attach_ends_earlier);
    return (own && same_place) || ((own || claim.granted()) && same_id) ? "its volume was mounted again" : "";
  };
  if (Obstacle obstacle = Vacate(*volume, replaces, batch)) return obstacle;
  // Vacate has changed nothing, so this may still fail.
  PICKET_ASSIGN(id, attachments_.Add(batch, row));
  Entry lock = volume->lock;
  lock.inode.set_times_locked(lock.inode.times_locked() + 1);
  names_.PutUnchanged(batch, lock);
  response->set_attachment(id);
  response->set_soft_limit_ms(row.soft_limit_ms());
  response->set_hard_limit_ms(row.hard_limit_ms());
  response->set_volume(volume->id.value);
  response->set_shared_volume(volume->state().shared());
  return std::nullopt;
}

Task<Result<proto::VolumeResponse>> VolumeHolders::Grant(proto::VolumeRequest request, Mono deadline) {
  co_return co_await Await<proto::VolumeResponse>(
      request, proto::VOLUME, deadline, /*will_wait=*/false,
      [&](Batch* batch, proto::VolumeResponse*) { return TryGrant(request, batch); });
}

Result<VolumeHolders::Obstacle> VolumeHolders::TryGrant(const proto::VolumeRequest& request, Batch* batch) {
  PICKET_TRY(CheckGrantText("the ID of a grant", request.id()));
  PICKET_TRY(CheckGrantee(request));
  PICKET_ASSIGN(volume, FindVolume(names_, &request.caller(), request.name()));
  PICKET_TRY(CheckMayHoldVolume(names_, request.caller(), volume));
  PICKET_TRY(volume.CheckReady());
  if (const auto* const present = volume.FindGrant(request.id())) {
    if (present->host() == request.host()) return std::nullopt;
    return Fail(Error(Code::kAlreadyExists, fmt::format("the volume {} is granted to the host {} with that ID",
                                                        Quoted(volume.name), Quoted(present->host())))
                    .WithNextStep("choose another ID, or run: " + HowToRevoke(volume, request.id())));
  }
  PICKET_TRY(LockMarks(names_).CheckNoTokenIsNeeded(PathOfLock(volume), volume.lock.id));
  const int grants = volume.state().grants_size();
  if (!volume.state().shared() && grants > 0 && !PICKET_MUTANT(grant_exclusive)) {
    return GrantedElsewhere(volume, volume.state().grants(0));
  }
  if (grants >= kMaxGrants) {
    return Fail(Error(Code::kNoSpace,
                      fmt::format("the volume {} has {} grants, which is the limit", Quoted(volume.name), grants))
                    .WithNextStep("revoke some"));
  }
  const auto replaces_none = [](const record::Attachment&) { return std::string(); };
  if (Obstacle obstacle = Vacate(volume, replaces_none, batch)) return obstacle;
  record::Guard::Volume::Grant& grant = *volume.row.mutable_volume()->add_grants();
  grant.set_id(request.id());
  grant.set_host(request.host());
  names_.guards().Put(batch, volume.row);
  return std::nullopt;
}

Result<proto::VolumeResponse> VolumeHolders::EndGrant(const proto::VolumeRequest& request, Batch* batch) {
  PICKET_TRY(CheckGrantText("the ID of a grant", request.id()));
  PICKET_ASSIGN(volume, FindVolume(names_, &request.caller(), request.name()));
  PICKET_TRY(CheckMayHoldVolume(names_, request.caller(), volume));
  const auto is_named = [&](const std::string& id) { return id == request.id() || PICKET_MUTANT(revoke_names_grant); };
  auto& grants = *volume.row.mutable_volume()->mutable_grants();
  if (const auto grant = std::ranges::find_if(grants, is_named, &record::Guard::Volume::Grant::id);
      grant != grants.end()) {
    grants.erase(grant);
    names_.guards().Put(batch, volume.row);
  }
  for (const uint64_t id : attachments_.OfVolume(volume.id)) {
    if (!is_named(attachments_.Find(id)->row.volume_id())) continue;
    attachments_.End(batch, id, "its volume was revoked by user " + Quoted(request.caller().user()));
  }
  proto::VolumeResponse response;
  response.add_volumes()->set_inode(volume.id.value);
  return response;
}

Task<Result<proto::VolumeResponse>> VolumeHolders::Revoke(proto::VolumeRequest request, Mono deadline) {
  auto response = co_await changes_.Run<proto::VolumeRequest, proto::VolumeResponse>(
      request, proto::VOLUME, std::bind_front(&VolumeHolders::EndGrant, this));
  // A client that uses one mutation ID for two actions gets the first one's response.
  if (!response || response->volumes().empty() || PICKET_MUTANT(revoke_awaits_release)) co_return response;
  const auto is_ending = [&](uint64_t id) {
    const AttachmentTable::Attachment& attachment = *attachments_.Find(id);
    return attachment.ended() && attachment.row.volume_id() == request.id();
  };
  const InodeId volume(response->volumes(0).inode());
  for (const Mono until = EndOfWait(deadline); std::ranges::any_of(attachments_.OfVolume(volume), is_ending);) {
    if (env_.Now() >= until) co_return Fail(BeingReleased(request.name()));
    co_await attachments_.removed().WaitFor(kPoll);
  }
  PICKET_CO_TRY(co_await names_.store().ReadBarrier());
  co_return response;
}

}  // namespace picket
