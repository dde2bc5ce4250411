// Batches that become durable by one write: what they leave of each row that they change.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/coding.h"

namespace picket {

// The order of bytes. Most keys differ in their table and the number behind it, which are compared without a call.
struct KeyOrder {
  using is_transparent = void;
  bool operator()(std::string_view a, std::string_view b) const {
    constexpr size_t kHead = 1 + sizeof(uint64_t);
    if (a.size() < kHead || b.size() < kHead) return a < b;
    if (a[0] != b[0]) return static_cast<uint8_t>(a[0]) < static_cast<uint8_t>(b[0]);
    const uint64_t of_a = LoadBigEndian64(a.data() + 1);
    const uint64_t of_b = LoadBigEndian64(b.data() + 1);
    return of_a != of_b ? of_a < of_b : a.substr(kHead) < b.substr(kHead);
  }
};

struct CommitGroup {
  using Rows = std::map<std::string, std::optional<std::string>, KeyOrder>;  // by key; nothing: it is removed

  uint64_t first_revision = 0;
  uint64_t last_revision = 0;
  Rows rows;
  size_t bytes = 0;     // of the batches' keys and values
  bool closed = false;  // it is being written: later batches begin another one
  bool concerns_all_reads = false;  // it changes a table that reads consult in memory (I723)
};

}  // namespace picket
