// The inside of a TcpConn, which its parts share. Runs on the loop.
#pragma once

#include <deque>
#include <list>
#include <optional>

#include "common/env/one_shot.h"
#include "common/env/posix/net/frame_codec.h"
#include "common/env/posix/net/input_arrival.h"
#include "common/env/posix/net/send_queue.h"
#include "common/env/posix/net/socket_io.h"
#include "common/env/posix/net/socket_relay.h"
#include "common/env/posix/net/tcp_conn.h"
#include "common/env/sync.h"

namespace picket::posix {

struct TcpConn::State final : std::enable_shared_from_this<State>, InboundConns::Conn {
  // A byte stream is read in pieces that grow while they are filled, up to what stays in the processor's cache.
  static constexpr size_t kSmallRead = 8 << 10;
  static constexpr size_t kLargeRead = 512 << 10;

  State(Env& e, Loop& l, IoThreads& t, Splicer& z, asio::ip::tcp::socket s, Side side, std::string p)
      : env(e),
        loop(l),
        io(t),
        splicer(z),
        socket(std::move(s)),
        peer(std::move(p)),
        accepted(side == Side::kAccepting || side == Side::kAcceptingBytes),
        framed(side == Side::kConnecting || side == Side::kAccepting),
        queue(framed),
        decoder([&e](size_t size) { return e.Allocate(size); }, accepted) {
    boost::system::error_code ignored;
    socket.non_blocking(true, ignored);  // it is already; Asio wants to be told
  }

  struct Drain {
    Drain(Env& e, size_t l) : limit(l), reached(e) {}
    const size_t limit;
    OneShot<> reached;
  };

  // -- TLS (tls/tcp_conn_tls.cc)
  static Task<> Admit(std::shared_ptr<State> self);
  static Task<Result<Frame>> ReceiveAdmitted(std::shared_ptr<State> self);
  void BeginTls(std::shared_ptr<TlsStream> stream);
  void RefuseTls();
  FrameMark MarkFor(const Frame& frame) const;

  // -- Local sockets
  static Task<> AwaitGreeting(std::shared_ptr<State> self, Nanos timeout);
  static Task<Result<Frame>> ReceiveGreeted(std::shared_ptr<State> self);

  // -- Jobs (tcp_conn_jobs.cc). False: the loop is to do the step itself.
  bool StartSendJob();
  bool StartReceiveJob(size_t wanted);
  void StartJob(Fn work, Fn done);
  void NoteStep(OffloadPolicy::Direction direction) { io.NoteStep(this, direction, tls && !clear_agreed); }
  // I311: before the descriptor is closed.
  void FinishJob();

  // -- Sending
  bool Send(Frame frame);
  size_t Unsent() const { return queue.bytes() + UnsentRecords(); }
  size_t UnsentRecords() const {
    if (!tls) return 0;
    return job ? before_job.unsent_records : tls->output().size();
  }
  void ScheduleFlush();
  enum class Then { kWaitForRoom, kGiveUp };
  void Flush(Then then);
  void OnSent(const Result<SendEnd>& end);
  void AwaitWritable();
  void WatchRecalls();
  void WakeDrained();
  static Task<> Load(std::shared_ptr<State> self, uint64_t ticket, FileSlice slice);
  static Task<> AwaitDrained(std::shared_ptr<State> self, size_t limit);

  // -- Receiving
  static Task<Result<Frame>> Receive(std::shared_ptr<State> self);
  static Task<Result<Frame>> ReceiveBytes(std::shared_ptr<State> self);
  FrameReader reader() { return {decoder, tls.get(), framed}; }
  Result<std::optional<Frame>> NextFrame();
  // Reads what is known or likely to be there, or starts a job for it. True: it has read.
  bool ReadWaiting(size_t& reads_left);
  bool MoreIsWaiting(size_t& reads_left) const;
  std::array<asio::mutable_buffer, 2> Spaces();
  // False: nothing is there.
  bool ReadNow();
  void StartRead();
  void AwaitPayload(size_t size);
  void AwaitReadable(TimerId patience = 0);
  void AwaitAtLeast(size_t size);
  void OnRead(const boost::system::error_code& ec, size_t size);
  void NoteRead(size_t size);
  bool tracks_arrival() const { return accepted && !framed; }
  void NoteArrival() {
    if (tracks_arrival()) arrival.BeforeRead(socket.native_handle(), received_bytes, Loop::Now());
  }

  void Close();
  // Ends the connection; the first reason stays.
  void Break(Code code, const std::string& why);

  bool Busy() const override {
    return !admitting && (unanswered > 0 || Unsent() > 0 || (!framed && receiver == nullptr));
  }
  void RequestEnded() {
    if (inbound == nullptr || unanswered == 0) return;
    if (--unanswered == 0) inbound->Touch(inbound_handle);
  }
  void Drop(const std::string& why) override { Break(Code::kConnectionLost, why); }

  Env& env;
  Loop& loop;
  IoThreads& io;
  Splicer& splicer;
  asio::ip::tcp::socket socket;
  const std::string peer;
  const bool accepted;  // what comes are requests
  const bool framed;
  std::optional<Error> error;
  std::optional<bool> local;  // known after the first TcpConn::Local
  bool local_socket = false;
  bool greeting_due = false;
  FilePasser files;

  InboundConns* inbound = nullptr;  // of an accepted connection, while it is open
  InboundConns::Handle inbound_handle;
  size_t unanswered = 0;  // frames received, less frames sent

  TlsService* service = nullptr;
  uint64_t generation = 0;  // of the credentials with which this side connected
  bool admitting = false;   // it is not known yet whether the peer uses TLS, or the handshake is in progress
  Signal admitted{env};
  std::shared_ptr<TlsStream> tls;  // once the handshake is complete
  bool clear_agreed = false;       // the level is `authenticate`
  bool public_port = false;        // see Net::ListenForPublicTls

  SendQueue queue;
  bool flush_posted = false;
  bool awaiting_writable = false;
  bool watching_recalls = false;
  std::deque<std::shared_ptr<Drain>> drains;

  SocketRelay relay{env, socket};
  FrameDecoder decoder;
  std::function<void(size_t)> on_incomplete;
  bool awaits_counted = false;  // with that, Receive waits and no read into the decoder is pending
  InputArrival arrival;
  uint64_t received_bytes = 0;
  bool decodable = true;          // frames that have come are still handed out after a break
  OneShot<>* receiver = nullptr;  // the Receive that waits for bytes
  size_t at_least = 1;            // the socket is readable when it has so many
  size_t frames_of_read = 0;      // handed out since the last one
  size_t read_size = kSmallRead;  // of a byte stream
  size_t bytes_read = 0;          // by its last read
  bool bulk = false;              // a large payload has come
  bool readable = false;          // a wait has ended, and nothing was read since

  // While there is a job, `decoder` and `tls` are the job's.
  std::shared_ptr<IoThreads::Job> job;
  struct {
    size_t unsent_records = 0;
    FrameMark peer_mark = FrameMark::kNone;
  } before_job;
  std::list<Result<Frame>> received;  // by the last job, and not handed out yet
  bool read_waits = false;            // for the job to end
  // A read that was begun before the job has completed. Its bytes lie beyond what `decoder` and `tls` know of.
  std::optional<std::pair<boost::system::error_code, size_t>> read_during_job;
};

}  // namespace picket::posix
