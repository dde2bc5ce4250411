// The operations of operations.h on quotas.
#include <fmt/format.h>

#include <algorithm>

#include "client/core/coding_calls.h"
#include "client/core/hadoop_coding.h"
#include "client/hadoop/operations.h"

namespace picket::hadoop_rules {
namespace {

// The limits count more than a walk finds, such as the old chunks of a file that a snapshot shows.
void ShowEnforced(const proto::QuotaInfo& quota, Usage* usage) {
  if (quota.has_max_names()) usage->name_quota = static_cast<int64_t>(quota.max_names());
  if (quota.has_max_bytes()) usage->space_quota = static_cast<int64_t>(quota.max_bytes());
  proto::SummaryResponse& sum = usage->summary;
  proto::SummaryResponse& past = *sum.mutable_in_snapshots();
  const auto beyond = [](uint64_t all, uint64_t part) { return all - std::min(all, part); };
  past.set_files(beyond(quota.names(), sum.files() + sum.directories() + past.directories()));
  past.set_bytes_with_replicas(beyond(quota.bytes(), sum.bytes_with_replicas()));
}

// In place of the replicas that the coded chunks would have.
void CountFragments(proto::SummaryResponse* sum) {
  const uint64_t replicated = std::min(sum->bytes_with_replicas(), sum->coded().replicated_bytes());
  sum->set_bytes_with_replicas(sum->bytes_with_replicas() - replicated + sum->coded().fragment_bytes());
}

FileSystem::LimitChange LimitChangeOf(int64_t value) {
  if (value == -1 || value == kQuotaUnchanged) return {std::nullopt, value == -1};
  return {static_cast<uint64_t>(value), false};
}

}  // namespace

Task<Status> GetUsage(Actor& actor, bool itemised, Usage* usage) {
  proto::SummaryResponse& sum = usage->summary;
  std::string_view path = actor.path;
  while (path.size() > 1 && path.ends_with('/')) path.remove_suffix(1);
  if (path == "/") usage->name_quota = INT64_MAX;
  proto::FileStatus status;
  PICKET_CO_TRY(co_await Stat(actor, &status));
  proto::QuotaResponse listed;
  if (status.type() != proto::REGULAR && status.as_of() == 0 && !path.ends_with("/.snapshot")) {
    PICKET_CO_TRY(co_await AsStatus(actor.fs.ListQuotas(actor.path), &listed));
  }
  const auto own = std::ranges::find_if(listed.quotas(), [path](const auto& quota) { return quota.path() == path; });
  const bool limited = own != listed.quotas().end();
  if (itemised || !limited) {
    PICKET_CO_TRY(co_await AsStatus(SummaryWithCoding(&actor.fs, actor.path, /*as_charged=*/true), &sum));
  }
  usage->coding_policy = HadoopSummaryPolicy(
      sum.has_code() ? std::optional(ErasureCode::From(sum.code())) : std::nullopt, status.type() == proto::REGULAR);
  if (limited) {
    ShowEnforced(*own, usage);
  } else {
    CountFragments(&sum);
    CountFragments(sum.mutable_in_snapshots());
  }
  const proto::SummaryResponse& past = sum.in_snapshots();
  sum.set_files(sum.files() + past.files());
  sum.set_directories(sum.directories() + past.directories());
  sum.set_bytes(sum.bytes() + past.bytes());
  sum.set_bytes_with_replicas(sum.bytes_with_replicas() + past.bytes_with_replicas());
  co_return Status();
}

Task<Status> SetQuota(Actor& actor, int64_t names, int64_t bytes) {
  if (names < -1 || bytes < -1) {
    co_return Fail(Code::kInvalidArgument, fmt::format("the quotas {} and {} are not valid", names, bytes));
  }
  co_return co_await AsStatus(actor.fs.SetQuota(actor.path, LimitChangeOf(names), LimitChangeOf(bytes)));
}

}  // namespace picket::hadoop_rules
