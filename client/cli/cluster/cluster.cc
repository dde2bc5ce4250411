// picket cluster: the command line.
#include "client/cli/cluster/status.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"

namespace picket::cli {

int RunCluster(Context& context, const std::vector<std::string>& args) {
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Words(words, 1);
  if (auto code = arguments.Parse(args)) return *code;
  return RunClusterStatus(context);
}

}  // namespace picket::cli
