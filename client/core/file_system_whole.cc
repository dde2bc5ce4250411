// FileSystem: a file from bytes that are all there (docs/protocol/writes.md, "Whole files").
#include <utility>

#include "client/core/file_system.h"
#include "client/core/session/master_client.h"
#include "client/core/session/session_keeper.h"
#include "client/core/session/session_requests.h"
#include "client/core/write/put_chunk.h"
#include "common/obs/log.h"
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
    error.next_step = "it may stay open until its lease runs out" + (error.next_step.empty() ? "" : "; " + error.next_step);
  }
  co_return Fail(std::move(error));
}

}  // namespace

Task<Result<proto::FileStatus>> FileSystem::WriteFile(std::string path, Buffer bytes, CreateFileOptions options,
                                                      std::vector<std::string>* warnings) {
  proto::CreateRequest request = CreateRequestOf(std::move(path), options);
  request.set_expected_bytes(bytes.size());
  std::optional<ServerId> failed;
  if (!bytes.empty() && bytes.size() <= kMaxPacketSize && options.session.writer_id.empty()) {
    auto put = co_await PutWhole(request, bytes, options.sync, &failed);
    if (!put) co_return Fail(std::move(put).error());
    if (*put) co_return std::move(**put);
  }
  request.set_reserve(!failed);
  auto writer = co_await Create(std::move(request), options.sync, failed.value_or(ServerId()));
  if (!writer) co_return Fail(std::move(writer).error());
  auto closed = co_await WriteAndClose(writer->get(), std::move(bytes));
  if (warnings != nullptr) *warnings = (*writer)->warnings();
  co_return closed;
}

Task<Result<std::optional<proto::FileStatus>>> FileSystem::PutWhole(proto::CreateRequest create, Buffer bytes, bool sync,
                                                                    std::optional<ServerId>* failed) {
  auto answer = co_await master_->Read<proto::ReserveFileResponse>(proto::RESERVE_FILE, create, Deadline());
  if (!answer && answer.error().code != Code::kUnsupported) co_return Fail(std::move(answer).error());
  if (!answer || answer->reserved().chain_size() == 0) co_return std::nullopt;
  const proto::WriteGrant& reserved = answer->reserved();
  const uint64_t length = bytes.size();
  auto sealed = co_await PutChunk(&env_, sessions_->channels(), reserved, MakePacket(0, std::move(bytes)), sync);
  if (!sealed) {
    env_.Reached("whole_not_put");
    PICKET_LOG(env_, kInfo, "writing {}: it was not put whole, and is created and written: {}", create.path(),
               sealed.error().ToString());
    *failed = ServerId(sealed.error().server);
    co_return std::nullopt;
  }
  proto::CommitFileRequest request;
  *request.mutable_create() = std::move(create);
  *request.mutable_sealed() = SealedRequest(reserved, length, *sealed, sync);
  auto committed = co_await master_->Mutate<proto::CommitFileResponse>(proto::COMMIT_FILE, std::move(request), Deadline());
  if (!committed) {
    if (committed.error().code != Code::kSuperseded) co_return Fail(std::move(committed).error());
    env_.Reached("whole_not_committed");
    co_return std::nullopt;
  }
  TracePut(&env_, reserved, length);
  co_return std::move(*committed->mutable_status());
}

}  // namespace picket
