// What the tests of repair, placement and operations on coded chunks share.
#pragma once

#include <gmock/gmock.h>

#include <algorithm>
#include <map>
#include <string>

#include "proto/operations.pb.h"
#include "proto/quarantine.pb.h"
#include "proto/repair.pb.h"
#include "tests/sim/coding/coding_scene.h"

namespace picket::sim {

class FragmentScene : public CodingScene {
 protected:
  // One chunk for RS(3,2), whose last piece is short.
  static constexpr uint64_t kBytes = (3 * kMiB) + 1000;

  using CodingScene::CodingScene;

  // The file is coded, and its whole replicas have a few seconds left.
  ChunkId JustCoded() {
    const ChunkId chunk = PutFile(kBytes);
    SetPolicy(kRs32);
    EXPECT_TRUE(AwaitCoded());
    return chunk;
  }
  proto::ChunkLocation Coded() { return Chunk(0, kFile); }
  proto::RepairStatusResponse RepairStatus() { return Do(fs_->admin().RepairStatus()).value(); }
  proto::SafeModeResponse SafeModeStatus() { return Do(fs_->admin().SafeMode({})).value(); }
  proto::ServerAdminResponse::State Administer(size_t i, proto::ServerAdminRequest::Action action) {
    proto::ServerAdminRequest request;
    request.set_action(action);
    request.set_server(ToString(cluster_.server_id(i)));
    if (action == proto::ServerAdminRequest::MAINTAIN) request.set_maintenance_ms(1h / 1ms);
    return Do(fs_->admin().ServerAdmin(request)).value().servers(0);
  }
  bool MayStop(size_t i) { return Administer(i, proto::ServerAdminRequest::SHOW).may_stop(); }
  proto::QuarantineResponse Quarantine(size_t i, proto::QuarantineRequest::Action action) {
    proto::QuarantineRequest request;
    request.set_server(cluster_.server_id(i).value);
    request.set_action(action);
    return Do(fs_->admin().Quarantine(request)).value();
  }
  size_t Quarantined(size_t i) { return Quarantine(i, proto::QuarantineRequest::LIST).entries().size(); }
  size_t MostInOneRack(const std::string& path = kFile) {
    std::map<std::string, size_t> racks;
    size_t most = 0;
    const proto::ChunkLocation chunk = Chunk(0, path);
    for (const proto::ReplicaLocation& replica : chunk.replicas()) {
      if (replica.readable() && replica.fragment() != 0) most = std::max(most, ++racks[replica.rack()]);
    }
    return most;
  }
  size_t CountedEntries() {
    const proto::ChunkLocation chunk = Coded();
    return static_cast<size_t>(std::ranges::count_if(chunk.replicas(), &proto::ReplicaLocation::counted));
  }
};

}  // namespace picket::sim
