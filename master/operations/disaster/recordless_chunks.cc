#include "master/operations/disaster/recordless_chunks.h"

#include <utility>

namespace picket {

std::optional<Replica> RecordlessSurvey::Newest(ChunkId chunk) const {
  std::optional<Replica> newest;
  for (const Replica& replica : t_.locations.Of(chunk)) {
    if (t_.servers.LivenessOf(replica.server) == Liveness::kDead || replica.state == proto::CORRUPT) continue;
    if (!newest || std::pair(replica.version, replica.length) > std::pair(newest->version, newest->length)) {
      newest = replica;
    }
  }
  return newest;
}

Task<Result<proto::DescribeFragmentsResponse>> RecordlessSurvey::Ask(ServerId server, const std::vector<ChunkId>& ids,
                                                                     uint64_t prefix) {
  proto::DescribeFragmentsRequest request;
  for (const ChunkId id : ids) request.add_chunks(id.value);
  request.set_whole(true);
  request.set_prefix(prefix);
  return t_.orders.Send<proto::DescribeFragmentsResponse>(proto::DESCRIBE_FRAGMENTS, server,
                                                          t_.servers.Find(server)->incarnation, t_.orders.NewAttempt(),
                                                          std::move(request), FragmentAdopter::kDescribeTimeout);
}

Task<bool> RecordlessSurvey::BeginsWith(ChunkId chunk, record::Chunk prefix) {
  const std::optional<Replica> replica = Newest(chunk);
  if (!replica || replica->length < prefix.length()) co_return false;
  const auto response = co_await Ask(replica->server, std::vector{chunk}, prefix.length());
  co_return response && response->whole_size() == 1 && response->whole(0).has_prefix_digest() &&
      response->whole(0).prefix_digest() == prefix.digest();
}

Task<Status> RecordlessSurvey::AddPage(std::vector<ChunkId> ids, RecordlessChunks* found) {
  PICKET_CO_ASSIGN(headers, co_await t_.fragments.ReadHeaders(ids));
  std::map<ServerId, std::vector<ChunkId>> whole;
  for (const ChunkId id : ids) {
    const std::optional<Replica> replica = Newest(id);
    const auto header = headers.find(id);
    if (!replica || (header != headers.end() && !header->second)) continue;
    if (header == headers.end()) {
      (*found)[id].generation = replica->generation;
      (*found)[id].length = replica->length;
      if (replica->state == proto::SEALED) (*found)[id].digest = replica->digest;
      whole[replica->server].push_back(id);
      continue;
    }
    const proto::CodedChunk& of = *header->second;
    RecordlessChunk& chunk = (*found)[ChunkId(of.chunk())];
    // Of two attempts at a conversion, the later one counts.
    if (chunk.coded && chunk.coded->coding().fragments(0).id() != of.coding().fragments(0).id())
      chunk.fragments.clear();
    chunk.coded = of;
    chunk.fragments.push_back(id);
    chunk.generation = replica->generation;
    chunk.length = of.length();
    chunk.chunk_size = of.chunk_size();
  }
  for (const auto& [server, asked] : whole) {
    const auto response = co_await Ask(server, asked, 0);
    if (!response) continue;  // they stay as they are
    for (const proto::DescribeFragmentsResponse::Whole& described : response->whole()) {
      const auto chunk = found->find(ChunkId(described.id()));
      if (chunk == found->end()) continue;
      chunk->second.inode = InodeId(described.inode());
      chunk->second.chunk_size = described.chunk_size();
    }
  }
  co_return Status();
}

Task<Result<RecordlessChunks>> RecordlessSurvey::Find() {
  RecordlessChunks found;
  for (ChunkId after;; co_await env_.Sleep(0ns)) {
    const std::vector<ChunkId> step = t_.locations.Next(after, FragmentAdopter::kMaxPerRequest);
    std::vector<ChunkId> recordless;
    for (const ChunkId id : step) {
      if (t_.adopter.AheadOf(id, nullptr).empty()) continue;
      PICKET_CO_ASSIGN(record, t_.chunks.Get(id));
      if (!record) recordless.push_back(id);
    }
    if (!recordless.empty()) PICKET_CO_TRY(co_await AddPage(std::move(recordless), &found));
    if (step.size() < FragmentAdopter::kMaxPerRequest) co_return found;
    after = step.back();
  }
}

}  // namespace picket
