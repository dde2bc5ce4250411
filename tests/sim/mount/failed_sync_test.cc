// A change whose sync fails may be on the master's disk after its restart. The mount must learn of it.
#include "tests/sim/mount/mount_scene.h"

namespace picket::sim {
namespace {

class MountFailedSync : public MountScene {
 protected:
  template <class T>
  T AcrossRestart(Task<Result<T>> call) {
    world_.RunFor(10s);
    master().disk().faults.fail_syncs = true;
    const auto pending = Begin(a_, std::move(call));
    world_.RunFor(3s);
    master().disk().faults.fail_syncs = false;
    cluster_.Stop(master());
    cluster_.Boot(&master());
    auto result = Await(pending);
    EXPECT_EQ(Outcome(result), "ok");
    return std::move(result).value();
  }
};

TEST_F(MountFailedSync, LeavesNoLockBehind) {
  const File file = Open(a_, "f", kBoth);
  const File other = Open(b_, "f", kBoth);
  AcrossRestart(a_->Lock(file, LockType::kExclusive));
  EXPECT_NE(Try(b_, b_->Lock(other, LockType::kExclusive)), "ok");
  Must(a_, a_->Close(file));
  EXPECT_EQ(Try(b_, b_->Lock(other, LockType::kExclusive)), "ok");
}

TEST_F(MountFailedSync, LeavesNoSessionBehind) {
  Must(a_, a_->Close(AcrossRestart(a_->Open({.pid = kPid}, "f", kBoth, 0644))));
  Put(b_, "f", "old");
  const File file = Open(a_, "f", kBoth);
  AcrossRestart(a_->Write(file, 0, "one"));
  Must(a_, a_->Close(file));
  EXPECT_EQ(Stored("f"), "one");
  Put(b_, "f", "two");
  EXPECT_EQ(Stored("f"), "two");
}

}  // namespace
}  // namespace picket::sim
