#include "master/service/quota_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "master/files/file_limits.h"
#include "master/namespace/access.h"
#include "master/namespace/visibility.h"

namespace picket {
namespace {

constexpr size_t kStep = 64;    // entries looked at between two turns
constexpr size_t kSmall = 100;  // what has no more in it is counted with the directory that it is in
constexpr Nanos kSettlePoll = 100ms;

// How long a report waits for the usage to settle.
Mono SettleBy(Mono now, Mono deadline) { return now + std::min<Nanos>(2s, (deadline - now) / 2); }

}  // namespace

void QuotaService::Register(RpcServer* server) {
  server->Handle<proto::QUOTA>([this](auto request, Mono deadline) { return Run(std::move(request), deadline); });
}

Result<proto::QuotaInfo> QuotaService::Describe(std::string path, InodeId directory, bool* settled) const {
  const record::Quota& quota = names_.quotas().all().at(directory);
  const auto usage = names_.quotas().UsageOf(directory);
  if (!usage) return Fail(usage.error());
  if (usage->shrinking || names_.retained().recount_due() || names_.quotas().displaced().busy()) *settled = false;
  proto::QuotaInfo info;
  info.set_path(std::move(path));
  if (quota.has_max_names()) info.set_max_names(quota.max_names());
  if (quota.has_max_bytes()) info.set_max_bytes(quota.max_bytes());
  info.set_names(usage->use.names);
  info.set_bytes(usage->use.bytes);
  return info;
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
  std::vector<InodeId> directories;
  for (const Mono end = SettleBy(env_.Now(), deadline);;) {
    bool settled = true;
    listed = List(request, &settled, &directories);
    if (settled || env_.Now() >= end) break;
    co_await env_.Sleep(kSettlePoll);
  }
  if (listed) listed->set_revision(store_.revision());
  if (listed) listed->set_default_replication(default_replication_);
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return listed;
}

Result<proto::QuotaResponse> QuotaService::List(const proto::QuotaRequest& request, bool* settled,
                                                std::vector<InodeId>* directories) const {
  const auto at = CheckAccess(names_, request);
  if (!at) return Fail(at.error());
  PICKET_TRY(at->CheckExists());
  std::map<std::string, InodeId> found;
  for (const auto& [id, quota] : names_.quotas().all()) {
    if (!quota.has_max_names() && !quota.has_max_bytes()) continue;
    auto directory = names_.PathOf(id);
    if (!directory) return Fail(directory.error());
    if (!*directory || !((*directory)->IsWithin(at->path) || at->path.IsWithin(**directory))) continue;
    if (!IsVisible(names_, request.caller(), **directory, at->path)) continue;
    if (found.size() == kListed) {
      return Fail(Error(Code::kInvalidArgument, fmt::format("there are more than {} quotas at and below {}", kListed,
                                                            at->path.Quoted()))
                      .WithNextStep("ask for a directory below it"));
    }
    found[(*directory)->ToString()] = id;
  }
  proto::QuotaResponse response;
  directories->clear();
  for (const auto& [name, id] : found) {
    auto info = Describe(name, id, settled);
    if (!info) return Fail(info.error());
    *response.add_quotas() = std::move(*info);
    directories->push_back(id);
  }
  return response;
}

Result<Entry> QuotaService::Directory(const proto::QuotaRequest& request) const {
  auto path = Path::Parse(request.path());
  if (!path) return Fail(path.error());
  PICKET_TRY(CheckOutsideTrash(*path));
  auto entry = TargetOf(CheckAccess(names_, request));
  if (entry && entry->is_file()) return Fail(Code::kNotDirectory, fmt::format("{} is a file", path->Quoted()));
  return entry;
}

Task<Result<proto::QuotaResponse>> QuotaService::Set(proto::QuotaRequest request, Mono deadline) {
  auto admitted = co_await changes_.Admit<proto::QuotaResponse>(request.mutation(), proto::QUOTA);
  if (!admitted) co_return Fail(admitted.error());
  if (admitted->answer) co_return std::move(*admitted->answer);
  for (;;) {
    // From here to Stage without a co_await: what is counted is what is there.
    auto directory = Directory(request);
    Result<std::optional<Quotas::Use>> below = std::optional(Quotas::Use());
    Quotas& quotas = names_.quotas();
    const auto present = directory ? quotas.all().find(directory->id) : quotas.all().end();
    const bool made = present != quotas.all().end();
    if (directory && !made) below = quotas.Below(directory->id, Quotas::kCountedAtOnce);
    if (directory && !made && quotas.all().size() >= Quotas::kMaxQuotas) {
      directory = Fail(Code::kInvalidArgument, fmt::format("there are {} quotas already, the limit", Quotas::kMaxQuotas));
    }
    if (!directory || !below) {
      auto refusal = co_await changes_.Refuse(request.mutation(), directory ? below.error() : directory.error());
      co_return Fail(std::move(refusal));
    }
    if (!*below) {
      PICKET_CO_TRY(co_await CountFromBelow(directory->id, deadline));
      continue;
    }
    std::optional<uint64_t> max_names;
    std::optional<uint64_t> max_bytes;
    if (made && present->second.has_max_names()) max_names = present->second.max_names();
    if (made && present->second.has_max_bytes()) max_bytes = present->second.max_bytes();
    if (request.clear_names()) max_names.reset();
    if (request.clear_bytes()) max_bytes.reset();
    if (request.has_max_names()) max_names = request.max_names();
    if (request.has_max_bytes()) max_bytes = request.max_bytes();
    Batch batch;
    quotas.Set(&batch, directory->id, directory->inode, **below, max_names, max_bytes);
    proto::QuotaResponse response;
    names_.retained().RequestRecount();
    bool settled = true;
    // The quota exists in memory by now, so a failed read must not keep the batch from being staged.
    *response.add_quotas() = Describe(request.path(), directory->id, &settled).value_or(proto::QuotaInfo());
    auto answer = co_await changes_.Commit(std::move(batch), request.mutation(), proto::QUOTA, std::move(response));
    if (!answer || settled) co_return answer;
    co_return co_await Recounted(std::move(*answer), directory->id, deadline);
  }
}

Task<Status> QuotaService::CountFromBelow(InodeId top, Mono deadline) {
  struct Level {
    InodeId directory;
    std::string last;  // name that was looked at
  };
  std::vector<Level> levels{{top, ""}};
  Quotas& quotas = names_.quotas();
  while (!levels.empty()) {
    if (env_.Now() >= deadline) {
      co_return Fail(Error(Code::kDeadlineExceeded, "counting what is there takes longer than the caller waits")
                         .WithNextStep("repeat it: it goes on from where it is"));
    }
    co_await env_.Sleep(Nanos(0));
    Level& level = levels.back();
    auto page = names_.List(level.directory, level.last, kStep);
    if (!page) co_return Fail(page.error());
    bool deeper = false;
    for (const Entry& entry : *page) {
      level.last = entry.inode.name();
      if (!entry.is_directory() || quotas.all().contains(entry.id)) continue;
      auto small = quotas.Below(entry.id, kSmall);
      if (!small) co_return Fail(small.error());
      if (*small) continue;
      levels.push_back(Level{entry.id, ""});  // `level` is not used after it
      deeper = true;
      break;
    }
    if (deeper || page->size() == kStep) continue;
    // Every large directory in it is one row now; its files are counted whatever their number.
    const InodeId directory = levels.back().directory;
    levels.pop_back();
    auto entry = names_.Get(directory);
    if (!entry || quotas.all().contains(directory)) continue;
    if (quotas.all().size() >= Quotas::kMaxQuotas) {
      co_return Fail(Error(Code::kInvalidArgument, fmt::format("too many directories are below it to be counted: {}",
                                                               Quotas::kMaxQuotas))
                         .WithNextStep("limit directories further down"));
    }
    auto below = quotas.Below(directory, SIZE_MAX);
    if (!below) co_return Fail(below.error());
    Batch batch;
    quotas.Set(&batch, directory, entry->inode, **below, std::nullopt, std::nullopt);
    auto committed = co_await store_.Commit(std::move(batch));
    if (!committed) co_return Fail(committed.error());
  }
  co_return Status();
}

}  // namespace picket
