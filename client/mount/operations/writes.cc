#include "client/mount/operations/writes.h"

#include <algorithm>

#include "client/mount/state/interruptible.h"
#include "common/base/mutation.h"

namespace picket::mount {
namespace {

// The kernel writes a dirty page back through any handle that has a mapping, whoever has dirtied it (I712).
void KeepCommonLocks(const Node& node, CarriedLocks* locks) {
  if (locks->empty() || PICKET_MUTANT(mount_page_locks)) return;
  for (const auto& handle : node.active->mappable) {
    std::erase_if(*locks, [&handle](const auto& lock) { return std::ranges::count(handle.second, lock) == 0; });
  }
}

}  // namespace

// ---- into the buffer -------------------------------------------------------------------------------

Task<Status> Writes::OpenInTurn(Caller caller, NodeRef node, bool for_pages) {
  if (const Session* session = node->session()) {
    if (Carries(session->client, caller.locks)) co_return Status();
    PICKET_CO_TRY(co_await CommitInTurn(node, /*close=*/true));
  }
  if (node->owned) co_await LimitSessions();
  PICKET_CO_TRY(co_await sessions_.Open(std::move(caller), node, for_pages));
  if (node->owned) StartTending(node);
  co_return Status();
}

Task<Status> Writes::CheckMayMap(Caller caller, NodeRef node) {
  const auto lacks = [&caller](const auto& lock) {
    return !lock->released && std::ranges::count(caller.locks, lock) == 0;
  };
  const auto has_more = [&lacks](const auto& handle) { return std::ranges::any_of(handle.second, lacks); };
  if (node->written_elsewhere() || std::ranges::none_of(node->active->mappable, has_more)) co_return Status();
  PICKET_CO_TRY(co_await Admit(caller, node, /*for_pages=*/false));
  CloseIfIdle(node);
  co_return Status();
}

Task<Status> Writes::Admit(Caller caller, NodeRef node, bool for_pages) {
  if (!caller.locks.empty()) co_await fence_.AwaitReleased(caller.locks);
  while (true) {
    PICKET_CO_TRY(co_await fence_.Confirm(node));
    PICKET_CO_TRY(fence_.CheckProcess(caller));
    if (!caller.locks.empty()) PICKET_CO_TRY(fence_.CheckJob(caller));
    PICKET_CO_TRY(CheckWanted(caller));
    const Session* session = node->session();
    if (session == nullptr || session->committing || !Carries(session->client, caller.locks)) {
      const auto turn = co_await node->active->session_turn.Lock();
      PICKET_CO_TRY(co_await OpenInTurn(caller, node, for_pages));
      continue;
    }
    bool full = session->pending.memory() >= kMaxFileBuffer;
    if (counters_.buffered_bytes >= options_.max_buffered_bytes && !PICKET_MUTANT(mount_buffer_bound)) {
      // Refused bytes must not keep the mount from writing other files, one write at a time.
      full = Evict() || session->refusal || full;
    }
    if (!full) co_return for_pages ? sessions_.CheckPages(node) : Status();
    if (session->refusal) {
      const Status stored = co_await StoreRefused(node);
      if (!stored && !node->owned) co_return stored;
      if (!stored) co_await env_.Sleep(kRetryPeriod);
    } else {
      co_await fence_.memory_freed().Wait();
    }
  }
}

bool Writes::Evict() {
  bool helps = false;
  for (const NodeRef& node : nodes_.Active()) {
    Session* const session = node->session();
    if (session == nullptr || session->charged_bytes == 0 || session->refusal) continue;
    helps = session->evicting = true;
    StartDrain(node);
  }
  return helps;
}

Task<Result<uint64_t>> Writes::AdmitWrite(Caller caller, NodeRef node, uint64_t offset, uint64_t size, bool append) {
  while (true) {
    PICKET_CO_TRY(co_await Admit(caller, node, /*for_pages=*/false));
    const std::shared_ptr<Session> session = node->active->session;
    if (!node->owned && room_.IsOutdated(*session)) {
      co_await room_.CatchUp(session);
      continue;
    }
    const uint64_t at = append ? session->length : offset;
    PICKET_CO_TRY(CheckFileEnd(at, size));
    const NodeRef refused = RefusedBefore(node, at + size);
    if (!refused && Room::Fits(*session, {at, at + size})) co_return at;
    auto make_room = refused ? StoreRefused(refused) : room_.Obtain(node, session, {at, at + size});
    const Status room = co_await std::move(make_room);
    if (room) continue;
    if (refused && node->owned) {
      co_await env_.Sleep(kRetryPeriod);
      continue;
    }
    CloseIfIdle(node);
    co_return Fail(room.error());
  }
}

Task<Result<uint64_t>> Writes::AdmitPages(Caller caller, NodeRef node, uint64_t offset, uint64_t size) {
  while (true) {
    const Status admitted = co_await Admit(caller, node, /*for_pages=*/true);
    if (admitted) co_return offset;
    if (node->failure || !MayPass(admitted.error()) || !fence_.CheckJob(caller) || PICKET_MUTANT(mount_pages_wait)) {
      fence_.LosePages(node, size, admitted.error());
      co_return Fail(admitted.error());
    }
    co_await env_.Sleep(kRetryPeriod);
  }
}

void Writes::Accept(const NodeRef& node, uint64_t offset, Buffer bytes) {
  Session& session = *node->session();
  const uint64_t end = offset + bytes.size();
  session.uncommitted_bytes += bytes.size();
  session.pending.Add(env_, offset, std::move(bytes));
  session.length = std::max(session.length, end);
  session.ctime_ns = session.written_ns = env_.WallNanos();
  session.SetTime(session.written_ns);
  session.used = env_.Now();
  session.idle.reset();
  if (!session.dirty_since) session.dirty_since = session.used;
  room_.Charge(node->active->session, {offset, end});
  Recharge(session);
  StartTending(node);
  StartDrain(node);
}

Task<Status> Writes::Write(Caller caller, HandleRef handle, uint64_t offset, Buffer bytes, WriteFlags flags) {
  const NodeRef& node = handle->node.ref();
  if (!handle->flags.write) co_return Refuse(std::errc::bad_file_descriptor, "the file is not open for writing");
  const uint64_t size = bytes.size();
  PICKET_CO_TRY(CheckFileEnd(offset, size));
  if (size == 0) co_return fence_.Check(node);
  handle->Authorize(&caller);
  if (flags.from_cache) KeepCommonLocks(*node, &caller.locks);
  if (flags.from_cache) caller.pid = handle->pid;
  if (flags.from_cache) node->may_have_pages = true;
  // The kernel sends a large direct write as several requests at once, and appended ones must not pass each other.
  FifoLock::Ticket turn;
  if (flags.append && !PICKET_MUTANT(mount_appends_in_order)) turn = co_await node->active->write_turn.Lock();
  auto admit = flags.from_cache ? AdmitPages(std::move(caller), node, offset, size)
                                : AdmitWrite(std::move(caller), node, offset, size, flags.append);
  const auto admitted = co_await std::move(admit);
  if (!admitted) co_return Fail(admitted.error());

  const uint64_t at = *admitted;
  handle->has_written = true;
  counters_.bytes_written += size;
  node->kernel_length = std::max(node->kernel_length, offset + size);
  Accept(node, at, std::move(bytes));
  turn.Release();
  if (!flags.from_cache) co_await ShowToReaders(handle, at, size, at != offset);
  co_return Status();
}

// `misplaced`: the kernel took another offset for the end of the file.
Task<> Writes::ShowToReaders(HandleRef handle, uint64_t offset, uint64_t size, bool misplaced) {
  Node& node = *handle->node;
  if (!handle->direct_io) {
    node.may_have_pages = true;
    // The kernel holds the pages until this write returns.
    if (misplaced) env_.Spawn(revalidation_.Invalidate(node.id, 0, 0));
  } else if (node.may_have_pages && !PICKET_MUTANT(mount_direct_invalidates)) {
    if (node.active->readers == 0) {
      node.cached.reset();
    } else {
      co_await revalidation_.Invalidate(node.id, static_cast<int64_t>(offset), static_cast<int64_t>(size));
    }
  }
}

void Writes::Recharge(Session& session) {
  const uint64_t charge = session.pending.memory() + (session.in_hand ? session.in_hand->bytes.size() : 0) +
                          std::min(session.unflushed_bytes, kWriterWindowBytes) + session.writer->UnsyncedMemory();
  counters_.buffered_bytes = counters_.buffered_bytes + charge - session.charged_bytes;
  session.charged_bytes = charge;
}

// ---- to the writer ---------------------------------------------------------------------------------

bool Writes::ShouldDrain(const Session& session) {
  if (session.refusal) return false;
  return session.evicting || session.pending.memory() >= kMaxFileBuffer ||
         (session.pending.bytes() >= Extents::kPacketBytes && !IsSmall(session));
}

void Writes::StartDrain(const NodeRef& node) {
  const std::shared_ptr<Session>& session = node->active->session;
  if (!ShouldDrain(*session) || std::exchange(session->draining, true)) return;
  env_.Spawn(Drain(NodeTable::Use(nodes_, node), session));
}

Task<> Writes::Drain(NodeTable::Use node, std::shared_ptr<Session> session) {
  while (ShouldDrain(*session)) {
    const auto turn = co_await node->active->session_turn.Lock();
    if (node->session() != session.get() || !ShouldDrain(*session)) break;
    if (!session->HasBuffered()) {
      session->evicting = false;
      session->pending.Clear();
      if (!co_await FlushWriter(node.ref(), session, /*sync=*/true)) break;
    } else if (!co_await HandOver(node.ref(), session)) {
      break;
    } else if (!session->evicting) {
      session->flowing = true;
    }
  }
  session->draining = false;
}

Status Writes::Judge(const NodeRef& node, const Session& session, const Status& outcome) {
  if (!outcome && node->session() == &session) {
    PICKET_TRY(fence_.Check(node));
    if (node->session() != &session) return outcome;
    if (MayPass(outcome.error())) {
      NoteRefusal(node, outcome.error());
    } else {
      fence_.WriterFailed(node, outcome.error());
    }
    return outcome;
  }
  if (node->session() == &session) return {};
  if (node->failure) return Fail(*node->failure);
  return Stale("the session has ended");
}

Task<Status> Writes::HandOver(NodeRef node, std::shared_ptr<Session> session, bool sync_follows) {
  const Extent extent = session->in_hand ? *session->in_hand : session->pending.TakeJoined(env_);
  session->in_hand = extent;
  session->untouched = false;
  const bool sync_next = sync_follows && session->pending.empty();
  const Status written = co_await session->writer->WriteAt(extent.offset, extent.bytes, sync_next);
  PICKET_CO_TRY(Judge(node, *session, written));
  session->in_hand.reset();
  session->unflushed_bytes += extent.bytes.size();
  Recharge(*session);
  fence_.memory_freed().NotifyAll();
  co_return Status();
}

Task<Status> Writes::FlushWriter(NodeRef node, std::shared_ptr<Session> session, bool sync) {
  auto flush = sync ? session->writer->Sync() : session->writer->Flush();
  const Status flushed = co_await std::move(flush);
  PICKET_CO_TRY(Judge(node, *session, flushed));
  session->unflushed_bytes = 0;
  Recharge(*session);
  fence_.memory_freed().NotifyAll();
  co_return Status();
}

// ---- in the background -----------------------------------------------------------------------------

void Writes::StartTending(const NodeRef& node) {
  const std::shared_ptr<Session>& session = node->active->session;
  if (!PICKET_MUTANT(mount_writes_behind) && !std::exchange(session->tended, true)) env_.Spawn(Tend(node, session));
}

Task<> Writes::Tend(std::weak_ptr<Node> weak_node, std::weak_ptr<Session> weak_session) {
  while (true) {
    co_await env_.Sleep(options_.flush_period);
    const NodeRef node = weak_node.lock();
    const std::shared_ptr<Session> session = weak_session.lock();
    if (!node || !session || node->session() != session.get()) co_return;
    const NodeTable::Use use(nodes_, node);
    (void)co_await fence_.Confirm(node);
    const auto turn = co_await node->active->session_turn.Lock();
    if (node->owned) {
      if (node->session() == session.get() && !session->refusal) std::ignore = co_await TendOwned(node, session);
      continue;
    }
    (void)co_await StoreAttributesInTurn(node);
    if (node->session() != session.get()) co_return;
    // After a refusal, Retry takes over.
    bool stored = false;
    if (!session->refusal) stored = (co_await TendInTurn(node, session)).has_value();
    session->tended = stored && (session->dirty_since || session->time_due || session->attributes);
    if (!session->tended) co_return;
  }
}

Task<Status> Writes::FlushAll(NodeRef node, std::shared_ptr<Session> session) {
  session->committing = true;  // or a busy writer would keep the buffer from ever becoming empty
  while (session->HasBuffered()) PICKET_CO_TRY(co_await HandOver(node, session));
  session->committing = false;
  session->pending.Clear();
  co_return co_await FlushWriter(node, session, /*sync=*/false);
}

Task<Status> Writes::TendInTurn(NodeRef node, std::shared_ptr<Session> session) {
  if (node->kept()) session->dirty_since.reset();  // it ends with this mount, and nobody else can open it
  const bool syncs = session->dirty_since && env_.Now() - *session->dirty_since >= options_.sync_period;
  // A stream pushes its own bytes on, and a flush would only empty its window.
  const bool flows = std::exchange(session->flowing, false) || session->draining;
  // Asked again after each wait, because a write may arrive during it.
  const auto behind = [&session] {
    return session->dirty_since && (session->HasBuffered() || session->unflushed_bytes > 0);
  };
  if (behind() && flows && !syncs) co_return Status();
  if (!behind() && (syncs || !session->seen_mtime_ns)) co_await FollowOthersTime(node, session);
  PICKET_CO_TRY(Judge(node, *session, Status()));
  const int64_t mtime_ns = session->mtime_ns;
  if (syncs || behind()) {
    const uint64_t uncommitted = session->uncommitted_bytes;
    if (syncs) session->dirty_since.reset();
    PICKET_CO_TRY(co_await FlushAll(node, session));
    if (syncs) {
      PICKET_CO_TRY(co_await FlushWriter(node, session, /*sync=*/true));
      session->uncommitted_bytes -= uncommitted;
      co_await PublishSynced(session, /*urgent=*/true);
      PICKET_CO_TRY(Judge(node, *session, Status()));
    }
  }
  if (syncs || session->time_due) (void)co_await StoreTime(node, session, mtime_ns);
  co_return Judge(node, *session, Status());
}

// Once the writes have paused, a time that another client sets is the later one, and must not be overwritten.
Task<> Writes::FollowOthersTime(NodeRef node, std::shared_ptr<Session> session) {
  if (node->kept() || node->owned || PICKET_MUTANT(mount_keeps_others_time)) co_return;
  const int64_t own = session->mtime_ns;
  const auto status = co_await session->client->Stat(node->Path());
  if (!status || session->mtime_ns != own) co_return;
  if (session->seen_mtime_ns && *session->seen_mtime_ns != status->mtime_ns()) {
    session->mtime_ns = session->stored_mtime_ns = status->mtime_ns();
  }
  session->seen_mtime_ns = status->mtime_ns();
}

// After the bytes, so that whoever copies the file by its time does not pair the new time with the old bytes.
Task<Status> Writes::StoreTime(NodeRef node, std::shared_ptr<Session> session, int64_t mtime_ns) {
  session->time_due = false;
  if (mtime_ns == session->stored_mtime_ns || node->kept() || PICKET_MUTANT(mount_sync_stores_time)) co_return Status();
  const Mono asked = env_.Now();
  auto status = co_await session->client->SetTime(node->Path(), mtime_ns);
  if (status) {
    session->stored_mtime_ns = mtime_ns;
    if (session->seen_mtime_ns) session->seen_mtime_ns = mtime_ns;
    nodes_.Update(*node, std::move(*status), asked);
  } else if (status.error().code == Code::kStaleAttachment) {
    co_return Fail(std::move(status).error());
  } else {
    session->time_due = MayPass(status.error());  // otherwise the close stores it
  }
  co_return Status();
}

Task<Status> Writes::StoreAttributes(NodeRef node) {
  if (node->session() == nullptr || !node->session()->attributes) co_return Status();
  const NodeTable::Use use(nodes_, node);
  while (true) {
    auto turn = co_await node->active->session_turn.Lock();
    const Status stored = co_await StoreAttributesInTurn(node);
    turn.Release();
    if (stored || !co_await OutwaitsReadOnly(node, stored.error())) co_return stored;
  }
}

// As at a close, they yield to another client's later change of the owner, mode or ACL.
Task<Status> Writes::StoreAttributesInTurn(NodeRef node) {
  const std::shared_ptr<Session> session = node->active->session;
  if (!session || !session->attributes) co_return Status();
  const proto::ClosingAttributes wanted = *session->attributes;
  const Mono asked = env_.Now();
  // A condition cannot replace this look: the master fails every if_version of a file that is being written.
  Result<proto::FileStatus> status = node->status;
  if (!node->owned) status = co_await session->client->Stat(node->Path());
  if (status && (status->in_volume() || status->owner() == session->client->call().user)) {
    proto::SetAttributesRequest request;
    request.set_path(node->Path());
    const bool outdated = status->extended_acl() || status->mode() != wanted.previous_mode();
    if (wanted.has_mode() && !outdated) request.set_mode(wanted.mode());
    if (wanted.has_atime_ns()) request.set_atime_ns(wanted.atime_ns());
    status = co_await session->client->SetAttributes(std::move(request));
  }
  if (!status) co_return FailOfNode(std::move(status).error());
  session->attributes.reset();
  nodes_.Update(*node, std::move(*status), asked);
  co_return Status();
}

// ---- commits ---------------------------------------------------------------------------------------

Task<Status> Writes::Commit(NodeRef node, bool close) {
  const NodeTable::Use use(nodes_, node);
  PICKET_CO_TRY(co_await fence_.Confirm(node));
  const auto turn = co_await node->active->session_turn.Lock();
  co_return co_await CommitInTurn(node, close);
}

// A database would take a master that is read-only for a while for a broken disk.
Task<bool> Writes::OutwaitsReadOnly(NodeRef node, Error cause) {
  if (!node->owned || node->failure || !IsReadOnlyForNow(cause) || PICKET_MUTANT(volume_change_waits)) co_return false;
  co_await env_.Sleep(kRetryPeriod);
  co_return true;
}

Task<Status> Writes::CommitForChange(NodeRef node, bool close) {
  while (true) {
    const Status committed = co_await Commit(node, close);
    if (committed || !co_await OutwaitsReadOnly(node, committed.error())) co_return committed;
  }
}

Task<> Writes::PublishSynced(std::shared_ptr<Session> session, bool urgent) {
  const RandomWriter& writer = *session->writer;
  const uint64_t length = writer.ShownEnd();
  // The master knows the length of a sealed chunk.
  if (length == 0 || !writer.OpenLength((length - 1) / writer.status().chunk_size())) co_return;
  if (!session->publisher) session->publisher.emplace(*session->client, writer.status());
  co_await session->publisher->Publish(length, urgent);
}

Task<Status> Writes::Sync(NodeRef node, bool data_only) {
  const NodeTable::Use use(nodes_, node);
  PICKET_CO_TRY(co_await fence_.Confirm(node));
  const auto turn = co_await node->active->session_turn.Lock();
  PICKET_CO_TRY(co_await CommitInTurn(node, /*close=*/false));
  if (!data_only) PICKET_CO_TRY(co_await StoreAttributesInTurn(node));
  const std::shared_ptr<Session> session = node->active->session;
  if (!session) co_return Status();
  co_await PublishSynced(session, /*urgent=*/!data_only);
  PICKET_CO_TRY(Judge(node, *session, Status()));
  if (session->mtime_ns == session->stored_mtime_ns) co_return Status();
  session->time_due = true;
  if (!data_only) {
    const Status stored = co_await StoreTime(node, session, session->mtime_ns);
    PICKET_CO_TRY(Judge(node, *session, stored));
  }
  if (session->time_due) StartTending(node);
  co_return Status();
}

Task<Status> Writes::Store(NodeRef node, std::shared_ptr<Session> session, bool close) {
  RandomWriter& writer = *session->writer;
  if (IsSmall(*session) && session->length > 0) {
    if (!node->names.empty()) co_await close_groups_.Join(node->names.back().parent);
    PICKET_CO_TRY(Judge(node, *session, Status()));  // the session may have been lost meanwhile
    Buffer content = Overlay(env_, 0, session->length, {}, session->pending.Within(0, session->length));
    const Status written = co_await writer.WriteWhole(std::move(content), close);
    session->untouched = false;
    co_return Judge(node, *session, written);
  }
  while (session->HasBuffered()) PICKET_CO_TRY(co_await HandOver(node, session, /*sync_follows=*/!close));
  if (node->owned) PICKET_CO_TRY(co_await StoreLength(node, session));
  if (close) co_return Status();
  auto sync = PICKET_MUTANT(mount_fsync_durable) ? writer.Flush() : writer.Sync();
  const Status synced = co_await std::move(sync);
  co_return Judge(node, *session, synced);
}

Task<Status> Writes::CommitInTurn(NodeRef node, bool close) {
  Status committed = co_await CommitOnce(node, close);
  const auto overcommitted = [&] {
    return !committed && committed.error().code == Code::kQuotaExceeded && node->session() != nullptr &&
           node->session()->room;
  };
  while (overcommitted()) {
    if (!co_await CloseOthers()) break;
    committed = co_await CommitOnce(node, close);
  }
  co_return committed;
}

Task<Status> Writes::CommitOnce(NodeRef node, bool close) {
  PICKET_CO_TRY(fence_.Check(node));
  const std::shared_ptr<Session> session = node->active->session;
  if (!session) co_return Status();
  const Status committed = co_await CommitSession(node, session, close);
  if (committed) session->refusal.reset();
  if (!committed && close) session->close_refusal = committed.error();
  co_return committed;
}

Task<Status> Writes::CommitSession(NodeRef node, std::shared_ptr<Session> session, bool close) {
  session->committing = true;
  if (session->seen_mtime_ns) {
    co_await FollowOthersTime(node, session);
    PICKET_CO_TRY(Judge(node, *session, Status()));
  }
  session->writer->set_mtime_ns(session->mtime_ns);
  if (close && (session->attributes || node->owned)) {
    proto::ClosingAttributes attributes = session->attributes.value_or(proto::ClosingAttributes());
    if (node->owned) attributes.set_ctime_ns(session->ctime_ns);
    session->writer->set_attributes(attributes);
  }
  const Mono asked = env_.Now();
  PICKET_CO_TRY(co_await Store(node, session, close));
  if (!close) {
    session->committing = false;
    session->uncommitted_bytes = 0;
    session->dirty_since.reset();
    session->pending.Clear();
    session->unflushed_bytes = 0;
    Recharge(*session);
    fence_.memory_freed().NotifyAll();
    co_return Status();
  }
  session->publisher.reset();
  auto closed = co_await session->writer->Close();
  PICKET_CO_TRY(Judge(node, *session, closed ? Status() : Fail(closed.error())));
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

void Writes::CloseIfIdle(const NodeRef& node) {
  Session* session = node->session();
  if (session == nullptr || session->written_ns != 0) return;
  if (node->owned) return StartTending(node);
  session->idle.emplace(env_, kIdleSessionTimeout, [this, weak = std::weak_ptr(node)] {
    if (const NodeRef idle = weak.lock()) env_.Spawn(CloseIdle(NodeTable::Use(nodes_, idle)));
  });
}

Task<> Writes::CloseIdle(NodeTable::Use node) {
  const auto turn = co_await node->active->session_turn.Lock();
  if (node->session() != nullptr && node->session()->written_ns == 0) (void)co_await CommitInTurn(node.ref(), true);
}

}  // namespace picket::mount
