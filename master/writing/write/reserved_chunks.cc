#include "master/writing/write/reserved_chunks.h"

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "master/chunks/servers/placement.h"

namespace picket {

bool ReservedChunks::Stands(const ChunkWriter& writer) const {
  const auto session = sessions_.Find(writer.inode);
  return session && session->generation == writer.generation && session->Holds(writer.holder);
}

bool ReservedChunks::Stands(const Reserved& reserved) const {
  constexpr Nanos kLongest = 10min;
  if (!reserved.whole) return Stands(reserved.writer);
  const auto congested = [this](const record::Member& member) {
    const Server* server = servers_.Find(ServerId(member.server()));
    return server != nullptr && servers_.CongestionOf(*server) > 0ns;
  };
  const Nanos age = env_.Now() - reserved.whole->reserved;
  const uint64_t mebibytes = std::max<uint64_t>((reserved.whole->bytes + kMaxFramePayload - 1) / kMaxFramePayload, 1);
  const Nanos usual = kWholeStands * static_cast<int64_t>(mebibytes);
  if (age >= usual && (age >= kLongest || std::ranges::none_of(reserved.record.members(), congested))) {
    reserved.expired = true;
  }
  return !reserved.expired;
}

bool ReservedChunks::Stands(ChunkId chunk) const {
  const auto it = reserved_.find(chunk);
  return it != reserved_.end() && Stands(it->second);
}

auto ReservedChunks::Forget(std::map<ChunkId, Reserved>::iterator it) -> decltype(it) {
  if (const auto& whole = it->second.whole; whole && whole->bytes > 0) {
    for (const record::Member& member : it->second.record.members()) backlog_.Remove(ServerId(member.server()), *whole);
  }
  return reserved_.erase(it);
}

void ReservedChunks::ForgetSome() {
  auto it = reserved_.upper_bound(looked_at_);
  for (int i = 0; i < kLookedAt && it != reserved_.end(); ++i) {
    looked_at_ = it->first;
    it = Stands(it->second) ? std::next(it) : Forget(it);
  }
  if (it == reserved_.end()) looked_at_ = ChunkId();
}

std::optional<proto::WriteGrant> ReservedChunks::Reserve(const proto::FileStatus& file, Generation generation,
                                                         ClientId holder, const std::string& preferred_host,
                                                         const std::string& user) {
  ForgetSome();
  const ChunkWriter writer{ChunkId(), InodeId(file.inode()), generation, holder, user};
  if (!Stands(writer)) return std::nullopt;
  const FileLayout layout{file.replication(), file.chunk_size()};
  const std::vector<ServerId> members = Members(layout, preferred_host);
  if (members.empty()) return std::nullopt;
  return Keep(writer, layout, members, std::nullopt);
}

std::optional<proto::WriteGrant> ReservedChunks::ReserveWhole(Namespace* names, const proto::CreateRequest& request,
                                                              FileLayout layout, const std::string& user, Placed* last) {
  ForgetSome();
  if (last->members.empty() || last->layout != layout || last->bytes >= kSharedBytes) {
    *last = {layout, MembersOfWhole(layout, request)};
  }
  last->bytes += request.expected_bytes();
  const std::vector<ServerId>& members = last->members;
  const size_t room = request.expected_bytes() > 0 ? kMostForWhole : kMostForWhole / 2;
  if (members.empty() || reserved_.size() >= room) return std::nullopt;
  if (request.expected_bytes() > PutLimit(layout, members)) return std::nullopt;
  const InodeId inode = names->NewId();
  auto grant = Keep({ChunkId(), inode, sessions_.NewGeneration(inode), ClientId(request.holder()), user}, layout, members,
                    PutBacklog::Put{request.expected_bytes(), env_.Now()});
  if (user.empty()) grant.mutable_token()->set_account(request.caller().user());
  return grant;
}

std::vector<ServerId> ReservedChunks::Members(FileLayout layout, const std::string& preferred_host) const {
  PlacementRequest place;
  place.preferred_host = preferred_host;
  place.count = layout.replication;
  place.chunk_bytes = layout.chunk_size;
  place.tie = env_.Random();
  std::vector<ServerId> members = Place(place, servers_.Candidates());
  if (members.size() < place.count) members.clear();
  return members;
}

std::vector<ServerId> ReservedChunks::MembersOfWhole(FileLayout layout, const proto::CreateRequest& request) const {
  if (!request.accepts_fewer_replicas() || PICKET_MUTANT(whole_when_degraded)) return Members(layout);
  PlacementRequest place{.count = layout.replication, .chunk_bytes = layout.chunk_size, .tie = env_.Random()};
  for (const proto::Hop& hop : request.unreachable()) {
    if (place.exclude.size() == servers_.all().size()) break;
    if (servers_.IsUp(ServerId(hop.server()), Incarnation(hop.incarnation()))) place.exclude.emplace_back(hop.server());
  }
  std::vector<PlacementCandidate> candidates = servers_.Candidates();
  for (PlacementCandidate& candidate : candidates) {
    if (!PICKET_MUTANT(place_by_backlog)) candidate.backlog = backlog_.Of(candidate.server, env_.Now());
    if (candidate.slow) candidate.backlog += PutBacklog::kOfSlowServer;
  }
  std::vector<ServerId> members = Place(place, candidates);
  // Soon after a start, the missing servers may be about to register. Adding a chunk waits for them.
  const bool more_expected = members.size() + place.exclude.size() < place.count && env_.Now() < servers_.complete_by();
  if (more_expected || members.size() < std::min(min_write_replicas_, layout.replication)) members.clear();
  return members;
}

uint64_t ReservedChunks::PutLimit(FileLayout layout, const std::vector<ServerId>& members) const {
  // A congested server gets one packet at a time from each writer.
  const bool large = std::ranges::all_of(members, [this](ServerId id) {
    const Server& server = *servers_.Find(id);
    return (server.takes_large_puts || PICKET_MUTANT(large_put_members)) && servers_.CongestionOf(server) == 0ns;
  });
  return large ? std::min<uint64_t>(layout.chunk_size, kMaxPutPayload) : kMaxFramePayload;
}

proto::WriteGrant ReservedChunks::Keep(ChunkWriter writer, FileLayout layout, const std::vector<ServerId>& members,
                                       std::optional<PutBacklog::Put> whole) {
  writer.chunk = chunks_.NewId();
  record::Chunk record;
  const Version first = chunks_.NextVersion(record);
  record.set_inode(writer.inode.value);
  record.set_minted(first.value);
  record.set_current(first.value);
  record.set_generation(writer.generation.value);
  record.set_chunk_size(layout.chunk_size);
  record.set_replication(layout.replication);
  for (ServerId id : members) {
    record::Member* member = record.add_members();
    member->set_server(id.value);
    member->set_incarnation(servers_.Find(id)->incarnation.value);
    servers_.NoteCreation(id);
    if (whole && whole->bytes > 0) backlog_.Add(id, *whole);
  }
  TraceChunk(env_, ProtocolEvent::Kind::kVersionMinted, writer.chunk, record);
  proto::WriteGrant grant = giver_.ToGrant(writer, record, 0);
  grant.set_max_put_bytes(static_cast<uint32_t>(PutLimit(layout, members)));
  reserved_.emplace(writer.chunk, Reserved{writer, std::move(record), whole});
  return grant;
}

std::optional<record::Chunk> ReservedChunks::Find(const ChunkWriter& writer) const {
  const auto it = reserved_.find(writer.chunk);
  if (it == reserved_.end() || it->second.writer.inode != writer.inode) return std::nullopt;
  const bool same = it->second.writer.generation == writer.generation && it->second.writer.holder == writer.holder;
  if ((!same || !Stands(writer)) && !PICKET_MUTANT(reservation_stands)) return std::nullopt;
  return it->second.record;
}

std::optional<record::Chunk> ReservedChunks::TakeWhole(ChunkId chunk, ClientId holder, const std::string& user) {
  const auto it = reserved_.find(chunk);
  if (it == reserved_.end() || !it->second.whole || it->second.writer.holder != holder) return std::nullopt;
  if (it->second.writer.user != user && !PICKET_MUTANT(reservation_user)) return std::nullopt;
  std::optional<record::Chunk> record;
  if (Stands(it->second) || PICKET_MUTANT(whole_stands)) record = it->second.record;
  if (!PICKET_MUTANT(whole_once)) Forget(it);
  return record;
}

}  // namespace picket
