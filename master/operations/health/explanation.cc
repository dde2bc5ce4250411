#include "master/operations/health/explanation.h"

#include <fmt/format.h>

namespace picket {
namespace {

std::string WhyStale(const record::Chunk& record, const ReplicaStanding& replica) {
  if (replica.state == proto::CORRUPT) return "corrupt: its data does not match its checksums";
  if (replica.state == proto::CREATING) return "incomplete: the copy has not finished";
  if (replica.version.value < record.current()) {
    return fmt::format("it missed an update: it has version {}, but the chunk has {}", replica.version.ToString(),
                       Version(record.current()).ToString());
  }
  if (!record.sealed()) return "it is not in the current write pipeline";
  if (replica.state != proto::SEALED) return "it is still open, but the chunk is sealed";
  if (replica.length != record.length()) {
    return fmt::format("it has {} bytes, but the chunk has {}", replica.length, record.length());
  }
  return "its digest differs from the chunk's";
}

std::string WhyWorth(const record::Chunk& record, const ReplicaStanding& replica) {
  switch (replica.worth) {
    case Worth::kMember:
      return "in the current write pipeline";
    case Worth::kCounted:
      if (record.fragment_of() != 0) return "sealed, with the recorded version, length and digest";
      return "sealed, with the chunk's version, length and digest";
    case Worth::kBetween:
      return "its data is valid; an unfinished reopen raised its version";
    case Worth::kUnclean:
      return "its server has restarted during the write; pipeline or lease recovery will check it";
    case Worth::kStale:
      if (record.fragment_of() != 0 && replica.state == proto::CORRUPT) {
        return "corrupt: at least one block does not match its checksum; it is kept until the fragment is rebuilt";
      }
      if (replica.state == proto::CORRUPT) return WhyStale(record, replica) + "; it is kept until it is replaced";
      return WhyStale(record, replica) + "; it will be quarantined";
    case Worth::kLeaving:
      return "it is being deleted";
    case Worth::kGarbage:
      return "pending deletion: its chunk was deleted";
    case Worth::kOrphan:
      return "the master has no record of its chunk";
    case Worth::kAhead:
      return "its version is newer than the master's metadata, as after a restore";
  }
  return "?";
}

}  // namespace

std::string WhyReplica(const record::Chunk& record, const ReplicaStanding& replica) {
  if (!replica.registered) return "its server has not registered since the master started";
  if (replica.server == Liveness::kDead) {
    const bool good = IsReadable(replica.worth) || replica.worth == Worth::kUnclean;
    return fmt::format("its server is dead (no heartbeat for {} s){}", replica.silent_s,
                       good ? "; usable again if the server returns" : "");
  }
  const std::string why = WhyWorth(record, replica);
  return replica.server == Liveness::kSuspect
             ? fmt::format("{}; its server has sent no heartbeat for {} s", why, replica.silent_s)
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
