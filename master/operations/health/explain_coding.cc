// The part of EXPLAIN that is about erasure coding.
#include <fmt/format.h>

#include <utility>

#include "common/base/shell_word.h"
#include "common/obs/units.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/operations/health/explain_service.h"
#include "master/operations/health/explanation.h"
#include "master/writing/files/coding_totals.h"

namespace picket {

Status ExplainService::AddPolicy(const Entry& entry, const proto::Caller& caller, Page* page) const {
  PICKET_ASSIGN(applied, CodingPolicyOf(names_, entry));
  if (!applied.exists()) return {};
  const AppliedPolicy& policy = applied;
  std::string text = "none";
  if (!policy.replicates()) {
    text = fmt::format("{} after {}", policy.code().Name(), FormatDuration(policy.after()));
  }
  if (const auto directory = names_.PathOf(policy.directory).value_or(std::nullopt)) {
    text += ", set on " + VisiblePath(names_, caller, directory->ToString());
  }
  AddFact(page, "coding policy", std::move(text));
  if (!entry.is_directory()) return {};
  CodingView coding = health_.Coding();
  if (const std::string& lack = coding.LackFor(policy.policy); !lack.empty()) {
    page->add_reasons("nothing is converted: " + lack);
  }
  return {};
}

std::string ExplainService::DescribePlan(const CodingPlan& plan, bool coded) {
  const std::string_view form = coded ? "coded" : "replicated";
  switch (plan.step) {
    case CodingPlan::Step::kKeep:
      return plan.why.empty() ? "" : fmt::format("stays {}: {}", form, plan.why);
    case CodingPlan::Step::kWait:
      return fmt::format("is still {}: {}", form, plan.why);
    case CodingPlan::Step::kDecode:
      return "is queued for conversion to replicas";
    case CodingPlan::Step::kRecode:
      return "is queued for conversion to another code";
    case CodingPlan::Step::kConvert:
      break;
  }
  return "is queued for erasure coding";
}

Status ExplainService::FileCoding::Add(CodingView& view, const ChunkRow& chunk) {
  AddCodedChunk(chunk.record, chunk.record.replication(), &totals);
  if (chunk.record.has_coding()) codes.insert(CodeOf(chunk.record).Name());
  PICKET_ASSIGN(plan, view.PlanFor(chunk));
  pending = pending || plan.step != CodingPlan::Step::kKeep;
  std::string text = DescribePlan(plan, chunk.record.has_coding());
  if (!text.empty()) ++plans.try_emplace(std::move(text), chunk.record.index(), 0).first->second.second;
  return {};
}

void ExplainService::FileCoding::AddTo(const Path& path, Page* page) const {
  if (totals.chunks() > 0) {
    std::string names;
    for (const std::string& code : codes) names += (names.empty() ? "" : " or ") + code;
    AddFact(page, "coded",
            fmt::format("{} chunk{} with {}: {} in {} of fragments", totals.chunks(), totals.chunks() == 1 ? "" : "s",
                        names, FormatSizeRounded(totals.bytes()), FormatSizeRounded(totals.fragment_bytes())));
  }
  for (const auto& [text, chunks] : plans) {
    const auto [first, count] = chunks;
    page->add_reasons(
        fmt::format("chunk number {}{} {}", first, count == 1 ? "" : fmt::format(", like {} more,", count - 1), text));
  }
  if (pending) AddStep(page, "picket attr wait " + ShellWord(path.ToString()), "waits until it is converted");
}

Status ExplainService::AddChunkCoding(const ChunkRow& chunk, const ChunkFinding& finding, Page* page) const {
  if (finding.coded()) {
    AddFact(page, "fragments",
            fmt::format("{} of {} valid; {} needs any {}", finding.Count(&Redundancy::readable), finding.goal(),
                        finding.code.Name(), finding.code.data));
  }
  PICKET_ASSIGN(plan, health_.Coding().PlanFor(chunk));
  if (const std::string text = DescribePlan(plan, finding.coded()); !text.empty()) page->add_reasons("it " + text);
  if (finding.coded() && finding.readable > 0) {
    page->add_reasons("its whole replicas are removed once all its fragments are available");
  }
  return {};
}

}  // namespace picket
