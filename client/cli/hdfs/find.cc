#include "client/cli/hdfs/find_expression.h"
#include "client/cli/output/facts.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/remote_walk.h"

namespace picket::cli {

int RunFind(Context& context, const std::vector<std::string>& args) {
  std::vector<std::string> rest = args;
  const auto expression = FindExpression::Take(rest);
  if (!expression) return context.UsageError(expression.error());
  bool follow_links = false;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-L,-H", follow_links, "As in hdfs; no effect, since symbolic links are never followed")
      .Positionals("paths", paths, 0, Arguments::kAnyNumber,
                   "Trees (or /user/<user>), then: -name PATTERN, -iname PATTERN, -type f|d|l, -public, "
                   "-public-by acl|policy, -print, -print0");
  if (auto code = arguments.Parse(rest)) return *code;
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  if (paths.empty()) paths.emplace_back(".");

  if (context.options.json) {
    ForEachNamed(context, *client, paths, true, [&](const client::FileStatus& entry) -> client::Result<Json> {
      return expression->Evaluate(entry).empty() ? Json() : FactsOf(entry);
    });
    return context.Finish();
  }
  for (const std::string& argument : paths) {
    ForEachNamed(context, *client, {argument}, true, [&](const client::FileStatus& entry) -> client::Result<Json> {
      for (const char terminator : expression->Evaluate(entry)) {
        context.out.Print("{}{}", context.out.Name(InStyleOf(argument, entry.path, client->user())), terminator);
      }
      return Json();
    });
  }
  return context.Finish();
}

}  // namespace picket::cli
