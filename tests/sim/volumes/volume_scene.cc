#include "tests/sim/volumes/volume_scene.h"

#include <google/protobuf/text_format.h>

#include <map>

#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/keys.h"
#include "proto/snapshot.pb.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {
namespace {

Task<Result<RpcReply>> CallOnce(Node* from, Endpoint to, proto::Method method, std::string body) {
  Channel channel(*from, std::move(to));
  co_return co_await channel.Call(method, std::move(body), Payload(), 1min);
}

template <class Row>
std::map<uint64_t, Row> RowsByNumber(MetaStore& store, std::string_view table) {
  std::map<uint64_t, Row> rows;
  const auto visit = [&rows](std::string_view key, std::string_view value) {
    EXPECT_TRUE(rows[keys::LastNumber(key)].ParseFromString(std::string(value)));
  };
  EXPECT_TRUE(store.Scan(table, "", SIZE_MAX, visit));
  return rows;
}

}  // namespace

Cluster::Shape VolumeScene::ShapeOf(Setup setup, const std::shared_ptr<MetaStore*>& store) {
  Cluster::Shape shape{.chunkservers = 3, .clients = 0, .masters = setup == Setup::kSingleMaster ? 1U : 3U};
  shape.master.audit = {kAuditFile};
  shape.master.on_store = [store](MetaStore& opened) {
    opened.AddHook(BatchHook::kObserver, [store, &opened](Batch*) { *store = &opened; });
  };
  return shape;
}

VolumeScene::VolumeScene(Setup setup) : VolumeScene(setup, std::make_shared<MetaStore*>()) {}

VolumeScene::VolumeScene(Setup setup, std::shared_ptr<MetaStore*> store)
    : Scene(ShapeOf(setup, store), 11), secure_(setup == Setup::kSecureGroup), store_(std::move(store)) {
  if (secure_) SecureGroup();
  admin_ = NewActor(Role::kUser, secure_ ? "admin" : "");
  ann_ = NewActor(Role::kUser, "ann");
  bob_ = NewActor(Role::kUser, "bob");
  for (const char* path : {"/volumes", "/out"}) {
    Must<proto::MKDIR>(admin_, fmt::format("path: '{}' mode: 01777", path));
  }
  NewVolume("v");
}

VolumeScene::~VolumeScene() {
  writer_.reset();
  file_systems_.clear();
}

// As in SecureScene: the group is formed first, and its next term imports the principals.
void VolumeScene::SecureGroup() {
  const auto secure = Securing(proto::SecurityState::REQUIRED);
  for (Node* member : cluster_.masters()) secure(*member, ServerId());
  for (size_t i = 0; i < cluster_.servers().size(); ++i) secure(server(i), cluster_.server_id(i));
  for (Node* member : cluster_.masters()) member->Crash(Node::Death::kProcess);
  for (Node* chunkserver : cluster_.servers()) chunkserver->Crash(Node::Death::kProcess);
  world_.RunFor(20s);
}

VolumeScene::Actor VolumeScene::NewActor(Role role, const std::string& name, const std::string& fingerprint) {
  Node& node = world_.AddNode(fmt::format("client{}", ++clients_));
  const PeerIdentity identity{.role = role, .name = name, .fingerprint = fingerprint};
  if (secure_) node.identity = std::make_shared<PeerIdentity>(identity);
  node.Start();
  return {.node = &node, .user = name};
}

VolumeScene::Actor VolumeScene::NewHost(const std::string& name, const std::string& fingerprint) {
  return NewActor(Role::kHost, name, fingerprint);
}

std::string VolumeScene::VerdictOf(const Error& error) {
  if (error.detail == ErrorDetail::kOutsideVolume) return "outside";
  if (error.detail == ErrorDetail::kVolumeHeld) return "held";
  if (error.detail == ErrorDetail::kNotGranted) return "not granted";
  if (error.detail == ErrorDetail::kVolumeFull) return "full";
  if (error.detail == ErrorDetail::kPinnedByGuard) return "pinned";
  if (error.subdetail == ErrorDetail::kInVolume) return "only its mount";
  return std::string(CodeName(error.code));
}

const google::protobuf::Descriptor& VolumeScene::RequestTypeOf(proto::Method method) {
  static const std::map<proto::Method, std::string> kTypes = {
#define ROW(name, request, ...) {proto::name, "picket.proto." #request},
#include "common/rpc/methods.def"
  };
  const auto* const type = google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(kTypes.at(method));
  PICKET_CHECK(type != nullptr);
  return *type;
}

Task<Result<RpcReply>> VolumeScene::Call(const Actor& from, proto::Method method, const std::string& text) {
  const google::protobuf::Descriptor& type = RequestTypeOf(method);
  std::string all;
  if (type.FindFieldByName("mutation") != nullptr)
    all += fmt::format("mutation {{ client: {} sequence: 1 }} ", ++clients_);
  if (type.FindFieldByName("caller") != nullptr) {
    all += fmt::format("caller {{ user: '{}' in_session_steps: true attachment: {} volume: {} }} ", from.user,
                       from.attachment, from.volume);
  }
  const std::unique_ptr<google::protobuf::Message> request(
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(&type)->New());
  EXPECT_TRUE(google::protobuf::TextFormat::MergeFromString(all + text, request.get())) << text;
  return CallOnce(from.node, Endpoint(master().host(), Cluster::kMasterPort), method, request->SerializeAsString());
}

Result<RpcReply> VolumeScene::Send(const Actor& from, proto::Method method, const std::string& text) {
  auto reply = On(from, Call(from, method, text));
  said_ = Said(reply);
  return reply;
}

Result<RpcReply> VolumeScene::Insist(const Actor& from, proto::Method method, const std::string& text) {
  for (const Mono end = from.node->Now() + 1min;; world_.RunFor(100ms)) {
    auto reply = Send(from, method, text);
    if (CodeOf(reply) != Code::kWaitingFor || from.node->Now() >= end) return reply;
  }
}

std::string VolumeScene::Volume(const Actor& from, const std::string& action, const std::string& name,
                                const std::string& more) {
  return Verdict(Insist(from, proto::VOLUME, fmt::format("action: {} name: '{}' {}", action, name, more)));
}

void VolumeScene::NewVolume(const std::string& name, const std::string& more) {
  EXPECT_EQ(Volume(ann_, "CREATE", name, "size: 4194304 " + more), "ok") << said_;
}

proto::VolumeInfo VolumeScene::Info(const std::string& name) {
  const auto got = Must<proto::VOLUME>(admin_, fmt::format("action: GET name: '{}'", name));
  return got.volumes().empty() ? proto::VolumeInfo() : got.volumes(0);
}

std::vector<std::string> VolumeScene::Listed(const Actor& by) {
  std::vector<std::string> names;
  proto::VolumeResponse page;
  for (int pages = 0; pages == 0 || (pages < 100 && !page.next().empty()); ++pages) {
    page = Must<proto::VOLUME>(by, fmt::format("action: LIST name: '{}'", page.next()));
    for (const proto::VolumeInfo& volume : page.volumes()) names.push_back(volume.name());
  }
  return names;
}

std::string VolumeScene::Claim(const std::string& name, const std::string& id, const std::string& more) {
  return fmt::format("limits {{ soft_ms: {} hard_ms: {} }} volume {{ name: '{}' id: '{}' {} }} ", kTtl / 1ms,
                     kHardLimit / 1ms, name, id, more);
}

VolumeScene::Actor VolumeScene::Attach(const Actor& by, const std::string& text) {
  const auto attached = Must<proto::ATTACH>(by, text);
  return {.node = by.node, .user = by.user, .attachment = attached.attachment(), .volume = attached.volume()};
}

std::string VolumeScene::UpToDate() {
  return fmt::format(" mutation {{ known_revision: {} }}", Must<proto::STAT>(admin_, "path: '/'").revision());
}

void VolumeScene::Unmount(const Actor& mount) {
  Must<proto::DETACH>(mount);
  const auto is_released = [&] { return !store().Get(keys::Attachment(mount.attachment)).value_or(""); };
  for (int i = 0; i < 600 && !is_released(); ++i) world_.RunFor(100ms);
  EXPECT_TRUE(is_released());
}

void VolumeScene::Snapshot(const std::string& action, const std::string& name, const std::string& volume) {
  Must<proto::SNAPSHOT>(ann_, fmt::format("action: {} path: '/volumes/{}/data' name: '{}'", action, volume, name));
}

FileSystem& VolumeScene::FilesOf(const Actor& actor) {
  FileSystem& own = file_systems_.emplace_back(
      *actor.node, FileSystemOptions{.master = cluster_.master_endpoint(), .user = actor.user});
  CallContext call = own.call();
  call.attachment = actor.attachment;
  call.volume = actor.volume;
  return file_systems_.emplace_back(own.As(std::move(call)));
}

uint64_t VolumeScene::Put(const Actor& by, const std::string& path, const std::string& bytes) {
  const auto writer = On(by, FilesOf(by).Create(path, {.overwrite = true}));
  EXPECT_EQ(Said(writer), "") << path;
  if (!writer) return 0;
  EXPECT_EQ(Said(On(by, (*writer)->Write(Buffer::Copy(bytes)))), "") << path;
  EXPECT_EQ(Said(On(by, (*writer)->Close())), "") << path;
  return InodeOf(path);
}

std::string VolumeScene::Content(const Actor& by, const std::string& path) {
  const auto bytes = On(by, FilesOf(by).ReadFile(path, 1 << 20));
  return bytes ? std::string(bytes->view()) : Verdict(bytes);
}

uint64_t VolumeScene::InodeOf(const std::string& path) {
  return Must<proto::STAT>(admin_, fmt::format("path: '{}'", path)).status().inode();
}

VolumeScene::Session VolumeScene::BeginFile(const Actor& by, const std::string& path) {
  const auto made = Must<proto::CREATE>(by, fmt::format("path: '{}' owner: '{}' mode: 0666 holder: 7", path, by.user));
  Session session;
  session.name = fmt::format("inode: {} generation: {} holder: 7", made.status().inode(), made.generation());
  session.token = Must<proto::ADD_CHUNK>(by, session.name).token();
  session.chunk = fmt::format("chunk: {} version: {}", session.token.chunk(), session.token.version());
  return session;
}

void VolumeScene::ExpectConsistentRows() {
  Must<proto::MKDIR>(admin_, fmt::format("path: '/d{}'", ++clients_));  // its batch shows which store is active
  const auto inodes = RowsByNumber<record::Inode>(store(), keys::kInodes);
  const auto guards = RowsByNumber<record::Guard>(store(), keys::kGuards);
  const auto is_volume = [&](uint64_t id) { return guards.contains(id) && guards.at(id).has_volume(); };
  std::map<uint64_t, uint64_t> sizes;
  for (const auto& [id, inode] : inodes) {
    if (inode.type() == kFileInode && !Namespace::IsDetached(inode)) sizes[inode.volume()] += inode.stored_bytes();
    uint64_t volume = 0;
    uint64_t at = id;
    for (; at != kRootInode.value && inodes.contains(at); at = inodes.at(at).parent()) {
      if (is_volume(at)) volume = at;
    }
    if (at == kRootInode.value) EXPECT_EQ(inode.volume(), volume) << inode.name();
  }
  const auto quotas = RowsByNumber<record::Quota>(store(), keys::kQuotas);
  for (const auto& [id, guard] : guards) {
    if (!guard.has_volume()) continue;
    ASSERT_TRUE(quotas.contains(id) && quotas.at(id).has_max_size());
    EXPECT_EQ(quotas.at(id).size(), sizes[id]);
  }
}

}  // namespace picket::sim
