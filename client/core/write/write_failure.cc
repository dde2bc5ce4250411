#include "client/core/write/write_failure.h"

#include "client/core/session/local_shortage.h"

namespace picket {

WriteFailure JudgeWriteFailure(const Error& error, ServerId primary, int earlier_failures) {
  constexpr int kGrantsBeforeBlame = 3;
  const bool repeated = earlier_failures > 0;
  const ServerId named(error.server);
  // If the certificate has really expired, the master refuses the next grant. Otherwise that server's clock is wrong.
  const bool expired = error.detail == ErrorDetail::kCertificateExpired;
  if (IsDiskFailure(error.code) || expired) return {WriteVerdict::kBlame, named ? named : primary};
  switch (error.code) {
    case Code::kCorrupt:
      if (!named && !repeated) return {WriteVerdict::kAskAgain, {}};
      return {WriteVerdict::kBlame, named ? named : primary};
    case Code::kDeadlineExceeded:
      // The primary names the hop that was silent. Without a name it may be any of them, and to name
      // the wrong one takes a good member out of the set.
      if (named) return {WriteVerdict::kBlame, named};
      return {WriteVerdict::kProbe, {}};
    case Code::kNotFound:
      // The master has granted the chunk with this member again, so only that server has lost it.
      if (named && repeated) return {WriteVerdict::kBlame, named};
      return {WriteVerdict::kAskAgain, {}};
    case Code::kUnavailable:
    case Code::kConnectionLost:
      // The master keeps a member that answers it, even if the writer or another member cannot connect to it. That
      // happens when the member's name has gone from the name service, while the master still knows its address.
      if (earlier_failures >= kGrantsBeforeBlame) return {WriteVerdict::kBlame, named ? named : primary};
      return {WriteVerdict::kAskAgain, {}};
    case Code::kShort:
    case Code::kInternal:
    case Code::kStaleVersion:
    case Code::kReplicaBehind:
    case Code::kReplicaUnclean:
    case Code::kNotPrimary:
    case Code::kTokenExpired:
    case Code::kOutOfOrder:
    case Code::kSuperseded:
      return {WriteVerdict::kAskAgain, {}};
    default:
      return {WriteVerdict::kFinal, {}};
  }
}

bool NeedsNewToken(Code code) {
  return code == Code::kStaleVersion || (code >= Code::kReplicaBehind && code <= Code::kSuperseded);
}

bool MayPass(const Error& error) {
  return IsDiskFailure(error.code) || error.code == Code::kQuotaExceeded || error.code == Code::kSafeMode ||
         error.detail == ErrorDetail::kClusterFull || IsLocalShortage(error);
}

bool LosesSession(Code code) { return IsFenced(code) || code == Code::kNotLeaseHolder; }

}  // namespace picket
