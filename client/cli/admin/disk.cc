#include <fmt/format.h>

#include "client/cli/admin/server_id.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"

namespace picket::cli {
namespace {

void Print(Output& out, const std::vector<client::DiskInfo>& disks) {
  using enum Table::Align;
  Table table({{"DIRECTORY"},
               {"STATE"},
               {"SIZE", kRight},
               {"FREE", kRight},
               {"REPLICAS", kRight},
               {"USED", kRight},
               {"ENCRYPTION"},
               {"REASON"}});
  for (const client::DiskInfo& disk : disks) {
    table.Add({out.Name(disk.path), disk.state, HumanBytes(disk.total_bytes), HumanBytes(disk.free_bytes),
               fmt::format("{}", disk.replica_count), HumanBytes(disk.replica_bytes),
               disk.encryption.empty() ? "-" : out.Name(disk.encryption), out.Name(disk.reason)});
  }
  out.Write(table.Render());
}

}  // namespace

int RunDisk(Context& context, const std::vector<std::string>& args) {
  bool force = false;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Flag("--force", force, "Remove it even if it has the only valid replica of a chunk")
      .Words(words, 3);
  if (auto code = arguments.Parse(args)) return *code;
  const std::string verb = words.front();
  if (words.size() < 2) return context.UsageError(fmt::format("{}: a chunkserver is required", verb));
  if (verb == "ls" && words.size() > 2) return context.UsageError("ls: only a chunkserver is expected");
  if (verb != "ls" && words.size() < 3) return context.UsageError(fmt::format("{}: a directory is required", verb));
  if (verb != "ls" && !words[2].starts_with('/')) {
    return context.UsageError(fmt::format("{}: the directory \"{}\" must begin with /, because it is on the chunkserver's machine", verb, words[2]));
  }
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const auto server = FindServerId(*client, words[1]);
  if (!server) return context.FinishWith(words[1], server.error());
  const auto action = verb == "ls"    ? client::DiskAction::kList
                      : verb == "add" ? client::DiskAction::kAdd
                                      : client::DiskAction::kRemove;
  const auto disks = client->Disks(*server, action, words.size() > 2 ? words[2] : std::string(), force);
  if (!disks) return context.FinishWith(words.size() > 2 ? words[2] : words[1], disks.error());
  context.Succeed();
  if (context.options.json) {
    context.out.PrintJson({{"server", *server}, {"disks", FactsOfEach(*disks)}});
  } else {
    Print(context.out, *disks);
  }
  return context.Finish();
}

}  // namespace picket::cli
