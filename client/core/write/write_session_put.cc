// A WriteSession whose file comes to one packet: put whole, and committed together with the file's close.
#include <utility>

#include "client/core/write/put_chunk.h"
#include "client/core/write/write_session.h"

namespace picket {

bool WriteSession::MayPut() const {
  if (!may_put_ || queue_.size() != 1 || queue_.front().index != 0 || queue_.front().packet.offset != 0) return false;
  return closing_ || (adopted() && TellWanted());
}

// Tried once. The packet stays in the queue until the file is closed: whatever goes wrong, the next step begins a chunk
// of its own for it.
Task<Status> WriteSession::Put() {
  may_put_ = false;
  const Packet content = queue_.front().packet;
  const proto::WriteGrant& reserved = *file_.opened.reserved;
  const bool sync = file_.options.sync || SyncWanted();
  auto put = PutChunk(&env_, file_.keeper->channels(), reserved, content, sync);
  const auto committed = co_await file_.PutAndCommit(std::move(put), &reserved, content.end(), sync, !adopted());
  if (!committed) co_return Fail(committed.error());
  if (!*committed) co_return Status();
  queue_.pop_front();
  Sealed(reserved, content.end(), sync);
  co_return Status();
}

}  // namespace picket
