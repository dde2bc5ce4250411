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

// Nothing for a release that is new enough, and for a text that does not begin with MAJOR.MINOR.PATCH.
inline std::optional<EtcdShortcoming> ShortcomingOfEtcd(std::string_view version) {
  using Release = std::array<unsigned, 3>;
  Release release{};
  std::string_view rest = version;
  for (unsigned& number : release) {
    if (rest.starts_with('.')) rest.remove_prefix(1);
    const auto [end, error] = std::from_chars(rest.data(), rest.data() + rest.size(), number);
    if (error != std::errc()) return std::nullopt;
    rest.remove_prefix(static_cast<size_t>(end - rest.data()));
  }
  const std::string named = "version " + std::string(version.substr(0, version.size() - rest.size()));
  if (release < Release{3, 4, 0}) {
    return EtcdShortcoming{true, named + ", which has no learners, so adding a member can stop it"};
  }
  if (release < Release{3, 4, 20} || (release >= Release{3, 5, 0} && release < Release{3, 5, 7})) {
    return EtcdShortcoming{false, named + ", which cannot free space once it is at its quota"};
  }
  return std::nullopt;
}

}  // namespace picket
