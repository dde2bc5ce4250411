// Five chunkservers and three machines for masters, with the metadata archive on. It has several histories, so it does
// without Cluster, whose checkers follow one.
#pragma once

#include <fmt/format.h>
#include <gmock/gmock.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/core/metadata_backup.h"
#include "common/base/erasure/code.h"
#include "common/identity/archive_name.h"
#include "master/operations/group/group_file.h"
#include "master/tools/group_tools.h"
#include "master/tools/restore_cluster.h"
#include "proto/archive.pb.h"
#include "proto/cluster_status.pb.h"
#include "proto/coding.pb.h"
#include "tests/sim/cluster/scene.h"
#include "tests/sim/workloads/streamed_file.h"

namespace picket::sim {

class DisasterScene : public testing::Test {
 protected:
  static constexpr char kData[] = "/picket";
  static constexpr uint64_t kMiB = 1 << 20;
  static constexpr size_t kServers = 5;

  // m0 is a single master. The chunkservers know m0 and m1, but not m2.
  explicit DisasterScene(uint64_t seed = 11) : world_({}, seed), etcd_(world_) {
    for (size_t i = 0; i < masters_.size(); ++i) masters_.at(i) = &world_.AddNode(fmt::format("m{}", i));
    for (size_t i = 0; i < servers_.size(); ++i) servers_.at(i) = &world_.AddNode(fmt::format("s{}", i));
    me_ = &world_.AddNode("operator");
    for (Node* node : masters_) node->Start();
    me_->Start();
    secret_ = On(m(0), InitMaster(&m(0), kData)).value();
    for (Node* node : masters_) EXPECT_TRUE(On(*node, SaveClusterSecret(&node->fs(), "/secret", secret_)));
    for (Node* node : servers_) EXPECT_TRUE(On(*node, InitChunkserver(node, kData, secret_)));
    options_.archive_copies = 3;
    options_.dead_after = 20s;
    options_.repair_grace = options_.excess_settle = options_.gc_settle = 5s;
    options_.default_chunk_size = 2 * kMiB;
    options_.supergroup = "operators";
  }
  ~DisasterScene() override {
    EXPECT_FALSE(world_.failed()) << world_.violation()->detail;
    world_.ShutDown();
  }
  void StartCluster() {
    StartMaster(0);
    for (size_t i = 0; i < kServers; ++i) StartServer(i);
    world_.RunFor(15s);
    fs_ = Client(Addresses(0, 1));
  }

  Node& m(size_t i) { return *masters_.at(i); }
  Node& s(size_t i) { return *servers_.at(i); }
  template <class T>
  T On(Node& node, Task<T> task) {
    std::optional<T> result = RunTask(world_, node, std::move(task));
    return result ? std::move(*result) : Fail(Code::kInternal, "the task did not end");
  }
  template <class T>
  T Do(Task<T> task) {
    return On(*me_, std::move(task));
  }
  template <class T>
  static Code CodeOf(const Result<T>& result) {
    return result ? Code::kOk : result.error().code;
  }
  template <class T>
  static std::string Said(const Result<T>& result) {
    return result ? "ok" : result.error().ToString();
  }
  MasterList Addresses(size_t first, size_t last) {
    MasterList list(m(first).host(), Cluster::kMasterPort);
    while (first < last) list.others.emplace_back(m(++first).host(), Cluster::kMasterPort);
    return list;
  }
  Endpoint AddressOf(size_t server) { return {s(server).host(), Cluster::kChunkserverPort}; }
  uint64_t Marks(const std::string& mark) const { return world_.marks().contains(mark) ? world_.marks().at(mark) : 0; }

  // ---- processes
  static void Kill(Node& node, Node::Death death = Node::Death::kProcess) {
    if (node.alive()) node.Crash(death);
  }
  void StartMaster(size_t i) {
    Boot(i);
    world_.RunUntil([&] { return m(i).alive() && m(i).As<Master>()->active(); }, 5s);
  }
  void StartServer(size_t i) {
    Kill(s(i));
    ChunkserverOptions options;
    options.dir = kData;
    options.listen = AddressOf(i);
    options.master = Addresses(0, 1);
    options.quarantined_for = quarantined_for_;
    options.purge_every = 1s;
    s(i).Start([options](Env& env) { return std::make_unique<Running<Chunkserver>>(env, options); });
    EXPECT_TRUE(On(s(i), s(i).As<Chunkserver>()->Start()));
  }
  Result<std::string> Tool(size_t i, Task<Result<std::string>> tool) {
    Kill(m(i));
    auto result = On(m(i), std::move(tool));
    Kill(m(i));
    m(i).Start();
    return result;
  }
  GroupOptions Etcd() { return {.etcd = SimEtcd::endpoints(), .connect = etcd_.factory(), .member_patience = 3s}; }
  // Of m0 and m1.
  void FormGroup() {
    ASSERT_TRUE(Tool(0, CreateGroup(&m(0), kData, Etcd())));
    StartMaster(0);
    ASSERT_TRUE(Tool(1, JoinGroup(&m(1), kData, "/secret", Addresses(0, 0))));
    Boot(1);
    world_.RunFor(15s);
  }

  // ---- the disaster
  void BackUp() {
    FileSystemOptions options = fs_->options();
    ASSERT_TRUE(On(m(2), BackupMetadata(&m(2), options, "/backup", false)));
  }
  void LoseMasters() {
    Kill(m(0));
    Kill(m(1));
  }
  ClusterRestoreOptions FromArchive(size_t server = 0) {
    return {.dir = kData, .secret = "/secret", .ca = "", .chunkservers = {AddressOf(server)}, .from = ""};
  }
  static ClusterRestoreOptions FromBackup() {
    return {.dir = kData, .secret = "/secret", .ca = "", .chunkservers = {}, .from = "/backup", .backup_only = true};
  }
  Result<std::string> TryRestore(ClusterRestoreOptions options) {
    return Tool(2, RestoreCluster(&m(2), std::move(options)));
  }
  // On m2. Afterwards `fs_` is a client of that master, and `report_` is its report.
  void Restore(ClusterRestoreOptions options) {
    LoseMasters();
    const auto restored = TryRestore(std::move(options));
    ASSERT_TRUE(restored) << Said(restored);
    StartMaster(2);
    AwaitRestored();
  }
  void AwaitRestored() {
    old_clients_.push_back(std::exchange(fs_, Client(Addresses(2, 2))));
    ASSERT_TRUE(Eventually([this] {
      report_ = Do(fs_->admin().RestoreStatus()).value_or(proto::RestoreReport());
      return report_.phase() == proto::RestoreReport::FINISHED;
    })) << report_.DebugString();
  }

  // ---- the archive on the disks
  std::vector<std::string> ArchiveFiles(size_t server, std::string_view extension) {
    std::vector<std::string> files = s(server).disk().Files();
    std::erase_if(files,
                  [&](const std::string& path) { return !path.contains("/archive/") || !path.ends_with(extension); });
    return files;
  }
  void Fill(size_t server) { s(server).disk().foreign_bytes += s(server).disk().Space().free_bytes; }
  // As if the archive had used its spare room up.
  void FillWithSpareRoom(size_t server) {
    for (const std::string& path : ArchiveFiles(server, ".log")) {
      const auto segment = s(server).disk().Open(path, OpenMode::kReadWrite).value();
      ASSERT_TRUE(s(server).disk().Truncate(*segment, segment->size()));
    }
    Fill(server);
  }
  std::vector<size_t> ArchiveServers(bool wanted = true) {
    std::vector<size_t> found;
    for (size_t i = 0; i < kServers; ++i) {
      if (s(i).alive() && ArchiveFiles(i, ".base").empty() != wanted) found.push_back(i);
    }
    return found;
  }

  // ---- clients
  std::unique_ptr<FileSystem> Client(MasterList masters) {
    FileSystemOptions options;
    options.master = std::move(masters);
    options.operation_timeout = 20s;
    options.user = "olga";
    options.groups = {"operators"};
    return std::make_unique<FileSystem>(*me_, options);
  }
  bool Eventually(const std::function<bool()>& done, Nanos limit = 3min) {
    for (; limit > 0s && !done(); limit -= 1s) world_.RunFor(1s);
    return limit > 0s;
  }
  void Put(const std::string& path, size_t size, uint64_t pattern = 1) {
    CreateFileOptions options;
    options.overwrite = true;
    const auto written = Do(WriteStreamed(fs_.get(), path, PatternBuffer(pattern, 0, size), options));
    ASSERT_TRUE(written) << Said(written);
  }
  // Flushed, and left open.
  std::unique_ptr<FileWriter> BeginAppend(const std::string& path, size_t offset, size_t size, uint64_t pattern = 1) {
    auto writer = Do(fs_->OpenForAppend(path, {}));
    EXPECT_TRUE(writer) << Said(writer);
    if (!writer) return nullptr;
    EXPECT_TRUE(Do((*writer)->Write(PatternBuffer(pattern, offset, size))) && Do((*writer)->Flush()));
    return std::move(*writer);
  }
  void Append(const std::string& path, size_t offset, size_t size, uint64_t pattern = 1) {
    const auto writer = BeginAppend(path, offset, size, pattern);
    ASSERT_TRUE(writer && Do(writer->Close()));
  }
  void MakeDirectory(const std::string& path) { ASSERT_TRUE(Do(fs_->Mkdir(path, true, 0755))); }
  Result<proto::SnapshotResponse> Snapshot(proto::SnapshotRequest::Action action, std::string path, std::string name) {
    proto::SnapshotRequest request;
    request.set_action(action);
    request.set_path(std::move(path));
    request.set_name(std::move(name));
    return Do(fs_->Snapshot(request));
  }
  void CodeDirectory(const std::string& path, uint64_t after_ms = 0) {
    proto::CodingRequest request;
    request.set_path(path);
    request.set_action(proto::CodingRequest::SET);
    ErasureCode{2, 1}.CopyTo(request.mutable_policy()->mutable_code());
    request.mutable_policy()->set_after_ms(after_ms);
    ASSERT_TRUE(Do(fs_->Change<proto::CodingResponse>(proto::CODING, request)));
  }
  // "" if the file has exactly that content.
  std::string Differs(const std::string& path, size_t size, uint64_t pattern = 1) {
    const auto bytes = Do(fs_->ReadFile(path, 64 * kMiB));
    if (!bytes) return Said(bytes);
    if (bytes->size() != size) return fmt::format("it has {} bytes", bytes->size());
    return PatternDiffers(pattern, 0, bytes->span()) ? "it has other bytes" : "";
  }
  std::vector<std::string> Names(const std::string& directory) {
    std::vector<std::string> names;
    const auto page = Do(fs_->List(directory, "", 1000)).value_or(proto::ListResponse());
    for (const proto::FileStatus& entry : page.entries()) names.push_back(entry.name());
    return names;
  }
  // The findings of the checks that decide the verdict.
  std::string Findings() {
    const auto status = Do(fs_->admin().ClusterStatus(false));
    if (!status) return Said(status);
    std::string findings;
    for (const proto::CheckResult& check : status->checks()) {
      if (check.failures() == 0 || check.severity() == "info" || check.name() == "first_backup") continue;
      findings += fmt::format("{}: {}\n", check.name(), check.findings(0));
    }
    return findings;
  }
  void ExpectHealthy() {
    world_.RunFor(10s);
    EXPECT_TRUE(Eventually([this] { return Findings().empty(); })) << Findings();
  }

  World world_;
  SimEtcd etcd_;
  std::array<Node*, 3> masters_{};
  std::array<Node*, kServers> servers_{};
  Node* me_ = nullptr;
  ClusterSecret secret_;
  MasterOptions options_;
  Nanos quarantined_for_ = 24h;
  std::unique_ptr<FileSystem> fs_;
  std::vector<std::unique_ptr<FileSystem>> old_clients_;
  proto::RestoreReport report_;

 private:
  static Task<> RunMaster(Master* master) { EXPECT_EQ(Said(co_await master->Start()), "ok"); }
  void Boot(size_t i) {
    Kill(m(i));
    MasterOptions options = options_;
    options.dir = kData;
    options.listen = Addresses(i, i);
    options.cache_bytes = kMiB;
    if (m(i).disk().Exists(fmt::format("{}/{}", kData, kGroupFile))) options.group = Etcd();
    options.restart = [this, i] {
      Kill(m(i));
      world_.After(1ms, [this, i] { Boot(i); });
    };
    options.quit = [this, i](const Error&) { Kill(m(i)); };
    m(i).Start([options](Env& env) { return std::make_unique<Running<Master>>(env, options); });
    m(i).Spawn(RunMaster(m(i).As<Master>()));
  }
};

}  // namespace picket::sim
