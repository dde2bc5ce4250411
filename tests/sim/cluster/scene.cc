#include "tests/sim/cluster/scene.h"

#include <algorithm>

#include "common/rpc/methods.h"
#include "proto/operations.pb.h"
#include "tests/sim/world/net.h"

namespace picket::sim {

void Message::PutOff() {
  header.mutable_error()->set_code(static_cast<uint32_t>(Code::kUnavailable));
  header.mutable_error()->set_retry_after_ms(200);
}

Scene::Scene(size_t chunkservers, uint64_t seed, MasterOptions timers)
    : Scene({.chunkservers = chunkservers, .clients = 0, .master = std::move(timers)}, seed) {}

Scene::Scene(const Cluster::Shape& shape, uint64_t seed) : world_({}, seed), cluster_(world_, shape) {
  cluster_.Start();
  FileSystemOptions options;
  options.master = cluster_.master_endpoint();
  fs_ = std::make_unique<FileSystem>(me(), options);
  world_.SetTap([this](Node& from, Node& to, Frame& frame) { return OnFrame(from, to, frame); });
}

Scene::~Scene() {
  EXPECT_FALSE(world_.failed()) << world_.violation()->invariant << ": " << world_.violation()->detail;
  world_.SetTap({});
  writer_.reset();
  fs_.reset();
  world_.ShutDown();
}

void Scene::SkipTime(Nanos by) {
  for (Node* node : cluster_.masters()) node->JumpWall(by);
  for (Node* node : cluster_.servers()) node->JumpWall(by);
  proto::AgeClockRequest request;
  request.set_action(proto::AgeClockRequest::ACCEPT);
  request.set_force(true);
  EXPECT_TRUE(Do(fs_->Change<proto::AgeClockResponse>(proto::AGE_CLOCK, request)));
}

size_t Scene::IndexOf(ServerId id) const {
  for (size_t i = 0; i < cluster_.servers().size(); ++i) {
    if (cluster_.server_id(i) == id) return i;
  }
  return cluster_.servers().size();
}

size_t Scene::IndexOf(const std::string& name) const {
  for (size_t i = 0; i < cluster_.servers().size(); ++i) {
    if (cluster_.servers()[i]->name() == name) return i;
  }
  return cluster_.servers().size();
}

bool Scene::OnFrame(Node& from, Node& to, Frame& frame) {
  proto::RpcHeader header;
  if (!header.ParseFromString(frame.header)) return true;
  proto::Method method = header.method();
  if (header.response()) {
    auto asked = asked_.find({to.index(), from.index(), header.id()});
    if (asked == asked_.end()) return true;
    method = asked->second;
    asked_.erase(asked);
  } else {
    asked_[{from.index(), to.index(), header.id()}] = method;
    if (capturing_.contains(method)) {
      const Buffer payload = frame.payload.buffer();
      captured_.push_back({method, header.body(), std::string(payload.view()), to.name()});
    }
  }
  for (Alteration& alteration : alterations_) {
    if (alteration.method != method || alteration.answer != header.response() || header.has_error()) continue;
    Message message{from, to, header, frame.payload};
    alteration.change(message);
    frame.header = header.SerializeAsString();
    if (!header.response() && (MethodRule::Of(method).proof == MethodRule::kSecret) && frame.payload.size() > 0) {
      frame.payload = Payload(Buffer::Copy(Proof(method, header.body())));
    }
  }
  for (Loss& loss : losses_) {
    const std::string& node = loss.answer ? from.name() : to.name();
    if (loss.left == 0 || loss.method != method || loss.answer != header.response()) continue;
    if (!loss.node.empty() && loss.node != node) continue;
    --loss.left;
    return false;
  }
  return true;
}

void Scene::LoseRequests(proto::Method method, std::string to, size_t count) {
  losses_.push_back({method, false, std::move(to), count});
}
void Scene::LoseAnswers(proto::Method method, std::string from, size_t count) {
  losses_.push_back({method, true, std::move(from), count});
}
void Scene::NothingIsLostAnyMore() {
  losses_.clear();
  alterations_.clear();
}

void Scene::WithholdReports(size_t i) {
  AlterRequests<proto::ChunkReportRequest>(proto::CHUNK_REPORT, [this, i](auto& page, Message& message) {
    if (&message.from != &server(i)) return;
    page.clear_replicas();
    page.set_last(false);
  });
}

bool Scene::Arrives(proto::Method method, Nanos within, const std::string& to) {
  Capture(method);
  const auto is_it = [&](const Captured& c) { return c.method == method && (to.empty() || c.to == to); };
  return world_.RunUntil([&] { return std::ranges::any_of(captured_, is_it); }, within);
}

std::vector<Captured> Scene::TakeCaptured(proto::Method method) {
  std::vector<Captured> out;
  for (const Captured& c : captured_) {
    if (c.method == method) out.push_back(c);
  }
  std::erase_if(captured_, [&](const Captured& c) { return c.method == method; });
  return out;
}

Result<RpcReply> Scene::SendAgain(const Captured& request) {
  Node* to = nullptr;
  for (size_t i = 0; i < world_.node_count(); ++i) {
    if (world_.node(i).name() == request.to) to = &world_.node(i);
  }
  Channel channel(me(), Endpoint(to->host(), to->name().starts_with('m') ? Cluster::kMasterPort : Cluster::kChunkserverPort));
  std::string payload = request.payload;
  if (payload.empty() && (MethodRule::Of(request.method).proof == MethodRule::kSecret)) payload = Proof(request.method, request.body);
  auto reply = Do(channel.Call(request.method, request.body, Payload(Buffer::Copy(payload)), 30s));
  channel.Disconnect();
  return reply;
}

void Scene::ReportFalsely(size_t i, const proto::ReplicaReport& replica) {
  Capture(proto::HEARTBEAT);
  proto::HeartbeatRequest beat;
  ASSERT_TRUE(world_.RunUntil(
      [&] {
        for (const Captured& c : TakeCaptured(proto::HEARTBEAT)) {
          if (beat.ParseFromString(c.body) && ServerId(beat.server()) == cluster_.server_id(i)) return true;
        }
        return false;
      },
      1min));
  capturing_.erase(proto::HEARTBEAT);
  beat.set_beat(beat.beat() + 1);
  beat.clear_changed();
  *beat.add_changed() = replica;
  auto answered = SendAgain({proto::HEARTBEAT, beat.SerializeAsString(), "", master().name()});
  ASSERT_TRUE(answered) << answered.error().ToString();
}

void Scene::BreakConnections(Node& node) {
  while (node.sim_net().ResetOne(0)) world_.RunFor(1ms);
}

std::vector<size_t> Scene::ChainOfCaptured() {
  std::vector<size_t> chain;
  for (const Captured& packet : TakeCaptured(proto::WRITE_PACKET)) {
    const size_t i = IndexOf(packet.to);
    if (std::ranges::find(chain, i) == chain.end()) chain.push_back(i);
  }
  return chain;
}

void Scene::Away(size_t i, Nanos lasts) {
  cluster_.Apply({.kind = FaultKind::kKill, .node = server(i).name(), .lasts = lasts});
}

void Scene::Reboot(Node& node, Node::Death death) {
  node.Restart(death);
  if (&node == &master()) world_.RunFor(10s);  // the servers notice it by their next beat
  ASSERT_TRUE(world_.RunUntil([&] { return cluster_.AllRegistered(); }, 1min)) << "after a start of " << node.name();
}

void Scene::GrantWithoutTheAnswerOf(size_t left_out) {
  LoseAnswers(proto::ADVANCE_VERSION, server(left_out).name(), 1000);
  BreakConnections(me());
}

void Scene::GrantWithout(size_t left_out) {
  LoseRequests(proto::ADVANCE_VERSION, server(left_out).name(), 1000);
  BreakConnections(me());
}

ChunkId Scene::OpenFile(size_t size, uint32_t replication, const std::string& path) {
  Create({.replication = replication}, path);
  WriteAndFlush(0, size);
  return ChunkId(Chunk(0, path).chunk());
}

ChunkId Scene::ClosedFile(size_t size, uint32_t replication, const std::string& path) {
  const ChunkId chunk = OpenFile(size, replication, path);
  EXPECT_TRUE(Close());
  return chunk;
}

void Scene::SetGoal(uint32_t replication, std::string path) {
  proto::SetAttributesRequest request;
  request.set_path(std::move(path));
  request.set_replication(replication);
  ASSERT_TRUE(Do(fs_->SetAttributes(request)));
}

void Scene::Create(CreateFileOptions options, std::string path) {
  if (options.chunk_size == 0) options.chunk_size = 1 << 20;
  auto writer = Do(fs_->Create(std::move(path), options));
  ASSERT_TRUE(writer) << writer.error().ToString();
  writer_ = std::move(*writer);
}

void Scene::Write(uint64_t offset, size_t size) {
  auto written = Do(writer_->Write(PatternBuffer(1, offset, size)));
  ASSERT_TRUE(written) << written.error().ToString();
}

void Scene::WriteAndFlush(uint64_t offset, size_t size) {
  Write(offset, size);
  auto flushed = Do(writer_->Flush());
  ASSERT_TRUE(flushed) << flushed.error().ToString();
}

void Scene::BeginFlush(uint64_t offset, size_t size) {
  Write(offset, size);
  flushed_ = std::make_shared<std::optional<Status>>();
  struct Flush {
    static Task<> Run(FileWriter* writer, std::shared_ptr<std::optional<Status>> into) {
      auto flushed = co_await writer->Flush();
      *into = std::move(flushed);
    }
  };
  me().Spawn(Flush::Run(writer_.get(), flushed_));
}

void Scene::AwaitFlush() {
  const Status flushed = FlushResult();
  ASSERT_TRUE(flushed) << flushed.error().ToString();
}

Status Scene::FlushResult() {
  EXPECT_TRUE(world_.RunUntil([&] { return flushed_->has_value(); }, 10min));
  return flushed_->value_or(Status());
}

Status Scene::Close() {
  auto closed = Do(writer_->Close());
  if (!closed) return Fail(closed.error());
  return {};
}

void Scene::Append(AppendFileOptions options, std::string path) {
  auto writer = Do(fs_->OpenForAppend(std::move(path), std::move(options)));
  ASSERT_TRUE(writer) << writer.error().ToString();
  writer_ = std::move(*writer);
}

void Scene::Recover(std::string path) {
  auto recovered = Do(fs_->RecoverLease(std::move(path), true));
  ASSERT_TRUE(recovered) << recovered.error().ToString();
  EXPECT_TRUE(recovered->closed());
}

void Scene::ExpectFile(size_t size, std::string path) {
  auto reader = Do(fs_->Open(std::move(path)));
  ASSERT_TRUE(reader) << reader.error().ToString();
  auto bytes = Do((*reader)->ReadAt(0, size + 1));
  ASSERT_TRUE(bytes) << bytes.error().ToString();
  EXPECT_EQ(bytes->size(), size);
  EXPECT_FALSE(PatternDiffers(1, 0, bytes->span()));
}

size_t Scene::ReadableBytes(std::string path) {
  auto reader = Do(fs_->Open(std::move(path)));
  if (!reader) {
    ADD_FAILURE() << reader.error().ToString();
    return 0;
  }
  auto bytes = Do((*reader)->ReadAt(0, 1 << 20));
  if (!bytes) {
    ADD_FAILURE() << bytes.error().ToString();
    return 0;
  }
  EXPECT_FALSE(PatternDiffers(1, 0, bytes->span()));
  return bytes->size();
}

proto::ChunkLocation Scene::Chunk(uint64_t index, std::string path) {
  auto chunks = Do(fs_->Chunks(std::move(path)));
  if (!chunks || chunks->size() <= index) {
    ADD_FAILURE() << "no chunk " << index;
    return {};
  }
  return (*chunks)[index];
}

Scene::Set Scene::SetOf(const proto::ChunkLocation& chunk) const {
  Set set;
  for (const auto& replica : chunk.replicas()) {
    if (!replica.counted()) continue;
    const size_t i = IndexOf(ServerId(replica.hop().server()));
    if (replica.hop().server() == chunk.primary()) {
      set.primary = i;
    } else {
      set.others.push_back(i);
    }
  }
  std::ranges::sort(set.others);
  return set;
}

bool Scene::Counted(const proto::ChunkLocation& chunk, ServerId server) {
  for (const auto& replica : chunk.replicas()) {
    if (ServerId(replica.hop().server()) == server) return replica.counted();
  }
  return false;
}

size_t Scene::Holder(std::string path) {
  const proto::ChunkLocation chunk = Chunk(0, std::move(path));
  for (size_t i = 0; i < cluster_.servers().size(); ++i) {
    if (Counted(chunk, i)) return i;
  }
  ADD_FAILURE() << "no replica counts";
  return 0;
}

std::string Scene::FileOf(ChunkId chunk, const std::string& kind) {
  return "/picket/replicas/" + ToString(chunk) + "." + kind;
}

proto::DescribeReplicaResponse Scene::Replica(size_t i, ChunkId chunk) {
  Channel channel(me(), Endpoint(server(i).host(), Cluster::kChunkserverPort));
  proto::DescribeReplicaRequest request;
  request.set_chunk(chunk.value);
  auto response = Do(channel.Call<proto::DescribeReplicaResponse>(proto::DESCRIBE_REPLICA, request, 10s));
  channel.Disconnect();
  if (!response) {
    ADD_FAILURE() << response.error().ToString();
    return {};
  }
  return *response;
}

void Scene::ExpectEqualReplicas(size_t size, std::string path) {
  const proto::ChunkLocation chunk = Chunk(0, std::move(path));
  const ChunkId id(chunk.chunk());
  for (size_t i = 0; i < cluster_.servers().size(); ++i) {
    EXPECT_TRUE(Counted(chunk, i)) << i;
    EXPECT_EQ(Replica(i, id).replica().digest(), Replica(0, id).replica().digest()) << i;
    EXPECT_EQ(Bytes(i, id).substr(0, size), Bytes(0, id).substr(0, size)) << i;
  }
}

std::string Scene::Bytes(size_t i, ChunkId chunk) const {
  return cluster_.ReplicaBytes(cluster_.server_id(i), chunk).value_or("");
}

}  // namespace picket::sim
