#include "client/gateway/s3/wire/errors.h"

#include "client/core/lock_advice.h"
#include "common/base/printable.h"
#include "common/identity/fenced_credential.h"

namespace picket::gateway::s3 {
namespace {

ErrorKind KindOf(const Error& error) {
  if (error.detail == ErrorDetail::kNoBucket) return kNoSuchBucket;
  if (error.detail == ErrorDetail::kNoUpload) return kNoSuchUpload;
  if (error.detail == ErrorDetail::kDirectoryMoved) return kServiceUnavailable;  // the retry stores the key
  if (error.detail == ErrorDetail::kNameReserved) return kConditionalRequestConflict;
  if (error.detail == ErrorDetail::kTooManyUploads) return kQuotaExceeded;
  if (error.detail == ErrorDetail::kSourceChanged) return kOperationAborted;
  switch (error.code) {
    case Code::kInvalidArgument:
      return kInvalidArgument;
    case Code::kNotFound:
      return kNoSuchKey;
    case Code::kNotDirectory:
    case Code::kIsDirectory:
      return kPathConflict;
    case Code::kPermissionDenied:
      return error.detail == ErrorDetail::kInvalidToken ? kInvalidAccessKeyId : kAccessDenied;
    case Code::kConflict:
      return kConditionalRequestConflict;
    case Code::kAlreadyExists:
    case Code::kNotEmpty:
    case Code::kLeaseConflict:
    case Code::kLockDelayed:
      return kOperationAborted;
    case Code::kUnsupported:
      return kNotImplemented;
    case Code::kQuotaExceeded:
      return kQuotaExceeded;
    case Code::kStaleLock:
      return kStaleSequencer;
    case Code::kTokenForged:
    case Code::kWrongCluster:
      return kInvalidToken;
    case Code::kNoSpace:
      return kInsufficientStorage;
    case Code::kNotEnoughReplicas:
      return error.detail == ErrorDetail::kClusterFull ? kInsufficientStorage : kServiceUnavailable;
    case Code::kWaitingFor:
      return kSlowDown;
    case Code::kReadOnly:
    case Code::kSafeMode:
    case Code::kSuperseded:
      return kServiceUnavailable;
    default:
      return IsRetryable(error.code) || IsFenced(error.code) ? kServiceUnavailable : kInternalError;
  }
}

// For the log.
Code CodeOf(ErrorKind kind) {
  switch (kind.status) {
    case 403:
      return Code::kPermissionDenied;
    case 404:
      return Code::kNotFound;
    case 409:
    case 412:
      return Code::kConflict;
    case 501:
      return Code::kUnsupported;
    case 503:
      return Code::kUnavailable;
    default:
      return Code::kInvalidArgument;
  }
}

}  // namespace

S3Error::S3Error(Error error) : kind(KindOf(error)), cause(std::move(error)) {}
S3Error::S3Error(ErrorKind of, std::string message) : kind(of), cause(CodeOf(of), std::move(message)) {}

std::string S3Error::Message() const {
  const Error error = WithLockAdvice(cause, "use a key from 'picket s3 key create --fenced'");
  return Printable(HideSequencers(error.next_step.empty() ? error.message : error.message + "; " + error.next_step));
}

std::unexpected<S3Error> Refuse(ErrorKind kind, std::string message) {
  return std::unexpected(S3Error(kind, std::move(message)));
}

std::string Quote(std::string_view text) { return "'" + Printable(Abbreviated(text)) + "'"; }

}  // namespace picket::gateway::s3
