// FileSystem: files that are written or read in one call (docs/protocol/writes.md, "Whole files").
#include <utility>

#include "client/core/file_system.h"
#include "client/core/session/master_client.h"
#include "client/core/session/session_keeper.h"
#include "client/core/session/session_requests.h"
#include "client/core/write/put_chunk.h"
#include "client/core/write/replication_warning.h"
#include "common/obs/log.h"
#include "proto/trees.pb.h"
#include "proto/whole_file.pb.h"

namespace picket {
namespace {

Task<Result<proto::FileStatus>> WriteAndClose(FileWriter* writer, Buffer bytes) {
  Status written = co_await writer->Write(std::move(bytes));
  if (written) {
    auto closed = co_await writer->Close();
    if (closed) co_return closed;
    written = Fail(std::move(closed).error());
  }
  Error error = std::move(written).error();
  const Status abandoned = co_await writer->Abandon();
  if (!abandoned && IsRetryable(abandoned.error().code)) {
    error.next_step = "the file may stay open until its lease expires" + (error.next_step.empty() ? "" : "; " + error.next_step);
  }
  co_return Fail(std::move(error));
}

Task<Result<Buffer>> ReadAll(FileReader* reader, std::string path, uint64_t max_bytes) {
  auto length = co_await reader->Length();
  if (!length) co_return Fail(std::move(length).error());
  if (*length > max_bytes) {
    co_return Fail(Error(Code::kInvalidArgument, path + " has " + std::to_string(*length) + " bytes, and at most " +
                                                     std::to_string(max_bytes) + " were asked for")
                       .WithNextStep("open it and read it in parts"));
  }
  co_return co_await reader->ReadAt(0, *length);
}

// After such an error, the files that have not begun would only wait as long for the same one.
void NoteOutage(const Error& error, Status* reachable) {
  if (error.code == Code::kUnavailable || error.code == Code::kDeadlineExceeded) *reachable = Fail(error);
  if (error.detail == ErrorDetail::kClusterFull) *reachable = Fail(error);
}

Task<> WriteOneOfMany(FileSystem* files, ChunkPuts* puts, size_t index, Result<WholeFile> file, Status* reachable,
                      const FileSystem::TakeWritten* take) {
  if (!file) co_return (*take)(index, Fail(file.error()), {});
  // A larger file is streamed, which limits its bytes in flight.
  const auto admitted = co_await puts->Admit(std::min<uint64_t>(file->bytes.size(), kMaxPutPayload));
  if (!*reachable) {
    puts->Ended(admitted, /*written=*/false);
    co_return (*take)(index, Fail(reachable->error()), {});
  }
  std::vector<std::string> warnings;
  const auto status =
      co_await files->WriteFile(std::move(file->path), std::move(file->bytes), std::move(file->options), &warnings);
  puts->Ended(admitted, status.has_value());
  if (!status) NoteOutage(status.error(), reachable);
  (*take)(index, status, std::move(warnings));
}

Task<> ReadOneOfMany(FileSystem* files, size_t index, Result<std::string> path, uint64_t max_bytes, Status* reachable,
                     const FileSystem::TakeRead* take) {
  if (!path) co_return (*take)(index, {}, Fail(path.error()));
  if (!*reachable) co_return (*take)(index, {}, Fail(reachable->error()));
  const auto reader = co_await files->Open(*path);
  if (!reader) {
    NoteOutage(reader.error(), reachable);
    co_return (*take)(index, {}, Fail(reader.error()));
  }
  const auto bytes = co_await ReadAll(reader->get(), std::move(*path), max_bytes);
  (*take)(index, (*reader)->status(), bytes);
}

Task<> ReflinkOneOfMany(FileSystem* files, size_t index, Result<FileReflink> copy, Status* reachable,
                        const FileSystem::TakeReflinked* take) {
  if (!copy) co_return (*take)(index, Fail(copy.error()));
  if (!*reachable) co_return (*take)(index, Fail(reachable->error()));
  const auto status = co_await files->Reflink(std::move(*copy));
  if (!status) NoteOutage(status.error(), reachable);
  (*take)(index, status);
}

}  // namespace

Task<FileSystem::Reflinked> FileSystem::Reflink(FileReflink copy) {
  proto::CopyFileRequest request;
  request.set_source(std::move(copy.source));
  *request.mutable_create() = CreateRequestOf(std::move(copy.target), copy.options);
  auto copied = co_await master_->Mutate<proto::CommitFileResponse>(proto::COPY_FILE, std::move(request), Deadline());
  if (!copied) co_return Fail(std::move(copied).error());
  if (!copied->has_status()) co_return std::nullopt;
  co_return std::move(*copied->mutable_status());
}

Task<> FileSystem::ReflinkFiles(size_t count, std::function<Result<FileReflink>(size_t)> give, TakeReflinked take) {
  Status reachable;
  const auto reflink = [&](size_t i) { return ReflinkOneOfMany(this, i, give(i), &reachable, &take); };
  co_await InLanes(&env_, kFilesInFlight, count, reflink);
}

Task<Result<Buffer>> FileSystem::ReadFile(std::string path, uint64_t max_bytes) {
  auto reader = co_await Open(path);
  if (!reader) co_return Fail(std::move(reader).error());
  co_return co_await ReadAll(reader->get(), std::move(path), max_bytes);
}

Task<> FileSystem::ReadFiles(size_t count, std::function<Result<std::string>(size_t)> give, uint64_t max_bytes,
                             TakeRead take) {
  Status reachable;
  const auto read = [&](size_t i) { return ReadOneOfMany(this, i, give(i), max_bytes, &reachable, &take); };
  co_await InLanes(&env_, kFilesInFlight, count, read);
}

Task<> FileSystem::WriteFiles(size_t count, std::function<Result<WholeFile>(size_t)> give, TakeWritten take) {
  Status reachable;
  const auto write = [&](size_t i) { return WriteOneOfMany(this, puts_, i, give(i), &reachable, &take); };
  co_await InLanes(&env_, kFilesInFlight, count, write);
}

Task<Result<proto::FileStatus>> FileSystem::WriteFile(std::string path, Buffer bytes, CreateFileOptions options,
                                                      std::vector<std::string>* warnings) {
  return WriteRequested(CreateRequestOf(std::move(path), options), std::move(bytes), options.sync, warnings,
                        options.hides_partial_file);
}

Task<Result<bool>> FileSystem::CanWriteFile(std::string path, CreateFileOptions options,
                                            std::optional<proto::NameState>* state) {
  proto::CreateRequest create = CreateRequestOf(std::move(path), options);
  create.clear_expected_bytes();
  create.set_accepts_fewer_replicas(true);
  SpareReservation& spare = master_->spare();
  const auto place = SpareReservation::PlaceOf(create);
  const auto writing = spare.Enter();
  create.set_check_only(spare.IsHeld(env_.Now()) || !spare.HasOneWriter());
  auto answer = co_await master_->Read<proto::ReserveFileResponse>(proto::RESERVE_FILE, create, Deadline());
  if (!answer) co_return Fail(std::move(answer).error());
  if (answer->has_reserved() && answer->missing_replicas() == 0) spare.Keep(place, answer->reserved(), env_.Now());
  if (state != nullptr && answer->has_name_state()) *state = answer->name_state();
  co_return answer->acceptable() && (state == nullptr || !answer->removable());
}

Task<Result<proto::FileStatus>> FileSystem::WriteRequested(proto::CreateRequest request, Buffer bytes, bool sync,
                                                           std::vector<std::string>* warnings, bool hides_partial_file) {
  request.set_expected_bytes(bytes.size());
  std::optional<ServerId> failed;
  if (!bytes.empty() && bytes.size() <= kMaxPutPayload && request.writer_id().empty()) {
    const auto writing = master_->spare().Enter();
    auto put = co_await PutWhole(request, bytes, sync, &failed, warnings);
    if (!put) co_return Fail(std::move(put).error());
    if (*put) co_return std::move(**put);
  }
  request.set_reserve(!failed);
  // A fenced writer could not remove half a file, and a compare-and-swap must not show one.
  if (hides_partial_file || !call_.sequencers.empty() || request.conditions().if_absent()) request.set_publish_at_close(true);
  auto writer = co_await Create(request, sync, failed.value_or(ServerId()));
  if (!writer) co_return Fail(std::move(writer).error());
  if (request.has_content_tag()) (*writer)->set_content_tag(request.content_tag());
  auto closed = co_await WriteAndClose(writer->get(), std::move(bytes));
  if (warnings != nullptr) *warnings = (*writer)->warnings();
  co_return closed;
}

Task<Result<std::optional<proto::FileStatus>>> FileSystem::PutWhole(proto::CreateRequest create, Buffer bytes, bool sync,
                                                                    std::optional<ServerId>* failed,
                                                                    std::vector<std::string>* warnings) {
  create.set_accepts_fewer_replicas(true);
  puts_->NameUnreachable(&create);
  SpareReservation& spare = master_->spare();
  auto place = SpareReservation::PlaceOf(create);
  // A spare stands only long enough for one packet.
  const bool small = bytes.size() <= kMaxPacketSize;
  const bool in_a_row = small && spare.Continues(place, env_.Now()) && create.unreachable().empty();
  auto kept = small ? spare.Take(place, env_.Now()) : std::nullopt;
  const bool uses_spare = in_a_row && kept;
  Result<proto::ReserveFileResponse> answer;
  if (uses_spare) {
    *answer->mutable_reserved() = std::move(*kept);
  } else {
    answer = co_await master_->Read<proto::ReserveFileResponse>(proto::RESERVE_FILE, create, Deadline());
  }
  if (!answer) co_return Fail(std::move(answer).error());
  if (answer->reserved().chain_size() == 0) co_return std::nullopt;
  const proto::WriteGrant& reserved = answer->reserved();
  // The reservations of one batch share their members, so the failed server can be among them again.
  if (*failed && std::ranges::count(reserved.chain(), (*failed)->value, &proto::Hop::server) > 0) co_return std::nullopt;
  const uint64_t length = bytes.size();
  if (length > PutLimit(reserved)) co_return std::nullopt;
  auto sealed = co_await puts_->Put({&reserved, WholeChunk(bytes), sync, id()});
  if (!sealed) {
    const bool again = puts_->NoteFailure(reserved, sealed.error()) && !*failed;
    // A spare may be of an earlier master or incarnation, for which no server is to blame.
    if (again || !uses_spare) *failed = FailedMember(sealed.error());
    if (again || uses_spare) co_return co_await PutWhole(std::move(create), std::move(bytes), sync, failed, warnings);
    env_.Reached("whole_not_put");
    PICKET_LOG(env_, kInfo, "writing {}: it was not put whole, and is created and written: {}", create.path(),
               sealed.error().ToString());
    co_return std::nullopt;
  }
  proto::CommitFileRequest request;
  request.set_reserve_next(in_a_row && spare.HasOneWriter() && answer->missing_replicas() == 0);
  *request.mutable_create() = create;
  *request.mutable_sealed() = SealedRequest(reserved, length, *sealed, sync);
  auto committed = co_await master_->Mutate<proto::CommitFileResponse>(proto::COMMIT_FILE, std::move(request), Deadline());
  if (!committed) {
    if (committed.error().code != Code::kSuperseded) co_return Fail(std::move(committed).error());
    if (uses_spare) co_return co_await PutWhole(std::move(create), std::move(bytes), sync, failed, warnings);
    env_.Reached("whole_not_committed");
    co_return std::nullopt;
  }
  TraceAcknowledged(&env_, reserved, length);
  if (small) spare.Keep(std::move(place), std::move(*committed->mutable_reserved()), env_.Now());
  if (answer->missing_replicas() > 0 && warnings != nullptr) {
    *warnings = ReplicationWarnings(reserved.chain_size(), reserved.chain_size() + answer->missing_replicas());
  }
  co_return std::move(*committed->mutable_status());
}

}  // namespace picket
