#include "master/operations/etcd/grpc_call.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>

#include "common/base/number.h"

namespace picket {
namespace {

// Before each message: a compression flag, and the length as four big-endian bytes.
constexpr size_t kGrpcPrefixSize = 5;
constexpr size_t kMaxGrpcStatusMessage = 1024;

size_t PrefixedLength(std::string_view prefix) {
  size_t length = 0;
  for (const char byte : prefix.substr(1)) length = length << 8 | static_cast<uint8_t>(byte);
  return length;
}

// An invalid escape stays as it is, as the specification asks. Control characters become spaces.
std::string DecodeStatusMessage(std::string_view text) {
  std::string decoded;
  for (size_t i = 0; i < text.size() && decoded.size() < kMaxGrpcStatusMessage; ++i) {
    auto byte = static_cast<uint8_t>(text[i]);
    if (byte == '%' && i + 2 < text.size()) {
      if (const auto escaped = ParseNumber<uint8_t>(text.substr(i + 1, 2), 16)) {
        byte = *escaped;
        i += 2;
      }
    }
    decoded += byte < 0x20 || byte == 0x7f ? ' ' : static_cast<char>(byte);
  }
  return decoded;
}

}  // namespace

GrpcCall::GrpcCall(const char* path, std::string_view request, Mono deadline) : path_(path), deadline_(deadline) {
  request_.reserve(kGrpcPrefixSize + request.size());
  request_ += '\0';
  for (const int shift : {24, 16, 8, 0}) request_ += static_cast<char>(request.size() >> shift);
  request_ += request;
}

size_t GrpcCall::ReadRequest(std::span<uint8_t> out) {
  const size_t size = std::min(out.size(), request_.size() - sent_);
  std::memcpy(out.data(), request_.data() + sent_, size);
  sent_ += size;
  return size;
}

void GrpcCall::OnHeader(std::string_view name, std::string_view value) {
  if (name == ":status") {
    http_status_ = value;
  } else if (name == "grpc-status") {
    if (const auto number = ParseNumber<uint8_t>(value)) status_ = static_cast<GrpcStatus>(*number);
  } else if (name == "grpc-message") {
    message_ = DecodeStatusMessage(value);
  }
}

Status GrpcCall::OnData(std::string_view bytes) {
  if (http_status_ != "200") return {};  // an error page
  const size_t of_prefix = std::min(bytes.size(), kGrpcPrefixSize - prefix_.size());
  prefix_ += bytes.substr(0, of_prefix);
  if (prefix_.size() < kGrpcPrefixSize) return {};
  const size_t length = PrefixedLength(prefix_);
  if (prefix_[0] != '\0' || body_.size() + bytes.size() - of_prefix > length) {
    return Fail(
        Error(Code::kUnavailable, "the response is not one uncompressed gRPC message").WithNextStep(kCheckEtcdAddress));
  }
  if (length > kMaxGrpcResponse) {
    return Fail(Code::kUnavailable,
                fmt::format("a response of {} bytes exceeds the limit of {} MiB", length, kMaxGrpcResponse >> 20));
  }
  body_.reserve(length);
  body_ += bytes.substr(of_prefix);
  return {};
}

Result<GrpcResponse> GrpcCall::TakeResponse() {
  if (!status_) {
    return Fail(Error(Code::kUnavailable, "the response has HTTP status " + http_status_ + " and no gRPC status")
                    .WithNextStep(kCheckEtcdAddress));
  }
  const bool whole = prefix_.size() == kGrpcPrefixSize && body_.size() == PrefixedLength(prefix_);
  if (*status_ == GrpcStatus::kOk && !whole) return Fail(Code::kUnavailable, "the gRPC response is incomplete");
  return GrpcResponse{*status_, std::move(message_), std::move(body_)};
}

void GrpcCall::Finish(Result<GrpcResponse> result) {
  if (waiter_ != nullptr) waiter_->Set(std::move(result));
}

}  // namespace picket
