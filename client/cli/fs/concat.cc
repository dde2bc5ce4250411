#include "client/cli/output/facts.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/write_options.h"

namespace picket::cli {

int RunConcat(Context& context, const std::vector<std::string>& args) {
  client::Conditions conditions;
  std::vector<std::string> paths;
  Arguments arguments(context);
  AddConditions(arguments, conditions);
  arguments.Positionals("paths", paths, 2, Arguments::kAnyNumber,
                        "The target, then the sources. The target and all but the last source must end "
                        "at a chunk boundary; all must have the same chunk size and replication factor");
  if (auto code = arguments.Parse(args)) return *code;
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const auto target = TargetPath(*client, paths.front(), context.options.globbing());
  if (!target) return context.FinishWith(paths.front(), target.error());
  std::vector<std::string> sources;
  for (size_t i = 1; i < paths.size(); ++i) {
    const auto matches = NameOrMatches(*client, paths[i], context.options.globbing());
    if (!matches) return context.FinishWith(paths[i], matches.error());
    sources.insert(sources.end(), matches->begin(), matches->end());
  }
  const auto status = client->Concat(*target, sources, conditions);
  if (!status) {
    context.Fail(*target, status.error());
  } else {
    context.Succeed();
    if (context.options.json) context.out.PrintJson(FactsOf(*status));
  }
  return context.Finish();
}

}  // namespace picket::cli
