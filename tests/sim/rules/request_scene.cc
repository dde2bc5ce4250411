#include "tests/sim/rules/request_scene.h"

#include <fmt/format.h>
#include <google/protobuf/text_format.h>

#include <tuple>

#include "common/identity/sequencer_text.h"
#include "master/metadata/store/keys.h"
#include "proto/attachments.pb.h"
#include "proto/gateways.pb.h"
#include "proto/links.pb.h"
#include "proto/many_names.pb.h"
#include "proto/quarantine.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/trees.pb.h"
#include "proto/volumes.pb.h"
#include "tests/sim/security/secure_scene.h"
#include "tests/support/test_duty.h"

namespace picket::sim {
namespace {

Cluster::Shape RequestShape(bool secure, const std::shared_ptr<MetaStore*>& store) {
  Cluster::Shape shape{.chunkservers = 3, .clients = 0};
  if (secure) shape.prepare = Securing(proto::SecurityState::REQUIRED);
  shape.master.on_store = [store](MetaStore& opened) { *store = &opened; };
  return shape;
}

const google::protobuf::Descriptor* RequestTypeOf(proto::Method method) {
  static const std::map<proto::Method, std::string> kTypes = {
#define ROW(name, request, ...) {proto::name, "picket.proto." #request},
#include "common/rpc/methods.def"
  };
  return google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(kTypes.at(method));
}

}  // namespace

RequestScene::RequestScene(bool secure) : RequestScene(secure, std::make_shared<MetaStore*>()) {}

RequestScene::RequestScene(bool secure, std::shared_ptr<MetaStore*> store)
    : Scene(RequestShape(secure, store), 11),
      store_(std::move(store)),
      channel_(me(), Endpoint(master().host(), Cluster::kMasterPort)) {
  Note("server", cluster_.server_id(0).value);
  values_["hex_server"] = ToString(cluster_.server_id(0));
}

RequestScene::~RequestScene() {
  if (await_client_) await_client_();
  channel_.Disconnect();
}

void RequestScene::TakeLock() {
  const char* const open = "path: '/lock' mode: EXCLUSIVE lock: true create: true holder: 5 lock_delay_ms: 1";
  lock_ = Ask<proto::OpenResponse>(proto::OPEN_FILE, open).sequencer();
}

void RequestScene::EndLock() {
  const std::string key = keys::Inode(InodeId(lock_.inode()));
  record::Inode file = store().GetAs<record::Inode>(key).value().value_or(record::Inode());
  file.set_generation(file.generation() + 1);
  Batch batch;
  batch.Put(key, file);
  EXPECT_TRUE(TestDuty::Of(store()).Stage(std::move(batch)));
}

RequestScene::Reply RequestScene::Send(proto::Method method, std::string text) {
  const google::protobuf::Descriptor* const type = RequestTypeOf(method);
  values_["id"] = fmt::format("mutation {{ client: 77 sequence: {} }}", ++sequence_);
  if (type->FindFieldByName("mutation") != nullptr) text += " $id";
  if (lock_.inode() != 0) text += fmt::format(" caller {{ sequencers: '{}' }}", SequencerText(lock_));
  for (const auto& [name, value] : values_) {
    for (size_t at = text.find('$' + name); at != std::string::npos; at = text.find('$' + name)) {
      text.replace(at, name.size() + 1, value);
    }
  }
  const std::unique_ptr<google::protobuf::Message> request(
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
  EXPECT_TRUE(google::protobuf::TextFormat::MergeFromString(text, request.get())) << text;
  return Spawn(channel_.Call(method, request->SerializeAsString(), Payload(), 1min));
}

int RequestScene::Quarantined() {
  const auto listed = Ask<proto::QuarantineResponse>(proto::QUARANTINE, "server: $server");
  if (!listed.entries().empty()) values_["entry"] = listed.entries(0).name();
  return listed.entries_size();
}

bool RequestScene::HasSentOrders() { return !store().Scan(keys::kSentOrders, "", 1).value().empty(); }

void RequestScene::NoteSession(uint64_t inode, uint64_t generation, uint64_t holder) {
  Note("inode", inode);
  values_["session"] = fmt::format("inode: {} generation: {} holder: {}", inode, generation, holder);
}

template <class Request>
void RequestScene::Withhold(proto::Method method) {
  LoseRequests(method, "");
  ASSERT_TRUE(Arrives(method, 1min));
  Request request;
  ASSERT_TRUE(request.ParseFromString(TakeCaptured(method).front().body));
  request.clear_mutation();
  ASSERT_TRUE(google::protobuf::TextFormat::PrintToString(request, &values_["withheld"]));
}

void RequestScene::Directory() { Ask<proto::MkdirResponse>(proto::MKDIR, "path: '/d' mode: 0777"); }

void RequestScene::DirectoryOf(int names) {
  Ask<proto::MkdirResponse>(proto::MKDIR, "path: '/d/e' parents: true mode: 0777 owner: 'ann'");
  Ask<proto::SetAttributesResponse>(proto::SET_ATTRIBUTES, "path: '/d' mode: 0777");
  for (int batch = 0; batch * kMaxBatchItems < names; ++batch) {
    std::string request = "directory: '/d/e' mode: 0777";
    for (int i = 0; i < kMaxBatchItems; ++i) request += fmt::format(" names: '{}-{}'", batch, i);
    Ask<proto::ManyNamesResponse>(proto::MKDIR_MANY, request);
  }
}

void RequestScene::FileInSnapshot() {
  TwoFiles();
  Ask<proto::SnapshotResponse>(proto::SNAPSHOT, "action: CREATE path: '/f' name: 's'");
}

void RequestScene::TwoFiles() {
  Ask<proto::NewNameResponse>(proto::MAKE_NODE, "path: '/empty' mode: 0644");
  ASSERT_TRUE(Do(fs_->WriteFile("/f", Buffer::Copy("some bytes"), {})));
}

void RequestScene::EmptySession() {
  const auto made = Ask<proto::CreateResponse>(proto::CREATE, "path: '/f' holder: 6 writer_id: 'w'");
  NoteSession(made.status().inode(), made.generation(), 6);
}

void RequestScene::OpenChunk() {
  EmptySession();
  Note("chunk", Ask<proto::WriteGrant>(proto::ADD_CHUNK, "$session").token().chunk());
}

void RequestScene::SealedChunk() {
  Note("chunk", ClosedFile(100).value);
  const auto opened = Ask<proto::OpenResponse>(proto::OPEN_FILE, "path: '/f' mode: EXCLUSIVE holder: 6");
  NoteSession(opened.status().inode(), opened.generation(), 6);
}

void RequestScene::SharedChunk() {
  ClosedFile(100);
  Ask<proto::CommitFileResponse>(proto::COPY_FILE, "source: '/f' create { path: '/copy' holder: 6 }");
}

void RequestScene::UncommittedSeal() {
  OpenFile(100);
  await_client_ = [this, closed = Spawn(writer_->Close())] { std::ignore = Await(closed); };
  Withhold<proto::CommitSealRequest>(proto::COMMIT_SEAL);
}

void RequestScene::UncommittedFile() {
  const auto written = Spawn(fs_->WriteFile("/f", Buffer::Copy("some bytes"), {}));
  await_client_ = [this, written] { std::ignore = Await(written); };
  Withhold<proto::CommitFileRequest>(proto::COMMIT_FILE);
}

void RequestScene::Attachment() {
  Note("inode", Ask<proto::NewNameResponse>(proto::MAKE_NODE, "path: '/f' mode: 0644").status().inode());
  Note("attachment", Ask<proto::AttachResponse>(proto::ATTACH, "root: '/'").attachment());
}

void RequestScene::FreeVolume() { Ask<proto::VolumeResponse>(proto::VOLUME, "action: CREATE name: 'v' size: 1048576"); }

void RequestScene::HeldVolume() {
  FreeVolume();
  Ask<proto::AttachResponse>(proto::ATTACH, "volume { name: 'v' id: 'job' }");
}

void RequestScene::LostChunk() {
  Note("chunk", ClosedFile(100, 1).value);
  Note("source", ClosedFile(100, 3, "/same").value);
  Note("inode", Do(fs_->Stat("/f"))->inode());
  const size_t holder = Holder();
  Note("server", cluster_.server_id(holder).value);
  cluster_.Stop(server(holder));
  world_.RunFor(cluster_.master_options().dead_after + 5s);
}

void RequestScene::QuarantinedReplica() {
  ClosedFile(100);
  Ask<proto::DeleteResponse>(proto::DELETE, "path: '/f' skip_trash: true");
  for (int i = 0; i < 30 && Quarantined() == 0; ++i) world_.RunFor(3s);
  ASSERT_EQ(Quarantined(), 1);
}

// As after a restore from a backup that was taken before the last append.
void RequestScene::ReplicaAhead() {
  const std::string key = keys::Chunk(ClosedFile(100));
  const std::string old = store().Get(key).value().value_or("");
  Append();
  WriteAndFlush(100, 10);
  ASSERT_TRUE(Close());
  world_.RunFor(2 * cluster_.master_options().heartbeat);
  Batch batch;
  batch.Put(key, old);
  ASSERT_TRUE(TestDuty::Of(store()).Stage(std::move(batch)));
  ASSERT_EQ(Ask<proto::AdoptResponse>(proto::ADOPT, "dry_run: true discard: true").replicas_size(), 3);
}

void RequestScene::StoppedGateway() {
  const std::string self = "self { host: 'gateway' ip: 'gateway' rpc_port: 1 data_port: 2 http_port: 3 }";
  Ask<proto::GatewaysResponse>(proto::GATEWAYS, self);
  Ask<proto::GatewaysResponse>(proto::GATEWAYS, self + " leaving: true");
}

}  // namespace picket::sim
