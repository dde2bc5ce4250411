// Reads ranges of a coded chunk from its fragments. Every byte that it returns of the chunk or of a data fragment has
// been compared with the chunk's CRC table, which predates the coding (I371).
//
// Calls may overlap. Keep one decoder for a chunk while its locations hold: it remembers the CRC table, whose headers
// it has checked, and which sources have failed. It must outlive its calls, and the caller must hold no chunk lock. A
// decoding holds k + 1 buffers of the range's size, and up to k + 2m after a mismatch.
// Runs on the chunkserver's executor.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "chunkserver/coding/fragment_header.h"
#include "chunkserver/coding/replica_reader.h"

namespace picket::cs {

class FragmentInputs;

class RangeDecoder {
 public:
  // `sources`: best first. Those with an index that the code lacks are ignored.
  RangeDecoder(ReplicaReader& reader, CodedChunk of, std::vector<proto::FragmentSource> sources);

  const CodedChunk& of() const;

  // In these three, the range is of the chunk: it begins at a block boundary, ends at one or at the chunk's end, is not
  // empty and lies in one piece. Otherwise kInvalidArgument.
  //
  // From a server that has the range's data fragment, without decoding.
  Task<Result<Blocks>> Fetch(uint64_t offset, uint64_t size, InputOptions options);
  // From k other fragments, trying further ones after a failure or a mismatch. kUnavailable with kTooFewFragments
  // names the servers that failed. kCorrupt with kDecodeMismatch: no choice of inputs gave the right bytes.
  Task<Result<Blocks>> Decode(uint64_t offset, uint64_t size, InputOptions options);
  // Fetch, and Decode if that fails or its servers are to be avoided.
  Task<Result<Blocks>> Read(uint64_t offset, uint64_t size, InputOptions options);

  // Decode, for a range of the content of fragment `index`. The CRC table does not cover parity: the caller must
  // compare the whole of it with the fragment's recorded digest.
  Task<Result<Blocks>> Rebuild(uint32_t index, uint64_t offset, uint64_t size, InputOptions options);
  // Returns when another server than those of fragment `index` has answered a small read, or none will. That takes as
  // long as the network needs at present.
  Task<> AwaitOtherServer(uint32_t index, InputOptions options);
  // The header of any fragment, with the CRC table.
  Task<Result<std::shared_ptr<const FragmentHeader>>> Header(InputOptions options);

 private:
  const std::shared_ptr<FragmentInputs> inputs_;  // shared with reads that are no longer waited for
};

}  // namespace picket::cs
