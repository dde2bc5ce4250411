// The production environment: one loop, Asio's reactor, the machine's files and network.
//
// A program's life:
//   PosixEnv env(options);
//   Role role(env);            // made after, destroyed before the environment
//   env.Spawn(role.Run());
//   env.Run();                 // until RequestStop, then the teardown of env.h
// Blocking work runs on threads below this seam; LevelDB has one of its own, so that its writes do not
// queue behind the files' fsyncs, and so has each data directory.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/base/rng.h"
#include "common/env/durations.h"
#include "common/env/env.h"
#include "common/env/posix/buffer_pool.h"
#include "common/env/posix/disk/posix_fs.h"
#include "common/env/posix/io_threads.h"
#include "common/env/posix/loop.h"
#include "common/env/posix/net/tcp_net.h"
#include "common/env/posix/process/log_sink.h"
#include "common/env/posix/turn_meter.h"
#include "common/env/posix/worker_pool.h"

namespace picket {

using posix::LogFormat;

struct PosixOptions {
  std::string name = "picket";  // in each log line: the role, and its id where there is one
  LogLevel log_level = LogLevel::kInfo;
  LogFormat log_format = LogFormat::kText;
  size_t file_threads = 4;                   // of each data directory
  Nanos disk_patience = 30s;                 // see disk_threads.h
  std::string congestion_control = "auto";   // see tcp_options.h
  size_t kept_buffer_bytes_max = 64 << 20;   // free packet memory kept for reuse
  posix::TlsLimits tls = {};
  size_t io_threads = 0;                     // see io_threads.h
  posix::Offload offload = posix::OffloadFromEnvironment();
  std::vector<std::string> socket_dirs = posix::ClientSocketDirs();  // see local_sockets.h
  bool owner_only = false;                                           // see owner_gate.h
};

class PosixEnv final : public Env {
 public:
  explicit PosixEnv(PosixOptions options);
  ~PosixEnv() override;

  // Runs the loop until RequestStop, then tears down: waits for running disk
  // work (of files, not longer than disk_patience), destroys what is suspended. Afterwards the environment is dead.
  void Run();
  // Instead of Run, for a caller with a loop of its own: runs what is ready, waiting at most so long
  // for something to be. False once stopped; the caller then calls TearDown.
  bool RunOnce(Nanos at_most) { return loop_.RunOnce(at_most); }
  // Idempotent. REQUIRES: the loop does not run.
  void TearDown();

  // Any thread, also before Run.
  void RequestStop() { loop_.Stop(); }
  // Any thread. Runs `fn` on the loop; destroys it unrun after the teardown.
  void Post(Fn fn) override { loop_.Post(std::move(fn), /*ordinary=*/true); }
  bool parked() const override { return loop_.parked(); }
  void PostAfterInput(Fn fn) override { loop_.PostAfterInput(std::move(fn)); }
  void SpawnNow(Task<> task) override { AsSpawned(std::move(task))(); }

  Mono Now() override { return posix::Loop::Now(); }
  int64_t WallNanos() override;
  uint64_t Random() override { return rng_.Next(); }
  std::string RandomBytes(size_t n) override;
  TimerId At(Mono when, Fn fn) override { return loop_.At(when, std::move(fn)); }
  void Cancel(TimerId id) noexcept override { loop_.Cancel(id); }
  Task<> Offload(Fn fn) override;
  Task<> OffloadRead(Fn fn) override;
  Task<> Compute(Fn fn) override;
  bool WorthAThread(size_t bytes) override { return io_threads_.Takes(bytes); }
  size_t io_threads() const override { return io_threads_.threads(); }
  Buffer Allocate(size_t size) override { return buffers_->Allocate(size); }
  Net& net() override { return net_; }
  Fs& fs() override { return fs_; }
  // Any thread.
  void Log(LogLevel level, std::string_view message) override { log_.Write(level, message); }
  bool LogEnabled(LogLevel level) override { return log_.Enabled(level); }
  // Any thread. Does not return.
  [[noreturn]] void Fatal(std::string what) override;

  void Trace(const ProtocolEvent& event) override { ++events_[static_cast<size_t>(event.kind)]; }

  // ---- what has happened so far, for the figures of a server
  uint64_t events(ProtocolEvent::Kind kind) const { return events_[static_cast<size_t>(kind)]; }
  // Syncs of files, the wait for a free thread included.
  const Durations& syncs() const { return fs_.syncs(); }
  // What LevelDB was asked to do on its thread: writes, which sync, above all.
  const Durations& database_work() const { return database_work_; }
  // Measured only by Run.
  Nanos longest_turn() const { return turns_.longest(); }
  Nanos longest_stall() const { return turns_.longest_stall(); }
  // Steps that were given to the I/O threads.
  uint64_t io_jobs() const { return io_threads_.jobs_started(); }

  // For what lives below the seam.
  const PosixOptions& options() const { return options_; }
  asio::io_context& io() { return loop_.io(); }
  posix::Loop& loop() { return loop_; }
  posix::TcpNet& tcp() { return net_; }
  posix::LogSink& log() { return log_; }

 private:
  void PostVital(Fn fn) override { loop_.Post(std::move(fn)); }
  TimerId AtVital(Mono when, Fn fn) override { return loop_.AtVital(when, std::move(fn)); }

  const PosixOptions options_;
  posix::LogSink log_;
  const std::shared_ptr<posix::BufferPool> buffers_;
  posix::Loop loop_;
  posix::DiskThreads disk_threads_;
  posix::WorkerPool database_worker_;
  posix::WorkerPool database_readers_;
  posix::WorkerPool parked_reader_{*this, loop_, "picket-db-step", 1};
  posix::IoThreads io_threads_;
  posix::PosixFs fs_;
  posix::TcpNet net_;
  Rng rng_;
  Durations database_work_;
  posix::TurnMeter turns_;
  uint64_t events_[32] = {};  // by ProtocolEvent::Kind
};

}  // namespace picket
