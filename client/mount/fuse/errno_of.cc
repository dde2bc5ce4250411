#include "client/mount/fuse/errno_of.h"

#include <cerrno>

#include "client/mount/types.h"

namespace picket::fuse {
namespace {

// 0: the code decides.
int ErrnoOfDetail(ErrorDetail detail) {
  switch (detail) {
    case ErrorDetail::kNotAFile:
      return EISDIR;
    case ErrorDetail::kClusterFull:
    case ErrorDetail::kVolumeFull:
      return ENOSPC;
    case ErrorDetail::kNoXattr:
      return ENODATA;
    case ErrorDetail::kInSnapshot:
      return EROFS;
    case ErrorDetail::kNameTooLong:
      return ENAMETOOLONG;
    case ErrorDetail::kTooManyLinks:
      return EMLINK;
    case ErrorDetail::kNotOwner:
      return EPERM;
    case ErrorDetail::kTooLarge:
      return EFBIG;
    case ErrorDetail::kTooManyLocks:
      return ENOLCK;
    case ErrorDetail::kDeadlock:
      return EDEADLK;
    case ErrorDetail::kCrossesGuard:
      return EXDEV;
    default:
      return 0;
  }
}

int ErrnoOfCode(Code code) {
  switch (code) {
    case Code::kInvalidArgument:
      return EINVAL;
    case Code::kNotFound:
      return ENOENT;
    case Code::kAlreadyExists:
      return EEXIST;
    case Code::kNotEmpty:
      return ENOTEMPTY;
    case Code::kNotDirectory:
      return ENOTDIR;
    case Code::kIsDirectory:
      return EISDIR;
    case Code::kPermissionDenied:
      return EACCES;
    case Code::kUnsupported:
      return EOPNOTSUPP;
    case Code::kNoSpace:
      return ENOSPC;
    case Code::kQuotaExceeded:
      return EDQUOT;
    case Code::kReadOnly:
    case Code::kSafeMode:
      return EROFS;
    case Code::kConflict:
    case Code::kLeaseConflict:
    case Code::kLockDelayed:
      return EBUSY;
    case Code::kNotLeaseHolder:
      return ESTALE;
    default:
      return IsFenced(code) ? ESTALE : EIO;
  }
}

}  // namespace

int ErrnoOf(const Error& error) {
  if (const int refusal = mount::RefusalOf(error); refusal != 0) return refusal == ENOSYS ? EOPNOTSUPP : refusal;
  if (error.code == Code::kUnavailable && (error.os_error == EMFILE || error.os_error == ENFILE)) return error.os_error;
  const int by_detail = ErrnoOfDetail(error.detail);
  return by_detail != 0 ? by_detail : ErrnoOfCode(error.code);
}

}  // namespace picket::fuse
