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

// Whether a write needs a chunk that the cluster would refuse as it does that of `refused`.
bool SharesRefusal(const Session& refused, const Session& session, uint64_t end) {
  const proto::FileStatus& theirs = refused.writer->status();
  const proto::FileStatus& own = session.writer->status();
  const bool new_chunk = (end - 1) / own.chunk_size() * own.chunk_size() >= session.length;
  return refused.refusal && refused.refusal->detail == ErrorDetail::kClusterFull && new_chunk &&
         own.chunk_size() >= theirs.chunk_size() && own.replication() >= theirs.replication();
}

}  // namespace

Status CheckFileEnd(uint64_t offset, uint64_t size) {
  constexpr uint64_t kMaxFileBytes = uint64_t{1} << 60;
  if (offset <= kMaxFileBytes && size <= kMaxFileBytes - offset) return {};
  return Refuse(std::errc::file_too_large, "a file cannot be longer than 2^60 bytes");
}

Task<Status> Writes::OpenInTurn(Caller caller, NodeRef node, bool for_pages) {
  if (const Session* session = node->session()) {
    if (Carries(session->client, caller.locks)) co_return Status();
    PICKET_CO_TRY(co_await write_back_.TakeInTurn(node, WriteStep::kEnd));
  }
  co_return co_await sessions_.Open(std::move(caller), node, for_pages);
}

Task<Status> Writes::CheckMayMap(Caller caller, NodeRef node) {
  const auto lacks = [&caller](const auto& lock) {
    return !lock->released && std::ranges::count(caller.locks, lock) == 0;
  };
  const auto has_more = [&lacks](const auto& handle) { return std::ranges::any_of(handle.second, lacks); };
  if (node->written_elsewhere() || std::ranges::none_of(node->active->mappable, has_more)) co_return Status();
  PICKET_CO_TRY(co_await Admit(caller, node));
  write_back_.EndUnlessWritten(node);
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
      auto turn = co_await node->active->session_turn.Lock();
      const Status opened = co_await OpenInTurn(caller, node, for_pages);
      turn.Release();
      if (opened) continue;
      if (!co_await write_back_.Outwaits(node, opened.error())) co_return opened;
      continue;
    }
    bool full = session->pending.memory() >= WriteBack::kMaxFileBuffer;
    if (counters_.buffered_bytes >= options_.max_buffered_bytes && !PICKET_MUTANT(mount_buffer_bound)) {
      // Refused bytes must not keep the mount from writing other files, one write at a time.
      full = write_back_.Evict() || session->refusal || full;
    }
    if (!full) co_return for_pages ? sessions_.CheckPages(node) : Status();
    if (session->refusal) {
      PICKET_CO_TRY(co_await AwaitRoom(node));
    } else {
      co_await fence_.memory_freed().Wait();
    }
  }
}

Task<Status> Writes::AwaitRoom(NodeRef refused) {
  const Status stored = co_await write_back_.StoreRefused(refused);
  if (stored || !write_back_.policy().waits_for_room) co_return stored;
  co_await env_.Sleep(WriteBack::kRetryPeriod);
  co_return Status();
}

NodeRef Writes::RefusedBefore(const NodeRef& node, uint64_t end) const {
  const auto& refused_files = write_back_.refused();
  const Session& session = *node->session();
  if (refused_files.empty() || end <= session.length || PICKET_MUTANT(mount_refuses_growth)) return nullptr;
  if (session.refusal) return node;
  for (const auto& [id, other] : refused_files) {
    const Session* refused = other->session();
    if (refused == nullptr || !refused->refusal) continue;
    if (refused_files.size() >= kMaxRefusedFiles || SharesRefusal(*refused, session, end)) return other;
  }
  return nullptr;
}

Task<Result<uint64_t>> Writes::AdmitWrite(Caller caller, NodeRef node, uint64_t offset, uint64_t size, bool append) {
  while (true) {
    PICKET_CO_TRY(co_await Admit(caller, node));
    const std::shared_ptr<Session> session = node->active->session;
    if (!write_back_.policy().caches && room_.IsOutdated(*session)) {
      co_await room_.CatchUp(session);
      continue;
    }
    const uint64_t at = append ? session->length : offset;
    PICKET_CO_TRY(CheckFileEnd(at, size));
    const NodeRef refused = RefusedBefore(node, at + size);
    if (!refused && Room::Fits(*session, {at, at + size})) co_return at;
    auto make_room = refused ? AwaitRoom(refused) : room_.Obtain(node, session, {at, at + size});
    const Status room = co_await std::move(make_room);
    if (room) continue;
    write_back_.EndUnlessWritten(node);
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
    co_await env_.Sleep(WriteBack::kRetryPeriod);
  }
}

void Writes::Accept(const NodeRef& node, uint64_t offset, Buffer bytes) {
  Session& session = *node->session();
  const uint64_t end = offset + bytes.size();
  session.uncommitted_bytes += bytes.size();
  session.pending.Add(env_, offset, std::move(bytes));
  session.overwrites = session.overwrites || offset < session.length;
  session.length = std::max(session.length, end);
  session.written_ns = env_.WallNanos();
  session.Touch(session.written_ns);
  session.last_write = env_.Now();
  session.idle.reset();
  if (!session.oldest_write) session.oldest_write = session.last_write;
  room_.Charge(node->active->session, {offset, end});
  write_back_.Accepted(node);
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
  if (flags.from_cache) node->may_have_pages = node->active->maps_pages = true;
  // The kernel sends a large direct write as several requests at once, and appended ones must not pass each other.
  FifoLock::Ticket turn;
  if (flags.append && !PICKET_MUTANT(mount_appends_in_order)) turn = co_await node->active->write_turn.Lock();
  auto admit = flags.from_cache ? AdmitPages(std::move(caller), node, offset, size)
                                : AdmitWrite(std::move(caller), node, offset, size, flags.append);
  PICKET_CO_ASSIGN(at, co_await std::move(admit));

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

}  // namespace picket::mount
