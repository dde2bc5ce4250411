#include "client/cli/mirror/role_change.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <ranges>
#include <tuple>
#include <vector>

#include "client/blocking/error_map.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/remote_path.h"
#include "common/base/error.h"
#include "common/base/volume_paths.h"
#include "picket/protection.h"

namespace picket::cli {
namespace {

using proto::MirrorRequest;
using proto::TreeSetting;

client::Result<bool> InForceAfter(const client::Result<>& step) {
  if (!step) return std::unexpected(step.error());
  return true;
}

// Lock files may need names that a quota would refuse. Expiry begins with the bucket's settings, so they come last.
int RankOf(const TreeSetting& setting) {
  if (setting.has_guard() || setting.has_mark() || setting.has_volume()) return 0;
  return setting.has_bucket() ? 2 : 1;
}

bool IsOfGuard(const TreeSetting& setting) { return setting.has_guard() || setting.has_mark(); }

std::unexpected<client::Error> NeedsSuperuser(std::string message) {
  return client::PublicFailure(Code::kPermissionDenied, std::move(message), "have a superuser run this command");
}

std::unexpected<client::Error> AboutSetting(const TreeSetting& setting, const std::string& top, client::Error error) {
  error.message =
      fmt::format("{}: {}: {}", PathInTree(top, setting.path()), DescribeSetting(setting, top), error.message);
  return std::unexpected(std::move(error));
}

// Why it stays a plain directory; empty if it need not.
std::string ObstacleToVolume(client::Client& client, const std::string& directory, const DormantState& dormant) {
  const std::string name = VolumeNameOf(directory);
  const auto present = client.GetVolume(name);
  if (name.empty() || (!present && present.error().kind == client::ErrorKind::kInvalidArgument)) {
    return "a volume must be at " + VolumeDataPath("NAME");
  }
  return dormant.version && dormant.version->of_superuser() ? "" : "only a superuser's mirror carries a volume";
}

// A volume's lock lies beside its directory, whatever the source was called.
proto::CarriedLock LockOfVolume(const TreeSetting& setting, const std::string& top) {
  proto::CarriedLock lock = setting.volume().lock();
  lock.set_path(JoinPath(ParentPath(PathInTree(top, setting.path())), kVolumeLockName));
  return lock;
}

client::Result<> PrepareSetting(client::Client& client, const std::string& top, const DormantState& dormant,
                                const CarriedLocks& locks, const TreeSetting& setting) {
  const std::string path = PathInTree(top, setting.path());
  if (setting.has_volume() && !ObstacleToVolume(client, path, dormant).empty()) return {};
  if (!dormant.superuser) {
    if (setting.has_volume()) return NeedsSuperuser("only a superuser can make it");
    const auto directory = client.Stat(path);
    if (directory && directory->owner != client.user()) return NeedsSuperuser("the directory is another user's");
  }
  if (setting.has_bucket()) return {};
  const proto::CarriedLock lock = setting.has_volume() ? LockOfVolume(setting, top) : setting.guard();
  return IsWithin(PathInTree(top, lock.path()), top) ? client::Result<>() : locks.Provide(lock);
}

}  // namespace

client::Result<> PrepareWaking(Context& context, client::Client& client, const std::string& path,
                               const DormantState& dormant) {
  const CarriedLocks locks(context, client, path, dormant);
  for (const TreeSetting& setting : dormant.settings) {
    if (!setting.has_guard() && !setting.has_volume() && !setting.has_bucket()) continue;
    auto prepared = PrepareSetting(client, path, dormant, locks, setting);
    if (!prepared) return AboutSetting(setting, path, std::move(prepared.error()));
  }
  return {};
}

client::Result<> RoleChange::Send(MirrorRequest::Action action, const std::string& path,
                                  const TreeSetting& setting) const {
  MirrorRequest request = MirrorRequestFor(action, path, lock_);
  *request.mutable_setting() = setting;
  return OutcomeOf(CallMaster(cluster(), request));
}

client::Result<> RoleChange::SetChanging(bool changing) const {
  MirrorRequest request = MirrorRequestFor(MirrorRequest::SET_CHANGING, path_, lock_);
  request.set_changing(changing);
  return OutcomeOf(CallMaster(cluster(), request));
}

client::Result<> RoleChange::SetGuard(const std::string& directory, const std::string& lock, bool force) const {
  proto::GuardRequest request;
  request.set_action(proto::GuardRequest::SET);
  request.set_path(directory);
  request.set_lock(lock);
  request.set_force(force);
  request.set_changes_role(true);
  return OutcomeOf(CallMaster(cluster(), request));
}

client::Result<> RoleChange::Store(const TreeSettings& settings, bool changing) {
  proto::DormantVersion version;
  version.set_own(true);
  version.set_of_superuser(true);  // which the master checks
  if (dormant_.version) version = *dormant_.version;
  version.clear_round();
  auto stored = StoreDormant(cluster(), path_, lock_, dormant_, settings, version, changing);
  PICKET_ASSIGN(loaded, stored ? LoadDormant(cluster(), path_) : std::unexpected(stored.error()));
  dormant_ = std::move(loaded);
  return {};
}

client::Result<TreeSettings> RoleChange::StoreSettingsInForce(bool prefer_stored) {
  PICKET_ASSIGN(live, ListSettings(cluster(), path_, ""));
  std::erase_if(live, [](const TreeSetting& setting) { return setting.has_omitted(); });
  // The mirror's guard may replace one that is in force, which must therefore be the stored one.
  PICKET_TRY(Store(MergeSettings(prefer_stored ? GuardsAndVolumes(live) : live, dormant_.settings), /*changing=*/true));
  return live;
}

client::Result<> RoleChange::FreeVolume(const std::string& directory, bool force) const {
  if (!dormant_.superuser) return NeedsSuperuser(fmt::format("only a superuser can demote the volume {}", directory));
  PICKET_ASSIGN(volume, cluster().GetVolume(VolumeNameOf(directory)));
  std::vector<std::string> ids;
  ids.reserve(volume.grants.size() + volume.mounts.size());
  for (const client::VolumeGrant& grant : volume.grants) ids.push_back(grant.id);
  for (const client::VolumeMount& mount : volume.mounts) {
    if (force || !mount.ending) ids.push_back(mount.id);
  }
  if (!force && !ids.empty()) {
    return client::PublicFailure(Code::kLeaseConflict, fmt::format("the volume {} is held or granted", volume.name),
                                 "stop its service and revoke its grants, or fence them with --force");
  }
  for (const std::string& id : ids) {
    PICKET_TRY(cluster().RevokeVolume(volume.name, id));
  }
  return {};
}

client::Result<> RoleChange::Cover(bool force, bool prefer_stored) {
  const bool was_dormant = dormant_.version.has_value();
  const bool was_changing = dormant_.changing;
  PICKET_ASSIGN(live, StoreSettingsInForce(prefer_stored));
  client::Result<> done;
  bool is_volume = false;
  for (const TreeSetting& setting : live) {
    if (done && setting.has_volume()) done = FreeVolume(PathInTree(path_, setting.path()), force);
    is_volume = is_volume || (setting.has_volume() && setting.path().empty());
  }
  if (done) done = is_volume ? Send(MirrorRequest::REMOVE_VOLUME, path_) : SetGuard(path_, lock_, force);
  if (done) return done;
  if (done.error().kind == client::ErrorKind::kLeaseHeld && !force) {
    done.error().next_step = "stop those writers, or fence them with 'picket mirror demote --force'";
  }
  // If the guard may be there, the stored settings are needed.
  const auto guard = cluster().GetGuard(path_);
  const bool unknown =
      done.error().kind == client::ErrorKind::kTimeout || done.error().kind == client::ErrorKind::kUnavailable;
  if (!unknown && guard && guard->value_or(client::Guard()).lock != lock_) {
    std::ignore = was_dormant ? SetChanging(was_changing) : Send(MirrorRequest::ACTIVATE, path_);
  }
  return done;
}

client::Result<> RoleChange::MoveTree(const std::string& directory, const std::string& volume) const {
  for (std::vector<std::string> pending{directory}; !pending.empty();) {
    MirrorRequest request = MirrorRequestFor(MirrorRequest::MOVE_ENTRIES, pending.back(), lock_);
    request.set_volume(volume);
    pending.pop_back();
    do {
      PICKET_ASSIGN(page, CallMaster(cluster(), request));
      for (const std::string& name : page.directories()) pending.push_back(JoinPath(request.path(), name));
      request.set_cursor(page.cursor());
    } while (!request.cursor().empty());
  }
  return {};
}

// Marks stay, because they only ever rise.
client::Result<> RoleChange::Withdraw(const TreeSetting& setting) const {
  const std::string path = PathInTree(path_, setting.path());
  if (setting.has_guard()) return OutcomeOf(cluster().ClearGuard(path));
  if (setting.has_volume()) return Send(MirrorRequest::REMOVE_VOLUME, path);
  if (setting.has_bucket()) return Send(MirrorRequest::SET_SETTING, path);
  client::Result<> done;
  if (setting.has_schedule()) done = Send(MirrorRequest::SET_SETTING, path, setting);
  if (setting.has_quota()) {
    done = OutcomeOf(cluster().SetQuota(path, {{}, {}, /*clear_names=*/true, /*clear_bytes=*/true}));
  }
  if (done || done.error().kind != client::ErrorKind::kPermissionDenied) return done;
  context_.Warn(path, fmt::format("{} stays in force: {}", DescribeSetting(setting, path_), done.error().message));
  return {};
}

client::Result<> RoleChange::Sleep(bool force) {
  if (!dormant_.guarded) PICKET_TRY(Cover(force, /*prefer_stored=*/false));
  PICKET_ASSIGN(live, StoreSettingsInForce(/*prefer_stored=*/false));
  for (const TreeSetting& setting : live) {
    if (auto withdrawn = Withdraw(setting); !withdrawn)
      return AboutSetting(setting, path_, std::move(withdrawn.error()));
  }
  for (const TreeSetting& setting : dormant_.settings) {
    auto moved = setting.has_volume() ? MoveTree(PathInTree(path_, setting.path()), "") : client::Result<>();
    if (!moved && moved.error().kind != client::ErrorKind::kNotFound) return moved;
  }
  return SetChanging(false);
}

client::Result<> RoleChange::WakeGuard(const TreeSetting& setting, const CarriedLocks& locks) const {
  auto done = locks.Provide(setting.guard());
  if (done) done = locks.RaiseMark(setting.guard());
  if (done) locks.NameOtherPermissions(setting.guard());
  if (!done || setting.path().empty()) return done;
  return SetGuard(PathInTree(path_, setting.path()), PathInTree(path_, setting.guard().path()), /*force=*/false);
}

client::Result<> RoleChange::WakeVolume(const TreeSetting& setting, const CarriedLocks& locks) const {
  const std::string data = PathInTree(path_, setting.path());
  const proto::CarriedLock lock = LockOfVolume(setting, path_);
  auto done = locks.Provide(lock);
  if (done && setting.path().empty() && lock.has_file()) {
    done = SetCarriedPermissions(context_, cluster(), lock.path(), lock.file());
  }
  if (done) done = locks.RaiseMark(lock);
  if (done) done = MoveTree(data, data);
  return !done || setting.path().empty() ? done : Send(MirrorRequest::ADD_VOLUME, data, setting);
}

client::Result<> RoleChange::WakeQuota(const TreeSetting& setting) const {
  const std::string path = PathInTree(path_, setting.path());
  PICKET_ASSIGN(quotas, cluster().Quotas(path));
  const TreeSetting::Quota& wanted = setting.quota();
  const client::QuotaChange change{wanted.has_max_names() ? std::optional(wanted.max_names()) : std::nullopt,
                                   wanted.has_max_bytes() ? std::optional(wanted.max_bytes()) : std::nullopt,
                                   !wanted.has_max_names(), !wanted.has_max_bytes()};
  if (const auto own = std::ranges::find(quotas, path, &client::Quota::path); own != quotas.end()) {
    if (own->max_names == change.max_names && own->max_bytes == change.max_bytes) return {};
    if (!dormant_.version.value_or(proto::DormantVersion()).of_superuser()) {
      return NeedsSuperuser("only a superuser's mirror replaces the directory's own quota");
    }
    TreeSetting former;
    if (own->max_names) former.mutable_quota()->set_max_names(*own->max_names);
    if (own->max_bytes) former.mutable_quota()->set_max_bytes(*own->max_bytes);
    context_.Warn(path, fmt::format("{} replaces {}", DescribeSetting(setting, path_), DescribeSetting(former, path_)));
  }
  PICKET_ASSIGN(set, cluster().SetQuota(path, change));
  if (set.bytes > set.max_bytes.value_or(UINT64_MAX) || set.names > set.max_names.value_or(UINT64_MAX)) {
    context_.Warn(path, fmt::format("it exceeds its quota, which counts older snapshots too; see 'picket quota ls {0}' "
                                    "and 'picket snapshot ls {1}', and keep the newest of the mirror",
                                    ShellQuoted(path), ShellQuoted(path_)));
  }
  return {};
}

client::Result<> RoleChange::WakeSchedule(const TreeSetting& setting) const {
  const std::string path = PathInTree(path_, setting.path());
  const TreeSetting::Schedule& wanted = setting.schedule();
  PICKET_ASSIGN(snapshots, cluster().Snapshots(path));
  // It goes on with those from before a demotion, unless it would remove some at once.
  const std::string prefix = wanted.name().empty() ? "auto-2" : fmt::format("auto-{}-", wanted.name());
  const auto earlier = std::ranges::count_if(snapshots, [&](const client::Snapshot& snapshot) {
    return snapshot.path == path && snapshot.name.starts_with(prefix);
  });
  return OutcomeOf(client::ChangeSnapshotSchedule(side_.options, path, wanted.name(),
                                                  client::SnapshotSchedule{wanted.every_ms(), wanted.keep()},
                                                  /*prune=*/std::cmp_less_equal(earlier, wanted.keep())));
}

client::Result<bool> RoleChange::WakeOne(const TreeSetting& setting, const CarriedLocks& locks) const {
  const std::string path = PathInTree(path_, setting.path());
  const auto leave_out = [&](std::string_view why) {
    context_.Warn(path, fmt::format("not carried: {}{}", DescribeSetting(setting, path_), why));
    return false;
  };
  if (setting.has_omitted() || setting.kind_case() == TreeSetting::KIND_NOT_SET) return leave_out("");
  if (!IsWithin(ResolvePath(path, ""), path_)) return leave_out(", which is outside the copy");
  if (setting.has_mark()) return InForceAfter(locks.RaiseMark(setting.mark()));
  const auto directory = cluster().Stat(path);
  const bool gone = directory ? directory->type != client::FileType::kDirectory
                              : directory.error().kind == client::ErrorKind::kNotFound ||
                                    directory.error().kind == client::ErrorKind::kNotDirectory;
  if (gone) return leave_out(", since the copy has no such directory");
  if (const std::string why = setting.has_volume() ? ObstacleToVolume(cluster(), path, dormant_) : ""; !why.empty()) {
    return leave_out(", since " + why);
  }
  if (setting.has_guard()) return InForceAfter(WakeGuard(setting, locks));
  if (setting.has_volume()) return InForceAfter(WakeVolume(setting, locks));
  if (setting.has_bucket()) return InForceAfter(Send(MirrorRequest::SET_SETTING, path, setting));
  // A limit or a missing right for one of the rest must not stop a fail-over.
  const auto done = setting.has_quota()      ? WakeQuota(setting)
                    : setting.has_schedule() ? WakeSchedule(setting)
                                             : cluster().MarkSnapshottable(path, true);
  if (done) return true;
  const client::ErrorKind kind = done.error().kind;
  if (kind != client::ErrorKind::kPermissionDenied && kind != client::ErrorKind::kNoSpace &&
      kind != client::ErrorKind::kInvalidArgument) {
    return std::unexpected(done.error());
  }
  return leave_out(": " + done.error().message);
}

client::Result<> RoleChange::BeginWaking() {
  if (dormant_.count() == 0) return {};
  return dormant_.guarded ? SetChanging(true) : Cover(/*force=*/false, /*prefer_stored=*/true);
}

client::Result<TreeSettings> RoleChange::Wake(bool only_guards) {
  std::multimap<int, TreeSetting> ranked;
  for (const TreeSetting& setting : dormant_.settings) ranked.emplace(RankOf(setting), setting);
  const CarriedLocks locks(context_, cluster(), path_, dormant_);
  MirrorRequest activation = MirrorRequestFor(MirrorRequest::ACTIVATE, path_, lock_);
  activation.set_stays_dormant(only_guards);
  TreeSettings in_force;
  for (const TreeSetting& setting : ranked | std::views::values) {
    if (only_guards && !IsOfGuard(setting)) continue;
    auto woken = WakeOne(setting, locks);
    if (!woken) return AboutSetting(setting, path_, std::move(woken.error()));
    if (!*woken) continue;
    in_force.push_back(setting);
    if (setting.path().empty() && (setting.has_guard() || setting.has_volume()))
      *activation.mutable_setting() = setting;
  }
  PICKET_TRY(CallMaster(cluster(), activation));
  if (only_guards) PICKET_TRY(Store(SettingsNotIn(dormant_.settings, in_force), /*changing=*/false));
  return in_force;
}

}  // namespace picket::cli
