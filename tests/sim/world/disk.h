// A simulated disk and its file system, as the kernel sees it: operations are synchronous here, SimFs
// and SimLevelDbEnv add time. Survives its node's crashes.
//
// 1. Names are journalled. A power loss keeps, of each directory's un-synced operations, a prefix; a
//    rename across directories happens in both or in neither.
// 2. SyncDir makes a directory's operations durable, and earlier ones that they stand on.
// 3. SyncInode with names also commits the journal, as ext4 does and LevelDB relies on. The product's own
//    files are synced without: it must not rely on that.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/error.h"
#include "common/base/rng.h"
#include "common/env/env.h"
#include "common/env/volume.h"
#include "tests/sim/world/inode.h"

namespace picket::sim {

class Node;
using InodePtr = std::shared_ptr<Inode>;

class SimDisk {
 public:
  // What is wrong with the disk now; set and cleared at will.
  struct Faults {
    bool fail_reads = false;            // EIO
    bool fail_writes = false;           // EIO, also of name operations
    bool fail_syncs = false;            // EIO, and what was dirty is forgotten
    bool full = false;                  // ENOSPC for whatever needs a new page
    bool full_overwrites = false;       // ENOSPC for every write, as on a full copy-on-write file system
    uint64_t free_inodes = UINT64_MAX;  // as reported; with 0, creating a file fails with ENOSPC
    // So many more calls that need a descriptor succeed; all later ones fail with EMFILE.
    std::optional<uint64_t> descriptors_left;
    Nanos extra_latency{};  // of every operation
    bool hung = false;      // offloaded work, which is all that LevelDB writes, does not begin
    // The node loses power at the n-th change of the disk from now (1: at the next).
    std::optional<uint64_t> lose_power_at;
  };

  // A device that serves one read, write or sync at a time, in order of arrival, with no cache in front of it.
  struct Device {
    uint64_t bytes_per_s = 100'000'000;
    Nanos sync_time = 8ms;
  };

  explicit SimDisk(Node& node);

  Faults faults;
  // May change at any time. Without one, operations take the times of Config and do not wait for each other.
  std::optional<Device> device;
  uint64_t foreign_bytes = 0;  // space that other programs use
  double miss_chance = 0.02;   // of a read through a passed descriptor
  double cached_chance = 0;    // that File::IsCached says yes
  std::map<std::string, StorageInfo> storage;  // by the longest prefix of a path; without one, not encrypted

  Result<InodePtr> Open(const std::string& path, OpenMode mode);
  Status Rename(const std::string& from, const std::string& to);
  Status Unlink(const std::string& path);
  Status MakeDir(const std::string& path);
  Status RemoveDir(const std::string& path);
  Status SyncDir(const std::string& dir);
  Result<std::vector<std::string>> List(const std::string& dir);
  bool Exists(const std::string& path) const;
  SpaceInfo Space() const;

  Result<size_t> Read(const Inode& inode, uint64_t offset, std::span<std::byte> into);
  Status Write(Inode& inode, uint64_t offset, std::span<const std::byte> data);
  Status Truncate(Inode& inode, uint64_t size);
  Status Reserve(Inode& inode, uint64_t size);
  Status PunchHole(Inode& inode, uint64_t offset, uint64_t size);
  Status AllocateRange(Inode& inode, uint64_t offset, uint64_t size);
  Status SyncInode(Inode& inode, bool with_names);
  // Every file and name.
  Status SyncAll();
  void StartWriteback(Inode& inode, uint64_t offset, uint64_t size);

  // Time an operation takes, by its kind and size.
  Nanos AccessTime(size_t bytes);
  Nanos SyncTime();
  // The same, including the wait for the device, which the operation then occupies. Consecutive syncs that wait
  // share one flush.
  Nanos QueueAccess(size_t bytes);
  Nanos QueueSync();

  // Empties the page cache, as far as LevelDB's present tables go. Their pages then take `read_time`, one at a time.
  void DropCache(Nanos read_time);
  bool cache_dropped() const { return cold_read_time_ > 0ns; }
  // Whether a read that begins there needs the disk.
  bool IsCold(const InodePtr& inode, uint64_t offset) const;
  // Caches it. Returns how long the caller waits, who has waited `already` for earlier reads at this same moment.
  Nanos ReadCold(const InodePtr& inode, uint64_t offset, Nanos already);
  uint64_t cold_reads() const { return cold_reads_; }
  bool MissesCache() { return miss_rng_.Chance(miss_chance); }
  bool IsCached() { return cached_chance > 0 && miss_rng_.Chance(cached_chance); }

  // For checkers and faults; no time, no errors.
  InodePtr Find(const std::string& path) const;
  std::optional<std::string> Contents(const std::string& path) const;
  std::vector<std::string> Files() const;  // every file's path, sorted
  bool FlipBit(const std::string& path, uint64_t offset, uint8_t bit);
  // Reads of that byte fail with EIO, until a write covers it.
  void SpoilSector(const std::string& path, uint64_t offset) { bad_sectors_.emplace_back(Find(path), offset); }
  // All gone, as if the disk had been replaced.
  void Wipe();

  uint64_t operations() const { return operations_; }

 private:
  friend class Node;
  using Names = std::map<std::string, InodePtr>;
  struct NameOp {
    enum class Kind { kLink, kUnlink, kRename } kind;
    std::string path;
    std::string to;
    InodePtr inode;
    std::set<std::string> dirs;  // whose contents it changes
  };

  void Mount() { faults.lose_power_at.reset(); }
  void LosePower();

  // The gate of every operation: counts it, and refuses it for a dying node or a broken disk.
  Status Enter(bool change, bool broken, std::string_view what);
  Status NeedPages(uint64_t pages);
  Status NeedDescriptor(const std::string& path);
  bool DirExists(const std::string& dir) const;
  void Do(NameOp op);
  // Moves the operations of these directories, and those they stand on, to the durable names.
  void MakeDurable(std::set<std::string> dirs);
  void MakeAllDurable();
  static void Apply(Names* names, const NameOp& op);
  uint64_t UsedPages() const;
  Nanos TransferTime(size_t bytes) const;

  Node& node_;
  Rng rng_;
  Rng miss_rng_;
  Names current_;
  Names durable_;
  std::vector<NameOp> journal_;
  std::vector<std::pair<InodePtr, uint64_t>> bad_sectors_;
  uint64_t operations_ = 0;
  std::map<InodePtr, std::set<uint64_t>> read_since_drop_;  // offsets; never iterated
  Nanos cold_read_time_{};
  uint64_t cold_reads_ = 0;
  Nanos device_free_at_{};
  std::optional<Nanos> last_sync_start_;  // if a sync is last in the queue
};

}  // namespace picket::sim
