#include "client/cli/hdfs/dfsadmin_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <functional>

#include "client/cli/output/text.h"

namespace picket::cli {
namespace {

using client::ServerInfo;

// "DFS Used: 1536 (1.50 KB)"
std::string SizeLine(std::string_view label, uint64_t bytes) {
  if (bytes < 1024) return fmt::format("{0}: {1} ({1} B)\n", label, bytes);
  const auto power = (std::bit_width(bytes) - 1) / 10;
  const uint64_t unit = uint64_t{1} << (10 * power);
  return fmt::format("{}: {} ({:.{}f} {}B)\n", label, bytes, static_cast<double>(bytes) / static_cast<double>(unit),
                     bytes % unit == 0 ? 0 : 2, std::string_view("KMGTPE")[power - 1]);
}

std::string PercentLine(std::string_view label, uint64_t part, uint64_t whole) {
  const double share = whole == 0 ? 0 : static_cast<double>(part) / static_cast<double>(whole);
  return fmt::format("{}%: {:.2f}%\n", label, 100 * share);
}

bool IsDead(const ServerInfo& server) { return server.state == "dead"; }

std::string_view DecommissionStatus(const ServerInfo& server) {
  if (server.duty == "decommissioning") return "Decommission in progress";
  if (server.duty == "decommissioned") return "Decommissioned";
  return server.duty == "maintenance" ? "In maintenance" : "Normal";
}

std::string ServerSection(const ServerInfo& server, int64_t now_ms) {
  const std::string address = Escaped(server.address);
  std::string text = fmt::format("Name: {}\nHostname: {}\n", address, address.substr(0, address.rfind(':')));
  if (server.rack != "default") {
    text += fmt::format("Rack: {}{}\n", server.rack.starts_with('/') ? "" : "/", Escaped(server.rack));
  }
  text += fmt::format("Decommission Status : {}\n", DecommissionStatus(server));
  const uint64_t total = server.total_bytes;
  text += SizeLine("Configured Capacity", total);
  text += SizeLine("DFS Used", server.replica_bytes);
  text += SizeLine("Non DFS Used", total - std::min(total, server.replica_bytes + server.free_bytes));
  text += SizeLine("DFS Remaining", server.free_bytes);
  text += PercentLine("DFS Used", server.replica_bytes, total);
  text += PercentLine("DFS Remaining", server.free_bytes, total);
  if (server.last_heartbeat_ms_ago >= 0) {
    text += LocalTime((now_ms - server.last_heartbeat_ms_ago) * 1'000'000, "Last contact: %a %b %d %H:%M:%S %Z %Y\n");
  }
  return text + fmt::format("Num of Blocks: {}\n\n\n", server.replica_count);
}

}  // namespace

std::string DfsAdminReport(const client::ClusterInfo& cluster, bool safe_mode, const ReportGroups& groups,
                           int64_t now_ms) {
  const uint64_t total = cluster.total_bytes;
  const uint64_t free = cluster.free_bytes;
  const uint64_t used = cluster.replica_bytes;
  std::string text = safe_mode ? "Safe mode is ON\n" : "";
  text += SizeLine("Configured Capacity", total);
  text += SizeLine("Present Capacity", used + free);
  text += SizeLine("DFS Remaining", free);
  text += SizeLine("DFS Used", used);
  text += PercentLine("DFS Used", used, used + free);
  const auto chunks = [&cluster](uint64_t count) { return cluster.chunks_counted ? std::to_string(count) : "unknown"; };
  text += fmt::format(
      "Replicated Blocks:\n\tUnder replicated blocks: {}\n\tMissing blocks: {}\n\tPending deletion blocks: {}\n\n"
      "{:-<49}\n",
      chunks(cluster.chunks_under_goal), chunks(cluster.chunks_missing), chunks(cluster.garbage_chunks), "");

  const bool all = !groups.live && !groups.dead && !groups.decommissioning && !groups.maintenance;
  const auto list = [&](std::string_view title, bool chosen, const std::function<bool(const ServerInfo&)>& belongs) {
    const auto count = std::ranges::count_if(cluster.servers, belongs);
    if (!chosen && !(all && count > 0)) return;
    text += fmt::format("{} datanodes ({}):\n\n", title, count);
    for (const ServerInfo& server : cluster.servers) {
      if (belongs(server)) text += ServerSection(server, now_ms);
    }
  };
  list("Live", all || groups.live, std::not_fn(IsDead));
  list("Dead", groups.dead, IsDead);
  list("Decommissioning", groups.decommissioning, [](const auto& server) { return server.duty == "decommissioning"; });
  list("In maintenance", groups.maintenance, [](const auto& server) { return server.duty == "maintenance"; });
  return text;
}

}  // namespace picket::cli
