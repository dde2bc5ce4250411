#include "client/cli/mirror/tree_settings.h"

#include <fmt/format.h>

#include <chrono>
#include <map>
#include <ranges>
#include <set>
#include <tuple>
#include <utility>

#include "client/cli/shell/remote_path.h"
#include "common/base/volume_paths.h"
#include "common/identity/cluster_secret.h"
#include "common/obs/units.h"

namespace picket::cli {
namespace {

using proto::MirrorRequest;
using proto::TreeSetting;

constexpr size_t kSettingsPageBytes = 128 << 10;

// What a setting is of. A directory has a guard or is a volume.
std::tuple<std::string, int, std::string> SubjectOf(const TreeSetting& setting) {
  return {setting.path(), setting.has_volume() ? TreeSetting::kGuard : setting.kind_case(),
          setting.schedule().name() + setting.omitted()};
}

std::string DigestOf(const TreeSettings& settings) {
  std::string digests;
  for (const TreeSetting& setting : settings) digests += Sha256(setting.SerializeAsString());
  return Sha256(digests);
}

}  // namespace

MirrorRequest MirrorRequestFor(MirrorRequest::Action action, const std::string& path, const std::string& lock) {
  MirrorRequest request;
  request.set_action(action);
  request.set_path(path);
  request.mutable_end()->set_lock(lock);
  return request;
}

client::Result<DormantState> LoadDormant(client::Client& client, const std::string& path) {
  MirrorRequest request = MirrorRequestFor(MirrorRequest::GET_DORMANT, path, "");
  for (DormantState state;;) {
    PICKET_ASSIGN(page, CallMaster(client, request));
    if (state.version && state.version->digest() != page.version().digest()) {
      state = {};  // a round has replaced them
      request.set_page(0);
      continue;
    }
    state.superuser = page.superuser();
    state.max_replication = page.max_replication();
    if (page.has_version()) state.version = page.version();
    state.changing = page.changing();
    state.guarded = page.guarded();
    state.has_public_objects = page.has_public_objects();
    state.settings.insert(state.settings.end(), page.settings().settings().begin(), page.settings().settings().end());
    request.set_page(request.page() + 1);
    if (request.page() >= page.version().pages()) return state;
  }
}

client::Result<TreeSettings> ListSettings(client::Client& client, const std::string& path,
                                          const std::string& snapshot) {
  MirrorRequest request = MirrorRequestFor(MirrorRequest::LIST_SETTINGS, path, "");
  request.set_snapshot(snapshot);
  TreeSettings settings;
  do {
    PICKET_ASSIGN(page, CallMaster(client, request));
    for (const TreeSetting& setting : page.settings().settings()) {
      if (settings.emplace_back(setting).kind_case() == TreeSetting::KIND_NOT_SET) {
        settings.back().set_omitted("a setting of a newer release");
      }
    }
    request.set_cursor(page.cursor());
  } while (!request.cursor().empty());
  return settings;
}

client::Result<> StoreDormant(client::Client& client, const std::string& path, const std::string& lock,
                              const DormantState& present, const TreeSettings& settings, proto::DormantVersion version,
                              bool changing) {
  version.set_digest(DigestOf(settings));
  MirrorRequest request = MirrorRequestFor(MirrorRequest::PUT_DORMANT, path, lock);
  request.set_changing(changing);
  request.set_same_pages(present.version && present.version->digest() == version.digest());
  for (size_t next = 0, bytes = 0; next < settings.size() && !request.same_pages(); ++next) {
    if (bytes >= kSettingsPageBytes) {
      PICKET_TRY(CallMaster(client, request));
      request.set_page(request.page() + 1);
      request.clear_settings();
      bytes = 0;
    }
    *request.mutable_settings()->add_settings() = settings[next];
    bytes += settings[next].ByteSizeLong() + sizeof(uint32_t);
  }
  *request.mutable_version() = std::move(version);
  return OutcomeOf(CallMaster(client, request));
}

TreeSettings MergeSettings(const TreeSettings& preferred, const TreeSettings& others) {
  std::map<decltype(SubjectOf({})), const TreeSetting*> chosen;
  for (const TreeSettings* settings : {&preferred, &others}) {
    for (const TreeSetting& setting : *settings) chosen.emplace(SubjectOf(setting), &setting);
  }
  TreeSettings merged;
  for (const TreeSetting* setting : chosen | std::views::values) merged.push_back(*setting);
  return merged;
}

TreeSettings SettingsNotIn(const TreeSettings& settings, const TreeSettings& others) {
  std::set<std::string> known;
  for (const TreeSetting& other : others) known.insert(other.SerializeAsString());
  TreeSettings rest;
  for (const TreeSetting& setting : settings) {
    if (!known.contains(setting.SerializeAsString())) rest.push_back(setting);
  }
  return rest;
}

TreeSettings GuardsAndVolumes(TreeSettings settings) {
  std::erase_if(settings, [](const TreeSetting& setting) { return !setting.has_guard() && !setting.has_volume(); });
  return settings;
}

std::string DescribeSetting(const TreeSetting& setting, const std::string& top) {
  const TreeSetting::Quota& quota = setting.quota();
  switch (setting.kind_case()) {
    case TreeSetting::kGuard:
      return "the guard with the lock " + PathInTree(top, setting.guard().path());
    case TreeSetting::kMark:
      return fmt::format("the mark {}", setting.mark().mark());
    case TreeSetting::kBucket:
      return "the bucket's settings";
    case TreeSetting::kQuota:
      return fmt::format("the quota of {} and {} names",
                         quota.has_max_bytes() ? FormatSize(quota.max_bytes()) : "any size",
                         quota.has_max_names() ? std::to_string(quota.max_names()) : "any number of");
    case TreeSetting::kSchedule:
      return fmt::format("the schedule of {} snapshots, one every {}", setting.schedule().keep(),
                         FormatDuration(std::chrono::milliseconds(setting.schedule().every_ms())));
    case TreeSetting::kSnapshottable:
      return "the mark as snapshottable";
    case TreeSetting::kVolume:
      return "the volume of " + FormatSize(setting.volume().size());
    case TreeSetting::kOmitted:
      return setting.omitted();
    case TreeSetting::KIND_NOT_SET:
      break;
  }
  return "a setting of a newer release";
}

std::string PathInTree(const std::string& top, const std::string& path) {
  if (path.starts_with('/')) return path;
  return path.empty() ? top : JoinPath(top, path);
}

std::string VolumeNameOf(const std::string& directory) {
  const std::string name(BaseName(ParentPath(directory)));
  return directory == VolumeDataPath(name) ? name : "";
}

}  // namespace picket::cli
