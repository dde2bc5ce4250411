// The whole replicas of a chunk as the input of its coding. The CRC table must have the chunk's digest, and every block
// must match that table. A replica that fails is asked last from then on. Runs on the chunkserver's executor.
#pragma once

#include <cstdint>
#include <vector>

#include "chunkserver/coding/replica_reader.h"
#include "chunkserver/coding/stripe.h"

namespace picket::cs {

class ReplicaInputs {
 public:
  // `servers`: best first, and at least one.
  ReplicaInputs(ReplicaReader& reader, CodedChunk of, std::vector<proto::Hop> servers);

  // The header of fragment 0.
  Task<Result<HeaderPtr>> Header(InputOptions options);
  // Whole blocks of the chunk.
  Task<Result<Blocks>> Read(uint64_t offset, uint64_t size, InputOptions options);
  // The part of the stripe that belongs to that parity fragment.
  Task<Result<Blocks>> Encode(uint32_t index, Stripe stripe, InputOptions options);

 private:
  ReplicaAddress AddressOn(const proto::Hop& server) const;
  void NoteFailure(const proto::Hop& server);

  ReplicaReader& reader_;
  const CodedChunk of_;
  std::vector<proto::Hop> servers_;
  HeaderPtr header_;
};

}  // namespace picket::cs
