#include "chunkserver/redo_log.h"

#include "chunkserver/write_again.h"
#include "chunkserver/zeros_ahead.h"
#include "common/base/block.h"
#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

constexpr uint64_t kRedoMagic = 0x314f4452544b4350;  // "PCKTRDO1"
constexpr uint64_t kPatchMagic = 0x31544150544b4350;  // "PCKTPAT1"
constexpr uint64_t kMarkMagic = 0x314d4452544b4350;  // "PCKTRDM1"
constexpr size_t kPatchHeadSize = 8;  // its offset in the block, the block's checksum

}  // namespace

std::string EncodeRedoHead(const RedoHead& h) {
  std::string out;
  PutFixed(&out, h.patch ? kPatchMagic : kRedoMagic);
  PutFixed(&out, h.instance.value);
  PutFixed(&out, h.sequence);
  PutFixed(&out, h.block);
  PutFixed(&out, h.size);
  PutFixed(&out, h.crc);
  PutFixed(&out, Crc32c(out));
  return out;
}

std::optional<RedoHead> DecodeRedoHead(std::string_view bytes) {
  if (bytes.size() < kRedoHeadSize) return std::nullopt;
  const char* at = bytes.data();
  const auto magic = LoadFixed<uint64_t>(at);
  if (magic != kRedoMagic && magic != kPatchMagic) return std::nullopt;
  if (Crc32c(bytes.substr(0, kRedoHeadSize - 4)) != LoadFixed<uint32_t>(at + kRedoHeadSize - 4)) return std::nullopt;
  RedoHead h;
  h.instance = InstanceId(LoadFixed<uint64_t>(at + 8));
  h.sequence = LoadFixed<uint64_t>(at + 16);
  h.block = LoadFixed<uint32_t>(at + 24);
  h.size = LoadFixed<uint32_t>(at + 28);
  h.crc = LoadFixed<uint32_t>(at + 32);
  h.patch = magic == kPatchMagic;
  return h;
}

std::string EncodeRedoMark(const RedoMark& mark) {
  std::string out;
  for (const uint64_t field : {kMarkMagic, mark.instance.value, mark.sequence, mark.synced}) PutFixed(&out, field);
  PutFixed(&out, Crc32c(out));
  return out;
}

std::optional<RedoMark> DecodeRedoMark(std::string_view bytes) {
  if (bytes.size() != kRedoMarkSize) return std::nullopt;
  const char* at = bytes.data();
  const RedoMark mark{InstanceId(LoadFixed<uint64_t>(at + 8)), LoadFixed<uint64_t>(at + 16), LoadFixed<uint64_t>(at + 24)};
  return EncodeRedoMark(mark) == bytes ? std::optional(mark) : std::nullopt;
}

Task<Status> RedoLog::Create() {
  auto file = co_await env_.fs().Open(path_, OpenMode::kCreate);
  if (!file) co_return Fail(file.error());
  PICKET_CO_TRY(co_await (*file)->Truncate(0));
  file_ = std::move(*file);
  co_return Status();
}

Task<Result<bool>> RedoLog::Open(InstanceId instance, uint64_t sequence) {
  auto file = co_await env_.fs().Open(path_, OpenMode::kReadWrite);
  if (!file && file.error().code == Code::kNotFound) co_return false;
  if (!file) co_return Fail(file.error());
  file_ = std::move(*file);
  Buffer record = Buffer::Allocate(kRedoHeadSize + kBlockSize);
  while (true) {
    auto n = co_await file_->ReadAt(end_, record);
    if (!n) co_return Fail(n.error());
    const auto head = DecodeRedoHead(record.view().substr(0, *n));
    const bool counts = head && head->instance == instance && head->sequence == sequence;
    if ((!counts && !PICKET_MUTANT(redo_sequence)) || !head) break;
    if (head->size > kBlockSize || *n < kRedoHeadSize + head->size) break;
    const std::string_view body = record.view().substr(kRedoHeadSize, head->size);
    if (Crc32c(body) != head->crc || !Note(*head, body)) break;
  }
  PICKET_CO_TRY(co_await WriteAgain(file_.get(), 0, end_));
  co_return true;
}

bool RedoLog::Note(const RedoHead& head, std::string_view body) {
  const uint64_t at = end_ + kRedoHeadSize;
  if (head.patch) {
    if (body.size() <= kPatchHeadSize) return false;
    const std::string_view bytes = body.substr(kPatchHeadSize);
    const Piece piece{at + kPatchHeadSize, LoadFixed<uint32_t>(body.data()), static_cast<uint32_t>(bytes.size()), Crc32c(bytes)};
    if (piece.offset + bytes.size() > kBlockSize) return false;
    Entry& entry = entries_[head.block];
    std::erase_if(entry.pieces, [&](const Piece& under) {
      return under.offset >= piece.offset && under.offset + under.size <= piece.offset + piece.size;
    });
    entry.pieces.push_back(piece);
    entry.size = kBlockSize;
    entry.crc = LoadFixed<uint32_t>(body.data() + 4);
    entry.patched = true;
  } else {
    entries_[head.block] = {.size = head.size, .crc = head.crc, .pieces = {{at, 0, head.size, head.crc}}};
  }
  end_ = at + body.size();
  ++records_;
  return true;
}

Buffer RedoLog::Encode(InstanceId instance, uint64_t sequence, const RedoBlock& block) const {
  const uint64_t from = block.changed_from / kPageSize * kPageSize;
  const uint64_t to = (block.changed_to + kPageSize - 1) / kPageSize * kPageSize;
  const auto known = entries_.find(block.block);
  const bool patch = from < to && to - from < kBlockSize && (known == entries_.end() || known->second.pieces.size() < kMaxPieces);
  const std::string_view bytes = patch ? block.bytes.view().substr(from, to - from) : block.bytes.view();
  const auto size = static_cast<uint32_t>(bytes.size() + (patch ? kPatchHeadSize : 0));
  Buffer record = env_.Allocate(kRedoHeadSize + size);
  auto* const body = record.data() + kRedoHeadSize;
  std::memcpy(body + size - bytes.size(), bytes.data(), bytes.size());
  if (patch) {
    StoreFixed<uint32_t>(body, static_cast<uint32_t>(from));
    StoreFixed<uint32_t>(body + 4, block.crc);
  }
  const RedoHead head{instance, sequence, static_cast<uint32_t>(block.block), size, patch ? Crc32c(body, size) : block.crc, patch};
  std::memcpy(record.data(), EncodeRedoHead(head).data(), kRedoHeadSize);
  return record;
}

Task<Status> RedoLog::Add(InstanceId instance, uint64_t sequence, std::vector<RedoBlock> blocks) {
  uint64_t end = end_;
  std::vector<Buffer> records;
  for (const RedoBlock& block : blocks) {
    records.push_back(Encode(instance, sequence, block));
    PICKET_CO_TRY(co_await file_->WriteAt(end, records.back()));
    end += records.back().size();
  }
  if (synced_ > 0 && end - synced_ < kSmallSync && end > zeros_end_) {
    zeros_end_ = end + kZerosAhead;
    (void)co_await file_->WriteAt(end, Buffer::Zeros(kZerosAhead));  // without them it is only slower
  }
  placed_ = false;
  for (const Buffer& record : records) Note(*DecodeRedoHead(record.view()), record.view().substr(kRedoHeadSize));
  co_return Status();
}

Task<Result<Buffer>> RedoLog::Read(Piece piece) {
  Buffer bytes = env_.Allocate(piece.size);
  auto n = co_await file_->ReadAt(piece.at, bytes);
  if (!n) co_return Fail(n.error());
  if (*n < piece.size || Crc32c(bytes.view()) != piece.crc) {
    co_return Fail(Code::kCorrupt, path_ + ": the bytes at " + std::to_string(piece.at) + " do not match their checksum");
  }
  co_return bytes;
}

Task<Status> RedoLog::Sync() {
  if (synced_ == end_) co_return Status();
  PICKET_CO_TRY(co_await file_->Sync());
  if (!name_durable_) {
    PICKET_CO_TRY(co_await env_.fs().SyncDir(dir_));
    name_durable_ = true;
  }
  synced_ = end_;
  co_return Status();
}

void RedoLog::Forget() {
  entries_.clear();
  end_ = synced_ = zeros_end_ = records_ = 0;
}

Task<Status> RedoLog::Clear() {
  Forget();
  return file_->Truncate(0);
}

Task<> RedoLog::Remove() {
  Forget();
  file_.reset();
  Status gone = co_await env_.fs().Unlink(path_);
  if (!gone && gone.error().code != Code::kNotFound) {
    PICKET_LOG(env_, kWarning, "{} is of no use any more and cannot be removed: {}", path_, gone.error().message);
  }
}

}  // namespace picket::cs
