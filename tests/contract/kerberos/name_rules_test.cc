// auth_to_local and the gateway's own principal. The test fault_java_kerberos checks name_rules.json against Hadoop.
#include "client/gateway/auth/kerberos/name_rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <nlohmann/json.hpp>

#include "client/gateway/auth/kerberos/own_principal.h"

namespace picket::gateway {
namespace {

std::string MappingOf(const std::string& text, const std::string& principal) {
  const auto rules = NameRules::Parse(text, "PICKET.TEST");
  const Result<std::string> user = rules ? rules->UserOf(principal) : Fail(rules.error());
  return user ? *user : "refused: " + user.error().message;
}

TEST(NameRules, AgreeWithHadoop) {
  const auto table = nlohmann::json::parse(std::ifstream(PICKET_SOURCE_DIR "/tests/contract/kerberos/name_rules.json"));
  ASSERT_FALSE(table.at("users").empty());
  for (const auto& [rules, users] : table.at("users").items()) {
    std::vector<std::string> mapped;
    for (const auto& principal : table.at("principals")) {
      const std::string user = MappingOf(rules, principal.get<std::string>());
      mapped.push_back(user.starts_with("refused: ") ? "" : user);
    }
    EXPECT_EQ(mapped, users.get<std::vector<std::string>>()) << rules;
  }
}

TEST(NameRules, RefusalsGiveTheirCause) {
  const std::vector<std::array<std::string, 3>> cases = {
      {"DEFAULT RULE:[1:$2]", "a@B", "rule 2 (RULE:[1:$2]) is invalid: '$' needs a number from 0 to 1"},
      {"RULE:[1:$1]([a-z&&[^r]].*)", "root@B", "&& is not supported"},
      {"RULE:[1:$1](*)", "a@B", "not a regular expression"},
      {"RULE:[1:$1]s/a/b", "a@B", "'/' is missing"},
      {"RULE:[1:$1@$0] DEFAULT", "a@PICKET.TEST", "rule 1 gives 'a@PICKET.TEST'"},
      {"RULE:[1:$1]s/./$0$0/g", std::string(600, 'a') + "@B", "not a user name"},
      {"RULE:[1:$1]s/(a*)*(a*)*b//", std::string(200, 'a') + "@B", "too many steps"},
      {"DEFAULT", "a@OTHER", "no rule applies"},
      {"DEFAULT", R"(root\/x@PICKET.TEST)", "neither name@REALM"},
      {"DEFAULT", "root/\n@PICKET.TEST", "neither name@REALM"},
  };
  for (const auto& [rules, principal, cause] : cases)
    EXPECT_THAT(MappingOf(rules, principal), testing::HasSubstr(cause));
  EXPECT_EQ(NameRules().UserOf("yarn").value(), "yarn");
}

TEST(OwnPrincipal, NeedsARealmOnlyIfTheKeytabHasSeveral) {
  const std::set<std::string> keytab{"nn/node1@A", "nn/node10@A", "nn/node2@A", "nn/node2@B"};
  EXPECT_EQ(FindOwnPrincipal("nn/_HOST", "Node1", keytab).value().ToString(), "nn/node1@A");
  EXPECT_EQ(FindOwnPrincipal("nn/node2@B", "node1", keytab).value().ToString(), "nn/node2@B");
  for (const char* setting : {"nn/node2", "nn/node1@B", "nn@A", ""}) {
    EXPECT_FALSE(FindOwnPrincipal(setting, "node1", keytab).has_value()) << setting;
  }
}

}  // namespace
}  // namespace picket::gateway
