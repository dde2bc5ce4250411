// The operations of operations.h on attributes and quotas.
#include <fmt/format.h>

#include <algorithm>

#include "client/gateway/base/java_exception.h"
#include "client/gateway/base/operations.h"
#include "common/base/printable.h"

namespace picket::gateway {
namespace {

// An IOException, as in HDFS; a FileNotFoundException would be about the file.
Error XattrError(const Actor& actor, std::string_view has, const std::string& name) {
  return Error(Code::kConflict, fmt::format("'{}' {} attribute '{}'", actor.path, has, Abbreviated(name)));
}

Status CheckXattrName(const std::string& name) {
  PICKET_TRY(CheckText("the attribute name", name));
  if (name.starts_with("user.")) return {};
  return Fail(Code::kUnsupported,
              fmt::format("the attribute '{}' is not supported: only the namespace 'user.' is", Abbreviated(name)));
}

Task<Status> ChangeXattr(Actor& actor, proto::XattrRequest::Action action, std::string name, std::string value) {
  proto::XattrRequest request;
  request.set_action(action);
  request.set_path(actor.path);
  request.mutable_xattr()->set_name(std::move(name));
  request.mutable_xattr()->set_value(std::move(value));
  *request.mutable_conditions() = actor.conditions;
  co_return co_await AsStatus(actor.fs.Xattr(request));
}

}  // namespace

Task<Status> SetPermission(Actor& actor, uint64_t mode) {
  const auto bits = static_cast<uint32_t>(std::min<uint64_t>(mode, UINT32_MAX));
  return AsStatus(actor.fs.SetMode(actor.path, bits, actor.conditions));
}

Task<Status> SetOwner(Actor& actor, std::string owner, std::string group) {
  PICKET_CO_TRY(CheckText("the owner", owner));
  PICKET_CO_TRY(CheckText("the group", group));
  co_return co_await AsStatus(actor.fs.SetOwner(actor.path, std::move(owner), std::move(group), actor.conditions));
}

Task<Status> SetModificationTime(Actor& actor, int64_t mtime_ms) {
  constexpr int64_t kNanosPerMilli = 1'000'000;
  if (mtime_ms == -1) {
    proto::FileStatus status;
    co_return co_await Stat(actor, &status);
  }
  if (mtime_ms > INT64_MAX / kNanosPerMilli || mtime_ms < INT64_MIN / kNanosPerMilli) {
    co_return Fail(Code::kInvalidArgument, fmt::format("the time {} ms is outside the years 1678 to 2262", mtime_ms));
  }
  co_return co_await AsStatus(actor.fs.SetTime(actor.path, mtime_ms * kNanosPerMilli, actor.conditions));
}

Task<Result<bool>> SetReplication(Actor& actor, uint64_t replication) {
  proto::FileStatus status;
  Status found = co_await Stat(actor, &status);
  if (!found && !IsAbsent(found.error())) co_return Fail(std::move(found).error());
  if (!found || status.type() != proto::REGULAR) co_return false;
  proto::SetAttributesRequest request;
  request.set_path(actor.path);
  request.set_replication(static_cast<uint32_t>(std::min<uint64_t>(replication, UINT32_MAX)));
  PICKET_CO_TRY(co_await actor.fs.SetAttributes(request, actor.conditions));
  co_return true;
}

Task<Status> CheckAccess(Actor& actor, uint32_t rights) {
  Status allowed = co_await actor.fs.Access(actor.path, rights);
  if (!allowed && IsAbsent(allowed.error())) allowed.error().code = Code::kNotFound;
  co_return allowed;
}

Task<Status> GetUsage(Actor& actor, Usage* usage) {
  PICKET_CO_TRY(co_await AsStatus(actor.fs.Summary(actor.path), &usage->summary));
  if (usage->summary.directories() == 0 || actor.path.contains("/.snapshot")) co_return Status();
  proto::QuotaRequest list;
  list.set_path(actor.path);
  proto::QuotaResponse quotas;
  PICKET_CO_TRY(co_await AsStatus(actor.fs.Quota(list), &quotas));
  std::string_view path = actor.path;
  while (path.size() > 1 && path.ends_with('/')) path.remove_suffix(1);
  for (const proto::QuotaInfo& quota : quotas.quotas()) {
    if (quota.path() != path) continue;
    if (quota.has_max_names()) usage->name_quota = static_cast<int64_t>(quota.max_names());
    if (quota.has_max_bytes()) usage->space_quota = static_cast<int64_t>(quota.max_bytes());
  }
  co_return Status();
}

Task<Status> SetQuota(Actor& actor, int64_t names, int64_t bytes) {
  if (names < -1 || bytes < -1) {
    co_return Fail(Code::kInvalidArgument, fmt::format("the quotas {} and {} are not valid", names, bytes));
  }
  proto::QuotaRequest request;
  request.set_action(proto::QuotaRequest::SET);
  request.set_path(actor.path);
  request.set_clear_names(names == -1);
  request.set_clear_bytes(bytes == -1);
  if (names >= 0 && names != kQuotaUnchanged) request.set_max_names(static_cast<uint64_t>(names));
  if (bytes >= 0 && bytes != kQuotaUnchanged) request.set_max_bytes(static_cast<uint64_t>(bytes));
  co_return co_await AsStatus(actor.fs.Quota(request));
}

Task<Status> GetXattrs(Actor& actor, std::vector<std::string> names, proto::XattrResponse* found) {
  for (const std::string& name : names) PICKET_CO_TRY(CheckXattrName(name));
  proto::XattrRequest request;
  request.set_path(actor.path);
  PICKET_CO_TRY(co_await AsStatus(actor.fs.Xattr(request), found));
  if (names.empty()) co_return Status();
  auto& xattrs = *found->mutable_xattrs();
  for (const std::string& name : names) {
    if (std::ranges::count(xattrs, name, &proto::Xattr::name) == 0) co_return Fail(XattrError(actor, "has no", name));
  }
  for (auto it = xattrs.begin(); it != xattrs.end();) {
    it = std::ranges::count(names, it->name()) > 0 ? it + 1 : xattrs.erase(it);
  }
  co_return Status();
}

Task<Status> SetXattr(Actor& actor, std::string name, std::string value, bool may_create, bool may_replace) {
  PICKET_CO_TRY(CheckXattrName(name));
  if (!may_create || !may_replace) {
    // The condition makes the check and the change one step.
    proto::FileStatus status;
    PICKET_CO_TRY(co_await Stat(actor, &status));
    if (!actor.conditions.has_if_version() && !status.open()) actor.conditions.set_if_version(status.mod_revision());
    proto::XattrResponse present;
    PICKET_CO_TRY(co_await GetXattrs(actor, {}, &present));
    const bool exists = std::ranges::count(present.xattrs(), name, &proto::Xattr::name) > 0;
    if (exists ? !may_replace : !may_create)
      co_return Fail(XattrError(actor, exists ? "already has the" : "has no", name));
  }
  co_return co_await ChangeXattr(actor, proto::XattrRequest::SET, std::move(name), std::move(value));
}

Task<Status> RemoveXattr(Actor& actor, std::string name) {
  PICKET_CO_TRY(CheckXattrName(name));
  Status removed = co_await ChangeXattr(actor, proto::XattrRequest::REMOVE, name, "");
  if (removed || removed.error().code != Code::kNotFound) co_return removed;
  proto::FileStatus status;
  PICKET_CO_TRY(co_await Stat(actor, &status));
  co_return Fail(XattrError(actor, "has no", name));
}

}  // namespace picket::gateway
