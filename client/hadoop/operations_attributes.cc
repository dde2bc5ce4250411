// The operations of operations.h on attributes.
#include <fmt/format.h>

#include <algorithm>

#include "client/hadoop/java_exception.h"
#include "client/hadoop/operations.h"
#include "client/hadoop/reserved_paths.h"
#include "common/base/printable.h"

namespace picket::hadoop_rules {
namespace {

// The master decides who may use "trusted.".
bool IsXattrShown(const Actor& actor, std::string_view name) {
  return name.starts_with("user.") || name.starts_with("trusted.") ||
         (name.starts_with("raw.") && IsRawPath(actor.request.path));
}

Status CheckXattrName(const Actor& actor, const std::string& name) {
  PICKET_TRY(CheckText("the attribute name", name));
  if (IsXattrShown(actor, name)) return {};
  const bool known = name.starts_with("raw.") || name.starts_with("security.") || name.starts_with("system.");
  return Fail(Error(known ? Code::kPermissionDenied : Code::kInvalidArgument,
                    fmt::format("the attribute '{}' is not in a namespace that clients may use", Abbreviated(name)))
                  .WithNextStep("begin its name with 'user.'; 'raw.' needs a path in /.reserved/raw"));
}

// Nothing for -1.
Result<std::optional<int64_t>> NanosOf(int64_t time_ms) {
  constexpr int64_t kNanosPerMilli = 1'000'000;
  if (time_ms == -1) return std::nullopt;
  if (time_ms > INT64_MAX / kNanosPerMilli || time_ms < INT64_MIN / kNanosPerMilli) {
    return Fail(Code::kInvalidArgument, fmt::format("the time {} ms is outside the years 1678 to 2262", time_ms));
  }
  return time_ms * kNanosPerMilli;
}

}  // namespace

Task<Status> SetPermission(Actor& actor, uint64_t mode) {
  const auto bits = static_cast<uint32_t>(std::min<uint64_t>(mode, UINT32_MAX));
  co_return co_await AsStatus(actor.fs.SetMode(actor.path, bits, actor.conditions));
}

Task<Status> SetOwner(Actor& actor, std::string owner, std::string group) {
  PICKET_CO_TRY(CheckText("the owner", owner));
  PICKET_CO_TRY(CheckText("the group", group));
  co_return co_await AsStatus(actor.fs.SetOwner(actor.path, std::move(owner), std::move(group), actor.conditions));
}

Task<Status> SetTimes(Actor& actor, int64_t mtime_ms, int64_t atime_ms) {
  PICKET_CO_ASSIGN(mtime_ns, NanosOf(mtime_ms));
  PICKET_CO_ASSIGN(atime_ns, NanosOf(atime_ms));
  if (!mtime_ns && !atime_ns) co_return co_await CheckAccess(actor, kWriteRight);
  co_return co_await AsStatus(actor.fs.SetTimes(actor.path, mtime_ns, atime_ns, actor.conditions));
}

Status CheckStoragePolicy(std::string_view name) {
  if (name.empty() || IsOneOf(name, "hot")) return {};
  return Fail(Error(Code::kUnsupported,
                    fmt::format("'{}': storage policies other than HOT are not supported", Abbreviated(name)))
                  .WithNextStep("use HOT, or set no policy"));
}

Task<Status> SetStoragePolicy(Actor& actor, std::string name) {
  PICKET_CO_TRY(CheckStoragePolicy(name));
  co_return co_await CheckAccess(actor, kWriteRight);
}

Task<Result<bool>> SetReplication(Actor& actor, uint64_t replication) {
  proto::FileStatus status;
  Status found = co_await Stat(actor, &status);
  if (!found && !IsAbsent(found.error())) co_return Fail(std::move(found).error());
  if (!found || status.type() != proto::REGULAR) co_return false;
  const auto factor = static_cast<uint32_t>(std::min<uint64_t>(replication, UINT32_MAX));
  PICKET_CO_TRY(co_await actor.fs.SetReplication(actor.path, factor, actor.conditions));
  co_return true;
}

Task<Status> CheckAccess(Actor& actor, uint32_t rights) {
  Status allowed = co_await actor.fs.Access(actor.path, rights);
  if (!allowed && IsAbsent(allowed.error())) allowed.error().code = Code::kNotFound;
  co_return allowed;
}

Task<Status> GetXattrs(Actor& actor, std::vector<std::string> names, proto::XattrResponse* found) {
  for (const std::string& name : names) PICKET_CO_TRY(CheckXattrName(actor, name));
  PICKET_CO_TRY(co_await AsStatus(actor.fs.GetXattrs(actor.path), found));
  auto& xattrs = *found->mutable_xattrs();
  for (const std::string& name : names) {
    if (std::ranges::count(xattrs, name, &proto::Xattr::name) > 0) continue;
    co_return Fail(Error(Code::kNotFound, fmt::format("'{}' has no attribute '{}' that user '{}' may read",
                                                      actor.request.path, Abbreviated(name), actor.user()))
                       .WithDetail(ErrorDetail::kNoXattr));
  }
  for (auto it = xattrs.begin(); it != xattrs.end();) {
    const bool wanted = names.empty() ? IsXattrShown(actor, it->name()) : std::ranges::count(names, it->name()) > 0;
    it = wanted ? it + 1 : xattrs.erase(it);
  }
  co_return Status();
}

Task<Status> SetXattr(Actor& actor, std::string name, std::string value, bool may_create, bool may_replace) {
  PICKET_CO_TRY(CheckXattrName(actor, name));
  // A raw copy of an encryption zone would otherwise succeed, and its readers would get ciphertext.
  if (name.starts_with("raw.hdfs.crypto.")) {
    co_return Fail(
        Error(Code::kUnsupported, fmt::format("'{}': encryption zones are not supported", actor.request.path))
            .WithNextStep("copy the files without /.reserved/raw, which decrypts them"));
  }
  const auto must_exist = may_create == may_replace ? std::nullopt : std::optional(may_replace);
  co_return co_await actor.fs.SetXattr(actor.path, std::move(name), std::move(value), must_exist, actor.conditions);
}

Task<Status> RemoveXattr(Actor& actor, std::string name) {
  PICKET_CO_TRY(CheckXattrName(actor, name));
  co_return co_await actor.fs.RemoveXattr(actor.path, std::move(name), actor.conditions);
}

}  // namespace picket::hadoop_rules
