#include <fmt/format.h>

#include <algorithm>

#include "client/cli/admin/server_id.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"

namespace picket::cli {
namespace {

using client::Client;
using client::QuarantineEntry;

void PrintEntries(Output& out, std::vector<QuarantineEntry> entries, bool refusals) {
  std::erase_if(entries, [](const QuarantineEntry& entry) { return entry.chunk == 0; });  // a name of nothing
  if (entries.empty()) return;
  using enum Table::Align;
  Table table({{"NAME"},
               {"CHUNK"},
               {"VERSION", kRight},
               {"GENERATION", kRight},
               {"BYTES", kRight},
               {"SINCE"},
               {"REASON"},
               {refusals ? "RESULT" : "LAST COPY"},
               {"PATH"}});
  for (const QuarantineEntry& entry : entries) {
    const std::string result = entry.refused.empty() ? "done" : fmt::format("refused: {}", entry.refused);
    table.Add({out.Name(entry.name), HexId(entry.chunk), TokenText(entry.version), TokenText(entry.generation),
               fmt::format("{}", entry.bytes), UtcTime(entry.since_ns), out.Name(entry.reason),
               refusals ? result : entry.last_hope ? "yes" : "", out.Name(entry.path)});
  }
  out.Write(table.Render());
}

void PrintLoss(Output& out, const std::vector<QuarantineEntry>& entries, bool force) {
  uint64_t bytes = 0;
  for (const QuarantineEntry& entry : entries) bytes += entry.bytes;
  out.Print("{} replicas with {} bytes would be permanently deleted{}\n", entries.size(), bytes,
            force ? fmt::format("; {} of them are the last copy of their chunk",
                                std::ranges::count_if(entries, &QuarantineEntry::last_hope))
                  : ", except those of under-replicated chunks");
}

}  // namespace

int RunQuarantine(Context& context, const std::vector<std::string>& args) {
  bool force = false;
  bool dry_run = false;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Flag("--force", force, "Also delete replicas of chunks that are under-replicated or have no other copy")
      .Flag("--dry-run", dry_run, "Show what would be deleted, and change nothing")
      .Words(words, Arguments::kAnyNumber);
  if (auto code = arguments.Parse(args)) return *code;
  const std::string verb = words.front();
  if (words.size() < 2) return context.UsageError(fmt::format("{}: a chunkserver is required", verb));
  const std::vector<std::string> names(words.begin() + 2, words.end());
  if (verb == "ls" && !names.empty()) return context.UsageError("ls: only a chunkserver is expected");
  if (verb == "restore" && names.empty()) return context.UsageError("restore: the name of a replica is required");
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const auto server = FindServerId(*client, words[1]);
  if (!server) return context.FinishWith(words[1], server.error());
  const bool looks = verb == "ls" || dry_run;
  auto entries = looks               ? client->ListQuarantine(*server)
                 : verb == "restore" ? client->RestoreQuarantine(*server, names)
                                     : client->PurgeQuarantine(*server, names, force);
  if (!entries) return context.FinishWith(words[1], entries.error());
  if (dry_run && !names.empty()) {
    std::erase_if(*entries, [&](const QuarantineEntry& e) { return std::ranges::find(names, e.name) == names.end(); });
  }
  if (context.options.json) {
    context.out.PrintJson({{"server", *server}, {"entries", FactsOfEach(*entries)}});
  } else {
    PrintEntries(context.out, *entries, !looks);
    if (dry_run) PrintLoss(context.out, *entries, force);
  }
  for (const QuarantineEntry& entry : *entries) {
    if (entry.refused.empty()) {
      context.Succeed();
    } else {
      context.Fail(entry.name, kExitConflict, entry.refused);
    }
  }
  return context.Finish();
}

}  // namespace picket::cli
