#include "master/operations/health/coding_view.h"

#include <utility>

#include "master/metadata/store/keys.h"
#include "master/writing/files/coding_totals.h"

namespace picket {

Status CodingView::LookUp(InodeId file) {
  if (!any_policy_) {
    PICKET_ASSIGN(first, in_.store.Scan(keys::kCodingPolicies, "", 1));
    any_policy_ = !first.empty();
  }
  if (!*any_policy_ || file_.id == file) return {};
  policy_ = {};
  file_.id = file;
  auto entry = in_.names.Get(file);
  if (!entry) return entry.error().code == Code::kNotFound ? Status() : Fail(entry.error());
  PICKET_ASSIGN(policy, CodingPolicyOf(in_.names, *entry));
  file_ = std::move(*entry);
  policy_ = std::move(policy);
  return {};
}

Result<CodingPlan> CodingView::PlanFor(const ChunkRow& chunk) {
  const InodeId file(chunk.record.inode());
  if (file == kKeptInode) return CodingPlan();
  PICKET_TRY(LookUp(file));
  if (!policy_.exists()) return CodingPlan();
  PICKET_ASSIGN(references, in_.chunks.References(chunk.id));
  CodingPlan plan = PlanCoding(policy_, {.file = file_.inode,
                                         .chunk = chunk.record,
                                         .references = references,
                                         .has_session = in_.sessions.IsOpen(file),
                                         .now_ns = in_.env.WallNanos()});
  if (plan.step == CodingPlan::Step::kKeep) return plan;
  if (const std::string& lack = LackFor(policy_.policy); !lack.empty()) plan = {CodingPlan::Step::kWait, lack};
  return plan;
}

Status CodingView::Count(const ChunkRow& chunk, const Redundancy& redundancy, bool in_snapshot,
                         proto::CodingProgress* progress) {
  const uint64_t length = chunk.record.length();
  // This spares small files the look at their policy, and leaves out a chunk that is still being filled.
  if (!FragmentLayout::Applies(kErasureCodes.front(), length)) return {};
  AddCodedChunk(chunk.record, chunk.record.replication(), progress->mutable_coded());
  if (redundancy.coded() && !redundancy.in_service.empty()) {
    progress->set_chunks_with_replicas(progress->chunks_with_replicas() + 1);
    if (progress->waiting_for().empty() && !redundancy.MeetsGoal(&Redundancy::confirmed)) {
      progress->set_waiting_for("replicas are kept until all fragments are available");
    }
  }
  if (in_snapshot) return {};
  PICKET_ASSIGN(plan, PlanFor(chunk));
  if (plan.step == CodingPlan::Step::kKeep) return {};
  if (policy_.replicates()) {
    progress->set_chunks_to_decode(progress->chunks_to_decode() + 1);
    progress->set_bytes_to_decode(progress->bytes_to_decode() + length);
  } else {
    progress->set_chunks_to_encode(progress->chunks_to_encode() + 1);
    progress->set_bytes_to_encode(progress->bytes_to_encode() + length);
  }
  if (const std::string& lack = LackFor(policy_.policy); !lack.empty()) {
    ++blocked_;
    last_lack_ = lack;
  }
  if (progress->waiting_for().empty()) {
    progress->set_waiting_for(plan.why.empty() ? in_.why_delayed(chunk.id) : std::move(plan.why));
  }
  return {};
}

}  // namespace picket
