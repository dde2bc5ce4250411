// CloneService: gets the frames of a copy, within the rate limits and without crowding out clients.
#include <algorithm>
#include <tuple>
#include <utility>

#include "chunkserver/control/clone_service.h"
#include "chunkserver/control/clone_service_copy.h"
#include "common/base/mutation.h"

namespace picket::cs {

// TCP shares a link by connection, so several copies would leave one client a small part of it.
Nanos CloneService::PauseForClients(const Copy& copy, const InputCost& cost) {
  constexpr int kPauseFactor = 10;  // kMaxCopies copies then use less than half a connection on average
  constexpr Nanos kMaxPause = 8s;
  constexpr uint64_t kNegligibleShare = 32;
  // A writer is waiting for the copy of another chunk's content.
  if (copy.kind() == CopyKind::kForWriter || cost.remote_reads == 0 || PICKET_MUTANT(clone_yields)) return 0ns;
  const uint64_t client_rate = std::max(cost.client_bytes_per_second, traffic_.ClientBytesPerSecond(env_.Now()));
  const uint64_t client_bytes = client_rate * static_cast<uint64_t>(copy.fetch_time / 1us) / 1'000'000;
  if (client_bytes * kNegligibleShare < cost.remote_bytes * copies_.size()) return 0ns;
  // Beside a client, one read takes half of the link, and n reads at once take n / (n + 1) of it.
  const int64_t reads = cost.remote_reads;
  // A conversion is in no hurry, and reads from many servers.
  const int factor = copy.kind() == CopyKind::kConversion ? 3 * kPauseFactor : kPauseFactor;
  return std::min(factor * copy.fetch_time * 2 * reads / (reads + 1), kMaxPause);
}

Task<Status> CloneService::Pace(CopyPtr copy, uint64_t bytes) {
  const Mono now = env_.Now();
  const Mono start = std::max(copy->limit.Book(now, bytes), limit_.Book(now, bytes));
  Status wanted = Wanted(*copy);
  while (wanted && env_.Now() < start) {
    std::ignore = co_await copy->stop.WaitFor(std::min(start, copy->deadline.at) - env_.Now());
    wanted = Wanted(*copy);
  }
  co_return wanted;
}

Task<Status> CloneService::Ask(CopyPtr copy, uint64_t at) {
  PICKET_CO_TRY(co_await Pace(copy, copy->FrameSize(at)));
  copy->fetching = std::make_shared<OneShot<Result<Frame>>>(env_);
  env_.Spawn(Fetch(copy, at, copy->fetching));
  co_return Status();
}

Task<> CloneService::Fetch(CopyPtr copy, uint64_t at, std::shared_ptr<OneShot<Result<Frame>>> to) {
  const Mono asked = env_.Now();
  InputOptions options;
  options.timeout = std::min(kFrameTimeout, copy->deadline.Left(asked));
  options.progress.sink = copy;
  Result<Frame> frame;
  if (copy->build) {
    frame = co_await copy->build->Step(at, std::move(options));
  } else if (copy->steps_over_losses()) {
    frame = co_await copy->salvager->StepOverLosses(at, std::move(options));
  } else if (copy->salvager) {
    frame = co_await copy->salvager->Step(copy->chunk(), at, std::move(options));
  } else {
    const proto::CloneReplicaRequest& order = copy->order;
    const bool of_another = order.of_chunk() != 0;
    const ReplicaAddress source{.server = order.source(),
                                .chunk = copy->original(),
                                .version = Version(of_another ? order.of_version() : order.version()),
                                .fragment = order.inode() == kFragmentInode.value};
    frame = co_await reader_.ReadRemote(source, at, copy->FrameSize(at), std::move(options));
  }
  copy->fetch_time = env_.Now() - asked;
  to->Set(std::move(frame));
}

Task<Result<CloneService::Frame>> CloneService::Receive(CopyPtr copy) {
  const auto fetching = copy->fetching;
  auto frame = co_await fetching->Wait();
  copy->fetching.reset();
  PICKET_CO_TRY(Wanted(*copy));
  if (!frame) {
    if (frame.error().code == Code::kStaleVersion) env_.Reached("clone_source_moved");
    co_return frame;
  }
  // The limits are of input. What a build has read beyond the frame's size delays its next frame.
  if (const uint64_t booked = copy->FrameSize(copy->length); frame->cost.bytes > booked) {
    const Mono asked = env_.Now() - copy->fetch_time;
    copy->limit.Book(asked, frame->cost.bytes - booked);
    limit_.Book(asked, frame->cost.bytes - booked);
  }
  const Nanos pause = PauseForClients(*copy, frame->cost);
  if (pause > 0ns) std::ignore = co_await copy->stop.WaitFor(pause);
  co_return frame;
}

}  // namespace picket::cs
