// Chunkservers without a master, a sealed chunk, and the commands that code it. Server i gets fragment i. The next
// two servers have the whole replicas, and the last one has nothing.
#pragma once

#include <functional>

#include "chunkserver/coding/fragment_header.h"
#include "tests/unit/chunkserver/cluster.h"

namespace picket::cs {

class BuildRig {
 public:
  using Request = proto::BuildFragmentRequest;
  using Answer = Result<proto::CloneReplicaResponse>;
  using Pending = std::unique_ptr<PendingCall>;
  static constexpr uint64_t kMiB = 1 << 20;
  static constexpr uint64_t kCopy = 0x300000100;  // the ID of a decoded chunk

  explicit BuildRig(ErasureCode code = {3, 2}, uint64_t length = (4 * kMiB) + 345'678, uint64_t seed = 1)
      : c(code.fragments() + 3, seed),
        content(RandomBytes(seed, length)),
        whole(code.fragments()),
        spare(code.fragments() + 2) {
    of.chunk = ChunkId(kChunk);
    of.version = kFirst;
    of.length = length;
    of.digest = DigestOfCrcs(PieceCrcs(0, content));
    of.chunk_size = 16 * kMiB;
    of.code = code;
    of.fragment_version = Version(3, 9);
    for (uint32_t i = 0; i < code.fragments(); ++i) of.fragments.push_back({ChunkId(kChunk + 1 + i), std::nullopt});
    StoreWhole(whole, content);
  }

  void StoreWhole(size_t server, std::string_view bytes) {
    proto::CreateReplicaRequest create;
    *create.mutable_header() = c.Header(server);
    create.set_chunk(kChunk);
    create.set_inode(9);
    create.set_version(kFirst.value);
    create.set_generation(kSession.value);
    create.set_chunk_size(of.chunk_size);
    ASSERT_TRUE(c.Raw(server, proto::CREATE_REPLICA, create));
    ASSERT_TRUE(c.Grant({server}));
    for (uint64_t at = 0; at < bytes.size(); at += kMiB) {
      ASSERT_TRUE(c.Write(server, (at / kMiB) + 1, at, bytes.substr(at, kMiB)));
    }
    ASSERT_TRUE(c.Seal(server, bytes.size()));
  }

  // Fragment `index` from the whole replica.
  Request Encoding(uint32_t index, size_t target) {
    Request request = Command(target, Request::FRAGMENT, of.fragments[index].id.value);
    request.set_index(index);
    request.set_inode(kFragmentInode.value);
    *request.add_replicas() = c.Hop(whole);
    return request;
  }
  // The same from those fragments.
  Request Rebuilding(uint32_t index, size_t target, const std::vector<uint32_t>& from) {
    Request request = Encoding(index, target);
    request.clear_replicas();
    for (const uint32_t source : from) AddSource(&request, source, source);
    return request;
  }
  // A whole replica on the spare server.
  Request Decoding(const std::vector<uint32_t>& from) {
    Request request = Command(spare, Request::CHUNK, kCopy);
    request.set_inode(9);
    for (const uint32_t source : from) AddSource(&request, source, source);
    return request;
  }
  Request Proving(size_t target) {
    Request request = Command(target, Request::NOTHING, kChunk);
    for (uint32_t i = 0; i < of.fragments.size(); ++i) AddSource(&request, i, i);
    return request;
  }
  void AddSource(Request* request, uint32_t index, size_t server) {
    proto::FragmentSource* source = request->add_fragments();
    source->set_index(index);
    source->mutable_server()->set_server(c.ids[server].value);
    source->mutable_server()->set_host(c.nodes[server]->host());
    source->mutable_server()->set_port(kPort);
  }

  Pending Start(const Request& request, Nanos timeout = 1min) {
    const size_t target = std::ranges::find(c.ids, ServerId(request.header().server())) - c.ids.begin();
    const auto channel = c.channels->Get(Endpoint(c.nodes[target]->host(), kPort));
    EXPECT_TRUE(*RunTask(c.world, c.outside, channel->Connect(5s)));
    return channel->Start(proto::BUILD_FRAGMENT, request.SerializeAsString(),
                          Payload(c.Proof(proto::BUILD_FRAGMENT, request)), timeout);
  }
  Answer Wait(const Pending& pending) {
    auto reply = RunTask(c.world, c.outside, pending->Wait());
    if (!reply) return Fail(Code::kInternal, "the world stopped");
    if (!*reply) return Fail(reply->error());
    proto::CloneReplicaResponse response;
    EXPECT_TRUE(response.ParseFromString((*reply)->body));
    return response;
  }
  Answer Build(const Request& request) { return Wait(Start(request)); }
  // A build that has stored its header and its first piece, and waits for its rate limit.
  Pending HalfDone(Request request, size_t target) {
    request.set_bytes_per_second(kMiB / 2);
    Pending pending = Start(request);
    EXPECT_TRUE(c.world.RunUntil([&] { return Stored(target, request.chunk()).size() > kMiB; }, 1min));
    return pending;
  }
  // Builds fragment `index` on its server, and records its digest.
  void Encode(uint32_t index) {
    const Answer built = Build(Encoding(index, index));
    ASSERT_TRUE(built) << built.error().ToString();
    of.fragments[index].digest = built->replica().digest();
  }
  void EncodeAll() {
    for (uint32_t i = 0; i < of.fragments.size(); ++i) Encode(i);
  }

  static std::string PathOf(uint64_t id) { return "data/replicas/" + ToHex(id) + ".data"; }
  uint64_t Id(uint32_t index) const { return of.fragments[index].id.value; }
  // Empty if there is no data file.
  std::string Stored(size_t server, uint64_t id) { return c.nodes[server]->disk().Contents(PathOf(id)).value_or(""); }
  bool HasFragment(size_t server, uint32_t index) {
    return StateOf(server, Id(index)) == proto::SEALED && Stored(server, Id(index)) == Stored(index, Id(index));
  }
  proto::ReplicaState StateOf(size_t server, uint64_t id) {
    proto::DescribeReplicaRequest request;
    request.set_chunk(id);
    const auto described = c.Call<proto::DescribeReplicaResponse>(server, proto::DESCRIBE_REPLICA, request);
    return described ? described->replica().state() : proto::REPLICA_STATE_UNKNOWN;
  }
  Result<proto::DescribeFragmentsResponse> Describe(size_t server, const std::vector<uint64_t>& ids,
                                                    uint32_t epoch = 3) {
    proto::DescribeFragmentsRequest request;
    *request.mutable_header() = c.Header(server, epoch);
    request.mutable_chunks()->Add(ids.begin(), ids.end());
    return c.Call<proto::DescribeFragmentsResponse>(server, proto::DESCRIBE_FRAGMENTS, request);
  }

  // From now on, `change` sees each response of that server that carries more than a header.
  void AlterPieces(size_t server, std::function<void(proto::ReadReplicaResponse&, Buffer&)> change) {
    c.world.SetTap([this, server, change = std::move(change)](Node& from, Node&, Frame& frame) {
      proto::RpcHeader header;
      proto::ReadReplicaResponse response;
      if (&from != c.nodes[server] || frame.payload.size() <= kBlockSize || !header.ParseFromString(frame.header) ||
          !response.ParseFromString(header.body())) {
        return true;
      }
      Buffer bytes = Buffer::Copy(frame.payload.buffer().view());
      change(response, bytes);
      header.set_body(response.SerializeAsString());
      frame.header = header.SerializeAsString();
      frame.payload = Payload(bytes);
      return true;
    });
  }
  // That server sends wrong bytes with valid CRCs.
  void Lie(size_t server) {
    AlterPieces(server, [](proto::ReadReplicaResponse& response, Buffer& bytes) {
      bytes.span()[7] ^= std::byte{4};
      response.set_block_crcs(0, Crc32c(bytes.data(), kBlockSize));
    });
  }
  // Turns every Env::Buggify site on or off. Those of coding flip a bit of the first result.
  void FlipBits(bool on) { c.world.mutable_config().buggify_site = c.world.mutable_config().buggify_fire = on ? 1 : 0; }

  Cluster c;
  const std::string content;
  const size_t whole;
  const size_t spare;
  CodedChunk of;

 private:
  Request Command(size_t target, Request::Output output, uint64_t id) {
    Request request;
    *request.mutable_header() = c.Header(target, 3, ++attempt_);
    of.CopyTo(request.mutable_of());
    request.set_output(output);
    request.set_chunk(id);
    request.set_version(of.fragment_version.value);
    request.set_generation(kSession.value);
    return request;
  }

  uint64_t attempt_ = 1;
};

inline testing::AssertionResult Succeeds(const BuildRig::Answer& answer) {
  return answer ? testing::AssertionSuccess() : testing::AssertionFailure() << answer.error().ToString();
}

}  // namespace picket::cs
