#include "master/writing/files/session_claim.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/shell_word.h"
#include "master/writing/files/describe_holder.h"
#include "master/writing/files/session_access.h"

namespace picket {
namespace {

std::string_view Doing(const SessionTable::Session& session) {
  if (session.lock) return session.shared() ? "is locked in shared mode" : "is locked";
  return session.mode == proto::RECORD_APPEND ? "is open for record append" : "is being written";
}

Error Conflict(const Path& path, const SessionTable::Session& session, Nanos left) {
  const auto seconds = static_cast<double>(left / 1ms) / 1000;
  Error error(Code::kLeaseConflict,
              fmt::format("{} {} by {}, and the lease expires in {:.1f} s unless it is renewed (soft_limit)",
                          path.Quoted(), Doing(session), DescribeHolder(session), seconds));
  error.retry_after_ms = static_cast<uint32_t>(left / 1ms);
  return std::move(error)
      .WithTokens(0, session.generation.value)
      .WithHolder(ToString(session.holder()))
      .WithNextStep(
          fmt::format("wait, or revoke the lease: picket lease recover {}", ShellWord(path.ToString())));
}

}  // namespace

Result<Claim> JudgeClaim(const Path& path, const SessionTable::Session* session, const SessionTable::Spec& spec, Mono now,
                         bool outranks) {
  Claim claim;
  if (session == nullptr) return claim;
  if (session->recovering) {
    claim.way = Claim::Way::kAwait;
    return claim;
  }
  if (outranks) {
    claim.way = Claim::Way::kTakeOver;
    claim.reason = DescribeUser(spec.user) + " took the lock with the newest outside token";
    return claim;
  }
  const bool same_mode = session->shared() && session->mode == spec.mode;
  if (same_mode || (PICKET_MUTANT(session_mode_excludes) && session->shared())) {
    const auto own = std::ranges::find(session->holders, spec.holder, &SessionTable::Holder::client);
    if (own != session->holders.end() && !own->YieldsTo(spec.user)) {
      return Fail(Error(Code::kPermissionDenied,
                        fmt::format("{}: client {} holds it for another user", path.Quoted(), ToString(spec.holder)))
                      .WithNextStep("use a client id of your own"));
    }
    const bool counted = std::ranges::any_of(session->holders, [&](const auto& h) { return spec.Replaces(h); });
    if (!counted && session->holders.size() >= SessionTable::kMaxHolders) {
      return Fail(Error(Code::kLeaseConflict, fmt::format("{} has {} holders already, the most that share a session",
                                                          path.Quoted(), session->holders.size()))
                      .WithTokens(0, session->generation.value)
                      .WithNextStep("wait until one of them leaves"));
    }
    claim.way = Claim::Way::kJoin;
    return claim;
  }
  const bool same_user = std::ranges::all_of(session->holders, [&](const auto& h) { return h.YieldsTo(spec.user); });
  if (session->IsOf(spec.writer_id) && same_user && !PICKET_MUTANT(writer_id_takeover)) {
    claim.way = Claim::Way::kTakeOver;
    claim.own_writer = true;
    claim.reason = fmt::format("{} reopened the file with the same writer ID {} (client {})", DescribeUser(spec.user),
                               Quoted(spec.writer_id), ToString(spec.holder));
    return claim;
  }
  const Nanos silent = now - session->renewed();
  if (silent < session->soft_limit && !PICKET_MUTANT(claim_soft_limit)) {
    return Fail(Conflict(path, *session, session->soft_limit - silent));
  }
  claim.way = Claim::Way::kTakeOver;
  claim.reason = fmt::format("{} claimed the file after its lease had not been renewed for {} s (soft_limit)",
                             DescribeUser(spec.user), silent / 1s);
  return claim;
}

}  // namespace picket
