#include "picket/mounts.h"

#include "client/blocking/error_map.h"
#include "client/blocking/private_loop.h"
#include "client/blocking/security/connect.h"
#include "proto/attachments.pb.h"

namespace picket::client {

Result<std::vector<MountInfo>> ListMounts(const Options& options) {
  const auto loop = StartClient(options, Contact::kMaster);
  if (!loop) return PublicFailure(loop.error());
  std::vector<MountInfo> mounts;
  for (proto::ListAttachmentsRequest request;;) {
    const auto page = RunOrStop<picket::Result<proto::ListAttachmentsResponse>>(**loop, [&request](FileSystem& files) {
      return files.Ask<proto::ListAttachmentsResponse>(proto::LIST_ATTACHMENTS, request);
    });
    if (!page) return PublicFailure(page.error());
    for (const proto::AttachmentInfo& one : page->attachments()) {
      mounts.push_back({one.attachment(), one.user(), one.host(), one.mount_point(), one.root(), one.renewed_ms_ago(),
                        one.ending(), one.sessions(), one.locks(), one.kept_files()});
    }
    if (!page->more() || page->attachments().empty()) return mounts;
    request.set_start_after(mounts.back().attachment);
  }
}

Result<void> DetachMount(const Options& options, uint64_t attachment) {
  const auto loop = StartClient(options, Contact::kMaster);
  if (!loop) return PublicFailure(loop.error());
  proto::DetachRequest request;
  request.set_attachment(attachment);
  const auto detached = RunOrStop<picket::Result<proto::DetachResponse>>(
      **loop, [&request](FileSystem& files) { return files.Change<proto::DetachResponse>(proto::DETACH, request); });
  if (!detached) return PublicFailure(detached.error());
  return {};
}

}  // namespace picket::client
