#include "client/blocking/error_map.h"

#include "client/core/lock_advice.h"

namespace picket::client {
namespace {

constexpr std::string_view kLibraryAdvice = "; in C++, leave Options::inherit_locks on, or use Client::UnderLock";

// These refusals travel as PERMISSION_DENIED, which the clients of every release know.
ErrorKind KindOfRefusal(const picket::Error& error) {
  switch (error.detail) {
    case ErrorDetail::kGuarded:
    case ErrorDetail::kPinnedByGuard:
    case ErrorDetail::kTokenRequired: return ErrorKind::kFenced;
    case ErrorDetail::kUnboundWriter: return ErrorKind::kLeaseHeld;
    default: return KindOf(error.code);
  }
}

}  // namespace

ErrorKind KindOf(Code code) {
  switch (code) {
    case Code::kInvalidArgument: return ErrorKind::kInvalidArgument;
    case Code::kNotFound: return ErrorKind::kNotFound;
    case Code::kAlreadyExists: return ErrorKind::kAlreadyExists;
    case Code::kNotEmpty: return ErrorKind::kNotEmpty;
    case Code::kNotDirectory: return ErrorKind::kNotDirectory;
    case Code::kIsDirectory: return ErrorKind::kIsDirectory;
    case Code::kPermissionDenied:
    case Code::kTokenForged: return ErrorKind::kPermissionDenied;
    case Code::kConflict: return ErrorKind::kConflict;
    case Code::kUnsupported: return ErrorKind::kUnsupported;
    case Code::kUnavailable:
    case Code::kConnectionLost:
    case Code::kIoError:
    case Code::kReadOnly:
    case Code::kSafeMode:
    case Code::kReplicaBehind:
    case Code::kReplicaUnclean:
    case Code::kNotPrimary:
    case Code::kTokenExpired:
    case Code::kOutOfOrder:
    case Code::kSuperseded:
    case Code::kOvertaken:
    case Code::kNotEnoughReplicas:
    case Code::kWaitingFor:
    case Code::kShort:
    case Code::kWrongCluster:
    case Code::kHistoryLost:
    case Code::kNotActive:
    case Code::kAheadOfMaster: return ErrorKind::kUnavailable;
    case Code::kCompacted: return ErrorKind::kCursorExpired;
    case Code::kDeadlineExceeded: return ErrorKind::kTimeout;
    case Code::kNoSpace:
    case Code::kQuotaExceeded: return ErrorKind::kNoSpace;
    case Code::kCorrupt:
    case Code::kIntegrity: return ErrorKind::kCorrupt;
    case Code::kStaleEpoch:
    case Code::kStaleTimeline:
    case Code::kStaleAttachment:
    case Code::kStaleLock:
    case Code::kStaleVersion:
    case Code::kStaleGeneration:
    case Code::kNotLeaseHolder: return ErrorKind::kFenced;
    case Code::kLeaseConflict: return ErrorKind::kLeaseHeld;
    case Code::kOk:
    case Code::kInternal:
    case Code::kDedupWindowExceeded:
    case Code::kChunkFull: break;
    case Code::kLockDelayed: return client::ErrorKind::kLeaseHeld;
  }
  return ErrorKind::kInternal;
}

Error Public(const picket::Error& error) {
  Error out;
  out.kind = KindOfRefusal(error);
  out.code = CodeName(error.code);
  out.message = error.message;
  out.next_step = error.next_step;
  out.token = error.token;
  out.mark = error.mark;
  out.holder = error.holder;
  out.cluster_full = error.detail == ErrorDetail::kClusterFull;
  out.guarded = error.detail == ErrorDetail::kGuarded;
  out.denied_by_mode = error.subdetail == ErrorDetail::kDeniedByMode;
  if (LockWouldHelp(error)) out.next_step += kLibraryAdvice;
  return out;
}

std::unexpected<Error> PublicFailure(Code code, std::string message, std::string next_step) {
  return PublicFailure(picket::Error(code, std::move(message)).WithNextStep(std::move(next_step)));
}

Error WithGuardAdvice(Error error, std::string_view advice) {
  const size_t at = error.guarded ? error.next_step.rfind(kLibraryAdvice) : std::string::npos;
  if (at != std::string::npos) error.next_step.replace(at, kLibraryAdvice.size(), "; " + std::string(advice));
  return error;
}

}  // namespace picket::client
