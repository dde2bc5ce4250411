// Gets a range of a coded chunk that this server does not store: from the holder of its data fragment, or by decoding
// if that one fails or is slow. The first verified result wins, and the other is dropped with its buffers.
//
// 1. A holder is slow if it stays silent while another server answers. Silence alone may be the network's.
// 2. A holder that has failed or was overtaken is asked last for a while, so it does not delay every piece.
// 3. All such reads together hold at most kMaxBytes. Further ones wait in order, and share the progress of those ahead.
// The caller must hold no chunk lock. Runs on the chunkserver's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "chunkserver/coding/fragment_locator.h"
#include "common/rpc/transfer_watch.h"

namespace picket::cs {

class PieceFetcher {
 public:
  // A read without progress for so long is silent. A transfer first reports progress after two samples.
  static constexpr Nanos kSilentAfter = (2 * TransferWatch::kPeriod) + 100ms;
  static constexpr uint64_t kMaxBytes = 128 << 20;

  struct Request {
    uint64_t offset = 0;  // the range is as for RangeDecoder
    uint64_t size = 0;
    std::vector<uint64_t> failed_servers;  // as the client has seen them
    ProgressReport progress;
    std::string account = kUnknownAccount;
    std::function<bool()> abandoned = [] { return false; };  // then no further read begins for it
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
  Task<> CompareWithOthers(RacePtr race);
  Task<> Reserve(uint64_t bytes);

  Env& env_;
  FragmentLocator& locator_;
  ReplicaReader& reader_;
  uint64_t reserved_bytes_ = 0;
  Mono moved_;  // when a read last progressed or ended
  FifoLock queue_;
  Signal freed_;
};

}  // namespace picket::cs
