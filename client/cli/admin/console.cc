// picket console: serves the web console on a loopback port, as the calling user, until it is interrupted.
#include <memory>

#include "client/blocking/error_map.h"
#include "client/blocking/security/connect.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/gateway/console/local_console.h"

namespace picket::cli {

int RunConsole(Context& context, const std::vector<std::string>& args) {
  uint32_t port = 0;
  Arguments arguments(context);
  arguments.Number("--port", port, 0, UINT16_MAX, "The port on 127.0.0.1 (default: any free one)");
  if (auto code = arguments.Parse(args)) return *code;
  client::Options options = context.ClientOptions();
  options.on_wait = {};  // the page says when the master does not answer
  const auto loop = client::StartClient(options, client::Contact::kMaster);
  if (!loop) return context.FinishWith("", client::Public(loop.error()));
  std::unique_ptr<gateway::LocalConsole> console;
  const auto link = (*loop)->Run<picket::Result<std::string>>([&](FileSystem& files) {
    console = std::make_unique<gateway::LocalConsole>(files);
    return console->Start(static_cast<uint16_t>(port));
  });
  if (!link) return context.FinishWith("", client::Public(link.error()));
  const std::string& user = (*loop)->options().user;
  if (context.options.json) {
    context.out.PrintJsonLine({{"url", *link}, {"user", user}});
  } else {
    context.out.Print(
        "Open this link to see the cluster as user {}. It works once. Ctrl-C stops the console.\n\n  {}\n",
        Escaped(user), *link);
  }
  context.out.Flush();
  const auto ended = (*loop)->Run<Status>([&console](FileSystem&) { return console->Run(); });
  if (!ended) context.Fail("", client::Public(ended.error()));
  return context.Finish();
}

}  // namespace picket::cli
