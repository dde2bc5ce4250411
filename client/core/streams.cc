#include "client/core/streams.h"

#include "client/core/read/chunk_reader.h"
#include "client/core/write/write_patience.h"
#include "client/core/write/write_session.h"

namespace picket::streams {
namespace {

template <class Request>
Request RequestFor(const proto::StreamName& name) {
  Request request;
  *request.mutable_name() = name;
  return request;
}

// REQUIRES: the file has a chunk.
Task<Result<uint64_t>> ReadableLength(FileSystem* fs, const proto::StreamState& state) {
  const FileView file(state.status());
  const uint64_t last = state.status().chunk_count() - 1;
  fs->chunks()->ForgetOlder(file, last, state.revision());
  PICKET_CO_ASSIGN(probe, co_await ChunkReader::Read(fs->chunks(), file, last, 0, 0));
  co_return last* state.status().chunk_size() + probe.readable;
}

}  // namespace

Task<Result<proto::StreamState>> Find(FileSystem* fs, const proto::StreamName& name) {
  return fs->Ask<proto::StreamState>(proto::FIND_STREAM, RequestFor<proto::FindStreamRequest>(name));
}

Task<Result<proto::StreamState>> FindToGrow(FileSystem* fs, proto::StreamName name) {
  auto request = RequestFor<proto::FindStreamRequest>(name);
  request.set_to_grow(true);
  // A master that was paused or cut off has yet to hear from its servers, and Java does not ask for a block twice.
  Env& env = fs->env();
  for (const Mono end = env.Now() + PlacementPatience::kLimit;; co_await env.Sleep(500ms)) {
    auto state = co_await fs->Ask<proto::StreamState>(proto::FIND_STREAM, request);
    if (state || state.error().code != Code::kNotEnoughReplicas || env.Now() >= end) co_return state;
  }
}

Task<Result<proto::StreamState>> FindToWrite(FileSystem* fs, const proto::StreamName& name, uint64_t offset) {
  auto request = RequestFor<proto::FindStreamRequest>(name);
  request.set_exact(true);
  request.set_reserve(offset == 0);
  request.set_preferred_host(fs->options().local_host);
  return fs->Ask<proto::StreamState>(proto::FIND_STREAM, request);
}

Result<std::shared_ptr<WriteSession>> Adopt(FileSystem* fs, ClientId holder, proto::StreamState state, bool sync) {
  OpenedSession opened;
  opened.status.Swap(state.mutable_status());
  opened.generation = state.generation();
  opened.live_servers = opened.status.replication();
  opened.durable_chunks = state.durable_chunks();
  if (state.has_last_chunk()) opened.last_chunk = std::move(*state.mutable_last_chunk());
  if (state.reserved().chain_size() > 0) opened.reserved = std::move(*state.mutable_reserved());
  WriteSessionOptions how{.path = "file " + ToHex(opened.status.inode()), .sync = sync, .adopted_for = holder};
  return fs->StartSession(std::move(opened), std::move(how));
}

Task<Result<proto::StreamState>> TakeOver(FileSystem* fs, const proto::StreamName& name) {
  return fs->Change<proto::StreamState>(proto::TAKE_OVER, RequestFor<proto::TakeOverRequest>(name));
}

Task<Status> PublishLength(FileSystem* fs, proto::StreamName name, uint64_t at_least) {
  PICKET_CO_ASSIGN(state, co_await Find(fs, name));
  const proto::FileStatus& file = state.status();
  if (!state.chunk_open() || file.chunk_count() == 0) co_return Status();
  const auto readable = co_await ReadableLength(fs, state);
  if (!readable && readable.error().code != Code::kPermissionDenied) co_return Fail(readable.error());
  auto request = RequestFor<proto::PublishLengthRequest>(name);
  request.mutable_name()->set_inode(file.inode());
  request.mutable_name()->set_generation(state.generation());
  request.set_length(readable.value_or(at_least));
  if (request.length() <= std::max(file.length(), file.published_length())) co_return Status();
  const auto published = co_await fs->Change<proto::StreamState>(proto::PUBLISH_LENGTH, std::move(request));
  if (published) co_return Status();
  if (published.error().code != Code::kStaleGeneration) co_return Fail(published.error());
  // A takeover has sealed these bytes in the meantime, unless the session has ended.
  PICKET_CO_TRY(co_await Find(fs, name));
  co_return Status();
}

Task<Result<proto::CloseResponse>> Close(FileSystem* fs, const proto::StreamName& name,
                                         std::optional<uint64_t> length) {
  auto request = RequestFor<proto::CloseStreamRequest>(name);
  if (length) request.set_length(*length);
  return fs->Change<proto::CloseResponse>(proto::CLOSE_STREAM, std::move(request));
}

Task<Result<proto::RenewResponse>> RenewAll(FileSystem* fs, ClientId holder) {
  proto::RenewHolderRequest request;
  request.set_holder(holder.value);
  return fs->Ask<proto::RenewResponse>(proto::RENEW_HOLDER, request);
}

}  // namespace picket::streams
