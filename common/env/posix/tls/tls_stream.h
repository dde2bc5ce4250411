// One TLS connection, between buffers. No I/O: the owner reads the socket into Space() and writes output() to it, so
// that one system call carries many records.
//
// One thread at a time. OpenSSL takes only the bytes of the record that it is working on, so whatever follows a record
// stays in the input.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/env/buffer.h"
#include "common/env/posix/tls/tls_context.h"

namespace picket::posix {

// The first byte of a TLS connection: the type of a handshake record.
inline constexpr std::byte kTlsFirstByte{0x16};
// Unencrypted fatal alerts (RFC 8446, 6), as the answer to a ClientHello. A server with credentials never sends the
// first, access_denied. The second, internal_error, means "try again".
inline constexpr std::array<uint8_t, 7> kNoTlsAlert = {0x15, 3, 3, 0, 2, 2, 49};
inline constexpr std::array<uint8_t, 7> kBusyAlert = {0x15, 3, 3, 0, 2, 2, 80};

class TlsStream {
 public:
  static constexpr size_t kRecordBytes = 16 << 10;  // of plaintext, at most

  struct Options {
    bool server = false;
    bool foreign = false;                     // see TlsContext::NewConnection
    bool public_port = false;                 // of a server: see Net::ListenForPublicTls
    bool master_only = false;                 // of a client: see JudgeServer
    std::string host = {};                    // likewise
    std::vector<std::string> protocols = {};  // for ALPN, the preferred one first
    uint64_t bytes_per_key = UINT64_MAX;      // so many are sent between two key updates
  };
  using Allocate = std::function<Buffer(size_t)>;

  TlsStream(std::shared_ptr<const TlsContext> context, Options options, Allocate allocate);
  TlsStream(const TlsStream&) = delete;
  TlsStream& operator=(const TlsStream&) = delete;
  ~TlsStream() = default;
  static void InstallCallbacks(SSL_CTX* context);

  // ---- from the socket
  // Where the next bytes go. REQUIRES: !has_input().
  std::span<std::byte> Space(bool large);
  void Filled(size_t size);
  bool has_input() const { return input_begin_ < input_end_; }
  size_t input_size() const { return input_end_ - input_begin_; }
  // The last read filled its space, so more is probably waiting.
  bool space_was_filled() const { return heard_ && input_end_ == input_.size(); }
  bool space_was_large() const { return input_.size() > kSmallSpace; }
  // Moves input as it is; returns how much.
  size_t TakeInput(std::span<std::byte> into);

  // ---- the handshake
  // Takes milliseconds. True: it is complete; false: it needs input. kPermissionDenied if either side refuses the
  // other, kUnavailable if the peer cannot go on now. In every case, handshake_output() is to be sent next.
  Result<bool> Handshake();
  std::string& handshake_output() { return aside_; }
  bool server() const { return options_.server; }
  // These two once it is complete.
  const std::shared_ptr<const PeerIdentity>& peer() const { return peer_; }
  std::string_view protocol() const;

  // ---- afterwards
  // Decrypts from one record. 0: the input is used up. kConnectionLost or kCorrupt, and then always that.
  Result<size_t> Read(std::span<std::byte> into);
  // Decrypts all the input; empty if that yields nothing. Errors as of Read, after the bytes before them.
  Result<Buffer> ReadAll();
  // Part of a record has been read, and the rest has not.
  bool InRecord() const;

  // Room for the records of so much plaintext. REQUIRES: output() is empty.
  void Reserve(size_t size);
  // Appends whole records to output(). kConnectionLost.
  Status Write(std::span<const std::byte> bytes);
  // Appends close_notify.
  void Shutdown();
  std::span<const std::byte> output() const {
    return output_.span().subspan(output_begin_, output_end_ - output_begin_);
  }
  void Sent(size_t size);

 private:
  static constexpr size_t kSmallSpace = 16 << 10;
  static constexpr size_t kLargeSpace = 256 << 10;  // stays in the processor's cache

  struct Callbacks;
  void Append(std::span<const std::byte> bytes);
  Error HandshakeError() const;
  Error ReadError() const;

  const std::shared_ptr<const TlsContext> context_;
  const Options options_;
  const Allocate allocate_;
  const OpenSslPtr<SSL> ssl_;
  std::shared_ptr<const PeerIdentity> peer_;
  std::optional<Error> failure_;

  Buffer input_;
  size_t input_begin_ = 0;
  size_t input_end_ = 0;
  bool heard_ = false;
  uint64_t bytes_read_ = 0;
  uint64_t key_updates_read_ = 0;
  bool starved_ = false;  // OpenSSL asked for more input than there was

  Buffer output_;
  size_t output_begin_ = 0;
  size_t output_end_ = 0;
  // What OpenSSL sends of its own accord waits here for the next Write: it must not get between a header and a payload
  // outside TLS.
  std::string aside_;
  bool writing_ = false;
  uint64_t bytes_under_key_ = 0;
};

}  // namespace picket::posix
