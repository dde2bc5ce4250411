#include "common/env/posix/tls/handshaker.h"

#include <sys/socket.h>

#include <algorithm>
#include <system_error>

#include "common/base/mutation.h"
#include "common/env/one_shot.h"
#include "common/env/posix/net/local_sockets.h"
#include "common/env/posix/net/socket_relay.h"
#include "common/env/posix/process/fork_gate.h"
#include "common/env/posix/process/resource_limits.h"

namespace picket::posix {
namespace {

constexpr size_t kMaxHandshakeThreads = 4;

std::string AddressOf(asio::ip::tcp::socket& socket) {
  if (const auto peer = LocalPeerOf(socket.native_handle())) return "uid " + std::to_string(peer->uid);
  boost::system::error_code ignored;
  return socket.remote_endpoint(ignored).address().to_string();
}

std::unexpected<Error> HandshakeTimedOut() { return Fail(Code::kDeadlineExceeded, "it did not finish in time"); }
std::unexpected<Error> HandshakeDropped() { return Fail(Code::kUnavailable, "too many handshakes are in progress"); }

}  // namespace

// One call of TlsStream::Handshake.
struct Handshaker::Step {
  Step(Env& env, std::shared_ptr<TlsStream> s) : stream(std::move(s)), outcome(env) {}
  std::shared_ptr<TlsStream> stream;
  std::optional<Steps::iterator> place;  // while it waits for a thread
  OneShot<Result<bool>> outcome;
};

// A handshake in progress. Lives in the frame of Run.
struct Handshaker::Job {
  Job(Handshaker& o, asio::ip::tcp::socket& s, bool is_accepted)
      : owner(o),
        socket(s),
        accepted(is_accepted),
        source(o.sources_.try_emplace(accepted ? AddressOf(s) : "").first),
        place(source->second.jobs.insert(source->second.jobs.end(), this)) {
    owner.accepted_ += accepted ? 1 : 0;
  }
  Job(const Job&) = delete;
  ~Job() { Leave(); }

  void Leave() {
    if (std::exchange(left, true)) return;
    if (step && step->place) owner.waiting_.erase(*step->place);
    owner.accepted_ -= accepted ? 1 : 0;
    source->second.jobs.erase(place);
    if (source->second.jobs.empty()) owner.sources_.erase(source);
  }

  Handshaker& owner;
  asio::ip::tcp::socket& socket;
  const bool accepted;
  const Sources::iterator source;
  const std::list<Job*>::iterator place;
  std::shared_ptr<Step> step;  // the last one
  bool left = false;
};

Handshaker::Handshaker(Env& env, Loop& loop, size_t max_accepted)
    : env_(env),
      max_accepted_(max_accepted),
      threads_(std::clamp<size_t>(UsableCores() / 2, 1, kMaxHandshakeThreads)),
      workers_(env, loop, "picket-tls", threads_) {}

Task<Status> Handshaker::Run(asio::ip::tcp::socket* socket, std::shared_ptr<TlsStream> stream, Mono deadline) {
  const bool accepted = stream->server();
  if (accepted && accepted_ >= max_accepted_ && !PICKET_MUTANT(tls_handshake_limit)) DropOne();
  Job job(*this, *socket, accepted);
  Result<bool> outcome = false;
  bool begins = !accepted;
  bool answered = false;
  while (!job.left && env_.Now() < deadline) {
    std::string& output = stream->handshake_output();
    const bool sends = !output.empty();
    if (!sends && !outcome) co_return Fail(std::move(outcome).error());
    if (!sends && *outcome) co_return Status();
    if (!sends && (std::exchange(begins, false) || stream->has_input())) {
      const std::shared_ptr<Step> step = Enqueue(job, stream);
      const ScopedTimer timer(env_, deadline - env_.Now(), [step] { step->outcome.Set(HandshakeTimedOut()); });
      outcome = co_await step->outcome.Wait();
      if (!outcome && outcome.error().code == Code::kDeadlineExceeded) break;
      continue;
    }
    const std::span<std::byte> space = sends ? std::span<std::byte>() : stream->Space(/*large=*/false);
    const ssize_t moved = sends ? ::send(socket->native_handle(), output.data(), output.size(), MSG_NOSIGNAL)
                                : ::recv(socket->native_handle(), space.data(), space.size(), 0);
    const int error = errno;
    if (moved > 0 && sends) {
      output.erase(0, static_cast<size_t>(moved));
      answered = true;
    } else if (moved > 0) {
      stream->Filled(static_cast<size_t>(moved));
    } else if (!outcome) {
      co_return Fail(std::move(outcome).error());  // its alert could not be sent
    } else if (moved == 0 || (error != EAGAIN && error != EINTR)) {
      co_return Fail(Code::kConnectionLost, moved == 0 ? "closed by the peer" : std::generic_category().message(error));
    } else {
      const auto what = sends ? asio::socket_base::wait_write : asio::socket_base::wait_read;
      (void)co_await SocketReady(env_, *socket, what, deadline - env_.Now());  // the next round finds out why it ended
    }
  }
  if (accepted && !answered) (void)::send(socket->native_handle(), kBusyAlert.data(), kBusyAlert.size(), MSG_NOSIGNAL);
  co_return job.left ? HandshakeDropped() : HandshakeTimedOut();
}

void Handshaker::DropOne() {
  const auto accepted = [](const Sources::value_type& s) { return s.first.empty() ? 0 : s.second.jobs.size(); };
  Job& job = *std::ranges::max_element(sources_, {}, accepted)->second.jobs.front();
  job.Leave();
  if (job.step) job.step->outcome.Set(HandshakeDropped());
  boost::system::error_code ignored;
  job.socket.cancel(ignored);
}

std::shared_ptr<Handshaker::Step> Handshaker::Enqueue(Job& job, const std::shared_ptr<TlsStream>& stream) {
  uint64_t& turn = job.source->second.last_turn;
  turn = std::max(turn, turn_) + 1;
  job.step = std::make_shared<Step>(env_, stream);
  job.step->place = waiting_.emplace(PICKET_MUTANT(tls_handshake_turns) ? 0 : turn, job.step);
  if (busy_threads_ < threads_) {
    ++busy_threads_;
    env_.Spawn(RunSteps());
  }
  return job.step;
}

Task<> Handshaker::RunSteps() {
  while (!waiting_.empty()) {
    turn_ = waiting_.begin()->first;
    const std::shared_ptr<Step> step = std::move(waiting_.extract(waiting_.begin()).mapped());
    step->place.reset();
    auto work = [stream = step->stream] {
      const ForkGate::Pass pass(ForkGate::Holder::kWorker);
      return stream->Handshake();
    };
    step->outcome.Set(co_await workers_.Run<Result<bool>>(std::move(work)));
  }
  --busy_threads_;
}

}  // namespace picket::posix
