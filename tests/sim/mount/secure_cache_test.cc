// A mount's known answers on a secure group of masters: changes of users, and fail-overs (I481).
#include <fmt/format.h>

#include "tests/sim/security/secure_scene.h"
#include "tests/sim/workloads/mounted_host.h"

namespace picket::sim {
namespace {

// Ann's mount of a directory that she may use only as a member of `staff`.
class SecureMountCache : public SecureScene {
 protected:
  SecureMountCache() : SecureScene(proto::SecurityState::REQUIRED, 3) {
    EXPECT_EQ(Said(Do(admin_, admin_.fs->Mkdir("/m", false, 0750))), "");
    EXPECT_EQ(Said(Do(admin_, admin_.fs->SetOwner("/m", "admin", "staff"))), "");
    for (const char* path : {"/m/f", "/m/g"}) Put(admin_, path, 0644);
    node_.identity = std::make_shared<PeerIdentity>(PeerIdentity{.role = Role::kUser, .name = "ann"});
    node_.Start([this](Env& env) {
      const FileSystem fs(env, {.master = cluster_.master_endpoint(), .user = "ann", .group = "anns"});
      const mount::Options options{.root = "/m"};
      return std::make_unique<Running<MountedHost>>(env, fs, options);
    });
    EXPECT_EQ(Said(RunTask(world_, node_, mount().Start(), 1min).value()), "");
    for (const char* name : {"f", "g", "f", "g"}) EXPECT_EQ(ModeASecondLater(name), "644");
  }

  mount::Mount& mount() { return node_.As<MountedHost>()->mount(); }
  std::string ModeASecondLater(const std::string& name) {
    world_.RunFor(1s);
    const auto entry = RunTask(world_, node_, mount().Lookup({}, mount::kRootNode, name), 1min).value();
    return entry ? fmt::format("{:o}", entry->attributes.mode) : std::string(CodeOf(entry));
  }

  Node& node_ = world_.AddNode("workstation");
};

TEST_F(SecureMountCache, AUserWhoLeavesAGroupLosesItsAnswers) {
  const auto request = FromText<proto::SecurityAdminRequest>(
      "action: MODIFY principal { role: USER name: 'ann' } change { remove_groups: 'staff' }");
  ASSERT_EQ(Said(Ask<proto::SecurityAdminResponse>(admin_, proto::SECURITY_ADMIN, request)), "");
  EXPECT_EQ(ModeASecondLater("f"), kDenied);
}

TEST_F(SecureMountCache, AUsersOwnMountGetsNoContentForTheRightX) {
  Put(admin_, "/m/program", 0711);
  MountedHost& host = *node_.As<MountedHost>();
  const auto file = RunTask(world_, node_, host.Open({}, "program", {.read = true, .execute = true}), 1min).value();
  ASSERT_EQ(Said(file), "");
  const auto bytes = RunTask(world_, node_, host.Read(*file, 0, 1), 1min).value();
  EXPECT_EQ(CodeOf(bytes), kDenied);
}

TEST_F(SecureMountCache, AFailOverHidesNoChange) {
  ASSERT_EQ(Said(Do(admin_, admin_.fs->SetMode("/m/f", 0640))), "");
  cluster_.Stop(cluster_.master(), Node::Death::kProcess);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(ModeASecondLater("g"), "644");
  EXPECT_EQ(ModeASecondLater("f"), "640");

  // The new master's notices serve as well.
  ASSERT_EQ(Said(Do(admin_, admin_.fs->SetMode("/m/f", 0600))), "");
  EXPECT_EQ(ModeASecondLater("f"), "600");
}

}  // namespace
}  // namespace picket::sim
