#include "client/cli/mirror/carrier.h"

#include <fmt/format.h>

#include "client/blocking/error_map.h"
#include "client/cli/mirror/carried_locks.h"
#include "client/cli/mirror/destination.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/remote_path.h"
#include "common/base/volume_paths.h"
#include "common/obs/units.h"

namespace picket::cli {
namespace {

using proto::TreeSetting;

std::unexpected<client::Error> RoleIsChanging(std::string_view side, const std::string& path) {
  return client::PublicFailure(
      Code::kConflict, fmt::format("a promotion or a demotion of the {} was not finished", side),
      fmt::format("run 'picket mirror promote {0}' or 'picket mirror demote {0}' in its cluster", ShellQuoted(path)));
}

}  // namespace

client::Result<> SettingsCarrier::Load() {
  auto source = LoadDormant(source_, options_.source);
  PICKET_ASSIGN(target, source ? LoadDormant(target_, options_.target) : source);
  at_source_ = std::move(*source);
  at_target_ = std::move(target);
  if (at_source_.changing) return RoleIsChanging("source", options_.source);
  if (at_target_.changing) return RoleIsChanging("destination", options_.target);
  rules_.replication = context_.options.replication;
  return LoadRules();
}

client::Result<> SettingsCarrier::LoadRules() {
  rules_.max_replication = at_target_.max_replication;
  rules_.top = options_.target;
  const auto usual = DefaultReplication(target_, options_.target);
  PICKET_ASSIGN(above, usual ? target_.GetPolicy(ParentPath(options_.target)) : std::unexpected(usual.error()));
  const auto inherited = above.defaults.find("replication");
  if ((inherited != above.defaults.end() ? inherited->second.value : *usual) > rules_.max_replication) {
    rules_.local_replication = rules_.max_replication;
  }
  if (at_source_.max_replication >= at_target_.max_replication) return {};
  PICKET_ASSIGN(record, FindDestinationRecord(source_, options_.source));
  if (!record) return {};
  rules_.source_servers = at_source_.max_replication;
  rules_.default_replication = *usual;
  return {};
}

client::Result<uint64_t> SettingsCarrier::UsageAtTarget(const std::string& directory) const {
  proto::SummaryRequest request;
  request.set_path(directory);
  request.set_as_charged(directory == "/");  // without the trash
  request.set_with_factors(true);
  const auto summary = CallMaster(source_, request);
  if (!summary && summary.error().kind != client::ErrorKind::kNotFound) return std::unexpected(summary.error());
  uint64_t bytes = 0;
  for (const auto& part : (summary ? *summary : proto::SummaryResponse::default_instance()).factors()) {
    bytes +=
        part.stored_bytes() * rules_.GivenFactor(rules_.WantedFactor(part.source_replication(), part.replication()));
  }
  return bytes;
}

client::Result<> SettingsCarrier::CheckQuotas() const {
  if (rules_.source_servers == 0) return {};
  PICKET_ASSIGN(live, ListSettings(source_, options_.source, ""));
  const bool refuses = !at_source_.version && (at_target_.own() || !at_target_.version) && at_source_.superuser;
  for (const TreeSetting& setting : MergeSettings(at_source_.settings, live)) {
    if (!setting.quota().has_max_bytes()) continue;
    const std::string directory = PathInTree(options_.source, setting.path());
    PICKET_ASSIGN(needed, UsageAtTarget(directory));
    if (needed <= setting.quota().max_bytes()) continue;
    const std::string problem =
        fmt::format("with the destination's replicas, the files of {} will need {}, but its quota is {}", directory,
                    FormatSizeRounded(needed), FormatSizeRounded(setting.quota().max_bytes()));
    const std::string remedy =
        fmt::format("delete files, or run 'picket quota set --bytes {} {}' {}", FormatSize(needed),
                    ShellQuoted(at_source_.version ? PathInTree(options_.target, setting.path()) : directory),
                    at_source_.version ? "at the destination after its promotion" : "at the source");
    if (refuses) {
      return client::PublicFailure(Code::kQuotaExceeded, problem + " (nothing was changed)", remedy);
    }
    context_.Warn(directory, fmt::format("{}; {}", problem, remedy));
  }
  return {};
}

bool SettingsCarrier::needs_full_round(const std::string& base) const {
  // A demoted directory has its own settings. Otherwise, the copy may date from release 0.5.0, without them.
  if (at_target_.own()) return false;
  const proto::DormantVersion version = at_target_.version.value_or(proto::DormantVersion());
  return version.round() != base || version.max_replication() != rules_.max_replication;
}

client::Result<> SettingsCarrier::List(const std::string& snapshot) {
  PICKET_ASSIGN(live, ListSettings(source_, options_.source, snapshot));
  // The source may be a copy itself. Guards that it has in force are newer than those.
  settings_ = MergeSettings(GuardsAndVolumes(live), MergeSettings(at_source_.settings, live));
  return {};
}

client::Result<> SettingsCarrier::FollowVolumes() {
  for (const TreeSetting& setting : SettingsNotIn(settings_, at_target_.settings)) {
    if (!setting.has_volume()) continue;
    const std::string data = PathInTree(options_.target, setting.path());
    if (VolumeNameOf(data).empty() || !at_target_.superuser) {
      context_.Warn(site_ + data, fmt::format("a promotion will leave it a plain directory, since a volume needs a "
                                              "superuser's mirror to {}",
                                              VolumeDataPath("NAME")));
      continue;
    }
    // Only the directory above a volume keeps readers out.
    const auto& parents = setting.volume().lock().parents();
    if (!setting.path().empty() || parents.empty()) continue;
    PICKET_TRY(SetCarriedPermissions(context_, target_, ParentPath(data), *parents.rbegin()));
  }
  return {};
}

void SettingsCarrier::NameWhatIsLost() const {
  for (const TreeSetting& setting : SettingsNotIn(settings_, at_target_.settings)) {
    if (setting.has_omitted())
      context_.Warn(PathInTree(options_.source, setting.path()), "not carried: " + setting.omitted());
  }
  if (!at_target_.own()) return;
  for (const TreeSetting& setting : SettingsNotIn(MergeSettings(settings_, at_target_.settings), settings_)) {
    if (setting.has_mark() || setting.has_snapshottable()) continue;  // they have stayed in force
    context_.Warn(site_ + PathInTree(options_.target, setting.path()),
                  fmt::format("it loses {}, which the source lacks there", DescribeSetting(setting, options_.target)));
  }
}

client::Result<> SettingsCarrier::Begin(const std::string& snapshot) {
  PICKET_TRY(List(snapshot));
  PICKET_TRY(FollowVolumes());
  if (at_target_.version) return {};
  return OutcomeOf(
      CallMaster(target_, MirrorRequestFor(proto::MirrorRequest::SET_CHANGING, options_.target, options_.lock)));
}

client::Result<> SettingsCarrier::Store(const std::string& snapshot) {
  NameWhatIsLost();
  proto::DormantVersion version;
  version.set_round(snapshot);
  version.set_max_replication(rules_.max_replication);
  version.set_of_superuser(true);  // which the master checks
  if (at_source_.version && at_source_.count() > 0 && !at_source_.version->of_superuser()) {
    version.set_of_superuser(false);
    version.set_user(at_source_.version->user());
  }
  return StoreDormant(target_, options_.target, options_.lock, at_target_, settings_, std::move(version));
}

client::Result<> SettingsCarrier::Update(const std::string& base) {
  PICKET_TRY(Begin(base));
  const bool same = !at_target_.own() && settings_.size() == at_target_.settings.size() &&
                    SettingsNotIn(settings_, at_target_.settings).empty();
  return same ? client::Result<>() : Store(base);
}

}  // namespace picket::cli
