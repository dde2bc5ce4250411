// The settings that `picket cluster` gives to each version of etcd.
#include <gtest/gtest.h>

#include "client/cli/launch/etcd_program.h"

namespace picket::cli::dev {
namespace {

TEST(EtcdSettings, EachVersionGetsTheNameThatItKnows) {
  const std::string earlier = "A=1\nETCD_EXPERIMENTAL_PEER_SKIP_CLIENT_SAN_VERIFICATION=true\nB=2\n";
  const std::string later = "A=1\nETCD_PEER_SKIP_CLIENT_SAN_VERIFICATION=true\nB=2\n";
  for (const std::string& settings : {earlier, later}) {
    EXPECT_EQ(SettingsForEtcdVersion(settings, "3.5.16\nGit SHA: none"), earlier);
    EXPECT_EQ(SettingsForEtcdVersion(settings, "3.7.0"), later);
    EXPECT_EQ(SettingsForEtcdVersion(settings, ""), settings);
  }
}

}  // namespace
}  // namespace picket::cli::dev
