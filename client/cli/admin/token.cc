// picket token: creates, lists and cancels the delegation tokens of Hadoop and WebHDFS clients.
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "client/cli/admin/fenced_option.h"
#include "client/cli/admin/hadoop_config.h"
#include "client/cli/engine/copy/local_file.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/security/identity_text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "common/base/number.h"
#include "common/obs/units.h"
#include "common/security/network.h"
#include "picket/tokens.h"

namespace picket::cli {
namespace {

struct TokenCreation {
  std::string out;
  bool url = false;
  bool force = false;
  bool fenced = false;
  uint64_t lifetime_ms = 0;
  client::TokenFileOptions file;
};

bool AddTokenAddress(const std::string& uri, client::TokenFileOptions* file) {
  const bool rpc = uri.starts_with("hdfs://");
  if (!rpc && !uri.starts_with("swebhdfs://")) return false;
  const std::string address = uri.substr(uri.find('/') + 2);
  const size_t colon = address.rfind(':');
  const uint16_t port = ParseNumber<uint16_t>(address.substr(colon + 1)).value_or(0);
  (rpc ? file->rpc_addresses : file->http_addresses).push_back(address);
  return port != 0 && !address.contains('/') && Network::Parse(address.substr(0, colon));
}

Json TokenAsJson(const client::TokenInfo& token) {
  return {{"number", token.number},
          {"owner", token.owner},
          {"renewer", TextOrNull(token.renewer)},
          {"real_user", TextOrNull(token.real_user)},
          {"issued", UtcTime(token.issued_ns)},
          {"expires", UtcTime(token.expires_ns)},
          {"max_expires", UtcTime(token.max_expires_ns)},
          {"locks", token.locks}};
}

client::Result<> SaveTokenFile(const client::IssuedToken& token, const TokenCreation& how) {
  PICKET_ASSIGN(bytes, client::TokenFile(token.url_string, how.file));
  const std::string directory = std::filesystem::path(how.out).parent_path();
  PendingFile::RemoveAbandoned(directory);
  PICKET_ASSIGN(file, PendingFile::Create(how.out, 0600));
  auto saved = WriteLocalAt(file.fd(), 0, bytes);
  if (saved) saved = file.Commit(how.force);
  return saved ? SyncLocalDirectory(directory) : saved;
}

std::string TokenExpiryText(Context& context, const client::TokenInfo& token) {
  const std::string time = ExpiryText(token.expires_ns);
  return token.locks.empty() ? time : time + " or the end of the lock " + LockPathsText(context, token.locks);
}

client::Result<client::IssuedToken> ObtainToken(Context& context, const std::vector<std::string>& sequencers,
                                                uint64_t lifetime_ms) {
  if (sequencers.empty()) return client::CreateToken(context.ClientOptions(), lifetime_ms);
  auto token = client::CreateFencedToken(context.ClientOptions(), sequencers, lifetime_ms);
  if (token || token.error().kind != client::ErrorKind::kUnsupported) return token;
  if (const auto identity = client::WhoAmI(context.ClientOptions()); identity && identity->mode == "off") {
    token.error().next_step = "set HADOOP_USER_NAME=$USER+$PICKET_SEQUENCER instead";
  }
  return token;
}

void CreateAndPrintToken(Context& context, TokenCreation how) {
  const auto sequencers = how.fenced ? SequencersForCredential(context) : std::vector<std::string>();
  if (how.fenced && sequencers.empty()) return;
  if (!how.out.empty()) {
    if (const auto existing = StatLocal(how.out, /*follow_symlink=*/false)) {
      if (existing->type != LocalStatus::Type::kFile) {
        return context.Fail(how.out, kExitConflict, "is not a regular file; choose another --out");
      }
      if (!how.force) return context.Fail(how.out, kExitConflict, "exists; use -f to replace it");
      if (how.fenced && existing->length > 0) {
        context.Warn(how.out, "an earlier job that reads this file will get the lock too; give each run its own file");
      }
    }
    client::Client* const client = context.Connect();
    if (client == nullptr) return;
    auto gateways = client->Gateways();
    if (!gateways) return context.Fail("", gateways.error());
    how.file.gateways = std::move(*gateways);
  }
  const auto token = ObtainToken(context, sequencers, how.lifetime_ms);
  if (!token) return context.Fail("", token.error());
  if (!how.out.empty()) {
    if (const auto saved = SaveTokenFile(*token, how); !saved) {
      context.Fail("", saved.error());
      if (client::CancelToken(context.ClientOptions(), token->info.number)) return;
      return context.Warn("", fmt::format("the token is unused; run: picket token cancel {}", token->info.number));
    }
    if (how.file.gateways.empty()) {
      context.Warn(how.out,
                   fmt::format("no gateway is running, so the file serves hdfs://{} but no gateway's own address",
                               how.file.nameservice));
    }
  }
  if (how.url) Output::MakePrivate();
  if (context.options.json) {
    Json facts = TokenAsJson(token->info);
    facts["file"] = TextOrNull(how.out);
    facts["url_string"] = how.url ? Json(token->url_string) : Json();
    return context.out.PrintJson(facts);
  }
  const std::string summary = fmt::format("Created token {} of user {}, valid until {}", token->info.number,
                                          context.out.Name(token->info.owner), TokenExpiryText(context, token->info));
  if (!how.url) {
    std::error_code ignored;
    return context.out.Print("{}. Use it with:\n  export HADOOP_TOKEN_FILE_LOCATION={}\n", summary,
                             ShellQuoted(std::filesystem::absolute(how.out, ignored).string()));
  }
  context.out.Print("{}\n", token->url_string);
  if (!context.out.is_terminal()) return;
  context.out.Flush();
  context.diagnostics.Line(summary + ". It is a secret.");
}

void PrintTokens(Context& context, const std::string& user) {
  const auto tokens = client::ListTokens(context.ClientOptions(), user);
  if (!tokens) return context.Fail("", tokens.error());
  if (context.options.json) return context.out.PrintJson({{"tokens", JsonOfEach(*tokens, TokenAsJson)}});
  Table table({{"NUMBER"}, {"OWNER"}, {"RENEWER"}, {"REAL USER"}, {"ISSUED"}, {"EXPIRES"}});
  const auto cell = [&context](const std::string& name) { return name.empty() ? "-" : context.out.Name(name); };
  for (const client::TokenInfo& token : *tokens) {
    table.Add({std::to_string(token.number), cell(token.owner), cell(token.renewer), cell(token.real_user),
               ExpiryText(token.issued_ns), TokenExpiryText(context, token)});
  }
  context.out.Write(table.Render());
}

void CancelNumberedTokens(Context& context, const std::vector<uint32_t>& numbers) {
  Json cancelled = Json::array();
  for (const uint32_t number : numbers) {
    const auto token = client::CancelToken(context.ClientOptions(), number);
    if (!token) {
      context.Fail("", token.error());
      if (ExitCodeOf(token.error().kind) == kExitUnavailable) break;
      continue;
    }
    context.Succeed();
    cancelled.push_back(TokenAsJson(*token));
    if (!context.options.json)
      context.out.Print("Cancelled token {} of user {}\n", number, context.out.Name(token->owner));
  }
  if (context.options.json) context.out.PrintJson({{"cancelled", std::move(cancelled)}});
}

void CancelTokensOfUser(Context& context, const std::string& user) {
  const auto done = client::CancelAllTokens(context.ClientOptions(), user);
  if (!done) return context.Fail("", done.error());
  if (context.options.json) return context.out.PrintJson({{"user", user}});
  context.out.Print("Cancelled all tokens of user {}\n", context.out.Name(user));
}

}  // namespace

int RunToken(Context& context, const std::vector<std::string>& args) {
  TokenCreation creation;
  std::vector<std::string> lifetimes;
  std::vector<std::string> addresses;
  std::string user;
  bool all = false;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Text("--out", creation.out, "FILE", "Write a token file for HADOOP_TOKEN_FILE_LOCATION")
      .Flag("--url", creation.url, "Print the token as text, for WebHDFS's parameter delegation")
      .Flag("-f,--force", creation.force, "Replace the file if it exists")
      .Flag("--fenced", creation.fenced, "Inside picket lock: the token carries the lock, and ends with it")
      .Texts("--lifetime", lifetimes, "TIME", "How long the token is valid (default: 7d, or the master's limit)")
      .Text("--nameservice", creation.file.nameservice, "NAME", "As for picket gateway config (default: picket)")
      .Texts("--address", addresses, "URI", "The file also serves hdfs://IP:PORT or swebhdfs://IP:PORT")
      .Text("--user", user, "NAME", "All tokens of this user")
      .Flag("--all", all, "The tokens of all users")
      .Words(words, Arguments::kAnyNumber)
      .Kinds([](size_t, const std::vector<std::string>&) { return WordKind::kText; });
  if (auto code = arguments.Parse(args)) return *code;
  const std::string& verb = words[0];
  if (verb != "cancel" && words.size() > 1) return context.UsageError(verb + " takes only options");

  if (verb == "create") {
    if (creation.out == "-" || (creation.out.empty() && !creation.url)) {
      return context.UsageError("create: give --out FILE for Hadoop and Spark, --url to print it for WebHDFS, or both");
    }
    if (!IsNameservice(creation.file.nameservice)) {
      return context.UsageError("--nameservice: give the name that you gave to picket gateway config");
    }
    for (const std::string& text : lifetimes) {
      const auto lifetime = ParseDuration(text);
      if (!lifetime || *lifetime < 1s)
        return context.UsageError("--lifetime: give at least 1s, with a unit, such as 12h or 7d");
      creation.lifetime_ms = static_cast<uint64_t>(*lifetime / 1ms);
    }
    for (const std::string& address : addresses) {
      if (AddTokenAddress(address, &creation.file)) continue;
      return context.UsageError(
          "--address: give hdfs://IP:PORT or swebhdfs://IP:PORT; Hadoop selects tokens by IP address");
    }
    CreateAndPrintToken(context, std::move(creation));
  } else if (verb == "ls") {
    if (all && !user.empty()) return context.UsageError("ls: give --user or --all, not both");
    PrintTokens(context, all ? "*" : user);
  } else {
    std::vector<uint32_t> numbers;
    for (size_t i = 1; i < words.size(); ++i) numbers.push_back(ParseNumber<uint32_t>(words[i]).value_or(0));
    if (numbers.empty() == user.empty() || std::ranges::count(numbers, 0U) > 0) {
      return context.UsageError("cancel: give either numbers from picket token ls, or --user NAME");
    }
    if (user.empty()) {
      CancelNumberedTokens(context, numbers);
    } else {
      CancelTokensOfUser(context, user);
    }
  }
  return context.Finish();
}

}  // namespace picket::cli
