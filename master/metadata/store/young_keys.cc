#include "master/metadata/store/young_keys.h"

#include <algorithm>

namespace picket {
namespace {

// A full filter is wrong about less than one missing key in a hundred.
constexpr size_t kKeysInWord = 4;
constexpr int kBitsOfKey = 5;

}  // namespace

YoungKeys::YoungKeys(size_t bytes) : filter_(std::max<size_t>(1, bytes / sizeof(uint64_t))) {}

void YoungKeys::Watch(const std::string& frontier) { tables_[frontier.front()] = {frontier, frontier}; }

void YoungKeys::Note(std::string_view key) {
  if (!IsYoung(key)) return;
  if (std::string& greatest = tables_[key.front()].greatest; key > greatest) greatest = key;
  const auto [word, mask] = BitsOf(key);
  if ((filter_[word] & mask) != mask) ++keys_;
  filter_[word] |= mask;
  if (keys_ < filter_.size() * kKeysInWord) return;
  for (auto& [letter, table] : tables_) table.frontier = table.greatest;
  std::ranges::fill(filter_, 0);
  keys_ = 0;
}

bool YoungKeys::MayExist(std::string_view key) const {
  if (!IsYoung(key)) return true;
  const auto [word, mask] = BitsOf(key);
  return (filter_[word] & mask) == mask;
}

bool YoungKeys::IsYoung(std::string_view key) const {
  const auto table = key.empty() ? tables_.end() : tables_.find(key.front());
  return table != tables_.end() && key > table->second.frontier;
}

// All in one word: one wait for memory.
YoungKeys::Bits YoungKeys::BitsOf(std::string_view key) const {
  uint64_t hash = std::hash<std::string_view>()(key);
  uint64_t mask = 0;
  for (int i = 0; i < kBitsOfKey; ++i, hash /= 64) mask |= uint64_t{1} << hash % 64;
  return {hash % filter_.size(), mask};
}

}  // namespace picket
