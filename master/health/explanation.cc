#include "master/health/explanation.h"

#include <fmt/format.h>

namespace picket {
namespace {

std::string WhyStale(const record::Chunk& record, const ReplicaStanding& replica) {
  if (replica.state == proto::CORRUPT) return "its bytes do not match their checksums";
  if (replica.state == proto::CREATING) return "it is still being filled";
  if (replica.version.value < record.current()) {
    return fmt::format("it missed an update: at version {}, the chunk is at {}", replica.version.ToString(),
                       Version(record.current()).ToString());
  }
  if (!record.sealed()) return "it is none of the set that the last grant committed";
  if (replica.state != proto::SEALED) return "it was never sealed, the chunk is";
  if (replica.length != record.length()) {
    return fmt::format("it has {} bytes, the chunk {}", replica.length, record.length());
  }
  return "its content is not the chunk's: the digests differ";
}

std::string WhyWorth(const record::Chunk& record, const ReplicaStanding& replica) {
  switch (replica.worth) {
    case Worth::kMember:
      return "of the set that the last grant committed";
    case Worth::kCounted:
      return "sealed, with the chunk's version, length and digest";
    case Worth::kBetween:
      return "has the chunk's content; a grant that was not committed raised its version";
    case Worth::kUnclean:
      return "its server has restarted since the last grant: the next one, or lease recovery, judges it";
    case Worth::kStale:
      return WhyStale(record, replica) + "; it goes to quarantine";
    case Worth::kLeaving:
      return "it was ordered to go";
    case Worth::kGarbage:
      return "its chunk is deleted: it will go";
    case Worth::kOrphan:
      return "the master has no record of its chunk";
    case Worth::kAhead:
      return "its version is of a history that this master does not know";
  }
  return "?";
}

}  // namespace

std::string WhyReplica(const record::Chunk& record, const ReplicaStanding& replica) {
  if (!replica.registered) return "its server has not registered since the master started";
  if (replica.server == Liveness::kDead) {
    const bool good = IsReadable(replica.worth) || replica.worth == Worth::kUnclean;
    return fmt::format("its server is dead, silent for {} s{}", replica.silent_s,
                       good ? "; it counts again when that returns" : "");
  }
  const std::string why = WhyWorth(record, replica);
  return replica.server == Liveness::kSuspect ? fmt::format("{}; its server is silent for {} s", why, replica.silent_s)
                                              : why;
}

void AddFact(proto::ExplainResponse* page, std::string name, std::string value) {
  auto* fact = page->add_facts();
  fact->set_name(std::move(name));
  fact->set_value(std::move(value));
}

void AddStep(proto::ExplainResponse* page, std::string command, std::string effect) {
  auto* step = page->add_steps();
  step->set_command(std::move(command));
  step->set_effect(std::move(effect));
}

}  // namespace picket
