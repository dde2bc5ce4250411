// Implements picket/salvage.h.
#include "picket/salvage.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "client/blocking/error_map.h"
#include "client/blocking/private_loop.h"
#include "client/blocking/security/connect.h"
#include "client/blocking/text_checks.h"
#include "client/core/read/salvaging_reader.h"
#include "common/base/block.h"

namespace picket::client {
namespace {

Task<picket::Result<std::unique_ptr<SalvagingReader>>> OpenForSalvage(FileSystem* files, std::string path,
                                                                      uint64_t inode) {
  PICKET_CO_ASSIGN(file, co_await files->Open(path));
  if (file->status().inode() != inode) {
    co_return Fail(picket::Error(Code::kConflict, path + " was replaced while it was read").WithNextStep("try again"));
  }
  co_return std::make_unique<SalvagingReader>(std::move(file), files->chunks());
}

void AddLostRange(const LostRange& range, std::vector<LostRange>* ranges) {
  if (!ranges->empty()) {
    LostRange& last = ranges->back();
    if (last.offset + last.length == range.offset && last.may_return == range.may_return) {
      last.length += range.length;
      return;
    }
  }
  ranges->push_back(range);
}

Result<std::vector<LostRange>> SalvageAll(LoopThread& loop, SalvagingReader* reader,
                                          const std::function<Result<>(std::string_view)>& take) {
  std::vector<LostRange> lost;
  for (uint64_t end = 0;;) {
    PICKET_ASSIGN(piece, CallOrStop<SalvagedPiece>(loop, [reader](FileSystem&) { return reader->Next(); }));
    if (piece.data.empty()) {
      if (reader->end_is_unknown()) lost.push_back({.offset = end, .length = 0, .may_return = true});
      return lost;
    }
    end += piece.data.size();
    for (const uint64_t at : piece.lost) {
      AddLostRange({.offset = at, .length = std::min(kBlockSize, end - at), .may_return = !piece.final}, &lost);
    }
    PICKET_TRY(take(piece.data.view()));
  }
}

Result<bool> CallMendChunk(const Options& options, uint64_t chunk, uint64_t source, bool recover = false) {
  const auto call = [=](FileSystem& files) { return files.admin().MendChunk(chunk, source, recover); };
  PICKET_ASSIGN(response, ConnectAndCall<proto::MendChunkResponse>(options, call));
  return response.needed();
}

}  // namespace

Result<std::vector<LostRange>> SalvageFile(const Options& options, const FileStatus& file,
                                           const std::function<Result<>(std::string_view)>& take) {
  PICKET_TRY(Published(CheckText("path", file.path)));
  PICKET_ASSIGN(loop, Published(StartClient(options, Contact::kMaster)));
  const auto call = [&file](FileSystem& files) { return OpenForSalvage(&files, file.path, file.inode); };
  PICKET_ASSIGN(reader, CallOrStop<std::unique_ptr<SalvagingReader>>(*loop, call));
  auto lost = SalvageAll(*loop, reader.get(), take);
  loop->Dispose(std::move(reader));
  return lost;
}

Result<bool> ChunkNeedsMending(const Options& options, uint64_t chunk) { return CallMendChunk(options, chunk, 0); }

Result<bool> RecoverDamagedChunk(const Options& options, uint64_t chunk) {
  return CallMendChunk(options, chunk, 0, /*recover=*/true);
}

Result<> MendChunk(const Options& options, uint64_t chunk, uint64_t source) {
  if (source == 0) return PublicFailure(Code::kInvalidArgument, "0 is not the ID of a chunk");
  return OutcomeOf(CallMendChunk(options, chunk, source));
}

}  // namespace picket::client
