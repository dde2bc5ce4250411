// A disk whose syncs fail, and a restart that keeps the page cache: reads show what the disk never got.
#pragma once

#include "tests/unit/chunkserver/disk_rig.h"

namespace picket::cs::disk_test {

// The fault is on from the script's `operation`-th on the disk.
inline Status RunWithFault(Rig* rig, bool* fault, uint64_t operation, Task<Status> script) {
  const uint64_t from = rig->node.disk().operations() + operation;
  std::optional<Status> ended;
  rig->node.Spawn([](Task<Status> task, std::optional<Status>* end) -> Task<> {
    *end = co_await std::move(task);
  }(std::move(script), &ended));
  while (!ended) {
    *fault = rig->node.disk().operations() >= from;
    rig->world.Step();
  }
  return *ended;
}

// Syncs fail from the script's `operation`-th on the disk until it ends; then the process is killed, and a new one is
// started. True: the script was through before.
inline bool RestartAfterFailedSync(Rig* rig, uint64_t operation, Task<Status> script) {
  const Status ended = RunWithFault(rig, &rig->node.disk().faults.fail_syncs, operation, std::move(script));
  rig->Down(Node::Death::kProcess);
  rig->node.disk().faults.fail_syncs = false;
  rig->Boot();
  return ended.has_value();
}

// The process is killed; the next one loses power at that change of the disk, or else when it is up (true); a third one
// is started.
inline bool RestartAndLosePower(Rig* rig, uint64_t change) {
  rig->Down(Node::Death::kProcess);
  rig->node.Start();
  rig->node.disk().faults.lose_power_at = change;
  rig->state = std::make_unique<ServerState>(rig->node);
  rig->store = std::make_unique<ReplicaStore>(rig->node, Rig::StoreOptions());
  const bool up = rig->Run(Rig::OpenAll(rig->state.get(), rig->store.get())).has_value();
  rig->Down(Node::Death::kPower);
  rig->node.disk().faults.lose_power_at.reset();
  rig->Boot();
  return up;
}

}  // namespace picket::cs::disk_test
