#include "master/chunks/state/chunk_view.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "common/base/mutation.h"
#include "master/chunks/state/coded_location.h"
#include "master/chunks/state/deleted_chunks.h"
#include "master/metadata/store/keys.h"

namespace picket {

Worth ChunkView::Judge(ChunkId chunk, const record::Chunk* record, const Replica& replica) const {
  return Judged(chunk, record, replica).worth;
}

JudgedReplica ChunkView::Judged(ChunkId chunk, const record::Chunk* record, const Replica& replica) const {
  const Server* server = servers_.Find(replica.server);
  const bool in_session = server != nullptr && replica.session == server->session;
  const ReplicaFacts facts = FactsOf(replica, server == nullptr ? Incarnation() : server->incarnation);
  JudgedReplica judged{replica, JudgeReplica(record, store_.activations(), facts), in_session, in_session && replica.instance};
  if (record == nullptr && judged.worth == Worth::kAhead) {
    const auto deleted = DeletedRecordOf(store_, chunk);
    if (deleted) judged.worth = JudgeOfDeleted(*deleted, store_.activations(), facts);
  }
  judged.damaged = IsSalvageSource(record, facts, judged.worth);
  return judged;
}

Result<std::optional<ChunkRow>> ChunkView::OwnerOf(ChunkId chunk) const {
  auto record = store_.GetAs<record::Chunk>(keys::Chunk(chunk));
  if (record && *record && IsFragment(**record)) {
    chunk = ChunkId((*record)->fragment_of());
    record = store_.GetAs<record::Chunk>(keys::Chunk(chunk));
  }
  if (!record) return Fail(record.error());
  if (!*record) return std::optional<ChunkRow>();
  return ChunkRow{chunk, std::move(**record)};
}

std::vector<JudgedReplica> ChunkView::Replicas(ChunkId chunk, const record::Chunk* record) const {
  const std::vector<Replica> known = locations_.Of(chunk);
  std::vector<JudgedReplica> out;
  out.reserve(known.size() + (record == nullptr ? 0 : static_cast<size_t>(record->coding().fragments_size())));
  for (const Replica& replica : known) out.push_back(Judged(chunk, record, replica));
  if (record == nullptr) return out;
  for (const proto::Coding::Fragment& fragment : record->coding().fragments()) {
    const record::Chunk own = FragmentRecord(chunk, *record, fragment);
    for (const Replica& replica : locations_.Of(ChunkId(fragment.id()))) {
      JudgedReplica& judged = out.emplace_back(Judged(ChunkId(fragment.id()), &own, replica));
      judged.fragment = ChunkId(fragment.id());
      judged.index = fragment.index();
    }
  }
  for (const record::Member& member : record->members()) {
    const ServerId id(member.server());
    if (std::ranges::find(known, id, &Replica::server) != known.end()) continue;
    const Replica granted{id, 0, Version(record->current()), Generation(record->generation()), proto::OPEN};
    out.push_back({granted, Judge(chunk, record, granted)});
  }
  return out;
}

ServerAvailability ChunkView::AvailabilityOf(ServerId id) const {
  const Server* server = servers_.Find(id);
  if (server == nullptr) return {.duty = servers_.DutyOf(id), .missed = true};
  // Replicas on a disk that cannot be written are replaced like those of a server that leaves, and are read until then.
  const bool failing = server->space.disks() == proto::Space::DISKS_UNWRITABLE && !PICKET_MUTANT(unwritable_leaves);
  const Duty duty = servers_.DutyOf(id);
  return {servers_.LivenessOf(*server), failing && duty == Duty::kInService ? Duty::kLeaving : duty, server->reported,
          servers_.DeadFor(*server, PICKET_MUTANT(repair_waits) ? Nanos(0) : grace_), servers_.IsOverdue(*server)};
}

Redundancy ChunkView::RedundancyOf(ChunkId chunk, const record::Chunk& record) const {
  return JudgeRedundancy(record, Replicas(chunk, &record), [this](ServerId id) { return AvailabilityOf(id); });
}

proto::ChunkLocation ChunkView::Describe(const ChunkRow& chunk, bool all_replicas) const {
  const record::Chunk& record = chunk.record;
  proto::ChunkLocation out;
  out.set_chunk(chunk.id.value);
  out.set_index(record.index());
  out.set_inode(record.inode());
  out.set_version(record.current());
  out.set_minted(record.minted());
  out.set_generation(record.generation());
  out.set_sealed(record.sealed());
  out.set_length(record.length());
  out.set_digest(record.digest());
  out.set_fragment_of(record.fragment_of());
  if (record.has_coding()) *out.mutable_coding() = record.coding();
  if (auto lease = leases_.Find(chunk.id); lease && !record.sealed() && lease->version.value == record.current()) {
    out.set_primary(lease->primary.value);
    out.set_lease_left_ms(static_cast<uint32_t>((lease->end - env_.Now()) / 1ms));
  }
  for (const JudgedReplica& replica : Replicas(chunk.id, &record)) {
    const Server* server = servers_.Find(replica.server);
    const bool dead = server == nullptr || servers_.LivenessOf(*server) == Liveness::kDead;
    if (!all_replicas && (dead || !IsReadable(replica.worth))) continue;
    proto::ReplicaLocation& location = *out.add_replicas();
    location.mutable_hop()->set_server(replica.server.value);
    if (server != nullptr) {
      *location.mutable_hop() = servers_.HopOf(*server);
      location.set_rack(server->rack);
      location.set_last_choice(servers_.DutyOf(replica.server) != Duty::kInService);
    }
    location.set_version(replica.version.value);
    location.set_generation(replica.generation.value);
    location.set_state(replica.state);
    location.set_length(replica.length);
    location.set_counted(IsGood(replica.worth) && !dead);
    location.set_readable(IsReadable(replica.worth) && !dead);
    location.set_worth(std::string(WorthName(replica.worth)));
    if (replica.fragment) ShowAsFragment(record, replica.fragment, replica.index, &location);
  }
  const auto rank = [&](const proto::ReplicaLocation& r) {
    const ServerId id(r.hop().server());
    return std::tuple(!r.readable(), servers_.LivenessOf(id), r.hop().server() != out.primary(),
                      servers_.DutyOf(id) != Duty::kInService, id, r.fragment());
  };
  std::sort(out.mutable_replicas()->pointer_begin(), out.mutable_replicas()->pointer_end(),
            [&rank](const auto* a, const auto* b) { return rank(*a) < rank(*b); });
  if (record.has_coding()) ArrangeCodedLocation(record, all_replicas, &out);
  return out;
}

bool ChunkView::HasOnlyDamagedMembers(const ChunkRow& chunk) const {
  if (chunk.record.sealed() || chunk.record.integrity()) return false;
  const Redundancy redundancy = RedundancyOf(chunk.id, chunk.record);
  const auto is_damaged = [&](const record::Member& member) {
    const auto replica = locations_.Find(chunk.id, ServerId(member.server()));
    return replica && replica->state == proto::CORRUPT && servers_.LivenessOf(replica->server) != Liveness::kDead;
  };
  return redundancy.missing() && redundancy.unclean == 0 && std::ranges::any_of(chunk.record.members(), is_damaged);
}

proto::ChunkCopies ChunkView::CopiesOf(ChunkId chunk, const record::Chunk& record) const {
  proto::ChunkCopies out;
  out.set_chunk(chunk.value);
  out.set_version(record.current());
  out.set_length(record.length());
  out.set_digest(record.digest());
  out.set_chunk_size(record.chunk_size());
  if (record.has_coding()) *out.mutable_coding() = record.coding();
  out.set_incomplete(env_.Now() < servers_.complete_by() || std::ranges::any_of(servers_.all(), [this](const auto& s) {
                       return !s.second.reported && servers_.LivenessOf(s.second) != Liveness::kDead;
                     }));
  std::vector<JudgedReplica> replicas = Replicas(chunk, &record);
  std::erase_if(replicas, [](const JudgedReplica& r) { return !r.damaged && !IsReadable(r.worth); });
  std::ranges::sort(replicas, {}, [this](const JudgedReplica& r) {
    return std::tuple(servers_.LivenessOf(r.server), r.damaged, r.fragment, r.server);
  });
  for (const JudgedReplica& replica : replicas) {
    const Server* server = servers_.Find(replica.server);
    if (server == nullptr || servers_.LivenessOf(*server) == Liveness::kDead) {
      out.set_incomplete(true);
      continue;
    }
    proto::ChunkCopies::Copy& copy = *out.add_copies();
    *copy.mutable_server() = servers_.HopOf(*server);
    copy.set_id(replica.fragment ? replica.fragment.value : chunk.value);
    copy.set_version(replica.version.value);
  }
  return out;
}

bool ChunkView::HasLiveMember(const ChunkRow& chunk) const {
  return std::ranges::any_of(chunk.record.members(), [&](const record::Member& member) {
    return servers_.LivenessOf(ServerId(member.server())) != Liveness::kDead;
  });
}

}  // namespace picket
