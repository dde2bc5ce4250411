// What servers keep in memory for what is open: connections that are idle, and chunks that are being written.
// `bytes` is by how much the resident memory of the servers has grown, for all operations together. It says
// something on servers that have just been started: later they use again what they had before.
#include <fstream>
#include <memory>

#include "bench/load/workload.h"
#include "common/env/posix/posix_env.h"
#include "common/rpc/client.h"
#include "picket/client.h"

namespace picket::bench {
namespace {

constexpr uint64_t kChunkBytes = 1 << 20;  // of a chunk's size the servers keep room on disk for all
constexpr size_t kWrittenBytes = 4 << 10;

uint64_t ResidentBytes(const std::vector<pid_t>& servers) {
  uint64_t sum = 0;
  for (const pid_t pid : servers) {
    std::ifstream status("/proc/" + std::to_string(pid) + "/status");
    for (std::string line; std::getline(status, line);) {
      if (line.starts_with("VmRSS:")) sum += std::stoull(line.substr(6)) << 10;
    }
  }
  return sum;
}

Measured Grown(const WorkloadOptions& options, const Meter& meter, uint64_t before) {
  Measured measured = meter.Stop();
  const uint64_t now = ResidentBytes(options.servers);
  measured.bytes = now - std::min(now, before);
  measured.operations = options.operations;
  return measured;
}

// Connections that have asked who is there, and wait.
Task<> Hold(PosixEnv* env, const WorkloadOptions* options, Endpoint to, Outcome* outcome) {
  const uint64_t before = ResidentBytes(options->servers);
  const Meter meter(options->servers);
  std::vector<std::unique_ptr<Channel>> channels;
  for (uint32_t i = 0; i < options->operations; ++i) {
    channels.push_back(std::make_unique<Channel>(*env, to));
    const auto answer = co_await channels.back()->Call<proto::HelloResponse>(proto::HELLO, proto::HelloRequest(), 10s);
    if (answer) continue;
    *outcome = std::unexpected(answer.error().ToString());
    break;
  }
  if (channels.size() == options->operations) *outcome = Grown(*options, meter, before);
  env->RequestStop();
}

Outcome HoldConnections(const WorkloadOptions& options) {
  const auto address = ParseEndpoint(options.master);
  if (!address) return std::unexpected(address.error().ToString());
  PosixEnv env(PosixOptions{.name = "picket-load", .log_level = LogLevel::kError});
  Outcome outcome = std::unexpected("it was interrupted");
  env.Spawn(Hold(&env, &options, *address, &outcome));
  env.Run();
  return outcome;
}

Outcome HoldChunks(const WorkloadOptions& options) {
  auto connected = client::Client::Connect(options.ForClient());
  if (!connected) return std::unexpected(connected.error().ToString());
  const uint64_t before = ResidentBytes(options.servers);
  const Meter meter(options.servers);
  std::vector<std::unique_ptr<client::Writer>> writers;
  const std::string bytes(kWrittenBytes, 'x');
  for (uint32_t i = 0; i < options.operations; ++i) {
    auto writer = (*connected)
                      ->Create(options.path + "/" + std::to_string(i),
                               {.parents = true, .replication = options.replication, .chunk_size = kChunkBytes});
    if (!writer) return std::unexpected(writer.error().ToString());
    writers.push_back(std::move(*writer));
    if (auto written = writers.back()->Write(bytes); !written) return std::unexpected(written.error().ToString());
    if (auto flushed = writers.back()->Flush(); !flushed) return std::unexpected(flushed.error().ToString());
  }
  Measured measured = Grown(options, meter, before);
  for (const auto& writer : writers) {
    if (auto gone = writer->Abandon(); !gone) return std::unexpected(gone.error().ToString());
  }
  return measured;
}

}  // namespace

std::map<std::string, Workload> MemoryWorkloads() {
  return {{"hold-connections", HoldConnections}, {"hold-chunks", HoldChunks}};
}

}  // namespace picket::bench
