#include "client/cli/shell/argument_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "client/cli/output/text.h"
#include "client/cli/shell/uri.h"

namespace picket::cli {
namespace {

constexpr size_t kQuotedArgumentBytes = 120;

// For these, which change nothing at the path, SCHEME://HOST stands for the root of that cluster.
constexpr std::string_view kClusterQueries[] = {"count", "df", "du", "expunge", "find", "ls", "stat", "test", "watch"};

struct SubcommandOption {
  std::string_view command;
  std::string_view option;
  std::array<std::string_view, 3> subcommands;  // that use it; a subcommand has one or two words
};

constexpr SubcommandOption kSubcommandOptions[] = {
    {"admin", "--chunk", {"adopt", "discard"}},
    {"admin", "--force", {"backup", "security require", "security retire-ca"}},
    {"admin", "--out", {"security enable"}},
    {"admin", "--secret", {"security enable"}},
    {"admin", "--superuser", {"security enable"}},
    {"admin", "--timeout", {"safemode wait", "failover", "security"}},
    {"dev", "--chunkservers", {"up"}},
    {"dev", "--gateways", {"up"}},
    {"dev", "--secure", {"up"}},
    {"dev", "--set", {"up"}},
    {"disk", "--force", {"rm"}},
    {"gateway", "--dir", {"config"}},
    {"gateway", "--force", {"config"}},
    {"gateway", "--nameservice", {"config"}},
    {"lease", "--path", {"ls"}},
    {"lease", "--wait", {"recover"}},
    {"quarantine", "--force", {"purge"}},
    {"sequencer", "--server", {"check"}},
    {"server", "--for", {"maintenance"}},
    {"server", "--timeout", {"decommission", "maintenance"}},
    {"server", "--wait", {"decommission", "maintenance"}},
    {"user", "--acts-for", {"add"}},
    {"user", "--force", {"add", "revoke"}},
    {"user", "--groups", {"add"}},
    {"user", "--names", {"add"}},
    {"user", "--serial", {"revoke"}},
    {"user", "--superuser", {"add"}},
};

}  // namespace

std::string LengthMistake(std::string_view argument, size_t max_bytes) {
  if (argument.size() <= max_bytes) return "";
  return fmt::format("{}: the argument has {} bytes; the limit is {}", Abbreviated(argument, kQuotedArgumentBytes),
                     argument.size(), max_bytes);
}

std::string PathMistake(std::string_view command, std::string_view word, WordKind kind) {
  if (kind == WordKind::kText) return "";
  if (word.empty()) return "an argument is empty";
  if (word.size() > kMaxPathArgumentBytes) return LengthMistake(word, kMaxPathArgumentBytes);
  const auto uri = ParseUri(word);
  // "picket://$UNSET" must not name a root.
  if (uri && !uri->has_path && (uri->in_store() || uri->is_file()) &&
      (uri->authority.empty() || std::ranges::count(kClusterQueries, command) == 0)) {
    return fmt::format("{}: the URI has no path; write {}:///PATH, with three slashes, or put the path after the host",
                       Abbreviated(word, kQuotedArgumentBytes), uri->scheme);
  }
  if (!uri || (uri->in_store() && kind == WordKind::kRemotePath)) return "";
  if (uri->is_file()) {
    if (kind == WordKind::kLocalPath && LocalPathOfUri(word)) return "";
    return fmt::format("{}: {}", Abbreviated(word, kQuotedArgumentBytes),
                       kind == WordKind::kLocalPath
                           ? "a file: URI is written file:///PATH, without a host and with %25 for a percent sign"
                           : "a path in the store is expected here, not a file: URI (put, get and cp copy local files; "
                             "for anything else use the system's command)");
  }
  return fmt::format(
      "{}: {} is expected here, not a {}: URI (put ./ in front if it is a relative path)",
      Abbreviated(word, kQuotedArgumentBytes),
      kind == WordKind::kLocalPath ? "a local path" : "a path in the store, or a picket:// or hdfs:// URI,",
      Abbreviated(uri->scheme, kQuotedArgumentBytes));
}

std::string SubcommandMistake(std::string_view command, const std::vector<std::string>& words,
                              const std::function<bool(const std::string& option)>& given) {
  if (words.empty()) return "";
  const std::string two_words = words.size() > 1 ? words[0] + " " + words[1] : words[0];
  const auto is_typed = [&](std::string_view subcommand) { return subcommand == words[0] || subcommand == two_words; };
  for (const SubcommandOption& entry : kSubcommandOptions) {
    const auto& [first, second, third] = entry.subcommands;
    const bool goes = is_typed(first) || is_typed(second) || is_typed(third);
    if (entry.command != command || goes || !given(std::string(entry.option))) continue;
    if (!third.empty()) return fmt::format("{} goes with {}, {} and {}", entry.option, first, second, third);
    return fmt::format("{} goes with {}{}{}", entry.option, first, second.empty() ? "" : " and ", second);
  }
  if (command == "server" && given("--timeout") && !given("--wait")) return "--timeout goes with --wait";
  return "";
}

}  // namespace picket::cli
