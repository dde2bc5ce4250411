// `picket admin repair`: what the master does to bring chunks back to their goal.
#include <fmt/format.h>

#include "client/cli/output/coding_text.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/commands.h"

namespace picket::cli {
namespace {

// Nothing for a cluster that does not use erasure coding.
void PrintConversion(Output& out, const client::ConversionInfo& conversion) {
  const client::CodingProgress progress = conversion.progress.value_or(client::CodingProgress());
  const uint64_t attempts = conversion.running + conversion.encoded + conversion.decoded + conversion.failed;
  if (attempts == 0 && progress.coded.chunks == 0 && progress.finished()) return;
  out.Print("Erasure coding: {}\n", out.Name(conversion.state));
  Table facts({{""}, {""}});
  if (conversion.progress) {
    facts.Add({"Coded", CodedText(progress.coded)});
    facts.Add({"Left", progress.finished() ? "nothing" : out.Name(LeftText(progress))});
  }
  facts.Add({"Being converted", fmt::format("{}", conversion.running)});
  facts.Add({"Since the master's start", fmt::format("{} encoded, {} decoded, {} failed", conversion.encoded,
                                                     conversion.decoded, conversion.failed)});
  if (!conversion.last_failure.empty()) facts.Add({"Last failure", out.Name(conversion.last_failure)});
  out.Write(facts.Render());
}

void Print(Output& out, const client::RepairInfo& repair) {
  using enum Table::Align;
  out.Print("Repair: {}\n", repair.state);
  if (repair.starts_in_ms > 0) {
    out.Print("Re-replication starts in {} s: after a start the master waits for dead_after + repair_grace\n",
              (repair.starts_in_ms + 999) / 1000);
  }
  Table facts({{""}, {"", kRight}});
  for (const client::RepairQueueInfo& queue : repair.queues) {
    facts.Add({fmt::format("Waiting, {}", queue.priority), fmt::format("{}", queue.chunks)});
  }
  facts.Add({"Cannot be repaired now", fmt::format("{}", repair.blocked_count)});
  facts.Add({"Being copied", fmt::format("{}", repair.clones.size())});
  facts.Add({"Copied since the master's start", fmt::format("{}", repair.clones_done)});
  facts.Add({"  bytes", HumanBytes(repair.bytes_copied)});
  facts.Add({"  failed", fmt::format("{}", repair.clones_failed)});
  facts.Add({"  cancelled", fmt::format("{}", repair.clones_cancelled)});
  facts.Add({"Excess replicas removed", fmt::format("{}", repair.excess_removed)});
  out.Write(facts.Render());
  if (!repair.clones.empty()) {
    Table clones({{"CHUNK"}, {"FROM"}, {"TO"}, {"BYTES", kRight}, {"ELAPSED", kRight}, {"PRIORITY"}, {"PATH"}});
    for (const client::CloneInfo& clone : repair.clones) {
      clones.Add({HexId(clone.chunk), clone.source, clone.target, fmt::format("{}", clone.length),
                  fmt::format("{:.1f} s", static_cast<double>(clone.running_ms) / 1000.0), clone.priority,
                  out.Name(clone.path)});
    }
    out.Write(clones.Render());
  }
  if (!repair.blocked.empty()) {
    Table blocked({{"CHUNK"}, {"CANNOT BE REPAIRED"}, {"PATH"}});
    for (const client::BlockedRepair& chunk : repair.blocked) {
      blocked.Add({HexId(chunk.chunk), out.Name(chunk.reason), out.Name(chunk.path)});
    }
    out.Write(blocked.Render());
    if (repair.blocked_count > repair.blocked.size()) {
      out.Print("and {} more; 'picket fsck /' lists them all\n", repair.blocked_count - repair.blocked.size());
    }
  }
}

}  // namespace

int RunRepair(Context& context) {
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const auto repair = client->Repair();
  if (!repair) {
    context.Fail("", repair.error());
  } else if (context.options.json) {
    Json facts = FactsOf(*repair);
    facts["starts_in_ms"] = repair->starts_in_ms;
    context.out.PrintJson(facts);
  } else {
    Print(context.out, *repair);
    PrintConversion(context.out, repair->conversion);
  }
  return context.Finish();
}

}  // namespace picket::cli
