// Members that have lost their directory, or that advertise another's address.
#include "tests/sim/group/group_scene.h"

namespace picket::sim {
namespace {

class MemberFaults : public GroupScene {
 protected:
  struct Twin final : Process {
    Twin(Env& env, MasterOptions options) : role(env, std::move(options)) { env.Spawn(Run(this)); }
    static Task<> Run(Twin* self) {
      const Status started = co_await self->role.Start();
      EXPECT_TRUE(started);
    }
    Master role;
  };

  MemberFaults() : GroupScene(EagerTrimming()) {}
  void Unmount(size_t i) { ASSERT_TRUE(member(i).disk().Rename("/picket/picket.toml", "/unmounted")); }
};

TEST_F(MemberFaults, OneWhoseDirectoryIsGoneHandsOverOrRefusesChanges) {
  Unmount(1);
  world_.RunFor(12s);
  EXPECT_THAT(ProblemOf(member(1)), testing::HasSubstr("unmounted or wiped"));
  Stop(2);
  world_.RunFor(10s);
  Unmount(0);
  world_.RunFor(12s);
  EXPECT_EQ(MakeDirectory("/lost"), Code::kReadOnly);
  EXPECT_TRUE(Exists("/"));
  const uint32_t before = epoch();
  Start(2);
  ASSERT_TRUE(AwaitEpochAfter(before, 20s));
  EXPECT_EQ(&master(), &member(2));
}

TEST_F(MemberFaults, OfTwoWithOneAdvertisedAddressTheUnreachableOneExits) {
  Stop(1);
  std::optional<Error> exit;
  MasterOptions options = cluster_.master_options();
  options.dir = "/picket";
  options.listen = AddressOf(member(1));
  options.advertise = AddressOf(member(0));
  options.group = group().Options(options.group);
  options.restart = [] { ADD_FAILURE() << "it must not start again"; };
  options.quit = [&exit](Error why) { exit = std::move(why); };
  member(1).Start([options](Env& env) { return std::make_unique<Twin>(env, options); });
  world_.RunFor(6s);
  EXPECT_THAT(ProblemOf(member(0)), testing::HasSubstr("another running master advertises"));
  Stop(1);
  EXPECT_THAT(exit.value_or(Error()).message, testing::HasSubstr("another master of its group answers"));
  world_.RunFor(10s);
  EXPECT_EQ(ProblemOf(member(0)), "");
  EXPECT_EQ(&master(), &member(0));
}

}  // namespace
}  // namespace picket::sim
