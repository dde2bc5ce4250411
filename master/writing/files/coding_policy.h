// Erasure coding policies: who may set one, and what it asks for each chunk. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/erasure/code.h"
#include "master/writing/files/directory_defaults.h"
#include "proto/common.pb.h"
#include "proto/records.pb.h"

namespace picket {

inline constexpr uint64_t kMaxCodingAfterMs = uint64_t{3650} * 24 * 3600 * 1000;

// The part of a policy that only a superuser may set, such as "the code rs-2-1"; empty if there is none.
std::string PrivilegedPartOf(const proto::CodingPolicy& policy);

// Whether the coding has the policy's code, and waives no placement rule that the policy keeps.
bool Satisfies(const proto::Coding& coding, const proto::CodingPolicy& policy);

// False for a file that is too small for any code.
inline bool MayHaveCodedChunks(const record::Inode& file) {
  return file.stored_bytes() >= kErasureCodes.front().data * FragmentLayout::kPieceSize;
}

// Of the directory's row in keys::kCodingPolicies.
std::string CodingPolicyKey(InodeId directory);
// Adds the directories that `batch` writes with a policy to keys::kCodingPolicies.
void IndexCodingPolicies(Batch* batch);

struct CodingFacts {
  const record::Inode& file;
  const record::Chunk& chunk;
  uint64_t references = 0;  // ChunkTable::References
  bool has_session = false;
  int64_t now_ns = 0;  // of the wall clock
};

struct CodingPlan {
  enum class Step : uint8_t {
    kKeep,     // until the file or the policy changes
    kWait,     // for the file to be closed or to become old enough
    kConvert,  // from replicas to fragments
    kDecode,   // from fragments to replicas
    kRecode,   // both, for another code or stricter placement
  };
  Step step = Step::kKeep;
  std::string why;  // for kKeep and kWait; empty if the chunk is as the policy asks
};

// Whether the cluster has enough servers is a separate question (fragment placement).
CodingPlan PlanCoding(const AppliedPolicy& applied, const CodingFacts& facts);

}  // namespace picket
