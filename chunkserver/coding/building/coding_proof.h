// Verifies that all k + m stored fragments of a chunk are what its CRC table says, and stores nothing.
//
// 1. The CRCs of every header and of every data fragment follow from the chunk's table. Each fragment's stored table
//    must have them, and its recorded digest if there is one.
// 2. The first m data fragments are decoded from the other data and all parity. For given data that maps the parity
//    one to one, so if the results and their padding are right, so is every byte of parity.
// Runs on the chunkserver's executor.
#pragma once

#include <cstdint>
#include <vector>

#include "chunkserver/coding/fragment_inputs.h"

namespace picket::cs {

class CodingProof {
 public:
  CodingProof(ReplicaReader& reader, CodedChunk of, std::vector<proto::FragmentSource> sources);

  // Part 1. For each index it settles on the first source that passes.
  Task<Status> CheckTables(InputOptions options);
  // Part 2, for one stripe. A mismatch names the server of the wrong parity. REQUIRES: CheckTables has succeeded.
  Task<Result<InputCost>> CheckStripe(Stripe stripe, InputOptions options);

 private:
  struct Stored {
    size_t source = 0;
    std::vector<uint32_t> crcs;  // of its content
  };

  Task<Status> ChooseSource(uint32_t index, InputOptions options);
  Task<Status> CheckTable(size_t source, InputOptions options);
  Task<Result<Blocks>> ReadPart(uint32_t index, Stripe stripe, InputOptions options);
  // Of k fragments, from index `first` on.
  Task<Result<std::vector<StripePart>>> ReadParts(uint32_t first, Stripe stripe, InputOptions options);
  Task<Error> NameWrongParity(Error mismatch, Stripe stripe, InputOptions options);
  bool IsStored(uint32_t index, Stripe stripe, const std::vector<uint32_t>& crcs) const;
  Error Wrong(size_t source, std::string_view why) const;

  FragmentInputs inputs_;
  HeaderPtr header_;
  std::vector<Stored> stored_;  // by index
};

}  // namespace picket::cs
