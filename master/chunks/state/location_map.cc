#include "master/chunks/state/location_map.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/mutation.h"
#include "common/base/replica_digest.h"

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
  const Source wanted{server, session};
  if (recent_source_ < sources_.size() && sources_[recent_source_].entries > 0 &&
      sources_[recent_source_].key() == wanted.key()) {
    return recent_source_;
  }
  const auto [known, is_new] = source_of_.try_emplace(wanted.key(), static_cast<uint32_t>(sources_.size()));
  if (is_new && free_sources_.empty()) {
    sources_.push_back(wanted);
  } else if (is_new) {
    known->second = free_sources_.back();
    free_sources_.pop_back();
    sources_[known->second] = wanted;
  }
  return recent_source_ = known->second;
}

std::vector<uint32_t> LocationMap::SourcesOf(ServerId server) const {
  std::vector<uint32_t> out;
  for (auto of = source_of_.lower_bound(Source{server}.key());
       of != source_of_.end() && sources_[of->second].server == server; ++of) {
    out.push_back(of->second);
  }
  return out;
}

void LocationMap::Release(ChunkId chunk, const Entry& entry) {
  Source& from = sources_[entry.source];
  from.digest -= ReplicaDigest(chunk, entry, entry.length);
  --entry_count_;
  if (from.hint) --hint_count_;
  if (--from.entries > 0) return;
  source_of_.erase(from.key());
  free_sources_.push_back(entry.source);
}

// Counts it for its source.
LocationMap::Entry LocationMap::Packed(ChunkId chunk, const Replica& replica) {
  Entry entry;
  entry.version = replica.version;
  entry.generation = replica.generation;
  entry.instance = replica.instance;
  entry.source = SourceOf(replica.server, replica.session);
  entry.length = static_cast<uint32_t>(std::min<uint64_t>(replica.length, kMaxLength));
  entry.digest = replica.digest;
  entry.state = static_cast<uint8_t>(proto::ReplicaState_IsValid(replica.state) ? replica.state
                                                                                : proto::REPLICA_STATE_UNKNOWN);
  entry.leaving = replica.leaving;
  ++sources_[entry.source].entries;
  sources_[entry.source].digest += ReplicaDigest(chunk, entry, entry.length);
  ++entry_count_;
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

std::optional<LocationMap::Entry> LocationMap::EntryOf(ChunkId chunk, ServerId server) const {
  std::optional<Entry> found;
  table_.ForEach(chunk, [&](const Entry& entry) {
    if (sources_[entry.source].server == server) found = entry;
  });
  return found;
}

void LocationMap::Erase(ChunkId chunk, const Entry& entry) {
  const auto chunks = chunks_of_.find(sources_[entry.source].server);
  chunks->second.Erase(chunk);
  if (chunks->second.empty()) chunks_of_.erase(chunks);
  table_.Erase(chunk, entry.source);
  Release(chunk, entry);
}

// ---- what is asked ---------------------------------------------------------------------------------

bool LocationMap::AnyCorrupt(ChunkId chunk, Version at_least) const {
  return std::ranges::any_of(Of(chunk), [at_least](const Replica& replica) {
    return replica.state == proto::CORRUPT && replica.version >= at_least;
  });
}

std::vector<Replica> LocationMap::Collect(ChunkId chunk, bool hints) const {
  constexpr size_t kUsualReplicas = 3;
  std::vector<Replica> out;
  table_.ForEach(chunk, [&](const Entry& entry) {
    if (sources_[entry.source].hint != hints && !PICKET_MUTANT(hints_are_hidden)) return;
    out.reserve(kUsualReplicas);
    out.push_back(Unpacked(entry));
  });
  std::ranges::sort(out, {}, &Replica::server);
  return out;
}

std::vector<Replica> LocationMap::Of(ChunkId chunk) const { return Collect(chunk, /*hints=*/false); }

std::optional<Replica> LocationMap::Find(ChunkId chunk, ServerId server) const {
  const std::optional<Entry> entry = EntryOf(chunk, server);
  if (!entry || sources_[entry->source].hint) return std::nullopt;
  return Unpacked(*entry);
}

std::vector<ChunkId> LocationMap::NextOf(ServerId server, ChunkId after, size_t limit) const {
  const auto of = chunks_of_.find(server);
  return of == chunks_of_.end() ? std::vector<ChunkId>() : of->second.Next(after, limit);
}

// ---- what is said ----------------------------------------------------------------------------------

void LocationMap::Update(ChunkId chunk, const Replica& replica) {
  if (replica.state == proto::TOMBSTONE) return Remove(chunk, replica.server);
  if (const auto deleted = deleted_.find({replica.server, chunk}); deleted != deleted_.end()) {
    if (deleted->second == replica.instance && !PICKET_MUTANT(deleted_stays_gone)) return;
    deleted_.erase(deleted);
  }
  const std::optional<Entry> known = EntryOf(chunk, replica.server);
  if (!known) {
    table_.Add(chunk, Packed(chunk, replica));
    chunks_of_[replica.server].Insert(chunk);
    ++changes_;
    return;
  }
  if (!sources_[known->source].hint) {
    const Replica before = Unpacked(*known);
    if (before.session == replica.session && before.instance == replica.instance) {
      const bool unseals =
          before.state == proto::SEALED && (replica.state == proto::OPEN || replica.state == proto::CREATING);
      if (replica.version < before.version || (replica.version == before.version && unseals)) return;
    }
    const bool was_sealed = before.state == proto::SEALED;
    if (was_sealed && (replica.state != proto::SEALED || replica.version != before.version)) attention_.Add(chunk);
  }
  const bool ordered = known->leaving == Leaving::kOrdered && known->instance == replica.instance;
  Entry entry = Packed(chunk, replica);
  entry.leaving = ordered ? Leaving::kOrdered : Leaving::kNo;
  if (entry != *known) ++changes_;
  table_.Replace(chunk, known->source, entry);
  Release(chunk, *known);
}

void LocationMap::Remove(ChunkId chunk, ServerId server) {
  deleted_.erase({server, chunk});
  const std::optional<Entry> gone = EntryOf(chunk, server);
  if (!gone) return;
  const bool counted = !sources_[gone->source].hint && gone->state == proto::SEALED && gone->leaving == Leaving::kNo;
  if (counted) attention_.Add(chunk);
  Erase(chunk, *gone);
  ++changes_;
}

void LocationMap::Remove(ChunkId chunk, ServerId server, InstanceId instance) {
  const std::optional<Replica> replica = Find(chunk, server);
  if (!replica || replica->instance != instance) return;
  Remove(chunk, server);
  deleted_[{server, chunk}] = instance;
}

void LocationMap::SetLeaving(ChunkId chunk, ServerId server, InstanceId instance, Leaving leaving) {
  std::optional<Entry> entry = EntryOf(chunk, server);
  if (!entry || entry->instance != instance || sources_[entry->source].hint) return;
  entry->leaving = leaving;
  table_.Replace(chunk, entry->source, *entry);
  ++changes_;
}

bool LocationMap::EndReport(ServerId server, uint64_t session, ChunkId* after, size_t limit) {
  if (!*after) deleted_.erase(deleted_.lower_bound({server, ChunkId()}), deleted_.upper_bound({server, ChunkId(UINT64_MAX)}));
  const auto is_earlier = [&](uint32_t source) { return sources_[source].hint || sources_[source].session != session; };
  // As a rule a new session has named all that the ones before it had: then no entry of theirs is left.
  const auto earlier = [&] { return std::ranges::any_of(SourcesOf(server), is_earlier); };
  if (!earlier()) return true;
  const std::vector<ChunkId> chunks = NextOf(server, *after, limit);
  for (ChunkId chunk : chunks) {
    if (is_earlier(EntryOf(chunk, server)->source)) Remove(chunk, server);
  }
  if (!chunks.empty()) *after = chunks.back();
  return chunks.size() < limit || !earlier();
}

bool LocationMap::RemoveServer(ServerId server, size_t limit) {
  for (const ChunkId chunk : NextOf(server, ChunkId(), limit)) Remove(chunk, server);
  return !chunks_of_.contains(server);
}

// ---- hints -----------------------------------------------------------------------------------------

void LocationMap::AdoptHints(LocationMap standby) {
  PICKET_CHECK(entry_count_ == 0);
  table_ = std::move(standby.table_);
  chunks_of_ = std::move(standby.chunks_of_);
  sources_ = std::move(standby.sources_);
  free_sources_ = std::move(standby.free_sources_);
  entry_count_ = hint_count_ = standby.entry_count_;
  for (const auto& [key, source] : standby.source_of_) {
    sources_[source].hint = true;
    source_of_[sources_[source].key()] = source;
  }
}

uint64_t LocationMap::SessionOfHints(ServerId server) const {
  std::vector<uint32_t> hints = SourcesOf(server);
  std::erase_if(hints, [this](uint32_t source) { return !sources_[source].hint; });
  return hints.size() == 1 ? sources_[hints.front()].session : 0;
}

void LocationMap::DropHint(ChunkId chunk, ServerId server) {
  if (const auto entry = EntryOf(chunk, server); entry && sources_[entry->source].hint) Erase(chunk, *entry);
}

bool LocationMap::ConfirmHints(ServerId server, uint64_t session, uint64_t digest) {
  const auto hints = source_of_.find(Source{.server = server, .session = SessionOfHints(server), .hint = true}.key());
  if (hints == source_of_.end()) return digest == 0;
  const uint32_t position = hints->second;
  Source& source = sources_[position];
  if (source.digest != digest && !PICKET_MUTANT(hints_need_digest)) return false;
  source_of_.erase(hints);
  source.session = session;
  source.hint = false;
  source.confirmed = true;
  source_of_[source.key()] = position;
  hint_count_ -= source.entries;
  ++changes_;
  return true;
}

void LocationMap::DropHints(size_t limit) {
  const auto source = std::ranges::find_if(sources_, [](const Source& s) { return s.hint && s.entries > 0; });
  if (source == sources_.end()) return;
  const ServerId server = source->server;
  const std::vector<ChunkId> chunks =
      NextOf(server, dropped_up_to_.first == server ? dropped_up_to_.second : ChunkId(), limit);
  for (const ChunkId chunk : chunks) DropHint(chunk, server);
  dropped_up_to_ = {server, chunks.size() < limit ? ChunkId() : chunks.back()};
}

}  // namespace picket
