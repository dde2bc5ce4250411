#include "client/gateway/base/client_locks.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "client/core/lock_advice.h"
#include "common/base/mutation.h"
#include "common/identity/fenced_credential.h"
#include "common/identity/sequencer_text.h"

namespace picket::gateway {

void ClientLocks::TakeFromName(std::string* user) {
  for (const std::string& text : TakeSequencers(user)) Add(text);
  // "ann+$PICKET_SEQUENCER" outside a lock must not become a user without a fence.
  if (!user->empty() && user->find_first_of("+ ") == user->size() - 1) Add("");
}

void ClientLocks::Add(std::string_view text) {
  checked_ = false;
  for (size_t begin = 0; begin <= text.size() && std::ssize(sequencers_) <= kMaxSequencers;) {
    const size_t end = std::min(text.find_first_of("+ ", begin), text.size());
    const std::string_view one = text.substr(begin, end - begin);
    if (std::ranges::count(sequencers_, one) == 0) sequencers_.emplace_back(one);
    begin = end + 1;
  }
}

Task<Status> ClientLocks::Apply(const FileSystem& files, CallContext* caller) {
  if (std::ssize(sequencers_) > kMaxSequencers) {
    co_return Fail(Error(Code::kInvalidArgument, fmt::format("the request names more than {} locks", kMaxSequencers))
                       .WithNextStep("nest fewer locks"));
  }
  for (const std::string& text : sequencers_) {
    if (checked_ || PICKET_MUTANT(gateway_checks_named_locks)) break;
    if (!ParseSequencer(text)) {
      co_return Fail(
          Error(Code::kTokenForged, fmt::format("the sequencer in the request or after its user's name is {}",
                                                text.empty() ? "empty" : "malformed"))
              .WithNextStep("pass $PICKET_SEQUENCER inside 'picket lock'"));
    }
    FileSystem as_caller = files.As(*caller);
    PICKET_CO_TRY(co_await as_caller.UnderLock(text));
  }
  checked_ = true;
  caller->sequencers.insert(caller->sequencers.end(), sequencers_.begin(), sequencers_.end());
  co_return Status();
}

bool IsUnderLock(const CallContext& caller) {
  return !caller.sequencers.empty() || FencedNumberOf(CallerOf(caller)) != 0;
}

Error WithHadoopLockAdvice(Error error, bool secure) {
  return WithLockAdvice(std::move(error),
                        secure ? "set HADOOP_TOKEN_FILE_LOCATION to a file from 'picket token create --fenced'"
                               : "set HADOOP_USER_NAME=$USER+$PICKET_SEQUENCER");
}

Error WithWebLockAdvice(Error error, bool secure) {
  return WithLockAdvice(std::move(error),
                        secure ? "add sequencer=$PICKET_SEQUENCER, or use a token from 'picket token create --fenced'"
                               : "add sequencer=$PICKET_SEQUENCER, or connect as the user $USER+$PICKET_SEQUENCER");
}

}  // namespace picket::gateway
