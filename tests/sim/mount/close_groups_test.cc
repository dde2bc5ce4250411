// Small files that several threads create in one directory.
#include "client/mount/state/close_groups.h"
#include "tests/sim/mount/mount_scene.h"

namespace picket::sim {
namespace {

using MountCloseGroups = MountScene;

Task<Nanos> TimeInJoin(Env* env, mount::CloseGroups* groups, mount::NodeId directory) {
  const Mono begun = env->Now();
  co_await groups->Join(directory);
  co_return env->Now() - begun;
}

TEST_F(MountCloseGroups, ACloseWaitsOnlyWhileAnotherThreadCreatesInItsDirectory) {
  using mount::CloseGroups;
  constexpr mount::NodeId kDirectory = 5;
  CloseGroups groups(me());
  const auto waited = [&](mount::NodeId directory) {
    return Do(TimeInJoin(&me(), &groups, directory)) > CloseGroups::kMaxWait / 2;
  };
  const auto create = [&](uint32_t first, uint32_t second, uint32_t looking) {
    groups.Created(kDirectory, first);
    groups.Created(kDirectory, second);
    groups.LookupBegan(kDirectory, looking);
  };
  create(1, 1, 2);
  EXPECT_FALSE(waited(kDirectory)) << "one thread creates, and another only looks";
  create(1, 2, 2);
  EXPECT_FALSE(waited(kDirectory)) << "no further creation has begun";
  create(1, 2, 3);
  EXPECT_FALSE(waited(kDirectory + 1));
  EXPECT_TRUE(waited(kDirectory)) << "the third thread never creates its file";
}

TEST_F(MountCloseGroups, HiddenThreadsAreToldApartByACloseDuringACreation) {
  mount::CloseGroups groups(me());
  const auto look_up = [&] { groups.LookupBegan(5, mount::kHiddenProcess); };
  const auto create = [&] { groups.Created(5, mount::kHiddenProcess); };
  const auto waited = [&] { return Do(TimeInJoin(&me(), &groups, 5)) > mount::CloseGroups::kMaxWait / 2; };
  const auto one_thread_waited = [&] {
    look_up();
    create();
    look_up();
    return waited();
  };
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(one_thread_waited());
  create();  // its lookup came before that close
  look_up();
  EXPECT_TRUE(waited());
  world_.RunFor(1s);
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(one_thread_waited());
}

TEST_F(MountCloseGroups, AWaitingCloseLeavesWithTheNextOne) {
  mount::CloseGroups groups(me());
  groups.Created(5, 1);
  groups.Created(5, 2);
  groups.LookupBegan(5, 3);
  const auto waiting = Spawn(TimeInJoin(&me(), &groups, 5));
  world_.RunFor(1ms);
  EXPECT_FALSE(waiting->value.has_value());
  groups.Created(5, 3);
  Do(TimeInJoin(&me(), &groups, 5));
  EXPECT_LT(Await(waiting), mount::CloseGroups::kMaxWait);
}

}  // namespace
}  // namespace picket::sim
