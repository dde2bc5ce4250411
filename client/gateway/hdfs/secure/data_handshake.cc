#include "client/gateway/hdfs/secure/data_handshake.h"

#include "client/gateway/auth/token_mechanism.h"
#include "client/gateway/hdfs/wire.h"
#include "common/base/printable.h"
#include "common/identity/cluster_secret.h"

namespace picket::gateway {
namespace {

enum DataSaslStatus : uint8_t { kDataSaslSuccess = 0, kDataSaslUnknownKey = 1, kDataSaslError = 2 };
constexpr uint32_t kAesCtrSuite = 2;
// Each side sends two.
constexpr size_t kMaxDataSaslBytes = PendingPeer::kMaxBytes / 4;

hadoop::DataSasl DataSaslOf(std::string payload) {
  hadoop::DataSasl message;
  message.set_status(kDataSaslSuccess);
  message.set_payload(std::move(payload));
  return message;
}

Task<Status> ReadDataSasl(ByteStream& stream, hadoop::DataSasl* message, PendingPeer* peer = nullptr) {
  PICKET_CO_ASSIGN(bytes, co_await stream.ReadDelimited(kMaxDataSaslBytes));
  if (peer != nullptr) peer->Spend(bytes.size());
  PICKET_CO_TRY(ParseMessage("the SASL message", bytes.view(), message));
  if (message->status() == kDataSaslSuccess) co_return Status();
  co_return Fail(Code::kPermissionDenied,
                 "the peer ended the handshake: " + Printable(Abbreviated(message->message())));
}

// The cipher is chosen even if the client has asked for none.
Task<Status> AgreeOnCipher(Env& env, ByteStream& stream, PendingPeer& peer, TokenMechanism& mechanism) {
  PICKET_CO_ASSIGN(magic, co_await stream.Read(kDataSaslMagic.size()));
  if (magic.view() != kDataSaslMagic) {
    co_return Fail(Code::kInvalidArgument, "this port speaks HDFS's data transfer protocol");
  }
  hadoop::DataSasl message;
  PICKET_CO_TRY(co_await ReadDataSasl(stream, &message, &peer));
  stream.Send(Delimited(DataSaslOf(mechanism.Challenge())));
  PICKET_CO_TRY(co_await ReadDataSasl(stream, &message, &peer));
  PICKET_CO_ASSIGN(step, co_await peer.Step(mechanism, message.payload()));

  const std::string in_key = env.RandomBytes(kCipherKeyBytes);
  const std::string out_key = env.RandomBytes(kCipherKeyBytes);
  message = DataSaslOf(step.token);
  hadoop::DataSasl::Cipher* cipher = message.mutable_cipher();
  cipher->set_suite(kAesCtrSuite);
  cipher->set_in_key((co_await mechanism.Wrap(in_key)).value());
  cipher->set_out_key((co_await mechanism.Wrap(out_key)).value());
  cipher->set_in_iv(env.RandomBytes(kCipherKeyBytes));
  cipher->set_out_iv(env.RandomBytes(kCipherKeyBytes));
  stream.Send(Delimited(message));
  stream.Encrypt(NewAesCtr(in_key, cipher->in_iv()), NewAesCtr(out_key, cipher->out_iv()));
  co_return Status();
}

}  // namespace

Task<Status> AcceptDataHandshake(Context& context, ByteStream& stream, PendingPeer& peer) {
  TokenMechanism mechanism(context, kDataDigest, Protection::kPrivacy, stream.peer_host());
  Status agreed = co_await AgreeOnCipher(context.env, stream, peer, mechanism);
  if (agreed) co_return agreed;
  const Error& error = agreed.error();
  const bool by_key = mechanism.credential().purpose == TokenPurpose::kDataKey;
  context.authenticator->ReportFailure("data", stream.peer_host(), mechanism.ClaimedUser(), error,
                                       by_key ? "data_key" : "block_token");
  // Java then gets a new key or a new block token.
  const bool replaceable = error.detail == ErrorDetail::kInvalidToken;
  hadoop::DataSasl refusal;
  refusal.set_status(replaceable && by_key ? kDataSaslUnknownKey : kDataSaslError);
  refusal.set_bad_block_token(replaceable && !by_key);
  refusal.set_message(Printable(error.ToString()));
  stream.Send(Delimited(refusal));
  co_return agreed;
}

Task<Status> StartDataHandshake(Env& env, ByteStream& stream, const hadoop::Token& block_token) {
  PICKET_CO_TRY(CheckHadoopCiphers());
  DigestExchange exchange = TokenExchange(env, kDataDigest, block_token);
  hadoop::DataSasl message;
  stream.Send(std::string(kDataSaslMagic) + Delimited(DataSaslOf("")));
  PICKET_CO_TRY(co_await ReadDataSasl(stream, &message));
  PICKET_CO_ASSIGN(response, exchange.Respond(message.payload()));
  stream.Send(Delimited(DataSaslOf(response)));
  PICKET_CO_TRY(co_await ReadDataSasl(stream, &message));

  const hadoop::DataSasl::Cipher& cipher = message.cipher();
  DigestLayer layer(exchange, DigestLayer::kToClient);
  const std::string in_key = layer.Unwrap(cipher.in_key()).value_or("");
  const std::string out_key = layer.Unwrap(cipher.out_key()).value_or("");
  bool valid = ConstantTimeEqual(message.payload(), exchange.ServerProof()) && cipher.suite() == kAesCtrSuite;
  for (const std::string* part : {&in_key, &out_key, &cipher.in_iv(), &cipher.out_iv()}) {
    valid = valid && part->size() == kCipherKeyBytes;
  }
  if (!valid) co_return Fail(Code::kPermissionDenied, "the peer has not proved that it is a gateway of this cluster");
  stream.Encrypt(NewAesCtr(out_key, cipher.out_iv()), NewAesCtr(in_key, cipher.in_iv()));
  co_return Status();
}

}  // namespace picket::gateway
