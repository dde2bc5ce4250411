// picket login, logout and whoami.
#include <fmt/format.h>

#include <filesystem>

#include "client/cli/security/identity_text.h"
#include "client/cli/security/invitation_input.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/layout.h"

namespace picket::cli {

int RunLogin(Context& context, const std::vector<std::string>& args) {
  if (auto code = RefuseInvitationArgument(context, args)) return *code;
  client::LoginOptions login;
  std::vector<std::string> sources;
  Arguments arguments(context);
  arguments.Text("--out", login.directory, "DIR", "Store the credentials here, as for a gateway or a monitor")
      .Positionals("source", sources, 0, 1,
                   "A file with an invitation (standard input), or a credentials directory to copy")
      .Kinds([](size_t, const std::vector<std::string>&) { return WordKind::kLocalPath; });
  if (auto code = arguments.Parse(args)) return *code;
  const std::string source = sources.empty() ? "-" : sources.front();
  std::error_code ignored;
  if (source != "-" && std::filesystem::is_directory(source, ignored)) {
    login.import = source;
  } else if (auto invitation = ReadInvitation(context, source)) {
    login.invitation = std::move(*invitation);
  } else {
    return context.FinishWith("", invitation.error());
  }
  login.master = context.options.master;
  // A configuration file would hide the local cluster, which is the default as long as there is none.
  login.make_default = !std::filesystem::exists(dev::Layout(dev::DefaultDirectory()).client_config(), ignored);
  const auto identity = client::Login(login);
  if (!identity) return context.FinishWith("", identity.error());
  if (context.options.json) {
    PrintIdentity(context, *identity);
  } else {
    if (!identity->warning.empty()) context.Warn("", identity->warning);
    context.out.Print("Logged in to cluster {}{} as {} {}; the credentials are in {}\n", identity->cluster_id,
                      identity->master.empty() ? "" : " at " + identity->master, identity->principal.role,
                      context.out.Name(identity->principal.name), context.out.Name(identity->credentials));
  }
  return context.Finish();
}

int RunLogout(Context& context, const std::vector<std::string>& args) {
  std::vector<std::string> clusters;
  Arguments arguments(context);
  arguments.Positionals("cluster", clusters, 0, 1, "A cluster's ID (that of the master in use)")
      .Kinds([](size_t, const std::vector<std::string>&) { return WordKind::kText; });
  if (auto code = arguments.Parse(args)) return *code;
  if (!clusters.empty() && clusters.front().empty()) return context.UsageError("an argument is empty");
  const auto removed = client::Logout(context.ClientOptions(), clusters.empty() ? "" : clusters.front());
  if (!removed) return context.FinishWith("", removed.error());
  if (context.options.json) {
    context.out.PrintJson({{"removed", *removed}});
  } else {
    context.out.Print("Logged out: removed {}\n", context.out.Name(*removed));
  }
  return context.Finish();
}

int RunWhoAmI(Context& context, const std::vector<std::string>& args) {
  Arguments arguments(context);
  if (auto code = arguments.Parse(args)) return *code;
  const auto identity = client::WhoAmI(context.ClientOptions());
  if (!identity) return context.FinishWith("", identity.error());
  PrintIdentity(context, *identity);
  return context.Finish();
}

}  // namespace picket::cli
