#include "client/cli/mirror/carried_locks.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "client/blocking/error_map.h"
#include "client/cli/output/file_kind.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/remote_path.h"
#include "common/base/error.h"

namespace picket::cli {
namespace {

std::unexpected<client::Error> UnusableLock(const std::string& path, std::string_view why, std::string next_step) {
  return client::PublicFailure(Code::kConflict, fmt::format("{} {}", path, why), std::move(next_step));
}

}  // namespace

client::Result<> SetCarriedPermissions(Context& context, client::Client& client, const std::string& path,
                                       const proto::CarriedLock::Permissions& permissions) {
  auto status = client.SetOwner(path, permissions.owner(), permissions.group());
  if (!status && status.error().kind != client::ErrorKind::kPermissionDenied) return std::unexpected(status.error());
  if (!status) {
    context.Warn(path, fmt::format("not carried: its owner {} and group {}, which only a superuser can set",
                                   permissions.owner(), permissions.group()));
  }
  status = client.SetMode(path, permissions.mode());
  if (status && status->has_acl) status = client.ChangeAcl(path, client::AclChange::kRemoveAll);
  if (status && status->mode != permissions.mode()) status = client.SetMode(path, permissions.mode());
  if (!status) return std::unexpected(status.error());
  return permissions.has_acl() ? SetWireAcl(client, path, permissions.acl()) : client::Result<>();
}

CarriedLocks::CarriedLocks(Context& context, client::Client& client, std::string top, const DormantState& dormant)
    : context_(context), client_(client), top_(std::move(top)), superuser_(dormant.superuser) {
  if (dormant.version && !dormant.version->of_superuser() && dormant.version->user() != client.user()) {
    limited_to_ = dormant.version->user();
  }
}

client::Result<> CarriedLocks::Create(const std::string& path, bool directory,
                                      proto::CarriedLock::Permissions permissions) const {
  if (!limited_to_.empty()) {
    PICKET_ASSIGN(parent, client_.Stat(ParentPath(path)));
    const bool hers = parent.owner == limited_to_ || (parent.mode & 0002) != 0;
    if (!hers)
      context_.Warn(path, fmt::format("not carried: its permissions, since {} could not create it", limited_to_));
    if (!hers) permissions.Clear();
    if (hers) permissions.set_owner(limited_to_);
    permissions.clear_group();
    permissions.set_mode(permissions.mode() & 01777);
  }
  const std::string temporary = JoinPath(ParentPath(path), ".picket-promote");
  if (const auto left = client_.Remove(temporary, {.skip_trash = true});
      !left && left.error().kind != client::ErrorKind::kNotFound) {
    return std::unexpected(left.error());
  }
  PICKET_TRY(directory ? client_.Mkdir(temporary, /*parents=*/false) : client_.WriteFile(temporary, ""));
  if (!permissions.owner().empty()) PICKET_TRY(SetCarriedPermissions(context_, client_, temporary, permissions));
  return client_.Rename(temporary, path);
}

client::Result<> CarriedLocks::CheckUsable(const client::FileStatus& file, const proto::CarriedLock& lock) const {
  if (file.type != client::FileType::kFile || IsSpecial(file.special) || file.link_count > 1) {
    return UnusableLock(file.path, "is not a regular file with one name", "move it away");
  }
  if (!superuser_ && lock.has_mark() && file.owner != client_.user()) {
    return UnusableLock(file.path, "belongs to another user, so you cannot give it its mark",
                        "have a superuser run this command");
  }
  return client_.Access(file.path, client::Client::kMayWrite);
}

client::Result<> CarriedLocks::Provide(const proto::CarriedLock& lock) const {
  const std::string path = PathInTree(top_, lock.path());
  if (!IsWithin(path, top_)) {
    PICKET_ASSIGN(guard, client_.GetGuard(path));
    if (const std::optional<client::Guard>& above = guard) {
      return UnusableLock(path, "lies in the guarded directory " + above->path,
                          "promote the mirror of that directory first, or clear its guard");
    }
  }
  std::vector<std::string> missing;
  auto present = client_.Stat(path);
  for (std::string next = path; !present && present.error().kind == client::ErrorKind::kNotFound;) {
    missing.push_back(std::exchange(next, ParentPath(next)));
    present = client_.Stat(next);
  }
  if (!present) return std::unexpected(present.error());
  if (missing.empty()) return CheckUsable(*present, lock);
  for (; !missing.empty(); missing.pop_back()) {
    const int above = static_cast<int>(missing.size()) - 1;  // levels above the file
    proto::CarriedLock::Permissions permissions = above == 0 ? lock.file() : proto::CarriedLock::Permissions();
    if (above > 0 && above <= lock.parents_size()) permissions = lock.parents(lock.parents_size() - above);
    PICKET_TRY(Create(missing.back(), /*directory=*/above > 0, std::move(permissions)));
  }
  return {};
}

void CarriedLocks::NameOtherPermissions(const proto::CarriedLock& lock) const {
  const proto::CarriedLock::Permissions& source = lock.file();
  const auto file = client_.Stat(PathInTree(top_, lock.path()));
  if (!file || !lock.has_file()) return;
  if (file->owner == source.owner() && file->group == source.group() && file->mode == source.mode() &&
      file->has_acl == source.has_acl())
    return;
  context_.Warn(file->path,
                fmt::format("not carried: its permissions, which are {}:{} {:04o}{} at the source", source.owner(),
                            source.group(), source.mode(), source.has_acl() ? " and an ACL" : ""));
}

client::Result<> CarriedLocks::RaiseMark(const proto::CarriedLock& lock) const {
  if (!lock.has_mark()) return {};
  const std::string path = PathInTree(top_, lock.path());
  if (!limited_to_.empty() && !IsWithin(path, top_)) {
    PICKET_ASSIGN(file, client_.Stat(path));
    if (file.owner != limited_to_) {
      context_.Warn(path, fmt::format("not carried: its mark, since {} does not own it; to set it, run 'picket guard "
                                      "reset --token {} {}'",
                                      limited_to_, lock.mark(), ShellQuoted(path)));
      return {};
    }
  }
  proto::GuardRequest request;
  request.set_action(proto::GuardRequest::RESET);
  request.set_path(path);
  request.set_mark(lock.mark());
  request.set_changes_role(true);
  const auto reset = CallMaster(client_, request);
  if (!reset && reset.error().kind == client::ErrorKind::kIsDirectory) return {};  // its file has been replaced
  if (!reset) return std::unexpected(reset.error());
  if (lock.suspended()) {
    context_.Warn(path, fmt::format("its mark {} was suspended at the source, and may be too low; set the present "
                                    "leader's token with 'picket guard reset --token N {}'",
                                    lock.mark(), ShellQuoted(path)));
  }
  return {};
}

}  // namespace picket::cli
