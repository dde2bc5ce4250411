#include "client/mount/operations/write_steps.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket::mount {

Task<Status> WriteSteps::Take(NodeRef node, WriteStep step) {
  PICKET_CO_TRY(fence_.Check(node));
  const std::shared_ptr<Session> session = node->active->session;
  if (!session || step == WriteStep::kNothing) co_return Status();
  if (step == WriteStep::kFlush) co_return co_await Flush(node, session);
  if (step == WriteStep::kEnd) {
    const Status ended = co_await End(node, session);
    if (!ended) session->close_refusal = ended.error();
    co_return ended;
  }
  if (step != WriteStep::kDescribe) PICKET_CO_TRY(co_await Sync(node, session));
  if (step == WriteStep::kSync) co_return Status();
  // The time of the bytes that are synced, since later writes may arrive from here on.
  const int64_t mtime_ns = session->mtime_ns;
  if (step != WriteStep::kSyncAndPublish) session->oldest_write.reset();
  co_await PublishLength(session, /*urgent=*/step == WriteStep::kSyncAndDescribe);
  PICKET_CO_TRY(Judge(node, *session));
  if (step == WriteStep::kSyncAndPublish) co_return Status();
  const Status stored = co_await StoreTime(node, session, mtime_ns);
  co_return Judge(node, *session, stored);
}

Status WriteSteps::Judge(const NodeRef& node, Session& session, const Status& outcome) {
  if (!outcome && node->session() == &session) {
    PICKET_TRY(fence_.Check(node));
    if (node->session() != &session) return outcome;
    if (MayPass(outcome.error())) {
      session.refusal = outcome.error();
      session.committing = false;
      NoteMemory(session);
    } else {
      fence_.WriterFailed(node, outcome.error());
    }
    return outcome;
  }
  if (node->session() == &session) return {};
  if (node->failure) return Fail(*node->failure);
  return Stale("the session has ended");
}

void WriteSteps::NoteMemory(Session& session) {
  session.Recharge(&counters_);
  fence_.memory_freed().NotifyAll();
}

// ---- bytes -----------------------------------------------------------------------------------------

Task<Status> WriteSteps::HandOver(NodeRef node, std::shared_ptr<Session> session, bool sync_follows) {
  const Extent extent = session->in_hand ? *session->in_hand : session->pending.TakeJoined(env_);
  session->in_hand = extent;
  session->untouched = false;
  const bool sync_next = sync_follows && session->pending.empty();
  const Status written = co_await session->writer->WriteAt(extent.offset, extent.bytes, sync_next);
  PICKET_CO_TRY(Judge(node, *session, written));
  session->in_hand.reset();
  session->unflushed_bytes += extent.bytes.size();
  NoteMemory(*session);
  co_return Status();
}

Task<Status> WriteSteps::FlushWriter(NodeRef node, std::shared_ptr<Session> session, bool sync) {
  auto flush = sync ? session->writer->Sync() : session->writer->Flush();
  const Status flushed = co_await std::move(flush);
  PICKET_CO_TRY(Judge(node, *session, flushed));
  session->unflushed_bytes = 0;
  NoteMemory(*session);
  co_return Status();
}

Task<Status> WriteSteps::FlushBelow(NodeRef node, std::shared_ptr<Session> session, uint64_t length) {
  for (Extent& extent : session->Buffered(0, length)) {
    const Status written = co_await session->writer->WriteAt(extent.offset, std::move(extent.bytes));
    PICKET_CO_TRY(Judge(node, *session, written));
  }
  if (session->writer->ShowsAllBelow(length)) co_return Status();
  co_return co_await FlushWriter(node, session, /*sync=*/false);
}

Task<Status> WriteSteps::Flush(NodeRef node, std::shared_ptr<Session> session) {
  session->committing = true;  // or a busy writer would keep the buffer from ever becoming empty
  while (session->HasBuffered()) PICKET_CO_TRY(co_await HandOver(node, session));
  session->committing = false;
  session->pending.Clear();
  co_return co_await FlushWriter(node, session, /*sync=*/false);
}

Task<Status> WriteSteps::Store(NodeRef node, std::shared_ptr<Session> session, bool ends) {
  session->committing = true;
  if (session->seen_mtime_ns) {
    co_await FollowOthersTime(node, session);
    PICKET_CO_TRY(Judge(node, *session));
  }
  RandomWriter& writer = *session->writer;
  if (ends) {
    proto::ClosingAttributes attributes;
    if (const auto atime_ns = session->atime_ns) attributes.set_atime_ns(*atime_ns);
    // The kernel caches the change time, and programs take a new one for a change of the file.
    if (policy().caches) attributes.set_ctime_ns(session->ctime_ns);
    writer.set_attributes(attributes);
    writer.set_mtime_ns(session->mtime_ns);
  }
  if (session->IsSmall() && session->length > 0) {
    if (!node->names.empty()) co_await close_groups_.Join(node->names.back().parent);
    PICKET_CO_TRY(Judge(node, *session));  // the session may have been lost meanwhile
    Buffer content = Overlay(env_, 0, session->length, {}, session->pending.Within(0, session->length));
    const Status written = co_await writer.WriteWhole(std::move(content), ends);
    session->untouched = false;
    co_return Judge(node, *session, written);
  }
  while (session->HasBuffered()) PICKET_CO_TRY(co_await HandOver(node, session, /*sync_follows=*/!ends));
  if (ends) co_return Status();
  auto sync = PICKET_MUTANT(mount_fsync_durable) ? writer.Flush() : writer.Sync();
  const Status synced = co_await std::move(sync);
  co_return Judge(node, *session, synced);
}

Task<Status> WriteSteps::Sync(NodeRef node, std::shared_ptr<Session> session) {
  PICKET_CO_TRY(co_await Store(node, session, /*ends=*/false));
  session->committing = false;
  session->refusal.reset();
  session->pending.Clear();
  session->overwrites = false;
  session->uncommitted_bytes = session->unflushed_bytes = 0;
  NoteMemory(*session);
  co_return Status();
}

Task<Status> WriteSteps::End(NodeRef node, std::shared_ptr<Session> session) {
  const Mono asked = env_.Now();
  PICKET_CO_TRY(co_await Store(node, session, /*ends=*/true));
  session->publisher.reset();
  auto closed = co_await session->writer->Close();
  PICKET_CO_TRY(Judge(node, *session, closed ? Status() : Fail(closed.error())));
  session->refusal.reset();
  if (node->cached == node->content()) node->cached = {closed->generation(), closed->length()};
  node->locations_from = std::max(node->locations_from, session->writer->revision());
  nodes_.Update(*node, std::move(*closed), asked);
  fence_.DropSession(*node);
  if (session->mtime_ns == 0) {
    // A close takes 0 for the present time.
    auto status = co_await session->client->SetTime(node->Path(), 0);
    if (status) nodes_.Update(*node, std::move(*status), asked);
  }
  co_return Status();
}

// ---- attributes ------------------------------------------------------------------------------------

Task<> WriteSteps::PublishLength(std::shared_ptr<Session> session, bool urgent) {
  const RandomWriter& writer = *session->writer;
  const uint64_t length = writer.ShownEnd();
  // The master knows the length of a sealed chunk.
  if (length == 0 || !writer.OpenLength((length - 1) / writer.status().chunk_size())) co_return;
  if (!session->publisher) session->publisher.emplace(*session->client, writer.status());
  co_await session->publisher->Publish(length, urgent);
}

Task<> WriteSteps::FollowOthersTime(NodeRef node, std::shared_ptr<Session> session) {
  if (node->kept() || policy().caches || PICKET_MUTANT(mount_keeps_others_time)) co_return;
  const int64_t own = session->mtime_ns;
  const auto status = co_await session->client->Stat(node->Path());
  if (!status || session->mtime_ns != own) co_return;
  if (session->seen_mtime_ns && *session->seen_mtime_ns != status->mtime_ns()) {
    session->mtime_ns = session->stored_mtime_ns = status->mtime_ns();
  }
  session->seen_mtime_ns = status->mtime_ns();
}

// After the bytes, so that whoever copies the file by its time does not pair the new time with the old bytes.
Task<Status> WriteSteps::StoreTime(NodeRef node, std::shared_ptr<Session> session, int64_t mtime_ns) {
  if (mtime_ns == session->stored_mtime_ns || node->kept() || PICKET_MUTANT(mount_sync_stores_time)) co_return Status();
  const Mono asked = env_.Now();
  auto status = co_await session->client->SetTime(node->Path(), mtime_ns);
  if (!status && status.error().code == Code::kStaleAttachment) co_return Fail(std::move(status).error());
  // After any other failure, such as a lost right, the end of the session stores the time.
  if (status || !MayPass(status.error())) session->stored_mtime_ns = mtime_ns;
  if (!status) co_return Status();
  if (session->seen_mtime_ns) session->seen_mtime_ns = mtime_ns;
  nodes_.Update(*node, std::move(*status), asked);
  co_return Status();
}

}  // namespace picket::mount
