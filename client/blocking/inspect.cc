#include "client/blocking/inspect.h"

#include <algorithm>

#include "client/blocking/convert.h"
#include "common/base/ascii.h"
#include "common/base/ids.h"

namespace picket::client {
namespace {

static_assert(kHealths == proto::Health::State_ARRAYSIZE);

// A master that knows more states than this library means something worse.
Health HealthOf(proto::Health::State state) {
  return static_cast<Health>(std::clamp(static_cast<int>(state), 0, static_cast<int>(kHealths) - 1));
}

void ReadInto(const google::protobuf::RepeatedField<uint64_t>& from, uint64_t (&to)[kHealths]) {
  for (int i = 0; i < from.size(); ++i) to[std::min<size_t>(static_cast<size_t>(i), kHealths - 1)] += from.Get(i);
}

FileCheck CheckOf(const proto::FsckFile& from) {
  FileCheck to;
  to.path = from.path();
  to.inode = from.inode();
  to.length = from.length();
  to.replication = from.replication();
  to.chunk_size = from.chunk_size();
  to.chunk_count = from.chunk_count();
  to.health = HealthOf(from.state());
  to.reason = from.reason();
  to.continued = from.continued();
  for (const auto& chunk : from.chunks()) {
    to.chunks.push_back({client::Public(chunk.location(), from.path()), HealthOf(chunk.state()), chunk.reason()});
  }
  return to;
}

}  // namespace

std::string_view HealthName(Health health) {
  switch (health) {
    case Health::kHealthy:
      return "healthy";
    case Health::kBeingWritten:
      return "being written";
    case Health::kUnderGoal:
      return "under goal";
    case Health::kStuck:
      return "stuck";
    case Health::kMissing:
      return "missing";
    case Health::kLost:
      return "lost";
    case Health::kContradictory:
      return "contradictory";
  }
  return "?";
}

FsckPage Public(const proto::FsckResponse& from) {
  FsckPage to;
  for (const auto& file : from.files()) to.files.push_back(CheckOf(file));
  const proto::FsckTotals& totals = from.totals();
  to.totals.directories = totals.directories();
  to.totals.bytes = totals.bytes();
  ReadInto(totals.files(), to.totals.files);
  ReadInto(totals.chunks(), to.totals.chunks);
  to.totals.replicas = totals.replicas();
  to.totals.goals = totals.goals();
  to.totals.chunks_above_goal = totals.chunks_above_goal();
  to.totals.chunks_in_one_rack = totals.chunks_in_one_rack();
  to.totals.open_files = totals.open_files();
  to.totals.chunks_misreplicated = totals.chunks_misreplicated();
  to.totals.chunks_on_one_host = totals.chunks_on_one_host();
  to.totals.coding = Public(totals.coding());
  to.totals.fragments = totals.fragments();
  to.totals.fragment_goals = totals.fragment_goals();
  to.totals.chunks_misplaced = totals.chunks_misplaced();
  to.totals.trash_chunks_unreadable = totals.trash_chunks_unreadable();
  to.totals.trash_chunks_at_risk = totals.trash_chunks_at_risk();
  to.cursor = from.cursor();
  to.warning = from.warning();
  return to;
}

SetAsideReplicas SetAsideOf(const proto::FsckResponse& from) {
  SetAsideReplicas to;
  for (const auto& entry : from.set_aside()) {
    to.replicas.push_back({entry.chunk(), ToHex(entry.server()), entry.name()});
  }
  to.not_searched = from.not_searched();
  return to;
}

Explanation Public(const proto::ExplainResponse& from) {
  Explanation to;
  to.kind = from.kind();
  to.name = from.name();
  to.state = from.state();
  for (const auto& fact : from.facts()) to.facts.push_back({fact.name(), fact.value()});
  to.reasons.assign(from.reasons().begin(), from.reasons().end());
  for (const auto& replica : from.replicas()) {
    to.replicas.push_back({ToHex(replica.server()), replica.address(), Lowered(replica.state()), replica.version(),
                           replica.length(), replica.counts(), replica.reason()});
  }
  for (const auto& step : from.steps()) to.steps.push_back({step.command(), step.effect()});
  return to;
}

picket::Result<proto::FsckRequest> ToProto(std::string_view path, const FsckOptions& options) {
  proto::FsckRequest request;
  request.set_path(std::string(path));
  request.set_all_files(options.all_files);
  request.set_open_files(options.open_files);
  request.set_all_chunks(options.all_chunks);
  for (const std::string& server : options.gone) {
    uint64_t id = 0;
    if (server.size() != 16 || !FromHex(server, &id)) {
      return Fail(picket::Error(Code::kInvalidArgument, "not the id of a chunkserver: " + server)
                      .WithNextStep("16 hex digits, as in: picket admin report"));
    }
    request.add_gone(id);
  }
  return request;
}

}  // namespace picket::client
