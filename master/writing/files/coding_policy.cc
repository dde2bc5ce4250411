#include "master/writing/files/coding_policy.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "common/obs/units.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

CodingPlan KeepBecause(std::string why) { return {.step = CodingPlan::Step::kKeep, .why = std::move(why)}; }
CodingPlan WaitBecause(std::string why) { return {.step = CodingPlan::Step::kWait, .why = std::move(why)}; }

// Empty if the chunk can get the code.
std::string ObstacleToCode(ErasureCode code, const CodingFacts& facts) {
  const uint64_t length = facts.chunk.length();
  if (!FragmentLayout::Applies(code, length)) {
    return fmt::format("it is smaller than the {} MiB that {} needs", code.data, code.Name());
  }
  const uint32_t factor = facts.file.replication();
  if (FragmentLayout(code, length).StoredBytes() >= length * factor) {
    return fmt::format("{} would not save space at a replication factor of {}", code.Name(), factor);
  }
  return facts.references > 1 ? "copies of the file share it" : "";
}

}  // namespace

std::string PrivilegedPartOf(const proto::CodingPolicy& policy) {
  if (policy.code().parity() == 1) return "the code " + ErasureCode::From(policy.code()).Name();
  if (policy.share_hosts()) return "several fragments on one host";
  return policy.ignore_racks() ? "placement that ignores racks" : "";
}

bool Satisfies(const proto::Coding& coding, const proto::CodingPolicy& policy) {
  return ErasureCode::From(coding.code()) == ErasureCode::From(policy.code()) &&
         (policy.share_hosts() || !coding.share_hosts()) && (policy.ignore_racks() || !coding.ignore_racks());
}

std::string CodingPolicyKey(InodeId directory) { return keys::internal::Key(keys::kCodingPolicies, directory.value); }

void IndexCodingPolicies(Batch* batch) {
  std::vector<InodeId> directories;
  for (const Batch::Row& row : batch->rows()) {
    record::Inode inode;
    if (row.key.starts_with(keys::kInodes) && inode.ParseFromString(row.value.value_or("")) && inode.has_coding()) {
      directories.emplace_back(keys::LastNumber(row.key));
    }
  }
  for (const InodeId directory : directories) batch->Put(CodingPolicyKey(directory), std::string());
}

CodingPlan PlanCoding(const AppliedPolicy& applied, const CodingFacts& facts) {
  const record::Chunk& chunk = facts.chunk;
  const bool coded = chunk.has_coding();
  if (applied.replicates() ? !coded : coded && Satisfies(chunk.coding(), applied.policy)) return {};
  if (applied.in_trash) return KeepBecause("the file is in the trash");
  if (chunk.integrity()) return KeepBecause("it is frozen");
  if (chunk.sealed() && !applied.replicates()) {
    std::string obstacle = ObstacleToCode(applied.code(), facts);
    if (!obstacle.empty()) return KeepBecause(std::move(obstacle));
  }
  if (facts.has_session) return WaitBecause("the file is open for writing, or locked");
  if (!chunk.sealed() || chunk.minted() != chunk.current()) return WaitBecause("a write to it has not been completed");
  if (applied.replicates()) return {.step = CodingPlan::Step::kDecode, .why = {}};
  const Nanos after = applied.after();
  if (after.count() > 0 && facts.file.mtime_ns() > facts.now_ns - after.count()) {
    return WaitBecause(fmt::format("the file was modified less than {} ago", FormatDuration(after)));
  }
  return {.step = coded ? CodingPlan::Step::kRecode : CodingPlan::Step::kConvert, .why = {}};
}

}  // namespace picket
