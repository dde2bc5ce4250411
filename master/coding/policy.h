// Erasure coding policies: which one applies to a file, and what it asks for each chunk. Pure, except for reading the
// tree.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "common/base/erasure/code.h"
#include "common/base/error.h"
#include "master/namespace/namespace.h"
#include "proto/common.pb.h"
#include "proto/records.pb.h"

namespace picket {

inline constexpr uint64_t kDefaultCodingAfterMs = uint64_t{3600} * 1000;
inline constexpr uint64_t kMaxCodingAfterMs = uint64_t{3650} * 24 * 3600 * 1000;

struct AppliedPolicy {
  proto::CodingPolicy policy;
  InodeId directory;      // that has it
  bool in_trash = false;  // the entry is deleted, so the policy is not acted on

  ErasureCode code() const { return ErasureCode::From(policy.code()); }
  // How long a file must be unmodified.
  std::chrono::nanoseconds after() const {
    return std::chrono::milliseconds(policy.has_after_ms() ? policy.after_ms() : kDefaultCodingAfterMs);
  }
  // An explicit `none`.
  bool replicates() const { return policy.code().data() == 0; }
};

// The policy of the nearest directory that has one, the entry itself included. For a file with several names, the first
// name decides.
Result<std::optional<AppliedPolicy>> CodingPolicyOf(const Namespace& names, Entry entry);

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
