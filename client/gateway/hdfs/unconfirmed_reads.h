// The relayed reads that their clients have not confirmed. Such a client may have found a bad checksum, and its next
// read of the block must be verified here.
//
// I316  All loops of a gateway use one set, because the client comes back on a new connection.
// The set lives on the first loop.
#pragma once

#include <cstdint>
#include <set>

#include "client/gateway/base/loops/other_loop.h"

namespace picket::gateway {

class UnconfirmedReads {
 public:
  static constexpr size_t kMaxReads = 16384;

  explicit UnconfirmedReads(Env& env) : env_(env) {}

  // `key` stands for a client and a block, and `here` is the caller's loop. False if the read is in the set already.
  Task<bool> Add(Env* here, uint64_t key) {
    return CallOnLoop(here, &env_, [this, key] {
      if (keys_.size() >= kMaxReads) keys_.clear();
      return keys_.insert(key).second;
    });
  }
  void Confirm(Env* here, uint64_t key) {
    TellLoop(*here, env_, [this, key] { keys_.erase(key); });
  }

 private:
  Env& env_;
  std::set<uint64_t> keys_;
};

}  // namespace picket::gateway
