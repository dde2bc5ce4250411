// What an operator is told about a volume and its mounts.
#include <gmock/gmock.h>

#include "proto/events.pb.h"
#include "proto/explain.pb.h"
#include "tests/sim/volumes/volume_scene.h"

namespace picket::sim {
namespace {

class VolumeEvents : public VolumeScene {
 protected:
  VolumeEvents() : mount_(Hold()) {}
  proto::EventsResponse Incidents() { return Must<proto::EVENTS>(admin_, "without_grants: true"); }

  Actor mount_;
};

TEST_F(VolumeEvents, AnUnmountIsNoTakeoverAlthoughAFileIsOpenAndARequestIsLate) {
  BeginFile(mount_, "/volumes/v/data/f");
  Unmount(mount_);
  EXPECT_NE(Renew(mount_), "ok");
  EXPECT_EQ(Incidents().events_size(), 0);
}

TEST_F(VolumeEvents, AFencedMountIsNamedByItsVolumeAndUser) {
  ASSERT_EQ(Volume(ann_, "REVOKE", "v", "id: 'job'"), "ok");
  world_.RunFor(1min);
  EXPECT_NE(Renew(mount_), "ok");
  const proto::EventsResponse incidents = Incidents();
  ASSERT_EQ(incidents.events_size(), 2);
  EXPECT_EQ(incidents.events(1).kind(), proto::FencingEvent::REFUSAL);
  for (const proto::FencingEvent& event : incidents.events()) {
    EXPECT_EQ(event.path(), "/volumes/v/data");
    EXPECT_EQ(event.user(), "ann");
  }
}

TEST_F(VolumeEvents, ExplainNamesTheCommandThatMayChangeItsFiles) {
  Put(mount_, "/volumes/v/data/f", "rows");
  const std::string page = Must<proto::EXPLAIN>(ann_, "subject: '/volumes/v/data/f'").DebugString();
  EXPECT_THAT(page, testing::HasSubstr("picket volume run v -- COMMAND"));
  EXPECT_THAT(page, testing::Not(testing::HasSubstr("picket lock")));
}

}  // namespace
}  // namespace picket::sim
