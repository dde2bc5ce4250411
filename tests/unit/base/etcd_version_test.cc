#include "common/base/etcd_version.h"

#include <gtest/gtest.h>

namespace picket {
namespace {

std::string VerdictOnEtcd(std::string_view version) {
  const auto old = ShortcomingOfEtcd(version);
  if (!old) return "fine";
  return old->prevents_joins ? "no joins" : "old";
}

TEST(EtcdVersion, IsComparedByItsNumbers) {
  for (const char* version : {"2.3.8", "3.2.26", "3.3.25", "3.3.25+dfsg\nGit SHA: 1"}) {
    EXPECT_EQ(VerdictOnEtcd(version), "no joins") << version;
  }
  for (const char* version : {"3.4.0", "3.4.3", "3.4.19", "3.5.0-alpha.0", "3.5.6"}) {
    EXPECT_EQ(VerdictOnEtcd(version), "old") << version;
  }
  for (const char* version : {"3.4.20", "3.4.100", "3.5.7", "3.6.0", "3.10.0", "4.0.0", "", "3.3", "unknown"}) {
    EXPECT_EQ(VerdictOnEtcd(version), "fine") << version;
  }
  EXPECT_TRUE(ShortcomingOfEtcd("3.3.25\nGit SHA: 1").value_or(EtcdShortcoming()).text.starts_with("version 3.3.25, "));
}

TEST(EtcdVersion, ANewMemberHasTheGroupsMinorVersionOrTheNext) {
  for (const char* version : {"3.5.0", "3.5.21\nGit SHA: 1", "3.6.4", "unknown"}) {
    EXPECT_EQ(WhyEtcdCannotJoin(version, "3.5.16"), "") << version;
  }
  EXPECT_EQ(WhyEtcdCannotJoin("3.4.23", ""), "");
  EXPECT_EQ(WhyEtcdCannotJoin("3.4.23\nGit SHA: 1", "3.5.16"),
            "version 3.4.23, which is older than the group's etcd 3.5.16; install etcd 3.5 here");
  for (const char* version : {"3.7.0", "3.10.0", "4.5.0"}) {
    EXPECT_TRUE(WhyEtcdCannotJoin(version, "3.5.16").contains("ahead of")) << version;
  }
}

}  // namespace
}  // namespace picket
