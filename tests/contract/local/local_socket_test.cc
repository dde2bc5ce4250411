// A chunkserver's local socket: who finds it, what can be seen on it, and the files that its frames carry.
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <filesystem>

#include "common/env/posix/net/local_sockets.h"
#include "tests/contract/tls/tls_fixture.h"

namespace picket::contract {
namespace {

class LocalSocketTest : public TlsTest {
 protected:
  struct Ends {
    Conn client;
    Conn server;
  };

  ~LocalSocketTest() override {
    for (posix::TcpNet& net : nets_) net.tls().Stop();
    env().TearDown();  // its tasks use `seen_`
  }

  posix::TcpNet& LocalNet(std::optional<Role> role = {}, TlsPolicy policy = {}) {
    posix::TcpNet& net = PlainNet({}, {dir_});
    if (role) EXPECT_EQ(Outcome(net.SetCredentials(ca_.For(*role), policy)), "ok");
    return net;
  }
  // Echoes on a port and on the socket.
  Endpoint ServeBoth(Net& net) {
    Endpoint address = Serve(net).address();
    address.server = ServerId(1);
    local_ = &Serve(net.ListenLocally(address));
    return address;
  }
  std::string PathOf(const Endpoint& server) const { return dir_ + "/" + posix::LocalSocketName(server); }
  // What a killed server leaves.
  void LeaveStale(const Endpoint& server, Nanos age) {
    const std::string path = PathOf(server);
    {
      const auto bound = posix::LocalSockets({dir_}).Listen(server, 1).value();
      std::filesystem::create_hard_link(path, dir_ + "/kept");
    }
    std::filesystem::rename(dir_ + "/kept", path);
    std::filesystem::last_write_time(path, std::filesystem::file_time_type::clock::now() - age);
  }

  // Whether a relay that has a socket in the directory sees a large payload. It never sees the header.
  bool RelaySeesPayload(Net& client, Net& server) {
    const Endpoint real = ServeBoth(server);
    const Endpoint relayed(real.host, 0, ServerId(2));
    const posix::LocalSockets sockets({dir_});
    const auto bound = sockets.Listen(relayed, 1).value();
    seen_.clear();
    env().Spawn(Relay(&env(), bound.fd.get(), sockets.Connect(real), &seen_));
    const std::string payload(100'000, 'P');
    ExpectEcho(*Connect(client, relayed), "HEADER", payload);
    EXPECT_FALSE(seen_.contains("HEADER"));
    return seen_.contains(payload.substr(0, 100));
  }

  Ends Join(Net& client, Net& server) {
    const Endpoint address("127.0.0.1", 0, ServerId(3));
    const auto listener = server.ListenLocally(address).value();
    Ends ends;
    env().Spawn(AcceptOne(listener.get(), &ends.server));
    ends.client = Connect(client, address);
    ends.client->Send(Frame("first", Payload()));
    RunUntil([&ends] { return ends.server != nullptr; });
    EXPECT_EQ(Outcome(Await(ends.server->Recv())), "ok");
    return ends;
  }
  // The frame's header is the file's content.
  Frame WithFile(const std::string& content, size_t payload_size = 0, OpenMode mode = OpenMode::kReadOnly) {
    const std::string path = fixture_.dir(0) + "/file-" + content;
    EXPECT_TRUE(Await(WriteFileAtomic(&env().fs(), path, content)));
    Frame frame(content, Buffer::Copy(std::string(payload_size, 'p')));
    frame.file = Await(env().fs().Open(path, mode)).value();
    return frame;
  }
  // Whether the next frame has a file, which must then be its own.
  bool ReceivesFile(FrameConn& conn) {
    const Frame frame = Await(conn.Recv()).value();
    if (frame.file == nullptr) return false;
    const Buffer content = Buffer::Allocate(frame.header.size());
    // Some file systems cannot read without the risk of blocking.
    if (frame.file->ReadCached(0, content.span()) == CacheRead::kDone) EXPECT_EQ(content.view(), frame.header);
    return true;
  }

  std::string dir_ = fixture_.dir(0) + "/sockets";
  EchoServer* local_ = nullptr;
  std::string seen_;

 private:
  static Task<> AcceptOne(Listener* listener, Conn* out) { *out = (co_await listener->Accept()).value(); }
  static Task<> Relay(Env* env, int listener, posix::UniqueFd server, std::string* seen) {
    posix::UniqueFd client;
    while (!client) {
      co_await env->Sleep(1ms);
      client = posix::UniqueFd(::accept4(listener, nullptr, nullptr, SOCK_CLOEXEC));
    }
    for (std::string bytes(4096, 0);; co_await env->Sleep(1ms)) {
      for (const auto& [from, to] : {std::pair(client.get(), server.get()), std::pair(server.get(), client.get())}) {
        const ssize_t read = ::recv(from, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_PEEK);
        if (read == 0) co_return;
        const ssize_t sent = read < 0 ? 0 : ::send(to, bytes.data(), read, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent > 0) seen->append(bytes.data(), ::recv(from, bytes.data(), sent, MSG_DONTWAIT));
      }
    }
  }
};

TEST_F(LocalSocketTest, ItIsPreferredToThePort) {
  const Endpoint server = ServeBoth(LocalNet());
  EXPECT_TRUE(LocalNet().HasLocalSocket(server));
  const Conn conn = Connect(LocalNet(), server);
  ExpectEcho(*conn);
  EXPECT_TRUE(conn->OnLocalSocket() && conn->Local());
  EXPECT_EQ(local_->accepted, 1U);
  EXPECT_FALSE(Connect(PlainNet(), server)->OnLocalSocket());
  EXPECT_FALSE(Connect(LocalNet(), {server.host, server.port})->OnLocalSocket());
}

TEST_F(LocalSocketTest, EveryUserMayConnectWhateverTheUmask) {
  const mode_t before = ::umask(0077);
  const Endpoint server = ServeBoth(LocalNet());
  ::umask(before);
  EXPECT_EQ(std::filesystem::status(dir_).permissions(), std::filesystem::perms(0755));
  EXPECT_EQ(std::filesystem::status(PathOf(server)).permissions(), std::filesystem::perms(0666));
}

TEST_F(LocalSocketTest, ACopyOfTheServerAtAnotherAddressIsNotMistakenForIt) {
  const Endpoint original = ServeBoth(LocalNet());
  Endpoint copy = Serve(PlainNet()).address();
  copy.server = original.server;
  EXPECT_FALSE(LocalNet().HasLocalSocket(copy));
  EXPECT_FALSE(Connect(LocalNet(), copy)->OnLocalSocket());
}

TEST_F(LocalSocketTest, TheDirectoryMayHaveALongPath) {
  dir_ += std::string(200, 'x');
  const Conn conn = Connect(LocalNet(), ServeBoth(LocalNet()));
  ExpectEcho(*conn);
  EXPECT_TRUE(conn->OnLocalSocket());
}

TEST_F(LocalSocketTest, AStaleSocketMeansTcpUntilItsServerIsBack) {
  Endpoint server = Serve(PlainNet()).address();
  server.server = ServerId(1);
  LeaveStale(server, 0s);
  EXPECT_FALSE(Connect(LocalNet(), server)->OnLocalSocket());
  Listener& listener = *Serve(LocalNet().ListenLocally(server)).listener;
  EXPECT_TRUE(Connect(LocalNet(), server)->OnLocalSocket());
  listener.Close();
  EXPECT_TRUE(std::filesystem::is_empty(dir_));
}

TEST_F(LocalSocketTest, AStartRemovesOnlyOldSocketsOfDeadServers) {
  const Endpoint live = ServeBoth(LocalNet());
  const Endpoint young("a", 1, ServerId(2));
  const Endpoint old("a", 2, ServerId(3));
  LeaveStale(young, 0s);
  LeaveStale(old, 1h);
  std::filesystem::last_write_time(PathOf(live), std::filesystem::last_write_time(PathOf(old)));
  EXPECT_THAT(Outcome(LocalNet().ListenLocally(live)), testing::HasSubstr("Address already in use"));
  EXPECT_FALSE(std::filesystem::exists(PathOf(old)));
  EXPECT_TRUE(std::filesystem::exists(PathOf(young)));
  EXPECT_TRUE(Connect(LocalNet(), live)->OnLocalSocket());
}

TEST_F(LocalSocketTest, NeitherSideUsesADirectoryThatOthersCanWrite) {
  const Endpoint server = ServeBoth(LocalNet());
  ASSERT_EQ(::chmod(dir_.c_str(), 01777), 0);
  EXPECT_FALSE(LocalNet().HasLocalSocket(server));
  EXPECT_FALSE(Connect(LocalNet(), server)->OnLocalSocket());
  EXPECT_THAT(Outcome(LocalNet().ListenLocally({"a", 1, ServerId(2)})), testing::HasSubstr("writable by other users"));
}

TEST_F(LocalSocketTest, LargePayloadsAreNotEncrypted) {
  EXPECT_TRUE(RelaySeesPayload(LocalNet(Role::kUser), LocalNet(Role::kChunkserver)));
}

TEST_F(LocalSocketTest, AClientMayInsistOnEncryption) {
  EXPECT_FALSE(RelaySeesPayload(LocalNet(Role::kUser, {.encrypt_locally = true}), LocalNet(Role::kChunkserver)));
}

TEST_F(LocalSocketTest, BothSidesAreAuthenticatedAsOnThePort) {
  const Endpoint server = ServeBoth(LocalNet(Role::kChunkserver));
  const Conn conn = Connect(LocalNet(Role::kUser), server);
  ExpectEcho(*conn);
  EXPECT_EQ(conn->Identity()->role, Role::kChunkserver);
  EXPECT_EQ(local_->peer.role, Role::kUser);
  ExpectEcho(*Connect(LocalNet(), server));
  EXPECT_EQ(local_->peer.role, Role::kPlaintext);

  Net& stranger = LocalNet();
  ASSERT_TRUE(stranger.SetCredentials(ca_.Trusting(TestCa().Identity({.role = Role::kHost})), {}));
  ExpectEcho(*Connect(stranger, server));
  EXPECT_EQ(local_->peer.role, Role::kUnverified);
  EXPECT_EQ(local_->accepted, 3U);

  const Endpoint impostor = ServeBoth(LocalNet(Role::kUser));
  EXPECT_THAT(Outcome(Await(LocalNet(Role::kUser).Connect(impostor, kPatience))),
              testing::HasSubstr("not of a master or chunkserver"));
  EXPECT_EQ(local_->accepted, 1U);
}

TEST_F(LocalSocketTest, AFileArrivesWithItsFrame) {
  for (const bool tls : {false, true}) {
    const Ends ends = tls ? Join(LocalNet(Role::kHost), LocalNet(Role::kChunkserver)) : Join(LocalNet(), LocalNet());
    const std::array<size_t, 3> sizes{0, kMaxFramePayload, 10};
    for (const size_t size : sizes) {
      ends.server->Send(WithFile(std::to_string(size), size));
      ends.server->Send(Frame("none", Payload()));
    }
    for (size_t i = 0; i < sizes.size(); ++i) {
      EXPECT_TRUE(ReceivesFile(*ends.client));
      EXPECT_FALSE(ReceivesFile(*ends.client));
    }
  }
}

TEST_F(LocalSocketTest, OnlyReadOnlyFilesArePassedAndOnlyToTheClient) {
  const Ends ends = Join(LocalNet(), LocalNet());
  ends.server->Send(WithFile("writable", 0, OpenMode::kReadWrite));
  EXPECT_FALSE(ReceivesFile(*ends.client));
  ends.client->Send(WithFile("upwards"));
  EXPECT_FALSE(ReceivesFile(*ends.server));
}

TEST_F(LocalSocketTest, AClientThatInsistsOnEncryptionGetsNoFile) {
  const Ends ends = Join(LocalNet(Role::kHost, {.encrypt_locally = true}), LocalNet(Role::kChunkserver));
  ends.server->Send(WithFile("content"));
  EXPECT_FALSE(ReceivesFile(*ends.client));
}

TEST_F(LocalSocketTest, AClientThatDoesNotReadHoldsFewFiles) {
  constexpr int kSent = 300;
  const Ends ends = Join(LocalNet(), LocalNet());
  const Frame frame = WithFile("same");
  for (int i = 0; i < kSent; ++i) ends.server->Send(frame);
  int files = 0;
  for (int i = 0; i < kSent; ++i) files += ReceivesFile(*ends.client) ? 1 : 0;
  EXPECT_THAT(files, testing::AllOf(testing::Ge(16), testing::Le(128)));
  ends.server->Send(WithFile("later"));
  EXPECT_TRUE(ReceivesFile(*ends.client));
}

TEST_F(LocalSocketTest, WithoutAFreeDescriptorOnlyTheFileIsLost) {
  const Ends ends = Join(LocalNet(), LocalNet());
  ends.server->Send(WithFile("first"));
  EXPECT_TRUE(ReceivesFile(*ends.client));
  ends.server->Send(WithFile("lost"));
  rlimit limit{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &limit), 0);
  const rlimit none{0, limit.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &none), 0);
  const auto frame = Await(ends.client->Recv());
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &limit), 0);
  EXPECT_TRUE(frame && frame->header == "lost" && frame->file == nullptr);
  ends.server->Send(WithFile("later"));
  EXPECT_TRUE(ReceivesFile(*ends.client));
}

}  // namespace
}  // namespace picket::contract
