#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <tuple>

#include "client/cli/output/facts.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/wait_notice.h"

namespace picket::cli {
namespace {

using client::Client;
using client::SafeModeAction;
using client::SafeModeInfo;

constexpr std::chrono::milliseconds kLook{500};  // between two looks of a wait

// The first line is what scripts look for.
void Print(Output& out, const SafeModeInfo& info) {
  if (info.mode == "off") return out.Write("Safe mode is OFF\n");
  out.Print("Safe mode is ON ({})\n{}\n", info.mode, out.Name(info.reason));
  if (!info.missing.empty()) {
    out.Print("Missing ({}{}):\n", info.missing_count,
              info.missing_count > info.missing.size() ? fmt::format(", showing {}", info.missing.size()) : "");
    Table missing({{"CHUNK"}, {"LAST SEEN ON"}, {"PATH"}});
    for (const client::MissingChunk& chunk : info.missing) {
      missing.Add({HexId(chunk.chunk), chunk.last_on.empty() ? "-" : fmt::format("{}", fmt::join(chunk.last_on, " ")),
                   out.Name(chunk.path)});
    }
    out.Write(missing.Render());
  }
  if (info.absent_servers.empty()) return;
  out.Print("Chunkservers that have not reported ({}):\n", info.absent_servers.size());
  Table servers({{"SERVER"}, {"ADDRESS"}, {"RACK"}, {"STATE"}});
  for (const client::ServerInfo& server : info.absent_servers) {
    servers.Add({server.id, server.address, out.Name(server.rack), server.state});
  }
  out.Write(servers.Render());
}

void Show(Context& context, const SafeModeInfo& info) {
  if (context.options.json) {
    context.out.PrintJson(FactsOf(info));
  } else {
    Print(context.out, info);
  }
}

// What it waits for is printed whenever more has come; the seconds that are left go by without a word.
int WaitUntilOff(Context& context, Client& client, uint32_t timeout_ms) {
  using Clock = std::chrono::steady_clock;
  const Deferral deferral;
  const Clock::time_point end = Clock::now() + std::chrono::milliseconds(timeout_ms);
  std::optional<std::tuple<std::string, uint64_t, size_t>> said;
  WaitNotice notice(context, "");
  while (true) {
    const auto info = client.SafeMode();
    if (!info) return context.FinishWith("", info.error());
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(end - Clock::now());
    if (info->mode == "off" || left.count() <= 0) {
      Show(context, *info);
      if (info->mode != "off") {
        context.Fail("safemode wait", kExitUnavailable, fmt::format("timed out with safe mode still on: {}", info->reason));
      }
      return context.Finish();
    }
    const std::tuple state(info->mode, info->reported, info->absent_servers.size());
    if (said != state && !context.options.json) {
      context.out.Print("{}\n", context.out.Name(info->reason));
      context.out.Flush();
    }
    said = state;
    notice.Set(fmt::format("the master at {} to leave safe mode: {}", client.master(), info->reason));
    if (!WaitFor(std::min(kLook, left))) return context.Finish();
  }
}

}  // namespace

int RunSafeMode(Context& context, const std::string& verb, uint32_t timeout_ms) {
  static const std::map<std::string, SafeModeAction> kActions{{"get", SafeModeAction::kGet},
                                                              {"wait", SafeModeAction::kGet},
                                                              {"enter", SafeModeAction::kEnter},
                                                              {"leave", SafeModeAction::kLeave},
                                                              {"force-exit", SafeModeAction::kForceExit}};
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  if (verb == "wait") return WaitUntilOff(context, *client, timeout_ms);
  const auto info = client->SafeMode(kActions.at(verb));
  if (info) {
    Show(context, *info);
  } else {
    context.Fail("safemode " + verb, info.error());
  }
  return context.Finish();
}

}  // namespace picket::cli
