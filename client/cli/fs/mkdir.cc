#include <algorithm>
#include <optional>

#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/write_options.h"

namespace picket::cli {

int RunMkdir(Context& context, const std::vector<std::string>& args) {
  bool parents = false;
  client::Conditions conditions;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-p,--parents", parents, "Create missing parents; an existing directory is not an error");
  AddConditions(arguments, conditions);
  arguments.Positionals("paths", paths, 1, Arguments::kAnyNumber, "New directories");
  if (auto code = arguments.Parse(args)) return *code;
  if (!FitConditions(context, conditions, paths.size())) return context.Finish();
  // "mkdir ." creates the home directory itself.
  const bool names_home = !parents && std::ranges::find(paths, ".") != paths.end();
  client::Client* client = names_home ? context.Connect() : context.ConnectForWriting();
  if (client == nullptr) return context.Finish();
  for (const std::string& argument : paths) {
    const auto path = TargetPath(*client, argument, context.options.globbing());
    if (!path) {
      context.Fail(argument, path.error());
    } else if (auto made = client->Mkdir(*path, parents, std::nullopt, conditions); !made) {
      context.Fail(*path, made.error());
    } else {
      context.Succeed();
    }
  }
  return context.Finish();
}

}  // namespace picket::cli
