// A chunkserver and a scripted master: registration, reports, heartbeats, and every way they fail.
#include "chunkserver/control/heartbeat.h"
#include "common/rpc/methods.h"
#include "common/rpc/server.h"
#include "proto/put.pb.h"
#include "tests/unit/chunkserver/cluster.h"

namespace picket::cs {
namespace {

// What a master would remember; its answers are set by the test.
struct Master final : sim::Process {
  Master(Env& env, ClusterSecret s) : server(env), secret(std::move(s)) {
    server.Handle<proto::REGISTER_BEGIN>([this](auto r, Mono) { return Begin(this, std::move(r)); });
    server.Handle<proto::REGISTER_COMPLETE>([this](auto r, Mono) { return Complete(this, std::move(r)); });
    server.Handle<proto::CHUNK_REPORT>([this](auto r, Mono) { return Report(this, std::move(r)); });
    server.Handle<proto::HEARTBEAT>([this](auto r, Mono) { return Beat(this, std::move(r)); });
    server.SetGate([this](const RpcRequest& r) {
      if (!MethodRule::Of(r.method).NeedsSecret(ServerKind::kMaster)) return Status();
      return VerifyServerProof(secret, r.method, r.body, r.payload.buffer().view());
    });
    EXPECT_TRUE(server.Start(Endpoint("", 7400)));
  }
  static Task<Result<proto::RegisterBeginResponse>> Begin(Master* m, proto::RegisterBeginRequest r) {
    ++m->begins;
    if (m->refuse != Code::kOk) co_return Fail(m->refuse, "refused by the test");
    m->nonce = r.nonce();
    proto::RegisterBeginResponse out;
    out.set_challenge(std::string(kNonceBytes, 'c'));
    out.set_proof(MasterProof(m->secret, r.nonce(), out.challenge(), ServerId(r.server())));
    co_return out;
  }
  static Task<Result<proto::RegisterCompleteResponse>> Complete(Master* m, proto::RegisterCompleteRequest r) {
    if (!VerifyChunkserverProof(m->secret, std::string(kNonceBytes, 'c'), m->nonce, ServerId(r.server()),
                                Incarnation(r.incarnation()), r.proof())) {
      co_return Fail(Code::kPermissionDenied, "bad proof");
    }
    m->last_registration = r;
    m->reported.clear();
    proto::RegisterCompleteResponse out;
    out.mutable_epoch()->set_number(m->epoch.number);
    out.mutable_epoch()->set_nonce(m->epoch.nonce);
    out.set_revision(50);
    out.set_session(++m->session);
    out.set_heartbeat_ms(1000);
    co_return out;
  }
  static Task<Result<proto::ChunkReportResponse>> Report(Master* m, proto::ChunkReportRequest r) {
    if (r.session() != m->session) co_return Fail(Code::kNotFound, "another session");
    for (const auto& replica : r.replicas()) m->reported.push_back(replica);
    ++m->reports;
    if (r.last()) ++m->full_reports;
    co_return proto::ChunkReportResponse();
  }
  static Task<Result<proto::HeartbeatResponse>> Beat(Master* m, proto::HeartbeatRequest r) {
    ++m->beats;
    if (m->refuse != Code::kOk) co_return Fail(m->refuse, "refused by the test");
    if (r.session() != m->session) co_return Fail(Code::kNotFound, "another session");
    for (const auto& c : r.changed()) m->changed[c.chunk()] = c;
    for (uint64_t chunk : r.removed()) m->removed.push_back(chunk);
    m->slow.insert(r.slow_servers().begin(), r.slow_servers().end());
    proto::HeartbeatResponse out;
    for (const auto& e : r.expired_quarantine()) {
      if (m->consents) out.add_purge_quarantine(e.name());
    }
    for (const auto& e : r.extensions()) {
      ++m->extensions;
      if (m->extend) *out.add_extended() = e;
    }
    out.mutable_epoch()->set_number(m->epoch.number);
    out.mutable_epoch()->set_nonce(m->epoch.nonce);
    out.set_revision(60);
    out.set_lease_ms(3000);
    out.set_report_again(std::exchange(m->report_again, false));
    m->key_ring = r.key_ring();
    if (m->keys.number() != r.key_ring() && m->keys.number() != 0) *out.mutable_keys() = m->keys;
    co_return out;
  }

  RpcServer server;
  ClusterSecret secret;
  Epoch epoch{3, 33};
  Code refuse = Code::kOk;
  bool extend = true;
  bool consents = true;
  bool report_again = false;
  std::string nonce;
  proto::RegisterCompleteRequest last_registration;
  uint64_t session = 0;
  int begins = 0, reports = 0, full_reports = 0, beats = 0, extensions = 0;
  std::vector<proto::ReplicaReport> reported;
  std::map<uint64_t, proto::ReplicaReport> changed;
  std::vector<uint64_t> removed;
  std::set<uint64_t> slow;
  proto::KeyRing keys;    // none: it says nothing of keys
  uint64_t key_ring = 0;  // that the last beat named
};

class HeartbeatTest : public testing::Test {
 protected:
  explicit HeartbeatTest(size_t servers = 1) : c_(servers) {}
  void StartMaster() {
    c_.master.Start([this](Env& env) { return std::make_unique<Master>(env, c_.secret); });
    master_ = dynamic_cast<Master*>(c_.master.process());
  }
  void StopMaster() { c_.master.Crash(Node::Death::kProcess); }
  bool Registered() { return c_.Process(0)->server.registered(); }
  bool WaitRegistered(Nanos limit = 1min) {
    return c_.world.RunUntil([&] { return Registered(); }, limit);
  }
  Cluster c_;
  Master* master_ = nullptr;
};

TEST_F(HeartbeatTest, RegistersWithProofMarkAndReport) {
  c_.Open({0});
  StartMaster();
  ASSERT_TRUE(WaitRegistered());
  EXPECT_EQ(master_->last_registration.server(), c_.ids[0].value);
  EXPECT_EQ(master_->last_registration.incarnation(), c_.Hop(0).incarnation());
  EXPECT_EQ(master_->last_registration.host(), c_.nodes[0]->host());
  EXPECT_EQ(master_->last_registration.port(), kPort);
  EXPECT_EQ(master_->last_registration.mark().epoch().number(), 3u);
  EXPECT_EQ(master_->last_registration.mark().revision(), 100u);
  ASSERT_EQ(master_->reported.size(), 1u);
  EXPECT_EQ(master_->reported[0].chunk(), kChunk);
  EXPECT_EQ(master_->reported[0].state(), proto::OPEN);
  EXPECT_TRUE(master_->reported[0].clean());
}

// F13: the delete was judged by the mark of its time, and the new master must not count what it takes away.
TEST_F(HeartbeatTest, ADeleteThatIsUnderWayIsReportedAsDone) {
  c_.Open({0});
  StartMaster();
  ASSERT_TRUE(WaitRegistered());
  proto::DeleteReplicaRequest order;
  *order.mutable_header() = c_.Header(0);
  order.set_chunk(kChunk);
  order.set_version(kFirst.value);
  order.set_instance(c_.Describe(0).replica().instance());
  c_.nodes[0]->disk().faults.extra_latency = 1s;
  auto channel = c_.channels->Get(Endpoint(c_.nodes[0]->host(), kPort));
  auto deleted = channel->Start(proto::DELETE_REPLICA, order.SerializeAsString(),
                                Payload(c_.Proof(proto::DELETE_REPLICA, order)), 30s);
  master_->reported.clear();
  master_->report_again = true;
  ASSERT_TRUE(c_.world.RunUntil([&] { return master_->full_reports == 2; }, 1min));
  EXPECT_TRUE(master_->reported.empty());
  auto answer = RunTask(c_.world, c_.outside, deleted->Wait());
  ASSERT_TRUE(answer && *answer);
}

// F18: a key that is not known yet is fetched at once, and named in the beat after that.
TEST_F(HeartbeatTest, AnUnknownTokenKeyBringsTheNextBeatForward) {
  c_.Open({0});
  StartMaster();
  ASSERT_TRUE(WaitRegistered());
  c_.world.RunFor(Heartbeat::kSoonest * 3 / 2);
  c_.LearnKey(kTokenKey + 1);
  master_->keys = c_.ring;
  const int before = master_->beats;
  proto::WritePacketRequest r = c_.Packet(0, 1, 0, "aaaa");
  c_.Sign(r.mutable_token(), kTokenKey + 1);
  auto send = [&] { return c_.Call<proto::WritePacketResponse>(0, proto::WRITE_PACKET, r, Buffer::Copy("aaaa")); };
  EXPECT_EQ(CodeOf(send()), Code::kTokenExpired);
  c_.world.RunFor(Heartbeat::kSoonest + 50ms);
  EXPECT_EQ(master_->beats, before + 1);
  EXPECT_TRUE(send());
  ASSERT_TRUE(c_.world.RunUntil([&] { return master_->key_ring == c_.ring.number(); }, 3s));

  // Many of them do not make many beats.
  c_.Sign(r.mutable_token(), kTokenKey + 2);
  const int quiet = master_->beats;
  const Nanos end = c_.world.now() + 2s;
  while (c_.world.now() < end) EXPECT_EQ(CodeOf(send()), Code::kTokenExpired);
  EXPECT_LE(master_->beats - quiet, 2s / Heartbeat::kSoonest + 1);
}

TEST_F(HeartbeatTest, TheEpochIsMarkedBeforeTheFirstReport) {  // F13
  StartMaster();
  master_->epoch = Epoch{7, 77};
  c_.world.RunUntil([&] { return master_->reports > 0; }, 1min);
  c_.Restart(0, Node::Death::kPower);
  auto hello = c_.Call<proto::HelloResponse>(0, proto::HELLO, proto::HelloRequest());
  ASSERT_TRUE(hello);
  EXPECT_EQ(hello->epoch().number(), 7u);
  EXPECT_EQ(CodeOf(c_.Create(0)), Code::kStaleEpoch);  // the old master's order, epoch 3
}

TEST_F(HeartbeatTest, ResolvesEveryKindOfFailureByItself) {  // HDFS-7009
  for (Code refusal : {Code::kUnavailable, Code::kWrongCluster, Code::kHistoryLost, Code::kPermissionDenied,
                       Code::kInternal, Code::kSafeMode, Code::kNotFound}) {
    StartMaster();
    master_->refuse = refusal;
    c_.world.RunFor(30s);
    EXPECT_FALSE(Registered());
    EXPECT_GT(master_->begins, 1);
    EXPECT_LT(master_->begins, 60);  // and does not hammer
    master_->refuse = Code::kOk;
    EXPECT_TRUE(WaitRegistered()) << CodeName(refusal);
    StopMaster();
    c_.world.RunFor(20s);
  }
}

TEST_F(HeartbeatTest, AMasterThatDoesNotKnowTheSecretIsNotBelieved) {
  StartMaster();
  master_->secret.key = std::string(kSecretBytes, 'x');
  master_->epoch = Epoch{99, 1};
  c_.world.RunFor(20s);
  EXPECT_FALSE(Registered());
  auto hello = c_.Call<proto::HelloResponse>(0, proto::HELLO, proto::HelloRequest());
  EXPECT_EQ(hello->epoch().number(), 0u);
}

TEST_F(HeartbeatTest, AnOlderMasterIsRefused) {
  StartMaster();
  master_->epoch = Epoch{5, 55};
  ASSERT_TRUE(WaitRegistered());
  StopMaster();
  StartMaster();
  master_->epoch = Epoch{4, 44};
  c_.world.RunFor(30s);
  EXPECT_FALSE(Registered());
  EXPECT_EQ(master_->reports, 0);
  StopMaster();
  StartMaster();
  master_->epoch = Epoch{5, 56};
  c_.world.RunFor(30s);
  EXPECT_FALSE(Registered());
  EXPECT_EQ(master_->reports, 0);
}

TEST_F(HeartbeatTest, RegistersAgainWhenTheSessionIsLost) {
  StartMaster();
  ASSERT_TRUE(WaitRegistered());
  const uint64_t before = master_->session;
  ++master_->session;  // as after the master's restart
  c_.world.RunUntil([&] { return master_->session > before + 1 && Registered(); }, 1min);
  EXPECT_EQ(master_->session, before + 2);
  EXPECT_EQ(master_->full_reports, 2);
}

TEST_F(HeartbeatTest, ServesWithoutAMaster) {
  c_.Open({0});
  StartMaster();
  ASSERT_TRUE(WaitRegistered());
  StopMaster();
  c_.world.RunFor(20s);
  EXPECT_TRUE(c_.Write(0, 1, 0, "aaaa"));
  EXPECT_EQ(c_.Read(0, 0, 10)->bytes, "aaaa");
}

TEST_F(HeartbeatTest, TellsWhatChangedUntilItIsHeard) {
  StartMaster();
  ASSERT_TRUE(WaitRegistered());
  master_->refuse = Code::kUnavailable;
  c_.Open({0});
  ASSERT_TRUE(c_.Write(0, 1, 0, "aaaa"));
  ASSERT_TRUE(c_.Seal(0, 4));
  c_.world.RunFor(10s);
  EXPECT_TRUE(master_->changed.empty());
  master_->refuse = Code::kOk;
  c_.world.RunFor(15s);
  ASSERT_TRUE(master_->changed.contains(kChunk));
  EXPECT_EQ(master_->changed[kChunk].state(), proto::SEALED);
  EXPECT_EQ(master_->changed[kChunk].length(), 4u);
  ASSERT_TRUE(c_.Delete(0, kFirst, c_.Describe(0).replica().instance()));
  c_.world.RunFor(5s);
  EXPECT_EQ(master_->removed, std::vector<uint64_t>{kChunk});
}

TEST_F(HeartbeatTest, AFullDiskGivesUpItsQuarantineIfTheMasterAgrees) {
  c_.Open({0});
  ASSERT_TRUE(c_.Delete(0, kFirst, c_.Describe(0).replica().instance()));
  StartMaster();
  const auto stays = [&] {
    c_.world.RunFor(30s);
    return !c_.nodes[0]->disk().List("data/quarantine")->empty();
  };
  EXPECT_TRUE(stays());
  master_->consents = false;
  c_.nodes[0]->disk().faults.full = true;
  EXPECT_TRUE(stays());
  master_->consents = true;
  EXPECT_FALSE(stays());
}

// The first of three servers speaks to the master.
class SlowHopTest : public HeartbeatTest {
 protected:
  SlowHopTest() : HeartbeatTest(3) {
    for (size_t other : {1, 2}) c_.world.Cut(*c_.nodes[other], c_.master);
    StartMaster();
    EXPECT_TRUE(WaitRegistered());
  }
  void Slow(size_t server) {
    for (size_t i = 0; i < 3; ++i) c_.nodes[i]->disk().faults.extra_latency = i == server ? 150ms : 0ms;
  }
  void Write(int packets) {
    for (; packets > 0; --packets, ++written_) ASSERT_TRUE(c_.Write(0, written_ + 1, written_, "x"));
  }
  std::set<uint64_t> Told() {
    c_.world.RunFor(2s);
    return std::exchange(master_->slow, {});
  }
  uint64_t written_ = 0;
};

TEST_F(SlowHopTest, IsNamedByTheOneBeforeItWhenItLasts) {
  c_.Open({0, 1, 2});
  for (size_t slow : {1, 2, 1, 0, 0, 2, 2}) {
    Slow(slow);
    Write(WritePace::kInARow - 1);
  }
  EXPECT_TRUE(Told().empty()) << "for a hiccup, or for the slowness of another";
  Slow(1);
  Write(WritePace::kInARow);
  EXPECT_EQ(Told(), std::set{c_.ids[1].value});
}

TEST_F(SlowHopTest, OfSmallFilesIsNamedByWhoPassesThemOn) {
  for (size_t slow : {2, 0}) {
    Slow(slow);
    for (int i = 0; i < WritePace::kInARow; ++i) {
      proto::PutChunkRequest r;
      *r.mutable_token() = c_.Token();
      r.mutable_token()->set_chunk(kChunk + ++written_);
      c_.Sign(r.mutable_token());
      r.set_chunk_size(kChunkSize);
      r.add_block_crcs(PieceCrcs(0, "x").front());
      r.set_target_incarnation(c_.Hop(0).incarnation());
      for (size_t other : {1, 2}) *r.add_others() = c_.Hop(other);
      ASSERT_TRUE(c_.Raw(0, proto::PUT_CHUNK, r, Buffer::Copy("x")));
    }
    EXPECT_EQ(Told(), std::set{c_.ids[slow].value});
  }
}

TEST(WritePace, OneHiccupIsOneHoweverManyPacketsItHolds) {
  WritePace pace;
  for (int i = 0; i < 10; ++i) pace.Took(ServerId(1), false, Mono() + i * 1ms, 1s, 1ms);
  EXPECT_TRUE(pace.TakeSlow().empty());
}

TEST(WritePace, ALuckyPutOnFullLinksIsNoMeasure) {
  WritePace pace;
  const auto put = [&pace](Nanos at, Nanos second, Nanos third) {
    const Mono begun = Mono() + at;
    const std::vector<WritePace::Done> members = {
        {ServerId(1), begun}, {ServerId(2), begun + second}, {ServerId(3), begun + third}};
    pace.PutTook(members, true, begun, kMaxFramePayload);
  };
  put(0s, 5s, 6s);
  put(10s, 300ms, 6s);
  EXPECT_TRUE(pace.TakeSlow().empty());
  put(60s, 300ms, 6s);
  EXPECT_EQ(pace.TakeSlow(), std::set{ServerId(3)});
}

class HeartbeatOfACopyTest : public HeartbeatTest {
 protected:
  HeartbeatOfACopyTest() : HeartbeatTest(2) {
    // The scripted master knows one server only.
    c_.world.Cut(*c_.nodes[1], c_.master);
    c_.world.Cut(c_.master, *c_.nodes[1]);
  }
};

TEST_F(HeartbeatOfACopyTest, TellsOfItWhenItIsWholeOrHasGone) {
  c_.Open({1});
  constexpr uint64_t kLength = kMaxFramePayload + 4;  // a single frame is never half copied
  ASSERT_TRUE(c_.Write(1, 1, 0, std::string(kMaxFramePayload, 'a')));
  ASSERT_TRUE(c_.Write(1, 2, kMaxFramePayload, "tail"));
  ASSERT_TRUE(c_.Seal(1, kLength));
  StartMaster();
  ASSERT_TRUE(WaitRegistered());
  proto::CloneReplicaRequest r;
  *r.mutable_header() = c_.Header(0, 3, 5);
  r.set_chunk(kChunk);
  r.set_version(kFirst.value);
  r.set_generation(kSession.value);
  r.set_chunk_size(kChunkSize);
  r.set_length(kLength);
  r.set_digest(1);
  *r.mutable_source() = c_.Hop(1);
  ASSERT_EQ(CodeOf(c_.Call<proto::CloneReplicaResponse>(0, proto::CLONE_REPLICA, r)), Code::kCorrupt);
  ASSERT_TRUE(c_.world.RunUntil([&] { return !master_->removed.empty(); }, 10s));
  EXPECT_TRUE(master_->changed.empty());  // half of it was never told of
  r.mutable_header()->set_attempt(6);
  r.set_digest(c_.Describe(1).replica().digest());
  auto cloned = c_.Call<proto::CloneReplicaResponse>(0, proto::CLONE_REPLICA, r);
  ASSERT_TRUE(cloned) << cloned.error().ToString();
  ASSERT_TRUE(c_.world.RunUntil([&] { return master_->changed.contains(kChunk); }, 10s));
  EXPECT_EQ(master_->changed[kChunk].SerializeAsString(), cloned->replica().SerializeAsString());
}

TEST_F(HeartbeatTest, ReportsAgainWhenAsked) {
  c_.Open({0});
  StartMaster();
  ASSERT_TRUE(WaitRegistered());
  master_->reported.clear();
  master_->report_again = true;
  c_.world.RunFor(5s);
  EXPECT_EQ(master_->reported.size(), 1u);
}

TEST_F(HeartbeatTest, ExtendsTheLeasesThatAreUsed) {
  StartMaster();
  ASSERT_TRUE(WaitRegistered());
  ASSERT_TRUE(c_.Create(0));
  ASSERT_TRUE(c_.Grant({0}, kFirst, 3000));
  uint64_t serial = 0;
  for (int i = 0; i < 12; ++i) {
    auto written = c_.Write(0, serial + 1, serial * 4, "aaaa");
    ASSERT_TRUE(written) << i << ": " << written.error().ToString();
    ++serial;
    c_.world.RunFor(1s);
  }
  EXPECT_GT(master_->extensions, 5);
  master_->extend = false;
  c_.world.RunFor(4s);
  EXPECT_EQ(CodeOf(c_.Write(0, serial + 1, serial * 4, "aaaa")), Code::kNotPrimary);
}

TEST_F(HeartbeatTest, AnotherBootReportsItsReplicasAsUnclean) {
  c_.Open({0});
  StartMaster();
  ASSERT_TRUE(WaitRegistered());
  c_.Restart(0, Node::Death::kProcess);
  ASSERT_TRUE(c_.world.RunUntil([&] { return master_->full_reports == 2; }, 1min));
  ASSERT_EQ(master_->reported.size(), 1u);
  EXPECT_FALSE(master_->reported[0].clean());
}

}  // namespace
}  // namespace picket::cs
