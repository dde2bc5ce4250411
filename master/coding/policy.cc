#include "master/coding/policy.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "common/obs/units.h"
#include "master/store/keys.h"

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

Result<std::optional<AppliedPolicy>> CodingPolicyOf(const Namespace& names, Entry entry) {
  if (entry.name_index != 0) Namespace::SelectName(&entry, 0);
  std::optional<AppliedPolicy> nearest;
  bool deleted = false;
  // The bound is for snapshots, in which the directories above the top may seem to contain each other.
  for (size_t depth = 0; depth <= 2 * kMaxPathDepth; ++depth) {
    if (!nearest && entry.inode.has_coding()) nearest = {.policy = entry.inode.coding(), .directory = entry.id};
    if (entry.id == kRootInode) break;
    deleted =
        deleted || !Namespace::IsLinked(entry.inode) || Namespace::IsLinkedAs(entry.inode, kRootInode, kTrashName);
    if (!Namespace::IsLinked(entry.inode)) break;
    auto above = names.ParentOf(entry);
    if (!above && above.error().code != Code::kNotFound) return Fail(above.error());
    deleted = deleted || !above;
    if (!above) break;
    entry = std::move(*above);
  }
  if (nearest) nearest->in_trash = deleted;
  return nearest;
}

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
