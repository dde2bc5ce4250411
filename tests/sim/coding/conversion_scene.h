// A scene in which a conversion can be held at a chosen step.
#pragma once

#include <algorithm>
#include <string>

#include "proto/fragments.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/trees.pb.h"
#include "tests/sim/coding/coding_scene.h"

namespace picket::sim {

class ConversionScene : public CodingScene {
 protected:
  static constexpr uint64_t kSize = (2 * kMiB) + 1234;
  enum class Stage : uint8_t { kBuild, kVerify };

  explicit ConversionScene(const Cluster::Shape& shape = Servers(5)) : CodingScene(shape) {}

  // Sets rs-2-1, and returns when the conversion has reached that step, which it then repeats until
  // NothingIsLostAnyMore.
  void ConvertUntil(Stage stage) {
    held_ = false;
    AlterAnswers<proto::CloneReplicaResponse>(proto::BUILD_FRAGMENT, [this, stage](auto& response, Message& message) {
      if (response.has_replica() != (stage == Stage::kBuild)) return;
      held_ = true;
      message.PutOff();
    });
    SetPolicy(kRs21);
    ASSERT_TRUE(world_.RunUntil([this] { return held_; }, 5min));
  }
  // Lets the held conversion go on, and no further one begin.
  void FinishHeldConversion() {
    NothingIsLostAnyMore();
    world_.RunFor(1s);
  }
  // Of chunks and fragments, on all disks.
  size_t Replicas() const {
    size_t count = 0;
    for (size_t i = 0; i < cluster_.servers().size(); ++i) {
      count += static_cast<size_t>(std::ranges::count_if(cluster_.ReplicasOf(i), [](const auto& replica) {
        return replica.second.slot.state == cs::ReplicaState::kSealed;
      }));
    }
    return count;
  }
  bool AwaitReplicas(size_t count, Nanos limit = 5min) {
    return Eventually([&] { return Replicas() == count; }, limit);
  }
  void AppendBytes(uint64_t at, size_t size, const std::string& path = kFile) {
    Append({}, path);
    Write(at, size);
    ASSERT_TRUE(Close());
  }
  bool Reflinks(const std::string& source, const std::string& target) {
    const auto made = Do(fs_->Reflink({source, target, {}}));
    EXPECT_TRUE(made) << made.error().ToString();
    return made && made->has_value();
  }
  void Delete(const std::string& path) { ASSERT_TRUE(Do(fs_->Remove(path, true, /*skip_trash=*/true))); }
  void ChangeSnapshot(proto::SnapshotRequest::Action action) {
    proto::SnapshotRequest request;
    request.set_action(action);
    request.set_path(kDirectory);
    request.set_name("s");
    ASSERT_TRUE(Do(fs_->Snapshot(request)));
  }

 private:
  bool held_ = false;
};

}  // namespace picket::sim
