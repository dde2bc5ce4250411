// A writer that has gone quiet in the middle of its file, another one that takes the file over and writes on, and a
// reader that goes on all the time.
#include <atomic>
#include <chrono>
#include <thread>

#include "bench/load/workload.h"
#include "picket/client.h"

namespace picket::bench {
namespace {

using client::Client;
using client::Result;

const std::string kWriterId = "picket-load";  // the same logical writer, as after a restart: nobody waits for a limit

double MicrosSince(std::chrono::steady_clock::time_point begun) {
  return std::chrono::duration<double, std::micro>(std::chrono::steady_clock::now() - begun).count();
}

// From the claim to the first acknowledged write.
Result<double> TakeOver(Client& client, const std::string& path) {
  const auto begun = std::chrono::steady_clock::now();
  auto heir = client.Append(path, {.writer_id = kWriterId});
  if (!heir) return std::unexpected(heir.error());
  if (auto written = (*heir)->Write("mine"); !written) return std::unexpected(written.error());
  if (auto flushed = (*heir)->Flush(); !flushed) return std::unexpected(flushed.error());
  const double taken_us = MicrosSince(begun);
  if (auto closed = (*heir)->Close(); !closed) return std::unexpected(closed.error());
  return taken_us;
}

struct Latencies {
  std::vector<double> takeovers_us;
  std::vector<double> reads_us;  // while takeovers were under way
};

Result<> Once(const WorkloadOptions& options, const std::string& path, Latencies* into) {
  auto quiet = Client::Connect(options.ForClient());
  if (!quiet) return std::unexpected(quiet.error());
  auto other = Client::Connect(options.ForClient());
  if (!other) return std::unexpected(other.error());
  auto writer = (*quiet)->Create(
      path, {.overwrite = true, .parents = true, .replication = options.replication, .writer_id = kWriterId});
  if (!writer) return std::unexpected(writer.error());
  if (auto written = (*writer)->Write(std::string(1 << 20, 'x')); !written) return written;
  if (auto flushed = (*writer)->Flush(); !flushed) return flushed;

  std::atomic<bool> over = false;
  Result<> read;
  std::jthread reader([&] {
    char byte = 0;
    while (!over && read) {
      const auto begun = std::chrono::steady_clock::now();
      auto opened = (*other)->Open(path);
      const auto got = opened ? (*opened)->ReadAt(0, &byte, 1) : Result<size_t>(std::unexpected(opened.error()));
      if (!got) read = std::unexpected(got.error());
      into->reads_us.push_back(MicrosSince(begun));
    }
  });
  const auto taken = TakeOver(**other, path);
  over = true;
  reader.join();
  if (!taken) return std::unexpected(taken.error());
  into->takeovers_us.push_back(*taken);
  return read;
}

enum class Whose { kHeir, kReader };

Workload Takeovers(Whose whose) {
  return [whose](const WorkloadOptions& options) -> Outcome {
    const Meter meter(options.servers);
    Latencies latencies;
    for (uint32_t i = 0; i < options.operations; ++i) {
      const auto done = Once(options, options.path + "/" + std::to_string(i), &latencies);
      if (!done) return std::unexpected(done.error().ToString());
    }
    Measured measured = meter.Stop();
    measured.latencies_us = whose == Whose::kHeir ? std::move(latencies.takeovers_us) : std::move(latencies.reads_us);
    measured.operations = measured.latencies_us.size();
    return measured;
  };
}

}  // namespace

std::map<std::string, Workload> TakeoverWorkloads() {
  return {{"takeover", Takeovers(Whose::kHeir)}, {"read-in-takeover", Takeovers(Whose::kReader)}};
}

}  // namespace picket::bench
