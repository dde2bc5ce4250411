#include "master/writing/service/stream_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "common/rpc/error_proto.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/writing/files/file_room.h"
#include "master/writing/files/session_access.h"
#include "master/writing/files/trash.h"
#include "master/writing/service/open_service.h"
#include "master/writing/write/add_chunk.h"

namespace picket {
namespace {

// A native writer follows its file into the trash. To an HDFS client, a deleted file is gone.
bool IsInTrash(const Namespace& names, InodeId inode) {
  const auto path = names.PathOf(inode);
  return path && *path && Trash::Contains(**path);
}

// Begins the message with the file's path, which some calls of an HDFS client do not carry. If the file has no path
// that the caller may see, it is the one that the caller gave.
Error WithPath(const Namespace& names, InodeId inode, const proto::StreamName& name, const proto::Caller& caller,
               Error error) {
  const Path given = Path::Parse(name.path()).value_or(Path());
  const auto now = names.PathOf(inode);
  const Path& path = now && *now && IsVisible(names, caller, **now, given) ? **now : given;
  if (!path.is_root()) error.message = fmt::format("{}: {}", path.Quoted(), error.message);
  return error;
}

}  // namespace

StreamService::StreamService(Env& env, MetaStore& store, Changes changes, Namespace& names, SessionTable& sessions,
                             OpenFiles& files, ChunkTable& chunks, ChunkView& view, ReservedChunks& reserved,
                             Recoverer& recoverer, Options options)
    : env_(env),
      store_(store),
      changes_(changes),
      names_(names),
      sessions_(sessions),
      files_(files),
      chunks_(chunks),
      view_(view),
      reserved_(reserved),
      recoverer_(recoverer),
      options_(std::move(options)) {}

void StreamService::Register(RpcServer* server) {
  server->Handle<proto::FIND_STREAM>([this](auto request, Mono) { return Find(std::move(request)); });
  server->Handle<proto::TAKE_OVER>(
      [this](auto request, Mono deadline) { return TakeOver(std::move(request), deadline); });
  changes_.Register<proto::PUBLISH_LENGTH, &StreamService::PublishLength>(server, this);
  changes_.Register<proto::CLOSE_STREAM, &StreamService::Close>(server, this);
  server->Handle<proto::RENEW_HOLDER>([this](auto request, Mono) { return Renew(std::move(request)); });
}

Result<InodeId> StreamService::InodeOf(const proto::StreamName& name, const proto::Caller& caller) const {
  if (name.inode() != 0) return InodeId(name.inode());
  const Generation first(name.first_generation());
  if (const InodeId inode = sessions_.OfFirstGeneration(first)) return inode;
  // The session has ended, or the client knows no generation. The path says which file to explain.
  PICKET_ASSIGN(file, TargetOf(names_.Resolve(&caller, name.path(), Purpose::kExempt)));
  return file.id;
}

Result<StreamService::Stream> StreamService::Resolve(const proto::StreamName& name, const proto::Caller& caller) const {
  PICKET_ASSIGN(inode, InodeOf(name, caller));
  const ClientId holder(name.holder());
  PICKET_TRY(CheckSessionUser(names_, sessions_, inode, holder, &caller));
  auto session = sessions_.Find(inode);
  Generation named(name.inode() != 0 ? name.generation() : name.first_generation());
  if (!named && name.inode() == 0 && session) named = session->generation;
  const bool of_session = session && named <= session->generation &&
                          (named >= session->first_generation || PICKET_MUTANT(stream_first_generation));
  const bool held = of_session && (session->successor ? session->successor->client == holder : session->Holds(holder));
  const auto refuse = [&](Error error) { return Fail(WithPath(names_, inode, name, caller, std::move(error))); };
  if (!held) {
    const Status writer = named ? sessions_.CheckWriter(inode, named, holder) : Status();
    if (!writer) return refuse(writer.error());
    return refuse(
        Error(Code::kNotLeaseHolder, fmt::format("this client has no write session on file {}", ToString(inode)))
            .WithNextStep("open the file again to write"));
  }
  PICKET_ASSIGN(file, names_.Get(inode));
  if (IsInTrash(names_, inode)) {
    return refuse(Error(Code::kNotFound, fmt::format("file {} was deleted while it was written", ToString(inode)))
                      .WithNextStep("stop writing; what was written is in the trash"));
  }
  if (session->shared() || session->lock || file.inode.replaces() != 0) {
    return Fail(Code::kInvalidArgument,
                fmt::format("session {} of file {} is a lock, a record append or a pending overwrite, and no stream",
                            session->generation.ToString(), ToString(inode)));
  }
  PICKET_TRY(sessions_.CheckLocks(*session));
  return Stream{std::move(file), std::move(*session)};
}

Result<StreamService::Stream> StreamService::ResolveSettled(const proto::StreamName& name,
                                                            const proto::Caller& caller) const {
  auto stream = Resolve(name, caller);
  if (!stream || !stream->session.recovering) return stream;
  Error error(Code::kWaitingFor, fmt::format("file {} is being recovered for its writer", ToString(stream->file.id)));
  error.retry_after_ms = 100;
  return Fail(std::move(error).WithNextStep("to see how far it is: picket lease ls"));
}

Status StreamService::CheckMayGrow(const Entry& file) const {
  PICKET_TRY(QuotaLimits(names_).CheckGrowth(file));
  PICKET_TRY(QuotaLimits(names_).CheckCopyOnWrite(file, file.inode.length() / file.inode.chunk_size()));
  const uint32_t needed = std::min(options_.min_write_replicas, file.inode.replication());
  const uint32_t live = options_.live_servers();
  if (live >= needed) return {};
  return Fail(
      Error(Code::kNotEnoughReplicas, fmt::format("file {} needs {} chunkservers (min_write_replicas), and {} are live",
                                                  ToString(file.id), needed, live))
          .WithNextStep("see which servers are missing with: picket admin report"));
}

proto::StreamState StreamService::StateOf(const Stream& stream) const {
  proto::StreamState state;
  state.set_revision(store_.revision());
  *state.mutable_status() = StatusWithSession(stream.file, stream.session);
  state.set_generation(stream.session.generation.value);
  state.set_chunk_open(!stream.session.open_chunks.empty());
  state.set_durable_chunks(stream.session.durable_chunks);
  return state;
}

// A mount may ask just as it closes the file, so a refusal is no fencing event.
Result<proto::StreamState> StreamService::LookAtRoom(const proto::FindStreamRequest& request) const {
  const InodeId inode(request.name().inode());
  const ClientId holder(request.name().holder());
  PICKET_TRY(CheckSessionUser(names_, sessions_, inode, holder, &request.caller()));
  const auto session = sessions_.Find(inode);
  if (!session || !session->Holds(holder) || session->generation.value != request.name().generation()) {
    return Fail(Code::kNotLeaseHolder, fmt::format("this client has no write session on file {}", ToString(inode)));
  }
  PICKET_ASSIGN(file, names_.Get(inode));
  PICKET_ASSIGN(room, RoomFor(names_, chunks_, file, request.room()));
  proto::StreamState state;
  state.set_revision(store_.revision());
  *state.mutable_room() = std::move(room);
  return state;
}

Result<proto::StreamState> StreamService::Look(const proto::FindStreamRequest& request) {
  PICKET_ASSIGN(stream, ResolveSettled(request.name(), request.caller()));
  PICKET_TRY(changes_.AdmitRepeatable(request, proto::FIND_STREAM));
  const Entry& file = stream.file;
  const ClientId holder(request.name().holder());
  if (request.exact() && !PICKET_MUTANT(stream_own_generation)) {
    const Status writer = sessions_.CheckWriter(file.id, Generation(request.name().generation()), holder);
    if (!writer) return Fail(WithPath(names_, file.id, request.name(), request.caller(), writer.error()));
  }
  if (request.to_grow()) {
    const Status grows = CheckMayGrow(file);
    if (!grows && grows.error().code == Code::kQuotaExceeded) names_.quotas().NoteRefused(file.id);
    if (!grows) return Fail(WithPath(names_, file.id, request.name(), request.caller(), grows.error()));
    PICKET_ASSIGN(free_bytes, QuotaLimits(names_).FreeBytes(file));
    // An HDFS client learns the cause of a refusal only when it asks for a block, so none may come within the block.
    if (!PICKET_MUTANT(quota_admitted)) names_.quotas().Admit(file.id, file.inode, free_bytes);
  }
  proto::StreamState state = StateOf(stream);
  if (request.exact() && file.inode.chunk_count() > 0) {
    PICKET_ASSIGN(last, chunks_.At(file.id, file.inode.chunk_count() - 1));
    if (last) *state.mutable_last_chunk() = view_.Describe(*last, false);
  }
  if (request.reserve() && file.inode.chunk_count() == 0 && file.inode.length() == 0 && sessions_.MayReserve(file.id)) {
    auto grant = reserved_.Reserve(state.status(), stream.session.generation, holder, request.preferred_host(),
                                   VerifiedUser(request.caller()));
    if (grant) *state.mutable_reserved() = std::move(*grant);
  }
  return state;
}

Task<Result<proto::StreamState>> StreamService::Find(proto::FindStreamRequest request) {
  auto state = request.has_room() ? LookAtRoom(request) : Look(request);
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return state;
}

std::optional<proto::StreamState> StreamService::BeginTakeOver(Stream stream, const std::string& reason, Batch* batch) {
  Entry& file = stream.file;
  // The admission of the writer's block does not survive a change of master, nor cover a copy for a snapshot.
  const uint64_t index = file.inode.length() / file.inode.chunk_size();
  Status room = QuotaLimits(names_).CheckReopen(file, index);
  if (room) room = QuotaLimits(names_).CheckCopyOnWrite(file, index);
  const bool sealed = stream.session.open_chunks.empty();
  if (!sealed || !PICKET_MUTANT(takeover_generation)) stream.session = sessions_.TakeOver(batch, file.id, reason);
  file.inode.set_generation(stream.session.generation.value);
  names_.PutUnchanged(batch, file);
  if (!sealed) return std::nullopt;
  proto::StreamState state = StateOf(stream);
  state.set_over_quota(!room && room.error().code == Code::kQuotaExceeded);
  return state;
}

Task<Result<proto::StreamState>> StreamService::TakeOver(proto::TakeOverRequest request, Mono deadline) {
  PICKET_CO_ASSIGN(admitted, co_await changes_.Admit<proto::StreamState>(request, proto::TAKE_OVER));
  if (admitted.answer) co_return std::move(*admitted.answer);
  Mutation& mutation = admitted.mutation;
  for (;;) {
    PICKET_CO_TRY(store_.CheckWritable());
    Recoverer::Ask ask;
    ask.reason = "its writer went on through another gateway";
    ask.deadline = deadline;
    std::optional<proto::StreamState> state;
    const Status begun = mutation.Apply([&](Batch* batch) -> Status {
      PICKET_ASSIGN(stream, Resolve(request.name(), request.caller()));
      ask.inode = stream.file.id;
      if (stream.session.recovering || recoverer_.Runs(ask.inode)) return {};
      state = BeginTakeOver(std::move(stream), ask.reason, batch);
      if (state) mutation.Remember(batch, &*state);
      return {};
    });
    if (!begun) co_return Fail(co_await mutation.Refuse(begun.error()));
    if (state) co_return co_await mutation.Finish<proto::StreamState>(std::move(*state));
    // That batch is not awaited: the recovery's first one comes after it, and nothing else may start one in between.
    ask.mutation = mutation.ForJob(request);
    auto recovered = co_await recoverer_.Recover(std::move(ask));
    if (!recovered && recovered.error().code != Code::kNotFound) co_return Fail(recovered.error());
  }
}

Status StreamService::Extend(uint64_t length, Entry* file, Batch* batch) {
  if (file->inode.volume() == 0 || length > AddChunk::kMaxFileBytes) {
    return Fail(Code::kInvalidArgument,
                fmt::format("a session extends only a file in a volume, to at most {} bytes", AddChunk::kMaxFileBytes));
  }
  file->inode.set_length(std::max(file->inode.length(), length));
  names_.PutInode(batch, file);
  return {};
}

Result<proto::StreamState> StreamService::PublishLength(const proto::PublishLengthRequest& request, Batch* batch) {
  const proto::StreamName& name = request.name();
  PICKET_ASSIGN(stream, Resolve(name, request.caller()));
  const Entry& file = stream.file;
  if (!PICKET_MUTANT(publish_generation)) {
    PICKET_TRY(sessions_.CheckWriter(file.id, Generation(name.generation()), ClientId(name.holder())));
  }
  if (request.extends()) {
    PICKET_TRY(Extend(request.length(), &stream.file, batch));
    return StateOf(stream);
  }
  const uint64_t most =
      stream.session.open_chunks.empty() ? file.inode.length() : file.inode.chunk_count() * file.inode.chunk_size();
  if (request.length() > most && !PICKET_MUTANT(publish_within_chunks)) {
    return Fail(WithPath(names_, file.id, name, request.caller(),
                         Error(Code::kConflict, fmt::format("the length cannot be {} bytes: at most {} are stored",
                                                            request.length(), most))
                             .WithNextStep("flush the bytes first")));
  }
  stream.session = sessions_.PublishLength(batch, file.id, request.length());
  return StateOf(stream);
}

Result<proto::CloseResponse> StreamService::Close(const proto::CloseStreamRequest& request, Batch* batch) {
  PICKET_ASSIGN(stream, ResolveSettled(request.name(), request.caller()));
  PICKET_TRY(files_.CheckAllSealed(stream.file));
  const uint64_t length = stream.file.inode.length();
  if (request.has_length() && request.length() != length && !PICKET_MUTANT(stream_close_length)) {
    return Fail(Error(Code::kConflict, fmt::format("file {} cannot be closed at {} bytes: {} are stored",
                                                   ToString(stream.file.id), request.length(), length))
                    .WithNextStep("write the file again"));
  }
  const Status fits = QuotaLimits(names_).CheckLastBlock(stream.file);
  if (!fits && fits.error().code != Code::kQuotaExceeded) return Fail(fits.error());
  PICKET_ASSIGN(closed, files_.Close(batch, std::move(stream.file), 0));
  proto::CloseResponse response;
  *response.mutable_status() = files_.StatusOf(closed);
  HideUnlistedName(names_, request.caller(), closed, response.mutable_status());
  if (!fits) ToProto(fits.error(), response.mutable_over_quota());
  return response;
}

Task<Result<proto::RenewResponse>> StreamService::Renew(proto::RenewHolderRequest request) {
  const ClientId holder(request.holder());
  constexpr size_t kPage = 256;
  StepPacer pacer(env_);
  for (InodeId after;;) {
    const auto page = sessions_.OfHolder(holder, after, kPage);
    for (const auto& [inode, generation] : page) {
      co_await pacer.Pace();
      const Status own = CheckSessionUser(names_, sessions_, inode, holder, &request.caller());
      // Anybody can open a file under this holder id, and that must not stop the renewal of the caller's sessions.
      if (!own && request.caller().verified() && !PICKET_MUTANT(renew_skips_others)) continue;
      PICKET_CO_TRY(own);
      if (!IsInTrash(names_, inode)) sessions_.Renew(inode, generation, holder);
    }
    if (page.size() < kPage) break;
    after = page.back().first;
  }
  proto::RenewResponse response;
  response.set_revision(store_.revision());
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

}  // namespace picket
