// Expected failures are values. One closed list of codes; every fencing refusal has its own,
// so a caller (and a test) can tell the reason without reading text. std only.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace picket {

// Stable on the wire and in documents: numbers are never reused.
enum class Code : uint16_t {
  kOk = 0,
  // The request itself.
  kInvalidArgument = 1,
  kNotFound = 2,
  kAlreadyExists = 3,
  kNotEmpty = 4,
  kNotDirectory = 5,
  kIsDirectory = 6,
  kPermissionDenied = 7,
  kConflict = 8,     // a stated condition does not hold; the message has the current value
  kUnsupported = 9,
  // The world around it.
  kUnavailable = 20,        // nobody there, or not able to serve now; retry later
  kDeadlineExceeded = 21,   // outcome unknown
  kConnectionLost = 22,     // outcome unknown
  kNoSpace = 23,
  kIoError = 24,
  kCorrupt = 25,            // bytes do not match their checksum
  kIntegrity = 26,          // replicas contradict what was acknowledged: stopped loudly
  kReadOnly = 27,
  kSafeMode = 28,
  kInternal = 29,           // our bug
  kQuotaExceeded = 30,      // a directory's limit of names or bytes
  // Fencing: final for the token that was refused (design §1).
  kStaleEpoch = 40,
  kStaleVersion = 41,
  kStaleGeneration = 42,
  kStaleTimeline = 43,      // a restore has replaced this master's history (I230)
  kStaleAttachment = 44,    // the mount's attachment has ended, with its sessions and locks
  kStaleLock = 45,          // a lock under which the change was made has ended
  // Fencing: ask the master again; says nothing against the replica (D18).
  kReplicaBehind = 50,
  kReplicaUnclean = 51,
  kNotPrimary = 52,
  kTokenExpired = 53,
  kOutOfOrder = 54,         // serial n+1 only
  kSuperseded = 55,         // a newer attempt took over (F8, D17)
  kOvertaken = 56,          // the name has changed since the requester was last known to be waiting (I600)
  // Other refusals of the protocol.
  kTokenForged = 60,
  kNotLeaseHolder = 61,
  kLeaseConflict = 62,      // somebody else holds the write lease
  kNotEnoughReplicas = 63,
  kWaitingFor = 64,         // F20
  kShort = 65,              // replica shorter than the order says
  kDedupWindowExceeded = 66,
  kChunkFull = 67,          // a record does not fit any more: go on in the next chunk
  kLockDelayed = 68,        // a lock was not released; retry after the lock-delay
  kWrongCluster = 70,
  kHistoryLost = 71,        // F12
  kAheadOfMaster = 72,      // D14
  kNotActive = 73,          // this master of a group does not serve now; outcome unknown (I154)
  kCompacted = 74,          // the events after a watch's cursor are no longer kept (I159)
};

// "STALE_VERSION", …: the name used on the wire's logs, the CLI and in documents.
std::string_view CodeName(Code code);
// True for codes after which the same request may be sent again (with the same mutation id).
bool IsRetryable(Code code);
// True for STALE_*: the token is dead for good.
bool IsFenced(Code code);
// True when a disk failed, is full or takes no writes.
bool IsDiskFailure(Code code);

// Tells apart errors of one code that callers handle differently. The numbers are sent to peers.
enum class ErrorDetail : uint8_t {
  kNone = 0,
  kNameQuota = 1,         // kQuotaExceeded: the limit on names, not on bytes
  kNotAFile = 2,          // kNotFound: the path is a directory
  kClusterFull = 3,       // kNotEnoughReplicas: enough servers are live, but too few have free space
  kInProgress = 4,        // kWaitingFor: the awaited work is progressing, so the wait does not count towards a timeout
  kInvalidAcl = 5,        // kInvalidArgument: the entries do not make a valid ACL
  kNoXattr = 6,           // kNotFound: the path exists, but has no such extended attribute
  kInSnapshot = 7,        // kPermissionDenied: nobody may change the path, because it is in a snapshot
  kInvalidPath = 8,       // kInvalidArgument: the path is malformed or reserved
  kNameTooLong = 9,       // kInvalidArgument: a name in the path is too long
  kNoParent = 10,         // kNotFound: the directory for a new name does not exist
  kBeyondEnd = 11,        // kInvalidArgument: a truncation would make the file longer
  kSpecialFile = 12,      // kUnsupported: a symbolic link, FIFO, socket or device has no content to open
  kTooManyLinks = 13,     // kInvalidArgument: the file has the greatest number of names
  kNotOwner = 14,         // kPermissionDenied: only an owner or a superuser may do it (EPERM, not EACCES)
  kTooLarge = 15,         // kInvalidArgument: a file or an extended attribute would exceed its limit
  kTooManyLocks = 16,     // kNoSpace: the limit on range locks is reached
  kDeadlock = 17,         // kConflict: waiting for the lock would never end
  kWrongFragment = 18,    // kCorrupt: a fragment's header names another chunk, version or index than was asked for
  kDecodeMismatch = 19,   // kCorrupt: decoded bytes differ from the checksum that predates the coding
  kTooFewFragments = 20,  // kUnavailable: fewer than k fragments of a coded chunk can be read
  kCodingOutdated = 21,   // kSuperseded: the chunk was changed, opened or shared while it was being coded
  kNoBucket = 30,         // kNotFound: the bucket of an S3 request is not a directory
  kNoUpload = 31,         // kNotFound: the key has no multipart upload with that ID
  kSourceChanged = 32,    // kConflict: the condition on the source of a copy, or on a part, does not hold
  kTooManyUploads = 33,   // kNoSpace: the user has the greatest number of multipart uploads
  kDirectoryMoved = 50,   // kNotFound: the path of a pending file no longer leads to the directory where it was begun
  kNameReserved = 51,     // kAlreadyExists: a pending file that was created without overwrite will get the name
  kNameMoved = 40,        // kConflict: the cached names of a mount no longer lead to that inode
  kOverwritten = 41,      // kOvertaken: this overwrite may count as made just before a concurrent one (I604)
  kGuarded = 44,          // kPermissionDenied: the path is in a guarded tree, and the request lacks its lock (I670)
  kUnboundWriter = 45,    // kPermissionDenied: a file that would become guarded is open without the guard's lock (I671)
  kCrossesGuard = 46,     // kPermissionDenied: a file would have names on both sides of a guard's border (I672; EXDEV)
  kPinnedByGuard = 47,    // kPermissionDenied: a guard needs the path to stay, whoever holds the lock (I673)
  kQueued = 52,           // kLeaseConflict, kLockDelayed: the caller has a place in the lock's queue
  kTokenTooLow = 53,      // kStaleLock: an outside token is below the lock's mark, or another holder has used it
  kTokenRequired = 56,    // kPermissionDenied: the lock has a mark, and the claim has no outside token
  kMarkSuspended = 57,    // kStaleLock: the lock's mark predates a restore
  kNameChanged = 65,      // kConflict: a name has changed since the state that the close of its pending file states
  kInvalidToken = 70,     // kPermissionDenied: a delegation token is malformed, unknown, expired or cancelled
  kProxyDenied = 71,      // kPermissionDenied: a user may not act for another one
  kOutsideScope = 72,     // kPermissionDenied: the scope of the caller's access key does not allow it
  kNotPublic = 73,        // kPermissionDenied: an anonymous caller asks for what is not public
  kTlsHandshake = 74,     // of a connect: the TLS handshake failed; the message is "what, with the address: cause"
  kCertificateExpired = 75,  // kPermissionDenied: by the clock of the server that refuses
  kWrongRelease = 76,     // kUnsupported: the releases of the caller and the server do not work together (I1470)
  kOutsideVolume = 90,    // kPermissionDenied: the mount of a volume asks for something else (I1003)
  kVolumeHeld = 91,       // kLeaseConflict: another mount or a grant has the volume (I1001)
  kNotGranted = 92,       // kPermissionDenied: the volume is not granted to that host with that ID (I1002)
  kVolumeFull = 93,       // kQuotaExceeded: the size of a volume does not allow it (I1005; ENOSPC)
  kMountPointBusy = 99,   // kAlreadyExists: another job has its mount on that directory; never sent to a peer
  // These go into Error::subdetail.
  kExaminingLinks = 80,     // kInProgress: the master is examining hard links
  kMirrorDestination = 81,  // kGuarded: the guard is that of a mirror, whose lock no job should take
  kDeniedByMode = 82,       // kPermissionDenied: the mode and the ACL do not give the caller the right
  kInVolume = 83,           // kGuarded: the guard is that of a volume (I1000)
  kDormantSettings = 150,   // kConflict: the request would drop the settings that a mirror has carried (I1052)
  kNotDormant = 151,        // kConflict: the request is only for a mirror's copy, or one that changes its role (I1053)
};

struct Error {
  Code code = Code::kInternal;
  ErrorDetail detail = ErrorDetail::kNone;
  ErrorDetail subdetail = ErrorDetail::kNone;  // narrows an error whose `detail` released peers rely on
  std::string message;        // one line: object and cause
  uint64_t token = 0;         // what the caller brought, where a token was judged
  uint64_t mark = 0;          // what it was compared with
  std::string holder;         // who holds it now, if known
  uint64_t server = 0;        // the server that failed or refused, when it is not the one that answers
  std::string next_step;      // what the caller should do
  uint32_t retry_after_ms = 0;
  int os_error = 0;           // the errno of a failed connect or file operation; never sent to a peer

  // Not inline: every function that returns a Result would compile its own copies of them.
  Error();
  Error(Code c, std::string m);
  Error(const Error&);
  Error(Error&&) noexcept;
  Error& operator=(const Error&);
  Error& operator=(Error&&) noexcept;
  ~Error();

  Error&& WithTokens(uint64_t t, uint64_t m) && { token = t; mark = m; return std::move(*this); }
  Error&& WithDetail(ErrorDetail d) && { detail = d; return std::move(*this); }
  Error&& WithSubdetail(ErrorDetail d) && {
    subdetail = d;
    return std::move(*this);
  }
  Error&& WithHolder(std::string h) && { holder = std::move(h); return std::move(*this); }
  Error&& WithNextStep(std::string s) && { next_step = std::move(s); return std::move(*this); }
  // "CODE: message (token …, current token …, holder …); next step"
  std::string ToString() const;
};

template <class T = void>
using Result = std::expected<T, Error>;
using Status = Result<void>;

inline std::unexpected<Error> Fail(Code code, std::string message) {
  return std::unexpected<Error>(Error(code, std::move(message)));
}
inline std::unexpected<Error> Fail(Error e) { return std::unexpected<Error>(std::move(e)); }

}  // namespace picket

// Errors are passed on with these, from any std::expected whose error converts to that of the function.
//
//   PICKET_TRY(Flush());                     // returns the error, if there is one
//   PICKET_ASSIGN(file, Open(path));         // the same, and declares `file` as a reference to the value
//
// A coroutine uses the forms with _CO. ASSIGN is several statements, so it needs braces after `if`.
// NOLINTBEGIN(bugprone-macro-parentheses)
#define PICKET_PASS_ON(leave, result, ...) \
  auto result = (__VA_ARGS__);             \
  if (!result) leave std::unexpected(std::move(result).error())
#define PICKET_TRY(...)                              \
  do {                                               \
    PICKET_PASS_ON(return, picket_try, __VA_ARGS__); \
  } while (0)
#define PICKET_CO_TRY(...)                              \
  do {                                                  \
    PICKET_PASS_ON(co_return, picket_try, __VA_ARGS__); \
  } while (0)
#define PICKET_ASSIGN(name, ...)                        \
  PICKET_PASS_ON(return, name##_or_error, __VA_ARGS__); \
  [[maybe_unused]] auto& name = *name##_or_error
#define PICKET_CO_ASSIGN(name, ...)                        \
  PICKET_PASS_ON(co_return, name##_or_error, __VA_ARGS__); \
  [[maybe_unused]] auto& name = *name##_or_error
// NOLINTEND(bugprone-macro-parentheses)
