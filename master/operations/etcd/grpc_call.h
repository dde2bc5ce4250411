// One unary gRPC call: the framing of its request, and the headers, message and status of its response
// (doc/PROTOCOL-HTTP2.md in gRPC's source). It does no I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "common/env/one_shot.h"

namespace picket {

inline constexpr size_t kMaxGrpcResponse = size_t{64} << 20;
// The next step of errors which suggest that the peer is not etcd.
inline constexpr const char* kCheckEtcdAddress =
    "check that this is the address of an http:// URL in etcd's --listen-client-urls";

// The status codes that Picket tells apart. Others occur too.
enum class GrpcStatus : uint8_t {
  kOk = 0,
  kInvalidArgument = 3,
  kDeadlineExceeded = 4,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kOutOfRange = 11,
  kUnimplemented = 12,
  kUnauthenticated = 16,
};

struct GrpcResponse {
  GrpcStatus status = GrpcStatus::kOk;
  std::string message;  // decoded, and safe to print on one line
  std::string body;     // the serialised response, if the status is kOk
};

class GrpcCall {
 public:
  GrpcCall(const char* path, std::string_view request, Mono deadline);

  const char* path() const { return path_; }
  Mono deadline() const { return deadline_; }

  // Copies the next bytes of the framed request, and returns their number.
  size_t ReadRequest(std::span<uint8_t> out);
  bool request_sent() const { return sent_ == request_.size(); }

  // A header or a trailer. An error usually comes as trailers only.
  void OnHeader(std::string_view name, std::string_view value);
  // Fails when the response is larger than kMaxGrpcResponse.
  Status OnData(std::string_view bytes);
  // After the end of the stream.
  Result<GrpcResponse> TakeResponse();

  // Wakes the caller, if it still waits. The first result counts.
  void Finish(Result<GrpcResponse> result);
  void set_waiter(OneShot<Result<GrpcResponse>>* waiter) { waiter_ = waiter; }

 private:
  const char* const path_;
  const Mono deadline_;
  std::string request_;
  size_t sent_ = 0;
  std::string http_status_;
  std::optional<GrpcStatus> status_;
  std::string message_;
  std::string prefix_;
  std::string body_;
  OneShot<Result<GrpcResponse>>* waiter_ = nullptr;
};

}  // namespace picket
