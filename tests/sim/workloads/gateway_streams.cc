// HDFS clients write, flush, sync, append and read through the gateways that run on every client's machine, and recover
// each other's leases.
//
//   a file            is a prefix of what was written, with every acknowledged byte, also for a reader at any gateway
//   a closed file     is whole after a power cut
//   a recovered file  keeps its length for ever
//   a writer          loses its lease only to a recovery, or after a long silence
//   a snapshot        of an open file has exactly what was acknowledged before it
#include <fmt/format.h>

#include <deque>

#include "client/core/snapshot_calls.h"
#include "tests/sim/checkers/pattern.h"
#include "tests/sim/workloads/hdfs_client.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

class GatewayStreams final : public Workload {
 public:
  explicit GatewayStreams(const Surroundings& s) : in_(s), rng_(s.world->Stream("gateway_streams")) {}

  Task<> Work(Env* env, FileSystem* fs, size_t client) override;
  Task<> Verify(Env* env, FileSystem* fs) override;
  std::string Summary() const override {
    return fmt::format("streams={} closed={} repaired={} fenced={} reads={}", files_.size(), closed_, repaired_,
                       fenced_, reads_);
  }

 private:
  struct File {
    std::string path;
    uint64_t pattern = 0;
    bool created = false;
    uint64_t issued = 0;
    uint64_t acknowledged = 0;
    uint64_t synced = 0;
    bool contested = false;  // somebody has asked for its recovery; nobody appends to it any more
    bool appending = false;  // a request to open it may still be on its way
    std::optional<uint64_t> recovered_at;
    bool snapshot_asked = false;
  };
  static constexpr size_t kMaxFiles = 40;
  static constexpr uint32_t kReplicas = 3;

  Task<> WriteFile(HdfsClient* client, FileSystem* fs, File* file);
  Task<Status> Stream(HdfsClient* client, FileSystem* fs, HdfsWriter* writer, File* file, Mono* renewed);
  Task<> Recover(HdfsClient* client, FileSystem* fs, File* file);
  // What must be there, given what the faults may have destroyed so far.
  uint64_t Promised(uint64_t acknowledged, uint64_t synced) const {
    return in_.harm->MayLose(kReplicas, true) ? 0 : in_.harm->MayLose(kReplicas, false) ? synced : acknowledged;
  }
  void Check(const File& file, uint64_t least, std::string_view bytes);

  const Surroundings in_;
  Rng rng_;
  std::deque<File> files_;
  std::deque<File> snapshots_;  // files as they were, with their paths in the snapshots
  uint64_t closed_ = 0, repaired_ = 0, fenced_ = 0, reads_ = 0;
};

void GatewayStreams::Check(const File& file, uint64_t least, std::string_view bytes) {
  if (const auto at = PatternDiffers(file.pattern, 0, std::as_bytes(std::span(bytes)))) {
    in_.world->Fail("wrong-bytes", fmt::format("{} differs at {}", file.path, *at));
  }
  if (bytes.size() < least || bytes.size() > file.issued) {
    in_.world->Fail("lost-bytes",
                    fmt::format("{} has {} bytes, not {} to {}", file.path, bytes.size(), least, file.issued));
  }
}

Task<Status> GatewayStreams::Stream(HdfsClient* client, FileSystem* fs, HdfsWriter* writer, File* file, Mono* renewed) {
  hadoop::Text renew;
  renew.set_value(client->name);
  for (uint64_t writes = rng_.Below(6); writes > 0 && !stopping(); --writes) {
    const uint64_t size = 1 + (rng_.Chance(0.3) ? rng_.Below(1'500'000) : rng_.Below(5000));
    const bool sync = rng_.Chance(0.3);
    file->issued += size;
    PICKET_CO_TRY(co_await writer->Write(size, sync));
    file->acknowledged = file->issued;
    // A sync covers the bytes of its own stream.
    if (sync && !file->appending) file->synced = file->issued;
    if (rng_.Chance(0.2)) {
      file->snapshot_asked = true;
      if (const auto taken = co_await snapshots::Take(*fs, file->path, fmt::format("s{}", rng_.Next()))) {
        snapshots_.emplace_back(*file).path = taken->snapshots(0).content();
      }
    }
    co_await client->env.Sleep(std::chrono::milliseconds(rng_.Below(3000)));
    const Mono asked = client->env.Now();
    if (asked - *renewed < 60s && co_await client->Call("renewLease", renew)) *renewed = asked;
  }
  co_return co_await writer->Close();
}

Task<> GatewayStreams::WriteFile(HdfsClient* client, FileSystem* fs, File* file) {
  do {
    HdfsWriter writer(client, file->path, file->pattern);
    writer.gateway = rng_.Below(client->hosts.size());
    Mono renewed = client->env.Now();
    file->appending = file->created;
    auto open = file->created ? writer.Append() : writer.Create(1 << 20, kReplicas);
    Status done = co_await std::move(open);
    if (done) {
      file->created = true;
      done = co_await Stream(client, fs, &writer, file, &renewed);
    }
    repaired_ += writer.recoveries;
    if (!done && done.error().code == Code::kStaleGeneration) {
      ++fenced_;
      const bool lost_power = file->snapshot_asked && in_.harm->MayLose(kReplicas, false);
      if (!file->contested && !lost_power && client->env.Now() - renewed < 55s) {
        in_.world->Fail("writer-error", file->path + " is fenced for no reason: " + done.error().message);
      }
    }
    if (!done) co_return;
    ++closed_;
    file->synced = file->issued;
    file->appending = false;
  } while (!file->contested && !stopping() && rng_.Chance(0.4));
}

Task<> GatewayStreams::Recover(HdfsClient* client, FileSystem* fs, File* file) {
  file->contested = true;
  hadoop::PathAndText request;
  request.set_path(file->path);
  const bool may_reopen = file->appending;
  hadoop::Number closed;
  for (int i = 0; i < 5 && closed.value() == 0; ++i) {
    if (!co_await client->Call("recoverLease", request, &closed)) co_return;
    co_await client->env.Sleep(500ms);
  }
  const auto status = co_await fs->Stat(file->path);
  if (closed.value() == 0 || !status || may_reopen || file->recovered_at) co_return;
  if (status->open()) in_.world->Fail("not-fenced", file->path + " is open again after its recovery");
  file->recovered_at = status->length();
}

Task<> GatewayStreams::Work(Env* env, FileSystem* fs, size_t client) {
  HdfsClient hdfs(*env, in_.gateways, fs->options().user);
  while (!stopping() && files_.size() < kMaxFiles) {
    hdfs.gateway = rng_.Below(hdfs.hosts.size());
    files_.push_back({fmt::format("/c{}-hdfs{}", client, files_.size()), rng_.Next()});
    co_await WriteFile(&hdfs, fs, &files_.back());
    File& other = files_[files_.size() - 1 - rng_.Below(std::min<size_t>(files_.size(), 4))];
    if (!other.created) continue;
    const File before = other;
    if (const auto bytes = co_await hdfs.Read(other.path, hdfs.hosts[rng_.Below(hdfs.hosts.size())])) {
      ++reads_;
      Check(other, Promised(before.acknowledged, before.synced), *bytes);
    }
    if (rng_.Chance(0.3)) co_await Recover(&hdfs, fs, &other);
  }
}

Task<> GatewayStreams::Verify(Env*, FileSystem* fs) {
  for (const File& file : snapshots_) {
    if (const auto bytes = co_await fs->ReadFile(file.path, UINT64_MAX)) {
      Check(file, Promised(file.acknowledged, file.synced), bytes->view());
    } else if (!in_.harm->MayLose(kReplicas, false)) {
      in_.world->Fail("unreadable", file.path + ": " + bytes.error().ToString());
    }
  }
  for (const File& file : files_) {
    if (!file.created) continue;
    const auto recovered = co_await fs->RecoverLease(file.path, true);
    Result<Buffer> bytes;
    if (recovered) {
      bytes = co_await fs->ReadFile(file.path, UINT64_MAX);
    } else {
      bytes = Fail(recovered.error());
    }
    if (!bytes) {
      if (!in_.harm->MayLose(kReplicas, false))
        in_.world->Fail("unreadable", file.path + ": " + bytes.error().ToString());
      continue;
    }
    Check(file, Promised(file.acknowledged, file.synced), bytes->view());
    if (file.recovered_at && *file.recovered_at != bytes->size()) {
      in_.world->Fail("not-fenced", fmt::format("{} was recovered at {} bytes, and has {}", file.path,
                                                *file.recovered_at, bytes->size()));
    }
  }
}

}  // namespace

std::unique_ptr<Workload> MakeGatewayStreams(const Surroundings& surroundings) {
  return std::make_unique<GatewayStreams>(surroundings);
}

}  // namespace picket::sim
