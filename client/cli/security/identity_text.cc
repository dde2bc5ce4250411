#include "client/cli/security/identity_text.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/cli/output/table.h"
#include "client/cli/output/text.h"

namespace picket::cli {
namespace {

// The serial is a string, because it exceeds the integers that JavaScript and jq keep exact.
Json CertificateAsJson(const client::CertificateInfo& certificate) {
  return {{"serial", std::to_string(certificate.serial)},
          {"expires", UtcTime(certificate.expires_ns)},
          {"renewed", certificate.renewed}};
}

}  // namespace

Json PrincipalAsJson(const client::Principal& principal) {
  return {{"name", principal.name},
          {"role", principal.role},
          {"groups", principal.groups},
          {"superuser", principal.superuser},
          {"acts_for", principal.acts_for},
          {"names", principal.names},
          {"revoked", principal.revoked},
          {"certificates", JsonOfEach(principal.certificates, CertificateAsJson)},
          {"proxy_from", principal.proxy_from},
          {"imported", principal.imported},
          {"mount_only", principal.mount_only}};
}

std::string ExpiryText(int64_t expires_ns) { return UtcTime(expires_ns, "%Y-%m-%d %H:%M:%SZ"); }

void PrintIdentity(Context& context, const client::Identity& identity) {
  if (!identity.warning.empty()) context.Warn("", identity.warning);
  const client::Principal& who = identity.principal;
  const bool certified = !identity.credentials.empty();
  if (context.options.json) {
    Json facts = {{"name", who.name}, {"role", who.role}, {"authenticated", certified}};
    // Only the master knows these.
    if (!identity.mode.empty()) facts["groups"] = who.groups;
    if (!identity.mode.empty() && certified) facts["superuser"] = who.superuser;
    facts["cluster_id"] = TextOrNull(identity.cluster_id);
    facts["master"] = identity.master;
    facts["mode"] = TextOrNull(identity.mode);
    facts["credentials"] = TextOrNull(identity.credentials);
    facts["certificate"] = certified ? CertificateAsJson(identity.certificate) : Json();
    if (!identity.fingerprint.empty()) facts["fingerprint"] = identity.fingerprint;
    return context.out.PrintJson(facts);
  }
  Output& out = context.out;
  out.Print("{}\n", out.Name(who.name));
  Table facts({{""}, {""}});
  const auto fact = [&](std::string name, const std::string& value) {
    if (!value.empty()) facts.Add({std::move(name), out.Name(value)});
  };
  fact("Role", who.role + (who.superuser ? ", superuser" : "") + (who.mount_only ? ", mount only" : ""));
  fact("Groups", fmt::format("{}", fmt::join(who.groups, ",")));
  fact("Acts for", fmt::format("{}", fmt::join(who.acts_for, ",")));
  fact("Acts from", fmt::format("{}", fmt::join(who.proxy_from, ",")));
  fact("Cluster", identity.cluster_id);
  fact("Master", identity.master);
  fact("Security mode", identity.mode);
  fact("Credentials", certified ? identity.credentials : "none; the name is not authenticated");
  if (certified) {
    fact("Certificate",
         fmt::format("{}, until {}", identity.certificate.serial, ExpiryText(identity.certificate.expires_ns)));
  }
  fact("Fingerprint", identity.fingerprint);
  out.Write(facts.Render(2));
}

void PrintInvitation(Context& context, const std::string& role, const std::string& name,
                     const client::Result<std::string>& invitation, std::string_view command, std::string_view works) {
  if (!invitation) return context.Fail("", invitation.error());
  Output::MakePrivate();
  if (context.options.json) {
    return context.out.PrintJson({{"name", TextOrNull(name)}, {"role", role}, {"invitation", *invitation}});
  }
  context.out.Print("{}\n", *invitation);
  if (!context.out.is_terminal()) return;
  context.out.Flush();
  context.diagnostics.Line(
      fmt::format("This invitation is a secret. It works {}, as the input of: {}", works, command));
}

}  // namespace picket::cli
