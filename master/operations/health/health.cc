#include "master/operations/health/health.h"

#include "common/base/mutation.h"

namespace picket {

proto::Health::State JudgeHealth(const record::Chunk& chunk, const Redundancy& redundancy, bool may_return) {
  if (chunk.integrity()) return proto::Health::CONTRADICTORY;
  if (!redundancy.missing()) {
    if (redundancy.lacking() > 0) return proto::Health::UNDER_GOAL;
    return chunk.sealed() ? proto::Health::HEALTHY : proto::Health::BEING_WRITTEN;
  }
  if (redundancy.unclean > 0) return proto::Health::STUCK;
  const bool lost = chunk.sealed() && (!may_return || PICKET_MUTANT(lost_while_absent));
  return lost ? proto::Health::LOST : proto::Health::MISSING;
}

std::string_view HealthName(proto::Health::State state) {
  switch (state) {
    case proto::Health::HEALTHY:
      return "healthy";
    case proto::Health::BEING_WRITTEN:
      return "being written";
    case proto::Health::UNDER_GOAL:
      return "under goal";
    case proto::Health::STUCK:
      return "stuck";
    case proto::Health::MISSING:
      return "missing";
    case proto::Health::LOST:
      return "lost";
    case proto::Health::CONTRADICTORY:
      return "contradictory";
    default:
      return "?";
  }
}

}  // namespace picket
