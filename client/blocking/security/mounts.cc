#include "picket/mounts.h"

#include "client/blocking/error_map.h"
#include "client/blocking/private_loop.h"
#include "client/blocking/security/connect.h"
#include "proto/attachments.pb.h"

namespace picket::client {

Result<std::vector<MountInfo>> ListMounts(const Options& options) {
  PICKET_ASSIGN(loop, Published(StartClient(options, Contact::kMaster)));
  std::vector<MountInfo> mounts;
  for (proto::ListAttachmentsRequest request;;) {
    const auto call = [&request](FileSystem& files) {
      return files.Ask<proto::ListAttachmentsResponse>(proto::LIST_ATTACHMENTS, request);
    };
    PICKET_ASSIGN(page, CallOrStop<proto::ListAttachmentsResponse>(*loop, call));
    for (const proto::AttachmentInfo& one : page.attachments()) {
      mounts.push_back({one.attachment(), one.user(), one.host(), one.mount_point(), one.root(), one.renewed_ms_ago(),
                        one.ending(), one.sessions(), one.locks(), one.kept_files()});
    }
    if (!page.more() || page.attachments().empty()) return mounts;
    request.set_start_after(mounts.back().attachment);
  }
}

Result<void> DetachMount(const Options& options, uint64_t attachment) {
  proto::DetachRequest request;
  request.set_attachment(attachment);
  return OutcomeOf(ConnectAndCall<proto::DetachResponse>(
      options, [&request](FileSystem& files) { return files.Change<proto::DetachResponse>(proto::DETACH, request); }));
}

}  // namespace picket::client
