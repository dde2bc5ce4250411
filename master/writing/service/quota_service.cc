#include "master/writing/service/quota_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "common/base/rows_touched.h"
#include "common/env/step_pacer.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/ancestors.h"
#include "master/writing/files/file_limits.h"

namespace picket {
namespace {

constexpr Nanos kSettlePoll = 100ms;
constexpr Nanos kCountPoll = 20ms;

bool HasMostQuotas(const Quotas& quotas) {
  const auto limited = [](const auto& quota) { return Quotas::HasLimits(quota.second); };
  return quotas.all().size() >= Quotas::kMaxQuotas &&
         static_cast<size_t>(std::ranges::count_if(quotas.all(), limited)) >= Quotas::kMaxQuotas;
}

// How long a report waits for the usage to settle.
Mono SettleBy(Mono now, Mono deadline) { return std::min<Mono>(now + 2s, deadline); }

proto::QuotaInfo ToQuotaInfo(std::string path, const record::Quota& quota, const Quotas::Usage& usage) {
  proto::QuotaInfo info;
  info.set_path(std::move(path));
  if (quota.has_max_names()) info.set_max_names(quota.max_names());
  if (quota.has_max_bytes()) info.set_max_bytes(quota.max_bytes());
  info.set_names(usage.use.names);
  info.set_bytes(usage.use.bytes);
  const auto fill = [](QuotaUse use, proto::QuotaInfo::Amount* amount) {
    amount->set_names(use.names);
    amount->set_bytes(use.bytes);
  };
  fill(usage.snapshots, info.mutable_in_snapshots());
  fill(usage.adjustments.overwrites, info.mutable_in_overwrites());
  fill(Quotas::TallyOf(quota).trash, info.mutable_in_trash());
  return info;
}

}  // namespace

void QuotaService::Register(RpcServer* server) {
  server->Handle<proto::QUOTA>([this](auto request, Mono deadline) { return Run(std::move(request), deadline); });
}

Result<proto::QuotaInfo> QuotaService::Describe(std::string path, InodeId directory, bool* settled) const {
  const auto usage = names_.quotas().UsageOf(directory);
  if (!usage || usage->shrinking || names_.retained().recount_due() || names_.quotas().displaced().busy() ||
      names_.quotas().restored().busy()) {
    *settled = false;
  }
  if (!usage) return Fail(usage.error());
  return ToQuotaInfo(std::move(path), names_.quotas().all().at(directory), *usage);
}

Task<proto::QuotaResponse> QuotaService::Recounted(proto::QuotaResponse response, InodeId directory,
                                                   Mono deadline) const {
  for (const Mono end = SettleBy(env_.Now(), deadline); names_.quotas().all().contains(directory);) {
    bool settled = true;
    if (auto info = Describe(response.quotas(0).path(), directory, &settled)) *response.mutable_quotas(0) = *info;
    if (settled || env_.Now() >= end) break;
    co_await env_.Sleep(kSettlePoll);
  }
  co_return response;
}

Task<Result<proto::QuotaResponse>> QuotaService::Run(proto::QuotaRequest request, Mono deadline) {
  if (request.action() == proto::QuotaRequest::SET) co_return co_await Set(std::move(request), deadline);
  Result<proto::QuotaResponse> listed;
  for (const Mono end = SettleBy(env_.Now(), deadline);;) {
    bool settled = true;
    listed = co_await List(request, &settled);
    if (settled || env_.Now() >= end || (!listed && listed.error().code != Code::kWaitingFor)) break;
    co_await env_.Sleep(kSettlePoll);
  }
  if (listed) listed->set_revision(store_.revision());
  if (listed) listed->set_default_replication(default_replication_);
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return listed;
}

Task<Result<std::map<std::string, InodeId>>> QuotaService::Find(proto::Caller caller, Path path) const {
  const auto& all = names_.quotas().all();
  std::map<std::string, InodeId> found;
  for (InodeId after;; co_await env_.Sleep(Nanos(0))) {
    DirectoryPaths paths(names_);
    const RowBudget budget;
    auto quota = all.upper_bound(after);
    for (size_t looked = 0; quota != all.end() && looked < kQuotasPerStep && !budget.spent(); ++quota, ++looked) {
      after = quota->first;
      if (!Quotas::HasLimits(quota->second)) continue;
      auto directory = paths.Of(quota->first);
      if (!directory) co_return Fail(directory.error());
      if (!*directory || !((*directory)->IsWithin(path) || path.IsWithin(**directory))) continue;
      if (!IsVisible(names_, caller, **directory, path)) continue;
      if (found.size() == kListed) {
        co_return Fail(Error(Code::kInvalidArgument,
                             fmt::format("there are more than {} quotas at and below {}", kListed, path.Quoted()))
                           .WithNextStep("ask for a directory below it"));
      }
      found[(*directory)->ToString()] = quota->first;
    }
    if (quota == all.end()) co_return found;
  }
}

Task<Result<proto::QuotaResponse>> QuotaService::List(proto::QuotaRequest request, bool* settled) const {
  const auto at = CheckAccess(names_, request);
  if (!at) co_return Fail(at.error());
  PICKET_CO_TRY(at->CheckExists());
  const auto found = co_await Find(request.caller(), at->path);
  if (!found) co_return Fail(found.error());
  const Quotas& quotas = names_.quotas();
  proto::QuotaResponse response;
  for (StepPacer pacer(env_, kQuotasPerStep); const auto& [name, id] : *found) {
    co_await pacer.Pace(1 + (quotas.unreleased().size() / 8));  // UsageOf reads each of those
    if (!quotas.all().contains(id)) continue;
    auto info = Describe(name, id, settled);
    if (!info) co_return Fail(info.error());
    *response.add_quotas() = std::move(*info);
  }
  co_return response;
}

Result<Entry> QuotaService::Directory(const proto::QuotaRequest& request) const {
  const auto at = CheckAccess(names_, request);
  if (!at) return Fail(at.error());
  PICKET_TRY(CheckOutsideTrash(at->path));
  auto entry = TargetOf(at);
  if (entry && entry->is_file()) return Fail(Code::kNotDirectory, fmt::format("{} is a file", at->path.Quoted()));
  return entry;
}

Result<QuotaService::Setting> QuotaService::TrySet(const proto::QuotaRequest& request, Batch* batch) {
  const Result<Entry> directory = Directory(request);
  if (!directory) return Fail(directory.error());
  Quotas& quotas = names_.quotas();
  const auto present = quotas.all().find(directory->id);
  const bool made = present != quotas.all().end();
  const bool adds =
      (request.has_max_names() || request.has_max_bytes()) && !(made && Quotas::HasLimits(present->second));
  if (adds && HasMostQuotas(quotas)) {
    return Fail(Code::kInvalidArgument, fmt::format("there are {} quotas already, the limit", Quotas::kMaxQuotas));
  }
  Result<std::optional<Quotas::Tally>> below = std::optional(Quotas::Tally());
  if (!made) below = quotas.BelowOrAsk(directory->id);
  if (!below) return Fail(below.error());
  Setting setting{*directory, std::nullopt};
  if (!*below) return setting;
  std::optional<uint64_t> max_names;
  std::optional<uint64_t> max_bytes;
  if (made && present->second.has_max_names()) max_names = present->second.max_names();
  if (made && present->second.has_max_bytes()) max_bytes = present->second.max_bytes();
  if (request.clear_names()) max_names.reset();
  if (request.clear_bytes()) max_bytes.reset();
  if (request.has_max_names()) max_names = request.max_names();
  if (request.has_max_bytes()) max_bytes = request.max_bytes();
  quotas.Set(batch, directory->id, directory->inode, **below, max_names, max_bytes);
  record::Inode::NotedQuota& noted = *setting.directory.inode.mutable_noted_quota() = {};
  if (max_names) noted.set_max_names(*max_names);
  if (max_bytes) noted.set_max_bytes(*max_bytes);
  names_.PutUnchanged(batch, setting.directory);
  names_.retained().RequestRecount();
  // The quota exists in memory by now, so a failed read must not keep the batch from being staged.
  const record::Quota& stored = quotas.all().at(directory->id);
  const proto::QuotaInfo unadjusted = ToQuotaInfo(request.path(), stored, {Quotas::TallyOf(stored).use, {}});
  *setting.response.emplace().add_quotas() =
      Describe(request.path(), directory->id, &setting.settled).value_or(unadjusted);
  return setting;
}

Task<Result<proto::QuotaResponse>> QuotaService::Set(proto::QuotaRequest request, Mono deadline) {
  auto admitted = co_await changes_.Admit<proto::QuotaResponse>(request, proto::QUOTA);
  if (!admitted) co_return Fail(admitted.error());
  if (admitted->answer) co_return std::move(*admitted->answer);
  Mutation& mutation = admitted->mutation;
  for (const Mono counted_by = SettleBy(env_.Now(), deadline);; co_await env_.Sleep(kCountPoll)) {
    auto set = mutation.Apply([&](Batch* batch) {
      auto setting = TrySet(request, batch);
      if (!setting || !setting->response) return setting;
      mutation.NoteIfSilent(batch);
      mutation.Remember(batch, &*setting->response);
      return setting;
    });
    if (!set) co_return Fail(co_await mutation.Refuse(set.error()));
    if (set->response) {
      PICKET_CO_TRY(co_await mutation.Durable());
      if (set->settled) co_return std::move(*set->response);
      co_return co_await Recounted(std::move(*set->response), set->directory.id, deadline);
    }
    if (env_.Now() >= counted_by) co_return Fail(Quotas::BeingCounted(set->directory.inode));
  }
}

}  // namespace picket
