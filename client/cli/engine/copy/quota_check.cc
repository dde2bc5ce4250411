#include "client/cli/engine/copy/quota_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "client/blocking/error_map.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/remote_path.h"
#include "common/obs/units.h"

namespace picket::cli {
namespace {

// Lengths times replication factors can exceed 64 bits: sparse files are up to 1 EiB long.
using ReplicaBytes = __int128;

constexpr size_t kCountedAtOnce = 4096;  // files, and directories whose replication factor is remembered

std::vector<client::Quota> ByteQuotas(client::Client& client, const std::string& directory) {
  std::vector<client::Quota> quotas = client.Quotas(directory).value_or(std::vector<client::Quota>());
  std::erase_if(quotas, [](const client::Quota& quota) { return !quota.max_bytes; });
  return quotas;
}

// The replication factor that new files inherit, by directory.
class InheritedReplication {
 public:
  InheritedReplication(client::Client& client, const client::Quota& any_quota)
      : client_(client), cluster_default_(std::max<uint32_t>(any_quota.default_replication, 1)) {}

  uint32_t In(const std::string& directory) {
    if (const auto known = known_.find(directory); known != known_.end()) return known->second;
    const auto status = client_.Stat(directory);
    uint32_t replication = status ? status->replication : 0;
    if (replication == 0) replication = directory == "/" ? cluster_default_ : In(ParentPath(directory));
    if (known_.size() == kCountedAtOnce) known_.clear();
    known_.emplace(directory, replication);
    return replication;
  }

 private:
  client::Client& client_;
  const uint32_t cluster_default_;
  std::map<std::string, uint32_t> known_;
};

bool FitsQuota(const client::Quota& quota, ReplicaBytes more) {
  return more <= 0 || quota.bytes + more <= quota.max_bytes.value_or(UINT64_MAX);
}

std::unexpected<client::Error> QuotaExceeded(const client::Quota& quota, ReplicaBytes more) {
  return client::PublicFailure(
      Code::kQuotaExceeded,
      fmt::format("the quota of '{}' does not allow it: {} of {} are in use and this needs {}, all replicas "
                  "counted; nothing was written",
                  quota.path, FormatSizeRounded(quota.bytes), FormatSizeRounded(quota.max_bytes.value_or(0)),
                  FormatSizeRounded(static_cast<uint64_t>(std::min<ReplicaBytes>(more, UINT64_MAX)))),
      fmt::format("delete files{} there, or have the quota raised: picket quota set {}",
                  quota.in_snapshots.bytes > 0 ? " or snapshots" : "", ShellQuoted(quota.path)));
}

}  // namespace

client::Result<> CheckQuotaForCopy(client::Client& client, const Destination& destination, const Walk& walk,
                                   bool replace) {
  const auto quotas = ByteQuotas(client, destination.is_directory ? destination.path : ParentPath(destination.path));
  if (quotas.empty()) return {};
  InheritedReplication inherited(client, quotas.front());
  std::vector<ReplicaBytes> more(quotas.size());
  std::vector<std::string> targets;
  std::vector<ReplicaBytes> sizes;
  std::vector<uint64_t> inheriting;  // the length, if the file keeps the replication factor of one that it replaces
  const auto count = [&] {
    const auto existing = client.StatMany(targets);
    for (size_t i = 0; i < targets.size(); ++i) {
      if (existing[i] && inheriting[i] != 0) sizes[i] = ReplicaBytes{inheriting[i]} * existing[i]->replication;
      if (existing[i])
        sizes[i] -= replace ? ReplicaBytes{existing[i]->stored_bytes} * existing[i]->replication : sizes[i];
      for (size_t q = 0; q < quotas.size(); ++q) {
        if (IsWithin(targets[i], quotas[q].path)) more[q] += sizes[i];
      }
    }
    targets.clear();
    sizes.clear();
    inheriting.clear();
  };
  walk({.add = [&](PlannedItem&& item) {
    if (item.directory) return true;
    const uint32_t replication = item.replication != 0 ? item.replication : inherited.In(ParentPath(item.target));
    sizes.push_back(ReplicaBytes{item.length} * replication);
    inheriting.push_back(item.replication == 0 ? item.length : 0);
    targets.push_back(std::move(item.target));
    if (targets.size() == kCountedAtOnce) count();
    return true;
  }});
  count();
  for (size_t q = 0; q < quotas.size(); ++q) {
    if (!FitsQuota(quotas[q], more[q])) return QuotaExceeded(quotas[q], more[q]);
  }
  return {};
}

client::Result<> CheckQuotaForWrite(client::Client& client, const std::string& path, uint64_t bytes,
                                    std::optional<uint64_t> offset) {
  if (bytes == 0) return {};
  const auto quotas = ByteQuotas(client, ParentPath(path));
  if (quotas.empty()) return {};
  const auto file = client.Stat(path);
  const uint32_t replication =
      file ? file->replication : InheritedReplication(client, quotas.front()).In(ParentPath(path));
  // Bytes that replace stored ones take no more space.
  if (file && offset && *offset < file->length) bytes -= std::min({bytes, file->length - *offset, file->stored_bytes});
  const ReplicaBytes more = ReplicaBytes{bytes} * replication;
  for (const client::Quota& quota : quotas) {
    if (IsWithin(path, quota.path) && !FitsQuota(quota, more)) return QuotaExceeded(quota, more);
  }
  return {};
}

}  // namespace picket::cli
