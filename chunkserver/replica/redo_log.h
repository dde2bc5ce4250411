// Overwritten blocks of a replica that are not yet in place: <chunk>.redo. An overwrite of bytes in place
// would leave a torn block behind a crash; a record leaves the old one or the new. It has the whole new block, or, as a
// patch, the pages that change of a block that is whole and durable: to place these again mends whatever was torn.
// Or it has a tail: appended bytes that a writer has synced, and the data file has not (replica_tail.cc).
//
// 1. A record counts for one slot only (instance, sequence): the slot that is written when the blocks are
//    in place, durably, makes every record void. Records that count are a prefix of the file.
//    What follows them may be void ones: a tail begins again at the start of its file.
// 2. Blocks go in place only after Sync, and the file is emptied only after that slot is durable: a crash in
//    between finds the records and places them again.
// 3. The file exists from the first overwrite of a loaded replica until it is sealed, deleted or recovered.
//    A replica without overwrites has none, but while it has a tail.
// 4. Records that are synced may be all there is of what was promised. A RedoMark says how far they go, so that their
//    loss is not taken for the end of the file.
// 5. The records that count share a random salt, drawn anew whenever one is written at the start of the file. Bytes
//    beyond the last record may be a client's, from the body of a void record; they cannot have the salt. A file of
//    directory format 3 has none in any record, and is only ever read.
//
// Runs on the chunkserver's executor. The caller orders the calls (ReplicaFile's slot lock).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/block.h"
#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/env.h"

namespace picket::cs {

// The head of a record; its body follows it. docs/formats/chunkserver.md has the table.
struct RedoHead {
  enum class Kind : uint8_t {
    kBlock,  // the body is the block, as far as it went at that time
    kPatch,
    kTail,
  };
  InstanceId instance;
  uint64_t sequence = 0;  // of the slot it counts for
  uint32_t block = 0;
  uint32_t size = 0;  // of the body
  uint32_t crc = 0;   // of the body
  Kind kind = Kind::kBlock;
  uint64_t salt = 0;  // 0: a record of directory format 3

  bool operator==(const RedoHead&) const = default;
};
inline constexpr size_t kRedoHeadSize = 40;  // without a salt
inline constexpr size_t kSaltedRedoHeadSize = kRedoHeadSize + 8;
constexpr size_t EncodedSize(const RedoHead& head) { return head.salt == 0 ? kRedoHeadSize : kSaltedRedoHeadSize; }
// Exactly EncodedSize(head) bytes.
std::string EncodeRedoHead(const RedoHead& head);
// Nothing when it is not one, or its checksum is wrong.
std::optional<RedoHead> DecodeRedoHead(std::string_view bytes);

// Kept in the meta file: so many bytes of records for that slot were synced.
struct RedoMark {
  InstanceId instance;
  uint64_t sequence = 0;
  uint64_t synced = 0;
};
inline constexpr size_t kRedoMarkSize = 36;
std::string EncodeRedoMark(const RedoMark& mark);
std::optional<RedoMark> DecodeRedoMark(std::string_view bytes);

// A block's new content.
struct RedoBlock {
  uint64_t block = 0;
  Buffer bytes;
  uint32_t crc = 0;
  // What lies outside of these is as before, durably; empty: nothing is.
  uint64_t changed_from = 0;
  uint64_t changed_to = 0;
};

// Appended bytes, within one block.
struct RedoAppend {
  uint64_t offset = 0;  // in the chunk
  Buffer bytes;
  uint32_t crc = 0;  // of the block up to their end
};

class RedoLog {
 public:
  struct Piece {
    uint64_t at = 0;      // in the file
    uint32_t offset = 0;  // in the block
    uint32_t size = 0;
    uint32_t crc = 0;
  };
  struct Entry {
    uint32_t size = 0;  // of the block
    uint32_t crc = 0;   // of all of it
    bool patched = false;       // else its one piece is all of it
    std::vector<Piece> pieces;  // later ones lie over earlier ones
  };
  using Entries = std::map<uint64_t, Entry>;  // by block
  struct TailPart {
    uint64_t block = 0;
    Piece piece;
    uint32_t crc = 0;  // of the block up to its end
    uint64_t begin() const { return block * kBlockSize + piece.offset; }
    uint64_t end() const { return begin() + piece.size; }
  };
  using Tail = std::vector<TailPart>;  // each begins where the one before it ends

  RedoLog(Env& env, std::string dir, std::string name) : env_(env), dir_(std::move(dir)), path_(dir_ + "/" + name) {}
  RedoLog(const RedoLog&) = delete;

  const Entries& entries() const { return entries_; }
  const Tail& tail() const { return tail_; }
  uint64_t size() const { return end_; }
  // It is time to move the blocks into place.
  bool full() const { return end_ >= kMaxSize || records_ >= (tail_.empty() ? kMaxRecords : kMaxTailRecords); }
  // Every block was moved into place since the last Add.
  bool placed() const { return placed_; }
  void SetPlaced() { placed_ = true; }

  // Opens the file, empty. Its name is made durable by the first Sync.
  Task<Status> Create();
  // Opens what an earlier process left and finds the records that count. False when there is no file.
  Task<Result<bool>> Open(InstanceId instance, uint64_t sequence);

  // All of the blocks or, after an error, none. On return they survive a crash of the process.
  Task<Status> Add(InstanceId instance, uint64_t sequence, std::vector<RedoBlock> blocks);
  // The same. REQUIRES: there are no entries, and the parts go on from the tail.
  Task<Status> AddTail(InstanceId instance, uint64_t sequence, std::vector<RedoAppend> parts);
  // Verified (kCorrupt).
  Task<Result<Buffer>> Read(Piece piece);
  // Every record and the file's name are durable on return.
  Task<Status> Sync();
  // REQUIRES: the slot that makes the records void is durable.
  Task<Status> Clear();
  // The same, and the file keeps its length: records that are written over void ones are the quickest to sync.
  void Rewind();
  // The same, and the file goes.
  Task<> Remove();

  static constexpr uint64_t kMaxSize = 16 << 20;
  static constexpr size_t kMaxRecords = 1024;  // each is a seek when they are moved
  static constexpr size_t kMaxTailRecords = 256;  // their writer waits while they become durable in their place
  static constexpr size_t kMaxPieces = 16;     // of a block: each is a read for whoever reads it
  static constexpr uint64_t kPageSize = 4096;

 private:
  Buffer Encode(InstanceId instance, uint64_t sequence, const RedoBlock& block) const;
  // `head` needs neither size nor checksum. `offset`: of the bytes in the block.
  Buffer EncodePart(RedoHead head, uint64_t offset, uint32_t block_crc, std::string_view bytes) const;
  void DrawSaltIfEmpty();
  Task<Status> Write(std::vector<Buffer> records);
  // Of the record at the end, which is whole. False: it makes no sense.
  bool Note(const RedoHead& head, std::string_view body);
  void Forget();

  Env& env_;
  const std::string dir_;
  const std::string path_;
  std::unique_ptr<File> file_;
  bool name_durable_ = false;
  bool placed_ = false;
  uint64_t salt_ = 0;
  uint64_t end_ = 0;
  uint64_t synced_ = 0;
  uint64_t zeros_end_ = 0;
  size_t records_ = 0;
  Entries entries_;
  Tail tail_;
};

}  // namespace picket::cs
