// The offsets of one open directory. An offset stands for the place after a name that was returned, and keeps that
// meaning whatever is created or deleted meanwhile (I397).
//
// Names that were returned one after another form a run. Of a run only the bounds are kept, and a hash of each name, so
// an entry costs 8 bytes. The place of an offset inside a run is found by listing that part of the directory again.
#pragma once

#include "common/env/env.h"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace picket::mount {

class ListingOffsets {
 public:
  static constexpr uint64_t kStart = 2;  // after "." and ".."

  // The place of an offset is after `after`, and after each name up to `last` whose hash is among `passed`.
  struct Place {
    std::string after;
    std::string last;
    std::span<const uint64_t> passed;  // valid until the next Add
  };

  static uint64_t Hash(std::string_view name) { return std::hash<std::string_view>()(name); }

  uint64_t newest() const { return kStart + hashes_.size(); }

  // REQUIRES: kStart <= offset <= newest().
  Place Find(uint64_t offset) const {
    if (offset == kStart) return {};
    const auto next = runs_.upper_bound(offset);
    const auto& [first, run] = *std::prev(next);
    if (offset == (next == runs_.end() ? newest() : next->first - 1)) return {.after = run.last};
    return {run.after, run.last, std::span(hashes_).subspan(first - kStart - 1, offset - first + 1)};
  }

  // The offset of `name`, which is the first one after `place`, the place of `offset`.
  uint64_t Add(uint64_t offset, const std::string& place, const std::string& name) {
    const uint64_t hash = Hash(name);
    if (offset < newest() && hashes_[offset - kStart] == hash) return offset + 1;
    if (offset < newest() || runs_.empty() || newest() + 1 - runs_.rbegin()->first >= kMaxRun) {
      runs_[newest() + 1].after = place;
    }
    runs_.rbegin()->second.last = name;
    hashes_.push_back(hash);
    return newest();
  }

 private:
  static constexpr uint64_t kMaxRun = 1000;

  struct Run {
    std::string after;
    std::string last;
  };

  std::vector<uint64_t> hashes_;  // of the names of the offsets from kStart + 1 on
  std::map<uint64_t, Run> runs_;  // by their first offset
};

// The offsets of a directory whose listing the kernel caches. Its readers have no handles, and may go on at an offset
// that another one was given. Each listing after a change adds offsets, so a table that has grown large is replaced.
// The one before it stays for readers that are under way.
class SharedOffsets {
 public:
  static constexpr int kTableShift = 40;  // an offset has the number of its table above these bits

  // For a listing from the start. Returns the number of its table.
  uint64_t Begin(Mono now) {
    if (current_->newest() > kReplacedAbove && now - begun_ >= kKeptFor) {
      previous_ = std::exchange(current_, std::make_shared<ListingOffsets>());
      begun_ = now;
      ++number_;
    }
    return number_;
  }
  // Null if it has been dropped.
  std::shared_ptr<ListingOffsets> Table(uint64_t number) const {
    return number == number_ ? current_ : number + 1 == number_ ? previous_ : nullptr;
  }

 private:
  static constexpr uint64_t kReplacedAbove = 65'536;
  static constexpr Nanos kKeptFor = 10min;

  std::shared_ptr<ListingOffsets> current_ = std::make_shared<ListingOffsets>();
  std::shared_ptr<ListingOffsets> previous_;
  uint64_t number_ = 0;
  Mono begun_;
};

}  // namespace picket::mount
