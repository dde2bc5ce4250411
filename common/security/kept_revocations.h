// The revocations that outlast a restore of the master (I1461). Chunkservers keep them, and the master takes them over.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <tuple>

#include "proto/security.pb.h"

namespace picket {

// Twice what one history can have.
inline constexpr size_t kMaxKeptRevocations = 20'000;

// Appends the revocations of `from` that `to` lacks. It leaves out those whose certificates have expired, and those of
// masters, which are withdrawn when the address joins again.
inline void KeepRevocations(const proto::SecurityState& from, int64_t now_ns, proto::SecurityState* to) {
  std::set<std::tuple<int, std::string, uint64_t, uint64_t>> known;
  const auto is_new = [&known](const proto::SecurityState::Revocation& one) {
    return known.emplace(one.role(), one.name(), one.first_serial(), one.last_serial()).second;
  };
  for (const auto& revocation : to->revoked()) is_new(revocation);
  for (const auto& revocation : from.revoked()) {
    if (known.size() >= kMaxKeptRevocations) return;
    const bool expired = revocation.forget_ns() != 0 && revocation.forget_ns() <= now_ns;
    if (!expired && revocation.role() != proto::Principal::MASTER && is_new(revocation)) {
      *to->add_revoked() = revocation;
    }
  }
}

inline constexpr int kMaxRemovedKeys = 1000;

// Adds the removed access keys of `from` to those of `to`, and keeps the latest kMaxRemovedKeys.
inline void KeepRemovedKeys(const proto::SecurityState& from, proto::SecurityState* to) {
  const auto order = [](const proto::SecurityState::RemovedKey& key) {
    return std::tuple(key.removed_ns(), key.number(), key.issued_ms());
  };
  auto& keys = *to->mutable_removed_keys();
  keys.MergeFrom(from.removed_keys());
  std::ranges::sort(keys, {}, order);
  keys.erase(std::ranges::unique(keys, {}, order).begin(), keys.end());
  keys.DeleteSubrange(0, std::max(keys.size() - kMaxRemovedKeys, 0));
}

inline bool WasRemoved(const proto::SecurityState& state, uint32_t number, int64_t issued_ms) {
  return std::ranges::any_of(state.removed_keys(),
                             [=](const auto& key) { return key.number() == number && key.issued_ms() == issued_ms; });
}

}  // namespace picket
