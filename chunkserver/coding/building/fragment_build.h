// The content that one BUILD_FRAGMENT command asks for, step by step: a fragment, the whole chunk, or a proof that
// gives no bytes. CloneService fences, paces and stores the steps. Runs on the chunkserver's executor.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "chunkserver/coding/building/coding_proof.h"
#include "chunkserver/coding/building/replica_inputs.h"
#include "chunkserver/coding/range_decoder.h"

namespace picket::cs {

class FragmentBuild {
 public:
  static constexpr int kMaxSources = 256;

  // kInvalidArgument if the command contradicts itself.
  static Result<std::shared_ptr<FragmentBuild>> For(ReplicaReader& reader, const proto::BuildFragmentRequest& request);
  // REQUIRES: For would accept them.
  FragmentBuild(ReplicaReader& reader, const proto::BuildFragmentRequest& request, CodedChunk of);

  // The steps cover so many bytes. Those of a proof run along the parity.
  uint64_t length() const;
  // Of the output, if it is known in advance.
  std::optional<uint32_t> digest() const;
  bool proves() const { return output_ == proto::BuildFragmentRequest::NOTHING; }
  bool only_digest() const { return output_ == proto::BuildFragmentRequest::DIGEST; }
  bool stores() const { return !proves() && !only_digest(); }
  // A step of a first coding, which is less urgent than a repair.
  bool converts() const { return !stores() || !digest(); }
  // For the log.
  std::string Describe() const;

  // The size of the step that begins at `at`: the header, or at most one piece.
  uint64_t StepSize(uint64_t at) const;
  // One at a time, and in order. A step holds at most k + 2m buffers of one piece.
  Task<Result<Blocks>> Step(uint64_t at, InputOptions options);
  // kCorrupt with kDecodeMismatch unless an output with these CRCs has the known digest (I372).
  Status CheckDigest(const std::vector<uint32_t>& crcs) const;
  void CountSuccess();

 private:
  uint64_t HeaderLength() const;
  Blocks HeaderBlocks(FragmentHeader header) const;
  Task<Result<Blocks>> Prove(uint64_t at, InputOptions options);
  Task<Result<Blocks>> FromReplicas(uint64_t at, InputOptions options);
  Task<Result<Blocks>> FromFragments(uint64_t at, InputOptions options);

  CodingCounters& counters_;
  const CodedChunk of_;
  const proto::BuildFragmentRequest::Output output_;
  const uint32_t index_;
  std::optional<CodingProof> proof_;
  std::optional<ReplicaInputs> replicas_;  // dropped when all have failed and there are fragments
  std::optional<RangeDecoder> fragments_;
};

}  // namespace picket::cs
