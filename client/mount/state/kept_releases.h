// Has the master delete the unlinked files that it keeps for this mount, once they are closed (I328).
#pragma once

#include <deque>
#include <utility>

#include "client/mount/state/fence.h"

namespace picket::mount {

class KeptReleases {
 public:
  KeptReleases(Env& env, Attachment& attachment, Fence& fence) : env_(env), attachment_(attachment), fence_(fence) {}

  // `client`: the one that has deleted it.
  void Add(Client client, uint64_t inode);
  // Returns when the master has deleted the files that were added so far, or after kLongestWait.
  Task<> Settle();

 private:
  static constexpr int kFilesPerRequest = 256;
  static constexpr Nanos kGatherFor = 50ms;  // the sole writer deletes a journal at each commit
  static constexpr Nanos kLongestWait = 2s;

  Task<> Run();
  Task<> Send(Client client, proto::ReleaseKeptRequest request);

  Env& env_;
  Attachment& attachment_;
  Fence& fence_;
  std::deque<std::pair<Client, uint64_t>> waiting_;
  bool running_ = false;
  int settling_ = 0;
  Signal changed_{env_};
};

}  // namespace picket::mount
