#include "master/chunks/location_map.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket {

Replica FromReport(ServerId server, uint64_t session, const proto::ReplicaReport& report) {
  Replica r;
  r.server = server;
  r.session = session;
  r.version = Version(report.version());
  r.generation = Generation(report.generation());
  r.state = report.state();
  r.length = report.length();
  r.digest = report.digest();
  r.instance = InstanceId(report.instance());
  return r;
}

ReplicaFacts FactsOf(const Replica& replica, Incarnation incarnation) {
  return ReplicaFacts{replica.server, incarnation,    replica.version,
                      replica.state,  replica.length, replica.digest, replica.leaving != Leaving::kNo};
}

// ---- entries ---------------------------------------------------------------------------------------

uint32_t LocationMap::SourceOf(ServerId server, uint64_t session) {
  const auto [known, is_new] = source_of_.try_emplace({server, session}, static_cast<uint32_t>(sources_.size()));
  if (!is_new) return known->second;
  if (free_sources_.empty()) {
    sources_.push_back(Source{server, session});
  } else {
    known->second = free_sources_.back();
    free_sources_.pop_back();
    sources_[known->second] = Source{server, session};
  }
  return known->second;
}

void LocationMap::Release(uint32_t source) {
  Source& from = sources_[source];
  if (--from.entries > 0) return;
  source_of_.erase({from.server, from.session});
  free_sources_.push_back(source);
}

LocationMap::Entry LocationMap::Packed(ChunkId chunk, const Replica& replica) {
  static_assert(sizeof(Entry) == 48);
  Entry entry;
  entry.chunk = chunk;
  entry.version = replica.version;
  entry.generation = replica.generation;
  entry.instance = replica.instance;
  entry.source = SourceOf(replica.server, replica.session);
  entry.length = static_cast<uint32_t>(std::min<uint64_t>(replica.length, kMaxLength));
  entry.digest = replica.digest;
  entry.state = static_cast<uint8_t>(proto::ReplicaState_IsValid(replica.state) ? replica.state
                                                                                : proto::REPLICA_STATE_UNKNOWN);
  entry.leaving = replica.leaving;
  return entry;
}

Replica LocationMap::Unpacked(const Entry& entry) const {
  Replica replica;
  replica.server = sources_[entry.source].server;
  replica.session = sources_[entry.source].session;
  replica.version = entry.version;
  replica.generation = entry.generation;
  replica.state = static_cast<proto::ReplicaState>(entry.state);
  replica.length = entry.length;
  replica.digest = entry.digest;
  replica.instance = entry.instance;
  replica.leaving = entry.leaving;
  return replica;
}

LocationMap::Entry* LocationMap::EntryOf(ChunkId chunk, ServerId server) {
  for (Entry& entry : replicas_.Of(chunk)) {
    if (sources_[entry.source].server == server) return &entry;
  }
  return nullptr;
}

// ---- what is asked ---------------------------------------------------------------------------------

bool LocationMap::AnyCorrupt(ChunkId chunk, Version at_least) const {
  return std::ranges::any_of(Of(chunk), [at_least](const Replica& replica) {
    return replica.state == proto::CORRUPT && replica.version >= at_least;
  });
}

std::vector<Replica> LocationMap::Of(ChunkId chunk) const {
  const auto entries = replicas_.Of(chunk);
  std::vector<Replica> out;
  out.reserve(entries.size());
  for (const Entry& entry : entries) out.push_back(Unpacked(entry));
  std::ranges::sort(out, {}, &Replica::server);
  return out;
}

std::optional<Replica> LocationMap::Find(ChunkId chunk, ServerId server) const {
  for (const Entry& entry : replicas_.Of(chunk)) {
    if (sources_[entry.source].server == server) return Unpacked(entry);
  }
  return std::nullopt;
}

std::vector<ChunkId> LocationMap::Next(ChunkId after, size_t limit) const {
  std::vector<ChunkId> out;
  replicas_.Above(after, [&](const Entry& entry) {
    if (!out.empty() && out.back() == entry.chunk) return true;
    if (out.size() == limit) return false;
    out.push_back(entry.chunk);
    return true;
  });
  return out;
}

std::vector<ChunkId> LocationMap::NextOf(ServerId server, ChunkId after, size_t limit) const {
  std::vector<ChunkId> out;
  const auto of = chunks_of_.find(server);
  if (of == chunks_of_.end() || limit == 0) return out;
  of->second.Above(after, [&](ChunkId chunk) {
    out.push_back(chunk);
    return out.size() < limit;
  });
  return out;
}

// ---- what is said ----------------------------------------------------------------------------------

void LocationMap::Update(ChunkId chunk, const Replica& replica) {
  if (replica.state == proto::TOMBSTONE) return Remove(chunk, replica.server);
  if (const auto deleted = deleted_.find({replica.server, chunk}); deleted != deleted_.end()) {
    if (deleted->second == replica.instance && !PICKET_MUTANT(deleted_stays_gone)) return;
    deleted_.erase(deleted);
  }
  Entry* const known = EntryOf(chunk, replica.server);
  if (known == nullptr) {
    const Entry entry = Packed(chunk, replica);
    ++sources_[entry.source].entries;
    replicas_.Insert(entry);
    chunks_of_[replica.server].Insert(chunk);
    return;
  }
  const Replica before = Unpacked(*known);
  if (before.session == replica.session && before.instance == replica.instance) {
    const bool unseals =
        before.state == proto::SEALED && (replica.state == proto::OPEN || replica.state == proto::CREATING);
    if (replica.version < before.version || (replica.version == before.version && unseals)) return;
  }
  const bool was_sealed = before.state == proto::SEALED;
  if (was_sealed && (replica.state != proto::SEALED || replica.version != before.version)) attention_.Add(chunk);
  const bool ordered = before.leaving == Leaving::kOrdered && before.instance == replica.instance;
  const uint32_t source = known->source;
  *known = Packed(chunk, replica);
  known->leaving = ordered ? Leaving::kOrdered : Leaving::kNo;
  ++sources_[known->source].entries;
  Release(source);
}

void LocationMap::Remove(ChunkId chunk, ServerId server) {
  deleted_.erase({server, chunk});
  const Entry* const gone = EntryOf(chunk, server);
  if (gone == nullptr) return;
  if (gone->state == proto::SEALED && gone->leaving == Leaving::kNo) attention_.Add(chunk);
  const uint32_t source = gone->source;
  replicas_.Erase(chunk, *gone);
  Release(source);
  SortedBlocks<ChunkId>& chunks = chunks_of_[server];
  chunks.Erase(chunk, chunks.Of(chunk).front());
}

void LocationMap::Remove(ChunkId chunk, ServerId server, InstanceId instance) {
  const Entry* const replica = EntryOf(chunk, server);
  if (replica == nullptr || replica->instance != instance) return;
  Remove(chunk, server);
  deleted_[{server, chunk}] = instance;
}

void LocationMap::SetLeaving(ChunkId chunk, ServerId server, InstanceId instance, Leaving leaving) {
  Entry* const replica = EntryOf(chunk, server);
  if (replica != nullptr && replica->instance == instance) replica->leaving = leaving;
}

bool LocationMap::EndReport(ServerId server, uint64_t session, ChunkId* after, size_t limit) {
  if (!*after) deleted_.erase(deleted_.lower_bound({server, ChunkId()}), deleted_.upper_bound({server, ChunkId(UINT64_MAX)}));
  // As a rule a new session has named all that the ones before it had: then no entry of theirs is left.
  const auto earlier = [&] {
    auto of = source_of_.lower_bound({server, 0});
    if (of != source_of_.end() && of->first == std::pair(server, session)) ++of;
    return of != source_of_.end() && of->first.first == server;
  };
  if (!earlier()) return true;
  const std::vector<ChunkId> chunks = NextOf(server, *after, limit);
  for (ChunkId chunk : chunks) {
    if (Find(chunk, server)->session != session) Remove(chunk, server);
  }
  if (!chunks.empty()) *after = chunks.back();
  return chunks.size() < limit || !earlier();
}

}  // namespace picket
