// Takes snapshots while a stream, a random writer and a record appender of its own are open, and reads each snapshot
// again after they have written on. Also takes snapshots under the writers of other workloads, whose checks then apply.
#include <fmt/format.h>

#include <tuple>
#include <utility>
#include <vector>

#include "tests/fault/torture/worker/steps.h"

namespace picket::torture {
namespace {

constexpr uint32_t kSnapshotSoftLimitMs = 15'000;
constexpr size_t kStepBytes = 200'000;
constexpr int kSnapshotSteps = 8;

std::string BytesOfStep(int step) {
  std::string bytes(kStepBytes, static_cast<char>('a' + step));
  return bytes;
}

// One letter for each step whose bytes these are, and '?' for anything else.
std::string StepsIn(std::string_view bytes) {
  std::string steps;
  for (size_t at = 0; at < bytes.size(); at += kStepBytes) {
    steps += bytes.substr(at, kStepBytes) == BytesOfStep(bytes[at] - 'a') ? bytes[at] : '?';
  }
  return steps;
}

client::Result<Json> StepsOfFiles(client::Client& cluster, const std::string& prefix) {
  Json steps;
  for (const char* name : {"stream", "random"}) {
    const auto bytes = cluster.ReadFile(prefix + name);
    if (!bytes) return std::unexpected(bytes.error());
    steps[name] = StepsIn(*bytes);
  }
  const auto reader = cluster.ReadRecords(prefix + "records");
  if (!reader) return std::unexpected(reader.error());
  for (std::string records;;) {
    const auto record = (*reader)->Next();
    if (!record) return std::unexpected(record.error());
    steps["records"] = records;
    if (!*record) return steps;
    records += StepsIn((*record)->bytes);
  }
}

void ReadSnapshot(const Surroundings& in, const std::string& prefix, int flushed) {
  const uint64_t operation = in.history.Begin("read_snapshot", prefix, {{"flushed", flushed}});
  const auto steps = StepsOfFiles(in.cluster, prefix);
  if (!steps) return in.history.Failed(operation, steps.error());
  in.history.Succeeded(operation, *steps);
}

void WriteUnderSnapshots(const Surroundings& in, const std::string& directory, const std::string& round) {
  const std::string prefix = fmt::format("{}/{}-", directory, round);
  const double expires = Now() + kSnapshotSoftLimitMs / 1000.0;
  client::CreateOptions create;
  create.chunk_size = kChunkSize;
  client::AppendOptions append;
  create.soft_limit_ms = append.soft_limit_ms = kSnapshotSoftLimitMs;
  create.hard_limit_ms = append.hard_limit_ms = kSnapshotSoftLimitMs;
  for (const char* name : {"random", "records"}) {
    if (!in.cluster.WriteFile(prefix + name, "", create)) return;
  }
  const auto stream = in.cluster.Create(prefix + "stream", create);
  const auto random = in.cluster.OpenForWrite(prefix + "random", append);
  const auto records = in.cluster.AppendRecords(prefix + "records", append);
  if (!stream || !random || !records) return;
  const auto write = [&](const auto& call) {
    const uint64_t operation = in.history.Begin("write_on", prefix, {{"lease_until", expires}});
    return EndedPlainly(in.history, operation, call());
  };
  std::vector<std::pair<std::string, int>> taken;
  for (int step = 0; step < kSnapshotSteps && !in.pace.stopping(); ++step) {
    const std::string bytes = BytesOfStep(step);
    if (!write([&] { return (*stream)->Write(bytes); }) || !write([&] { return (*stream)->Flush(); }) ||
        !write([&] { return (*random)->WriteAt(0, bytes.data(), bytes.size()); }) ||
        !write([&] { return (*random)->Flush(); }) || !write([&] { return (*records)->Append(bytes); })) {
      return;
    }
    if (in.pace.stopping()) break;
    const auto snapshot = in.cluster.TakeSnapshot(directory, fmt::format("{}-{}", round, step));
    if (!snapshot || !in.pace.Rest(in.dice.Millis(50, 300))) continue;
    taken.emplace_back(fmt::format("{}/{}-", snapshot->content, round), step + 1);
    ReadSnapshot(in, taken.back().first, taken.back().second);
  }
  write([&] { return (*stream)->Close(); });
  write([&] { return (*random)->Close(); });
  write([&] { return (*records)->Close(); });
  for (const auto& [content, flushed] : taken) {
    if (!in.pace.stopping()) ReadSnapshot(in, content, flushed);
  }
}

// What cannot be removed now goes in a later round.
void RemoveLeftovers(const Surroundings& in, const std::string& directory, const std::string& mine) {
  for (const auto& snapshot : in.cluster.Snapshots("/").value_or(std::vector<client::Snapshot>())) {
    if (snapshot.name.starts_with(mine) && !in.pace.stopping())
      std::ignore = in.cluster.RemoveSnapshot(snapshot.path, snapshot.name);
  }
  if (!in.pace.stopping()) std::ignore = in.cluster.Remove(directory, true, true);
}

}  // namespace

void RunSnapshots(const Surroundings& in) {
  const std::string mine = fmt::format("w{}-", in.history.worker());
  const std::string directory = fmt::format("{}/w{}", in.root, in.history.worker());
  const std::string parent = in.root.substr(0, in.root.rfind('/'));
  for (uint64_t number = 1; in.pace.Rest(in.dice.Millis(50, 300)); ++number) {
    const std::string round = fmt::format("{}i{}-{}", mine, in.history.incarnation(), number);
    RemoveLeftovers(in, directory, mine);
    MakeDirectory(in, directory);
    if (!in.pace.stopping()) WriteUnderSnapshots(in, directory, round);
    for (const char* other : {"/sequential", "/records", "/overwrite", "/contest"}) {
      if (in.pace.stopping()) return;
      const uint64_t operation = in.history.Begin("snapshot", in.root, {{"of", other}});
      EndedPlainly(in.history, operation, in.cluster.TakeSnapshot(parent + other, round));
    }
  }
}

}  // namespace picket::torture
