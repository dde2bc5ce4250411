// Every value that each directory entry and each mode has had, from the masters' batches, and since when a client has
// known it to be over. A batch that a crash has lost only adds a value that is allowed.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/world/world.h"

namespace picket {
class Batch;
class MetaStore;
}  // namespace picket

namespace picket::sim {

class EntryHistory {
 public:
  // An entry, whose value is an inode or 0. With an empty name: the mode of the inode `directory`.
  struct Key {
    uint64_t directory = 0;
    std::string name = {};
    auto operator<=>(const Key&) const = default;
  };
  static constexpr uint64_t kAnyInode = UINT64_MAX;

  explicit EntryHistory(World* world) : world_(world) {}
  // The history must outlive the store.
  void Watch(MetaStore* store);

  // A call of `machine` that began at `begun` has returned, and has set that value.
  void Acknowledge(const Key& key, uint64_t value, Nanos begun, size_t machine);
  // The same for a client without a cache that has read the value.
  void NoteRead(const Key& key, uint64_t value, Nanos begun);
  // While a machine waits for the answer to its own change, others may read what it does not know yet.
  void NoteChanging(const Key& key, size_t machine, bool changing);

  struct Observer {
    size_t machine = 0;
    Nanos since{};            // what was known before then is demanded
    bool only_own = false;    // but only if this machine was told
    bool with_reads = false;  // also if it was only read
  };
  // Whether the key may have had that value at some time from `since` until now.
  bool Allows(const Key& key, uint64_t value, const Observer& observer) const;
  // It, or a directory above it, may have lost its last name.
  bool MayBeDeleted(uint64_t inode) const { return deleted_.contains(inode); }
  // The latest entries of a directory.
  std::vector<std::pair<std::string, uint64_t>> EntriesOf(uint64_t directory) const;
  std::string Describe(const Key& key) const;

 private:
  struct Version {
    uint64_t value = 0;
    Nanos staged{};
    std::set<size_t> changing = {};      // the machines that were changing it while it was the latest
    std::map<size_t, Nanos> ended = {};  // when each machine was first told of a later one
    std::optional<Nanos> read_over = {};
  };

  void Observe(const Batch& batch);
  void Add(const Key& key, uint64_t value);
  void MarkDeleted(uint64_t inode);

  World* world_;
  std::map<Key, std::vector<Version>> versions_;
  std::multiset<std::pair<Key, size_t>> changing_;
  std::set<uint64_t> deleted_;
};

}  // namespace picket::sim
