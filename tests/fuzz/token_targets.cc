// Delegation tokens, and the account files of `picket user import`.
#include "client/cli/security/account_files.h"
#include "common/base/base64.h"
#include "common/base/check.h"
#include "common/security/hadoop_token.h"
#include "tests/fuzz/target.h"

namespace picket::fuzz {
namespace {

void ReadHadoopToken(std::string_view input) {
  if (const auto token = ParseTokenIdentifier(input)) {
    PICKET_CHECK(token->issued_ms() >= 0 && token->max_expires_ms() >= 0 && token->number() <= INT32_MAX);
    proto::DelegationToken row;
    PICKET_CHECK(row.ParseFromString(token->SerializeAsString()) && EncodeTokenIdentifier(row) == input);
  }
  for (const std::string& text : {std::string(input), Base64Url(input)}) {
    if (const auto token = ParseTokenUrl(text)) PICKET_CHECK(text.starts_with(EncodeTokenUrl(*token)));
  }
  const HadoopToken token{std::string(input.substr(0, 1000)), std::string(input.substr(input.size() / 2, 1000))};
  PICKET_CHECK(ParseTokenUrl(EncodeTokenUrl(token)).value() == token);
}

std::vector<std::string> HadoopTokenSeeds() {
  proto::DelegationToken token;
  token.set_owner("ann");
  token.set_renewer(std::string(200, 'r'));
  token.set_issued_ms(1'800'000'000'000);
  token.set_max_expires_ms(INT64_MAX);
  token.set_number(128);
  token.set_key_id(INT32_MAX);
  const std::string identifier = EncodeTokenIdentifier(token);
  PICKET_CHECK(ParseTokenIdentifier(identifier).has_value());
  const std::string url = EncodeTokenUrl({identifier, "password", std::string(kWebHdfsTokenKind), "127.0.0.1:9870"});
  return {identifier, url, FromBase64Url(url).value()};
}

void ReadAccounts(std::string_view input) {
  const size_t bar = input.find('|');
  const auto accounts = cli::ParseAccountFiles(input.substr(0, bar), input.substr(bar + 1), 1);
  if (!accounts) return;
  for (const client::Account& account : *accounts) PICKET_CHECK(!account.name.empty() && !account.groups.at(0).empty());
}

std::vector<std::string> AccountSeeds() {
  return {
      "root:x:0:0::/:/bin/sh\nann:x:1000:50:Ann,,,:/home/ann:\r\n# note\nbob:*:7:8:::|staff:x:50:\ndev:x:51:ann,bob\n"};
}

}  // namespace

const Target kHadoopToken = {"hadoop_token", "token identifiers and URL strings", ReadHadoopToken, HadoopTokenSeeds,
                             2000};
const Target kAccountFiles = {"account_files", "passwd and group files", ReadAccounts, AccountSeeds, 1000};

}  // namespace picket::fuzz
