#include "common/env/posix/net/tcp_conn.h"

#include <linux/sockios.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <optional>

#include "common/base/check.h"
#include "common/base/mutation.h"
#include "common/env/one_shot.h"
#include "common/env/posix/disk/file_slices.h"
#include "common/env/posix/net/tcp_conn_state.h"
#include "common/env/posix/tls/tls_frames.h"

namespace picket::posix {
namespace {

using boost::system::error_code;

// One connection's share of a turn, so that a fast reader on it does not starve the others.
constexpr size_t kBytesPerTurn = 4 << 20;
// With TLS, so many further reads follow a wait without another: enough for the largest payload.
constexpr size_t kReadsPerTurn = 4;
// So much does not wait for the end of the turn: the peer works on it while this side goes on.
constexpr size_t kFramesPerSend = 32;
constexpr size_t kBytesPerSend = 512 << 10;
// So much of a payload, or more, is awaited as a whole: each wake-up costs more than copying 64 KiB.
constexpr size_t kLargeRest = 128 << 10;
// Fewer bytes in one read do not keep a connection from counting as idle.
constexpr size_t kTrickle = 1024;
constexpr Nanos kPayloadPatience = 50ms;  // for it to come whole
// What a reader or a writer has under way. The kernel sizes its window by the round trip, which on a short way is far
// less: the sender then stands still while this side works on a packet.
constexpr size_t kBulkWindow = 8 << 20;
constexpr Nanos kRecallPoll = 50ms;

}  // namespace

bool IsSameMachine(const asio::ip::tcp::socket& socket) {
  error_code ec;
  const auto remote = socket.remote_endpoint(ec).address();
  return remote.is_loopback() || remote == socket.local_endpoint(ec).address();
}

// ---- Sending ---------------------------------------------------------------------------------------

bool TcpConn::State::Send(Frame frame) {
  PICKET_CHECK(frame.header.size() <= kMaxFrameHeader && frame.payload.size() <= kMaxPutPayload);
  if (error || loop.dead()) return false;
  if (!frame.interim) RequestEnded();
  if (frame.payload.size() == 0) frame.payload = Payload();
  if (frame.payload.size() >= kLargeRest) {
    loop.solitude().Streams();
    NoteStep(OffloadPolicy::Direction::kOut);
  }
  // A client that insists on encryption does not trust the socket.
  if (frame.file && !(accepted && (!tls || clear_agreed) && files.Pass(*frame.file))) frame.file = nullptr;
  const FrameMark mark = MarkFor(frame);
  if (tls && mark != FrameMark::kClearPayload) frame.receipt = 0;
  if (const FileSlice* slice = frame.payload.file()) {
    if (slice->recalled) WatchRecalls();
    if (!SliceIsReady(*slice)) {
      FileSlice copy = *slice;
      const uint64_t ticket = queue.Push(std::move(frame), /*loading=*/true, mark);
      env.Spawn(Load(shared_from_this(), ticket, std::move(copy)));
      return true;
    }
  }
  queue.Push(std::move(frame), /*loading=*/false, mark);
  if ((queue.frames() >= kFramesPerSend || queue.bytes() >= kBytesPerSend) && !awaiting_writable) {
    Flush(Then::kWaitForRoom);
  } else {
    ScheduleFlush();
  }
  return true;
}

void TcpConn::State::ScheduleFlush() {
  if (flush_posted || awaiting_writable) return;
  flush_posted = true;
  loop.Post([self = shared_from_this()] {
    self->flush_posted = false;
    self->Flush(Then::kWaitForRoom);
  });
}

void TcpConn::State::Flush(Then then) {
  if (error || admitting) return WakeDrained();
  if (job && !PICKET_MUTANT(io_one_job)) return;  // its end flushes
  if (then == Then::kWaitForRoom && !job && StartSendJob()) return;
  auto end = SendQueued(socket.native_handle(), queue, tls.get(), splicer, then == Then::kGiveUp ? SIZE_MAX : kBytesPerTurn);
  OnSent(end && then == Then::kGiveUp ? SendEnd::kNothingLeft : end);
}

void TcpConn::State::OnSent(const Result<SendEnd>& end) {
  if (error) return;
  if (!end) return Break(end.error().code, end.error().message);
  if (*end == SendEnd::kSocketFull) AwaitWritable();
  if (*end == SendEnd::kLimitReached) ScheduleFlush();
  WakeDrained();
}

void TcpConn::State::AwaitWritable() {
  if (awaiting_writable) return;
  awaiting_writable = true;
  socket.async_wait(asio::socket_base::wait_write, [self = shared_from_this()](const error_code& ec) {
    self->awaiting_writable = false;
    if (!ec && !self->loop.dead()) self->Flush(Then::kWaitForRoom);
  });
}

// A peer that reads slowly, or not at all, must not keep a writer of the file waiting.
void TcpConn::State::WatchRecalls() {
  if (std::exchange(watching_recalls, true)) return;
  loop.At(Loop::Now() + kRecallPoll, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self) return;
    self->watching_recalls = false;
    for (auto& [ticket, slice] : self->queue.BeginLoading(SliceNeedsReload)) {
      self->env.Spawn(Load(self, ticket, std::move(slice)));
    }
    if (!self->queue.empty()) self->WatchRecalls();
  });
}

void TcpConn::State::WakeDrained() {
  std::erase_if(drains, [this](const std::shared_ptr<Drain>& d) {
    if (!error && Unsent() > d->limit) return false;
    d->reached.Set();
    return true;
  });
}

Task<> TcpConn::State::Load(std::shared_ptr<State> self, uint64_t ticket, FileSlice slice) {
  auto loaded = co_await LoadSlice(&self->env, std::move(slice));
  if (self->error) co_return;
  if (!loaded) {
    self->Break(Code::kConnectionLost, loaded.error().message);
  } else {
    self->queue.Loaded(ticket, std::move(*loaded));
    self->ScheduleFlush();
  }
}

Task<> TcpConn::State::AwaitDrained(std::shared_ptr<State> self, size_t limit) {
  if (self->error || self->Unsent() <= limit) co_return;
  auto drain = std::make_shared<Drain>(self->env, limit);
  self->drains.push_back(drain);
  co_await drain->reached.Wait();
}

// ---- Receiving -------------------------------------------------------------------------------------

Task<Result<Frame>> TcpConn::State::Receive(std::shared_ptr<State> self) {
  struct Registration {
    State* state;
    ~Registration() {
      state->receiver = nullptr;
      state->read_waits = state->awaits_counted = false;
    }
  };
  PICKET_CHECK(self->receiver == nullptr);
  for (size_t reads_left = 0;;) {
    if (self->decodable && (!self->job || !self->received.empty())) {
      auto next = self->NextFrame();
      if (!next) {
        self->decodable = false;
        if (self->service != nullptr && !self->tls && self->decoder.RefusedFirstByte() == kTlsFirstByte) {
          self->RefuseTls();
          continue;
        }
        self->error.reset();  // says more than how the connection ended
        self->Break(next.error().code, next.error().message);
      } else if (next->has_value()) {
        if (++self->frames_of_read == Solitude::kCrowd) self->loop.solitude().Crowded();
        if (self->inbound != nullptr && (!self->framed || self->unanswered++ == 0)) {
          self->inbound->Touch(self->inbound_handle);
        }
        if ((*next)->payload.size() >= kLargeRest) self->NoteStep(OffloadPolicy::Direction::kIn);
        co_return std::move(**next);
      }
    }
    if (self->error) co_return Fail(*self->error);
    // What was sent together is handed out in one turn, and so shares packets and syncs further on.
    if (!self->job && self->ReadWaiting(reads_left)) continue;
    if (!self->job && self->on_incomplete && self->decoder.InLargeFrame()) {
      self->on_incomplete(self->decoder.PartialBytes());
      if (self->error) continue;
    }
    OneShot<> arrived(self->env);
    const Registration registration{self.get()};
    self->receiver = &arrived;
    self->read_waits = self->job != nullptr;
    if (!self->job) self->StartRead();
    co_await arrived.Wait();
    reads_left = kReadsPerTurn;
  }
}

Task<> TcpConn::State::AwaitGreeting(std::shared_ptr<State> self, Nanos timeout) {
  self->greeting_due = false;
  auto greeted = co_await FilePasser::AwaitGreeting(&self->env, &self->socket, timeout);
  if (!greeted) co_return self->Break(Code::kConnectionLost, greeted.error().message);
  self->files = std::move(*greeted);
}

Task<Result<Frame>> TcpConn::State::ReceiveGreeted(std::shared_ptr<State> self) {
  constexpr Nanos kNoLimit = 24h;  // the calls on the connection have their own
  co_await AwaitGreeting(self, kNoLimit);
  co_return co_await Receive(self);
}

Result<std::optional<Frame>> TcpConn::State::NextFrame() {
  if (received.empty()) return reader().Next();
  Result<Frame> next = std::move(received.front());
  received.pop_front();
  return next;
}

bool TcpConn::State::ReadWaiting(size_t& reads_left) {
  const bool woken = std::exchange(readable, false);
  const bool likely = woken || MoreIsWaiting(reads_left);
  if (likely) NoteArrival();
  if (io.threads() == 0) return likely && ReadNow();
  // One job for the whole of a payload: if it has not all come, it is awaited.
  if (const size_t left = reader().PayloadLeft(); !woken && io.Takes(left)) {
    StartReceiveJob(left);
    return false;
  }
  if (!likely) return false;
  return !(io.Takes(IoThreads::kMinJobBytes) && StartReceiveJob(0)) && ReadNow();
}

// Counts large reads against `reads_left`.
bool TcpConn::State::MoreIsWaiting(size_t& reads_left) const {
  if (!tls) return decoder.BurstBegins();
  if (!tls->space_was_filled() || decoder.AtClearPayload()) return false;
  if (!tls->space_was_large()) return true;
  if (reads_left == 0) return false;
  --reads_left;
  return true;
}

Task<Result<Frame>> TcpConn::State::ReceiveBytes(std::shared_ptr<State> self) {
  struct Registration {
    State* state;
    ~Registration() { state->receiver = nullptr; }
  };
  PICKET_CHECK(self->receiver == nullptr);
  if (self->error) co_return Fail(*self->error);
  if (self->tracks_arrival() && UnreadBytes(self->socket.native_handle()) == 0) {
    OneShot<> ready(self->env);
    const Registration waiting{self.get()};
    self->receiver = &ready;
    self->AwaitReadable();
    co_await ready.Wait();
    if (self->error) co_return Fail(*self->error);
  }
  self->NoteArrival();
  Buffer bytes = self->env.Allocate(self->read_size);
  OneShot<> arrived(self->env);
  const Registration registration{self.get()};
  self->receiver = &arrived;
  self->socket.async_read_some(asio::buffer(bytes.data(), bytes.size()), [self, bytes](error_code ec, size_t size) {
    if (self->loop.dead()) return;
    self->bytes_read = size;
    if (ec) self->Break(Code::kConnectionLost, ec == asio::error::eof ? "closed by the peer" : ec.message());
    if (self->receiver != nullptr) self->receiver->Set();
  });
  co_await arrived.Wait();
  if (self->error) co_return Fail(*self->error);
  const size_t size = self->bytes_read;
  self->received_bytes += size;
  if (self->inbound != nullptr) self->inbound->Touch(self->inbound_handle);
  if (size == bytes.size()) self->read_size = std::min(4 * size, kLargeRead);
  if (size < bytes.size() / 16) self->read_size = std::max(bytes.size() / 2, kSmallRead);
  co_return Frame("", bytes.Slice(0, size));
}

std::array<asio::mutable_buffer, 2> TcpConn::State::Spaces() {
  const auto [first, second] = reader().Spaces();
  return {asio::buffer(first.data(), first.size()), asio::buffer(second.data(), second.size())};
}

bool TcpConn::State::ReadNow() {
  error_code ec;
  const size_t size = socket.read_some(Spaces(), ec);
  if (ec == asio::error::would_block) return false;
  OnRead(ec, size);
  return true;
}

void TcpConn::State::StartRead() {
  const size_t left = reader().PayloadLeft();
  if (left >= kLargeRest) return AwaitPayload(left);
  AwaitAtLeast(1);
  if (on_incomplete && decoder.HeaderLeft() > 0 && decoder.InLargeFrame()) return AwaitReadable();  // Receive counts it
  // Such a read of TLS records has room for many, which the loop would have to decrypt.
  const bool large = tls && (left > 0 || tls->space_was_filled());
  if (tracks_arrival() || io.Takes(large ? IoThreads::kMinJobBytes : 1)) return AwaitReadable();
  socket.async_read_some(Spaces(), [self = shared_from_this()](const error_code& ec, size_t size) {
    if (!self->loop.dead()) self->OnRead(ec, size);
  });
}

// The peer has promised these bytes: a socket that has fewer of them is not worth a wake-up. But not for long: with
// little room left for them the kernel may hold fewer, and the peer wait for more room.
void TcpConn::State::AwaitPayload(size_t size) {
  loop.solitude().Streams();
  // The kernel makes room for what is awaited, up to half of tcp_rmem, and keeps it. SO_RCVBUF would also end its own tuning.
  if (!std::exchange(bulk, true)) AwaitAtLeast(kBulkWindow);
  AwaitAtLeast(size);
  const TimerId patience = loop.At(Loop::Now() + kPayloadPatience, [self = shared_from_this()] {
    if (!self->error) self->AwaitAtLeast(1);
  });
  AwaitReadable(patience);
}

void TcpConn::State::AwaitReadable(TimerId patience) {
  awaits_counted = on_incomplete != nullptr;
  socket.async_wait(asio::socket_base::wait_read, [self = shared_from_this(), patience](error_code ec) {
    if (self->loop.dead()) return;
    self->loop.Cancel(patience);
    if (ec) return self->OnRead(ec, 0);
    self->readable = true;
    if (self->receiver != nullptr) self->receiver->Set();
  });
}

void TcpConn::State::AwaitAtLeast(size_t size) {
  if (size == at_least) return;
  at_least = size;
  error_code ignored;
  socket.set_option(asio::socket_base::receive_low_watermark(static_cast<int>(size)), ignored);
}

void TcpConn::State::OnRead(const error_code& ec, size_t size) {
  if (job) {
    read_during_job.emplace(ec, size);
    read_waits = receiver != nullptr;
    return;
  }
  if (!ec) {
    reader().Filled(size);
    NoteRead(size);
  } else {
    Break(Code::kConnectionLost, ec == asio::error::eof ? "closed by the peer" : ec.message());
  }
  if (receiver != nullptr) receiver->Set();
}

void TcpConn::State::NoteRead(size_t size) {
  received_bytes += size;
  frames_of_read = 0;
  if (accepted) loop.solitude().Asked();
  // A large request that is still arriving is activity; a trickle of bytes is not.
  if (inbound != nullptr && size >= kTrickle) inbound->Touch(inbound_handle);
}

void TcpConn::State::Close() {
  FinishJob();
  received.clear();
  if (!error && !loop.dead()) Flush(Then::kGiveUp);
  // Frames show where they end; other protocols may need to tell an end from a break.
  if (tls && !framed && !error && !loop.dead() && Unsent() == 0) {
    tls->Shutdown();
    Flush(Then::kGiveUp);
  }
  decodable = false;
  Break(Code::kConnectionLost, "closed on this side");
  if (awaits_counted) decoder.Abandon();  // other connections use its room in this same turn
}

void TcpConn::State::Break(Code code, const std::string& why) {
  FinishJob();
  if (!error) error.emplace(code, "connection with " + peer + ": " + why);
  if (inbound != nullptr) std::exchange(inbound, nullptr)->Remove(inbound_handle);
  error_code ignored;
  socket.close(ignored);  // a pending read or wait ends, by its handler
  if (accepted) files = FilePasser();
  queue.Clear();
  if (tls) tls->Sent(tls->output().size());
  WakeDrained();
  if (std::exchange(admitting, false)) admitted.NotifyAll();
}

// ---- The handle ------------------------------------------------------------------------------------

TcpConn::TcpConn(Env& env, Loop& loop, IoThreads& io, Splicer& splicer, asio::ip::tcp::socket socket, Side side,
                 std::string peer)
    : state_(std::make_shared<State>(env, loop, io, splicer, std::move(socket), side, std::move(peer))) {
  if (side != Side::kConnecting) return;
  state_->queue.PushPreface();
  state_->ScheduleFlush();  // together with the first frame, when that comes in the same turn
}

TcpConn::~TcpConn() { state_->Close(); }

void TcpConn::UseLocalSocket(std::optional<FilePasser> files) {
  state_->local_socket = true;
  state_->local = true;
  state_->greeting_due = !files;
  if (files) state_->files = std::move(*files);
  if (!state_->accepted) state_->decoder.AllowFiles([passer = &state_->files] { return passer->Take(); });
}

void TcpConn::Track(InboundConns& inbound) {
  state_->inbound = &inbound;
  state_->inbound_handle = inbound.Add(state_.get(), state_->local_socket ? 2 : 1);
}

void TcpConn::OfferTls(TlsService& service, bool public_port) {
  state_->public_port = public_port;
  state_->service = &service;
  // Without credentials, Receive refuses TLS in place of the preface, at no cost to other connections.
  state_->admitting = service.accepts() || !state_->framed;
  if (state_->admitting) state_->env.Spawn(State::Admit(state_));
}

void TcpConn::UseTls(TlsService& service, uint64_t generation, std::shared_ptr<TlsStream> stream) {
  state_->service = &service;
  state_->generation = generation;
  if (stream) state_->BeginTls(std::move(stream));
}

bool TcpConn::Send(Frame frame) {
  state_->arrival.BeforeResponse();
  return state_->Send(std::move(frame));
}

void TcpConn::Delivered(uint64_t receipt) { state_->queue.Delivered(receipt); }
void TcpConn::Discarded() { state_->RequestEnded(); }
size_t TcpConn::QueuedBytes() const { return state_->Unsent(); }
Task<> TcpConn::Drained(size_t limit) { return State::AwaitDrained(state_, limit); }
void TcpConn::Close() { state_->Close(); }
std::string TcpConn::Peer() const { return state_->peer; }
uint64_t TcpConn::ReceivedBytes() const { return state_->received_bytes; }
void TcpConn::WatchIncomplete(const std::function<void(size_t)>& held) { state_->on_incomplete = held; }

size_t TcpConn::UnacknowledgedBytes() const {
  int in_kernel = 0;  // unsent, or sent and not acknowledged
  if (!state_->error && !state_->local_socket) ::ioctl(state_->socket.native_handle(), SIOCOUTQ, &in_kernel);
  return state_->Unsent() + static_cast<size_t>(in_kernel);
}

Nanos TcpConn::InputAge() const { return state_->tracks_arrival() ? Loop::Now() - state_->arrival.time() : Nanos(); }

Nanos TcpConn::MaxInputAge() const {
  return state_->tracks_arrival() ? Loop::Now() - state_->arrival.earliest() : Nanos();
}

// With TLS, the last bytes may be the alert that announces the close.
bool TcpConn::PeerClosedAtOnce() const { return !state_->tls && ClosedAtOnce(state_->socket.native_handle()); }

bool TcpConn::PeerClosed() const {
  pollfd ended{.fd = state_->socket.native_handle(), .events = POLLRDHUP};
  return state_->error || ::poll(&ended, 1, 0) > 0;
}

bool TcpConn::Local() const {
  if (!state_->local) state_->local = IsSameMachine(state_->socket);
  return *state_->local;
}

bool TcpConn::OnLocalSocket() const { return state_->local_socket; }

Task<Result<Frame>> TcpConn::Recv() {
  if (state_->greeting_due) return State::ReceiveGreeted(state_);
  if (state_->admitting) return State::ReceiveAdmitted(state_);
  return state_->framed || state_->tls ? State::Receive(state_) : State::ReceiveBytes(state_);
}

std::shared_ptr<const PeerIdentity> TcpConn::Identity() const {
  return state_->tls ? state_->tls->peer() : FrameConn::Identity();
}

bool TcpConn::Outdated() const {
  const State& s = *state_;
  return s.service != nullptr && s.framed && !s.accepted && s.generation != s.service->generation();
}

Task<Result<PayloadRelay::Head>> RelayingTcpConn::RecvHead(Nanos timeout) {
  const std::shared_ptr<State> self = state_;
  if (self->greeting_due) co_await State::AwaitGreeting(self, timeout);
  auto head = co_await self->relay.RecvHead(timeout);
  if (!head) self->Break(Code::kConnectionLost, head.error().message);
  co_return head;
}

Task<Status> RelayingTcpConn::RelayPayload(FrameConn& to, Nanos timeout) {
  const std::shared_ptr<State> self = state_;
  const std::shared_ptr<State> other = static_cast<TcpConn&>(to).state_;
  PICKET_CHECK(!other->tls && !other->admitting);
  other->Flush(State::Then::kWaitForRoom);
  co_await State::AwaitDrained(other, 0);
  const Status relayed = co_await self->relay.RelayPayload(other->socket, timeout);
  for (State* state : {self.get(), other.get()}) {
    if (!relayed) state->Break(Code::kConnectionLost, relayed.error().message);
  }
  co_return relayed;
}

}  // namespace picket::posix
