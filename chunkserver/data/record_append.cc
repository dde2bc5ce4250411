#include "chunkserver/data/record_append.h"

#include <fmt/format.h>

#include "chunkserver/fence/blame.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/base/piece_crcs.h"
#include "common/rpc/transfer_watch.h"

namespace picket::cs {
namespace {

constexpr size_t kMaxGroup = 256;  // requests
constexpr size_t kMaxRun = 64;     // records
constexpr uint64_t kSmallFrame = kRecordHeaderSize + (64 << 10);
// A packet has the time of its first record: the others get neither much less than they asked for, nor much more.
constexpr Nanos kDeadlineSpread = 100ms;

RecordId IdOf(const RecordHeader& header) { return {ClientId(header.client), header.sequence}; }

uint64_t Room(const Replica& replica) { return replica.file->slot().chunk_size - replica.file->length(); }

void SetBytes(Buffer bytes, MutationService::Packet* packet) {
  for (const uint32_t crc : PieceCrcs(packet->request.offset(), bytes.view())) packet->request.add_piece_crcs(crc);
  packet->bytes = std::move(bytes);
}

// Passes the progress of one packet on to every request that is in it.
struct GroupProgress final : ProgressSink {
  void OnProgress(uint64_t) override {
    for (const ProgressReport& report : reports) report();
  }
  std::vector<ProgressReport> reports;
};

}  // namespace

Error RecordAppendService::Blame(Error e) const { return BlameSelf(std::move(e), self_.server); }

Status RecordAppendService::ReadHeaders(Append* append) {
  const proto::AppendRecordRequest& request = append->request;
  auto& headers = append->headers;
  if (!append->run) {
    const auto length = static_cast<uint32_t>(append->payload.size());
    headers.push_back({.length = length, .client = request.token().holder(), .sequence = request.sequence(), .crc = request.crc()});
    return {};
  }
  const auto refuse = [&](Code code, std::string_view why) {
    return Fail(code, fmt::format("chunk {}: record {} of a run {}", ToHex(request.token().chunk()), headers.size() + 1, why));
  };
  std::string_view rest = append->payload.view();
  do {
    if (rest.size() < kRecordHeaderSize) return refuse(Code::kInvalidArgument, "has no header");
    const auto header = DecodeRecordHeader(rest);
    if (!header) return refuse(Code::kCorrupt, "has a header that is damaged as received");
    if (header->padding || header->frame_size() > rest.size()) return refuse(Code::kInvalidArgument, "is no whole record");
    if (headers.size() == kMaxRun) return refuse(Code::kInvalidArgument, "is one too many");
    const bool follows = header->client == request.token().holder() && (headers.empty() || header->sequence > headers.back().sequence);
    if (!follows && !PICKET_MUTANT(run_identity)) return refuse(Code::kInvalidArgument, "is not a later one of the token's holder");
    headers.push_back(*header);
    rest.remove_prefix(header->frame_size());
  } while (!rest.empty());
  return {};
}

void RecordAppendService::OnAppend(RpcRequest request, Responder responder) {
  Append append;
  append.request = std::move(request.As<proto::AppendRecordRequest>());
  append.payload = request.payload.buffer();
  append.run = request.method == proto::APPEND_RECORDS;
  // Names nobody, as VerifyRecords.
  if (Status read = ReadHeaders(&append); !read) return responder.Reply(Result<RpcReply>(Fail(read.error())));
  if (append.size() >= MutationService::kTimedPacketBytes) append.arrived = env_.Now();
  append.deadline = request.deadline.at;
  append.progress = std::move(request.deadline.progress);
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
  packet.small = append.size() <= kSmallFrame;
  packet.deadline = append.deadline;
  packet.progress = append.progress;
  *packet.request.mutable_token() = append.request.token();
  packet.request.set_target_incarnation(append.request.target_incarnation());
  packet.request.set_serial(replica.last_serial + 1);
  packet.request.set_offset(replica.marks().length);
  packet.request.set_acked_length(replica.known_acked);
  packet.request.set_sync(append.request.sync());
  return packet;
}

Status RecordAppendService::VerifyRecords(const Append& append, uint64_t chunk_size) const {
  const ChunkId chunk(append.request.token().chunk());
  if (append.request.token().mode() != proto::RECORD_APPEND) {
    return Fail(
        Error(Code::kInvalidArgument, "chunk " + ToString(chunk) + ": the token is not of a record-append session")
            .WithNextStep("open the file for record append"));
  }
  std::string_view rest = append.payload.view();
  for (const RecordHeader& header : append.headers) {
    if (header.length == 0 || header.length > MaxRecord(chunk_size)) {
      return Fail(Code::kInvalidArgument, fmt::format("chunk {}: a record has 1 to {} bytes in chunks of {}, this one has {}",
                                                      ToString(chunk), MaxRecord(chunk_size), chunk_size, header.length));
    }
    if (append.run) rest.remove_prefix(kRecordHeaderSize);
    if (Crc32c(rest.substr(0, header.length)) != header.crc && !PICKET_MUTANT(record_crc)) {
      return Fail(Error(Code::kCorrupt, fmt::format("chunk {}: record {} does not match its checksum as received",
                                                    ToString(chunk), header.sequence))
                      .WithNextStep("check the sender's memory and network"));
    }
    rest.remove_prefix(header.length);
  }
  return {};
}

Status RecordAppendService::Judge(const Replica& replica, const Append& append, Packet* packet) const {
  if (Status judged = mutations_.Judge(replica, packet); !judged) return Fail(Blame(std::move(judged).error()));
  // Names nobody when the bytes were damaged on the way: who did it cannot be told.
  return VerifyRecords(append, replica.file->slot().chunk_size);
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

// The packets that are under way end, or time out, once no more follow them. Their progress is that of the records
// behind them. A client that takes no progress notices is kept waiting only while that leaves time to forward.
Task<> RecordAppendService::AwaitRouteChange(ReplicaPtr replica, Waiting* waiting) {
  constexpr Nanos kTimeToForward = 8s;
  Mono reported = env_.Now();
  while (mutations_.ShouldLeaveStar(*replica) && env_.Now() + kTimeToForward < waiting->front().deadline) {
    co_await env_.Sleep(2ms);
    const Nanos held = env_.Now() - reported;
    if (held < TransferWatch::kPeriod) continue;
    reported += held;
    for (Append& append : *waiting) {
      if (append.progress.sink.expired()) continue;
      append.progress();
      append.deadline += held;
    }
  }
}

Task<> RecordAppendService::Turn(ReplicaPtr replica, FifoLock::Ticket ticket) {
  co_await ticket.Wait();
  Waiting& waiting = waiting_.at(replica->chunk);  // only this turn removes it
  if (mutations_.ShouldLeaveStar(*replica)) {
    ticket.Release();
    co_await AwaitRouteChange(replica, &waiting);
    ticket = replica->lock().Enqueue();
    co_await ticket.Wait();
  }
  std::vector<Append> group;
  group.push_back(std::move(waiting.front()));
  waiting.pop_front();

  Packet packet = NextPacket(*replica, group[0]);
  const Status judged = Judge(*replica, group[0], &packet);
  Result<RecordsPtr> records;
  if (judged) {
    records = co_await RecordsOf(replica);
  } else {
    records = Fail(judged.error());
  }
  const bool is_new = records && IsNew(group[0], (*records)->window, {});
  const bool appends = is_new && !(*records)->torn && group[0].size() <= Room(*replica);
  if (appends) Gather(*replica, (*records)->window, &waiting, &group);
  if (waiting.empty()) {
    waiting_.erase(replica->chunk);
  } else {
    env_.Spawn(Turn(replica, replica->lock().Enqueue()));
  }
  if (appends) co_return co_await Write(replica, std::move(ticket), std::move(packet), *records, std::move(group));

  Result<proto::AppendRecordResponse> answer;
  if (!records) {
    answer = Fail(records.error());
  } else if (is_new) {
    answer = Fail(co_await FillUp(replica, std::move(ticket), std::move(packet), *records, group[0].size()));
  } else if (group[0].run) {
    answer->set_singly(true);
  } else if (auto found = (*records)->window.Find(IdOf(group[0].headers[0]), group[0].request.known_end()); !found) {
    answer = Fail(Blame(std::move(found).error()));
  } else {
    env_.Reached("record_answered_again");
    answer = co_await AnswerAgain(replica, std::move(ticket), std::move(packet), **found);
  }
  group[0].responder.Reply(answer);
}

bool RecordAppendService::IsNew(const Append& append, const RecordWindow& window, std::span<const Append> group) {
  const auto unknown = [&](const RecordHeader& header) {
    const auto found = window.Find(IdOf(header), append.request.known_end());
    return found && !*found;
  };
  const auto overlaps = [&mine = append.headers](const Append& other) {
    return other.headers.front().client == mine.front().client && other.headers.front().sequence <= mine.back().sequence &&
           mine.front().sequence <= other.headers.back().sequence;
  };
  const auto looked_at = std::span(append.headers.data(), PICKET_MUTANT(run_dedup) ? 1 : append.headers.size());
  return std::ranges::all_of(looked_at, unknown) && std::ranges::none_of(group, overlaps);
}

void RecordAppendService::Gather(const Replica& replica, const RecordWindow& window, Waiting* waiting,
                                 std::vector<Append>* group) const {
  if (waiting->empty()) return;
  group->reserve(std::min(kMaxGroup, 1 + waiting->size()));
  const Append& first = group->front();
  const uint64_t room = std::min<uint64_t>(Room(replica), kMaxFramePayload);
  Packet alone = NextPacket(replica, first);  // each is judged in it, with its own tokens
  for (uint64_t size = first.size(); !waiting->empty() && group->size() < kMaxGroup; waiting->pop_front()) {
    Append& next = waiting->front();
    size += next.size();
    if (size > room || next.request.sync() != first.request.sync()) return;
    if (std::chrono::abs(next.deadline - first.deadline) > kDeadlineSpread) return;
    *alone.request.mutable_token() = next.request.token();
    alone.request.set_target_incarnation(next.request.target_incarnation());
    if (!Judge(replica, next, &alone) && !PICKET_MUTANT(record_group_fence)) return;
    if (!IsNew(next, window, *group) && !PICKET_MUTANT(record_group_dedup)) return;
    group->push_back(std::move(next));
  }
}

Buffer RecordAppendService::FramesOf(const std::vector<Append>& group) const {
  if (group.size() == 1 && group[0].run) return group[0].payload;
  uint64_t size = 0;
  for (const Append& append : group) size += append.size();
  Buffer frames = env_.Allocate(size);
  std::byte* at = frames.data();
  for (const Append& append : group) {
    if (!append.run) std::memcpy(at, EncodeRecordHeader(append.headers[0]).data(), kRecordHeaderSize);
    at += append.size();
    std::memcpy(at - append.payload.size(), append.payload.data(), append.payload.size());
  }
  return frames;
}

Task<> RecordAppendService::Write(ReplicaPtr replica, FifoLock::Ticket ticket, Packet packet, RecordsPtr records,
                                  std::vector<Append> group) {
  SetBytes(FramesOf(group), &packet);
  const uint64_t size = packet.bytes.size();
  size_t count = 0;
  for (const Append& append : group) count += append.headers.size();
  packet.small = size / count <= kSmallFrame;
  if (group.size() == 1) packet.arrived = group[0].arrived;  // an appender knows only its own request's size
  const auto progress = group.size() > 1 ? std::make_shared<GroupProgress>() : nullptr;
  if (progress) {
    progress->reports.reserve(group.size());
    for (Append& append : group) progress->reports.push_back(std::move(append.progress));
    packet.progress = {progress};
  }
  packet.applied = [&records, &group](uint64_t) {
    for (const Append& append : group) {
      for (const RecordHeader& header : append.headers) records->window.Note(IdOf(header), header.frame_size());
    }
  };
  Result<proto::AppendRecordResponse> answer;
  answer->set_offset(packet.request.offset());
  answer->set_length(packet.request.offset() + size);
  const auto written = co_await mutations_.Process(std::move(replica), std::move(ticket), std::move(packet));
  if (!written) answer = Fail(written.error());
  if (written) *answer->mutable_members() = written->members();
  for (Append& append : group) {
    append.responder.Reply(answer);
    if (answer) answer->set_offset(answer->offset() + append.size());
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

Task<Result<proto::LookupRecordResponse>> RecordAppendService::Lookup(proto::LookupRecordRequest request,
                                                                      Deadline deadline) {
  const ChunkId chunk(request.chunk());
  LockedReplica l = co_await store_.Locked(chunk);
  const Version version(request.version());
  if (Status judged = FenceSource(l.marks, version); !judged) {
    if (judged.error().code != Code::kNotFound) co_return Fail(Blame(std::move(judged).error()));
    l.ticket.Release();
    auto found =
        co_await coded_.LookupRecord(std::move(request), std::move(deadline.progress), std::move(judged).error());
    if (!found) co_return Fail(Blame(std::move(found).error()));
    co_return found;
  }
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
