#include "client/core/records/record_session.h"

#include <algorithm>

#include "client/core/write/chunk_stream.h"
#include "client/core/write/write_failure.h"
#include "common/base/crc32c.h"
#include "client/core/session/refresh_token.h"
#include "common/base/mutation.h"

namespace picket {

std::shared_ptr<RecordSession> RecordSessions::Of(proto::OpenResponse opened, WriteSessionOptions options) {
  std::erase_if(open_, [](const auto& entry) { return entry.second.expired(); });
  auto& known = open_[InodeId(opened.status().inode())];
  auto session = known.lock();
  if (session && session->usable() && session->file().generation() == Generation(opened.generation())) return session;
  session = std::make_shared<RecordSession>(env_, master_, keeper_, shared_from_this(), std::move(opened),
                                            std::move(options));
  session->file().StartRenewing(session);
  session->idle_watch().Start(session);
  known = session;
  return session;
}

bool RecordSessions::Current(const SessionFile& file) const {
  const auto known = open_.find(file.inode());
  return known == open_.end() || known->second.expired() || &known->second.lock()->file() == &file;
}

std::shared_ptr<const std::set<InodeId>> RecordSessions::WatchReleases() {
  std::erase_if(watches_, [](const auto& watch) { return watch.expired(); });
  auto files = std::make_shared<std::set<InodeId>>(releasing_.begin(), releasing_.end());
  watches_.push_back(files);
  return files;
}

Task<> RecordSessions::AwaitReleases(InodeId file) {
  while (releasing_.contains(file)) co_await released_.Wait();
}

void RecordSessions::BeginRelease(InodeId file) {
  releasing_.insert(file);
  for (const auto& watch : watches_) {
    if (const auto files = watch.lock()) files->insert(file);
  }
}

void RecordSessions::EndRelease(InodeId file) {
  releasing_.erase(releasing_.find(file));
  released_.NotifyAll();
}

RecordSession::RecordSession(Env& env, std::shared_ptr<MasterClient> master, std::shared_ptr<SessionKeeper> keeper,
                             std::shared_ptr<RecordSessions> all, proto::OpenResponse opened,
                             WriteSessionOptions options)
    : env_(env),
      file_{env, std::move(master), std::move(keeper), OpenedSession::Of(std::move(opened)), std::move(options),
            [this] { news_.NotifyAll(); }, {.next_step = "open the file again; it contains every acknowledged record"}},
      all_(std::move(all)),
      channels_(env),
      news_(env),
      moving_(env) {}

void RecordSession::Leave() {
  if (--appenders_ > 0 || file_.finishing) return;
  file_.GiveUp(Error(Code::kInvalidArgument, "the appender was abandoned"));
  if (all_->Current(file_)) file_.StopRenewing();
}

// ---- one record ------------------------------------------------------------------------------------

Task<Result<uint64_t>> RecordSession::Append(std::shared_ptr<RecordSession> self, Buffer bytes, bool sync) {
  if (bytes.empty() || bytes.size() > self->max_record()) {
    co_return Fail(Code::kInvalidArgument, "a record of " + self->file_.options.path + " has 1 to " +
                                               std::to_string(self->max_record()) + " bytes, this one has " +
                                               std::to_string(bytes.size()));
  }
  const auto admitted = co_await self->Admit(1, bytes.size());
  if (!admitted) co_return Fail(admitted.error());
  auto offset = co_await Deliver(self, self->NewRecord(std::move(bytes), sync));
  self->Answered(1, *admitted);
  co_return offset;
}

Task<Result<SendWindow::Request>> RecordSession::Admit(size_t records, uint64_t bytes) {
  PICKET_CO_TRY(Usable());
  if (file_.finishing) co_return Fail(Code::kInvalidArgument, file_.options.path + ": the appender is closed");
  unanswered_ += records;
  const FifoLock::Ticket turn = co_await sending_.Lock();
  while (in_flight_ + records > RecordAppender::kMaxInFlight || !flow_.HasRoom()) co_await news_.Wait();
  in_flight_ += records;
  co_return flow_.Sent(bytes, env_.Now());
}

void RecordSession::Answered(size_t records, const SendWindow::Request& request) {
  flow_.Answered(request, env_.Now());
  in_flight_ -= records;
  unanswered_ -= records;
  news_.NotifyAll();
}

RecordSession::Record RecordSession::NewRecord(Buffer bytes, bool sync) {
  const uint32_t crc = Crc32c(bytes.view());
  return {.bytes = std::move(bytes), .crc = crc, .sequence = all_->NextSequence(), .sync = sync};
}

Task<Result<uint64_t>> RecordSession::Deliver(std::shared_ptr<RecordSession> self, Record record) {
  while (true) {
    PICKET_CO_TRY(self->Usable());
    PlacePtr place = self->place_;
    if (!place) {
      PICKET_CO_TRY(co_await Move(self, nullptr, std::nullopt));
      continue;
    }
    if (record.home && record.home->chunk != place->chunk() && !PICKET_MUTANT(client_record_home)) {
      self->env_.Reached("record_looked_up");
      auto found = co_await self->Lookup(record);
      if (!found) {
        if (found.error().code == Code::kDedupWindowExceeded) co_return Fail(std::move(found).error());
        self->file_.GiveUp(co_await self->file_.Explained(std::move(found).error()));
        co_return Fail(*self->file_.error);
      }
      if (*found) co_return self->Acknowledged(record, nullptr, **found);
      record.home.reset();
      continue;
    }
    if (!record.home || record.home->chunk != place->chunk()) {
      record.home = {place->index, place->chunk(), place->known_end};
    }
    auto answer = co_await self->Send(place, proto::APPEND_RECORD, &record, record.bytes);
    if (answer) co_return self->Acknowledged(record, place, answer->offset());
    Error error = std::move(answer).error();
    if (IsOwnFault(error.code)) co_return Fail(error);
    if (error.code == Code::kChunkFull) record.home.reset();  // definitely not there
    PICKET_CO_TRY(co_await Move(self, place, std::move(error)));
  }
}

Task<Result<proto::AppendRecordResponse>> RecordSession::Send(PlacePtr place, proto::Method method,
                                                              const Record* record, Buffer payload) {
  if (auto cause = recovery_.LeaveSlowMember(*place)) co_return Fail(std::move(*cause));
  proto::AppendRecordRequest request;
  place->Sign(&request);
  request.set_known_end(record->home->known_end);
  request.set_sync(record->sync);
  if (method == proto::APPEND_RECORD) {  // a run has these in its frames
    request.set_sequence(record->sequence);
    request.set_crc(record->crc);
  }
  auto channel = channels_.Get(place->endpoint());
  const Mono sent = env_.Now();
  auto reply = co_await channel->Call(method, request.SerializeAsString(), Payload(payload),
                                      request.sync() ? ChunkStream::kSyncTimeout : ChunkStream::kPacketTimeout);
  if (!reply) co_return Fail(std::move(reply).error());
  proto::AppendRecordResponse response;
  if (!response.ParseFromString(reply->body)) {
    co_return Fail(Code::kCorrupt,
                   "the answer of the chunkserver at " + place->endpoint().ToString() + " does not parse");
  }
  place->known_end = std::max(place->known_end, response.length());
  const Mono now = env_.Now();
  place->Observe({payload.size(), now - sent, channel->local()}, response.members(), now);
  co_return response;
}

Task<Status> RecordSession::Flush(std::shared_ptr<RecordSession> self) {
  PICKET_CO_TRY(self->Usable());
  if (!self->usable()) co_return Fail(Code::kInvalidArgument, self->file_.options.path + ": the appender is closed");
  // A chunk that is not the present one is sealed, or was never answered for.
  const PlacePtr first = self->place_;
  for (PlacePtr place = first; place && place->chunk() == first->chunk(); place = self->place_) {
    if (place->grant().chain_size() == 1) break;
    proto::WritePacketRequest request;
    place->Sign(&request);
    auto channel = self->channels_.Get(place->endpoint());
    auto told =
        co_await channel->Call<proto::WritePacketResponse>(proto::WRITE_PACKET, request, ChunkStream::kPacketTimeout);
    if (told) {
      self->Progressed();
      break;
    }
    PICKET_CO_TRY(co_await Move(self, place, std::move(told).error()));
    PICKET_CO_TRY(self->Usable());
  }
  co_return Status();
}

uint64_t RecordSession::Acknowledged(const Record& record, const PlacePtr& by, uint64_t offset) {
  ProtocolEvent e{};
  e.kind = ProtocolEvent::Kind::kRecordAcknowledged;
  e.chunk = record.home->chunk;
  e.generation = file_.generation();
  if (by) {
    e.server = by->primary();
    e.version = by->version();
    NoteTail(record, *by, offset);
  }
  e.length = offset;
  e.value = record.sequence;
  env_.Trace(e);
  Progressed();
  return record.home->index * file_.chunk_size() + offset;
}

Task<Result<std::optional<uint64_t>>> RecordSession::Lookup(Record record) {
  const Record::Home home = *record.home;
  Error last(Code::kUnavailable, "no replica of chunk " + ToString(home.chunk) + " can say whether it has the record");
  const Mono end = Patience();
  bool needs_token = false;
  while (!file_.error) {
    auto file = co_await Look(home.index);
    if (!file) co_return Fail(std::move(file).error());
    for (const auto& location : file->chunks()) {
      if (location.chunk() != home.chunk.value || !location.sealed()) continue;
      // With TLS, an appender that may not read the file gets no read token, and shows its write token instead.
      proto::WriteToken write_token;
      if (needs_token && !location.has_token()) {
        file_.Sign(&write_token);
        write_token.set_chunk(home.chunk.value);
        write_token.set_version(location.version());
        auto fresh = co_await RefreshToken(file_.master, write_token, Patience());
        if (!fresh && fresh.error().code == Code::kStaleVersion) continue;
        if (!fresh) co_return Fail(std::move(fresh).error());
        write_token = std::move(*fresh);
      }
      std::vector<proto::ReplicaLocation> replicas(location.replicas().begin(), location.replicas().end());
      std::ranges::partition(replicas, [this](const proto::ReplicaLocation& replica) {
        return !file_.excluded.Contains(ServerId(replica.hop().server()), env_.Now());
      });
      for (const auto& replica : replicas) {
        if (replica.fragment() != 0 ? !replica.readable() : !replica.counted()) continue;
        proto::LookupRecordRequest request;
        request.set_chunk(home.chunk.value);
        request.set_version(location.version());
        request.set_client(file_.master->client().value);
        request.set_sequence(record.sequence);
        request.set_known_end(home.known_end);
        if (location.has_token()) *request.mutable_token() = location.token();
        if (!write_token.signature().empty()) *request.mutable_write_token() = write_token;
        auto channel = channels_.Get(EndpointOf(replica.hop()));
        auto answer =
            co_await channel->Call<proto::LookupRecordResponse>(proto::LOOKUP_RECORD, request, kLookupTimeout);
        if (!answer) {
          last = std::move(answer).error();
          if (last.code == Code::kDedupWindowExceeded) co_return Fail(std::move(last));
          needs_token = needs_token || last.code == Code::kPermissionDenied;
          continue;
        }
        if (answer->applied()) co_return answer->offset();
        if (answer->definite()) co_return std::nullopt;
      }
    }
    if (env_.Now() >= end) break;
    co_await patience_.BackOff(last);
  }
  PICKET_CO_TRY(Usable());
  co_return Fail(std::move(last));
}

Task<Status> RecordSession::Close(std::shared_ptr<RecordSession> self, bool sync) {
  while (self->unanswered_ > 0) co_await self->news_.Wait();
  if (sync && !PICKET_MUTANT(record_close_syncs)) co_await Sync(self);
  while (self->unanswered_ > 0) co_await self->news_.Wait();  // of this client's other appenders
  if (--self->appenders_ > 0) co_return self->Usable();
  // This client may have opened the file again under the same generation: then the session is the new one's.
  if (self->file_.error && !self->all_->Current(self->file_)) co_return Fail(*self->file_.error);
  self->file_.StopRenewing();
  // After a failure too: whoever wants the file otherwise shall not wait for this lease.
  if (self->file_.error && LosesSession(self->file_.error->code)) co_return Fail(*self->file_.error);
  self->file_.finishing = true;
  proto::ReleaseRequest request;
  self->file_.Sign(&request);
  self->all_->BeginRelease(self->file_.inode());
  auto released =
      co_await self->file_.master->Mutate<proto::ReleaseResponse>(proto::RELEASE, std::move(request), self->Patience());
  self->all_->EndRelease(self->file_.inode());
  if (!released) self->file_.GiveUp(co_await self->file_.Explained(std::move(released).error()));
  co_return self->Usable();
}

}  // namespace picket
