// Cluster::Restore: gives a local cluster new masters from the metadata archive on its chunkservers.
#include <fmt/format.h>

#include <ctime>
#include <filesystem>

#include "client/cli/dev/cluster.h"
#include "client/cli/launch/ports.h"
#include "common/base/error.h"

namespace picket::cli::dev {
namespace {

DevResult<> MoveIfPresent(const std::string& from, const std::string& to) {
  std::error_code error;
  if (!std::filesystem::exists(from, error)) return {};
  std::filesystem::create_directories(std::filesystem::path(to).parent_path(), error);
  std::filesystem::rename(from, to, error);
  if (error) return DevFail(kExitFailure, from, error.message());
  return {};
}

}  // namespace

std::string Cluster::CaCopy() const { return layout_.data("authority.pem.copy"); }

void Cluster::KeepCaCopy(const State& state) const {
  std::error_code ignored;
  std::filesystem::copy_file(layout_.data(state.master().name) + "/security/authority.pem", CaCopy(),
                             std::filesystem::copy_options::update_existing, ignored);
}

DevResult<> Cluster::RestoreFirstMaster(const State& state, RestoreSource source, const std::string& directory,
                                        std::chrono::milliseconds wait_at_most) {
  std::vector<Member> servers = state.WithRole("chunkserver");
  std::erase_if(servers, [this](const Member& server) { return !HasDirectory(server); });
  if (servers.empty()) return DevFail(kExitNotFound, layout_.directory(), "no chunkserver has a data directory");
  for (const Member& server : servers) {
    PICKET_TRY(StartIfStopped(state, server));
  }
  const auto waits_for = [&servers]() -> DevResult<std::string> {
    for (const Member& server : servers) {
      const std::string health = HttpGet(server.http_port, "/healthz");
      // With TLS, /healthz does not tell a stranger that the server is starting.
      if (health.empty() || health.contains("starting") || !IsListening(server.port)) return server.name + " to start";
    }
    return "";
  };
  PICKET_TRY(Await(state, wait_at_most, waits_for));
  source.secret = layout_.data(servers.front().name) + "/cluster-secret.toml";
  source.chunkservers = servers.front().address();
  if (state.secure) {
    KeepCaCopy(state);
    source.ca = CaCopy();
  }
  std::vector<std::string> args = source.ToolArguments();
  args.insert(args.end(), {"--dir", directory});
  say_("restoring the metadata");
  return RunTool(state.master(), args);
}

DevResult<> Cluster::ReplaceMasters(const RestoreSource& source, std::chrono::milliseconds wait_at_most) {
  PICKET_ASSIGN(lock, LockState(layout_));
  PICKET_ASSIGN(state, LoadState(layout_));
  std::vector<Member> replaced = state.WithRole("master");
  for (const Member& master : replaced) {
    if (StatusOf(master).run != MemberStatus::Run::kRunning) continue;
    return DevFail(kExitConflict, master.name, "still runs; if its metadata are lost, stop it first: picket dev down");
  }
  // It is there if an earlier attempt was interrupted.
  const std::string restored = layout_.data("restored");
  if (std::error_code ignored; !std::filesystem::exists(restored + "/picket.toml", ignored)) {
    PICKET_TRY(RestoreFirstMaster(state, source, restored, wait_at_most));
  }
  const std::vector<Member> etcd = state.WithRole("etcd");
  PICKET_TRY(StopAll(etcd));
  replaced.insert(replaced.end(), etcd.begin(), etcd.end());
  const std::string lost = layout_.data(fmt::format("lost-{}/", std::time(nullptr)));
  for (const Member& member : replaced) {
    PICKET_TRY(MoveIfPresent(layout_.data(member.name), lost + member.name));
  }
  state.group_created = false;
  PICKET_TRY(SaveState(layout_, state));
  return MoveIfPresent(restored, layout_.data(state.master().name));
}

DevResult<client::RestoreReport> Cluster::Restore(const RestoreSource& source) {
  const UpOptions up;
  PICKET_TRY(Status());
  started_.clear();
  PICKET_TRY(ReplaceMasters(source, up.wait_at_most));
  PICKET_TRY(Up(up));
  PICKET_ASSIGN(state, LoadState(layout_));
  client::RestoreReport report;
  PICKET_TRY(Await(state, 2 * up.wait_at_most, [&]() -> DevResult<std::string> {
    const auto asked = client::GetRestoreReport(ClientOptionsOf(layout_, state, 3000));
    if (!asked) return asked.error().message;
    report = *asked;
    return report.finished ? "" : "the restore, which waits for " + report.waiting_for;
  }));
  return report;
}

}  // namespace picket::cli::dev
