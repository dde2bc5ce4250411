// Many small operations, each measured alone: names, small files, records, blocks of a large file. The callers are
// threads of one client; or one caller hands the library many operations at once, of which it has 64 in flight.
#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <random>
#include <thread>

#include "bench/load/warm.h"
#include "bench/load/workload.h"
#include "picket/client.h"

namespace picket::bench {
namespace {

using client::Client;
using client::Result;

constexpr size_t kSmallBytes = 4 << 10;
constexpr uint32_t kMany = 1000;  // operations in one call

// What one caller does.
struct Step {
  // One operation; `number` is its place among those of all callers.
  std::function<Result<>(uint32_t number)> run;
  std::function<Result<>()> finish = [] { return Result<>(); };  // unmeasured
  uint32_t operations = 1;                                       // that one run does, from `number` on
};
// What a caller does first, unmeasured.
using Prepare = std::function<Result<Step>(Client& client, const WorkloadOptions& options)>;

template <class T>
Result<> Dropped(const Result<T>& result) {
  if (!result) return std::unexpected(result.error());
  return {};
}

template <class T>
Result<> Dropped(const std::vector<Result<T>>& results) {
  const auto failed = std::ranges::find(results, false, &Result<T>::has_value);
  return failed == results.end() ? Result<>() : Dropped(*failed);
}

std::string Name(const WorkloadOptions& options, uint32_t number, const char* kind = "f") {
  return options.path + "/" + kind + std::to_string(number);
}

// Of those that exist: each once, before any comes again, and none after its neighbour.
std::string AnyName(const WorkloadOptions& options, uint32_t number) {
  constexpr uint64_t kPrime = 2'654'435'761;
  return Name(options, options.files == 0 ? number : static_cast<uint32_t>(number * kPrime % options.files));
}

std::vector<std::string> ManyNames(const WorkloadOptions& options, uint32_t first) {
  std::vector<std::string> names;
  for (uint32_t i = 0; i < kMany; ++i) names.push_back(Name(options, first + i));
  return names;
}

struct Caller {
  Step step;
  std::vector<double> latencies_us;
  std::optional<client::Error> error;
};

void Work(Caller& caller, uint32_t first, uint32_t end, uint32_t stride) {
  for (uint32_t number = first * caller.step.operations; number < end; number += stride * caller.step.operations) {
    const auto begun = std::chrono::steady_clock::now();
    if (auto done = caller.step.run(number); !done) {
      caller.error = done.error();
      return;
    }
    caller.latencies_us.push_back(
        std::chrono::duration<double, std::micro>(std::chrono::steady_clock::now() - begun).count());
  }
}

Outcome Repeat(const WorkloadOptions& options, const Prepare& prepare) {
  auto connected = Client::Connect(options.ForClient());
  if (!connected) return std::unexpected("connect: " + connected.error().ToString());
  std::vector<Caller> callers(options.clients);
  for (Caller& caller : callers) {
    auto step = prepare(**connected, options);
    if (!step) return std::unexpected("prepare: " + step.error().ToString());
    caller.step = std::move(*step);
  }
  const Meter meter(options.servers);
  {
    std::vector<std::jthread> threads;
    for (uint32_t i = 0; i < options.clients; ++i) {
      threads.emplace_back([&, i] { Work(callers[i], i, options.operations, options.clients); });
    }
  }
  Measured measured = meter.Stop();
  for (const Caller& caller : callers) {
    if (caller.error) return std::unexpected(caller.error->ToString());
    if (auto finished = caller.step.finish(); !finished)
      return std::unexpected("finish: " + finished.error().ToString());
    measured.operations += caller.latencies_us.size() * caller.step.operations;
    if (caller.step.operations > 1) continue;  // how long each one took is not known
    measured.latencies_us.insert(measured.latencies_us.end(), caller.latencies_us.begin(), caller.latencies_us.end());
  }
  return measured;
}

// ---- names -----------------------------------------------------------------------------------------

Result<Step> MakeDirectory(Client& client, const WorkloadOptions& options) {
  return Step{[&](uint32_t number) { return Dropped(client.Mkdir(Name(options, number), /*parents=*/true)); }};
}
Result<Step> Stat(Client& client, const WorkloadOptions& options) {
  return Step{[&](uint32_t number) { return Dropped(client.Stat(AnyName(options, number))); }};
}
Result<Step> MakeMany(Client& client, const WorkloadOptions& options) {
  return Step{.run = [&](uint32_t first) { return Dropped(client.MkdirMany(ManyNames(options, first), /*parents=*/true)); },
              .operations = kMany};
}
Result<Step> StatMany(Client& client, const WorkloadOptions& options) {
  return Step{.run = [&](uint32_t first) { return Dropped(client.StatMany(ManyNames(options, first))); },
              .operations = kMany};
}
Result<Step> Rename(Client& client, const WorkloadOptions& options) {
  return Step{[&](uint32_t number) { return client.Rename(Name(options, number), Name(options, number, "renamed")); }};
}
// Each file in turn, and back in the next pass. A file stays with one caller.
Result<Step> RenameAgain(Client& client, const WorkloadOptions& options) {
  if (options.files == 0 || options.files % options.clients != 0) {
    return std::unexpected(client::Error{.message = "--files must be a multiple of --clients"});
  }
  return Step{[&](uint32_t number) {
    const std::string plain = Name(options, number % options.files);
    const std::string renamed = Name(options, number % options.files, "renamed");
    return number / options.files % 2 == 0 ? client.Rename(renamed, plain) : client.Rename(plain, renamed);
  }};
}
Result<Step> Remove(Client& client, const WorkloadOptions& options) {
  return Step{[&](uint32_t number) {
    return Dropped(client.Remove(Name(options, number, "renamed"), /*recursive=*/false, /*skip_trash=*/true));
  }};
}

// The whole directory, again and again; an operation is an entry.
Outcome List(const WorkloadOptions& options) {
  auto connected = Client::Connect(options.ForClient());
  if (!connected) return std::unexpected("connect: " + connected.error().ToString());
  const Meter meter(options.servers);
  uint64_t entries = 0;
  while (entries < options.operations) {
    const auto listed = (*connected)->ForEachEntry(options.path, [&entries](client::FileStatus&&) { ++entries; });
    if (!listed) return std::unexpected(listed.error().ToString());
    if (entries == 0) return std::unexpected(options.path + " is empty");
  }
  Measured measured = meter.Stop();
  measured.operations = entries;
  return measured;
}

// ---- small files -----------------------------------------------------------------------------------

client::CreateOptions Replacing(const WorkloadOptions& options) {
  return {.overwrite = true, .parents = true, .replication = options.replication, .sync_on_close = options.sync};
}

Result<Step> WriteSmall(Client& client, const WorkloadOptions& options) {
  return Step{[&, bytes = std::string(kSmallBytes, 'x')](uint32_t number) -> Result<> {
    auto writer = client.Create(Name(options, number), Replacing(options));
    if (!writer) return std::unexpected(writer.error());
    if (auto written = (*writer)->Write(bytes); !written) return written;
    return Dropped((*writer)->Close());
  }};
}

Result<Step> WriteWhole(Client& client, const WorkloadOptions& options) {
  return Step{[&, bytes = std::string(kSmallBytes, 'x')](uint32_t number) {
    return Dropped(client.WriteFile(Name(options, number), bytes, Replacing(options)));
  }};
}

Result<Step> ReadSmall(Client& client, const WorkloadOptions& options) {
  return Step{[&](uint32_t number) { return Dropped(client.ReadFile(AnyName(options, number))); }};
}

Result<Step> WriteManyWhole(Client& client, const WorkloadOptions& options) {
  const client::NewFile blank{.bytes = std::string(kSmallBytes, 'x'), .options = Replacing(options)};
  return Step{.run = [&, files = std::vector(kMany, blank)](uint32_t first) mutable -> Result<> {
                for (uint32_t i = 0; i < kMany; ++i) files[i].path = Name(options, first + i);
                for (const client::WrittenFile& file : client.WriteFiles(files)) {
                  if (!file.status) return Dropped(file.status);
                }
                return {};
              },
              .operations = kMany};
}

Result<Step> ReadManySmall(Client& client, const WorkloadOptions& options) {
  return Step{.run = [&](uint32_t first) { return Dropped(client.ReadFiles(ManyNames(options, first), kSmallBytes)); },
              .operations = kMany};
}

Result<Step> OpenAndReadSmall(Client& client, const WorkloadOptions& options) {
  return Step{[&](uint32_t number) -> Result<> {
    auto reader = client.Open(AnyName(options, number));
    if (!reader) return std::unexpected(reader.error());
    return Dropped((*reader)->Next());
  }};
}

// ---- inside of one file ----------------------------------------------------------------------------

template <uint32_t kAtOnce>
Result<Step> AppendRecords(Client& client, const WorkloadOptions& options) {
  auto opened = client.AppendRecords(options.path, {.create = true, .made = {.replication = options.replication}});
  if (!opened) return std::unexpected(opened.error());
  const std::shared_ptr<client::RecordAppender> appender = std::move(*opened);
  // The first one ends the opening: it asks for a grant, and the primary reads what its chunk has.
  if (auto first = appender->Append("first", options.sync); !first) return std::unexpected(first.error());
  return Step{[appender, sync = options.sync, records = std::vector(kAtOnce, std::string(kSmallBytes, 'x'))](uint32_t) {
                return kAtOnce == 1 ? Dropped(appender->Append(records[0], sync))
                                    : Dropped(appender->AppendAll(records, sync));
              },
              [appender] { return appender->Close(); }, kAtOnce};
}

uint64_t RandomBlock(std::mt19937_64& random, uint64_t file_bytes) {
  return random() % (file_bytes / kSmallBytes) * kSmallBytes;
}

Result<Step> Overwrite(Client& client, const WorkloadOptions& options) {
  auto opened = client.OpenForWrite(options.path);
  if (!opened) return std::unexpected(opened.error());
  const std::shared_ptr<client::RandomWriter> writer = std::move(*opened);
  return Step{[writer, sync = options.sync, file_bytes = options.bytes, bytes = std::string(kSmallBytes, 'y'),
               random = std::make_shared<std::mt19937_64>(1)](uint32_t) -> Result<> {
                if (auto written = writer->WriteAt(RandomBlock(*random, file_bytes), bytes); !written) return written;
                return sync ? writer->Sync() : writer->Flush();
              },
              [writer] { return Dropped(writer->Close()); }};
}

Result<Step> ReadRandom(Client& client, const WorkloadOptions& options) {
  auto opened = client.Open(options.path);
  if (!opened) return std::unexpected(opened.error());
  return Step{[reader = std::shared_ptr<client::Reader>(std::move(*opened)), file_bytes = options.bytes,
               random = std::make_shared<std::mt19937_64>(1),
               bytes = std::string(kSmallBytes, '\0')](uint32_t) mutable {
    return Dropped(reader->ReadAt(RandomBlock(*random, file_bytes), bytes.data(), bytes.size()));
  }};
}

Workload Repeated(Prepare prepare) {
  return [prepare = std::move(prepare)](const WorkloadOptions& options) { return Repeat(options, prepare); };
}

// For a workload whose records fill the page cache.
Workload Warmed(Workload workload) {
  return [workload = std::move(workload)](const WorkloadOptions& options) {
    const uint64_t bytes = uint64_t{options.operations} * kSmallBytes * options.replication;
    WarmMemory(options.directory, bytes).Release(bytes);  // at once: it is over before a host takes anything back
    return workload(options);
  };
}

}  // namespace

std::map<std::string, Workload> SmallWorkloads() {
  return {{"mkdir", Repeated(MakeDirectory)},
          {"mkdir-many", Repeated(MakeMany)},
          {"stat", Repeated(Stat)},
          {"stat-many", Repeated(StatMany)},
          {"rename", Repeated(Rename)},
          {"rename-again", Repeated(RenameAgain)},
          {"remove", Repeated(Remove)},
          {"list", List},
          {"write-small", Repeated(WriteSmall)},
          {"write-whole", Repeated(WriteWhole)},
          {"write-whole-many", Repeated(WriteManyWhole)},
          {"read-small", Repeated(ReadSmall)},
          {"read-small-many", Repeated(ReadManySmall)},
          {"open-read-small", Repeated(OpenAndReadSmall)},
          {"append-record", Warmed(Repeated(AppendRecords<1>))},
          {"append-many", Warmed(Repeated(AppendRecords<kMany>))},
          {"overwrite", Repeated(Overwrite)},
          {"read-random", Repeated(ReadRandom)}};
}

}  // namespace picket::bench
