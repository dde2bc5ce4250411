#include "master/writing/service/chunk_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <tuple>

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/guards/volume_check.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/metadata/namespace/request_rules.h"
#include "master/metadata/namespace/special_files.h"
#include "master/writing/files/open_files.h"
#include "master/writing/files/read_grace.h"
#include "master/writing/files/session_access.h"
#include "master/writing/service/object_attributes.h"

namespace picket {
namespace {

// Most files have one chunk, which is found by its key, and so in the cache of rows; a scan goes to LevelDB.
Result<std::vector<ChunkRow>> ChunksOf(const ChunkTable& table, const Entry& file, uint64_t first, size_t limit) {
  if (file.inode.chunk_count() != 1 || first != 0 || file.as_of != kNow) {
    return table.OfFile(file.id, first, limit, file.as_of);
  }
  auto only = table.At(file.id, 0);
  if (!only) return Fail(only.error());
  std::vector<ChunkRow> chunks;
  if (*only) chunks.push_back(std::move(**only));
  return chunks;
}

// Reads the rows that GetFile will need.
void TouchRowsOf(const Namespace& names, const ChunkTable& table, const proto::GetFileRequest& request, size_t limit) {
  const bool by_inode = request.path().empty();
  const auto file = by_inode ? names.Get(InodeId(request.inode()), request.as_of()) : TargetOf(CheckAccess(names, request));
  if (!file) return;
  if (by_inode) std::ignore = names.PathOf(file->id);
  if (RulesOfRequest(request).describes_object) std::ignore = XattrsOf(names.store(), *file);
  std::ignore = ChunksOf(table, *file, request.first_index(), limit);
}

template <class Response>
Task<Result<Response>> Refused(Error error) {
  co_return Fail(std::move(error));
}

// A verified caller is checked after the admission instead, so that a retry gets its remembered response.
template <class Request>
Status CheckUnverified(const Namespace& names, const SessionTable& sessions, const Request& request) {
  return request.caller().verified() ? Status() : CheckSessionUser(names, sessions, request);
}

// Outside its grace, a file without a name is gone: its chunks leave it step by step, and the gaps would read as holes.
Result<Entry> FileByInode(const Namespace& names, const SessionTable& sessions, const proto::GetFileRequest& request) {
  const InodeId inode(request.inode());
  auto file = names.Get(inode, request.as_of());
  // A session is found by its user's name, which says nothing about a volume.
  if (file && !PICKET_MUTANT(volume_before_session)) PICKET_TRY(CheckVolumeReader(names, request.caller(), *file));
  const bool nameless = file && file->is_file() &&
                        (Namespace::IsDetached(file->inode) ||
                         (file->inode.kept_for() != 0 && !IsKeptFor(request.caller(), file->inode)));
  const bool gone = (nameless && !PICKET_MUTANT(read_nameless)) || (!file && file.error().code == Code::kNotFound);
  // No snapshot shows a file without a name: its row is the present one.
  if (gone && (nameless || request.as_of() == kNow)) {
    return Fail(Error(Code::kNotFound,
                      fmt::format("file {} does not exist any more: {}", ToString(inode), sessions.ends().OfFile(inode)))
                    .WithNextStep("open its path again; to read a file while it changes, read a snapshot of it"));
  }
  if (file && !HasSession(sessions, inode, request.caller())) PICKET_TRY(CheckReachable(names, request.caller(), *file));
  return file;
}

// Checks the writer and its quota. nullopt: the grant will be refused, and nothing is to be copied.
Result<std::optional<ChunkRow>> ChunkToReopen(const Namespace& names, SessionTable& sessions, const ChunkTable& chunks,
                                              const ChunkWriter& writer, const proto::GrantRequest& request) {
  PICKET_TRY(sessions.CheckWriter(writer.inode, writer.generation, writer.holder));
  uint64_t index = request.index();
  if (!request.has_index()) {
    const auto found = chunks.Get(writer.chunk);
    if (!found) return Fail(found.error());
    // The copy of a shared chunk has a new ID, which a repeated request would not name.
    if (!*found || (*found)->inode() != writer.inode.value || chunks.References(writer.chunk) != 0U)
      return std::nullopt;
    index = (*found)->index();
  }
  auto row = chunks.At(writer.inode, index);
  if (!row || !*row || names.quotas().all().empty() || sessions.Find(writer.inode)->HasOpen((*row)->id)) return row;
  const record::Chunk& chunk = (*row)->record;
  const auto file = names.Get(writer.inode);
  if (!file) return Fail(file.error());
  if (chunk.length() < file->inode.chunk_size()) {
    PICKET_TRY(QuotaLimits(names, request.checks_room()).CheckReopen(*file, chunk.index()));
  }
  return row;
}

}  // namespace

void ChunkService::Register(RpcServer* server) {
  server->Handle<proto::ADD_CHUNK>([this](auto request, Deadline deadline) {
    Status allowed = CheckUnverified(names_, sessions_, request);
    if (allowed) allowed = granter_.reconciler().CheckNotFilling(InodeId(request.inode()), ChunkId());
    return allowed ? add_.Run(std::move(request), std::move(deadline)) : Refused<proto::WriteGrant>(allowed.error());
  });
  server->Handle<proto::GRANT>(
      [this](auto request, Deadline deadline) { return Grant(std::move(request), std::move(deadline)); });
  server->Handle<proto::COMMIT_SEAL>(
      [this](auto request, Mono) {
        const Status allowed = CheckUnverified(names_, sessions_, request);
        return allowed ? seal_.Run(std::move(request)) : Refused<proto::CommitSealResponse>(allowed.error());
      });
  server->Handle<proto::GET_FILE>([this](auto request, Mono) { return GetFile(std::move(request)); });
  server->Handle<proto::DESCRIBE_CHUNK>([this](auto request, Mono) { return Describe(std::move(request)); });
}

Task<Result<proto::WriteGrant>> ChunkService::Grant(proto::GrantRequest request, Deadline deadline) {
  PICKET_CO_TRY(CheckUnverified(names_, sessions_, request));
  PICKET_CO_TRY(granter_.reconciler().CheckNotFilling(InodeId(request.inode()), ChunkId(request.chunk())));
  auto admission = co_await changes_.Admit<proto::WriteGrant>(request, proto::GRANT);
  if (!admission) co_return Fail(admission.error());
  if (admission->answer) {
    PICKET_CO_TRY(co_await store_.ReadBarrier());
    co_return standing_.Repeat(*admission->answer);
  }
  PICKET_CO_TRY(CheckVerifiedWriter(names_, sessions_, request));
  Granter::Ask ask;
  ask.writer = ChunkWriter{ChunkId(request.chunk()), InodeId(request.inode()), Generation(request.generation()),
                           ClientId(request.holder()), VerifiedUser(request.caller())};
  ask.acked_length = request.acked_length();
  for (uint64_t id : request.failed_servers()) ask.failed.push_back(ServerId(id));
  ask.slow = ServerId(request.slow_server());
  ask.reason = request.reason().substr(0, 200);
  ask.deadline = deadline.answer_by();
  ask.mutation = &admission->mutation;
  FifoLock::Ticket turn;
  if (const auto session = sessions_.Find(ask.writer.inode); session && session->shared()) {
    if (session->mode == proto::SHARED_LOCK) co_return Fail(Code::kConflict, "a shared lock does not allow writing");
    auto mine = co_await standing_.Turn(ask.writer.inode, deadline.at);
    if (!mine) co_return Fail(mine.error());
    turn = std::move(*mine);
    if (auto standing = standing_.Find(ask.writer, Version(request.version()), ask.failed)) {
      PICKET_CO_TRY(co_await store_.ReadBarrier());
      co_return std::move(*standing);
    }
  }
  const auto session = sessions_.Find(ask.writer.inode);
  const bool resumes = session && session->HasSuspended(ask.writer.chunk) && !PICKET_MUTANT(suspend_resumes);
  ask.reopen = request.reopen() || resumes;
  constexpr Nanos kToAskAgain = 5s;
  constexpr Nanos kToSend = 200ms;
  if (resumes) standing_.NoteResuming(session->inode, kToAskAgain);
  if (ask.reopen && copier_ != nullptr) {
    auto chunk = ChunkToReopen(names_, sessions_, chunks_, ask.writer, request);
    const uint64_t checked_at = store_.revision();
    Status writable;
    if (chunk && *chunk) {
      writable = co_await copier_->MakeWritableFor(ask.writer.inode, {**chunk}, ask.deadline, request.checks_room());
    }
    // Its client would wait for servers, while the program could make room if it were told.
    if (request.checks_room() && !writable && writable.error().code == Code::kUnavailable) {
      if (const auto file = names_.Get(ask.writer.inode)) PICKET_CO_TRY(add_.CheckNotFull(*file));
    }
    // A writer that repairs its pipeline takes SAFE_MODE as final, unless it keeps what it has accepted.
    if (resumes && !request.checks_room() && !writable && writable.error().code == Code::kSafeMode) {
      writable.error().code = Code::kWaitingFor;
    }
    PICKET_CO_TRY(writable);
    // The copy of a shared chunk has taken its place.
    if (store_.revision() != checked_at) chunk = ChunkToReopen(names_, sessions_, chunks_, ask.writer, request);
    if (!chunk) co_return Fail(chunk.error());
    if (*chunk) ask.writer.chunk = (*chunk)->id;
    ask.may_reopen = [this, writer = ask.writer, request] {
      const auto checked = ChunkToReopen(names_, sessions_, chunks_, writer, request);
      return checked ? Status() : Fail(checked.error());
    };
  }
  auto granted = co_await granter_.Grant(std::move(ask));
  if (resumes && granted) standing_.NoteResuming(session->inode, kToSend);
  co_return granted;
}

Task<Result<proto::GetFileResponse>> ChunkService::GetFile(proto::GetFileRequest request) {
  const uint32_t limit = request.limit() == 0 ? kChunksPage : std::min(request.limit(), kChunksPage);
  if (store_.ReadsAreSlow()) co_await store_.ReadWithoutWaiting([&] { TouchRowsOf(names_, chunks_, request, limit + 1); });
  MetaStore::ReadScope scope(store_);
  Result<Entry> file = Fail(Code::kInvalidArgument, "a path or an inode is needed");
  if (!request.path().empty()) {
    file = TargetOf(CheckAccess(names_, request));
  } else if (request.inode() != 0) {
    file = FileByInode(names_, sessions_, request);
  }
  const proto::Caller& caller = request.caller();
  const bool verified_by_inode = caller.verified() && request.path().empty();
  bool with_tokens = caller.verified() && keys_ != nullptr;
  if (file && verified_by_inode) {
    // A writer may ask where its chunks are, but gets no read token for that.
    const Status readable = CheckReadable(names_, caller, *file);
    if (!readable && !HasSession(sessions_, file->id, caller)) file = Fail(readable.error());
    with_tokens = with_tokens && (readable || PICKET_MUTANT(token_needs_read));
  } else if (file && request.path().empty() && !HasSession(sessions_, file->id, caller)) {
    if (const auto allowed = CheckAccess(names_, request); !allowed) file = Fail(allowed.error());
  }
  if (!file && request.path().empty() && request.as_of() == kNow && request.ended_generation() == 0) {
    auto removed = names_.Get(InodeId(request.inode()));
    if (removed && removed->is_file() && ReadGrace(names_).MayRead(caller, *removed)) file = std::move(removed);
  }
  if (file && file->is_directory()) {
    file = Fail(Code::kIsDirectory, Quoted(request.path()) + " is a directory");
  }
  if (file && file->inode.has_special()) {
    if (const Status plain = CheckHasContent(*file, "file " + ToString(file->id)); !plain) file = Fail(plain.error());
  }
  proto::GetFileResponse response;
  if (file) {
    auto chunks = ChunksOf(chunks_, *file, request.first_index(), limit + 1);
    if (!chunks) co_return Fail(chunks.error());
    response.set_more(chunks->size() > limit);
    if (chunks->size() > limit) chunks->pop_back();
    for (const ChunkRow& chunk : *chunks) {
      proto::ChunkLocation* const location = response.add_chunks();
      *location = view_.Describe(chunk, request.all_replicas());
      if (request.all_replicas() && file->as_of == kNow) {
        const auto wanted = chunks_.WantedReplication(chunk, file->inode.replication());
        if (!wanted) co_return Fail(wanted.error());
        if (*wanted > file->inode.replication()) location->set_snapshot_replication(*wanted);
      }
      if (location_hook_) PICKET_CO_TRY(location_hook_(chunk, location));
      if (with_tokens) *location->mutable_token() = keys_->IssueReadToken(chunk.id, caller.user());
      if (!caller.verified()) location->mutable_token()->set_user(caller.user());  // for the disks' queues
    }
    const auto session = file->as_of == kNow ? sessions_.Find(file->id) : std::nullopt;
    *response.mutable_status() = StatusWithSession(*file, session);
    if (RulesOfRequest(request).describes_object && !request.path().empty()) {
      PICKET_CO_TRY(DescribeObject(store_, names_, caller, *file, response.mutable_status()));
    }
    if (file->as_of == kNow && Namespace::IsDetached(file->inode)) response.mutable_status()->set_link_count(0);
    if (verified_by_inode) {  // the caller may be unable to list the directory
      response.mutable_status()->clear_name();
      response.mutable_status()->clear_trashed_from();
    }
    if (request.ended_generation() != 0) {
      response.set_end_reason(sessions_.ends().OfSession(file->id, Generation(request.ended_generation())));
    }
    response.set_read_grace_ms(static_cast<uint32_t>(read_grace_ / 1ms));
  }
  response.set_revision(scope.End());
  PICKET_CO_TRY(co_await store_.Durable(response.revision()));
  if (!file) co_return Fail(file.error());
  co_return response;
}

Task<Result<proto::DescribeChunkResponse>> ChunkService::Describe(proto::DescribeChunkRequest request) {
  const ChunkId id(request.chunk());
  auto record = chunks_.Get(id);
  if (!record) co_return Fail(record.error());
  if (!*record) co_return Fail(Code::kNotFound, "there is no chunk " + ToString(id));
  PICKET_CO_TRY(CheckChunkReadable(names_, request.caller(), id, InodeId((*record)->inode())));
  proto::DescribeChunkResponse response;
  response.set_replication((*record)->replication());
  if ((*record)->inode() != 0) {
    auto path = names_.PathOf(InodeId((*record)->inode()));
    if (!path) co_return Fail(path.error());
    if (*path) response.set_path(VisiblePath(names_, request.caller(), (*path)->ToString()));
  }
  *response.mutable_chunk() = view_.Describe(ChunkRow{id, std::move(**record)}, true);
  response.set_revision(store_.revision());
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

}  // namespace picket
