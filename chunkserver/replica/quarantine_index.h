// Entries of one quarantine, by name and by age. After a mass deletion they are millions, so a record of the put log is
// listed as just a pointer to it. Pure.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

#include "chunkserver/replica/put_segment.h"
#include "common/base/sorted_blocks.h"

namespace picket::cs {

// Ordered as the names <chunk>.<instance> are.
struct QuarantineId {
  ChunkId chunk;
  InstanceId instance;
  auto operator<=>(const QuarantineId&) const = default;
};

struct QuarantineAge {
  int64_t since_ns = INT64_MIN;  // wall time of the deletion
  QuarantineId id;
  auto operator<=>(const QuarantineAge&) const = default;
};

struct QuarantineEntry {
  QuarantineAge age;
  uint64_t bytes = 0;  // of its record's data, or of both files
};

inline QuarantineEntry AsQuarantineEntry(const QuarantineEntry& entry) { return entry; }
inline QuarantineEntry AsQuarantineEntry(const PackedPtr& packed) {
  const PutRecord record = packed->record();
  return {{record.slot.deleted_ns, {record.slot.chunk, record.slot.instance}}, record.size};
}

// REQUIRES: AsQuarantineEntry of an item does not change while it is listed.
template <class Item>
class QuarantineIndex {
 public:
  // Valid until the next change.
  const Item* Find(QuarantineId id) const {
    const auto found = by_id_.Of(id);
    return found.empty() ? nullptr : &found.front().item;
  }

  // Replaces an entry with the same ID.
  void Add(const Item& item) {
    const QuarantineEntry entry = AsQuarantineEntry(item);
    Erase(entry.age.id);
    total_bytes_ += entry.bytes;
    by_age_.Insert({item});
    by_id_.Insert({item});
  }

  void Erase(QuarantineId id) {
    const auto found = by_id_.Of(id);
    if (found.empty()) return;
    const QuarantineEntry entry = AsQuarantineEntry(found.front().item);
    total_bytes_ -= entry.bytes;
    by_age_.Erase(entry.age, by_age_.Of(entry.age).front());
    by_id_.Erase(id, found.front());
  }

  // The lowest ID that is at least `first`.
  std::optional<QuarantineId> From(QuarantineId first) const {
    std::optional<QuarantineId> id;
    by_id_.From(first, KeepFirst(&id));
    return id;
  }
  std::optional<QuarantineId> Above(QuarantineId after) const {
    std::optional<QuarantineId> id;
    by_id_.Above(after, KeepFirst(&id));
    return id;
  }

  // Appends the oldest entries after `after` that were deleted by `until_ns`: `limit` of them, and one more if any.
  void AppendOldest(QuarantineAge after, int64_t until_ns, size_t limit, std::vector<QuarantineEntry>* out) const {
    by_age_.Above(after, [&](const ByAge& listed) {
      const QuarantineEntry entry = AsQuarantineEntry(listed.item);
      if (entry.age.since_ns > until_ns) return false;
      out->push_back(entry);
      return limit-- > 0;
    });
  }

  size_t size() const { return by_id_.size(); }
  uint64_t total_bytes() const { return total_bytes_; }

 private:
  struct ById {
    Item item;
    friend QuarantineId KeyOf(const ById& listed) { return AsQuarantineEntry(listed.item).age.id; }
  };
  struct ByAge {
    Item item;
    friend QuarantineAge KeyOf(const ByAge& listed) { return AsQuarantineEntry(listed.item).age; }
  };
  static auto KeepFirst(std::optional<QuarantineId>* id) {
    return [id](const ById& listed) {
      *id = KeyOf(listed);
      return false;
    };
  }

  SortedBlocks<ById> by_id_;
  SortedBlocks<ByAge> by_age_;
  uint64_t total_bytes_ = 0;
};

}  // namespace picket::cs
