// A secure cluster with two gateways, and a Hadoop client that can be made to break the rules.
#pragma once

#include <fmt/format.h>
#include <google/protobuf/util/delimited_message_util.h>

#include "client/core/delegation.h"
#include "client/gateway/auth/token_mechanism.h"
#include "client/gateway/gateway.h"
#include "client/gateway/hdfs/secure/data_handshake.h"
#include "client/gateway/hdfs/wire.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {

class SaslScene : public SecureScene {
 protected:
  using Message = google::protobuf::MessageLite;
  using Protection = gateway::Protection;
  using Stream = std::unique_ptr<gateway::ByteStream>;
  struct Rpc {
    Stream stream;
    std::optional<gateway::DigestLayer> out = {};
    std::optional<gateway::DigestLayer> in = {};
  };

  void StartGateways(const std::function<void(gateway::Options&)>& configure = [](auto&) {}) {
    for (Node* node : gateways_) {
      gateway::Options options = GatewayOptions(*node, cluster_.master_endpoint());
      options.credentials = "/credentials";  // not read: the node has its identity already
      configure(options);
      node->identity = std::make_shared<PeerIdentity>(PeerIdentity{.role = Role::kHost, .name = "gateway"});
      node->Start([options](Env& env) {
        auto process = std::make_unique<Running<gateway::Gateway>>(env, options);
        PICKET_CHECK(process->object.Start().has_value());
        return process;
      });
    }
    world_.RunFor(3s);  // until they know each other
  }
  hadoop::Token TokenOf(Client& owner) {
    const HadoopToken issued = Do(owner, IssueDelegationToken(owner.fs.get(), "")).value();
    hadoop::Token token;
    token.set_identifier(issued.identifier);
    token.set_password(issued.password);
    return token;
  }

  Stream Dial(uint16_t port, const std::string& host = "", Client* from = nullptr) {
    Client& client = from != nullptr ? *from : peer_;
    auto conn = Do(client, client.node.net().Connect({host.empty() ? gateways_[0]->host() : host, port}, 5s));
    return std::make_unique<gateway::ByteStream>(client.node, std::move(conn).value());
  }
  Status ReadMessage(gateway::ByteStream& stream, Message* message) {
    const auto bytes = Do(peer_, stream.ReadDelimited(1 << 20));
    return bytes ? gateway::ParseMessage("the answer", bytes->view(), message) : Fail(bytes.error());
  }

  static std::string FrameOf(int32_t call_id, std::initializer_list<const Message*> messages) {
    hadoop::RequestHeader header;
    header.set_call_id(call_id);
    std::string body, frame;
    gateway::AppendDelimited(header, &body);
    for (const Message* message : messages) gateway::AppendDelimited(*message, &body);
    gateway::AppendBigEndian32(static_cast<uint32_t>(body.size()), &frame);
    return frame + body;
  }
  static std::string SaslFrame(gateway::SaslState state, const std::string& token = "", const char* method = nullptr) {
    hadoop::Sasl message;
    message.set_state(state);
    message.set_token(token);
    if (method != nullptr) message.add_auths()->set_method(method);
    return FrameOf(gateway::kSaslCallId, {&message});
  }
  static std::string CallFrame(const std::string& name, const Message& request = hadoop::Empty()) {
    hadoop::MethodHeader method;
    method.set_method(name);
    method.set_protocol(fmt::format("org.apache.hadoop.hdfs.protocol.Client{}Protocol",
                                    name == "getReplicaVisibleLength" ? "Datanode" : ""));
    return FrameOf(1, {&method, &request});
  }
  static std::string Wrapped(Rpc& rpc, const std::string& bytes) {
    return rpc.out ? SaslFrame(gateway::kSaslWrap, rpc.out->Wrap(bytes)) : bytes;
  }

  // An exception is an error with its class and message.
  static Status ParseAnswer(std::string_view frame, Message* response) {
    google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(frame.data()),
                                              static_cast<int>(frame.size()));
    hadoop::ResponseHeader header;
    EXPECT_TRUE(google::protobuf::util::ParseDelimitedFromCodedStream(&header, &in, nullptr));
    if (header.status() != 0) return Fail(Code::kIoError, header.exception() + ": " + header.message());
    EXPECT_TRUE(response == nullptr || google::protobuf::util::ParseDelimitedFromCodedStream(response, &in, nullptr));
    return {};
  }
  Status Exchange(Rpc& rpc, const std::string& bytes, Message* response = nullptr) {
    rpc.stream->Send(bytes);
    const auto size = Do(peer_, rpc.stream->Read(4));
    if (!size) return Fail(size.error());
    const Buffer frame = Do(peer_, rpc.stream->Read(gateway::LoadBigEndian32(size->data()))).value();
    if (!rpc.in) return ParseAnswer(frame.view(), response);
    hadoop::Sasl wrapped;
    EXPECT_TRUE(ParseAnswer(frame.view(), &wrapped));
    return ParseAnswer(rpc.in->Unwrap(wrapped.token()).value().substr(4), response);
  }
  Status Call(Rpc& rpc, const std::string& name, const Message& request = hadoop::Empty(),
              Message* response = nullptr) {
    return Exchange(rpc, Wrapped(rpc, CallFrame(name, request)), response);
  }

  Rpc Negotiate(hadoop::Sasl* offer = nullptr) {
    Rpc rpc{Dial(gateway::kRpcPort)};
    EXPECT_TRUE(Exchange(rpc, std::string("hrpc\x09\0\xdf", 7) + SaslFrame(gateway::kSaslNegotiate), offer));
    return rpc;
  }
  Result<Rpc> Login(const hadoop::Token& token, Protection level = Protection::kPrivacy, const std::string& user = "") {
    hadoop::Sasl answer;
    Rpc rpc = Negotiate(&answer);
    gateway::DigestExchange digest = gateway::TokenExchange(peer_.node, gateway::kRpcDigest, token);
    digest.level = level;
    const std::string response = digest.Respond(answer.auths(0).challenge()).value();
    PICKET_TRY(Exchange(rpc, SaslFrame(gateway::kSaslInitiate, response, "TOKEN"), &answer));
    EXPECT_EQ(answer.token(), digest.ServerProof());
    if (level != Protection::kAuthentication) {
      rpc.out.emplace(digest, gateway::DigestLayer::kToServer);
      rpc.in.emplace(digest, gateway::DigestLayer::kToClient);
    }
    hadoop::ConnectionContext context;
    context.mutable_user()->set_effective(user);
    rpc.stream->Send(Wrapped(rpc, FrameOf(gateway::kContextCallId, {&context})));
    return rpc;
  }

  // Of a new file that only its owner may read.
  hadoop::LocatedBlock BlockOf(Client& owner, const std::string& path) {
    Put(owner, path, 0600);
    Rpc rpc = Login(TokenOf(owner)).value();
    hadoop::PathAndNumbers request;
    request.set_path(path);
    request.set_second(1);
    hadoop::LocationsResponse response;
    EXPECT_EQ(Said(Call(rpc, "getBlockLocations", request, &response)), "");
    return response.locations().last();
  }
  // The handshake uses `login`, and the operation uses the block's own token.
  Result<Stream> StartOp(gateway::DataOp op, const hadoop::LocatedBlock& block, const hadoop::Token& login,
                         const std::string& host = "") {
    Stream stream = Dial(gateway::kDataPort, host);
    PICKET_TRY(Do(peer_, gateway::StartDataHandshake(peer_.node, *stream, login)));
    hadoop::ReadBlock read;
    *read.mutable_header()->mutable_base()->mutable_block() = block.block();
    *read.mutable_header()->mutable_base()->mutable_token() = block.token();
    read.set_length(block.block().length());
    hadoop::WriteBlock write;
    *write.mutable_header() = read.header();
    write.set_stage(6);  // a new block
    write.mutable_checksum()->set_unit(gateway::kCrcUnit);
    const Message* request = &write;
    if (op == gateway::kReadBlock) request = &read;
    if (op == gateway::kBlockChecksum) request = &read.header();  // which has the same first field
    std::string bytes{0, gateway::kDataTransferVersion, static_cast<char>(op)};
    gateway::AppendDelimited(*request, &bytes);
    stream->Send(bytes);
    hadoop::BlockOpResponse response;
    PICKET_TRY(ReadMessage(*stream, &response));
    if (response.status() == gateway::kOpSuccess) return stream;
    return Fail(Code::kIoError, fmt::format("status {}: {}", response.status(), response.message()));
  }

  std::vector<Node*> gateways_{&world_.AddNode("g0"), &world_.AddNode("g1")};
  Client& peer_ = Connect({.role = Role::kPlaintext}, "nobody");
};

}  // namespace picket::sim
