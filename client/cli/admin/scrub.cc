#include <fmt/format.h>

#include "client/cli/admin/server_id.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"

namespace picket::cli {
namespace {

std::string TimeText(int64_t ns) { return ns == 0 ? "-" : UtcTime(ns / 1'000'000'000 * 1'000'000'000); }

void Print(Output& out, const std::vector<client::ScrubInfo>& servers) {
  using enum Table::Align;
  Table table({{"SERVER"},
               {"ADDRESS"},
               {"READ", kRight},
               {"LEFT", kRight},
               {"RATE", kRight},
               {"CORRUPT", kRight},
               {"HEALED", kRight},
               {"LAST FULL SCAN"},
               {"STATE"}});
  Table findings({{"CHUNK"}, {"SERVER"}, {"FOUND"}, {"CORRUPT"}, {"HEALED"}, {"BY"}, {"PATH"}});
  bool found = false;
  for (const client::ScrubInfo& server : servers) {
    if (!server.error.empty()) {
      table.Add({server.server, server.address, "", "", "", "", "", "", "no answer"});
      continue;
    }
    const bool reading = server.pass_began_ns != 0;
    table.Add({server.server, server.address, reading ? HumanBytes(server.pass_bytes) : "-",
               reading ? HumanBytes(server.left_bytes) : "-", reading ? HumanBytes(server.bytes_per_second) : "-",
               fmt::format("{}", server.corrupt), fmt::format("{}", server.healed), TimeText(server.last_ended_ns),
               out.Name(server.state)});
    for (const client::ScrubFinding& finding : server.findings) {
      found = true;
      findings.Add({HexId(finding.chunk), server.server, TimeText(finding.found_ns), out.Name(finding.what),
                    finding.healed_ns == 0 ? "not yet" : TimeText(finding.healed_ns), out.Name(finding.healed_by),
                    out.Name(finding.path)});
    }
  }
  out.Write(table.Render());
  if (found) out.Write(findings.Render());
}

}  // namespace

int RunScrub(Context& context, const std::vector<std::string>& args) {
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Words(words, 2);
  if (auto code = arguments.Parse(args)) return *code;
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  std::string id;
  if (words.size() == 2) {
    const auto found = FindServerId(*client, words[1]);
    if (!found) return context.FinishWith(words[1], found.error());
    id = *found;
  }
  const auto servers = client->Scrub(id, words.front() == "now");
  if (!servers) return context.FinishWith("", servers.error());
  if (context.options.json) {
    context.out.PrintJson({{"servers", FactsOfEach(*servers)}});
  } else {
    Print(context.out, *servers);
  }
  for (const client::ScrubInfo& server : *servers) {
    if (server.error.empty()) {
      context.Succeed();
    } else {
      context.Fail(server.server, kExitUnavailable, server.error);
    }
  }
  return context.Finish();
}

}  // namespace picket::cli
