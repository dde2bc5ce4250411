// A chunkserver that has no replica of the chunk and one that has: orders to copy it, and what came of them.
#pragma once

#include "chunkserver/control/clone_service.h"
#include "tests/unit/chunkserver/cluster.h"

namespace picket::cs::clone_test {

inline constexpr Version kSecond(3, 2);
inline constexpr uint64_t kAttempt = 5;  // replicas are created by attempt 1
inline constexpr size_t kTarget = 0, kSource = 1;
inline constexpr uint64_t kMiB = 1 << 20;
inline constexpr uint64_t kLength = 3 * kMiB + 345'678;  // four frames, the last one ends inside a block

inline uint32_t DigestOf(std::string_view content) {
  const std::vector<uint32_t> crcs = PieceCrcs(0, content);
  return Crc32c(crcs.data(), crcs.size() * 4);
}

inline bool IsNone(proto::ReplicaState state) { return state == proto::REPLICA_STATE_UNKNOWN || state == proto::TOMBSTONE; }

// A target without a replica, and a source.
class Rig {
 public:
  explicit Rig(uint64_t seed = 1, size_t length = kLength) : c_(2, seed), content_(RandomBytes(seed, length)) {
    c_.world.AddFrameObserver([this](Node&, Node&, const Frame& frame) {
      proto::RpcHeader header;
      if (header.ParseFromString(frame.header) && !header.response()) asked_ += header.method() == proto::READ_REPLICA;
    });
  }
  void SealedAt(size_t i, std::string_view content, Version v = kFirst) {
    ASSERT_TRUE(c_.Create(i, v, false, 1));
    ASSERT_TRUE(c_.Grant({i}, v));
    uint64_t serial = 0;
    for (uint64_t at = 0; at < content.size(); at += kMiB) {
      ASSERT_TRUE(c_.Write(i, ++serial, at, content.substr(at, kMiB), v));
    }
    ASSERT_TRUE(c_.Seal(i, content.size(), v));
  }
  // At the target, of what the source has.
  proto::CloneReplicaRequest Order(uint64_t attempt = kAttempt, Version v = kFirst) {
    proto::CloneReplicaRequest r;
    *r.mutable_header() = c_.Header(kTarget, 3, attempt);
    r.set_chunk(kChunk);
    r.set_inode(9);
    r.set_version(v.value);
    r.set_generation(kSession.value);
    r.set_chunk_size(kChunkSize);
    r.set_length(content_.size());
    r.set_digest(DigestOf(content_));
    *r.mutable_source() = c_.Hop(kSource);
    return r;
  }
  // A frame in a second: there is time to disturb it.
  proto::CloneReplicaRequest SlowOrder(uint64_t attempt = kAttempt, Version v = kFirst) {
    proto::CloneReplicaRequest r = Order(attempt, v);
    r.set_bytes_per_second(kMiB);
    return r;
  }
  Result<proto::CloneReplicaResponse> Clone(const proto::CloneReplicaRequest& r, Nanos timeout = 1min) {
    return c_.Call<proto::CloneReplicaResponse>(kTarget, proto::CLONE_REPLICA, r, {}, timeout);
  }
  Result<proto::CancelCloneResponse> Cancel(uint64_t attempt) {
    proto::CancelCloneRequest r;
    *r.mutable_header() = c_.Header(kTarget, 3, attempt + 1000);
    r.set_chunk(kChunk);
    r.set_clone_attempt(attempt);
    return c_.Call<proto::CancelCloneResponse>(kTarget, proto::CANCEL_CLONE, r);
  }

  using Pending = std::unique_ptr<PendingCall>;
  Pending Start(const proto::CloneReplicaRequest& r, Nanos timeout = 1min) {
    auto channel = c_.channels->Get(Endpoint(c_.nodes[kTarget]->host(), kPort));
    EXPECT_TRUE(*RunTask(c_.world, c_.outside, channel->Connect(5s)));
    return channel->Start(proto::CLONE_REPLICA, r.SerializeAsString(), Payload(c_.Proof(proto::CLONE_REPLICA, r)),
                          timeout);
  }
  Result<proto::CloneReplicaResponse> Wait(const Pending& pending) {
    auto reply = RunTask(c_.world, c_.outside, pending->Wait());
    if (!reply) return Fail(Code::kInternal, "the world stopped");
    if (!*reply) return Fail(reply->error());
    proto::CloneReplicaResponse response;
    EXPECT_TRUE(response.ParseFromString((*reply)->body));
    return response;
  }
  // A copy that has some of its frames, and waits for its limit.
  Pending HalfDone(uint64_t attempt = kAttempt) {
    Pending pending = Start(SlowOrder(attempt));
    c_.world.RunUntil([&] { return c_.DataOn(kTarget).size() == 2 * kMiB; });
    c_.world.RunFor(100ms);
    EXPECT_EQ(c_.Describe(kTarget).replica().state(), proto::CREATING);
    EXPECT_EQ(c_.Describe(kTarget).replica().length(), 2 * kMiB);
    return pending;
  }

  proto::ReplicaReport Target() { return c_.Describe(kTarget).replica(); }
  std::vector<std::string> FilesIn(std::string_view dir) {
    std::vector<std::string> out;
    for (const std::string& path : c_.nodes[kTarget]->disk().Files()) {
      if (path.starts_with(dir)) out.push_back(path);
    }
    return out;
  }
  void ExpectWhole(Version v = kFirst) {
    const proto::ReplicaReport report = Target();
    EXPECT_EQ(report.state(), proto::SEALED);
    EXPECT_EQ(report.version(), v.value);
    EXPECT_EQ(report.length(), content_.size());
    EXPECT_EQ(report.digest(), DigestOf(content_));
    EXPECT_TRUE(c_.DataOn(kTarget) == content_);
    const uint64_t last = content_.size() / kMiB * kMiB;
    auto tail = c_.Read(kTarget, last, kMiB, v);
    ASSERT_TRUE(tail) << tail.error().ToString();
    EXPECT_TRUE(tail->bytes == content_.substr(last));
  }
  // No replica, no bytes, nothing in quarantine: only a tombstone may be left.
  void ExpectGone() {
    EXPECT_TRUE(IsNone(Target().state())) << Target().state();
    EXPECT_TRUE(c_.DataOn(kTarget) == "none");
    EXPECT_EQ(FilesIn("data/quarantine/"), std::vector<std::string>());
  }

  Cluster c_;
  const std::string content_;
  int asked_ = 0;  // frames, of the source
};

}  // namespace picket::cs::clone_test
