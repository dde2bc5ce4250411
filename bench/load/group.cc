// For a group of masters: the journal's appends without a master, and a caller that keeps going through a fail-over.
#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>

#include "bench/load/workload.h"
#include "common/env/posix/posix_env.h"
#include "master/operations/etcd/etcd_kv.h"
#include "picket/client.h"

namespace picket::bench {
namespace {

constexpr Nanos kEtcdTimeout = 30s;
constexpr size_t kJournalHeadBytes = 56;  // a GroupHead with its HMAC
constexpr uint64_t kMutationsBeforeReady = 100;

// Measures the time between consecutive calls.
class Laps {
 public:
  void Record(Measured& into) {
    const auto now = std::chrono::steady_clock::now();
    into.latencies_us.push_back(std::chrono::duration<double, std::micro>(now - std::exchange(last_, now)).count());
    ++into.operations;
  }

 private:
  std::chrono::steady_clock::time_point last_ = std::chrono::steady_clock::now();
};

// The transactions of Term::Write, under the prefix `options.path`, with pieces of `options.bytes`.
Task<Status> AppendToEtcd(Kv* kv, const WorkloadOptions* options, Measured* measured) {
  const std::string seat = options->path + "/seat";
  const std::string head = options->path + "/head";
  auto head_value = [](uint32_t number) { return fmt::format("{:0{}}", number, kJournalHeadBytes); };
  const auto seated = co_await kv->Txn({.puts = {{seat, ""}, {head, head_value(0)}}}, kEtcdTimeout);
  if (!seated) co_return Fail(seated.error());

  KvTxn txn{.compares = {{seat, seated->revision}, {head}},
            .puts = {{head, head_value(0)}, {"", std::string(options->bytes, 'x')}},
            .reads_otherwise = {{seat}, {head}}};
  const Meter meter(options->servers);
  Measured appends;
  Laps laps;
  for (uint32_t number = 1; number <= options->operations; ++number) {
    txn.compares[1].value = std::exchange(txn.puts[0].value, head_value(number));
    txn.puts[1].key = fmt::format("{}/log/{:016x}/{:08x}/{:016x}", options->path, number, 1, 0);
    const auto appended = co_await kv->Txn(txn, kEtcdTimeout);
    if (!appended) co_return Fail(appended.error());
    if (!appended->succeeded) co_return Fail(Code::kConflict, "another process has changed " + head);
    laps.Record(appends);
  }
  *measured = meter.Stop();
  measured->operations = appends.operations;
  measured->bytes = appends.operations * options->bytes;
  measured->latencies_us = std::move(appends.latencies_us);
  const KvTxn clean_up{.removes = {{seat}, {head}, {options->path + "/log/", options->path + "/log0"}}};
  PICKET_CO_TRY(co_await kv->Txn(clean_up, kEtcdTimeout));
  co_return Status();
}

Task<> RunAndStop(PosixEnv* env, Task<Status> task, Status* into) {
  *into = co_await std::move(task);
  env->RequestStop();
}

Outcome RawEtcdAppend(const WorkloadOptions& options) {
  const auto endpoint = ParseEndpoint(options.etcd);
  if (!endpoint) return std::unexpected("--etcd: " + endpoint.error().message);
  if (options.path.empty() || (options.path + "/").starts_with("/picket/")) {
    return std::unexpected("--path: give a key prefix outside /picket, which holds the journals of real groups");
  }
  PosixEnv env(PosixOptions{.name = "picket-load", .log_level = LogLevel::kError});
  const auto kv = ConnectEtcd(env, *endpoint);
  Measured measured;
  Status done;
  env.Spawn(RunAndStop(&env, AppendToEtcd(kv.get(), &options, &measured), &done));
  env.Run();
  if (!done) return std::unexpected(fmt::format("etcd at {}: {}", options.etcd, done.error().ToString()));
  return measured;
}

bool InputEnded() {
  pollfd input{.fd = STDIN_FILENO, .events = POLLIN};
  return ::poll(&input, 1, 0) > 0;
}

// Prints an empty line once it is under way, and ends when standard input is closed. A latency is the time between
// two acknowledgements, so the longest one covers an outage from before it began.
Outcome MkdirUntilInputEnds(const WorkloadOptions& options) {
  auto connected = client::Client::Connect(options.ForClient());
  if (!connected) return std::unexpected("connect: " + connected.error().ToString());
  const Meter meter(options.servers);
  Measured mutations;
  Laps laps;
  for (uint64_t number = 0; number <= kMutationsBeforeReady + 1 || !InputEnded(); ++number) {
    // Without `parents`, a mutation that took effect twice would be an error.
    const auto made = (*connected)->Mkdir(fmt::format("{}/{}", options.path, number), /*parents=*/false);
    if (!made) return std::unexpected(made.error().ToString());
    if (number > kMutationsBeforeReady) laps.Record(mutations);
    if (number != kMutationsBeforeReady) continue;
    laps = Laps();
    std::puts("");
    std::fflush(stdout);
  }
  Measured measured = meter.Stop();
  measured.operations = mutations.operations;
  measured.latencies_us = std::move(mutations.latencies_us);
  return measured;
}

}  // namespace

std::map<std::string, Workload> GroupWorkloads() {
  return {{"raw-etcd-append", RawEtcdAppend}, {"mkdir-until-eof", MkdirUntilInputEnds}};
}

}  // namespace picket::bench
