#include "client/cli/security/security.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/security/identity_text.h"
#include "client/cli/shell/wait_notice.h"

namespace picket::cli {
namespace {

constexpr size_t kShownIdDigits = 16;

Json SecurityAsJson(const client::SecurityStatus& status) {
  Json authorities = Json::array();
  for (const auto& ca : status.authorities) {
    authorities.push_back(
        {{"id", ca.id}, {"expires", UtcTime(ca.expires_ns)}, {"signing", ca.signing}, {"holders", ca.holders}});
  }
  Json plaintext = Json::array();
  for (const auto& use : status.plaintext) {
    plaintext.push_back({{"user", use.user}, {"host", use.host}, {"seconds_ago", use.seconds_ago}});
  }
  return {{"mode", status.mode},
          {"protection", status.mode == "off" ? Json() : Json(status.protection)},
          {"authorities", std::move(authorities)},
          {"waiting_for", status.waiting_for},
          {"plaintext", std::move(plaintext)}};
}

void PrintSecurity(Output& out, const client::SecurityStatus& status) {
  if (status.mode == "off") return out.Write("Security is off: nobody is authenticated, and nothing is encrypted\n");
  out.Print("Security is {}; data protection: {}\n", status.mode, status.protection);
  if (status.mode != "required") out.Write("Nothing is protected before: picket admin security require\n");
  Table authorities({{"CA"}, {"STATE"}, {"EXPIRES"}, {"NOT YET RENEWED"}});
  for (const auto& ca : status.authorities) {
    authorities.Add({ca.id.substr(0, kShownIdDigits), ca.signing ? "signs" : "trusted", ExpiryText(ca.expires_ns),
                     ca.holders.empty() ? "-" : out.Name(fmt::format("{}", fmt::join(ca.holders, ", ")))});
  }
  out.Write(authorities.Render());
  if (!status.waiting_for.empty()) out.Print("Waiting for: {}\n", fmt::join(status.waiting_for, ", "));
  if (status.plaintext.empty()) return;
  out.Write("Without TLS in the last day:\n");
  Table uses({{"USER"}, {"HOST"}, {"AGO", Table::Align::kRight}});
  for (const auto& use : status.plaintext) {
    uses.Add({out.Name(use.user), out.Name(use.host), DurationText(static_cast<int64_t>(use.seconds_ago))});
  }
  out.Write(uses.Render());
}

void Enable(Context& context, client::Options options, const SecurityArguments& arguments) {
  options.user = options.group = arguments.superuser;
  const auto identity = [&] {
    const WaitNotice notice(context, "every chunkserver to get a certificate");
    return client::EnableSecurity(options, arguments.secret_file, arguments.out);
  }();
  if (!identity) return context.Fail("", identity.error());
  if (context.options.json) return PrintIdentity(context, *identity);
  context.out.Print(
      "Security is {}. The credentials of the superuser {} are in {}\n"
      "Next, add users (picket user add). Nothing is protected before: picket admin security require\n",
      identity->mode, context.out.Name(identity->principal.name), context.out.Name(identity->credentials));
}

}  // namespace

int RunSecurity(Context& context, const SecurityArguments& arguments) {
  const std::vector<std::string>& words = arguments.words;
  const std::string verb = words.empty() ? "status" : words[0];
  const std::string level = words.size() > 1 ? words[1] : "";
  if (verb == "protection" && level != "encrypt" && level != "authenticate") {
    return context.UsageError("security protection: give encrypt or authenticate");
  }
  if (verb == "confirm-key" && words.size() < 2) {
    return context.UsageError("security confirm-key: give your copy of authority.pem");
  }
  if (verb != "protection" && verb != "confirm-key" && words.size() > 1) {
    return context.UsageError(fmt::format("security {}: takes no argument \"{}\"", verb, level));
  }
  if (verb == "enable" && arguments.secret_file.empty()) {
    return context.UsageError("security enable: give the master's cluster.secret with --secret FILE");
  }
  client::Options options = context.ClientOptions();
  options.operation_timeout_ms = arguments.timeout_ms;
  if (verb == "enable") {
    Enable(context, options, arguments);
    return context.Finish();
  }
  bool already_rotating = false;
  const auto status = [&]() -> client::Result<client::SecurityStatus> {
    if (verb == "status") return client::GetSecurityStatus(options);
    if (verb == "confirm-key") return client::ConfirmSavedKey(options, words[1]);
    if (verb == "rotate-ca" && !context.options.json) {
      PICKET_ASSIGN(before, client::GetSecurityStatus(options));
      already_rotating = before.authorities.size() > 1;
    }
    const WaitNotice notice(context, "every server to have the change");
    if (verb == "require") return client::RequireSecurity(options, arguments.force);
    if (verb == "protection") return client::SetProtection(options, level);
    if (verb == "rotate-ca" && arguments.leaked) return client::ReplaceLeakedCa(options);
    return verb == "rotate-ca" ? client::RotateCa(options) : client::RetireCa(options, arguments.force);
  }();
  if (!status) return context.FinishWith("", status.error());
  if (context.options.json) {
    context.out.PrintJson(SecurityAsJson(*status));
  } else if (verb == "confirm-key") {
    context.out.Print("{} can restore this cluster\n", context.out.Name(words[1]));
  } else {
    PrintSecurity(context.out, *status);
    if (already_rotating)
      context.out.Write("No CA was added: a rotation is in progress until 'picket admin security retire-ca'\n");
    if (verb == "rotate-ca") {
      context.out.Write(arguments.leaked ? "Save the active master's security/authority.pem again, and run: picket "
                                           "admin security confirm-key COPY\n"
                                         : "The old key still restores the cluster. If it has leaked, run retire-ca "
                                           "and then rotate-ca --leaked\n");
    }
  }
  return context.Finish();
}

}  // namespace picket::cli
