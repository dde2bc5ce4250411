// Puts a sealed chunk together block by block, from replicas and fragments that may all be damaged
// (docs/protocol/replication.md). Clients' reads and repair both use it.
//
// 1. Nothing that a copy sends is trusted. A block counts when it has the CRC that the chunk's table has for it, and
//    the table counts when it has the digest of the master's record.
// 2. Only the copies that the master has named are read, each at exactly the named version.
// 3. A block that no copy has intact is decoded, if k fragments have that row intact.
// One call at a time, and the caller must hold no chunk lock. A call holds one piece of each fragment at most.
// Runs on the chunkserver's executor.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "chunkserver/coding/coded_chunk.h"
#include "chunkserver/coding/replica_reader.h"
#include "chunkserver/coding/salvage/table_vote.h"

namespace picket::cs {

class Salvager {
 public:
  static constexpr int kMaxCopies = 64;
  static constexpr size_t kMaxParityCopies = 8;

  struct Range {
    Blocks blocks;               // with zeros for what is lost
    std::vector<uint64_t> lost;  // the offsets of those blocks in the chunk, ascending
  };

  // kInvalidArgument if the message contradicts itself.
  static Result<std::shared_ptr<Salvager>> For(ReplicaReader& reader, const proto::ChunkCopies& copies);
  // REQUIRES: For would accept them.
  Salvager(ReplicaReader& reader, const proto::ChunkCopies& copies, std::optional<CodedChunk> coded);

  // REQUIRES: whole blocks of the chunk within one piece, and at least one.
  Task<Range> Read(uint64_t offset, uint64_t size, InputOptions options);
  // Whether every copy that the last call needed was read, so that a loss is not owed to a fault that may pass.
  bool heard_all() const { return !silence_; }

  // These three are about the replica `id`, which is the chunk or one of its fragments. Nothing for any other.
  std::optional<uint64_t> LengthOf(ChunkId id) const;
  uint64_t StepSize(ChunkId id, uint64_t at) const;
  // The StepSize bytes at `at`. If a block is lost: kCorrupt, or kUnavailable unless heard_all.
  Task<Result<Blocks>> Step(ChunkId id, uint64_t at, InputOptions options);
  // Step for a copy on write of the chunk. A block that is lost for certain comes as zeros with the CRC of its true
  // bytes, so that it is lost in the copy too (I1301).
  Task<Result<Blocks>> StepOverLosses(uint64_t at, InputOptions options);
  bool stepped_over_loss() const { return stepped_over_loss_; }

  // This server's replica `id` is about to go.
  void LeaveOutLocal(ChunkId id);

 private:
  struct Copy {
    ReplicaAddress address;
    std::optional<uint32_t> index;  // of a fragment
    size_t rank = 0;                // in the master's list
    bool failed = false;            // in this call
  };
  // The part of the chunk that a copy stores as it is, which is empty for parity, and where in the copy it begins.
  struct Extent {
    uint64_t begin = 0;
    uint64_t end = 0;
    uint64_t position = 0;
  };
  // What the fragments have of a run of rows.
  struct Rows;

  std::optional<uint32_t> IndexOf(ChunkId id) const;
  Extent ExtentOf(const Copy& copy) const;
  Task<> BeginCall(InputOptions options);
  // Nothing if the copy refuses or is silent.
  Task<std::optional<Unverified>> ReadCopy(Copy* copy, uint64_t position, uint64_t size, InputOptions options);
  Error Loss(const std::string& what) const;

  // ---- salvager_table.cc
  Task<> FindTable(InputOptions options);
  // The table that the copy stores for the whole chunk: a replica's own, or the one in a fragment's header.
  Task<std::optional<CrcClaim>> WholeTableOf(Copy* copy, InputOptions options);
  // Adds the CRCs that the copy has of its extent, stored and computed.
  Task<> AddClaims(Copy* copy, std::vector<CrcClaim>* claims, InputOptions options);

  // Takes the block at `at` into the range that begins at `offset`, if it is right.
  bool Accept(uint64_t at, std::string_view block, uint64_t offset, Range* range) const;
  Task<Range> ReadStored(uint64_t offset, uint64_t size, InputOptions options);
  Task<Range> ReadOrDecode(uint64_t offset, uint64_t size, InputOptions options);
  Task<Rows> ReadRows(uint32_t except, uint64_t first, uint64_t size, InputOptions options);
  bool DecodeBlock(const Rows& rows, uint64_t at, uint64_t offset, Range* range) const;
  Task<Result<Blocks>> ReadWhole(uint64_t offset, uint64_t size, InputOptions options);
  Task<Result<Blocks>> EncodeParity(uint32_t index, uint64_t offset, uint64_t size, InputOptions options);
  Result<Blocks> HeaderOf(uint32_t index) const;

  ReplicaReader& reader_;
  const ChunkId chunk_;
  const uint64_t length_;
  const uint32_t digest_;
  const bool incomplete_;  // a server that is not listed may have a copy
  const std::optional<CodedChunk> coded_;
  std::vector<Copy> copies_;
  VotedTable table_;
  bool table_is_final_ = false;   // asking again would not add to it
  std::optional<Error> silence_;  // of the first copy that could not be read in this call
  InputCost cost_;                // of this call
  bool stepped_over_loss_ = false;
};

}  // namespace picket::cs
