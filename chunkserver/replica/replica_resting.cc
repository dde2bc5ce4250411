// ReplicaFile: the little that must be remembered of an idle replica, so that the object itself can be destroyed.
#include <array>

#include "chunkserver/replica/replica_file.h"

namespace picket::cs {
namespace {

// The first bits follow RestingMembers.
constexpr unsigned kRestsUnconfirmed = 1U << 0U;
constexpr unsigned kRestsGivenUp = 1U << 1U;
constexpr unsigned kRestsUnsynced = 1U << 2U;
constexpr unsigned kRestsLoose = 1U << 3U;
constexpr unsigned kRestsIndexed = 1U << (ReplicaFile::kRestingFlags - 1);

}  // namespace

std::span<bool ReplicaFile::* const> ReplicaFile::RestingMembers() {
  static constexpr std::array kMembers{
      &ReplicaFile::unconfirmed_, &ReplicaFile::given_up_,   &ReplicaFile::slot_unsynced_,
      &ReplicaFile::loose_,       &ReplicaFile::slot_spare_, &ReplicaFile::slot_in_doubt_,
      &ReplicaFile::reserved_,    &ReplicaFile::strays_,     &ReplicaFile::lost_unsynced_};
  static_assert(kMembers.size() == kRestingFlags - 1);
  return kMembers;
}

uint16_t ReplicaFile::FlagsAtStart(bool own_files, bool confirmed) {
  return static_cast<uint16_t>(kRestsLoose | (confirmed ? 0 : kRestsUnconfirmed) |
                               (own_files ? kRestsIndexed | kRestsUnsynced : 0));
}

bool ReplicaFile::IsUnconfirmed(uint16_t flags) {
  return (flags & (kRestsUnconfirmed | kRestsGivenUp)) == kRestsUnconfirmed;
}

std::optional<ReplicaFile::Resting> ReplicaFile::Rest() const {
  const bool is_final = slot_.state == ReplicaState::kSealed || slot_.state == ReplicaState::kTombstone;
  if (!is_final || open_ || redo_ || slot_lock_.waiting() > 0 || slices_.use_count() > 1) return std::nullopt;
  unsigned flags = index_ ? kRestsIndexed : 0;
  unsigned bit = 1;
  for (const auto member : RestingMembers()) {
    if (this->*member) flags |= bit;
    bit <<= 1U;
  }
  return Resting{static_cast<uint16_t>(flags), index_ ? index_position_ : 0, length_};
}

void ReplicaFile::Resume(const Resting& resting, const std::shared_ptr<ReplicaIndex>& index) {
  unsigned bit = 1;
  for (const auto member : RestingMembers()) {
    this->*member = (resting.flags & bit) != 0;
    bit <<= 1U;
  }
  if ((resting.flags & kRestsIndexed) != 0) index_ = index;
  index_position_ = resting.index_position;
  length_ = resting.length;
}

}  // namespace picket::cs
