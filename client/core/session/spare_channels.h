// Connections to primaries that one stream is done with, kept for the next: a small file costs no connection of its own.
//
// 1. At most kMaxSpare; the one that has waited longest goes.
// 2. One serves one stream at a time, or several small puts, and no call on it is unanswered when it is kept.
// 3. It leads to one boot of a server: what the last boot left half open is not tried.
// Runs on one executor.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <utility>

#include "common/rpc/client.h"
#include "proto/common.pb.h"

namespace picket {

class SpareChannels {
 public:
  static constexpr size_t kMaxSpare = 16;

  // Null: there is none.
  std::unique_ptr<Channel> Take(const proto::Hop& to);
  // One that is not connected any more is dropped.
  void Keep(const proto::Hop& to, std::unique_ptr<Channel> channel);
  // False if there were none.
  bool CloseAll() { return !std::exchange(spares_, {}).empty(); }

  // A connection on which puts are under way.
  struct Shared {
    proto::Hop to;
    std::unique_ptr<Channel> channel;
    size_t joined = 0;
    bool failed = false;  // one of them has: nobody joins it, and it is not kept
  };
  // In all, not at a time: then another member takes its turn at passing them on.
  static constexpr size_t kMaxJoined = 32;
  // Null: there is none that has room.
  std::shared_ptr<Shared> Join(const proto::Hop& to);
  // Others may join it, as long as somebody holds it.
  void Offer(const std::shared_ptr<Shared>& shared) { offered_[shared->to.server()] = shared; }

  // The bytes of unanswered puts that went to a server first.
  uint64_t PutBytes(uint64_t server) const;
  void PutBegan(uint64_t server, uint64_t bytes) { put_bytes_[server] += bytes; }
  void PutEnded(uint64_t server, uint64_t bytes);

 private:
  struct Spare {
    uint64_t server = 0;
    uint64_t incarnation = 0;
    std::unique_ptr<Channel> channel;
  };
  std::deque<Spare> spares_;  // the oldest first
  std::map<uint64_t, std::weak_ptr<Shared>> offered_;  // by server
  std::map<uint64_t, uint64_t> put_bytes_;              // by server
};

}  // namespace picket
