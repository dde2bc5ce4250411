// Kerberos principals with their rules, and the credentials of a WebHDFS request.
#include "client/gateway/auth/kerberos/name_rules.h"
#include "client/gateway/webhdfs/web_credential.h"
#include "common/base/check.h"
#include "common/base/printable.h"
#include "tests/fuzz/target.h"

namespace picket::fuzz {
namespace {

std::pair<std::string_view, std::string_view> FirstLineAndRest(std::string_view input) {
  const size_t end = std::min(input.find('\n'), input.size());
  return {input.substr(0, end), input.substr(std::min(end + 1, input.size()))};
}

void MapPrincipal(std::string_view input) {
  const auto [principal, text] = FirstLineAndRest(input);
  if (const auto parts = gateway::ParseKerberosPrincipal(principal)) PICKET_CHECK(parts->ToString() == principal);
  const auto rules = gateway::NameRules::Parse(text, "A.COM");
  const Result<std::string> user = rules ? rules->UserOf(principal) : Fail(rules.error());
  PICKET_CHECK(user ? !user->empty() && !user->contains('/') && !user->contains('@')
                    : IsPrintable(user.error().message));
}

std::vector<std::string> NameRuleSeeds() {
  return {"hive/db1@A.COM\nRULE:[2:$1/$2@$0](nn/.*)s/.*/hdfs/ DEFAULT",
          "Ann.Lee@B.COM\nRULE:[1:$1@$0](.*@B\\.COM)s/(\\w+)\\.|@.*/$1\\_/g/L"};
}

void FindWebCredential(std::string_view input) {
  const auto [target, authorization] = FirstLineAndRest(input);
  const auto url = gateway::Url::Parse(target);
  if (!url) return;
  const gateway::HttpRequest request{.headers = {{"authorization", std::string(authorization)}}};
  PICKET_CHECK(!gateway::WebCredential::Of(request, *url, {.role = Role::kPlaintext}));
  const auto found = gateway::WebCredential::Of(request, *url, {.role = Role::kUnverified});
  if (!found) return;
  PICKET_CHECK(found->method != proto::Caller::CERTIFICATE && IsPrintable(found->user));
  PICKET_CHECK(found->method != proto::Caller::TICKET || gateway::TicketModeOf(*url));
}

std::vector<std::string> WebCredentialSeeds() {
  proto::DelegationToken token;
  token.set_owner("ann");
  return {"/f?doas=ann&delegation=" + EncodeTokenUrl({EncodeTokenIdentifier(token), "password"}),
          "/f?op=OPEN&datanode=true&ticket=abc", "/f?op=LISTSTATUS\nNegotiate YIIC5gYGKwYBBQUCoA=="};
}

}  // namespace

const Target kNameRules{"name_rules", "a Kerberos principal and auth_to_local", MapPrincipal, NameRuleSeeds, 2000};
const Target kWebCredential{"web_auth", "the credential of a WebHDFS request", FindWebCredential, WebCredentialSeeds,
                            2000};

}  // namespace picket::fuzz
