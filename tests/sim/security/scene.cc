#include <fmt/format.h>

#include "common/identity/server_proof.h"
#include "common/rpc/methods.h"
#include "common/security/credentials.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {
namespace {

constexpr const char* kPrincipals = R"(
  principals { role: USER name: "admin" groups: "admins" superuser: true }
  principals { role: USER name: "sim" groups: "sim" superuser: true }
  principals { role: USER name: "ann" groups: "anns" groups: "staff" }
  principals { role: USER name: "bob" groups: "bobs" }
  principals { role: USER name: "eve" groups: "eves" revoked: true }
  principals { role: USER name: "root" groups: "sim" }
  principals { role: HOST name: "gateway" acts_for: "*" }
  principals { role: HOST name: "bobs-gateway" acts_for: "bob" }
  principals { role: HOST name: "sim" acts_for: "*" superuser: true }
  principals { role: HOST name: "node1" mount_only: true }
  principals { role: HOST name: "node2" mount_only: true }
  principals { role: MONITOR name: "prometheus" }
)";
constexpr const char* kSecurityPath = "/picket/security";

Task<Status> SaveBootstrap(Fs* fs, std::string bytes) {
  PICKET_CO_TRY(co_await fs->MakeDir(kSecurityPath));
  PICKET_CO_TRY(co_await fs->SyncDir("/picket"));
  co_return co_await WriteFileAtomic(fs, std::string(kSecurityPath) + "/bootstrap", std::move(bytes));
}

proto::SecurityBootstrap BootstrapOf(proto::SecurityState::Mode mode) {
  auto bootstrap = FromText<proto::SecurityBootstrap>(kPrincipals);
  bootstrap.mutable_state()->set_mode(mode);
  return bootstrap;
}

void Bootstrap(Node& master, proto::SecurityState::Mode mode) {
  EXPECT_TRUE(
      RunTask(master.world(), master, SaveBootstrap(&master.fs(), BootstrapOf(mode).SerializeAsString())).value());
}

}  // namespace

std::function<void(Node&, ServerId)> Securing(proto::SecurityState::Mode mode, Role client_role) {
  return [mode, client_role](Node& node, ServerId server) {
    PeerIdentity identity{.role = node.name() == "observer" ? Role::kUser : client_role, .name = "sim"};
    if (server) {
      identity = {.role = Role::kChunkserver, .name = ToString(server)};
      const proto::SecurityState state = BootstrapOf(mode).state();
      EXPECT_TRUE(RunTask(node.world(), node, SaveSecurityState(&node.fs(), kSecurityPath, state)).value());
    } else if (node.name().starts_with('m')) {
      identity = {.role = Role::kMaster, .name = node.name()};
      Bootstrap(node, mode);
    }
    node.identity = std::make_shared<PeerIdentity>(identity);
  };
}

SecureScene::SecureScene(proto::SecurityState::Mode mode, size_t masters)
    : world_({}, 22),
      cluster_(
          world_,
          [&] {
            Cluster::Shape shape{
                .chunkservers = 3, .clients = 0, .prepare = masters > 1 ? nullptr : Securing(mode), .masters = masters};
            shape.master.read_grace = 5min;
            shape.master.max_tokens_per_user = 510;  // more than a page
            return shape;
          }()),
      admin_(StartCluster(mode)),
      ann_(User("ann")),
      bob_(User("bob")) {
  EXPECT_EQ(Said(Do(admin_, admin_.fs->Mkdir("/all", false, 0777))), "");
}

SecureScene::~SecureScene() {
  EXPECT_FALSE(world_.failed()) << world_.violation()->detail;
  world_.SetTap({});
  clients_.clear();
  world_.ShutDown();
}

SecureScene::Client& SecureScene::StartCluster(proto::SecurityState::Mode mode) {
  cluster_.Start();
  if (cluster_.group() != nullptr) {
    // Joining a secure group needs a CA's key, so the group is formed first, and its next term imports the state.
    EXPECT_FALSE(world_.failed()) << world_.violation().value().detail;
    const auto secure = Securing(mode);
    for (Node* master : cluster_.masters()) secure(*master, ServerId());
    for (size_t i = 0; i < cluster_.servers().size(); ++i) secure(*cluster_.servers()[i], cluster_.server_id(i));
    for (Node* master : cluster_.masters()) master->Crash(Node::Death::kProcess);
    for (Node* server : cluster_.servers()) server->Crash(Node::Death::kProcess);
    world_.RunFor(20s);
  }
  return User("admin");
}

SecureScene::Client& SecureScene::Connect(PeerIdentity identity, const std::string& claimed) {
  Node& node = world_.AddNode(fmt::format("client{}", clients_.size()));
  if (identity.role != Role::kPlaintext) node.identity = std::make_shared<PeerIdentity>(std::move(identity));
  node.Start();
  FileSystemOptions options;
  options.master = cluster_.master_endpoint();
  options.user = claimed;
  options.group = claimed + "s";
  clients_.emplace_back(new Client{node, std::make_unique<FileSystem>(node, options), ChannelPool(node)});
  return *clients_.back();
}

Result<RpcReply> SecureScene::Send(Client& from, const Endpoint& to, proto::Method method, const std::string& body) {
  Payload proof;
  if (MethodRule::Of(method).proof == MethodRule::kSecret)
    proof = Buffer::Copy(ServerProof(cluster_.secret(), method, body));
  const auto channel = from.channels.Get(to);
  return Do(from, channel->Call(method, body, std::move(proof), 30s));
}

proto::FileStatus SecureScene::Put(Client& as, const std::string& path, uint32_t mode) {
  const auto made = Do(as, as.fs->WriteFile(path, Buffer::Copy(kContent), {.mode = mode}));
  EXPECT_EQ(Said(made), "");
  return made.value();
}

proto::ChunkLocation SecureScene::ChunkOf(Client& as, const std::string& path) {
  return Do(as, as.fs->Chunks(path)).value().at(0);
}

Result<proto::GetFileResponse> SecureScene::GetByInode(Client& as, uint64_t inode, uint64_t as_of) {
  proto::GetFileRequest request;
  request.set_inode(inode);
  request.set_as_of(as_of);
  return Ask<proto::GetFileResponse>(as, proto::GET_FILE, request);
}

proto::ReadRequest SecureScene::ReadOf(const proto::ChunkLocation& chunk) {
  proto::ReadRequest request;
  request.set_chunk(chunk.chunk());
  request.set_version(chunk.version());
  request.set_length(1024);
  if (chunk.has_token()) *request.mutable_token() = chunk.token();
  return request;
}

proto::MutationId SecureScene::NewMutation() {
  proto::MutationId id;
  id.set_client(77);
  id.set_sequence(++last_sequence_);
  id.set_first_unacked(1);
  return id;
}

proto::WriteGrant SecureScene::BeginFile(Client& as, const std::string& path, uint64_t holder, uint32_t mode) {
  auto create = FromText<proto::CreateRequest>(fmt::format("path: '{}' holder: {} mode: {}", path, holder, mode));
  *create.mutable_mutation() = NewMutation();
  const auto created = Ask<proto::CreateResponse>(as, proto::CREATE, create);
  EXPECT_EQ(Said(created), "");
  proto::WriteToken session;
  session.set_inode(created.value().status().inode());
  session.set_generation(created.value().generation());
  session.set_holder(holder);
  return Ask<proto::WriteGrant>(as, proto::ADD_CHUNK, Step<proto::AddChunkRequest>(session)).value();
}

}  // namespace picket::sim
