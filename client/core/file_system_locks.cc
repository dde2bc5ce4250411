// The part of a FileSystem that is about locks and their sequencers.
#include <algorithm>

#include "client/core/file_system.h"
#include "client/core/session/lock_session.h"
#include "common/identity/sequencer_text.h"
#include "common/rpc/client.h"

namespace picket {

Task<Result<std::shared_ptr<LockSession>>> FileSystem::Lock(std::string path, LockOptions options) {
  proto::OpenRequest request = OpenRequestOf(std::move(path), options.shared ? proto::SHARED_LOCK : proto::EXCLUSIVE,
                                             {.create = true,
                                              .made = {.parents = true, .mode = 0600 | (0044 & options_.allowed_mode())},
                                              .session = {options.writer_id, options.limits, {}}});
  request.set_umasked_bits(0666 & ~request.permissions());
  request.set_lock(true);
  request.set_lock_delay_ms(options.lock_delay_ms);
  if (options.token) request.set_outside_token(*options.token);
  return LockSession::Acquire(&env_, master_, std::move(request), std::move(options), options_.operation_timeout);
}

Task<Result<std::unique_ptr<FileSystem>>> FileSystem::UnderLock(std::string sequencer) {
  const auto lock = ParseSequencer(sequencer);
  if (!lock) co_return Fail(lock.error());
  PICKET_CO_ASSIGN(hello, co_await Ask<proto::HelloResponse>(proto::HELLO, proto::HelloRequest()));
  if (hello.cluster() != lock->cluster()) {
    const std::string master = "the master at " + master_->endpoint().ToString();
    co_return Fail(Error(Code::kWrongCluster, master + " cannot judge the lock, which belongs to another cluster")
                       .WithNextStep("take a lock in the cluster that is to be changed"));
  }
  CallContext call = call_;
  if (std::ranges::count(call.sequencers, sequencer) == 0) call.sequencers.push_back(std::move(sequencer));
  co_return std::make_unique<FileSystem>(As(std::move(call)));
}

Task<Result<proto::CheckSequencerResponse>> FileSystem::CheckSequencer(std::string text, Endpoint server) {
  proto::CheckSequencerRequest request;
  request.set_text(std::move(text));
  if (server.host.empty()) {
    co_return co_await Ask<proto::CheckSequencerResponse>(proto::CHECK_SEQUENCER, request);
  }
  Channel channel(env_, server);
  auto answer = co_await channel.Call<proto::CheckSequencerResponse>(proto::CHECK_SEQUENCER, request, kCheckTimeout);
  co_return answer;
}

}  // namespace picket
