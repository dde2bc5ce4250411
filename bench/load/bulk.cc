// Large files, from the first call to the last: Create to Close, Open to the end of the file. With several clients
// each has a connection and a file of its own, and a share of the bytes.
#include <algorithm>
#include <memory>
#include <random>
#include <thread>

#include "bench/load/warm.h"
#include "bench/load/workload.h"
#include "picket/client.h"

namespace picket::bench {
namespace {

using client::Client;

constexpr size_t kCallBytes = 1 << 20;

struct Stream {
  std::unique_ptr<Client> client;
  std::string path;
  uint64_t bytes = 0;  // to move, then: moved
  std::string error;
};

void Fail(Stream* stream, const char* what, const client::Error& error) {
  stream->error = std::string(what) + ": " + error.code + " " + error.message;
}

std::vector<char> RandomBytes(size_t size) {
  std::mt19937_64 random(1);
  std::vector<char> bytes(size);
  std::ranges::generate(bytes, [&random] { return static_cast<char>(random()); });
  return bytes;
}

void WriteFile(Stream* stream, const WorkloadOptions& options, const std::vector<char>& bytes, WarmMemory* memory) {
  auto writer = stream->client->Create(
      stream->path,
      {.overwrite = true, .parents = true, .replication = options.replication, .sync_on_close = options.sync});
  if (!writer) return Fail(stream, "create", writer.error());
  for (uint64_t left = stream->bytes; left > 0;) {
    const size_t size = std::min<uint64_t>(left, bytes.size());
    if (auto written = (*writer)->Write(bytes.data(), size); !written) return Fail(stream, "write", written.error());
    left -= size;
    memory->Release(size * options.replication);
  }
  if (auto closed = (*writer)->Close(); !closed) Fail(stream, "close", closed.error());
}

client::Result<size_t> SizeOf(const client::Result<std::string_view>& bytes) {
  if (!bytes) return std::unexpected(bytes.error());
  return bytes->size();
}

// kCopied: into memory of the caller, as read(2) does; else it is lent the library's.
template <bool kCopied>
void ReadFile(Stream* stream) {
  std::vector<char> own(kCopied ? kCallBytes : 0);
  auto reader = stream->client->Open(stream->path);
  if (!reader) return Fail(stream, "open", reader.error());
  stream->bytes = 0;
  while (true) {
    const auto size = kCopied ? (*reader)->Read(own.data(), own.size()) : SizeOf((*reader)->Next());
    if (!size) return Fail(stream, "read", size.error());
    if (*size == 0) break;
    stream->bytes += *size;
  }
  const uint64_t length = (*reader)->status().length;
  if (stream->bytes == length) return;
  stream->error = "read " + std::to_string(stream->bytes) + " of " + std::to_string(length) + " bytes";
}

std::expected<std::vector<Stream>, std::string> Connect(const WorkloadOptions& options) {
  std::vector<Stream> streams(options.clients);
  for (size_t i = 0; i < streams.size(); ++i) {
    auto connected = Client::Connect(options.ForClient());
    if (!connected) return std::unexpected("connect: " + connected.error().code + " " + connected.error().message);
    streams[i].client = std::move(*connected);
    streams[i].path = streams.size() == 1 ? options.path : options.path + "/" + std::to_string(i);
    streams[i].bytes = options.bytes / streams.size();
  }
  return streams;
}

template <class Work>
Outcome AllAtOnce(std::vector<Stream>& streams, const WorkloadOptions& options, Work work) {
  const Meter meter(options.servers);
  {
    std::vector<std::jthread> threads;
    for (Stream& stream : streams) threads.emplace_back([&work, &stream] { work(&stream); });
  }
  Measured measured = meter.Stop();
  for (const Stream& stream : streams) {
    if (!stream.error.empty()) return std::unexpected(stream.path + ": " + stream.error);
    measured.bytes += stream.bytes;
  }
  return measured;
}

Outcome WriteFiles(const WorkloadOptions& options) {
  auto streams = Connect(options);
  if (!streams) return std::unexpected(streams.error());
  const std::vector<char> bytes = RandomBytes(kCallBytes);
  WarmMemory memory(options.directory, options.bytes * options.replication);
  Outcome outcome = AllAtOnce(*streams, options, [&](Stream* stream) { WriteFile(stream, options, bytes, &memory); });
  if (outcome) {
    outcome->client_cpu_s -= memory.cpu_s();
    outcome->cpu_s -= memory.cpu_s();
  }
  return outcome;
}

template <bool kCopied>
Outcome ReadFiles(const WorkloadOptions& options) {
  auto streams = Connect(options);
  if (!streams) return std::unexpected(streams.error());
  return AllAtOnce(*streams, options, &ReadFile<kCopied>);
}

}  // namespace

std::map<std::string, Workload> BulkWorkloads() {
  return {{"write", WriteFiles}, {"read", ReadFiles<false>}, {"read-copied", ReadFiles<true>}};
}

}  // namespace picket::bench
