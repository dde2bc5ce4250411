// The part of a TcpConn that gives large steps to the I/O threads.
//
// I310: it has one job at a time. Meanwhile the loop neither sends nor decodes, and leaves the TLS state alone.
#include <linux/sockios.h>
#include <sys/ioctl.h>

#include "common/base/mutation.h"
#include "common/env/posix/net/tcp_conn_state.h"

namespace picket::posix {
namespace {

// The other direction of the connection waits for a job, and so does Close: about 2 ms with TLS.
constexpr size_t kBytesPerJob = 2 << 20;

}  // namespace

void TcpConn::State::StartJob(Fn work, Fn done) {
  PICKET_CHECK(job == nullptr);
  before_job = {UnsentRecords(), decoder.mark()};
  job = io.Start(std::move(work), [self = shared_from_this(), done = std::move(done)]() mutable {
    self->job = nullptr;
    done();
  });
}

void TcpConn::State::FinishJob() {
  if (job != nullptr && !PICKET_MUTANT(io_close_waits)) io.Finish(std::exchange(job, nullptr));
}

bool TcpConn::State::StartSendJob() {
  if (!io.Takes(Unsent())) return false;
  if (read_waits) {  // its turn comes first
    ScheduleFlush();
    return true;
  }
  struct Step {
    SendQueue frames;
    // I312: the job consumes `frames`, but is never the last owner of a file.
    std::vector<std::shared_ptr<File>> files = {};
    Result<SendEnd> end = SendEnd::kNothingLeft;
  };
  auto step = std::make_unique<Step>(queue.CopyFront(kBytesPerJob));
  const size_t size = step->frames.bytes();
  if (!io.Takes(size + UnsentRecords())) return false;
  if (!PICKET_MUTANT(io_slices_on_loop)) step->files = step->frames.Files();
  Fn work = [step = step.get(), fd = socket.native_handle(), stream = tls.get()] {
    thread_local Splicer splicer_of_thread;
    step->end = SendQueued(fd, step->frames, stream, splicer_of_thread, kBytesPerJob);
  };
  StartJob(std::move(work), [this, size, step = std::move(step)] {
    if (error) return;
    queue.Consume(size - step->frames.bytes());
    if (const auto read = std::exchange(read_during_job, std::nullopt)) OnRead(read->first, read->second);
    if (read_waits && receiver != nullptr) receiver->Set();
    // More may have been queued or loaded meanwhile.
    OnSent(step->end == SendEnd::kNothingLeft && !queue.empty() ? SendEnd::kLimitReached : step->end);
  });
  return true;
}

// Unless fewer bytes have arrived than `wanted`, or than are worth a job.
bool TcpConn::State::StartReceiveJob(size_t wanted) {
  int waiting = 0;
  ::ioctl(socket.native_handle(), SIOCINQ, &waiting);
  if (std::cmp_less(waiting, wanted) || !io.Takes(static_cast<size_t>(waiting))) return false;
  auto batch = std::make_unique<FrameReader::Batch>();
  Fn work = [batch = batch.get(), fd = socket.native_handle(), from = reader()] {
    *batch = from.ReadFrames(fd, kBytesPerJob);
  };
  StartJob(std::move(work), [this, batch = std::move(batch)] {
    if (error) return;
    received.splice(received.end(), batch->frames);
    NoteRead(batch->bytes);
    if (batch->lost) Break(Code::kConnectionLost, *batch->lost);
    if (!queue.empty() || UnsentRecords() > 0) ScheduleFlush();
    if (receiver != nullptr) receiver->Set();
  });
  return true;
}

}  // namespace picket::posix
