// Which credential of a WebHDFS request counts (I293).
#include "client/gateway/webhdfs/web_credential.h"

#include <gtest/gtest.h>

namespace picket::gateway {
namespace {

std::string MethodOf(const std::string& query, Role role = Role::kUnverified, const std::string& authorization = "") {
  const HttpRequest request{.headers = {{"authorization", authorization}}};
  const auto credential = WebCredential::Of(request, Url::Parse("/webhdfs/v1/f?" + query).value(), {.role = role});
  return credential ? proto::Caller::Authentication_Name(credential->method) : "refused";
}

std::string AnnsDelegation() {
  proto::DelegationToken token;
  token.set_owner("ann");
  return "delegation=" + EncodeTokenUrl({EncodeTokenIdentifier(token), "password"});
}

TEST(WebCredential, TheFirstOneCountsAndOnlyOverTls) {
  const std::string ticket = "op=OPEN&datanode=true&ticket=x&";
  EXPECT_EQ(MethodOf(ticket + AnnsDelegation(), Role::kUser), "TOKEN");
  EXPECT_EQ(MethodOf(ticket + "delegation=x", Role::kUser), "refused");
  EXPECT_EQ(MethodOf(ticket, Role::kUser), "TICKET");
  EXPECT_EQ(MethodOf("", Role::kUser, "Negotiate YQ=="), "CERTIFICATE");
  EXPECT_EQ(MethodOf("", Role::kUnverified, "NEGOTIATE  YQ=="), "KERBEROS");
  EXPECT_EQ(MethodOf("", Role::kUnverified, "Negotiate !"), "refused");
  EXPECT_EQ(MethodOf("user.name=ann", Role::kUnverified, "Basic YQ=="), "SIMPLE");
  EXPECT_EQ(MethodOf(AnnsDelegation(), Role::kPlaintext), "refused");
  EXPECT_EQ(MethodOf(ticket, Role::kPlaintext), "refused");
}

TEST(WebCredential, ATokenActsOnlyForItsOwner) {
  EXPECT_EQ(MethodOf(AnnsDelegation() + "&doas=ann"), "TOKEN");
  EXPECT_EQ(MethodOf(AnnsDelegation() + "&doas=bob"), "refused");
}

TEST(WebCredential, ATicketOnlyTransfersContent) {
  EXPECT_EQ(MethodOf("ticket=x&op=append&datanode=true"), "TICKET");
  EXPECT_EQ(MethodOf("ticket=x&op=OPEN"), "refused");
  EXPECT_EQ(MethodOf("ticket=x&op=OPEN&datanode=true&datanode=false"), "refused");
  EXPECT_EQ(MethodOf("ticket=x&op=OPEN&datanode=true&op=DELETE"), "refused");
}

}  // namespace
}  // namespace picket::gateway
