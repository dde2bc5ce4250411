// The streams of a secure gateway: RPC frames inside SASL tokens, and the handshake of the data transfer protocol.
#include "client/gateway/auth/token_mechanism.h"
#include "client/gateway/hdfs/secure/data_handshake.h"
#include "client/gateway/hdfs/secure/rpc_transport.h"
#include "tests/fuzz/target.h"
#include "tests/sim/world/node.h"

namespace picket::fuzz {
namespace {

// Delivers fixed bytes in pieces of one size, and discards what is sent.
class ReplayedConn final : public FrameConn {
 public:
  ReplayedConn(std::string_view bytes, size_t piece) : bytes_(bytes), piece_(piece) {}
  bool Send(Frame) override { return true; }
  size_t QueuedBytes() const override { return 0; }
  Task<> Drained(size_t) override { co_return; }
  Task<Result<Frame>> Recv() override {
    if (bytes_.empty()) co_return Fail(Code::kConnectionLost, "the input has ended");
    co_return Frame("", Payload(Buffer::Copy(bytes_.Bytes(piece_))));
  }
  void Close() override { bytes_.Rest(); }
  std::string Peer() const override { return "peer:1"; }

 private:
  Choices bytes_;
  const size_t piece_;
};

// Has no MAC, which would stop every changed input before the reassembly.
class TransparentLayer final : public gateway::SaslMechanism {
  Task<Result<gateway::SaslStep>> Step(std::string) override { co_return gateway::SaslStep{}; }
  Task<Result<std::string>> Wrap(std::string message) override { co_return message; }
  Task<Result<std::string>> Unwrap(std::string token) override { co_return token; }
};

std::string WithRpcLength(const std::string& body) {
  std::string frame;
  gateway::AppendBigEndian32(static_cast<uint32_t>(body.size()), &frame);
  return frame + body;
}

std::string InSaslTokens(std::string_view bytes, size_t token_size) {
  hadoop::RequestHeader header;
  header.set_call_id(gateway::kSaslCallId);
  hadoop::Sasl message;
  message.set_state(gateway::kSaslWrap);
  std::string frames;
  for (Choices rest(bytes); !rest.empty();) {
    message.set_token(std::string(rest.Bytes(token_size)));
    std::string body;
    gateway::AppendDelimited(header, &body);
    gateway::AppendDelimited(message, &body);
    frames += WithRpcLength(body);
  }
  return frames;
}

// The first byte is the size of the pieces and tokens. The rest must give the same frames with and without wrapping.
void ReassembleRpc(std::string_view input) {
  constexpr size_t kMaxFrameBytes = 300;
  Choices choices(input);
  const size_t piece = choices.Byte() + size_t{1};
  const std::string_view bytes = choices.Bytes(4096);
  sim::World world;
  sim::Node& node = world.AddNode("gateway");
  node.Start();
  const auto frames_of = [&](std::string_view received, bool wrapped, bool clear_requests = false) {
    gateway::ByteStream stream(node, std::make_unique<ReplayedConn>(received, piece + 16));
    gateway::RpcTransport transport(node, stream);
    if (wrapped) transport.Protect(std::make_unique<TransparentLayer>(), clear_requests);
    for (std::vector<std::string> frames;;) {
      const auto frame = sim::RunTask(world, node, transport.Read(kMaxFrameBytes)).value();
      if (!frame) return std::pair(frames, frame.error().code);
      PICKET_CHECK(clear_requests || frame->size() <= kMaxFrameBytes);
      frames.emplace_back(frame->view());
    }
  };
  PICKET_CHECK(frames_of(InSaslTokens(bytes, piece), true) == frames_of(bytes, false));
  PICKET_CHECK(frames_of(bytes, true).first.size() <= frames_of(bytes, true, true).first.size());
}

std::vector<std::string> WrappedRpcSeeds() {
  const std::string frames = WithRpcLength("one") + WithRpcLength("") + WithRpcLength(std::string(40, 'x'));
  return {"\x02" + frames, "\xff" + InSaslTokens(frames, 9)};
}

// The first byte is the size of the pieces. Neither side may accept the rest, which proves no password.
void ShakeHandsForData(std::string_view input) {
  Choices choices(input);
  const size_t piece = choices.Byte() + size_t{16};
  const std::string_view bytes = choices.Rest();
  sim::World world;
  sim::Node& node = world.AddNode("gateway");
  node.Start();
  gateway::Options options;
  options.master = Endpoint(node.host(), 1);  // never asked, because the roster is not started
  gateway::Context context(node, options);
  context.authenticator = std::make_shared<gateway::Authenticator>(context);
  gateway::PendingPeers pending(node, 2);
  gateway::ByteStream server(node, std::make_unique<ReplayedConn>(bytes, piece));
  gateway::PendingPeer peer(pending, server);
  const Status accepted = sim::RunTask(world, node, gateway::AcceptDataHandshake(context, server, peer)).value();
  PICKET_CHECK(!accepted && !server.encrypted());

  gateway::ByteStream client(node, std::make_unique<ReplayedConn>(bytes, piece));
  const hadoop::Token token;
  const Status started = sim::RunTask(world, node, gateway::StartDataHandshake(node, client, token)).value();
  PICKET_CHECK(!started && !client.encrypted());
}

std::vector<std::string> DataHandshakeSeeds() {
  gateway::DigestExchange exchange{
      .service = gateway::kDataDigest, .nonce = "n", .client_nonce = "c", .user = "u", .password = "p"};
  const std::string challenge = exchange.Challenge(gateway::Protection::kPrivacy);
  const auto with_payload = [](const std::string& payload, const std::string& key = "") {
    hadoop::DataSasl message;
    message.set_status(0);
    message.set_payload(payload);
    if (!key.empty()) message.mutable_cipher()->set_in_key(key);
    std::string bytes;
    gateway::AppendDelimited(message, &bytes);
    return bytes;
  };
  return {"\x01" + std::string(gateway::kDataSaslMagic) + with_payload("") +
              with_payload(exchange.Respond(challenge).value()),
          "\xff" + with_payload(challenge) + with_payload(exchange.ServerProof(), std::string(32, 'k'))};
}

}  // namespace

const Target kWrappedRpc{"wrapped_rpc", "frames of Hadoop RPC inside SASL tokens", ReassembleRpc, WrappedRpcSeeds, 500};
const Target kDataHandshake{"data_handshake", "both sides of the handshake of HDFS's data transfer", ShakeHandsForData,
                            DataHandshakeSeeds, 500};

}  // namespace picket::fuzz
