#include "master/chunks/servers/placement.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <tuple>
#include <utility>

#include "common/base/error.h"
#include "common/base/mutation.h"
#include "common/base/rng.h"

namespace picket {
namespace {

// How full a disk counts as, in thousandths.
constexpr uint64_t kPerMille = 1000;
// What one recent creation adds, and all of them at most: equal servers take turns, but a disk emptier
// by a tenth goes first.
constexpr uint64_t kRecentCreationPerMille = 5;
constexpr uint64_t kRecentCreationsPerMilleMax = 100;
// Added to the fill: under load, an empty server gets one and a half times the writes of a full one.
constexpr uint64_t kBaseWeight = 2 * kPerMille;
constexpr uint64_t kSlowFactor = 8;

// The lower, the sooner it is chosen.
std::pair<uint64_t, uint64_t> Load(const PlacementCandidate& c) {
  const uint64_t used = c.total_bytes - std::min(c.free_bytes, c.total_bytes);
  const uint64_t unit = std::max<uint64_t>(c.total_bytes / kPerMille, 1);
  const uint64_t fill = used / unit + std::min(kRecentCreationPerMille * c.recent_creations, kRecentCreationsPerMilleMax);
  const uint64_t writes = PICKET_MUTANT(place_by_load) ? 0 : c.writes;
  const uint64_t weight = (kBaseWeight + fill) * (c.slow ? kSlowFactor : 1);
  return {weight * c.backlog, weight * (writes + 1)};
}

}  // namespace

std::vector<ServerId> Place(const PlacementRequest& request, const std::vector<PlacementCandidate>& candidates) {
  std::map<std::string_view, size_t> rack_use;
  for (const std::string& rack : request.racks) ++rack_use[rack];
  std::map<std::string_view, size_t> host_use;
  for (const std::string& host : request.hosts) ++host_use[host];
  // What does not change while servers are chosen is looked up once: there may be thousands of candidates.
  struct Option {
    const PlacementCandidate* candidate;
    size_t* rack_used;
    size_t host_used;
    std::pair<uint64_t, uint64_t> load;
    uint64_t tie;
  };
  std::vector<Option> left;
  left.reserve(candidates.size());
  for (const PlacementCandidate& c : candidates) {
    if (c.live && c.free_bytes >= request.chunk_bytes &&
        std::ranges::find(request.exclude, c.server) == request.exclude.end()) {
      const auto host = host_use.find(c.host);
      const size_t host_used = host == host_use.end() ? 0 : host->second;
      left.push_back(Option{&c, &rack_use[c.rack], host_used, Load(c), Rng(request.tie ^ c.server.value).Next()});
    }
  }
  std::vector<ServerId> chosen;
  while (chosen.size() < request.count && !left.empty()) {
    const auto best = std::ranges::min_element(left, {}, [&](const Option& o) {
      const bool preferred = chosen.empty() && !request.preferred_host.empty() && !o.candidate->slow &&
                             o.candidate->host == request.preferred_host;
      return std::tuple(*o.rack_used > 0, o.host_used, *o.rack_used, !preferred, o.load, o.tie, o.candidate->server);
    });
    ++*best->rack_used;
    chosen.push_back(best->candidate->server);
    const std::string& host = best->candidate->host;
    *best = left.back();
    left.pop_back();
    if (PICKET_MUTANT(place_hosts)) continue;
    for (Option& option : left) option.host_used += option.candidate->host == host ? 1 : 0;
  }
  return chosen;
}

std::string DescribeUnfit(uint64_t chunk_bytes, const std::vector<PlacementCandidate>& candidates) {
  constexpr size_t kNamed = 5;
  std::string out;
  size_t unfit = 0;
  for (const PlacementCandidate& c : candidates) {
    if (!c.live || c.free_bytes >= chunk_bytes) continue;
    if (++unfit > kNamed) continue;
    out += (out.empty() ? "" : ", ") + ToString(c.server) + " (" + std::string(CodeName(Code::kNoSpace)) + ": " +
           (c.no_room.empty() ? std::to_string(c.free_bytes) + " bytes free" : c.no_room) + ")";
  }
  return unfit > kNamed ? out + " and " + std::to_string(unfit - kNamed) + " more" : out;
}

}  // namespace picket
