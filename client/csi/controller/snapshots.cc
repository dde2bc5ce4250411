#include "client/csi/controller/snapshots.h"

#include <fmt/format.h>

#include <map>

#include "client/csi/base/parameters.h"
#include "client/csi/controller/lookups.h"
#include "client/csi/controller/snapshot_sizes.h"
#include "common/base/printable.h"
#include "common/base/volume_paths.h"

namespace picket::csi::snapshots {
namespace {

struct Taken {
  SnapshotId id;
  int64_t made_at_ns = 0;
};

// By ID. Without a volume, those of all volumes.
Outcome<std::map<std::string, Taken>> ReadSnapshots(client::Client& picket, const std::string& volume) {
  std::map<std::string, Taken> found;
  if (!volume.empty() && !IsVolumeId(volume)) return found;
  const auto listed = picket.Snapshots(volume.empty() ? std::string(kVolumesPath) : VolumeDataPath(volume));
  if (!listed && listed.error().kind == client::ErrorKind::kNotFound) return found;
  PICKET_TRY(listed);
  for (const client::Snapshot& snapshot : *listed) {
    const size_t begin = std::min(snapshot.path.size(), kVolumesPath.size() + 1);
    const SnapshotId id{snapshot.path.substr(begin, snapshot.path.find('/', begin) - begin), snapshot.name};
    if (snapshot.path == VolumeDataPath(id.volume)) found[id.ToString()] = {id, snapshot.made_at_ns};
  }
  return found;
}

void DescribeSnapshot(const Taken& taken, uint64_t size, v1::Snapshot* shown) {
  constexpr int64_t kNanosPerSecond = 1'000'000'000;
  shown->set_snapshot_id(taken.id.ToString());
  shown->set_source_volume_id(taken.id.volume);
  shown->set_size_bytes(static_cast<int64_t>(size));
  shown->mutable_creation_time()->set_seconds(taken.made_at_ns / kNanosPerSecond);
  shown->mutable_creation_time()->set_nanos(static_cast<int32_t>(taken.made_at_ns % kNanosPerSecond));
  shown->set_ready_to_use(true);
}

Outcome<Taken> TakeUnlessPresent(client::Client& picket, const SnapshotId& id) {
  PICKET_ASSIGN(all, ReadSnapshots(picket, ""));
  if (const auto earlier = all.find(id.ToString()); earlier != all.end()) return earlier->second;
  for (const auto& [other, taken] : all) {
    if (taken.id.name == id.name)
      return Refuse(grpc::ALREADY_EXISTS, "another volume has a snapshot of that name: " + other);
  }
  PICKET_ASSIGN(volume, GetReadyVolume(picket, id.volume));
  PICKET_ASSIGN(snapshot, picket.TakeSnapshot(volume.path, id.name));
  return Taken{id, snapshot.made_at_ns};
}

}  // namespace

Outcome<> Create(client::Client& picket, const v1::CreateSnapshotRequest& request, v1::CreateSnapshotResponse& response,
                 std::mutex& sizes_mutex) {
  PICKET_TRY(Require(!request.name().empty(), "a name"));
  PICKET_TRY(Require(!request.source_volume_id().empty(), "the ID of a volume"));
  for (const auto& [key, value] : request.parameters()) {
    if (IsKubernetesParameter(key)) continue;
    return Refuse(grpc::INVALID_ARGUMENT,
                  fmt::format("the VolumeSnapshotClass has the parameter \"{}\", but takes none", Abbreviated(key)));
  }
  PICKET_ASSIGN(taken, TakeUnlessPresent(picket, {request.source_volume_id(), OwnName(request.name())}));
  // Only now, because the volume may have grown until the snapshot was taken.
  PICKET_ASSIGN(volume, picket.GetVolume(taken.id.volume));
  const std::lock_guard lock(sizes_mutex);
  PICKET_ASSIGN(size, SnapshotSizes::Record(picket, volume, taken.made_at_ns));
  DescribeSnapshot(taken, size, response.mutable_snapshot());
  return {};
}

Outcome<> Delete(client::Client& picket, const v1::DeleteSnapshotRequest& request) {
  PICKET_TRY(Require(!request.snapshot_id().empty(), "the ID of a snapshot"));
  const auto id = SnapshotId::Parse(request.snapshot_id());
  if (!id) return {};
  PICKET_ASSIGN(present, ReadSnapshots(picket, id->volume));
  if (!present.contains(request.snapshot_id())) return {};
  if (!IsOwnName(id->name)) {
    return Refuse(grpc::FAILED_PRECONDITION,
                  fmt::format("the driver has not taken the snapshot {}; give its VolumeSnapshotContent the deletion "
                              "policy Retain, or delete it with: picket volume snapshot --rm",
                              request.snapshot_id()));
  }
  const auto removed = picket.RemoveSnapshot(VolumeDataPath(id->volume), id->name);
  if (!removed && removed.error().kind != client::ErrorKind::kNotFound) return Refuse(removed.error());
  return {};
}

Outcome<> List(client::Client& picket, const v1::ListSnapshotsRequest& request, v1::ListSnapshotsResponse& response) {
  PICKET_ASSIGN(page, Page::Parse(request.max_entries(), request.starting_token()));
  const std::string& only = request.snapshot_id();
  const auto named = SnapshotId::Parse(only);
  if (!named && !only.empty()) return {};
  const bool of_named = named && request.source_volume_id().empty();
  PICKET_ASSIGN(all, ReadSnapshots(picket, of_named ? named->volume : request.source_volume_id()));
  Outcome<std::optional<client::Volume>> volume;
  Outcome<SnapshotSizes> sizes;
  for (const auto& [id, taken] : all) {
    if (id <= page.after || (named && id != only)) continue;
    if (!*volume || (*volume)->name != taken.id.volume) {
      volume = FindVolume(picket, taken.id.volume);
      PICKET_TRY(volume);
      if (!*volume) continue;
      sizes = SnapshotSizes::Read(picket, taken.id.volume);
      PICKET_TRY(sizes);
    }
    if (page.IsFull(response.entries_size())) {
      response.set_next_token(Page::TokenAfter(response.entries().rbegin()->snapshot().snapshot_id()));
      break;
    }
    DescribeSnapshot(taken, sizes->Of(taken.made_at_ns), response.add_entries()->mutable_snapshot());
  }
  return {};
}

Outcome<uint64_t> SizeOf(client::Client& picket, const SnapshotId& id) {
  PICKET_ASSIGN(all, ReadSnapshots(picket, id.volume));
  const auto taken = all.find(id.ToString());
  if (taken == all.end()) return 0;
  PICKET_ASSIGN(sizes, SnapshotSizes::Read(picket, id.volume));
  return sizes.Of(taken->second.made_at_ns);
}

}  // namespace picket::csi::snapshots
