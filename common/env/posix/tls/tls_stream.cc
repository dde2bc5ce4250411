#include "common/env/posix/tls/tls_stream.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstring>

#include "common/base/check.h"
#include "common/base/mutation.h"
#include "common/env/posix/tls/tls_peer.h"

namespace picket::posix {
namespace {

constexpr size_t kRecordOverhead = 22;  // header, content type and tag
constexpr size_t kMaxAsideBytes = 64 << 10;
// A key update costs the loop much more than its 27 bytes cost the peer. Beyond these, one is allowed for each record's
// worth of data.
constexpr uint64_t kFreeKeyUpdates = 64;

// For other programs: etcd 3.5.7 has no TLS 1.3, and nginx 1.22 does not offer it by default. These are the suites that
// HTTP/2 allows with TLS 1.2 (RFC 9113, section 9.2). A system that lacks them stays at TLS 1.3.
void AllowTls12(SSL* ssl) {
  SSL_set_options(ssl, SSL_OP_NO_RENEGOTIATION);
  if (SSL_set_cipher_list(ssl, "ECDHE+AESGCM:ECDHE+CHACHA20") != 1 ||
      SSL_set_min_proto_version(ssl, TLS1_2_VERSION) != 1) {
    ERR_clear_error();
  }
}

// The alert that ended the connection, if this thread's first OpenSSL error is one.
std::optional<int> ReceivedAlert() {
  const auto error = ERR_peek_error();
  const int alert = ERR_GET_REASON(error) - SSL_AD_REASON_OFFSET;
  return ERR_GET_LIB(error) == ERR_LIB_SSL && alert >= 0 && alert <= UINT8_MAX ? std::optional(alert) : std::nullopt;
}

std::string AlertText(int alert) {
  const char* const name =
      alert == SSL_AD_CERTIFICATE_REQUIRED ? "certificate required" : SSL_alert_desc_string_long(alert);
  return std::string("refused by the peer with the TLS alert '") + name + "'";
}

bool IsIpLiteral(const std::string& host) {
  return host.contains(':') || host.find_first_not_of("0123456789.") == std::string::npos;
}

}  // namespace

struct TlsStream::Callbacks {
  static TlsStream& Of(BIO* bio) { return *static_cast<TlsStream*>(BIO_get_data(bio)); }
  static TlsStream& Of(const SSL* ssl) { return *static_cast<TlsStream*>(SSL_get_app_data(ssl)); }

  static int Read(BIO* bio, char* into, size_t size, size_t* read) {
    BIO_clear_retry_flags(bio);
    if (Of(bio).failure_) return 0;
    *read = Of(bio).TakeInput({reinterpret_cast<std::byte*>(into), size});
    if (*read > 0) return 1;
    Of(bio).starved_ = true;
    BIO_set_retry_read(bio);
    return 0;
  }

  static int Write(BIO* bio, const char* bytes, size_t size, size_t* written) {
    TlsStream& self = Of(bio);
    if (self.writing_) {
      self.Append({reinterpret_cast<const std::byte*>(bytes), size});
    } else if (self.aside_.size() < kMaxAsideBytes) {
      self.aside_.append(bytes, size);
    } else {
      return 0;
    }
    *written = size;
    return 1;
  }

  static long Control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

  static void OnMessage(int sent, int, int type, const void* message, size_t, SSL* ssl, void*) {
    if (sent != 0 || type != SSL3_RT_HANDSHAKE || *static_cast<const uint8_t*>(message) != SSL3_MT_KEY_UPDATE) return;
    TlsStream& self = Of(ssl);
    if (++self.key_updates_read_ > kFreeKeyUpdates + self.bytes_read_ / kRecordBytes) {
      self.failure_.emplace(Code::kCorrupt, "the peer updates its TLS keys too often");
    }
  }

  static const BIO_METHOD* Method() {
    static const BIO_METHOD* const method = [] {
      BIO_METHOD* const made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "picket");
      PICKET_CHECK(made != nullptr && BIO_meth_set_read_ex(made, Read) == 1 &&
                   BIO_meth_set_write_ex(made, Write) == 1 && BIO_meth_set_ctrl(made, Control) == 1);
      return made;
    }();
    return method;
  }

  // A server goes on with any certificate, so that the client can be told why it is refused. OpenSSL still checks that
  // the peer has the certificate's key.
  static int Verify(X509_STORE_CTX* presented, void*) {
    TlsStream& self =
        Of(static_cast<SSL*>(X509_STORE_CTX_get_ex_data(presented, SSL_get_ex_data_X509_STORE_CTX_idx())));
    auto peer = self.server() ? Result<PeerIdentity>(JudgeClient(*self.context_, presented))
                              : JudgeServer(*self.context_, presented, self.options_.master_only, self.options_.host);
    ERR_clear_error();
    if (peer) {
      self.peer_ = std::make_shared<const PeerIdentity>(std::move(*peer));
      return 1;
    }
    self.failure_ = std::move(peer).error();
    X509_STORE_CTX_set_error(presented, X509_V_ERR_CERT_REJECTED);
    return 0;
  }

  // `offered` is a list of names, each after a byte with its length; OpenSSL has checked that form.
  static int SelectProtocol(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_size,
                            const unsigned char* offered, unsigned size, void*) {
    for (const std::string& protocol : Of(ssl).options_.protocols) {
      for (unsigned at = 0; at < size; at += 1U + offered[at]) {
        if (std::string_view(reinterpret_cast<const char*>(offered) + at + 1, offered[at]) != protocol) continue;
        *chosen = offered + at + 1;
        *chosen_size = offered[at];
        return SSL_TLSEXT_ERR_OK;
      }
    }
    return SSL_TLSEXT_ERR_ALERT_FATAL;
  }
};

void TlsStream::InstallCallbacks(SSL_CTX* context) {
  SSL_CTX_set_cert_verify_callback(context, Callbacks::Verify, nullptr);
  SSL_CTX_set_msg_callback(context, Callbacks::OnMessage);
  SSL_CTX_set_alpn_select_cb(context, Callbacks::SelectProtocol, nullptr);
}

TlsStream::TlsStream(std::shared_ptr<const TlsContext> context, Options options, Allocate allocate)
    : context_(std::move(context)),
      options_(std::move(options)),
      allocate_(std::move(allocate)),
      ssl_(context_->NewConnection(options_.foreign)) {
  SSL* const ssl = ssl_.get();
  BIO* const bio = BIO_new(Callbacks::Method());
  PICKET_CHECK(bio != nullptr && SSL_set_app_data(ssl, this) == 1);
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl, bio, bio);
  if (options_.public_port) {
    AllowTls12(ssl);
    SSL_set_verify(ssl, SSL_VERIFY_NONE, nullptr);
  }
  if (options_.server) {
    SSL_set_accept_state(ssl);
    return;
  }
  SSL_set_connect_state(ssl);
  if (options_.foreign) AllowTls12(ssl);
  std::string offered;
  for (const std::string& protocol : options_.protocols) offered += static_cast<char>(protocol.size()) + protocol;
  PICKET_CHECK(SSL_set_alpn_protos(ssl, reinterpret_cast<const unsigned char*>(offered.data()),
                                   static_cast<unsigned>(offered.size())) == 0);
  // A name that is too long for this extension fails the verification later.
  if (options_.foreign && !IsIpLiteral(options_.host) && SSL_set_tlsext_host_name(ssl, options_.host.c_str()) != 1) {
    ERR_clear_error();
  }
}

std::span<std::byte> TlsStream::Space(bool large) {
  PICKET_CHECK(!has_input());
  if (const size_t size = large ? kLargeSpace : kSmallSpace; input_.size() != size) input_ = allocate_(size);
  input_begin_ = input_end_ = 0;
  return input_.span();
}

void TlsStream::Filled(size_t size) {
  input_end_ = size;
  heard_ = heard_ || size > 0;
}

size_t TlsStream::TakeInput(std::span<std::byte> into) {
  const size_t size = std::min(into.size(), input_end_ - input_begin_);
  if (size > 0) std::memcpy(into.data(), input_.data() + input_begin_, size);
  input_begin_ += size;
  return size;
}

Result<bool> TlsStream::Handshake() {
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_.get());
  if (result == 1) {
    if (peer_ != nullptr) return true;
    PICKET_CHECK(server());  // no suite has anonymous servers, and nothing is resumed
    peer_ = std::make_shared<const PeerIdentity>(
        PeerIdentity{.role = Role::kUnverified, .problem = "no certificate was presented"});
    return true;
  }
  if (SSL_get_error(ssl_.get(), result) == SSL_ERROR_WANT_READ) return false;
  Error error = failure_ ? *failure_ : HandshakeError();
  ERR_clear_error();
  return Fail(std::move(error));
}

Error TlsStream::HandshakeError() const {
  const auto refused = [](std::string cause, std::string next_step) {
    return Error(Code::kPermissionDenied, std::move(cause)).WithNextStep(std::move(next_step));
  };
  const std::optional<int> alert = ReceivedAlert();
  const int reason = ERR_GET_REASON(ERR_peek_error());
  if (ERR_peek_error() == 0 || alert == SSL_AD_INTERNAL_ERROR || alert == SSL_AD_USER_CANCELLED) {
    return {Code::kUnavailable, "the peer gave up; it may have too many handshakes in progress"};
  }
  if (alert == SSL_AD_PROTOCOL_VERSION || reason == SSL_R_UNSUPPORTED_PROTOCOL) {
    const bool tls12 = options_.public_port || (options_.foreign && !server());
    return refused(tls12 ? "the peer speaks neither TLS 1.2 nor 1.3" : "the peer does not speak TLS 1.3",
                   "check the address; older versions of TLS are not accepted");
  }
  if (alert == SSL_AD_ACCESS_DENIED && !server() && !options_.foreign) {
    return refused("that server has no TLS: security is not enabled there",
                   "check the address; to use a cluster without security, connect without credentials");
  }
  if (reason == SSL_R_WRONG_VERSION_NUMBER) return refused("the peer does not speak TLS", "check the address");
  return refused(alert ? AlertText(*alert) : TakeOpenSslError(), "check the address, and the log of that server");
}

std::string_view TlsStream::protocol() const {
  const unsigned char* name = nullptr;
  unsigned size = 0;
  SSL_get0_alpn_selected(ssl_.get(), &name, &size);
  return {reinterpret_cast<const char*>(name), size};
}

Result<size_t> TlsStream::Read(std::span<std::byte> into) {
  if (failure_) return Fail(*failure_);
  if (!has_input() && !InRecord()) return 0;
  size_t size = 0;
  starved_ = false;
  if (SSL_read_ex(ssl_.get(), into.data(), into.size(), &size) == 1) {
    bytes_read_ += size;
    return size;
  }
  if (starved_) return 0;
  if (!failure_) failure_ = ReadError();
  ERR_clear_error();
  return Fail(*failure_);
}

Error TlsStream::ReadError() const {
  if (const std::optional<int> alert = ReceivedAlert()) return {Code::kConnectionLost, AlertText(*alert)};
  if ((SSL_get_shutdown(ssl_.get()) & SSL_RECEIVED_SHUTDOWN) != 0) return {Code::kConnectionLost, "closed by the peer"};
  return {Code::kCorrupt, "a TLS record is not valid: " + TakeOpenSslError()};
}

Result<Buffer> TlsStream::ReadAll() {
  if (!has_input() && !InRecord() && !failure_) return Buffer();
  // OpenSSL may hold most of a record already.
  const Buffer bytes = allocate_(input_end_ - input_begin_ + kRecordBytes);
  size_t filled = 0;
  while (filled < bytes.size()) {
    const auto size = Read(bytes.span().subspan(filled));
    if (!size && filled == 0) return Fail(size.error());
    if (!size || *size == 0) break;
    filled += *size;
  }
  return bytes.Slice(0, filled);
}

bool TlsStream::InRecord() const { return SSL_pending(ssl_.get()) > 0; }

void TlsStream::Reserve(size_t size) {
  PICKET_CHECK(output_begin_ == output_end_);
  output_ = allocate_(size + (size / kRecordBytes + 2) * kRecordOverhead);
  output_begin_ = output_end_ = 0;
}

void TlsStream::Append(std::span<const std::byte> bytes) {
  if (output_end_ + bytes.size() > output_.size()) {
    const Buffer old = std::exchange(output_, allocate_(2 * (output_end_ + bytes.size())));
    if (output_end_ > 0) std::memcpy(output_.data(), old.data(), output_end_);
  }
  std::memcpy(output_.data() + output_end_, bytes.data(), bytes.size());
  output_end_ += bytes.size();
}

Status TlsStream::Write(std::span<const std::byte> bytes) {
  if (!aside_.empty()) Append(std::as_bytes(std::span(aside_)));
  aside_.clear();
  // A download over TLS 1.2 keeps its key however long it is, because the alternative is to break it off.
  if (options_.public_port && SSL_version(ssl_.get()) < TLS1_3_VERSION) bytes_under_key_ = 0;
  // This fails while a message of the peer has arrived in part, and is then tried again with the next write.
  if (bytes_under_key_ >= options_.bytes_per_key && !PICKET_MUTANT(tls_key_update)) {
    if (SSL_version(ssl_.get()) < TLS1_3_VERSION) return Fail(Code::kConnectionLost, "TLS 1.2 cannot update its keys");
    if (SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED) == 1) bytes_under_key_ = 0;
    ERR_clear_error();
  }
  bytes_under_key_ += bytes.size();
  size_t written = 0;
  writing_ = true;
  const int result = SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &written);
  writing_ = false;
  if (result != 1) return Fail(Code::kConnectionLost, "cannot encrypt: " + TakeOpenSslError());
  return {};
}

void TlsStream::Shutdown() {
  if (!aside_.empty()) return;
  writing_ = true;
  SSL_shutdown(ssl_.get());
  writing_ = false;
  ERR_clear_error();
}

void TlsStream::Sent(size_t size) {
  output_begin_ += size;
  if (output_begin_ < output_end_) return;
  output_ = Buffer();
  output_begin_ = output_end_ = 0;
}

}  // namespace picket::posix
