// ATTACH, RENEW_ATTACHMENT, DETACH and LIST_ATTACHMENTS (attachments.proto). Runs on the master's executor.
#pragma once

#include <functional>
#include <memory>

#include "common/rpc/server.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "master/writing/attachments/attachment_table.h"
#include "master/writing/attachments/lock_table.h"
#include "master/writing/files/kept_files.h"

namespace picket {

class AttachmentService {
 public:
  static constexpr size_t kMaxTextBytes = 4096;  // of the mount point, the root and the mount ID
  static constexpr uint32_t kPage = 100;

  AttachmentService(Env& env, MetaStore& store, Changes changes, Namespace& names, SessionTable& sessions,
                    AttachmentTable& attachments, RangeLockTable& locks, const LockFence& held, KeptFiles kept)
      : env_(env),
        store_(store),
        changes_(changes),
        names_(names),
        sessions_(sessions),
        attachments_(attachments),
        locks_(locks),
        held_(held),
        kept_(kept) {}

  void Register(RpcServer* server);
  // The gate's check of a request whose caller names an attachment or a volume.
  Status Admit(const RpcRequest& request, proto::Caller* caller);
  // Serves an ATTACH with a volume. It gets the row that the attachment would have without one.
  using AttachToVolume =
      std::function<Task<Result<proto::AttachResponse>>(proto::AttachRequest, record::Attachment, Mono deadline)>;
  void SetVolumes(AttachToVolume attach) { attach_to_volume_ = std::move(attach); }

  void Measure(MetricsPage* page) const;

 private:
  using Peer = std::shared_ptr<const PeerIdentity>;

  Task<Result<RpcReply>> Serve(RpcRequest request);
  Status AdmitToVolume(const RpcRequest& request, proto::Caller* caller) const;
  Result<record::Attachment> RowFor(const proto::AttachRequest& request, const Peer& peer) const;
  Result<proto::AttachResponse> Attach(const proto::AttachRequest& request, const Peer& peer, Batch* batch);
  // `own`: the attachment that the caller named.
  Result<proto::DetachResponse> Detach(const proto::DetachRequest& request, uint64_t own, const Peer& peer,
                                       Batch* batch);
  proto::ListAttachmentsResponse List(const proto::ListAttachmentsRequest& request, const Peer& peer) const;
  Task<Result<proto::ListAttachmentsResponse>> CountKeptFiles(proto::ListAttachmentsResponse response);
  Task<Result<proto::RenewResponse>> Renew(proto::RenewAttachmentRequest request);
  // Whether the caller may see it and end it.
  bool Controls(const AttachmentTable::Attachment& attachment, const proto::Caller& caller, const Peer& peer) const;

  Env& env_;
  MetaStore& store_;
  const Changes changes_;
  Namespace& names_;
  SessionTable& sessions_;
  AttachmentTable& attachments_;
  RangeLockTable& locks_;
  const LockFence& held_;
  const KeptFiles kept_;
  AttachToVolume attach_to_volume_;
};

}  // namespace picket
