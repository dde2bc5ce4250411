#include "common/base/error.h"

#include "common/base/error_text.h"

namespace picket {

Error::Error() = default;
Error::Error(Code c, std::string m) : code(c), message(std::move(m)) {}
Error::Error(const Error&) = default;
Error::Error(Error&&) noexcept = default;
Error& Error::operator=(const Error&) = default;
Error& Error::operator=(Error&&) noexcept = default;
Error::~Error() = default;

std::string_view CodeName(Code code) {
  switch (code) {
    case Code::kOk: return "OK";
    case Code::kInvalidArgument: return "INVALID_ARGUMENT";
    case Code::kNotFound: return "NOT_FOUND";
    case Code::kAlreadyExists: return "ALREADY_EXISTS";
    case Code::kNotEmpty: return "NOT_EMPTY";
    case Code::kNotDirectory: return "NOT_DIRECTORY";
    case Code::kIsDirectory: return "IS_DIRECTORY";
    case Code::kPermissionDenied: return "PERMISSION_DENIED";
    case Code::kConflict: return "CONFLICT";
    case Code::kUnsupported: return "UNSUPPORTED";
    case Code::kUnavailable: return "UNAVAILABLE";
    case Code::kDeadlineExceeded: return "DEADLINE_EXCEEDED";
    case Code::kConnectionLost: return "CONNECTION_LOST";
    case Code::kNoSpace: return "NO_SPACE";
    case Code::kIoError: return "IO_ERROR";
    case Code::kCorrupt: return "CORRUPT";
    case Code::kIntegrity: return "INTEGRITY";
    case Code::kReadOnly: return "READ_ONLY";
    case Code::kSafeMode: return "SAFE_MODE";
    case Code::kInternal: return "INTERNAL";
    case Code::kQuotaExceeded: return "QUOTA_EXCEEDED";
    case Code::kStaleEpoch: return "STALE_EPOCH";
    case Code::kStaleVersion: return "STALE_VERSION";
    case Code::kStaleGeneration: return "STALE_GENERATION";
    case Code::kStaleTimeline: return "STALE_TIMELINE";
    case Code::kStaleAttachment: return "STALE_ATTACHMENT";
    case Code::kStaleLock: return "STALE_LOCK";
    case Code::kReplicaBehind: return "REPLICA_BEHIND";
    case Code::kReplicaUnclean: return "REPLICA_UNCLEAN";
    case Code::kNotPrimary: return "NOT_PRIMARY";
    case Code::kTokenExpired: return "TOKEN_EXPIRED";
    case Code::kOutOfOrder: return "OUT_OF_ORDER";
    case Code::kSuperseded: return "SUPERSEDED";
    case Code::kOvertaken: return "OVERTAKEN";
    case Code::kTokenForged: return "TOKEN_FORGED";
    case Code::kNotLeaseHolder: return "NOT_LEASE_HOLDER";
    case Code::kLeaseConflict: return "LEASE_CONFLICT";
    case Code::kNotEnoughReplicas: return "NOT_ENOUGH_REPLICAS";
    case Code::kWaitingFor: return "WAITING_FOR";
    case Code::kShort: return "SHORT";
    case Code::kDedupWindowExceeded: return "DEDUP_WINDOW_EXCEEDED";
    case Code::kChunkFull: return "CHUNK_FULL";
    case Code::kLockDelayed: return "LOCK_DELAYED";
    case Code::kWrongCluster: return "WRONG_CLUSTER";
    case Code::kHistoryLost: return "HISTORY_LOST";
    case Code::kAheadOfMaster: return "AHEAD_OF_MASTER";
    case Code::kNotActive: return "NOT_ACTIVE";
    case Code::kCompacted: return "COMPACTED";
  }
  return "UNKNOWN";
}

bool IsRetryable(Code code) {
  switch (code) {
    case Code::kUnavailable:
    case Code::kDeadlineExceeded:
    case Code::kConnectionLost:
    case Code::kSafeMode:
    case Code::kReplicaBehind:
    case Code::kReplicaUnclean:
    case Code::kNotPrimary:
    case Code::kTokenExpired:
    case Code::kOutOfOrder:
    case Code::kSuperseded:
    case Code::kOvertaken:
    case Code::kWaitingFor:
    case Code::kNotActive:
      return true;
    default:
      return false;
  }
}

bool IsFenced(Code code) {
  return code == Code::kStaleEpoch || code == Code::kStaleVersion || code == Code::kStaleGeneration ||
         code == Code::kStaleAttachment || code == Code::kStaleLock;
}

bool IsDiskFailure(Code code) {
  return code == Code::kIoError || code == Code::kNoSpace || code == Code::kReadOnly;
}

namespace {

std::string Spelled(const char* what, uint64_t token) {
  if (token >> 32 == 0) return std::string(what) + " " + std::to_string(token);  // an epoch, a serial, a length
  return std::string(what) + " " + std::to_string(token >> 32) + "." + std::to_string(token & 0xffffffffu);
}

}  // namespace

std::string FencingDetails(uint64_t token, uint64_t mark, const std::string& holder) {
  std::string out;
  const auto add = [&out](const std::string& part) { out += (out.empty() ? " (" : ", ") + part; };
  if (token != 0) add(Spelled("token", token));
  if (mark != 0) add(Spelled("current token", mark));
  if (!holder.empty()) add(holder == "nobody" ? "no holder" : "holder " + holder);
  return out.empty() ? out : out + ")";
}

std::string Error::ToString() const {
  std::string out(CodeName(code));
  out += ": ";
  out += message;
  out += FencingDetails(token, mark, holder);
  if (!next_step.empty()) out += "; " + next_step;
  return out;
}

}  // namespace picket
