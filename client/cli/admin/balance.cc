// `picket balance`: evens out how full chunkservers are, for as long as the command runs.
#include <fmt/format.h>

#include <chrono>

#include "client/cli/output/facts.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/wait_notice.h"

namespace picket::cli {
namespace {

using client::BalanceAction;
using client::BalanceInfo;

constexpr std::chrono::milliseconds kLook{1000};  // between two looks

void Print(Output& out, const BalanceInfo& balance) {
  using enum Table::Align;
  Table table({{"SERVER"}, {"ADDRESS"}, {"RACK"}, {"SIZE", kRight}, {"USED", kRight}, {"USED%", kRight},
               {"TO MOVE", kRight}, {""}});
  for (const client::ServerLoad& server : balance.servers) {
    const double part = 100.0 * static_cast<double>(server.replica_bytes) / static_cast<double>(server.total_bytes);
    const bool above = server.excess_bytes > 0;
    const auto distance = static_cast<uint64_t>(above ? server.excess_bytes : -server.excess_bytes);
    table.Add({server.id, server.address, out.Name(server.rack), HumanBytes(server.total_bytes),
               HumanBytes(server.replica_bytes), fmt::format("{:.1f} %", part),
               distance == 0 ? "0" : fmt::format("{}{}", above ? "-" : "+", HumanBytes(distance)),
               server.within ? "" : above ? "too full" : "too empty"});
  }
  out.Write(table.Render());
  out.Print("Average {:.1f} %: {}\n", 100.0 * balance.average, balance.state);
}

void Show(Context& context, const BalanceInfo& balance) {
  if (context.options.json) return context.out.PrintJson(FactsOf(balance));
  Print(context.out, balance);
  if (balance.moved > 0) context.out.Print("Moved {} chunks with {}\n", balance.moved, HumanBytes(balance.moved_bytes));
}

}  // namespace

int RunBalance(Context& context, const std::vector<std::string>& args) {
  uint32_t threshold = 10;
  uint64_t bytes_per_second = 0;
  bool dry_run = false;
  Arguments arguments(context);
  arguments
      .Number("--threshold", threshold, 1, 100,
              "Allowed difference from the average disk usage, in percentage points (default: 10)")
      .Bytes("--bandwidth", bytes_per_second,
             "Size per second for each copy, such as 50MiB (default: as for re-replication)")
      .Flag("--dry-run", dry_run, "Show each server's disk usage, and move nothing");
  if (auto code = arguments.Parse(args)) return *code;
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const double part = threshold / 100.0;
  if (dry_run) {
    const auto balance = client->Balance(BalanceAction::kPlan, part, 0);
    if (balance) {
      Show(context, *balance);
    } else {
      context.Fail("", balance.error());
    }
    return context.Finish();
  }
  const Deferral deferral;
  std::string said;
  WaitNotice notice(context, "");
  while (true) {
    const auto balance = client->Balance(BalanceAction::kRun, part, bytes_per_second);
    if (!balance) return context.FinishWith("", balance.error());
    if (balance->finished) {
      Show(context, *balance);
      if (!balance->balanced) context.Skip("", balance->state);
      return context.Finish();
    }
    const std::string line = fmt::format("{}: {} chunks in progress, {} moved", balance->state, balance->moving, balance->moved);
    if (line != said && !context.options.json) {
      context.out.Print("{}\n", line);
      context.out.Flush();
    }
    if (line != said) notice.Restart();
    notice.Set("replicas to move: " + line);
    said = line;
    if (WaitFor(kLook)) continue;
    // What is under way ends by itself; nothing more is begun.
    if (const auto stopped = client->Balance(BalanceAction::kStop, part, 0); !stopped) context.Fail("", stopped.error());
    return context.Finish();
  }
}

}  // namespace picket::cli
