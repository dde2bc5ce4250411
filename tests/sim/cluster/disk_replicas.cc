#include "tests/sim/cluster/disk_replicas.h"

#include <algorithm>
#include <span>
#include <tuple>

#include "chunkserver/replica/put_record.h"
#include "chunkserver/replica/replica_file.h"
#include "chunkserver/store/replica_store.h"

namespace picket::sim {
namespace {

std::string ReadFrom(const Inode& inode, uint64_t offset, size_t size) {
  std::string bytes(size, '\0');
  bytes.resize(inode.Read(offset, std::as_writable_bytes(std::span(bytes))));
  return bytes;
}

}  // namespace

std::string DiskReplica::Read(uint64_t offset, size_t wanted) const {
  if (offset >= size) return "";
  return ReadFrom(*file, at + offset, std::min<uint64_t>(wanted, size - offset));
}

std::map<ChunkId, DiskReplica> ReplicasOn(const SimDisk& disk, const std::string& dir) {
  std::map<ChunkId, DiskReplica> replicas;
  const std::string own = cs::ReplicaStore::ReplicasDir(dir) + "/";
  const std::string puts = cs::ReplicaStore::PutsDir(dir) + "/";
  for (const std::string& path : disk.Files()) {
    if (!path.starts_with(own) || !path.ends_with(".meta")) continue;
    auto slot = cs::NewestSlot(ReadFrom(*disk.Find(path), 0, 2 * cs::kSlotSize));
    if (!slot || !*slot) continue;
    const InodePtr file = disk.Find(own + cs::ReplicaFile::DataName((*slot)->chunk));
    replicas[(*slot)->chunk] = {**slot, file, 0, file ? file->size() : 0};
  }
  // As a start judges them (replica_replay.cc).
  for (const std::string& path : disk.Files()) {
    uint64_t log = 0;
    if (!path.starts_with(puts) || !FromHex(path.substr(puts.size()), &log)) continue;
    for (const cs::PutScan::Found& found : cs::PutScanner(*disk.Contents(path), log).Finish().found) {
      if (!found.record.has_marks()) continue;
      const cs::Slot& slot = found.record.slot;
      const bool deleted = slot.state == cs::ReplicaState::kTombstone;
      const DiskReplica logged{slot, deleted ? nullptr : disk.Find(path), found.data_at, deleted ? 0 : found.record.size};
      DiskReplica& known = replicas.try_emplace(slot.chunk, logged).first->second;
      const auto order = std::tie(slot.instance, slot.sequence) <=> std::tie(known.slot.instance, known.slot.sequence);
      if (order > 0 || (order == 0 && found.whole)) known = logged;
    }
  }
  return replicas;
}

}  // namespace picket::sim
