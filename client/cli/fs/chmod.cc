#include <fmt/format.h>

#include "client/cli/fs/mode.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/file_kind.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_walk.h"
#include "client/cli/shell/write_options.h"
#include "common/env/posix/process/os_user.h"

namespace picket::cli {

int RunChmod(Context& context, const std::vector<std::string>& args) {
  bool recursive = false;
  std::vector<std::string> words;
  client::Conditions conditions;
  Arguments arguments(context);
  arguments.Flag("-R,--recursive", recursive, "Include everything below directories")
      .Positionals("words", words, 2, Arguments::kAnyNumber,
                   "A mode such as 750 or u+rwX,go-w, then files and directories");
  AddConditions(arguments, conditions);
  // In hdfs the mode "-w" applies to everybody, whatever the umask.
  arguments.Rewrite([](const std::string& arg, const std::string&, size_t positionals) {
    return positionals == 0 && arg.size() > 1 && ModeChange::Parse(arg) ? "a" + arg : arg;
  });
  if (auto code = arguments.Parse(args)) return *code;
  const auto change = ModeChange::Parse(words.front());
  if (!change) return context.UsageError(fmt::format("\"{}\" is not a mode such as 750 or u+rwX,go-w", words.front()));
  words.erase(words.begin());
  if (!FitConditions(context, conditions, recursive ? SIZE_MAX : words.size())) return context.Finish();
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const uint32_t umask = context.options.hadoop_shell ? 0 : OsUmask();
  ForEachNamed(context, *client, words, recursive, [&](const client::FileStatus& entry) -> client::Result<Json> {
    if (IsSymlink(entry.special)) return FactsOf(entry);  // its mode has no meaning
    const uint32_t mode = change->Apply(entry.mode, entry.type == client::FileType::kDirectory, umask);
    const auto set = client->SetMode(entry.path, mode, OfObject(conditions, entry));
    if (!set) return std::unexpected(set.error());
    return FactsOf(*set);
  });
  return context.Finish();
}

}  // namespace picket::cli
