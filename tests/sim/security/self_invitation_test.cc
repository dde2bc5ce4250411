// A user enrols a further machine without an administrator.
#include <gmock/gmock.h>

#include "tests/sim/security/certificates_scene.h"

namespace picket::sim {
namespace {

using SelfInvitation = Certificates;

constexpr const char* kInviteAnn = "action: INVITE principal { role: USER name: 'ann' superuser: true }";

TEST_F(SelfInvitation, IsLimitedAndGrantsNothingElse) {
  Secure();
  Node& ann = NodeOf(Accept(Invite("ann")).value());
  const AdminResponse invited = Admin(kInviteAnn, &ann).value();
  EXPECT_EQ(invited.authorities_size(), 0) << "the status is for superusers";
  Node& laptop = NodeOf(Accept(ParseInvitation(invited.invitation()).value()).value());
  EXPECT_EQ(laptop.identity->name, "ann");
  for (const char* request :
       {"action: INVITE principal { role: USER name: 'admin' }", "action: INVITE principal { role: HOST name: 'ann' }",
        "action: ADD principal { role: USER name: 'ann' }", "action: MODIFY principal { role: USER name: 'ann' }",
        "action: IMPORT"}) {
    EXPECT_EQ(CodeOf(Admin(request, &laptop)), kDenied) << request;
  }
  for (int made = 1; made < 16; ++made) ASSERT_EQ(Said(Admin(kInviteAnn, &ann)), "");
  EXPECT_EQ(CodeOf(Admin(kInviteAnn, &ann)), "QUOTA_EXCEEDED");
  EXPECT_EQ(Said(Admin(kInviteAnn)), "");
}

TEST_F(SelfInvitation, IsWithdrawnWithACertificate) {
  Secure();
  Node& ann = NodeOf(Accept(Invite("ann")).value());
  const auto own = ParseInvitation(Admin(kInviteAnn, &ann).value().invitation()).value();
  const auto administrators = ParseInvitation(Admin(kInviteAnn).value().invitation()).value();
  ASSERT_EQ(Said(Admin("action: REVOKE principal { role: USER name: 'ann' } serial: " +
                       std::to_string(ann.identity->serial))),
            "");
  EXPECT_THAT(Said(Accept(own)), testing::HasSubstr("withdrawn"));
  EXPECT_EQ(Said(Accept(administrators)), "");
}

}  // namespace
}  // namespace picket::sim
