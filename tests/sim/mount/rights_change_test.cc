// Which changes of an ACL may give rights (I750).
#include "client/mount/state/rights_change.h"

#include <gtest/gtest.h>

#include <string>

#include "client/core/acl.h"

namespace picket::mount {
namespace {

bool Widens(const std::string& from, const std::string& to) {
  const RightsChange change{.acl = ParseAclText("u::rw," + to, true).value()};
  return change.MayGiveRights({}, ParseAclText("u::r," + from, true).value());
}

TEST(RightsChange, NarrowerEntriesAndMasksGiveNothing) {
  EXPECT_FALSE(Widens("u:ann:rw,g::r,m::rw,o::r", "u:ann:r,g::r,m::rw,o::-"));
  EXPECT_FALSE(Widens("u:ann:r,g::r,m::r,o::-", "u:ann:rwx,g::r,m::r,o::-"));
  EXPECT_FALSE(Widens("g::r,o::r", "u:eve:-,g::r,m::r,o::r"));
  EXPECT_FALSE(Widens("u:ann:rw,g::r,m::rw,o::r", "g::r,o::r"));
}

TEST(RightsChange, ANewEntryAWiderMaskOrTheEndOfADenialMayGiveRights) {
  EXPECT_TRUE(Widens("g::-,o::-", "u:ann:r,g::-,m::r,o::-"));
  EXPECT_TRUE(Widens("u:ann:r,g::-,m::-,o::-", "u:ann:r,g::-,m::r,o::-"));
  EXPECT_TRUE(Widens("u:eve:-,g::r,m::r,o::-", "g::r,o::-"));
  EXPECT_TRUE(Widens("g::-,g:guests:-,m::r,o::r", "g::-,o::r"));
}

}  // namespace
}  // namespace picket::mount
