// Which releases of etcd a group of masters can use. Pure.
#pragma once

#include <array>
#include <charconv>
#include <optional>
#include <string>
#include <string_view>

namespace picket {

inline constexpr std::string_view kEtcdVersionsNeeded = "etcd 3.4.20 or newer, but not 3.5.0 to 3.5.6";

struct EtcdShortcoming {
  // etcd 3.3 ignores that a new member is to be a learner. A second voter that has not started ends the quorum.
  bool prevents_joins = false;
  std::string text;  // "version 3.3.25, which ..."
};

struct EtcdRelease {
  using Numbers = std::array<unsigned, 3>;

  // Nothing for a text that does not begin with MAJOR.MINOR.PATCH.
  static std::optional<EtcdRelease> Parse(std::string_view version) {
    EtcdRelease release;
    std::string_view rest = version;
    for (unsigned& number : release.numbers) {
      if (rest.starts_with('.')) rest.remove_prefix(1);
      const auto [end, error] = std::from_chars(rest.data(), rest.data() + rest.size(), number);
      if (error != std::errc()) return std::nullopt;
      rest.remove_prefix(static_cast<size_t>(end - rest.data()));
    }
    release.text = version.substr(0, version.size() - rest.size());
    return release;
  }

  Numbers numbers{};
  std::string text;
};

// Why a new member with `version` cannot join an etcd whose oldest member has `oldest`: "version 3.4.23, which ...".
// Empty if it can, or if a version is unknown. A new member exits if its minor version is below the cluster's, which is
// that of the oldest member (isCompatibleWithCluster in etcd's cluster_util.go). etcd does not check the other
// direction, but supports only members that are one minor version apart.
inline std::string WhyEtcdCannotJoin(std::string_view version, std::string_view oldest) {
  const auto own = EtcdRelease::Parse(version);
  const auto group = EtcdRelease::Parse(oldest);
  if (!own || !group) return "";
  const unsigned minor = group->numbers[1];
  if (own->numbers[0] == group->numbers[0] && (own->numbers[1] == minor || own->numbers[1] == minor + 1)) return "";
  return "version " + own->text + ", which is " +
         (own->numbers < group->numbers ? "older than" : "more than one minor version ahead of") +
         " the group's etcd " + group->text + "; install etcd " + std::to_string(group->numbers[0]) + "." +
         std::to_string(minor) + " here";
}

// Nothing for a release that is new enough, and for a text that does not begin with MAJOR.MINOR.PATCH.
inline std::optional<EtcdShortcoming> ShortcomingOfEtcd(std::string_view version) {
  using Release = EtcdRelease::Numbers;
  const auto parsed = EtcdRelease::Parse(version);
  if (!parsed) return std::nullopt;
  const Release& release = parsed->numbers;
  const std::string named = "version " + parsed->text;
  if (release < Release{3, 4, 0}) {
    return EtcdShortcoming{true, named + ", which has no learners, so adding a member can stop it"};
  }
  if (release < Release{3, 4, 20} || (release >= Release{3, 5, 0} && release < Release{3, 5, 7})) {
    return EtcdShortcoming{false, named + ", which cannot free space once it is at its quota"};
  }
  return std::nullopt;
}

}  // namespace picket
