// S3's error codes, and the translation of Picket's errors into them. Pure.
#pragma once

#include <expected>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/error.h"

namespace picket::gateway::s3 {

struct ErrorKind {
  std::string_view name;
  unsigned status = 400;
  bool operator==(const ErrorKind&) const = default;
};

inline constexpr ErrorKind kAuthorizationHeaderMalformed{"AuthorizationHeaderMalformed"};
inline constexpr ErrorKind kAuthorizationQueryParametersError{"AuthorizationQueryParametersError"};
inline constexpr ErrorKind kBadDigest{"BadDigest"};
inline constexpr ErrorKind kContentSha256Mismatch{"XAmzContentSHA256Mismatch"};
inline constexpr ErrorKind kEntityTooLarge{"EntityTooLarge"};
inline constexpr ErrorKind kEntityTooSmall{"EntityTooSmall"};
inline constexpr ErrorKind kHeadersTooLarge{"RequestHeaderSectionTooLarge"};
inline constexpr ErrorKind kIncompleteBody{"IncompleteBody"};
inline constexpr ErrorKind kInvalidArgument{"InvalidArgument"};
inline constexpr ErrorKind kInvalidBucketName{"InvalidBucketName"};
inline constexpr ErrorKind kInvalidDigest{"InvalidDigest"};
inline constexpr ErrorKind kInvalidPart{"InvalidPart"};
inline constexpr ErrorKind kInvalidPartOrder{"InvalidPartOrder"};
inline constexpr ErrorKind kInvalidPolicyDocument{"InvalidPolicyDocument"};
inline constexpr ErrorKind kInvalidRequest{"InvalidRequest"};
inline constexpr ErrorKind kInvalidTag{"InvalidTag"};
inline constexpr ErrorKind kInvalidToken{"InvalidToken"};
inline constexpr ErrorKind kInvalidUri{"InvalidURI"};
inline constexpr ErrorKind kKeyTooLong{"KeyTooLongError"};
inline constexpr ErrorKind kMalformedAcl{"MalformedACLError"};
inline constexpr ErrorKind kMalformedPolicy{"MalformedPolicy"};
inline constexpr ErrorKind kMalformedPost{"MalformedPOSTRequest"};
inline constexpr ErrorKind kMalformedTrailer{"MalformedTrailerError"};
inline constexpr ErrorKind kMalformedXml{"MalformedXML"};
inline constexpr ErrorKind kMetadataTooLarge{"MetadataTooLarge"};
inline constexpr ErrorKind kPostFieldsTooLarge{"MaxPostPreDataLengthExceededError"};
inline constexpr ErrorKind kAccessDenied{"AccessDenied", 403};
inline constexpr ErrorKind kAccessForbidden{"AccessForbidden", 403};
inline constexpr ErrorKind kInvalidAccessKeyId{"InvalidAccessKeyId", 403};
inline constexpr ErrorKind kQuotaExceeded{"QuotaExceeded", 403};
inline constexpr ErrorKind kRequestTimeTooSkewed{"RequestTimeTooSkewed", 403};
inline constexpr ErrorKind kSignatureDoesNotMatch{"SignatureDoesNotMatch", 403};
inline constexpr ErrorKind kStaleSequencer{"StaleSequencer", 403};  // 412 would invite a retry
inline constexpr ErrorKind kNoSuchBucket{"NoSuchBucket", 404};
inline constexpr ErrorKind kNoSuchBucketPolicy{"NoSuchBucketPolicy", 404};
inline constexpr ErrorKind kNoSuchCors{"NoSuchCORSConfiguration", 404};
inline constexpr ErrorKind kNoSuchKey{"NoSuchKey", 404};
inline constexpr ErrorKind kNoSuchTagSet{"NoSuchTagSet", 404};
inline constexpr ErrorKind kNoSuchUpload{"NoSuchUpload", 404};
inline constexpr ErrorKind kNoSuchVersion{"NoSuchVersion", 404};
inline constexpr ErrorKind kMethodNotAllowed{"MethodNotAllowed", 405};
inline constexpr ErrorKind kBucketAlreadyExists{"BucketAlreadyExists", 409};
inline constexpr ErrorKind kBucketAlreadyOwnedByYou{"BucketAlreadyOwnedByYou", 409};
inline constexpr ErrorKind kBucketNotEmpty{"BucketNotEmpty", 409};
inline constexpr ErrorKind kConditionalRequestConflict{"ConditionalRequestConflict", 409};
inline constexpr ErrorKind kOperationAborted{"OperationAborted", 409};
inline constexpr ErrorKind kPathConflict{"PathConflict", 409};  // a name would be both a file and a directory
inline constexpr ErrorKind kMissingContentLength{"MissingContentLength", 411};
inline constexpr ErrorKind kPreconditionFailed{"PreconditionFailed", 412};
inline constexpr ErrorKind kInvalidRange{"InvalidRange", 416};
inline constexpr ErrorKind kInternalError{"InternalError", 500};
inline constexpr ErrorKind kNotImplemented{"NotImplemented", 501};
inline constexpr ErrorKind kServiceUnavailable{"ServiceUnavailable", 503};
inline constexpr ErrorKind kSlowDown{"SlowDown", 503};
inline constexpr ErrorKind kInsufficientStorage{"InsufficientStorage", 507};

struct S3Error {
  S3Error(Error error);  // implicit, so that the errors of the client library pass through
  S3Error(ErrorKind of, std::string message);

  // Printable, with the next step.
  std::string Message() const;

  ErrorKind kind;
  Error cause;
};

template <class T = void>
using S3Result = std::expected<T, S3Error>;
using S3Status = S3Result<>;

std::unexpected<S3Error> Refuse(ErrorKind kind, std::string message);
// A client's text in quotes, short and printable.
std::string Quote(std::string_view text);

template <class T>
bool FailedWith(const S3Result<T>& result, ErrorKind kind) {
  return !result && result.error().kind == kind;
}

}  // namespace picket::gateway::s3
