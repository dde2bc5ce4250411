// picket login, logout and whoami.
#include <fmt/format.h>
#include <poll.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "client/cli/copy/local_file.h"
#include "client/cli/security/identity_text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/layout.h"
#include "common/security/invitation.h"

namespace picket::cli {
namespace {

constexpr int kPasteGapMs = 200;

// Whether a terminal has nothing more to give: the invitation is complete, or an empty line follows its beginning.
bool PasteHasEnded(int fd, const std::string& text) {
  pollfd input{.fd = fd, .events = POLLIN};
  if (poll(&input, 1, kPasteGapMs) > 0) return false;
  return ContainsInvitation(text) || (text.contains(kInvitationPrefix) && text.ends_with("\n\n"));
}

// Reads little more than the limit, which the parser then reports.
client::Result<std::string> ReadInvitation(Context& context, const std::string& source) {
  client::Result<LocalFd> file;
  if (source != "-") file = OpenForReading(source);
  if (!file) return std::unexpected(file.error());
  const int fd = source == "-" ? STDIN_FILENO : file->get();
  const bool typed = isatty(fd) != 0;
  if (typed) context.diagnostics.Line("Paste the invitation, and press Enter (Ctrl-D ends the input):");
  std::string text;
  std::array<char, 4096> piece{};
  while (text.size() <= kMaxInvitationInputBytes && !(typed && PasteHasEnded(fd, text))) {
    const auto size = ReadLocal(fd, piece.data(), piece.size());
    if (!size) return std::unexpected(size.error());
    if (*size == 0) break;
    text.append(piece.data(), *size);
  }
  if (typed) tcflush(fd, TCIFLUSH);  // the rest of a pasted mail must not reach the shell
  return text;
}

}  // namespace

int RunLogin(Context& context, const std::vector<std::string>& args) {
  // Before parsing, whose messages would repeat it.
  if (std::ranges::any_of(args, [](const std::string& arg) { return arg.contains(kInvitationPrefix); })) {
    return context.UsageError(
        "other users can see a command's arguments; give the invitation on standard input or in a file");
  }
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
    context.Fail("", invitation.error());
    return context.Finish();
  }
  login.master = context.options.master;
  // A configuration file would hide the local cluster, which is the default as long as there is none.
  login.make_default = !std::filesystem::exists(dev::Layout(dev::DefaultDirectory()).client_config(), ignored);
  const auto identity = client::Login(login);
  if (!identity) {
    context.Fail("", identity.error());
  } else if (context.options.json) {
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
  if (!removed) {
    context.Fail("", removed.error());
  } else if (context.options.json) {
    context.out.PrintJson({{"removed", *removed}});
  } else {
    context.out.Print("Logged out: removed {}\n", context.out.Name(*removed));
  }
  return context.Finish();
}

int RunWhoAmI(Context& context, const std::vector<std::string>& args) {
  Arguments arguments(context);
  if (auto code = arguments.Parse(args)) return *code;
  if (const auto identity = client::WhoAmI(context.ClientOptions())) {
    PrintIdentity(context, *identity);
  } else {
    context.Fail("", identity.error());
  }
  return context.Finish();
}

}  // namespace picket::cli
