#include "client/core/session/master_client.h"

#include "client/core/session/local_shortage.h"
#include "client/core/session/stall_probe.h"
#include "common/env/address_list.h"
#include "common/rpc/congestion.h"
#include "common/rpc/retry.h"

namespace picket {
namespace {

constexpr RetryPolicy kBackoff{.initial = 50ms, .max = 2s};
constexpr Nanos kStallProbeTimeout = 400ms;

// The transport's own failures: nothing was heard from a master.
bool Silence(Code code) {
  return code == Code::kUnavailable || code == Code::kDeadlineExceeded || code == Code::kConnectionLost;
}

// A master uses these codes too, for its disk or for chunkservers; it then says whom or what to do, which
// the transport never does.
bool SaidByMaster(const Error& error) {
  return !Silence(error.code) || error.server != 0 || error.retry_after_ms != 0 || !error.next_step.empty();
}

// For a request that ends without an answer: any of its attempts may have been executed.
Error InDoubt(Error error) {
  error.message += "; a change that was in progress may have been made";
  return error;
}

std::vector<Endpoint> AddressesOf(const MasterChannel& channel) {
  const std::string list = channel.Describe();
  std::vector<Endpoint> addresses;
  for (const std::string_view item : SplitAddressList(list)) {
    if (auto address = ParseEndpoint(item)) addresses.push_back(std::move(*address));
  }
  return addresses;
}

}  // namespace

// Nobody there, no answer, or one that asks to come again with the same request. What a newer attempt
// overtook (SUPERSEDED) needs another request, which is the caller's to make; how long to wait for an operator
// (SAFE_MODE) is the caller's to say: writers are patient.
bool MasterClient::SendAgain(Code code) {
  switch (code) {
    case Code::kUnavailable:
    case Code::kDeadlineExceeded:
    case Code::kConnectionLost:
    case Code::kWaitingFor:
    case Code::kNotActive:
      return true;
    default:
      return false;
  }
}

void MasterClient::NoteHop(const proto::Hop& hop) const {
  if (hop.congestion_ms() == 0) return;
  const Endpoint server(hop.host(), static_cast<uint16_t>(hop.port()));
  Congestion::Of(env_).NoteAt(server, hop.congestion_ms() * 1ms, env_.Now());
}

void MasterClient::NoteHops(const proto::WriteGrant& grant) const {
  if (grant.chain_size() > 0) NoteHop(grant.chain(0));
}

void MasterClient::NoteHops(const proto::GetFileResponse& file) const {
  for (const proto::ChunkLocation& chunk : file.chunks()) {
    for (const proto::ReplicaLocation& replica : chunk.replicas()) NoteHop(replica.hop());
  }
}

Error MasterClient::NoMaster(const Error& cause) const {
  if (IsLocalShortage(cause)) return ExplainShortage(cause);
  if (const Error* refusal = cause.code == Code::kNotActive ? &cause : channel_.last_refusal()) {
    if (refusal->code == Code::kPermissionDenied) return *refusal;
    Error error(Code::kUnavailable, "no master is active among " + channel_.Describe() + ": " + refusal->message);
    error.next_step = refusal->next_step.empty() ? "see 'picket admin masters'" : refusal->next_step;
    return error;
  }
  // The layers below name the address too.
  const std::string address = channel_.Describe() + ": ";
  const size_t named = cause.code == Code::kConnectionLost ? cause.message.rfind(address) : std::string::npos;
  Error error(Code::kUnavailable,
              "no master answers at " + (named == std::string::npos ? address + cause.message : cause.message.substr(named)));
  error.next_step =
      "check that picket-master runs there and that --master, PICKET_MASTER or the configuration file has its address";
  return error;
}

Task<Status> MasterClient::FirstContact(Mono deadline) {
  if (connection_->reached) co_return Status();
  Mono end = std::min(deadline, env_.Now() + connection_->connect_timeout);
  for (int failures = 1;; ++failures) {
    const uint64_t found = channel_.found();
    auto hello = co_await channel_.Hello(std::min(end - env_.Now(), kAttemptTimeout));
    connection_->reached = connection_->reached || channel_.heard();
    if (connection_->reached) co_return Status();
    if (hello) {
      Error error(Code::kInvalidArgument, endpoint().ToString() + " is a " + hello->role() + ", not a master");
      error.next_step = "give the address of picket-master";
      co_return Fail(std::move(error));
    }
    if (!Silence(hello.error().code)) co_return Fail(hello.error());
    const Nanos delay = NextDelay(kBackoff, failures, env_.Random());
    if (env_.Now() + delay >= end) {
      // A master that is only stalled gets the time of any request.
      const Nanos probe = std::min(connection_->connect_timeout, kStallProbeTimeout);
      bool stalled = end < deadline && env_.Now() + delay + 2 * probe < deadline;
      if (stalled) stalled = co_await AnyMasterListens(&env_, AddressesOf(channel_), probe);
      if (!stalled) co_return Fail(NoMaster(hello.error()));
      end = deadline;
      continue;
    }
    co_await channel_.Pause(delay, found);
  }
}

Task<MasterClient::Mutation> MasterClient::NewMutation() {
  while (ids_.full()) co_await done_.Wait();
  co_return Mutation(this, ids_.Next());
}

Task<Result<std::string>> MasterClient::SendAlone(proto::Method method, Queued request, std::span<Queued> items,
                                                  int item_field) {
  Mono deadline = request.deadline;
  if (!connection_->reached) PICKET_CO_TRY(co_await FirstContact(deadline));
  std::optional<Error> refusal;  // the master's answer to the previous attempt
  for (int failures = 1;; ++failures) {
    const Nanos timeout = std::min(deadline - env_.Now(), kAttemptTimeout);
    if (timeout <= 0ns) co_return Fail(Code::kDeadlineExceeded, "the operation timed out before the request was sent to the master");
    const uint64_t found = channel_.found();
    std::string body = request.Body();
    for (Queued& item : items) AppendField(item_field, item.Body(), &body);
    auto reply = co_await channel_.Call(method, std::move(body), Payload(), timeout);
    if (reply) co_return std::move(reply->body);
    Error error = std::move(reply).error();
    if (!SendAgain(error.code)) co_return Fail(std::move(error));
    if (error.detail == ErrorDetail::kInProgress) {
      progressed_ = env_.Now();
      deadline = std::max(deadline, progressed_ + 2 * kAttemptTimeout);
    }
    const Nanos asked = std::chrono::milliseconds(error.retry_after_ms);
    if (channel_.found() != found) failures = 1;  // another master
    const Nanos delay = NextDelay(kBackoff, failures, env_.Random(), asked);
    const bool answered = error.code != Code::kNotActive && SaidByMaster(error);
    if (env_.Now() + delay >= deadline) {
      if (answered) co_return Fail(std::move(error));
      if (!refusal || error.code != Code::kDeadlineExceeded || timeout == kAttemptTimeout) {
        co_return Fail(InDoubt(NoMaster(error)));
      }
      // The last attempt had too little time to show that the master is gone.
      co_return Fail(InDoubt(Error(Code::kUnavailable, refusal->message + "; the last attempt then timed out"))
                         .WithNextStep(refusal->next_step));
    }
    refusal = answered ? std::optional(std::move(error)) : std::nullopt;
    co_await channel_.Pause(delay, found);
  }
}

}  // namespace picket
