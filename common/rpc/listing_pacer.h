// Limits how many large listings an active master sends at once. Many TCP streams would fill its link and delay its
// writes to etcd until its tenure ends. The delay of those writes tells a full link from slow clients: the limit
// doubles while they are quick, and halves when they are late. Runs on one executor.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "common/rpc/server.h"

namespace picket {

class ListingPacer : public std::enable_shared_from_this<ListingPacer> {
 public:
  static constexpr size_t kLargeBytes = 16 << 10;

  struct Listing {
    Fn send;
    std::function<size_t()> unacknowledged_bytes;  // of its connection
    ProgressReport progress;
  };

  ListingPacer(Env& env, const ReplyGuard& guard) : env_(env), guard_(guard) {}

  // Sends the listings in the order of these calls.
  void Add(Listing listing);

 private:
  struct Transfer {
    std::function<size_t()> unacknowledged_bytes;
    Mono begun;
  };

  void AdjustLimit();
  void SendWaiting();

  Env& env_;
  const ReplyGuard& guard_;
  std::deque<Listing> waiting_;
  std::vector<Transfer> transfers_;
  size_t limit_ = 1;
  Mono adjusted_;
  Mono limited_;  // when a listing last had to wait
  Mono reported_;
};

}  // namespace picket
