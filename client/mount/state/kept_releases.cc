#include "client/mount/state/kept_releases.h"

#include "common/obs/log.h"

namespace picket::mount {

void KeptReleases::Add(Client client, uint64_t inode) {
  waiting_.emplace_back(std::move(client), inode);
  if (!std::exchange(running_, true)) env_.Spawn(Run());
}

Task<> KeptReleases::Settle() {
  ++settling_;
  changed_.NotifyAll();
  for (const Mono end = env_.Now() + kLongestWait; running_ && env_.Now() < end;) {
    co_await changed_.WaitFor(end - env_.Now());
  }
  --settling_;
}

Task<> KeptReleases::Run() {
  while (!waiting_.empty()) {
    if (attachment_.sole_writer() && settling_ == 0 && std::ssize(waiting_) < kFilesPerRequest) {
      co_await changed_.WaitFor(kGatherFor);
    }
    const Client client = waiting_.front().first;
    proto::ReleaseKeptRequest request;
    for (; !waiting_.empty() && waiting_.front().first == client && request.inodes_size() < kFilesPerRequest;
         waiting_.pop_front()) {
      request.add_inodes(waiting_.front().second);
    }
    co_await Send(client, std::move(request));
  }
  running_ = false;
  changed_.NotifyAll();
}

Task<> KeptReleases::Send(Client client, proto::ReleaseKeptRequest request) {
  // The locks under which they were deleted may have ended.
  CallContext call = client->call();
  call.sequencers.clear();
  client = std::make_shared<FileSystem>(client->As(std::move(call)));
  auto released = co_await client->Change<proto::ReleaseResponse>(proto::RELEASE_KEPT, request);
  while (!released) {
    if (!co_await fence_.ShouldInsist(client, released.error())) break;
    released = co_await client->Change<proto::ReleaseResponse>(proto::RELEASE_KEPT, request);
  }
  if (!released && attachment_.Holds(client) && !IsFenced(released.error().code)) {
    PICKET_LOG(env_, kWarning, "the deleted inode {} keeps its space until the mount ends: {}", request.inodes(0),
               released.error().ToString());
  }
}

}  // namespace picket::mount
