#include "chunkserver/replica/redo_log.h"

#include <algorithm>
#include <array>

#include "chunkserver/disk/write_again.h"
#include "common/base/block.h"
#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

using Kind = RedoHead::Kind;

// By kind: "PCKTRDO1", "PCKTPAT1", "PCKTTAL1"; then the same with a salt: "PCKTRDO2", "PCKTPAT2", "PCKTTAL2".
constexpr size_t kKinds = 3;
constexpr std::array<uint64_t, 2 * kKinds> kMagics{0x314f4452544b4350, 0x31544150544b4350, 0x314c4154544b4350,
                                                   0x324f4452544b4350, 0x32544150544b4350, 0x324c4154544b4350};
constexpr uint64_t kMarkMagic = 0x314d4452544b4350;  // "PCKTRDM1"
constexpr size_t kPartHeadSize = 8;  // of a patch or a tail: its offset in the block, the block's checksum
constexpr size_t kBodyMax = kPartHeadSize + kBlockSize;
// Zeros written ahead of the file's end leave a sync no new length to write. They double what the disk writes: they pay
// for a writer that keeps syncing a few bytes.
constexpr uint64_t kSmallSync = 32 << 10;
constexpr uint64_t kZerosAhead = 256 << 10;
// Zeros behind each record, until the next one is written over them. Records of a write that failed half way may lie
// there, with the current salt.
constexpr size_t kStopSize = sizeof kMagics[0];

// Room for a record with that body, and its stop.
Buffer NewRecord(Env& env, size_t body_size) {
  Buffer record = env.Allocate(kSaltedRedoHeadSize + body_size + kStopSize);
  std::memset(record.data() + kSaltedRedoHeadSize + body_size, 0, kStopSize);
  return record;
}

}  // namespace

std::string EncodeRedoHead(const RedoHead& h) {
  std::string out;
  PutFixed(&out, kMagics[static_cast<size_t>(h.kind) + (h.salt == 0 ? 0 : kKinds)]);
  PutFixed(&out, h.instance.value);
  PutFixed(&out, h.sequence);
  PutFixed(&out, h.block);
  PutFixed(&out, h.size);
  PutFixed(&out, h.crc);
  if (h.salt != 0) PutFixed(&out, h.salt);
  PutFixed(&out, Crc32c(out));
  return out;
}

std::optional<RedoHead> DecodeRedoHead(std::string_view bytes) {
  if (bytes.size() < kRedoHeadSize) return std::nullopt;
  const char* at = bytes.data();
  const auto magic = std::ranges::find(kMagics, LoadFixed<uint64_t>(at));
  if (magic == kMagics.end()) return std::nullopt;
  const auto index = static_cast<size_t>(magic - kMagics.begin());
  const bool salted = index >= kKinds;
  const size_t size = salted ? kSaltedRedoHeadSize : kRedoHeadSize;
  if (bytes.size() < size) return std::nullopt;
  if (Crc32c(bytes.substr(0, size - 4)) != LoadFixed<uint32_t>(at + size - 4)) return std::nullopt;
  RedoHead h;
  if (salted) h.salt = LoadFixed<uint64_t>(at + 36);
  if (EncodedSize(h) != size) return std::nullopt;
  h.instance = InstanceId(LoadFixed<uint64_t>(at + 8));
  h.sequence = LoadFixed<uint64_t>(at + 16);
  h.block = LoadFixed<uint32_t>(at + 24);
  h.size = LoadFixed<uint32_t>(at + 28);
  h.crc = LoadFixed<uint32_t>(at + 32);
  h.kind = static_cast<Kind>(index % kKinds);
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
  Buffer record = Buffer::Allocate(kSaltedRedoHeadSize + kBodyMax);
  while (true) {
    auto n = co_await file_->ReadAt(end_, record);
    if (!n) co_return Fail(n.error());
    const auto head = DecodeRedoHead(record.view().substr(0, *n));
    const bool counts = head && head->instance == instance && head->sequence == sequence;
    if ((!counts && !PICKET_MUTANT(redo_sequence)) || !head) break;
    // No client's bytes are ever at the start of the file, so the first record is genuine.
    if (end_ == 0) salt_ = head->salt;
    if (head->salt != salt_ && !PICKET_MUTANT(redo_salt)) break;
    if (*n < EncodedSize(*head) + head->size) break;
    const std::string_view body = record.view().substr(EncodedSize(*head), head->size);
    if (Crc32c(body) != head->crc || !Note(*head, body)) break;
  }
  PICKET_CO_TRY(co_await WriteAgain(&env_, file_.get(), 0, end_));
  co_return true;
}

bool RedoLog::Note(const RedoHead& head, std::string_view body) {
  const uint64_t at = end_ + EncodedSize(head);
  if (head.kind == Kind::kTail ? !entries_.empty() : !tail_.empty()) return false;
  if (head.kind == Kind::kBlock) {
    if (body.size() > kBlockSize) return false;
    entries_[head.block] = {.size = head.size, .crc = head.crc, .pieces = {{at, 0, head.size, head.crc}}};
  } else {
    if (body.size() <= kPartHeadSize) return false;
    const std::string_view bytes = body.substr(kPartHeadSize);
    const Piece piece{at + kPartHeadSize, LoadFixed<uint32_t>(body.data()), static_cast<uint32_t>(bytes.size()), Crc32c(bytes)};
    const auto block_crc = LoadFixed<uint32_t>(body.data() + 4);
    if (piece.offset + bytes.size() > kBlockSize) return false;
    if (head.kind == Kind::kTail) {
      const TailPart part{head.block, piece, block_crc};
      if (!tail_.empty() && part.begin() != tail_.back().end()) return false;
      tail_.push_back(part);
    } else {
      Entry& entry = entries_[head.block];
      std::erase_if(entry.pieces, [&](const Piece& under) {
        return under.offset >= piece.offset && under.offset + under.size <= piece.offset + piece.size;
      });
      entry.pieces.push_back(piece);
      entry.size = kBlockSize;
      entry.crc = block_crc;
      entry.patched = true;
    }
  }
  end_ = at + body.size();
  ++records_;
  return true;
}

Buffer RedoLog::EncodePart(RedoHead head, uint64_t offset, uint32_t block_crc, std::string_view bytes) const {
  head.size = static_cast<uint32_t>(kPartHeadSize + bytes.size());
  head.salt = salt_;
  Buffer record = NewRecord(env_, head.size);
  auto* const body = record.data() + kSaltedRedoHeadSize;
  StoreFixed<uint32_t>(body, static_cast<uint32_t>(offset));
  StoreFixed<uint32_t>(body + 4, block_crc);
  std::memcpy(body + kPartHeadSize, bytes.data(), bytes.size());
  head.crc = Crc32c(body, head.size);
  std::memcpy(record.data(), EncodeRedoHead(head).data(), kSaltedRedoHeadSize);
  return record;
}

Buffer RedoLog::Encode(InstanceId instance, uint64_t sequence, const RedoBlock& block) const {
  const uint64_t from = block.changed_from / kPageSize * kPageSize;
  const uint64_t to = (block.changed_to + kPageSize - 1) / kPageSize * kPageSize;
  const auto known = entries_.find(block.block);
  RedoHead head{instance, sequence, static_cast<uint32_t>(block.block), static_cast<uint32_t>(block.bytes.size()), block.crc};
  if (from < to && to - from < kBlockSize && (known == entries_.end() || known->second.pieces.size() < kMaxPieces)) {
    head.kind = Kind::kPatch;
    return EncodePart(head, from, block.crc, block.bytes.view().substr(from, to - from));
  }
  head.salt = salt_;
  Buffer record = NewRecord(env_, head.size);
  std::memcpy(record.data(), EncodeRedoHead(head).data(), kSaltedRedoHeadSize);
  std::memcpy(record.data() + kSaltedRedoHeadSize, block.bytes.data(), head.size);
  return record;
}

void RedoLog::DrawSaltIfEmpty() {
  if (end_ == 0) salt_ = LoadFixed<uint64_t>(env_.RandomBytes(sizeof salt_).data()) | 1;
  PICKET_CHECK(salt_ != 0);  // a start places and removes a file of format 3 before anything is written
}

Task<Status> RedoLog::Add(InstanceId instance, uint64_t sequence, std::vector<RedoBlock> blocks) {
  DrawSaltIfEmpty();
  std::vector<Buffer> records;
  for (const RedoBlock& block : blocks) records.push_back(Encode(instance, sequence, block));
  return Write(std::move(records));
}

Task<Status> RedoLog::AddTail(InstanceId instance, uint64_t sequence, std::vector<RedoAppend> parts) {
  DrawSaltIfEmpty();
  std::vector<Buffer> records;
  for (const RedoAppend& part : parts) {
    const RedoHead head{instance, sequence, static_cast<uint32_t>(part.offset / kBlockSize), 0, 0, Kind::kTail};
    records.push_back(EncodePart(head, part.offset % kBlockSize, part.crc, part.bytes.view()));
  }
  return Write(std::move(records));
}

Task<Status> RedoLog::Write(std::vector<Buffer> records) {
  uint64_t end = end_;
  for (const Buffer& record : records) {
    PICKET_CO_TRY(co_await file_->WriteAt(end, record));
    end += record.size() - kStopSize;
  }
  if (synced_ > 0 && end - synced_ < kSmallSync && end > zeros_end_) {
    zeros_end_ = end + kZerosAhead;
    (void)co_await file_->WriteAt(end, Buffer::Zeros(kZerosAhead));  // without them it is only slower
  }
  placed_ = false;
  for (const Buffer& record : records) {
    const RedoHead head = *DecodeRedoHead(record.view());
    const bool noted = Note(head, record.view().substr(kSaltedRedoHeadSize, head.size));
    PICKET_CHECK(noted);
  }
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
  tail_.clear();
  end_ = synced_ = zeros_end_ = records_ = 0;
}

Task<Status> RedoLog::Clear() {
  Forget();
  return file_->Truncate(0);
}

void RedoLog::Rewind() {
  const uint64_t written = std::max(end_, zeros_end_);
  Forget();
  zeros_end_ = written;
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
