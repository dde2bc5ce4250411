// What mutations and write sessions need to know about the attachments of mounts (master/writing/attachments).
// Runs on the master's executor.
#pragma once

#include <cstdint>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "master/metadata/store/meta_store.h"
#include "proto/client_master.pb.h"

namespace picket {

class AttachmentFence {
 public:
  virtual ~AttachmentFence() = default;

  // kStaleAttachment if it has ended (I335). The answer holds until the next suspension.
  virtual Status Check(uint64_t attachment) const = 0;
  // The limits of its sessions.
  virtual proto::SessionLimits LimitsOf(uint64_t attachment) const = 0;
  // `batch` takes the attachment's session or lock on `file`. If the attachment is past its soft limit, it ends too.
  virtual void EndIfSilent(Batch* batch, uint64_t attachment, InodeId file) = 0;
  // Counts every attachment as just renewed.
  virtual void RenewAll() = 0;
};

}  // namespace picket
