// picket user: the users, hosts and monitors of a secure cluster. Also picket server invite and revoke.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/security/identity_text.h"
#include "client/cli/security/user_import.h"
#include "client/cli/security/user_limit.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "common/base/number.h"
#include "common/base/text_input.h"

namespace picket::cli {
namespace {

// The options of `picket user`.
struct UserOptions {
  client::Principal who{.role = ""};
  client::PrincipalChange change;
  client::ImportOptions import;
  std::vector<std::string> serials;
  uint32_t min_uid = 0;
  bool no_superuser = false;
  bool no_proxy = false;
  bool no_imported = false;
  bool no_mount_only = false;
  bool reusable = false;
};

// Replaces the option's values by their elements. False if one is empty.
bool SplitLists(std::vector<std::string>* lists, std::vector<std::string> (*split)(std::string_view)) {
  for (const std::string& list : std::exchange(*lists, {})) std::ranges::move(split(list), std::back_inserter(*lists));
  return std::ranges::none_of(*lists, &std::string::empty);
}

// Empty if the options fit the role and each other.
std::string UserOptionsMistake(const std::string& verb, const UserOptions& options) {
  const client::Principal& who = options.who;
  const bool groups =
      !who.groups.empty() || !options.change.add_groups.empty() || !options.change.remove_groups.empty();
  if (who.role != "user" && groups) return "--groups goes with the role user";
  if (who.role != "user" && (!who.proxy_from.empty() || options.no_proxy || who.imported || options.no_imported)) {
    return "--from, --no-proxy, --imported and --no-imported go with the role user";
  }
  if (who.role != "host" && (!who.names.empty() || options.change.keep_tokens)) {
    return "--names and --keep-tokens go with --role host";
  }
  if (who.role != "host" && (who.mount_only || options.no_mount_only)) {
    return "--mount-only and --no-mount-only go with --role host";
  }
  const bool may_do_more = verb == "add" && !(who.mount_only && who.acts_for.empty() && who.names.empty());
  if (options.reusable && (who.role != "host" || may_do_more)) {
    return "--reusable is for a host that only mounts volumes: --role host --mount-only, without --acts-for and "
           "--names";
  }
  if (who.mount_only && options.no_mount_only) return "give --mount-only or --no-mount-only, not both";
  if (who.role == "monitor" && (who.superuser || !who.acts_for.empty())) {
    return "--superuser and --acts-for go with a user or a host";
  }
  if (who.superuser && options.no_superuser) return "give --superuser or --no-superuser, not both";
  if (who.imported && options.no_imported) return "give --imported or --no-imported, not both";
  if (options.no_proxy && !(who.acts_for.empty() && who.proxy_from.empty())) {
    return "--no-proxy does not go with --acts-for and --from";
  }
  for (const std::string& group : options.change.add_groups) {
    if (std::ranges::count(options.change.remove_groups, group) > 0) return group + ": add or remove it, not both";
  }
  if (verb == "modify") {
    const bool lists = groups || !who.acts_for.empty() || !who.proxy_from.empty() || !who.names.empty();
    const bool flags = who.superuser || options.no_superuser || options.no_proxy || who.imported ||
                       options.no_imported || who.mount_only || options.no_mount_only;
    return lists || flags ? "" : "modify: give what to change, such as --add-groups A,B";
  }
  if (verb != "add") return "";
  if (who.role == "host" && who.acts_for.empty() && !who.mount_only) {
    return "--role host: name the users for whom it may act, as --acts-for A,B or --acts-for '*'; "
           "a node that only mounts volumes needs --mount-only instead";
  }
  if (who.role == "user" && who.acts_for.empty() != who.proxy_from.empty()) {
    return "a proxy user needs both --acts-for and --from NETWORKS (or '*'); a gateway needs --role host";
  }
  return TrimSpace(who.name) == who.name ? "" : "add: the name begins or ends with white space; remove that";
}

// Decimal as `user ls` prints it, or 16 hex digits as OpenSSL and browsers do. 0 if it is neither.
uint64_t ParseSerial(std::string_view typed) {
  std::string text(TrimSpace(typed));
  if (text.starts_with("serial=")) text.erase(0, text.find('=') + 1);
  if (text.starts_with("0x")) return ParseHexId(text.substr(2)).value_or(0);
  if (std::erase(text, ':') > 0 || text.size() == 16) return ParseHexId(text).value_or(0);
  return ParseNumber<uint64_t>(text).value_or(0);
}

void PrintUsers(Context& context, const std::vector<client::Principal>& principals) {
  Json users = Json::array();
  Table table({{"NAME"}, {"ROLE"}, {"STATE"}, {"GROUPS"}, {"ACTS FOR"}, {"CERTIFICATE"}, {"EXPIRES"}});
  const auto joined = [&context](const std::vector<std::string>& list) {
    return list.empty() ? "-" : context.out.Name(fmt::format("{}", fmt::join(list, ",")));
  };
  for (const client::Principal& one : principals) {
    users.push_back(PrincipalAsJson(one));
    const char* const state = one.revoked ? "revoked" : one.certificates.empty() ? "no certificate" : "active";
    std::vector<std::string> row = {
        context.out.Name(one.name),
        one.role + (one.superuser ? ", superuser" : "") + (one.imported ? ", imported" : "") +
            (one.mount_only ? ", mount only" : ""),
        state,
        joined(one.groups),
        joined(one.acts_for) + (one.proxy_from.empty() ? "" : " from " + joined(one.proxy_from)),
        "-",
        "-"};
    if (one.certificates.empty()) table.Add(row);
    for (const client::CertificateInfo& certificate : one.certificates) {
      row[5] = certificate.serial == 0 ? "(older ones)" : std::to_string(certificate.serial);
      row[6] = ExpiryText(certificate.expires_ns) + (certificate.renewed ? " (renewed)" : "");
      table.Add(row);
      row.assign(row.size(), "");
    }
  }
  if (context.options.json) return context.out.PrintJson({{"users", std::move(users)}});
  context.out.Write(table.Render());
}

void ListUsers(Context& context, const std::string& role, const std::string& name) {
  auto all = client::ListPrincipals(context.ClientOptions());
  if (!all) return context.Fail("", all.error());
  std::erase_if(*all, [&](const client::Principal& one) {
    const bool server = one.role == "chunkserver" || one.role == "master";
    return (role.empty() ? server : one.role != role) || (!name.empty() && one.name != name);
  });
  if (all->empty() && !name.empty()) return context.Fail(name, kExitNotFound, "no such user; see: picket user ls");
  PrintUsers(context, *all);
}

void WarnOfAbsentGroups(Context& context, const std::string& user, const std::vector<std::string>& groups) {
  const auto all = client::ListPrincipals(context.ClientOptions());
  if (!all) return;
  for (const client::Principal& one : *all) {
    if (one.role != "user" || one.name != user) continue;
    for (const std::string& group : groups) {
      if (std::ranges::count(one.groups, group) == 0) context.Warn(user, "is not in the group " + group);
    }
  }
}

void ModifyUser(Context& context, const UserOptions& options) {
  const client::Principal& who = options.who;
  client::PrincipalChange change = options.change;
  if (who.superuser || options.no_superuser) change.superuser = who.superuser;
  if (who.imported || options.no_imported) change.imported = who.imported;
  if (who.mount_only || options.no_mount_only) change.mount_only = who.mount_only;
  if (!who.groups.empty()) change.groups = who.groups;
  if (!who.acts_for.empty() || options.no_proxy) change.acts_for = who.acts_for;
  if (!who.proxy_from.empty() || options.no_proxy) change.proxy_from = who.proxy_from;
  if (!who.names.empty()) change.names = who.names;
  if (!change.remove_groups.empty()) WarnOfAbsentGroups(context, who.name, change.remove_groups);
  const auto modified = client::ModifyPrincipal(context.ClientOptions(), who.role, who.name, change);
  if (!modified) return context.Fail("", modified.error());
  if (modified->imported && (change.groups || !change.add_groups.empty() || !change.remove_groups.empty())) {
    context.Warn(who.name, "the next import replaces these groups; --no-imported prevents that");
  }
  if (change.names) {
    context.Warn(who.name,
                 "its certificate gets the names when it is renewed, or when it logs in with a new invitation");
  }
  PrintUsers(context, {*modified});
}

void InviteSelf(Context& context) {
  const auto me = client::WhoAmI(context.ClientOptions());
  if (!me) return context.Fail("", me.error());
  const std::string& name = me->principal.name;
  PrintInvitation(context, "user", name, client::Invite(context.ClientOptions(), "user", name), "picket login");
}

void InviteMany(Context& context, const std::string& verb, const UserOptions& options) {
  const std::string& name = options.who.name;
  if (verb == "add") {
    const auto added = client::AddPrincipal(context.ClientOptions(), options.who, options.change.force);
    if (!added) return context.Fail("", added.error());
  }
  PrintInvitation(context, "host", name, client::InviteMany(context.ClientOptions(), name), "picket login --out DIR",
                  "on any number of machines");
}

void RevokePrincipal(Context& context, const std::string& role, const std::string& name, uint64_t serial = 0,
                     bool force = false, bool keep_tokens = false) {
  const auto done = client::Revoke(context.ClientOptions(), role, name, serial, force, keep_tokens);
  if (!done) return context.Fail("", done.error());
  if (context.options.json) {
    return context.out.PrintJson(
        {{"name", name}, {"role", role}, {"serial", serial != 0 ? Json(std::to_string(serial)) : Json()}});
  }
  context.out.Print("Revoked {}{} {}\n", serial != 0 ? fmt::format("certificate {} of ", serial) : "", role,
                    context.out.Name(name));
}

}  // namespace

int RunUser(Context& context, const std::vector<std::string>& args) {
  UserOptions options;
  client::Principal& who = options.who;
  client::PrincipalChange& change = options.change;
  std::vector<std::string> words;
  Arguments arguments(context);
  UserLimitCommand limit;
  limit.AddTo(arguments);
  arguments
      .Text("--role", who.role, "NAME", "user (the default), host (a gateway) or monitor; ls also accepts chunkserver")
      .Texts("--groups", who.groups, "A,B", "The user's groups, the primary one first")
      .Texts("--add-groups", change.add_groups, "A,B", "Add the user to these groups")
      .Texts("--remove-groups", change.remove_groups, "A,B", "Remove the user from these groups")
      .Flag("--superuser", who.superuser, "The user is a superuser; a host may act for superusers")
      .Flag("--no-superuser", options.no_superuser, "Undo --superuser")
      .Texts("--acts-for", who.acts_for, "A,B", "Whom a host or proxy user may act for: users, * or (proxy) @groups")
      .Texts("--from", who.proxy_from, "NETWORKS", "From where a proxy user may act, such as 10.1.0.0/24, or *")
      .Flag("--no-proxy", options.no_proxy, "The user may no longer act for others")
      .Texts("--names", who.names, "HOSTS", "With --role host: the host names and IP addresses in its certificate")
      .Flag("--mount-only", who.mount_only, "With --role host: it may mount for its users, but not be a gateway")
      .Flag("--no-mount-only", options.no_mount_only, "Undo --mount-only")
      .Flag("--reusable", options.reusable, "Invite any number of machines that only mount volumes, without expiry")
      .Flag("--imported", who.imported, "Let picket user import update and revoke the user")
      .Flag("--no-imported", options.no_imported, "Make picket user import leave the user alone")
      .Texts("--serial", options.serials, "N", "Revoke only this certificate")
      .Flag("--keep-tokens", change.keep_tokens, "With --role host: the users it loses keep their tokens and S3 keys")
      .Number("--min-uid", options.min_uid, 0, UINT32_MAX, "Ignore accounts with a lower user ID")
      .Flag("--prune", options.import.prune, "Revoke imported users who are no longer listed")
      .Flag("--dry-run", options.import.dry_run, "Only print what would change")
      .Flag("--force", change.force, "Proceed even if no superuser is left, or most imported users are pruned")
      .Words(words, 3)
      .Kinds([](size_t, const std::vector<std::string>&) { return WordKind::kText; });
  if (auto code = arguments.Parse(args)) return *code;
  const std::string& verb = words[0];
  if (verb == "import") {
    if (words.size() != 3) return context.UsageError("import: give two files, as <(getent passwd) <(getent group)");
    options.import.force = change.force;
    return RunUserImport(context, words[1], words[2], options.min_uid, options.import);
  }
  if (words.size() > 2) return context.UsageError(fmt::format("{}: give one name; \"{}\" is a second", verb, words[2]));
  if (words.size() > 1) who.name = words[1];
  if (verb == "limit") return limit.Run(context, words.size() > 1 ? std::optional(who.name) : std::nullopt);
  if (who.role.empty() && verb != "ls") who.role = "user";
  const bool listed_role = verb == "ls" && (who.role.empty() || who.role == "chunkserver");
  if (who.role != "user" && who.role != "host" && who.role != "monitor" && !listed_role) {
    return context.UsageError("--role: give user, host or monitor; chunkservers have picket server invite and revoke");
  }
  const bool needs_name = verb != "ls" && (verb != "invite" || who.role != "user");
  if (who.name.empty() && (needs_name || words.size() > 1)) return context.UsageError(verb + ": give a name");
  if (!SplitLists(&who.groups, SplitNameList) || !SplitLists(&change.add_groups, SplitNameList) ||
      !SplitLists(&change.remove_groups, SplitNameList) || !SplitLists(&who.acts_for, SplitNameList) ||
      !SplitLists(&who.proxy_from, SplitHostList) || !SplitLists(&who.names, SplitHostList)) {
    return context.UsageError("a list has an empty element; write it as A,B");
  }
  for (std::string& name : who.names) {
    if (name.starts_with('[') && name.ends_with(']')) name = name.substr(1, name.size() - 2);  // IPv6, as in a URL
  }
  if (const std::string mistake = UserOptionsMistake(verb, options); !mistake.empty())
    return context.UsageError(mistake);
  const std::vector<std::string>& serials = options.serials;
  const uint64_t serial = serials.size() == 1 ? ParseSerial(serials.front()) : 0;
  if (!serials.empty() && serial == 0) {
    return context.UsageError("--serial: give one certificate's number, as in picket user ls");
  }

  const char* const login = who.role == "user" ? "picket login" : "picket login --out DIR";
  if (verb == "ls") {
    ListUsers(context, who.role, who.name);
  } else if (verb == "revoke") {
    RevokePrincipal(context, who.role, who.name, serial, change.force, change.keep_tokens);
  } else if (verb == "modify") {
    ModifyUser(context, options);
  } else if (options.reusable) {
    InviteMany(context, verb, options);
  } else if (verb == "add") {
    PrintInvitation(context, who.role, who.name, client::AddPrincipal(context.ClientOptions(), who, change.force),
                    login);
  } else if (who.name.empty()) {
    InviteSelf(context);
  } else {
    PrintInvitation(context, who.role, who.name, client::Invite(context.ClientOptions(), who.role, who.name), login);
  }
  return context.Finish();
}

int RunServerCredentials(Context& context, const std::string& verb, const std::string& id) {
  if ((verb == "revoke" || !id.empty()) && !ParseHexId(id)) {
    return context.UsageError(verb + ": give a server's id, 16 hex digits, as in: picket admin report");
  }
  const std::string name = id.empty() ? "" : HexId(*ParseHexId(id));
  if (verb == "revoke") {
    RevokePrincipal(context, "chunkserver", name);
  } else {
    PrintInvitation(context, "chunkserver", name, client::AddPrincipal(context.ClientOptions(), {"chunkserver", name}),
                    fmt::format("picket-chunkserver {} --dir DIR --join -", id.empty() ? "init" : "join"));
  }
  return context.Finish();
}

}  // namespace picket::cli
