// A cluster that is used for a month, or PICKET_AGEING_DAYS, and then emptied, must be about as small as a new one.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <malloc.h>

#include <cstdlib>
#include <iostream>

#include "master/metadata/database/meta_database.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/store/meta_log.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

constexpr size_t kAgeingServers = 5;

struct Footprint {
  std::map<char, size_t> rows;               // of the metadata, by table
  std::map<std::string, size_t> files;       // by node
  std::map<std::string, size_t> disk_bytes;  // without the archive
  std::map<std::string, size_t> archive_bytes;
  size_t metadata_bytes = 0;
  std::map<std::string, int64_t> heap_bytes;
};

class Ageing : public Scene {
 protected:
  Ageing() : Scene(kAgeingServers, 11, Timers()) {}

  static MasterOptions Timers() {
    MasterOptions options;
    options.cache_bytes = 1 << 20;
    options.heartbeat = 30s;
    options.suspect_after = 2min;
    options.dead_after = options.lease = options.soft_limit = 5min;
    options.trash_retention = 6h;
    options.read_grace = 5min;
    options.archive_copies = 3;
    options.archive_log_size = 256 << 10;
    return options;
  }

  static int Days() {
    const char* const days = std::getenv("PICKET_AGEING_DAYS");  // NOLINT(concurrency-mt-unsafe): one thread
    return days == nullptr ? 30 : static_cast<int>(std::strtol(days, nullptr, 10));
  }

  static int64_t HeapInUse() {
    const auto heap = ::mallinfo2();
    return static_cast<int64_t>(heap.uordblks + heap.hblkhd);
  }

  // Restarts every server. The memory of one is what its end frees.
  Footprint Measure() {
    Footprint now;
    std::vector<Node*> nodes = cluster_.servers();
    nodes.push_back(&master());
    for (Node* node : nodes) {
      for (const std::string& path : node->disk().Files()) {
        ++now.files[node->name()];
        auto& bytes = path.contains("/archive/") ? now.archive_bytes : now.disk_bytes;
        bytes[node->name()] += node->disk().Contents(path).value_or("").size();
      }
      const int64_t before = HeapInUse();
      cluster_.Stop(*node);
      now.heap_bytes[node->name()] = before - HeapInUse();
    }
    master().Start();
    now.rows = RunTask(world_, master(), CountRows(&master(), &now.metadata_bytes)).value();
    master().Crash(Node::Death::kProcess);
    for (Node* node : nodes) cluster_.Boot(node);
    world_.RunFor(10min);
    return now;
  }

  static Task<std::map<char, size_t>> CountRows(Env* env, size_t* bytes) {
    std::map<char, size_t> rows;
    const auto database = MetaDatabase::Prepare(env, {"/picket/meta", 1 << 20}).value();
    MetaDatabase::Cursor cursor = database->Read();
    for (cursor.SeekToFirst(); cursor.valid(); cursor.Next()) {
      ++rows[cursor.key().front()];
      *bytes += cursor.key().size() + cursor.value().size();
    }
    co_return rows;
  }

  void Snapshot(proto::SnapshotRequest::Action action, int hour) {
    proto::SnapshotRequest request;
    request.set_action(action);
    request.set_path("/data");
    request.set_name(std::to_string(hour));
    EXPECT_TRUE(Do(fs_->Snapshot(request))) << hour;
  }

  // Each job is a client of its own, as a run of the CLI is.
  void RunJob(const std::string& directory, int job) {
    FileSystemOptions options = fs_->options();
    options.id = ClientId();
    FileSystem client(me(), options);
    const auto made = Do(client.Mkdir(directory, true, 0755));
    ASSERT_TRUE(made) << made.error().ToString();
    if (job == 0) ASSERT_TRUE(Do(client.SetQuota(directory, {.max = 1000}, {})));
    for (int i = 0; i < 5; ++i) {
      const std::string path = fmt::format("{}/{}", directory, i + (job / 2 * 5));  // every other job overwrites
      ASSERT_TRUE(Do(client.WriteFile(path, Buffer::Zeros(i == 0 ? 70'000 : 500), {.overwrite = true}))) << path;
      ASSERT_TRUE(Do(client.SetXattr(path, "user.job", std::to_string(job), std::nullopt, {})));
    }
  }

  void UseForAnHour(int hour) {
    const Nanos begun = world_.now();
    const auto directory = [](int of) { return fmt::format("/data/{}", of); };
    for (int job = 0; job < 6; ++job) RunJob(directory(hour), job);
    // A writer that never closes its file.
    OpenFile(1000, 3, directory(hour) + "/abandoned");
    writer_.reset();
    Snapshot(proto::SnapshotRequest::CREATE, hour);
    if (hour >= kHoursKept) {
      Snapshot(proto::SnapshotRequest::REMOVE, hour - kHoursKept);
      EXPECT_TRUE(Do(fs_->Remove(directory(hour - kHoursKept), true, hour % 2 == 0)));
    }
    // It is given up, and returns with replicas of chunks that were deleted meanwhile.
    if (hour % 12 == 4) Away(static_cast<size_t>(hour / 12) % kAgeingServers, 5h);
    world_.RunFor(begun + 1h - world_.now());
  }

  static constexpr int kHoursKept = 3;
};

TEST_F(Ageing, AnEmptiedClusterIsAsSmallAsANewOne) {
  ClosedFile(1000, 3, "/first");
  world_.RunFor(1h);
  const Footprint young = Measure();

  const int hours = 24 * Days();
  for (int hour = 0; hour < hours && !HasFailure(); ++hour) UseForAnHour(hour);
  for (int hour = hours - kHoursKept; hour < hours; ++hour) Snapshot(proto::SnapshotRequest::REMOVE, hour);
  ASSERT_TRUE(Do(fs_->Remove("/data", true, true)));
  world_.RunFor(36h);  // the trash, and then the quarantine and the retry cache
  const Footprint aged = Measure();

  std::cout << fmt::format("rows {} -> {}\nfiles {} -> {}\nbytes {} -> {}\nheap {} -> {}\n", young.rows, aged.rows,
                           young.files, aged.files, young.disk_bytes, aged.disk_bytes, young.heap_bytes,
                           aged.heap_bytes);
  std::cout << fmt::format("archive {}, of {} bytes of metadata\n", aged.archive_bytes, aged.metadata_bytes);
  // The space that the manual states: two bases, and a log that may be as large as one.
  for (const auto& [node, bytes] : aged.archive_bytes) {
    EXPECT_LE(bytes, (3 * aged.metadata_bytes) + Timers().archive_log_size) << node;
  }
  for (const auto& [table, rows] : aged.rows) {
    const size_t before = young.rows.contains(table) ? young.rows.at(table) : 0;
    EXPECT_LE(rows, table == keys::kLog.front() ? MetaLog::kRevisionsKept + 1 : before + 8) << "table " << table;
  }
  for (const auto& [node, files] : aged.files) {
    const int64_t buffers = node == master().name() ? 20 << 20 : 0;  // LevelDB's write buffer, and its log
    EXPECT_LE(files, young.files.at(node) + 10) << node;
    EXPECT_LE(aged.disk_bytes.at(node), young.disk_bytes.at(node) + buffers + (4 << 20)) << node;
    EXPECT_LE(aged.heap_bytes.at(node), young.heap_bytes.at(node) + buffers + (256 << 10)) << node;
  }
}

}  // namespace
}  // namespace picket::sim
