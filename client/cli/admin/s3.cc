// picket s3: its arguments, and the commands for the access keys of S3 clients.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <ranges>
#include <span>

#include "client/cli/admin/fenced_option.h"
#include "client/cli/admin/s3_buckets.h"
#include "client/cli/admin/s3_certificate.h"
#include "client/cli/admin/s3_settings.h"
#include "client/cli/engine/copy/local_file.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/security/identity_text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/gateway/s3/wire/names.h"
#include "common/base/text_input.h"
#include "common/obs/units.h"
#include "common/security/access_key.h"
#include "picket/access_keys.h"

namespace picket::cli {
namespace {

struct SettingsFormat {
  std::string_view name;
  std::string (*render)(const S3Settings&);
};

constexpr SettingsFormat kSettingsFormats[] = {
    {"env", S3Environment}, {"go", GoEnvironment}, {"aws", AwsProfile}, {"rclone", RcloneRemote}};

struct KeyRight {
  std::string_view name;
  bool client::AccessKeyScope::* field;
};

constexpr KeyRight kKeyRights[] = {{"read", &client::AccessKeyScope::may_read},
                                   {"list", &client::AccessKeyScope::may_list},
                                   {"write", &client::AccessKeyScope::may_write},
                                   {"delete", &client::AccessKeyScope::may_delete}};

struct KeyCreation {
  client::AccessKeyOptions key;  // until ResolveKeyOptions, its scope has only the bucket's name
  std::string root;
  bool fenced = false;
  std::string endpoint;
  const SettingsFormat* format = nullptr;  // null: all of them
};

std::string ScopePath(const client::AccessKeyScope& scope) {
  return scope.directory.empty() ? scope.bucket : scope.bucket + "/" + scope.directory;
}

std::vector<std::string> ScopeRights(const client::AccessKeyScope& scope) {
  std::vector<std::string> names;
  for (const KeyRight& right : kKeyRights) {
    if (scope.*right.field) names.emplace_back(right.name);
  }
  return names;
}

std::string ScopeText(Context& context, const client::AccessKeyScope& scope) {
  return fmt::format("{} in {}", fmt::join(ScopeRights(scope), ","), context.out.Name(ScopePath(scope)));
}

Json AccessKeyAsJson(const client::AccessKeyInfo& key) {
  const auto time = [](int64_t ns) { return ns == 0 ? Json() : Json(UtcTime(ns)); };
  return {{"access_key_id", key.id},
          {"number", key.number},
          {"owner", key.owner},
          {"comment", key.comment},
          {"created", time(key.created_ns)},
          {"expires", time(key.expires_ns)},
          {"locks", key.locks},
          {"scope", key.scope ? Json{{"path", ScopePath(*key.scope)}, {"allow", ScopeRights(*key.scope)}} : Json()}};
}

// Reports a failure and returns "" if there is none: settings without an endpoint would send the user's data to AWS.
std::string FindS3Endpoint(Context& context) {
  const auto gateways = FindS3Gateways(context, /*waits=*/true);
  if (!gateways) return "";
  if (!gateways->empty()) return gateways->front().s3_url;
  context.Fail("", kExitUnavailable,
               "no running gateway serves S3; start one with the setting `s3` (for a local cluster: picket dev up "
               "--gateways 1), or give its future URL with --endpoint");
  return "";
}

void PrintNewKey(Context& context, const client::AccessKeyInfo& key, const S3Settings& settings,
                 const SettingsFormat* only) {
  Output::MakePrivate();
  if (context.options.json) {
    Json facts = AccessKeyAsJson(key);
    facts["secret_access_key"] = settings.secret_access_key;
    facts["endpoint"] = settings.endpoint;
    facts["region"] = std::string(kS3Region);
    facts["ca_file"] = TextOrNull(settings.ca_file);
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
  if (key.scope) context.out.Print("# It may only {}.\n", ScopeText(context, *key.scope));
  if (!key.locks.empty()) context.out.Print("# It ends with the lock of {}.\n", LockPathsText(context, key.locks));
  context.out.Write(S3Recipes(settings));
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

// Returns false after reporting a failure.
bool ResolveKeyOptions(Context& context, KeyCreation* how) {
  if (how->fenced) {
    how->key.sequencers = SequencersForCredential(context);
    if (how->key.sequencers.empty()) return false;
  }
  if (!how->key.scope) return true;
  const auto root = FindBucketRoot(context, how->root, /*waits=*/how->endpoint.empty());
  if (root) how->key.scope->bucket.insert(0, *root);
  return root.has_value();
}

// The first line of standard input. The master refuses one that is too long.
client::Result<std::string> ReadSecretKey(Context& context) {
  constexpr size_t kMaxLineBytes = 8 * kMaxImportedKeyBytes;  // also as UTF-16, and indented
  if (isatty(STDIN_FILENO) != 0) context.diagnostics.Line("Paste the secret key, and press Enter:");
  std::string secret;
  for (char next = 0; secret.size() <= kMaxLineBytes; secret += next) {
    PICKET_ASSIGN(size, ReadLocal(STDIN_FILENO, &next, 1));
    if (size == 0 || next == '\n') break;
  }
  secret = DecodeText(secret);
  if (secret.ends_with('\r')) secret.pop_back();
  const std::string_view trimmed = TrimSpace(secret);
  if (!trimmed.empty() && trimmed != secret) context.Warn("", "the white space around the secret is left out");
  return std::string(trimmed);
}

void ImportAndPrintKey(Context& context, KeyCreation how, const std::string& id) {
  const auto identity = client::WhoAmI(context.ClientOptions());
  if (!identity) return context.Fail("", identity.error());
  if (!ResolveKeyOptions(context, &how)) return;
  // Without TLS the request is refused, and must not carry the secret.
  const auto secret = identity->credentials.empty() ? std::string() : ReadSecretKey(context);
  if (!secret) return context.Fail("standard input", secret.error());
  const auto key = client::ImportAccessKey(context.ClientOptions(), id, *secret, how.key);
  if (!key) return context.Fail("", key.error());
  if (key->scope) WarnIfBucketIsUnusable(context, key->scope->bucket, key->owner);
  if (identity->principal.superuser && key->owner == identity->principal.name) WarnIfNoGatewayServesSuperusers(context);
  if (context.options.json) return context.out.PrintJson(AccessKeyAsJson(*key));
  context.out.Print("Imported access key {} of user {}{}\n", key->id, context.out.Name(key->owner),
                    key->scope ? ", which may only " + ScopeText(context, *key->scope) : "");
}

void CreateAndPrintKey(Context& context, KeyCreation how) {
  if (!ResolveKeyOptions(context, &how)) return;
  const auto identity = client::WhoAmI(context.ClientOptions());
  if (!identity) return context.Fail("", identity.error());
  const std::string endpoint = how.endpoint.empty() ? FindS3Endpoint(context) : how.endpoint;
  if (endpoint.empty()) return;
  if (identity->mode == "off" && how.key.lifetime_ms == 0 && !how.key.scope) {
    client::AccessKeyInfo name;
    name.id = name.owner = how.key.user.empty() ? identity->principal.name : how.key.user;
    for (const std::string& sequencer : how.key.sequencers) {
      name.id += "+" + sequencer;
      name.locks.push_back(client::ReadSequencer(sequencer).value().path);
    }
    return PrintNewKey(context, name, {name.id, "not-checked", endpoint, ""}, how.format);
  }
  client::Client* const cluster = context.Connect();
  if (cluster == nullptr) return;
  const auto gateways = cluster->Gateways().value_or(std::vector<client::GatewayInfo>());
  const auto key = client::CreateAccessKey(context.ClientOptions(), how.key);
  if (!key) return context.Fail("", key.error());
  std::error_code ignored;
  const std::string ca_file = UsesClusterCa(endpoint, gateways)
                                  ? std::filesystem::absolute(identity->credentials + "/ca.pem", ignored).string()
                                  : "";
  PrintNewKey(context, key->info, {key->info.id, key->secret, endpoint, ca_file}, how.format);
  if (how.key.scope) WarnIfBucketIsUnusable(context, how.key.scope->bucket, key->info.owner);
  const client::Principal& caller = identity->principal;
  if (caller.superuser && key->info.owner == caller.name) WarnIfNoGatewayServesSuperusers(context);
}

void PrintAccessKeys(Context& context, const std::string& user) {
  const auto keys = client::ListAccessKeys(context.ClientOptions(), user);
  if (!keys) return context.Fail("", keys.error());
  if (context.options.json) return context.out.PrintJson({{"keys", JsonOfEach(*keys, AccessKeyAsJson)}});
  Table table({{"ACCESS KEY ID"}, {"NUMBER"}, {"OWNER"}, {"CREATED"}, {"EXPIRES"}, {"SCOPE"}, {"COMMENT"}});
  for (const client::AccessKeyInfo& key : *keys) {
    std::string expiry = key.expires_ns == 0 ? "never" : ExpiryText(key.expires_ns);
    if (!key.locks.empty()) {
      const std::string locks = LockPathsText(context, key.locks);
      expiry = key.expires_ns == 0 ? fmt::format("with {}", locks) : fmt::format("{} or with {}", expiry, locks);
    }
    table.Add({key.id, std::to_string(key.number), context.out.Name(key.owner), ExpiryText(key.created_ns), expiry,
               key.scope ? ScopeText(context, *key.scope) : "all",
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
    if (how->format == std::end(kSettingsFormats)) return "--format: give env, go, aws or rclone";
  }
  if (!IsOneWord(how->key.user)) return "--user: a user name has no spaces or control characters";
  const std::string& url = how->endpoint;
  const bool is_url = (url.starts_with("http://") || url.starts_with("https://")) && !url.ends_with("//");
  return url.empty() || (is_url && IsOneWord(url)) ? "" : "--endpoint: give a URL such as https://node1:9878";
}

// Returns the mistake, or "". An empty value is one, because it would otherwise give a key without limits.
std::string ParseKeyScope(const std::vector<std::string>& places, std::vector<std::string> rights, KeyCreation* how) {
  if (places.empty()) return rights.empty() && how->root.empty() ? "" : "--allow and --root go with --bucket";
  if (places.size() > 1) return "--bucket: a key has one bucket; create a key for each";
  std::string place = places.front();
  if (place.ends_with('/')) place.pop_back();
  client::AccessKeyScope& scope = how->key.scope.emplace(place.substr(0, place.find('/')));
  if (!gateway::s3::IsBucketName(scope.bucket) || !gateway::s3::CheckKey(place) || place.ends_with('*')) {
    return "--bucket: give a bucket's name, or a directory in it such as photos/2024, without wildcards";
  }
  scope.directory = place.substr(std::min(scope.bucket.size() + 1, place.size()));
  if (rights.empty()) rights = {"read,list,write,delete"};
  const std::string list = fmt::format("{}", fmt::join(rights, ","));
  bool known = !list.empty();
  for (const auto name : std::views::split(list, ',')) {
    const auto* const right =
        std::ranges::find(kKeyRights, std::string_view(name.begin(), name.end()), &KeyRight::name);
    known = known && right != std::end(kKeyRights);
    if (known) scope.*right->field = true;
  }
  return known ? "" : "--allow: give one or more of read, list, write and delete, with commas between them";
}

int RunBucketCommand(Context& context, const std::vector<std::string>& words, const std::string& root,
                     const std::string& owner) {
  if (words.size() < 2) return context.UsageError("bucket: one of create, ls is required");
  if (words[1] == "create") {
    if (words.size() != 3) return context.UsageError("bucket create: give one name");
    CreateAndPrintBucket(context, root, words[2], owner);
  } else {
    if (words.size() > 2) return context.UsageError("bucket ls takes only options");
    PrintBuckets(context, root);
  }
  return context.Finish();
}

}  // namespace

int RunS3(Context& context, const std::vector<std::string>& args) {
  KeyCreation creation;
  std::string& user = creation.key.user;
  std::vector<std::string> lifetimes;
  std::string format;
  std::vector<std::string> places;
  std::vector<std::string> rights;
  std::string owner;
  bool all = false;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Text("--format", format, "FORMAT", "Print only the settings for env, go, aws or rclone")
      .Texts("--bucket", places, "BUCKET[/DIR]", "Limit the key to this bucket or directory")
      .Texts("--allow", rights, "RIGHTS", "Some of read,list,write,delete (default: all)")
      .Text("--owner", owner, "NAME", "The bucket's owner (superusers only)")
      .Text("--root", creation.root, "PATH", "Where the buckets are (default: the gateways' s3_root)")
      .Texts("--lifetime", lifetimes, "TIME", "How long the key is valid (default: until it is removed)")
      .Flag("--fenced", creation.fenced, "Inside picket lock: the key carries the lock, and ends with it")
      .Text("--comment", creation.key.comment, "TEXT", "What the key is for")
      .Text("--endpoint", creation.endpoint, "URL", "The URL in the settings (default: the first gateway's)")
      .Text("--user", user, "NAME", "For another user (superusers only)")
      .Flag("--all", all, "The keys of all users")
      .Words(words, Arguments::kAnyNumber)
      .Kinds([](size_t, const std::vector<std::string>&) { return WordKind::kText; });
  if (auto code = arguments.Parse(args)) return *code;
  if (!creation.root.empty() && !creation.root.starts_with('/'))
    return context.UsageError("--root: give an absolute path");
  if (!words.empty() && words[0] == "bucket") return RunBucketCommand(context, words, creation.root, owner);
  if (words.size() < 2) return context.UsageError("key: one of create, ls, rm, import is required");
  const std::string& verb = words[1];
  if (verb != "rm" && verb != "import" && words.size() > 2)
    return context.UsageError("key " + verb + " takes only options");
  for (const std::string& mistake :
       {CompleteKeyCreation(lifetimes, format, &creation), ParseKeyScope(places, rights, &creation)}) {
    if (!mistake.empty()) return context.UsageError(mistake);
  }

  if (verb == "create") {
    if (context.options.json && !format.empty()) return context.UsageError("give --format or --json, not both");
    CreateAndPrintKey(context, creation);
  } else if (verb == "import") {
    if (words.size() != 3) return context.UsageError("key import: give the ID, and its secret on standard input");
    ImportAndPrintKey(context, creation, words[2]);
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
