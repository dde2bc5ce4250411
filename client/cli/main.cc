// picket, the command line client. `picket [GLOBAL OPTIONS] COMMAND [ARGUMENTS]`.
#include <fmt/format.h>

#include <string>
#include <string_view>
#include <vector>

#include "client/cli/hdfs/command_line.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/context.h"
#include "client/cli/shell/interrupt.h"

namespace picket::cli {
namespace {

constexpr size_t kMaxCommandBytes = 120;

// Takes the global options that stand before the verb. False: one lacks its value.
bool TakeGlobalOptions(std::vector<std::string>& args, GlobalOptions& options) {
  size_t at = 0;
  for (; at < args.size(); ++at) {
    const std::string& arg = args[at];
    std::string* value = arg.starts_with("--master") ? &options.master : &options.config;
    if (arg == "--json") {
      options.json = true;
    } else if (arg == "--no-glob") {
      options.no_glob = true;
    } else if (arg == "--no-fence") {
      options.no_fence = true;
    } else if (arg == "--fence") {
      if (++at == args.size()) return false;
      options.AddFence(args[at]);
    } else if (arg.starts_with("--fence=")) {
      options.AddFence(arg.substr(arg.find('=') + 1));
    } else if (arg == "-v" || arg == "--verbose") {
      options.verbose = true;
    } else if (arg == "--master" || arg == "--config") {
      if (++at == args.size()) return false;
      *value = args[at];
    } else if (arg.starts_with("--master=") || arg.starts_with("--config=")) {
      *value = arg.substr(std::string_view("--master=").size());
    } else {
      break;
    }
  }
  args.erase(args.begin(), args.begin() + static_cast<ptrdiff_t>(at));
  return true;
}

int Run(std::vector<std::string> args) {
  GlobalOptions options;
  const Command& help = *FindCommand("help");
  HdfsPrefix hdfs(options);
  // The two kinds of options may alternate.
  for (size_t before = SIZE_MAX; args.size() < before;) {
    before = args.size();
    if (!TakeGlobalOptions(args, options)) {
      Diagnostics().Line("picket: --fence, --master and --config need a value; see: picket help");
      return kExitUsage;
    }
    if (const std::string mistake = hdfs.Take(args); !mistake.empty()) {
      Diagnostics().Line("picket: " + mistake);
      return kExitUsage;
    }
  }
  if (const std::string mistake = hdfs.TakeEnvironment(); !mistake.empty()) {
    Diagnostics().Line("picket: " + mistake);
    return kExitUsage;
  }
  if (args.empty()) {
    Context context(help, options);
    help.run(context, {});
    return kExitUsage;
  }
  const std::string word = Abbreviated(args.front(), kMaxCommandBytes);
  args.erase(args.begin());
  const Command* command = FindCommand(word);
  if (command == nullptr) {
    if (const std::string refusal = HdfsCommandRefusal(word); !refusal.empty()) {
      Diagnostics().Line("picket: " + refusal);
      return kExitUsage;
    }
    const std::string_view nearest = NearestCommand(word);
    Diagnostics().Line(nearest.empty()
                           ? fmt::format("picket: {}: no such command; see: picket help", word)
                           : fmt::format("picket: {}: no such command; did you mean: picket {}", word, nearest));
    return kExitUsage;
  }
  Context context(*command, options);
  for (const std::string& key : hdfs.ignored_keys())
    context.Warn("-D " + key, "ignored: it configures Hadoop's client");
  return command->run(context, args);
}

}  // namespace
}  // namespace picket::cli

int main(int argc, char** argv) {
  picket::cli::ReserveStandardStreams();
  picket::cli::InstallSignalHandlers();
  const int code = picket::cli::Run(std::vector<std::string>(argv + 1, argv + argc));
  picket::cli::CloseStandardOutput();
  return code;
}
