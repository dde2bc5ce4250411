#include "master/writing/attachments/attachment_service.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/rpc/methods.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/guards/volume_check.h"
#include "master/writing/files/session_access.h"
#include "proto/quota.pb.h"

namespace picket {
namespace {

template <class Response>
Result<RpcReply> AttachmentReply(const Result<Response>& response) {
  if (!response) return Fail(response.error());
  return RpcReply(response->SerializeAsString(), Payload());
}

// These changes wait between their admission and their effect, and no mount makes them.
bool IsOperatorChange(const RpcRequest& request) {
  if (request.method == proto::QUOTA) return request.As<proto::QuotaRequest>().has_mutation();
  return request.method == proto::ADOPT || request.method == proto::QUARANTINE ||
         request.method == proto::SECURITY_ADMIN;
}

bool MayComeFromVolume(const RpcRequest& request, const proto::Caller& caller) {
  if (request.method == proto::DETACH) {
    const uint64_t named = request.As<proto::DetachRequest>().attachment();
    return named == 0 || named == caller.attachment();
  }
  return MethodRule::Of(request.method).Has(MethodRule::kInVolume);
}

}  // namespace

void AttachmentService::Register(RpcServer* server) {
  server->HandleWhole<proto::ATTACH, proto::DETACH, proto::LIST_ATTACHMENTS>(
      [this](RpcRequest request) { return Serve(std::move(request)); });
  server->Handle<proto::RENEW_ATTACHMENT>([this](auto request, Mono) { return Renew(std::move(request)); });
}

Status AttachmentService::AdmitToVolume(const RpcRequest& request, proto::Caller* caller) const {
  if (!MayComeFromVolume(request, *caller) && !PICKET_MUTANT(volume_methods)) {
    return Fail(OutsideVolume("make the request " + proto::Method_Name(request.method)));
  }
  const auto* const attachment = attachments_.Find(caller->attachment());
  if (request.method == proto::DETACH && attachment == nullptr) return {};
  if (request.method != proto::DETACH && !PICKET_MUTANT(volume_reads_fenced)) {
    PICKET_TRY(attachments_.Check(caller->attachment()));
  }
  if (attachment != nullptr && attachment->row.volume() != caller->volume() && !PICKET_MUTANT(volume_claim_checked)) {
    return Fail(OutsideVolume("name another volume than that of its attachment"));
  }
  const record::Guard::Volume* const volume = names_.guards().VolumeOf(InodeId(caller->volume()));
  caller->set_clone_of(volume != nullptr ? volume->clone_of() : 0);
  return {};
}

Status AttachmentService::Admit(const RpcRequest& request, proto::Caller* caller) {
  const uint64_t attachment = caller->attachment();
  if ((attachment == 0 || request.method == proto::ATTACH) && caller->volume() == 0) return {};
  if (const auto* const known = attachments_.Find(attachment);
      caller->volume() != 0 || (known && known->row.volume())) {
    PICKET_TRY(AdmitToVolume(request, caller));
  }
  if (IsOperatorChange(request)) {
    return Fail(Code::kInvalidArgument,
                proto::Method_Name(request.method) + " cannot be sent under a mount's attachment");
  }
  return attachments_.Admit(attachment, request.identity.get());
}

// ATTACH and DETACH do not run under the caller's attachment: a mount needs both after it has ended.
Task<Result<RpcReply>> AttachmentService::Serve(RpcRequest request) {
  const Peer peer = request.identity;
  if (request.method == proto::ATTACH) {
    auto& attach = request.As<proto::AttachRequest>();
    attach.mutable_caller()->clear_attachment();
    if (attach.has_volume()) {
      PICKET_CO_ASSIGN(row, RowFor(attach, peer));
      if (peer) row.set_fingerprint(peer->fingerprint);
      co_return AttachmentReply(
          co_await attach_to_volume_(std::move(attach), std::move(row), request.deadline.answer_by()));
    }
    co_return AttachmentReply(co_await changes_.Run<proto::AttachRequest, proto::AttachResponse>(
        std::move(attach), proto::ATTACH,
        [this, peer](const auto& r, Batch* batch) { return Attach(r, peer, batch); }));
  }
  if (request.method == proto::DETACH) {
    auto& detach = request.As<proto::DetachRequest>();
    const uint64_t own = detach.caller().attachment();
    detach.mutable_caller()->clear_attachment();
    co_return AttachmentReply(co_await changes_.Run<proto::DetachRequest, proto::DetachResponse>(
        std::move(detach), proto::DETACH,
        [this, own, peer](const auto& r, Batch* batch) { return Detach(r, own, peer, batch); }));
  }
  const auto listed = co_await CountKeptFiles(List(request.As<proto::ListAttachmentsRequest>(), peer));
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return AttachmentReply(listed);
}

Result<record::Attachment> AttachmentService::RowFor(const proto::AttachRequest& request, const Peer& peer) const {
  const proto::Caller& caller = request.caller();
  if (std::max({request.mount_point().size(), request.root().size(), request.mount_id().size(), caller.user().size()}) >
      kMaxTextBytes) {
    return Fail(Code::kInvalidArgument,
                fmt::format("the mount point, the root, the mount ID and the user may have at most {} bytes each",
                            kMaxTextBytes));
  }
  const proto::SessionLimits limits = sessions_.LimitsOf(request.limits());
  PICKET_TRY(SessionTable::CheckLimits(limits, "a mount"));
  record::Attachment row;
  row.set_role(AttachmentRoleOf(peer.get()));
  row.set_principal(peer ? peer->name : caller.user());
  row.set_address(caller.host());
  row.set_mount_point(request.mount_point());
  row.set_root(request.root());
  row.set_mount_id(request.mount_id());
  row.set_soft_limit_ms(limits.soft_ms());
  row.set_hard_limit_ms(limits.hard_ms());
  return row;
}

Result<proto::AttachResponse> AttachmentService::Attach(const proto::AttachRequest& request, const Peer& peer,
                                                        Batch* batch) {
  PICKET_ASSIGN(row, RowFor(request, peer));
  proto::Caller holder;
  *holder.mutable_sequencers() = request.sequencers();
  PICKET_TRY(held_.Check(holder));
  for (proto::Sequencer& lock : held_.LocksOf(holder)) *row.add_locks() = std::move(lock);
  PICKET_ASSIGN(id, attachments_.Add(batch, row));
  proto::AttachResponse response;
  response.set_attachment(id);
  response.set_soft_limit_ms(row.soft_limit_ms());
  response.set_hard_limit_ms(row.hard_limit_ms());
  return response;
}

bool AttachmentService::Controls(const AttachmentTable::Attachment& attachment, const proto::Caller& caller,
                                 const Peer& peer) const {
  if (IsSuperuser(names_.superusers(), caller) || PICKET_MUTANT(attachment_control)) return true;
  // A host acts for a user here, who has no say over the host's own mounts.
  const auto role = peer ? record::Attachment::USER : record::Attachment::PLAINTEXT;
  return attachment.row.role() == role && attachment.row.principal() == caller.user();
}

Result<proto::DetachResponse> AttachmentService::Detach(const proto::DetachRequest& request, uint64_t own,
                                                        const Peer& peer, Batch* batch) {
  const uint64_t id = request.attachment() != 0 ? request.attachment() : own;
  if (id == 0) return Fail(Code::kInvalidArgument, "the request names no attachment");
  if (id == own) {
    attachments_.End(batch, id, std::string(AttachmentTable::kUnmounted));
    return proto::DetachResponse();
  }
  const std::string name = "attachment " + Generation(id).ToString();
  const auto* const attachment = attachments_.Find(id);
  if (attachment == nullptr) {
    return Fail(Error(Code::kNotFound, "there is no " + name).WithNextStep("see 'picket lease mounts'"));
  }
  if (!Controls(*attachment, request.caller(), peer)) {
    return Fail(
        Error(Code::kPermissionDenied, fmt::format("user {} may not end {}", Quoted(request.caller().user()), name))
            .WithNextStep("ask its user or a superuser"));
  }
  attachments_.End(batch, id, "it was revoked by user " + Quoted(request.caller().user()));
  return proto::DetachResponse();
}

proto::ListAttachmentsResponse AttachmentService::List(const proto::ListAttachmentsRequest& request,
                                                       const Peer& peer) const {
  const uint32_t limit = request.limit() == 0 ? kPage : std::min(request.limit(), kPage);
  proto::ListAttachmentsResponse response;
  for (auto it = attachments_.all().upper_bound(request.start_after()); it != attachments_.all().end(); ++it) {
    const auto& [id, attachment] = *it;
    if (!Controls(attachment, request.caller(), peer)) continue;
    if (static_cast<uint32_t>(response.attachments_size()) == limit) {
      response.set_more(true);
      break;
    }
    proto::AttachmentInfo& info = *response.add_attachments();
    info.set_attachment(id);
    info.set_user(attachment.row.principal());
    info.set_host(attachment.row.address());
    info.set_mount_point(attachment.row.mount_point());
    info.set_root(attachment.row.root());
    info.set_renewed_ms_ago((env_.Now() - attachment.renewed) / 1ms);
    info.set_ending(attachment.ended());
    info.set_sessions(sessions_.OfAttachment(id).size());
    info.set_locks(locks_.CountOf(id));
  }
  return response;
}

Task<Result<proto::ListAttachmentsResponse>> AttachmentService::CountKeptFiles(
    proto::ListAttachmentsResponse response) {
  uint64_t since_yield = 0;
  for (proto::AttachmentInfo& info : *response.mutable_attachments()) {
    for (InodeId after;;) {
      PICKET_CO_ASSIGN(kept, kept_.Count(info.attachment(), &after));
      info.set_kept_files(info.kept_files() + kept);
      since_yield += kept;
      if (since_yield >= KeptFiles::kMaxCounted) {
        since_yield = 0;
        co_await env_.Sleep(0ns);
      }
      if (kept < KeptFiles::kMaxCounted) break;
    }
  }
  co_return response;
}

Task<Result<proto::RenewResponse>> AttachmentService::Renew(proto::RenewAttachmentRequest request) {
  const uint64_t attachment = request.caller().attachment();
  if (attachment == 0) co_return Fail(Code::kInvalidArgument, "the request names no attachment");
  const Status renewed = attachments_.Renew(attachment);
  const auto quota = names_.quotas().all().find(InodeId(request.caller().volume()));
  if (request.has_unsealed_bytes() && quota != names_.quotas().all().end() && attachments_.Find(attachment)) {
    attachments_.NoteUnsealed(attachment, request.unsealed_bytes(), quota->second.size());
  }
  proto::RenewResponse response;
  response.set_revision(store_.revision());
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  PICKET_CO_TRY(renewed);
  co_return response;
}

void AttachmentService::Measure(MetricsPage* page) const {
  attachments_.Measure(page);
  page->Gauge("picket_range_locks", "Locks of fcntl and flock that mounts hold.", static_cast<double>(locks_.size()));
}

}  // namespace picket
