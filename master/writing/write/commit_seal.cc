#include "master/writing/write/commit_seal.h"

#include <algorithm>
#include <vector>

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/set_id.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/closing_attributes.h"
#include "master/writing/files/replace_guard.h"
#include "master/writing/files/session_access.h"
#include "master/writing/leases/grant_plan.h"

namespace picket {
namespace {

std::unexpected<Error> AddAChunk(std::string why) {
  return Fail(Error(Code::kSuperseded, std::move(why)).WithNextStep("add a new chunk and write the data again"));
}

}  // namespace

Result<CommitSeal::Before> CommitSeal::Check(const proto::CommitSealRequest& request) const {
  const ChunkWriter writer{ChunkId(request.chunk()), InodeId(request.inode()), Generation(request.generation()),
                           ClientId(request.holder())};
  const std::string name = "chunk " + ToString(writer.chunk);
  if (request.caller().verified()) PICKET_TRY(CheckSessionUser(names_, sessions_, request));
  PICKET_TRY(sessions_.CheckWriter(writer.inode, writer.generation, writer.holder));
  if (request.close()) PICKET_TRY(files_.CheckAlone(writer.inode));
  auto found = chunks_.Get(writer.chunk);
  if (!found) return Fail(found.error());
  if (*found && (*found)->inode() == writer.inode.value && (*found)->sealed() &&
      (*found)->current() == request.version() && (*found)->length() == request.length() &&
      (*found)->digest() == request.digest() && (*found)->minted() == (*found)->current()) {
    return Before{std::move(**found), true, false};
  }
  if (!*found) return CheckReserved(request, writer);
  auto record = attempts_.Admit(writer);
  if (!record) return Fail(record.error());
  if (request.version() < record->current() && !PICKET_MUTANT(seal_version)) {
    return Fail(Error(Code::kStaleVersion, name + ": cannot be sealed at an outdated version")
                    .WithTokens(request.version(), record->current())
                    .WithNextStep("recover the pipeline and resume from the length that it returns"));
  }
  if (request.version() != record->current() || record->minted() != record->current()) {
    if (!PICKET_MUTANT(seal_version)) {
      return Fail(Error(Code::kSuperseded, name + ": cannot be sealed, because a pipeline recovery has started")
                      .WithTokens(request.version(), record->minted())
                      .WithNextStep("recover the pipeline and resume from the length that it returns"));
    }
  }
  PICKET_TRY(CheckMembersAndLength(request, *record));
  return Before{std::move(*record), false, false};
}

Result<CommitSeal::Before> CommitSeal::CheckReserved(const proto::CommitSealRequest& request,
                                                     const ChunkWriter& writer) const {
  const std::string name = "chunk " + ToString(writer.chunk);
  auto record = reserved_.Find(writer);
  if (!record) return AddAChunk(name + " is not reserved for this write session");
  auto file = names_.Get(writer.inode);
  if (!file) return Fail(file.error());
  if (file->inode.chunk_count() != 0 && !PICKET_MUTANT(reserved_is_first)) {
    return AddAChunk(name + " was reserved as the first chunk, but the file already has " +
                     std::to_string(file->inode.chunk_count()));
  }
  PICKET_TRY(names_.snapshots().CheckMayOpen(writer.inode));
  PICKET_TRY(QuotaLimits(names_, request.checks_room()).CheckNewChunk(*file, 0));
  PICKET_TRY(CheckPut(request, *record));
  return Before{std::move(*record), false, true};
}

Status CommitSeal::CheckPut(const proto::CommitSealRequest& request, const record::Chunk& reserved) const {
  for (const record::Member& member : reserved.members()) {
    if (MayBeMember(servers_.DutyOf(ServerId(member.server())), true) || PICKET_MUTANT(reserved_in_service)) continue;
    return AddAChunk("chunkserver " + ToHex(member.server()) + " was taken out of service during the write");
  }
  return CheckMembersAndLength(request, reserved);
}

Status CommitSeal::CheckMembersAndLength(const proto::CommitSealRequest& request, const record::Chunk& record) const {
  const std::string name = "chunk " + ToString(ChunkId(request.chunk()));
  std::vector<uint64_t> members, sealed(request.sealed_servers().begin(), request.sealed_servers().end());
  for (const record::Member& member : record.members()) members.push_back(member.server());
  std::ranges::sort(members);
  std::ranges::sort(sealed);
  if (members != sealed && !PICKET_MUTANT(seal_every_member)) {
    return Fail(Error(Code::kConflict, name + " has " + std::to_string(members.size()) +
                                           " servers in its pipeline, which do not match the " +
                                           std::to_string(sealed.size()) + " reported as sealed")
                    .WithNextStep("seal every replica, or recover the pipeline without the failed server"));
  }
  if (request.length() < record.length() && !PICKET_MUTANT(seal_floor)) {
    return Fail(Error(Code::kIntegrity, name + " was sealed at " + std::to_string(record.length()) +
                                            " bytes before and cannot be sealed at " + std::to_string(request.length()))
                    .WithNextStep("keep every replica and inspect them with 'picket chunk show'"));
  }
  if (request.length() > record.chunk_size() || (request.length() == 0) != request.drop_empty()) {
    return Fail(Code::kInvalidArgument, name + " of " + std::to_string(record.chunk_size()) +
                                            " bytes cannot be sealed at " + std::to_string(request.length()) +
                                            (request.length() == 0 ? " without being dropped" : ""));
  }
  return {};
}

void CommitSeal::Seal(Batch* batch, const proto::CommitSealRequest& request, const record::Chunk& before,
                      record::Inode* file) const {
  record::Chunk sealed = before;
  sealed.set_sealed(true);
  sealed.set_length(request.length());
  sealed.set_digest(request.digest());
  sealed.clear_members();
  file->set_chunk_count(std::max(file->chunk_count(), sealed.index() + 1));
  chunks_.Put(batch, ChunkId(request.chunk()), sealed);
  if (!request.durable()) {
    batch->Put(keys::Unsynced(ChunkId(request.chunk())), std::string());
  } else if (before.length() > 0) {
    batch->Remove(keys::Unsynced(ChunkId(request.chunk())));
  }
  NoteSealedLength(file, before, request.length());
  // The writer tells its time only later, and a snapshot must not show these bytes under the old one (I1009).
  if (!request.close() && file->replaces() == 0 && !PICKET_MUTANT(seal_sets_time)) SetMtime(env_.WallNanos(), file);
}

Result<proto::CommitSealResponse> CommitSeal::Change(const proto::CommitSealRequest& request, const Before& before,
                                                     Batch* batch) {
  const ChunkId chunk(request.chunk());
  auto file = names_.Get(InodeId(request.inode()));
  if (!file) return Fail(file.error());
  record::Inode& inode = file->inode;
  const bool changes = !before.sealed;
  if (changes && request.drop_empty()) {
    // Behind what was written may be a hole that a truncation left: its length says nothing about chunks.
    auto count = chunks_.CountBelow(file->id, before.record.index());
    if (!count) return Fail(count.error());
    chunks_.TurnToGarbage(batch, chunk, before.record);
    if (before.record.index() + 1 >= inode.chunk_count()) inode.set_chunk_count(*count);
  } else if (changes) {
    if (before.made) ClearSetIdOfOthers(&inode);
    Seal(batch, request, before.record, &inode);
  }
  proto::CommitSealResponse response;
  const auto tagged = request.close() ? OpenFiles::TakeContentTag(request.content_tag(), &*file) : Result<bool>(false);
  if (!tagged) return Fail(tagged.error());
  if (request.close()) {
    PICKET_TRY(files_.CheckAllSealed(*file, /*but=*/changes ? chunk : ChunkId()));
    PICKET_TRY(files_.CheckQuotaAtClose(*file, request.checks_room()));
    PICKET_TRY(names_.link_paths().Prepare(file->inode));
    PICKET_TRY(ApplyClosingAttributes(names_, request.caller(), request.closing(), batch, &*file));
    Replacing replacing{&request.replace()};
    // Ends the session, its open chunk with it; what fails here has changed nothing in memory.
    auto closed = files_.Close(batch, std::move(*file), request.mtime_ns(), EventKind::kClose, &request.caller(),
                               request.has_replace() ? &replacing : nullptr);
    if (!closed) return Fail(closed.error());
    if (request.has_replace()) *response.mutable_outcome() = std::move(replacing.outcome);
    file = std::move(closed);
  } else if (changes) {
    sessions_.NoteSeal(batch, file->id, chunk, before.record.index(), request.durable());
    names_.PutInode(batch, &*file);
  }
  *response.mutable_status() = files_.StatusOf(*file);
  if (*tagged) *response.mutable_status()->mutable_content_tag() = request.content_tag();
  HideUnlistedName(names_, request.caller(), *file, response.mutable_status());
  return response;
}

Task<Result<proto::CommitSealResponse>> CommitSeal::Run(proto::CommitSealRequest request) {
  auto admitted = co_await changes_.Admit<proto::CommitSealResponse>(request, proto::COMMIT_SEAL);
  if (!admitted) co_return Fail(admitted.error());
  if (admitted->answer) co_return std::move(*admitted->answer);
  Result<Before> before = Before();
  const auto seal = [&](Batch* batch) -> Result<proto::CommitSealResponse> {
    before = Check(request);
    if (!before) return Fail(before.error());
    auto changed = Change(request, *before, batch);
    if (changed && !before->sealed && !request.drop_empty()) NoteSealed(request, before->record);
    return changed;
  };
  auto answer = co_await admitted->mutation.Commit(seal);
  if (answer && !before->sealed) Committed(request, std::move(before->record), before->made);
  co_return answer;
}

Task<Status> CommitSeal::Suspend(DutyHandle duty, proto::CommitSealRequest request) {
  auto before = Check(request);
  if (!before) co_return Fail(before.error());
  if (before->sealed) co_return Status();
  auto file = names_.Get(InodeId(request.inode()));
  if (!file) co_return Fail(file.error());
  Batch batch;
  Seal(&batch, request, before->record, &file->inode);
  names_.PutInode(&batch, &*file);
  // Record appenders leave a full chunk once it is sealed. One that reopened it would block the others.
  if (sessions_.Find(file->id)->shared() && request.length() == before->record.chunk_size()) {
    sessions_.RemoveOpenChunk(&batch, file->id, ChunkId(request.chunk()));
  } else {
    sessions_.Suspend(&batch, file->id, ChunkId(request.chunk()));
  }
  NoteSealed(request, before->record);
  PICKET_CO_TRY(co_await duty.Commit(std::move(batch)));
  Committed(request, std::move(before->record), false);
  env_.Reached("chunk_suspended");
  co_return Status();
}

void CommitSeal::Committed(const proto::CommitSealRequest& request, record::Chunk before, bool put) {
  const ChunkId chunk(request.chunk());
  if (put) {
    TraceChunk(env_, ProtocolEvent::Kind::kVersionCommitted, chunk, before, static_cast<uint64_t>(before.members_size()));
  }
  leases_.Void(chunk);
  servers_.writes().Ended(chunk);
  if (request.drop_empty()) return;
  locations_.attention().Add(chunk);  // the set may have shrunk below the goal
  before.set_length(request.length());
  TraceChunk(env_, ProtocolEvent::Kind::kChunkSealed, chunk, before, request.digest());
}

void CommitSeal::NoteSealed(const proto::CommitSealRequest& request, const record::Chunk& before) {
  // The servers say it themselves with their next heartbeats; readers need not wait for that.
  const ChunkId chunk(request.chunk());
  for (const record::Member& member : before.members()) {
    const Server* server = servers_.Find(ServerId(member.server()));
    if (server == nullptr || server->incarnation.value != member.incarnation()) continue;
    if (member.server() == request.slow_server()) servers_.NoteSlow(server->id);
    const bool damaged = locations_.IsReportedCorrupt(chunk, server->id, Version(before.current()));
    if (damaged && !PICKET_MUTANT(seal_keeps_damage)) continue;
    Replica replica = locations_.Find(chunk, server->id).value_or(Replica());
    replica.server = server->id;
    replica.session = server->session;
    replica.version = Version(before.current());
    replica.generation = Generation(before.generation());
    replica.state = proto::SEALED;
    replica.length = request.length();
    replica.digest = request.digest();
    locations_.Update(chunk, replica);
  }
}

}  // namespace picket
