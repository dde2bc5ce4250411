#include "client/cli/engine/tree/mend.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <span>
#include <tuple>
#include <utility>

#include "client/blocking/error_map.h"
#include "client/cli/engine/copy/local_source.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/interrupt.h"
#include "common/base/error.h"
#include "picket/salvage.h"

namespace picket::cli {
namespace {

client::Result<> WriteRange(LocalSource& source, uint64_t offset, uint64_t length, client::Writer& writer) {
  if (auto moved = source.Seek(offset); !moved) return moved;
  while (length > 0) {
    const std::span<char> space = writer.Space();
    PICKET_ASSIGN(read, source.Read(space.data(), std::min<uint64_t>(space.size(), length)));
    if (read == 0) break;
    if (auto taken = writer.Advance(read); !taken) return taken;
    length -= read;
  }
  return {};
}

// Returns the ID of the new file's chunk.
client::Result<uint64_t> UploadChunk(client::Client& client, LocalSource& source, const client::FileStatus& file,
                                     const client::ChunkInfo& chunk, const std::string& path) {
  const uint64_t offset = chunk.index * file.chunk_size;
  const client::Error too_short{.kind = client::ErrorKind::kConflict,
                                .code = "CONFLICT",
                                .message = fmt::format("chunk {} ends at byte {}, but the copy is shorter",
                                                       HexId(chunk.id), offset + chunk.length),
                                .next_step = "use a copy of exactly this version of the file"};
  if (source.known_bytes() < offset + chunk.length) return std::unexpected(too_short);
  // The writer ID lets this take over from a run that was killed.
  PICKET_ASSIGN(writer, client.Create(path, {.overwrite = true,
                                             .replication = file.replication,
                                             .chunk_size = file.chunk_size,
                                             .mode = 0600,
                                             .writer_id = "picket chunk mend",
                                             .keep_attributes = false}));
  if (auto written = WriteRange(source, offset, chunk.length, *writer); !written) {
    std::ignore = writer->Abandon();
    return std::unexpected(written.error());
  }
  PICKET_TRY(writer->Close());
  PICKET_ASSIGN(chunks, client.Chunks(path));
  if (chunks.empty()) return std::unexpected(too_short);
  return chunks.front().id;
}

client::Result<> MendOneChunk(Context& context, client::Client& client, LocalSource& source,
                              const client::FileStatus& file, const client::ChunkInfo& chunk) {
  const Deferral deferral;
  const std::string path = "/.mend-" + HexId(chunk.id);
  const auto uploaded = UploadChunk(client, source, file, chunk, path);
  auto mended =
      uploaded ? client::MendChunk(context.ClientOptions(), chunk.id, *uploaded) : std::unexpected(uploaded.error());
  const auto removed = client.Remove(path, /*recursive=*/false, /*skip_trash=*/true);
  if (!removed && removed.error().kind != client::ErrorKind::kNotFound) {
    context.Warn(path, "this temporary file could not be removed: " + removed.error().message);
  }
  return mended;
}

// It only looks, because a guard or a volume lets none but its holder ask for a recovery.
client::Result<client::FileStatus> AwaitClosed(client::Client& client, const std::string& path, uint64_t generation) {
  constexpr std::chrono::milliseconds kPoll{100};
  constexpr int kMaxPolls = 900;
  const Deferral deferral;
  for (int poll = 1;; ++poll) {
    PICKET_ASSIGN(state, client.ShowLease(path));
    if (!state.open || (!state.lease.recovering && state.lease.generation != generation)) return state.status;
    if (poll < kMaxPolls && WaitFor(kPoll)) continue;
    return client::PublicFailure(Code::kWaitingFor, "its recovery has not ended yet: " + state.lease.waiting_for,
                                 "see its progress with 'picket lease show'");
  }
}

}  // namespace

bool LooksReadable(const client::ChunkInfo& chunk) {
  std::set<uint32_t> fragments;
  for (const client::ReplicaInfo& replica : chunk.replicas) {
    if (replica.readable && replica.fragment == 0) return true;
    if (replica.readable) fragments.insert(replica.fragment_index);
  }
  return chunk.coding && fragments.size() >= chunk.coding->data;
}

client::Result<std::optional<client::FileStatus>> CloseIfDamaged(Context& context, client::Client& client,
                                                                 const client::FileStatus& file) {
  if (!file.open) return std::nullopt;
  PICKET_ASSIGN(chunks, client.Chunks(file.path));
  PICKET_ASSIGN(before, client.ShowLease(file.path));
  bool recovering = false;
  for (const client::ChunkInfo& chunk : chunks) {
    // Only a recovery finds out that a member has lost its replica.
    const client::LeaseInfo& lease = before.lease;
    const bool awaited = lease.recovering && (!chunk.sealed || chunk.id == lease.open_chunk);
    if (!awaited && (chunk.sealed || LooksReadable(chunk))) continue;
    PICKET_ASSIGN(begun, client::RecoverDamagedChunk(context.ClientOptions(), chunk.id));
    recovering = recovering || begun;
  }
  if (!recovering) return std::nullopt;
  return AwaitClosed(client, file.path, before.lease.generation);
}

client::Result<std::vector<MendOutcome>> MendFile(Context& context, client::Client& client,
                                                  const client::FileStatus& file, const std::string& local) {
  PICKET_ASSIGN(source, LocalSource::Open(local));
  PICKET_ASSIGN(chunks, client.Chunks(file.path));
  std::vector<MendOutcome> outcomes;
  for (client::ChunkInfo& chunk : chunks) {
    if (!chunk.sealed || LooksReadable(chunk) || Interrupted()) continue;
    PICKET_ASSIGN(needed, client::ChunkNeedsMending(context.ClientOptions(), chunk.id));
    if (!needed) continue;
    auto result = MendOneChunk(context, client, source, file, chunk);
    outcomes.push_back({.chunk = std::move(chunk), .result = std::move(result)});
  }
  return outcomes;
}

}  // namespace picket::cli
