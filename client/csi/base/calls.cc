#include "client/csi/base/calls.h"

#include "client/blocking/error_map.h"
#include "client/csi/base/log.h"

namespace picket::csi {
namespace {

// gRPC's clients refuse more than 8 KiB of metadata, in which a byte may take three.
constexpr size_t kMaxRefusalBytes = 2000;

grpc::StatusCode CodeOfKind(client::ErrorKind kind) {
  using enum client::ErrorKind;
  switch (kind) {
    case kInvalidArgument:
      return grpc::INVALID_ARGUMENT;
    case kNotFound:
      return grpc::NOT_FOUND;
    case kAlreadyExists:
      return grpc::ALREADY_EXISTS;
    case kPermissionDenied:
      return grpc::PERMISSION_DENIED;
    case kNotEmpty:
    case kNotDirectory:
    case kIsDirectory:
    case kConflict:
    case kLeaseHeld:
    case kUnsupported:
      return grpc::FAILED_PRECONDITION;
    case kNoSpace:
      return grpc::RESOURCE_EXHAUSTED;
    // After these two codes, Kubernetes assumes that the call may have had an effect.
    case kFenced:
      return grpc::ABORTED;
    case kUnavailable:
    case kTimeout:
      return grpc::UNAVAILABLE;
    default:
      return grpc::INTERNAL;
  }
}

}  // namespace

Refusal::Refusal(const client::Error& error) : Refusal(CodeOfKind(error.kind), Describe(error)) {}

Refusal::Refusal(const Error& error) : Refusal(client::Public(error)) {}

Outcome<> Require(bool present, std::string_view field) {
  if (present) return {};
  return Refuse(grpc::INVALID_ARGUMENT, fmt::format("the request lacks {}", field));
}

Calls::Claim::Claim(Calls& calls, std::string object) : calls_(calls), object_(std::move(object)) {
  const std::lock_guard lock(calls_.mutex_);
  if (calls_.busy_.insert(object_).second) return;
  outcome_ = Refuse(grpc::ABORTED, fmt::format("an earlier call for {} is still running", Abbreviated(object_)));
}

Calls::Claim::~Claim() {
  const std::lock_guard lock(calls_.mutex_);
  if (outcome_) calls_.busy_.erase(object_);
}

grpc::Status Calls::Change(std::string_view call, const std::string& object, const Work& work) {
  return Query(call, object, [&]() -> Outcome<> {
    const Claim claim(*this, object);
    PICKET_TRY(claim.outcome());
    PICKET_TRY(work());
    Log("{} {}: done", call, Abbreviated(object));
    return {};
  });
}

grpc::Status Calls::Query(std::string_view call, std::string_view object, const Work& work) {
  const Outcome<> outcome = work();
  if (outcome) return grpc::Status::OK;
  const std::string message = Printable(AbbreviatedMessage(outcome.error().message, kMaxRefusalBytes));
  Log("{} {}: {}", call, Abbreviated(object), message);
  return {outcome.error().code, message};
}

}  // namespace picket::csi
