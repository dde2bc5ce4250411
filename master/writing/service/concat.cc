#include "master/writing/service/concat.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/shell_word.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/set_id.h"
#include "master/metadata/namespace/content_tag.h"
#include "master/metadata/namespace/directory_count.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/writing/files/describe_holder.h"
#include "master/writing/files/file_limits.h"
#include "master/writing/files/session_access.h"

namespace picket {
namespace {

Error Breaks(const Path& path, std::string rule) {
  return Error(Code::kInvalidArgument, fmt::format("{} {}", path.Quoted(), rule));
}

Status CheckFull(const Path& path, const Entry& file) {
  const uint64_t rest = file.inode.length() % file.inode.chunk_size();
  if (rest == 0 || PICKET_MUTANT(concat_full)) return {};
  return Fail(Breaks(path, fmt::format("ends {} bytes into a chunk of {}: only the last source may", rest,
                                       file.inode.chunk_size()))
                  .WithNextStep("put it last, or copy its content instead"));
}

// Moving does not change a chunk, so a coded one is decoded only if a copy or a snapshot needs it where it is.
bool MovesCoded(const Namespace& names, const ChunkTable& chunks, const ChunkRow& chunk) {
  return chunk.record.has_coding() && chunks.References(chunk.id) == 1U &&
         names.snapshots().CheckOwn(chunk.id, chunk.record);
}

// False if a copy shares the chunk or a snapshot shows it.
Result<bool> MayMoveChunk(const Namespace& names, const ChunkTable& chunks, const ChunkRow& chunk) {
  const Status own = chunks.CheckOwn(chunk.id, chunk.record);
  if (own || PICKET_MUTANT(concat_snapshot) || MovesCoded(names, chunks, chunk)) return true;
  if (own.error().code == Code::kWaitingFor || own.error().code == Code::kSuperseded) return false;
  return Fail(own.error());
}

Status CheckSize(const Namespace& names, const proto::ConcatRequest& request) {
  if (static_cast<size_t>(request.sources_size()) > Concat::kMaxSources) {
    return Fail(Code::kInvalidArgument,
                fmt::format("{} sources at once; the limit is {}", request.sources_size(), Concat::kMaxSources));
  }
  DirectoryCount directories(names);
  PICKET_TRY(directories.Add(request.target()));
  for (int counted = 0; const std::string& source : request.sources()) {
    PICKET_TRY(directories.Add(source));
    ++counted;
    if (!directories.exceeded() || PICKET_MUTANT(concat_directories)) continue;
    return Fail(Error(Code::kInvalidArgument,
                      fmt::format("the paths of {} and its first {} sources pass through more than {} directories",
                                  Quoted(request.target()), counted, DirectoryCount::kLimit))
                    .WithNextStep("concatenate fewer sources at a time"));
  }
  return {};
}

}  // namespace

void Concat::Register(RpcServer* server) {
  server->Handle<proto::CONCAT>([this](auto request, Mono deadline) { return Run(std::move(request), deadline); });
}

Task<Result<proto::ConcatResponse>> Concat::Run(proto::ConcatRequest request, Mono deadline) {
  // Not left to the change, before which the order of changes is checked at every path.
  Status fits;
  co_await names_.store().ReadWithoutWaiting([&] { fits = CheckSize(names_, request); });
  if (!fits) {
    auto admitted = co_await changes_.Admit<proto::ConcatResponse>(request, proto::CONCAT);
    if (!admitted) co_return Fail(admitted.error());
    if (admitted->answer) co_return std::move(*admitted->answer);
    co_return Fail(co_await admitted->mutation.Refuse(fits.error()));
  }
  const auto reading = watch_.Begin([this](const ChunkRow& chunk) { return MayMoveChunk(names_, chunks_, chunk); });
  co_await ReadSources(request, reading.get());
  Sharing sharing;
  Status unshared;
  const std::function<Result<proto::ConcatResponse>(const proto::ConcatRequest&, Batch*)> change =
      [this, &reading, &sharing, &unshared](const proto::ConcatRequest& r, Batch* batch) {
        return unshared ? Change(r, reading.get(), batch, &sharing) : Fail(unshared.error());
      };
  auto response = co_await changes_.Run(request, proto::CONCAT, change);
  if (sharing.empty()) co_return response;
  // That refusal was kWaitingFor, which is not remembered.
  for (const auto& [file, shared] : sharing) {
    if (unshared) unshared = co_await make_writable_(file, shared, deadline);
  }
  if (unshared) co_await ReadSources(request, reading.get());
  co_return co_await changes_.Run(std::move(request), proto::CONCAT, change);
}

Task<> Concat::ReadSources(const proto::ConcatRequest& request, ChunkReading* reading) const {
  constexpr int kMaxPasses = 4;  // then the commit reads what is missing
  Resolved known;
  std::string_view known_path;
  StepPacer pacer(env_, [&known_path] { known_path = {}; });
  for (int pass = 0; pass < kMaxPasses; ++pass) {
    const uint64_t drops = reading->drops();
    size_t left = kMaxChunks + 1;  // one more shows that they are too many
    std::set<InodeId> directories;
    for (const std::string& path : request.sources()) {
      co_await pacer.Pace();
      auto source = names_.ResolveAfter(known, known_path, &request.caller(), path, Purpose::kLive, Reveals::kPaths);
      if (!source || !source->id || left == 0) break;
      known = std::move(*source);
      known_path = path;
      if (directories.insert(known.directory->id).second) names_.snapshots().PrepareChange(known.directory->id);
      names_.snapshots().PrepareChange(known.id);
      left -= co_await reading->Prepare(&pacer, known.id, left);
    }
    if (reading->drops() == drops) co_return;  // a drop takes the earlier sources too
  }
}

Result<Entry> Concat::File(const Resolved& at) const {
  const Path& path = at.path;
  PICKET_TRY(CheckOutsideTrash(path));
  PICKET_TRY(at.CheckExists());
  Result<Entry> file = *at.target;
  if (file->is_directory()) return Fail(Code::kIsDirectory, fmt::format("{} is a directory", path.Quoted()));
  const auto session = sessions_.Find(file->id);
  if (!session || PICKET_MUTANT(concat_closed)) return file;
  return Fail(Error(Code::kLeaseConflict,
                    fmt::format("{} is not closed: its lease is held by {}", path.Quoted(), DescribeHolder(*session)))
                  .WithTokens(0, session->generation.value)
                  .WithHolder(ToString(session->holder()))
                  .WithNextStep(fmt::format("wait until it is closed, or revoke the lease: picket lease recover {}",
                                            ShellWord(path.ToString()))));
}

Status Concat::CheckSource(const Path& path, const Entry& source, const Path& target_path, const Entry& target) const {
  if (Namespace::HasOtherNames(source.inode) && !PICKET_MUTANT(concat_linked)) {
    return Fail(Breaks(path, "has other names, which would lose its content").WithNextStep("copy its content instead"));
  }
  if (source.inode.chunk_size() != target.inode.chunk_size()) {
    return Fail(Breaks(path, fmt::format("has chunks of {} bytes, {} of {}", source.inode.chunk_size(),
                                         target_path.Quoted(), target.inode.chunk_size()))
                    .WithNextStep("copy its content instead"));
  }
  if (source.inode.replication() != target.inode.replication()) {
    return Fail(Breaks(path, fmt::format("has a replication of {}, {} of {}", source.inode.replication(),
                                         target_path.Quoted(), target.inode.replication()))
                    .WithNextStep("copy its content instead"));
  }
  return {};
}

Result<Concat::Plan> Concat::Check(const proto::ConcatRequest& request, ChunkReading* reading) const {
  PICKET_TRY(CheckSize(names_, request));  // a rename may have made a path that begins at an inode longer
  auto places = CheckAccess(names_, request);
  if (!places) return Fail(places.error());
  Resolved& into = places->front();
  PICKET_TRY(files_.CheckConditionsAt(request.conditions(), into));
  auto target = File(into);
  if (!target) return Fail(target.error());
  if (request.sources().empty()) return Fail(Code::kInvalidArgument, "no source to concatenate is named");
  std::vector<Source> sources;
  std::set<InodeId> named{target->id};
  std::vector<Entry> directories;
  Sharing sharing;
  Status unshared;
  std::map<InodeId, uint64_t> bytes_from;
  size_t moved = 0;
  for (Resolved& at : std::span(*places).subspan(1)) {
    auto file = File(at);
    if (!file) return Fail(file.error());
    if (file->id == target->id) return Fail(Breaks(at.path, "is the target and cannot be a source too"));
    if (!named.insert(file->id).second) return Fail(Breaks(at.path, "is named twice"));
    PICKET_TRY(CheckSource(at.path, *file, into.path, *target));
    PICKET_TRY(sources.empty() ? CheckFull(into.path, *target) : CheckFull(sources.back().path, sources.back().entry));
    if (!bytes_from.contains(at.directory->id)) directories.push_back(*at.directory);
    bytes_from[at.directory->id] += file->inode.stored_bytes() * file->inode.replication();
    const auto chunks = reading->Of(file->id, kMaxChunks - moved + 1);
    if (!chunks) return Fail(chunks.error());
    std::vector<ChunkRow> rows;
    rows.reserve(chunks->size());
    for (const CheckedChunk& chunk : *chunks) {
      rows.push_back(chunk.row);
      if (chunk.passed) continue;
      if (chunk.references > 0) {
        sharing[file->id].push_back(chunk.row);
        continue;
      }
      return Fail(Error(Code::kConflict, fmt::format("{} is in a snapshot: its chunks stay in their file", at.path.Quoted()))
                      .WithNextStep("copy its content instead, or remove the snapshot (picket snapshot ls)"));
    }
    if (const auto shared = sharing.find(file->id); shared != sharing.end()) {
      unshared = chunks_.CheckOwn(shared->second.back().id, shared->second.back().record);
    }
    moved += rows.size();
    if (moved > kMaxChunks) {
      return Fail(Error(Code::kInvalidArgument, fmt::format("up to {} there are more than {} chunks to move at once",
                                                            at.path.Quoted(), kMaxChunks))
                      .WithNextStep("concatenate fewer sources at a time"));
    }
    sources.push_back(Source{std::move(at.path), std::move(*file), std::move(rows)});
  }
  PICKET_TRY(QuotaLimits(names_).CheckRoomForAll(into.directory->id, bytes_from));
  return Plan{std::move(into.path), std::move(*target), std::move(sources),
              std::move(directories),  std::move(sharing), std::move(unshared)};
}

Result<proto::ConcatResponse> Concat::Change(const proto::ConcatRequest& request, ChunkReading* reading, Batch* batch,
                                             Sharing* sharing) {
  auto plan = Check(request, reading);
  if (!plan) return Fail(plan.error());
  *sharing = std::move(plan->sharing);
  PICKET_TRY(plan->unshared);

  // Nothing can fail from here on.
  for (Entry& directory : plan->directories) names_.Touch(batch, &directory);
  record::Inode& end = plan->target.inode;
  ClearSetIdOnWrite(names_, request.caller(), &end);
  DropContentTag(&end);
  for (Source& source : plan->sources) {
    const uint64_t base = (end.length() + end.chunk_size() - 1) / end.chunk_size();
    for (ChunkRow& chunk : source.chunks) {
      chunk.record.set_replication(end.replication());  // it may still be on its way there (goal_changes.h)
      chunks_.Move(batch, chunk.id, std::move(chunk.record), plan->target.id, base);
    }
    end.set_length(base * end.chunk_size() + source.entry.inode.length());
    if (source.entry.inode.chunk_count() > 0) end.set_chunk_count(base + source.entry.inode.chunk_count());
    end.set_stored_bytes(end.stored_bytes() + source.entry.inode.stored_bytes());
    NoteEvent(batch, EventOf(EventKind::kDelete, source.entry), source.path);
    purge_.AddUnreadable(batch, std::move(source.entry), "it was concatenated to another file");
  }
  end.set_mtime_ns(env_.WallNanos());
  names_.PutInode(batch, &plan->target);
  NoteEventAtEachName(names_, batch, EventOf(EventKind::kClose, plan->target), plan->target, plan->target_path);
  proto::ConcatResponse response;
  *response.mutable_status() = files_.StatusOf(plan->target);
  return response;
}

}  // namespace picket
