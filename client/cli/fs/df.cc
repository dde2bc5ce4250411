#include <fmt/format.h>

#include <algorithm>

#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"

namespace picket::cli {

int RunDf(Context& context, const std::vector<std::string>& args) {
  bool human = false;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-h,--human-readable", human, "Sizes in KiB, MiB and GiB")
      .Positionals("paths", paths, 0, Arguments::kAnyNumber, "Paths that must exist; a cluster is one file system");
  if (auto code = arguments.Parse(args)) return *code;
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  bool any_exists = paths.empty();
  for (const std::string& argument : paths) {
    const auto found = Expand(*client, argument, context.options.globbing());
    if (found || IsMissingHome(*client, argument)) {
      any_exists = true;
    } else {
      context.Fail(argument, found.error());
    }
  }
  if (!any_exists) return context.Finish();
  const auto cluster = client->ReportServers();
  if (!cluster) return context.FinishWith("", cluster.error());
  context.Succeed();
  const uint64_t total = cluster->total_bytes;
  const uint64_t free = cluster->free_bytes;
  const uint64_t used = cluster->replica_bytes;
  const auto live = std::ranges::count(cluster->servers, "live", &client::ServerInfo::state);
  const std::string name = fmt::format("picket://{}", client->master());
  if (context.options.json) {
    context.out.PrintJson({{"filesystem", name},
                           {"total_bytes", total},
                           {"used_bytes", used},
                           {"free_bytes", free},
                           {"live_servers", live}});
    return context.Finish();
  }
  auto size = [human, hadoop = context.options.hadoop_shell](uint64_t bytes) {
    return human ? HumanBytesInShell(bytes, hadoop) : fmt::format("{}", bytes);
  };
  using enum Table::Align;
  Table table({{"Filesystem"}, {"Size", kRight}, {"Used", kRight}, {"Available", kRight}, {"Use%", kRight}});
  const double share = total == 0 ? 0 : 100.0 * static_cast<double>(used) / static_cast<double>(total);
  table.Add({name, size(total), size(used), size(free), fmt::format("{:.0f}%", share)});
  context.out.Write(table.Render());
  return context.Finish();
}

}  // namespace picket::cli
