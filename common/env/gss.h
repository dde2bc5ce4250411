// The accepting side of GSS-API (RFC 2743) with Kerberos, as product code sees it. The production implementation is in
// posix/gss, a library that only the gateway program links. Runs on one executor.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/base/error.h"
#include "common/env/task.h"

namespace picket {

// name/host@realm. Host and realm may be empty.
struct KerberosPrincipal {
  std::string name;
  std::string host;
  std::string realm;

  std::string ToString() const { return name + (host.empty() ? "" : "/") + host + (realm.empty() ? "" : "@") + realm; }
};

struct GssClient {
  std::string principal;
  std::string reply;  // proves the server to the client; empty unless the client asked for that
  // It verifies the server and numbers its messages. Without that, Unwrap cannot detect a repeated one.
  bool protects_messages = false;
};

// The security context of one client. It must outlive its calls, of which only one is in progress at a time.
class GssContext {
 public:
  virtual ~GssContext() = default;

  // Called once. kPermissionDenied with the cause and a next step; kUnavailable if the keytab is unusable or too many
  // tickets are waiting.
  virtual Task<Result<GssClient>> Accept(std::string token) = 0;
  virtual Task<Result<std::string>> Wrap(std::string message, bool encrypt) = 0;
  // kPermissionDenied for a token that is changed, repeated or out of order, or not encrypted although it must be.
  virtual Task<Result<std::string>> Unwrap(std::string token, bool must_be_encrypted) = 0;
};

class GssAcceptor {
 public:
  enum class Service : uint8_t {
    kRpc,   // Kerberos tokens for principal()
    kHttp,  // SPNEGO or Kerberos tokens for any HTTP principal of the keytab
  };

  virtual ~GssAcceptor() = default;
  // Tickets from different addresses are checked in turn.
  virtual std::unique_ptr<GssContext> NewContext(Service service, const std::string& address) = 0;
  virtual const KerberosPrincipal& principal() const = 0;
};

}  // namespace picket
