#include "chunkserver/record_append.h"

#include "chunkserver/blame.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/base/piece_crcs.h"

namespace picket::cs {
namespace {

constexpr size_t kMaxGroup = 256;  // records
constexpr uint64_t kSmallFrame = kRecordHeaderSize + (64 << 10);
// A packet has the time of its first record: the others get neither much less than they asked for, nor much more.
constexpr Nanos kDeadlineSpread = 100ms;

uint64_t Room(const Replica& replica) { return replica.file->slot().chunk_size - replica.file->length(); }

void SetBytes(Buffer bytes, MutationService::Packet* packet) {
  for (const uint32_t crc : PieceCrcs(packet->request.offset(), bytes.view())) packet->request.add_piece_crcs(crc);
  packet->bytes = std::move(bytes);
}

}  // namespace

Error RecordAppendService::Blame(Error e) const { return BlameSelf(std::move(e), self_.server); }

void RecordAppendService::OnAppend(RpcRequest request, Responder responder) {
  Append append;
  if (!append.request.ParseFromString(request.body)) {
    Error e(Code::kInvalidArgument, "the request does not parse as its method's message");
    return responder.Reply(Result<RpcReply>(Fail(Blame(std::move(e)))));
  }
  append.record = request.payload.buffer();
  append.deadline = request.deadline;
  const ChunkId chunk(append.request.token().chunk());
  ReplicaPtr replica = store_.Find(chunk);
  if (!replica) {
    Marks none;
    none.chunk = chunk;
    return responder.Reply(Result<RpcReply>(Fail(Blame(FenceMutation(none, self_, MutationTokens()).error()))));
  }
  append.responder = std::move(responder);
  const auto [waiting, first] = waiting_.try_emplace(chunk);
  waiting->second.push_back(std::move(append));
  if (first) env_.Spawn(Turn(replica, replica->lock().Enqueue()));
}

RecordAppendService::Packet RecordAppendService::NextPacket(const Replica& replica, const Append& append) const {
  Packet packet;
  packet.own = true;
  packet.small = append.frame_size() <= kSmallFrame;
  packet.deadline = append.deadline;
  *packet.request.mutable_token() = append.request.token();
  packet.request.set_target_incarnation(append.request.target_incarnation());
  packet.request.set_serial(replica.last_serial + 1);
  packet.request.set_offset(replica.marks().length);
  packet.request.set_acked_length(replica.known_acked);
  packet.request.set_sync(append.request.sync());
  return packet;
}

Status RecordAppendService::VerifyRecord(const Append& append, uint64_t chunk_size) const {
  const ChunkId chunk(append.request.token().chunk());
  if (append.request.token().mode() != proto::RECORD_APPEND) {
    return Fail(
        Error(Code::kInvalidArgument, "chunk " + ToString(chunk) + ": the token is not of a record-append session")
            .WithNextStep("open the file for record append"));
  }
  if (append.record.empty() || append.record.size() > MaxRecord(chunk_size)) {
    return Fail(Code::kInvalidArgument, "chunk " + ToString(chunk) + ": a record has 1 to " +
                                            std::to_string(MaxRecord(chunk_size)) + " bytes in chunks of " +
                                            std::to_string(chunk_size) + ", this one has " +
                                            std::to_string(append.record.size()));
  }
  if (Crc32c(append.record.view()) != append.request.crc() && !PICKET_MUTANT(record_crc)) {
    return Fail(Error(Code::kCorrupt, "chunk " + ToString(chunk) + ": record " +
                                          std::to_string(append.request.sequence()) +
                                          " does not match its checksum as received")
                    .WithNextStep("check the sender's memory and network"));
  }
  return {};
}

Status RecordAppendService::Judge(const Replica& replica, const Append& append, Packet* packet) const {
  if (Status judged = mutations_.Judge(replica, packet); !judged) return Fail(Blame(std::move(judged).error()));
  // Names nobody when the bytes were damaged on the way: who did it cannot be told.
  return VerifyRecord(append, replica.file->slot().chunk_size);
}

Task<Result<RecordAppendService::RecordsPtr>> RecordAppendService::RecordsOf(ReplicaPtr replica) {
  if (Status ready = co_await store_.Use(replica); !ready) {
    if (ready.error().code == Code::kCorrupt) changes_.Changed(replica->chunk);
    co_return Fail(Blame(std::move(ready).error()));
  }
  auto records = co_await windows_.Of(replica);
  if (!records) co_return Fail(Blame(std::move(records).error()));
  co_return records;
}

Task<> RecordAppendService::Turn(ReplicaPtr replica, FifoLock::Ticket ticket) {
  co_await ticket.Wait();
  Waiting& waiting = waiting_.at(replica->chunk);  // only this turn removes it
  std::vector<Append> group;
  group.push_back(std::move(waiting.front()));
  waiting.pop_front();

  Packet packet = NextPacket(*replica, group[0]);
  const Status judged = Judge(*replica, group[0], &packet);
  const Result<RecordsPtr> records = judged ? co_await RecordsOf(replica) : Fail(judged.error());
  auto found = records ? (*records)->window.Find(group[0].id(), group[0].request.known_end()) : Fail(records.error());
  const bool appends = found && !*found && !(*records)->torn && group[0].frame_size() <= Room(*replica);
  if (appends) Gather(*replica, (*records)->window, &waiting, &group);
  if (waiting.empty()) {
    waiting_.erase(replica->chunk);
  } else {
    env_.Spawn(Turn(replica, replica->lock().Enqueue()));
  }
  if (appends) co_return co_await Write(replica, std::move(ticket), std::move(packet), *records, std::move(group));

  Result<proto::AppendRecordResponse> answer;
  if (!found) {
    answer = Fail(records ? Blame(std::move(found).error()) : records.error());
  } else if (*found) {
    env_.Reached("record_answered_again");
    answer = co_await AnswerAgain(replica, std::move(ticket), std::move(packet), **found);
  } else {
    answer = Fail(co_await FillUp(replica, std::move(ticket), std::move(packet), *records, group[0].frame_size()));
  }
  group[0].responder.Reply(answer);
}

void RecordAppendService::Gather(const Replica& replica, const RecordWindow& window, Waiting* waiting,
                                 std::vector<Append>* group) const {
  if (waiting->empty()) return;
  group->reserve(std::min(kMaxGroup, 1 + waiting->size()));
  const Append& first = group->front();
  const uint64_t room = std::min<uint64_t>(Room(replica), kMaxFramePayload);
  Packet alone = NextPacket(replica, first);  // each is judged in it, with its own tokens
  for (uint64_t size = first.frame_size(); !waiting->empty() && group->size() < kMaxGroup; waiting->pop_front()) {
    Append& next = waiting->front();
    size += next.frame_size();
    if (size > room || next.request.sync() != first.request.sync()) return;
    if (std::chrono::abs(next.deadline - first.deadline) > kDeadlineSpread) return;
    *alone.request.mutable_token() = next.request.token();
    alone.request.set_target_incarnation(next.request.target_incarnation());
    if (!Judge(replica, next, &alone) && !PICKET_MUTANT(record_group_fence)) return;
    const auto found = window.Find(next.id(), next.request.known_end());
    const bool is_new = found && !*found && std::ranges::find(*group, next.id(), &Append::id) == group->end();
    if (!is_new && !PICKET_MUTANT(record_group_dedup)) return;
    group->push_back(std::move(next));
  }
}

Task<> RecordAppendService::Write(ReplicaPtr replica, FifoLock::Ticket ticket, Packet packet, RecordsPtr records,
                                  std::vector<Append> group) {
  uint64_t size = 0;
  for (const Append& append : group) size += append.frame_size();
  Buffer frames = env_.Allocate(size);
  std::byte* frame = frames.data();
  for (const Append& append : group) {
    RecordHeader header;
    header.length = static_cast<uint32_t>(append.record.size());
    header.client = append.id().client.value;
    header.sequence = append.id().sequence;
    header.crc = append.request.crc();
    std::memcpy(frame, EncodeRecordHeader(header).data(), kRecordHeaderSize);
    std::memcpy(frame + kRecordHeaderSize, append.record.data(), append.record.size());
    frame += append.frame_size();
  }
  SetBytes(std::move(frames), &packet);
  packet.small = size / group.size() <= kSmallFrame;
  packet.applied = [&records, &group](uint64_t) {
    for (const Append& append : group) records->window.Note(append.id(), append.frame_size());
  };
  Result<proto::AppendRecordResponse> answer;
  answer->set_offset(packet.request.offset());
  answer->set_length(packet.request.offset() + size);
  const auto written = co_await mutations_.Process(std::move(replica), std::move(ticket), std::move(packet));
  if (!written) answer = Fail(written.error());
  for (Append& append : group) {
    append.responder.Reply(answer);
    if (answer) answer->set_offset(answer->offset() + append.frame_size());
  }
}

Task<Result<proto::AppendRecordResponse>> RecordAppendService::AnswerAgain(ReplicaPtr replica, FifoLock::Ticket ticket,
                                                                           Packet behind, RecordWindow::Place place) {
  proto::AppendRecordResponse response;
  response.set_offset(place.offset);
  response.set_was_applied(true);
  response.set_length(std::max(replica->known_acked, place.end));
  const bool everywhere = place.end <= replica->known_acked || PICKET_MUTANT(record_wait_replicated);
  if (everywhere && !behind.request.sync()) co_return response;
  auto answered = co_await mutations_.Process(std::move(replica), std::move(ticket), std::move(behind));
  if (!answered) co_return Fail(std::move(answered).error());
  response.set_length(answered->length());
  co_return response;
}

Task<Error> RecordAppendService::FillUp(ReplicaPtr replica, FifoLock::Ticket ticket, Packet last, RecordsPtr records,
                                        uint64_t wanted) {
  const ChunkId chunk = replica->chunk;
  const uint64_t room = records->torn || PICKET_MUTANT(record_pad) ? 0 : Room(*replica);
  const uint64_t length = last.request.offset() + room;
  last.request.set_sync(false);
  if (room > 0) {
    SetBytes(Buffer::Copy(MakePadding(room)), &last);
    last.applied = [records, room](uint64_t) { records->window.Skip(room); };
  }
  if (room > 0 || length > replica->known_acked) {
    auto answered = co_await mutations_.Process(std::move(replica), std::move(ticket), std::move(last));
    if (!answered) co_return std::move(answered).error();
  }
  // Blames nobody: the chunk did its duty.
  co_return Error(Code::kChunkFull, "chunk " + ToString(chunk) + ": a frame of " + std::to_string(wanted) +
                                        " bytes does not fit any more")
      .WithTokens(wanted, length)
      .WithNextStep("seal the chunk at " + std::to_string(length) + " bytes and append to the next one");
}

Task<Result<proto::LookupRecordResponse>> RecordAppendService::Lookup(proto::LookupRecordRequest request, Mono) {
  const ChunkId chunk(request.chunk());
  LockedReplica l = co_await store_.Locked(chunk);
  const Version version(request.version());
  if (Status judged = FenceSource(l.marks, version); !judged) co_return Fail(Blame(std::move(judged).error()));
  const bool sealed = l.marks.state == ReplicaState::kSealed;
  if (!sealed && !leases_.Held(chunk, version)) {
    co_return Fail(Blame(Error(Code::kNotPrimary, "chunk " + ToString(chunk) +
                                                      ": of an open chunk only the primary knows what was applied")
                             .WithTokens(version.value, l.marks.version.value)
                             .WithNextStep("ask the primary")));
  }
  auto records = co_await RecordsOf(l.replica);
  if (!records) co_return Fail(std::move(records).error());
  auto found = (*records)->window.Find({ClientId(request.client()), request.sequence()}, request.known_end());
  if (!found) co_return Fail(Blame(std::move(found).error()));
  proto::LookupRecordResponse response;
  if (*found && (sealed || (*found)->end <= l.replica->known_acked)) {
    response.set_applied(true);
    response.set_offset((*found)->offset);
  } else {
    response.set_definite(sealed || PICKET_MUTANT(record_lookup_definite));
  }
  co_return response;
}

}  // namespace picket::cs
