// picket s3 key: creates, lists and removes the access keys of S3 clients.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <span>
#include <thread>

#include "client/cli/admin/fenced_option.h"
#include "client/cli/admin/s3_settings.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/security/identity_text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "common/obs/units.h"
#include "picket/access_keys.h"

namespace picket::cli {
namespace {

struct SettingsFormat {
  std::string_view name;
  std::string_view heading;
  std::string (*render)(const S3Settings&);
};

constexpr SettingsFormat kSettingsFormats[] = {
    {"env", "For the environment", S3Environment},
    {"aws", "For ~/.aws/config; then run: aws --profile picket s3 ls", AwsProfile},
    {"rclone", "For ~/.config/rclone/rclone.conf; then run: rclone lsd picket:", RcloneRemote}};

struct KeyCreation {
  client::AccessKeyOptions key;
  bool fenced = false;
  std::string endpoint;
  const SettingsFormat* format = nullptr;  // null: all of them
};

Json AccessKeyAsJson(const client::AccessKeyInfo& key) {
  const auto time = [](int64_t ns) { return ns == 0 ? Json() : Json(UtcTime(ns)); };
  return {{"access_key_id", key.id},
          {"number", key.number},
          {"owner", key.owner},
          {"comment", key.comment},
          {"created", time(key.created_ns)},
          {"expires", time(key.expires_ns)},
          {"locks", key.locks}};
}

// Reports a failure and returns "" if there is none: settings without an endpoint would send the user's data to AWS.
std::string FindS3Endpoint(Context& context) {
  client::Client* const client = context.Connect();
  if (client == nullptr) return "";
  // A new master lists a gateway only after its next announcement.
  constexpr int kPolls = 32;
  auto gateways = client->Gateways();
  for (int poll = 0; poll < kPolls && gateways && gateways->empty(); ++poll) {
    std::this_thread::sleep_for(std::chrono::milliseconds(250));
    gateways = client->Gateways();
  }
  if (!gateways) {
    context.Fail("", gateways.error());
    return "";
  }
  for (const client::GatewayInfo& gateway : *gateways) {
    if (!gateway.s3_url.empty()) return gateway.s3_url;
  }
  context.Fail("", kExitUnavailable,
               "no running gateway serves S3; start one with the setting `s3` (for a local cluster: picket dev up "
               "--gateways 1), or give its future URL with --endpoint");
  return "";
}

void PrintNewKey(Context& context, const client::AccessKeyInfo& key, const S3Settings& settings,
                 const SettingsFormat* only) {
  if (context.options.json) {
    Json facts = AccessKeyAsJson(key);
    facts["secret_access_key"] = settings.secret_access_key;
    facts["endpoint"] = settings.endpoint;
    facts["region"] = std::string(kS3Region);
    facts["ca_file"] = settings.ca_file.empty() ? Json() : Json(settings.ca_file);
    return context.out.PrintJson(facts);
  }
  if (only != nullptr) return context.out.Write(only->render(settings));
  if (key.number == 0) {
    context.out.Write("# This cluster has no security: a key's ID is the user's name, and any secret is accepted.\n");
  } else {
    context.out.Print("# Created access key {} of user {}{}. Its secret is not shown again.\n", key.id,
                      context.out.Name(key.owner),
                      key.expires_ns == 0 ? "" : ", valid until " + ExpiryText(key.expires_ns));
  }
  if (!key.locks.empty()) context.out.Print("# It ends with the lock of {}.\n", LockPathsText(context, key.locks));
  for (const SettingsFormat& format : kSettingsFormats) {
    context.out.Print("\n# {}\n{}", format.heading, format.render(settings));
  }
}

// The gateways of `picket cluster` do not act for superusers, and the first user of a cluster is one.
void WarnIfNoGatewayServesSuperusers(Context& context) {
  const auto principals = client::ListPrincipals(context.ClientOptions());
  const auto serves = [](const client::Principal& who) { return who.role == "host" && who.superuser && !who.revoked; };
  if (!principals || std::ranges::any_of(*principals, serves)) return;
  context.Warn("",
               "no gateway may act for a superuser, so this key will be refused; add an ordinary user with picket "
               "user add NAME, and run picket s3 key create --user NAME");
}

void CreateAndPrintKey(Context& context, KeyCreation how) {
  if (how.fenced) {
    how.key.sequencers = SequencersForCredential(context);
    if (how.key.sequencers.empty()) return;
  }
  const auto identity = client::WhoAmI(context.ClientOptions());
  if (!identity) return context.Fail("", identity.error());
  const std::string endpoint = how.endpoint.empty() ? FindS3Endpoint(context) : how.endpoint;
  if (endpoint.empty()) return;
  if (identity->mode == "off" && how.key.lifetime_ms == 0) {
    client::AccessKeyInfo name;
    name.id = name.owner = how.key.user.empty() ? identity->principal.name : how.key.user;
    for (const std::string& sequencer : how.key.sequencers) {
      name.id += "+" + sequencer;
      name.locks.push_back(client::ReadSequencer(sequencer).value().path);
    }
    return PrintNewKey(context, name, {name.id, "not-checked", endpoint, ""}, how.format);
  }
  const auto key = client::CreateAccessKey(context.ClientOptions(), how.key);
  if (!key) return context.Fail("", key.error());
  std::error_code ignored;
  const std::string ca_file = std::filesystem::absolute(identity->credentials + "/ca.pem", ignored).string();
  PrintNewKey(context, key->info, {key->info.id, key->secret, endpoint, ca_file}, how.format);
  const client::Principal& caller = identity->principal;
  if (caller.superuser && key->info.owner == caller.name) WarnIfNoGatewayServesSuperusers(context);
}

void PrintAccessKeys(Context& context, const std::string& user) {
  const auto keys = client::ListAccessKeys(context.ClientOptions(), user);
  if (!keys) return context.Fail("", keys.error());
  if (context.options.json) {
    Json list = Json::array();
    for (const client::AccessKeyInfo& key : *keys) list.push_back(AccessKeyAsJson(key));
    return context.out.PrintJson({{"keys", std::move(list)}});
  }
  Table table({{"ACCESS KEY ID"}, {"NUMBER"}, {"OWNER"}, {"CREATED"}, {"EXPIRES"}, {"COMMENT"}});
  for (const client::AccessKeyInfo& key : *keys) {
    std::string expiry = key.expires_ns == 0 ? "never" : ExpiryText(key.expires_ns);
    if (!key.locks.empty()) {
      const std::string locks = LockPathsText(context, key.locks);
      expiry = key.expires_ns == 0 ? fmt::format("with {}", locks) : fmt::format("{} or with {}", expiry, locks);
    }
    table.Add({key.id, std::to_string(key.number), context.out.Name(key.owner), ExpiryText(key.created_ns), expiry,
               key.comment.empty() ? "-" : context.out.Name(key.comment)});
  }
  context.out.Write(table.Render());
}

void RemoveAccessKeys(Context& context, std::span<const std::string> ids) {
  Json removed = Json::array();
  for (const std::string& id : ids) {
    const auto key = client::RemoveAccessKey(context.ClientOptions(), id);
    if (!key) {
      context.Fail("", key.error());
      if (ExitCodeOf(key.error().kind) == kExitUnavailable) break;
      continue;
    }
    context.Succeed();
    removed.push_back(AccessKeyAsJson(*key));
    if (context.options.json) continue;
    context.out.Print("Removed access key {} of user {}\n", key->id, context.out.Name(key->owner));
  }
  if (context.options.json) context.out.PrintJson({{"removed", std::move(removed)}});
}

bool IsOneWord(std::string_view text) {
  return std::ranges::none_of(text, [](unsigned char c) { return c <= ' '; });
}

// Returns the mistake, or "".
std::string CompleteKeyCreation(const std::vector<std::string>& lifetimes, std::string_view format, KeyCreation* how) {
  for (const std::string& text : lifetimes) {
    const auto lifetime = ParseDuration(text);
    if (!lifetime || *lifetime < 1s) return "--lifetime: give at least 1s, with a unit, such as 12h or 90d";
    how->key.lifetime_ms = static_cast<uint64_t>(*lifetime / 1ms);
  }
  if (!format.empty()) {
    how->format = std::ranges::find(kSettingsFormats, format, &SettingsFormat::name);
    if (how->format == std::end(kSettingsFormats)) return "--format: give env, aws or rclone";
  }
  if (!IsOneWord(how->key.user)) return "--user: a user name has no spaces or control characters";
  const std::string& url = how->endpoint;
  const bool is_url = (url.starts_with("http://") || url.starts_with("https://")) && !url.ends_with("//");
  return url.empty() || (is_url && IsOneWord(url)) ? "" : "--endpoint: give a URL such as https://node1:9878";
}

}  // namespace

int RunS3(Context& context, const std::vector<std::string>& args) {
  KeyCreation creation;
  std::string& user = creation.key.user;
  std::vector<std::string> lifetimes;
  std::string format;
  bool all = false;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Text("--format", format, "FORMAT", "Print only the settings for env, aws or rclone")
      .Texts("--lifetime", lifetimes, "TIME", "How long the key is valid (default: until it is removed)")
      .Flag("--fenced", creation.fenced, "Inside picket lock: the key carries the lock, and ends with it")
      .Text("--comment", creation.key.comment, "TEXT", "What the key is for")
      .Text("--endpoint", creation.endpoint, "URL", "The URL in the settings (default: the first gateway's)")
      .Text("--user", user, "NAME", "For another user (superusers only)")
      .Flag("--all", all, "The keys of all users")
      .Words(words, Arguments::kAnyNumber)
      .Kinds([](size_t, const std::vector<std::string>&) { return WordKind::kText; });
  if (auto code = arguments.Parse(args)) return *code;
  if (words.size() < 2) return context.UsageError("key: one of create, ls, rm is required");
  const std::string& verb = words[1];
  if (verb != "rm" && words.size() > 2) return context.UsageError("key " + verb + " takes only options");

  if (verb == "create") {
    const std::string mistake = CompleteKeyCreation(lifetimes, format, &creation);
    if (!mistake.empty()) return context.UsageError(mistake);
    if (context.options.json && !format.empty()) return context.UsageError("give --format or --json, not both");
    CreateAndPrintKey(context, creation);
  } else if (verb == "ls") {
    if (all && !user.empty()) return context.UsageError("key ls: give --user or --all, not both");
    PrintAccessKeys(context, all ? "*" : user);
  } else {
    if (words.size() == 2) return context.UsageError("key rm: give IDs from picket s3 key ls");
    RemoveAccessKeys(context, std::span(words).subspan(2));
  }
  return context.Finish();
}

}  // namespace picket::cli
