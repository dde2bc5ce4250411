#include "common/env/posix/posix_env.h"

#include <sys/random.h>

#include <cerrno>
#include <chrono>
#include <cstdlib>

#include "common/base/check.h"
#include "common/base/coding.h"

namespace picket {
namespace {

std::string SystemRandom(size_t size) {
  std::string bytes(size, '\0');
  size_t done = 0;
  while (done < size) {
    const ssize_t n = ::getrandom(bytes.data() + done, size - done, 0);
    PICKET_CHECK(n > 0 || errno == EINTR);
    if (n > 0) done += static_cast<size_t>(n);
  }
  return bytes;
}

constexpr size_t kDatabaseReaders = 32;

}  // namespace

PosixEnv::PosixEnv(PosixOptions options)
    : options_(std::move(options)),
      log_(options_.name, options_.log_level, options_.log_format),
      buffers_(posix::BufferPool::Make(options_.kept_buffer_bytes_max)),
      disk_threads_(*this, loop_, options_.file_threads, options_.disk_patience),
      database_worker_(*this, loop_, "picket-db", 1),
      database_readers_(*this, loop_, "picket-db-read", kDatabaseReaders),
      io_threads_(*this, loop_, options_.io_threads, options_.offload),
      fs_(disk_threads_),
      net_(*this, loop_, io_threads_, options_.congestion_control, options_.tls, options_.socket_dirs,
           options_.owner_only),
      rng_(LoadFixed<uint64_t>(SystemRandom(sizeof(uint64_t)).data())) {
  loop_.SetHelper([this](Fn read) { parked_reader_.Submit(std::move(read)); });
}

PosixEnv::~PosixEnv() { TearDown(); }

void PosixEnv::Run() {
  turns_.Begin(Now());
  loop_.TakeTurnBegin();
  while (loop_.RunOnce(Nanos::max())) turns_.EndTurn(loop_.TakeTurnBegin(), Now());
  TearDown();
}

void PosixEnv::TearDown() {
  if (loop_.dead()) return;
  // First the threads: what they run may use the frames that are destroyed next.
  disk_threads_.Stop();
  database_worker_.Stop();
  database_readers_.Stop();
  parked_reader_.Stop();
  net_.tls().Stop();
  io_threads_.Stop();
  loop_.Kill([this] {
    io_threads_.Abandon();
    AbandonAll();
  });
}

int64_t PosixEnv::WallNanos() {
  return std::chrono::duration_cast<Nanos>(std::chrono::system_clock::now().time_since_epoch()).count();
}

std::string PosixEnv::RandomBytes(size_t n) { return SystemRandom(n); }

Task<> PosixEnv::Offload(Fn fn) {
  auto work = [fn = std::move(fn)]() mutable {
    fn();
    return Unit();
  };
  const Mono begun = Now();
  co_await database_worker_.Run<Unit>(std::move(work));
  database_work_.Add(Now() - begun);
}

Task<> PosixEnv::OffloadRead(Fn fn) {
  co_await database_readers_.Run<Unit>([fn = std::move(fn)]() mutable {
    fn();
    return Unit();
  });
}

Task<> PosixEnv::Compute(Fn fn) {
  const auto done = std::make_shared<OneShot<>>(*this);
  io_threads_.Start(std::move(fn), [done] { done->Set(); });
  co_await done->Wait();
}

void PosixEnv::Fatal(std::string what) {
  log_.Write(LogLevel::kError, "fatal: " + what);
  std::abort();
}

}  // namespace picket
