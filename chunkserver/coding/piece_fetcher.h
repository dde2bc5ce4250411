// Gets a range of a coded chunk that this server does not store: from the holder of its data fragment, or by decoding
// if that one fails or is slow. The first verified result wins, and the other is dropped with its buffers.
//
// 1. A holder that has failed or was overtaken is asked last for a while, so it does not delay every piece.
// 2. All such reads together hold at most kMaxBytes; further ones wait in order.
// The caller must hold no chunk lock. Runs on the chunkserver's executor.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "chunkserver/coding/fragment_locator.h"
#include "common/rpc/transfer_watch.h"

namespace picket::cs {

class PieceFetcher {
 public:
  // A fetch or an input without progress for so long gets a rival. A transfer first reports progress after two samples,
  // and a client asks another server after a second.
  static constexpr Nanos kSilentAfter = (2 * TransferWatch::kPeriod) + 100ms;
  static constexpr uint64_t kMaxBytes = 128 << 20;

  struct Request {
    uint64_t offset = 0;  // the range is as for RangeDecoder
    uint64_t size = 0;
    std::vector<uint64_t> failed_servers;  // as the client has seen them
    ProgressReport progress;
  };

  PieceFetcher(Env& env, FragmentLocator& locator, ReplicaReader& reader)
      : env_(env), locator_(locator), reader_(reader), queue_(env), freed_(env) {}

  // After a failure it tries once more if the master knows other locations. Errors as of RangeDecoder::Decode.
  Task<Result<Blocks>> Get(FragmentLocationsPtr locations, Request request);

 private:
  struct Race;
  using RacePtr = std::shared_ptr<Race>;
  enum class Way : uint8_t { kFetch, kDecode };

  Task<Result<Blocks>> Attempt(FragmentLocationsPtr locations, Request request);
  void Start(const RacePtr& race, Way way);
  Task<> Run(RacePtr race, Way way);
  Task<> Reserve(uint64_t bytes);

  Env& env_;
  FragmentLocator& locator_;
  ReplicaReader& reader_;
  uint64_t reserved_bytes_ = 0;
  FifoLock queue_;
  Signal freed_;
};

}  // namespace picket::cs
