#include "client/core/length_publisher.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket {

LengthPublisher::LengthPublisher(const FileSystem& fs, const proto::FileStatus& opened)
    : state_(std::make_shared<State>(fs)) {
  state_->name.set_holder(fs.id().value);
  state_->name.set_inode(opened.inode());
  state_->name.set_generation(opened.generation());
  state_->answered = opened.length();
}

LengthPublisher::~LengthPublisher() { state_->stopped = true; }

Task<> LengthPublisher::Raise(std::shared_ptr<State> state, uint64_t length, bool urgent) {
  if (length <= state->answered || PICKET_MUTANT(sync_publishes_length)) co_return;
  state->wanted = std::max(state->wanted, length);
  if (state->sending && !urgent) co_return;
  Env& env = state->fs.env();
  state->urgent = true;
  state->wake.NotifyAll();
  if (!std::exchange(state->sending, true)) env.Spawn(Send(state));
  for (const Mono end = env.Now() + kPeriod; state->answered < length && env.Now() < end;) {
    co_await state->answer.WaitFor(end - env.Now());
  }
}

Task<> LengthPublisher::Send(std::shared_ptr<State> state) {
  while (!state->stopped && state->answered < state->wanted) {
    proto::PublishLengthRequest request;
    *request.mutable_name() = state->name;
    request.set_length(state->wanted);
    state->urgent = false;
    const auto published = co_await state->fs.Change<proto::StreamState>(proto::PUBLISH_LENGTH, request);
    // A refusal is no loss: the file is hidden or deleted, or the end of its session has established the length.
    const Code code = published ? Code::kOk : published.error().code;
    if (!IsRetryable(code) && !IsDiskFailure(code)) state->answered = request.length();
    state->answer.NotifyAll();
    if (!state->urgent) co_await state->wake.WaitFor(kPeriod);
  }
  state->sending = false;
}

}  // namespace picket
