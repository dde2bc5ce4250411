// The part of a local Cluster that keeps other accounts out of its directory, its servers and its etcd.
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <utility>

#include "client/cli/dev/cluster.h"
#include "client/cli/launch/ports.h"
#include "common/base/error.h"

namespace picket::cli::dev {
namespace {

DevResult<> CloseToOthers(const std::string& directory) {
  using std::filesystem::perms;
  constexpr perms kOthers = perms::group_all | perms::others_all;
  std::error_code error;
  if ((std::filesystem::status(directory, error).permissions() & kOthers) == perms::none) return {};
  std::filesystem::permissions(directory, kOthers, std::filesystem::perm_options::remove, error);
  if (!error) return {};
  return DevFail(
      kExitPermission, directory,
      fmt::format("cannot be closed to other users: {}; choose one of your own with --dir", error.message()));
}

// A call of etcd's JSON gateway. The result is no object if etcd has not answered.
nlohmann::json CallEtcd(const Layout& layout, const Member& etcd, std::string_view path,
                        const nlohmann::json& request) {
  const std::string response = HttpPost(etcd.port, path, request.dump(), layout.etcd_client_identity());
  const size_t begin = response.find('{');
  if (!response.starts_with("HTTP/1.1 200") || begin == std::string::npos) return {};
  return nlohmann::json::parse(response.substr(begin, response.rfind('}') + 1 - begin), nullptr,
                               /*allow_exceptions=*/false);
}

// Gives the members that `etcd` knows by a plain URL their new one. Returns whether it knows none.
bool UpdatePeerUrls(const Layout& layout, const State& state, const Member& etcd) {
  const auto listed = CallEtcd(layout, etcd, "/v3/cluster/member/list", nlohmann::json::object());
  if (!listed.contains("members")) return false;
  bool current = true;
  for (const auto& member : listed["members"]) {
    for (const Member& peer : state.WithRole("etcd")) {
      if (member.value("peerURLs", std::vector<std::string>()) != std::vector{peer.plain_peer_url()}) continue;
      current = false;
      CallEtcd(layout, etcd, "/v3/cluster/member/update",
               {{"ID", member["ID"]}, {"peerURLs", nlohmann::json::array({"https://" + peer.data_address()})}});
    }
  }
  return current;
}

}  // namespace

DevResult<> Cluster::ApplyAdmission(State* state) {
  const bool owner_only = state->admit.empty() ? !state->secure : state->admit == kAdmitOwner;
  // Logs and settings have the names of files and users, also on a secure cluster.
  for (const std::string_view folder : {"config", "data", "logs"}) {
    PICKET_TRY(CloseToOthers(fmt::format("{}/{}", layout_.directory(), folder)));
  }
  if (owner_only) PICKET_TRY(CloseToOthers(layout_.directory()));
  if (std::exchange(state->owner_only, owner_only) != owner_only) {
    PICKET_TRY(StopAll(state->members));
    if (!owner_only) {  // for client.toml
      using std::filesystem::perms;
      std::error_code ignored;
      std::filesystem::permissions(layout_.directory(), perms::group_exec | perms::others_exec,
                                   std::filesystem::perm_options::add, ignored);
    }
  }
  if (!owner_only || !state->is_group() || std::exchange(state->etcd_peer_tls, true)) return {};
  // A single member calls no peer, so its stored URL does not matter.
  for (Member& member : state->members) {
    if (member.is_etcd() && state->count("etcd") > 1) member.plain_peer_port = std::exchange(member.data_port, 0);
  }
  return {};
}

// The members have stored each other's URLs, and can change them only with a quorum. They therefore listen on both
// ports until every one of them knows the new URLs, and an interrupted change can be repeated.
DevResult<> Cluster::MoveEtcdPeersToTls(State* state, std::chrono::milliseconds wait_at_most) {
  const std::vector<Member> members = state->WithRole("etcd");
  if (std::ranges::all_of(members, [](const Member& etcd) { return etcd.plain_peer_port == 0; })) return {};
  for (const Member& etcd : members) {
    PICKET_TRY(StartIfStopped(*state, etcd));
  }
  const auto waits_for = [&]() -> DevResult<std::string> {
    for (const Member& etcd : members) {
      if (!UpdatePeerUrls(layout_, *state, etcd)) return etcd.name + " to reach its peers over TLS";
    }
    return "";
  };
  PICKET_TRY(Await(*state, wait_at_most, waits_for));
  PICKET_TRY(StopAll(members));
  for (const Member& etcd : members) started_.erase(etcd.name);
  for (Member& member : state->members) member.plain_peer_port = 0;
  return SaveState(layout_, *state);
}

}  // namespace picket::cli::dev
