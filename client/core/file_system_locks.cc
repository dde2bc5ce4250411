// The part of a FileSystem that is about locks and their sequencers.
#include "client/core/file_system.h"
#include "client/core/session/lock_session.h"
#include "common/rpc/client.h"

namespace picket {

Task<Result<std::shared_ptr<LockSession>>> FileSystem::Lock(std::string path, LockOptions options) {
  proto::OpenRequest request = OpenRequestOf(std::move(path), options.shared ? proto::SHARED_LOCK : proto::EXCLUSIVE,
                                             {.create = true,
                                              .made = {.parents = true, .mode = 0600 | (0044 & options_.allowed_mode)},
                                              .session = {options.writer_id, options.limits, {}}});
  request.set_umasked_bits(0666 & ~request.permissions());
  request.set_lock(true);
  request.set_lock_delay_ms(options.lock_delay_ms);
  return LockSession::Acquire(&env_, master_, std::move(request), options.wait, options.renew_period,
                              options_.operation_timeout);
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
