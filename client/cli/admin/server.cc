// `picket server`: chunkservers out of service and back, and what holds them.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>

#include "client/cli/output/facts.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/wait_notice.h"

namespace picket::cli {
namespace {

using client::Client;
using client::ServerAction;
using client::ServerDutyInfo;

constexpr std::chrono::milliseconds kLook{500};  // between two looks of a wait
constexpr size_t kNamed = 3;                     // chunks in the lines of a wait
constexpr uint32_t kDefaultTimeoutMs = 24 * 60 * 60 * 1000;
constexpr uint32_t kTimeoutNotGiven = UINT32_MAX;

std::string Line(const ServerDutyInfo& server) {
  // Of one that went long ago the master knows no address any more.
  const std::string name = server.address == ":0" ? server.id : fmt::format("{} at {}", server.id, server.address);
  if (server.duty == "in service") return name + ": in service";
  std::string until = server.until_ns == 0 ? "" : fmt::format(" until {}", UtcTime(server.until_ns, "%Y-%m-%d %H:%M:%SZ"));
  return fmt::format("{}: {}{}; {}", name, server.duty, until, server.progress);
}

void PrintHeld(Output& out, const ServerDutyInfo& server, size_t limit) {
  if (server.held.empty()) return;
  Table table({{"CHUNK"}, {"STILL NEEDED BECAUSE"}, {"PATH"}});
  for (size_t i = 0; i < std::min(limit, server.held.size()); ++i) {
    const client::HeldChunk& held = server.held[i];
    table.Add({HexId(held.chunk), out.Name(held.reason), out.Name(held.path)});
  }
  out.Write(table.Render());
  if (server.held_count > limit) out.Print("… and {} more\n", server.held_count - limit);
}

void Show(Context& context, const std::vector<ServerDutyInfo>& servers) {
  if (context.options.json) {
    Json all = Json::array();
    for (const ServerDutyInfo& server : servers) {
      all.push_back(FactsOf(server));
      all.back()["too_few_servers"] = server.too_few_servers;
    }
    return context.out.PrintJson({{"servers", std::move(all)}});
  }
  if (servers.empty()) return context.out.Write("Every chunkserver is in service\n");
  for (const ServerDutyInfo& server : servers) {
    context.out.Print("{}\n", Line(server));
    PrintHeld(context.out, server, server.held.size());
  }
}

// Until it may be stopped; what holds it is printed whenever that changes. Only a wait with an explicit timeout goes on
// while too few servers remain.
int AwaitMayStop(Context& context, Client& client, ServerDutyInfo server, uint32_t timeout_ms) {
  using Clock = std::chrono::steady_clock;
  const Deferral deferral;
  const bool patient = timeout_ms != kTimeoutNotGiven;
  const Clock::time_point end = Clock::now() + std::chrono::milliseconds(patient ? timeout_ms : kDefaultTimeoutMs);
  const std::string duty = server.duty;
  std::string said;
  WaitNotice notice(context, "");
  while (true) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(end - Clock::now());
    const bool taken_back = server.duty == "in service";
    if (server.may_stop || taken_back || left.count() <= 0 || (server.too_few_servers && !patient)) {
      Show(context, {server});
      if (taken_back) {
        context.Fail(server.id, kExitConflict, "it is in service again: its " + duty + " was cancelled");
      } else if (!server.may_stop) {
        context.Fail(server.id, kExitUnavailable, "it is not safe to stop yet: " + server.progress);
      }
      return context.Finish();
    }
    if (server.progress != said && !context.options.json) {
      context.out.Print("{}\n", Line(server));
      PrintHeld(context.out, server, kNamed);
      context.out.Flush();
    }
    said = server.progress;
    notice.Set("chunkserver " + Line(server));
    if (!WaitFor(std::min(kLook, left))) return context.Finish();
    auto now = client.Duties(server.id);
    if (!now || now->empty()) {
      if (!now) context.Fail(server.id, now.error());
      return context.Finish();
    }
    server = std::move(now->front());
  }
}

}  // namespace

int RunServer(Context& context, const std::vector<std::string>& args) {
  static const std::map<std::string, ServerAction> kActions{{"decommission", ServerAction::kDecommission},
                                                            {"maintenance", ServerAction::kMaintain},
                                                            {"recommission", ServerAction::kRecommission},
                                                            {"forget", ServerAction::kForget}};
  bool wait = false;
  uint32_t away_ms = 60 * 60 * 1000;
  uint32_t timeout_ms = kTimeoutNotGiven;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Flag("--wait", wait, "Wait until the server is safe to stop")
      .Duration("--for", away_ms, "How long the server may be down (default: 1h)")
      .Duration("--timeout", timeout_ms,
                "With --wait: stop waiting after this time, with exit code 6; the work continues (default: 24h, or at once when too few "
                "servers remain)")
      .Words(words, 2);
  if (auto code = arguments.Parse(args)) return *code;
  if (timeout_ms != kTimeoutNotGiven && !wait) return context.UsageError("--timeout goes with --wait");
  const std::string& verb = words[0];
  const std::string name = words.size() > 1 ? words[1] : "";
  if (verb == "invite" || verb == "revoke") return RunServerCredentials(context, verb, name);
  const auto action = kActions.find(verb);
  if (verb != "show" && name.empty()) {
    return context.UsageError(fmt::format("{}: a chunkserver is required; for IDs and addresses see: picket admin report", verb));
  }
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  if (action == kActions.end()) {
    const auto servers = client->Duties(name);
    if (servers) {
      Show(context, *servers);
    } else {
      context.Fail(name, servers.error());
    }
    return context.Finish();
  }
  const bool maintain = action->second == ServerAction::kMaintain;
  const auto server = client->SetDuty(name, action->second, maintain ? away_ms : 0);
  if (!server) return context.FinishWith(name, server.error());
  if (wait && (maintain || action->second == ServerAction::kDecommission)) {
    return AwaitMayStop(context, *client, *server, timeout_ms);
  }
  Show(context, {*server});
  return context.Finish();
}

}  // namespace picket::cli
