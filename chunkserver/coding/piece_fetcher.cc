#include "chunkserver/coding/piece_fetcher.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "common/base/mutation.h"

namespace picket::cs {
namespace {

// The error of a decoding names only its inputs. This adds the piece's own holder, and the fragments without a server.
Error WithAllLosses(Error error, const std::optional<Error>& of_fetch, const proto::LocateFragmentsResponse& answer) {
  if (error.detail != ErrorDetail::kTooFewFragments) return error;
  if (of_fetch && of_fetch->message != error.message) error.message += "; " + of_fetch->message;
  for (const auto& absent : answer.absent()) {
    error.message += fmt::format("; fragment {} is missing", absent.index());
    for (const proto::Hop& hop : absent.last_on()) {
      error.message += fmt::format(" from server {} ({}:{})", ToHex(hop.server()), hop.host(), hop.port());
    }
  }
  return error;
}

}  // namespace

struct PieceFetcher::Race final : ProgressSink {
  struct Runner {
    bool started = false;
    std::optional<Error> error;
    bool running() const { return started && !error; }
  };

  explicit Race(PieceFetcher& f) : fetcher(f), news(f.env_) {}
  void OnProgress(uint64_t way) override {
    fetcher.moved_ = fetcher.env_.Now();
    if (static_cast<Way>(way) == Way::kFetch) fetch_moved = fetcher.moved_;
    request.progress();
  }
  Runner& RunnerOf(Way way) { return way == Way::kFetch ? fetch : decode; }

  PieceFetcher& fetcher;
  FragmentLocationsPtr locations;
  Request request;
  Runner fetch;
  Runner decode;
  std::optional<Mono> fetch_moved;  // unset while it waits for memory
  int waiting_for_memory = 0;
  bool comparing = false;
  bool holder_is_slow = false;
  std::optional<Blocks> won;
  std::optional<Way> winner;
  Signal news;
};

Task<> PieceFetcher::Reserve(uint64_t bytes) {
  const auto turn = co_await queue_.Lock();
  while (reserved_bytes_ > 0 && reserved_bytes_ + bytes > kMaxBytes) co_await freed_.Wait();
  reserved_bytes_ += bytes;
}

void PieceFetcher::Start(const RacePtr& race, Way way) {
  race->RunnerOf(way).started = true;
  env_.Spawn(Run(race, way));
}

Task<> PieceFetcher::Run(RacePtr race, Way way) {
  RangeDecoder& decoder = race->locations->decoder;
  const uint64_t offset = race->request.offset;
  const uint64_t size = race->request.size;
  const uint64_t bytes = way == Way::kFetch ? size : size * (decoder.of().code.data + 1);
  ++race->waiting_for_memory;
  co_await Reserve(bytes);
  --race->waiting_for_memory;
  if (race->request.abandoned()) {
    env_.Reached("coded_read_abandoned");
    race->RunnerOf(way).error = Error(Code::kConnectionLost, "the reader has gone");
  } else if (!race->winner) {
    InputOptions options;
    options.progress = {.sink = race, .id = static_cast<uint64_t>(way)};
    options.for_client = true;
    options.account = race->request.account;
    options.hedge_after = kSilentAfter;
    options.avoid = race->request.failed_servers;
    Result<Blocks> blocks;
    if (way == Way::kFetch) {
      race->fetch_moved = env_.Now();
      blocks = co_await decoder.Fetch(offset, size, std::move(options));
    } else {
      blocks = co_await decoder.Decode(offset, size, std::move(options));
    }
    if (!blocks) {
      race->RunnerOf(way).error = std::move(blocks).error();
    } else if (!race->winner) {
      race->won = std::move(*blocks);
      race->winner = way;
    }
  }
  reserved_bytes_ -= bytes;
  moved_ = env_.Now();
  freed_.NotifyAll();
  race->news.NotifyAll();
}

Task<> PieceFetcher::CompareWithOthers(RacePtr race) {
  const std::optional<Mono> moved = race->fetch_moved;
  const FragmentLayout layout = race->locations->of().layout();
  InputOptions options;
  options.for_client = true;
  options.account = race->request.account;
  options.avoid = race->request.failed_servers;
  co_await race->locations->decoder.AwaitOtherServer(layout.FragmentAt(race->request.offset), std::move(options));
  race->comparing = false;
  race->holder_is_slow = race->fetch_moved == moved;
  race->news.NotifyAll();
}

Task<Result<Blocks>> PieceFetcher::Attempt(FragmentLocationsPtr locations, Request request) {
  const auto race = std::make_shared<Race>(*this);
  race->locations = locations;
  race->request = std::move(request);

  const uint32_t index = locations->of().layout().FragmentAt(race->request.offset);
  const std::vector<uint64_t>& failed = race->request.failed_servers;
  bool has_holder = false;
  const proto::Hop* holder = nullptr;  // the first that is not to be avoided
  for (const proto::FragmentSource& source : locations->answer.fragments()) {
    if (source.index() != index) continue;
    has_holder = true;
    const bool slow = reader_.WasSlow(source.server()) && !PICKET_MUTANT(coded_read_avoids);
    if (holder == nullptr && !slow && std::ranges::find(failed, source.server().server()) == failed.end()) {
      holder = &source.server();
    }
  }

  Start(race, holder != nullptr ? Way::kFetch : Way::kDecode);
  while (!race->winner) {
    const Mono now = env_.Now();
    const Nanos silent_for = race->decode.started || race->comparing ? 0ns : now - race->fetch_moved.value_or(now);
    if (!race->decode.started && (race->fetch.error || race->holder_is_slow)) {
      race->request.progress();
      Start(race, Way::kDecode);
      continue;
    }
    if (silent_for >= kSilentAfter) {
      race->comparing = true;
      env_.Spawn(CompareWithOthers(race));
      continue;
    }
    if (!race->fetch.started && race->decode.error && has_holder) Start(race, Way::kFetch);
    if (!race->fetch.running() && !race->decode.running()) {
      co_return Fail(WithAllLosses(*race->decode.error, race->fetch.error, locations->answer));
    }
    std::ignore = co_await race->news.WaitFor(kSilentAfter - silent_for);
    if (race->waiting_for_memory > 0 && moved_ > now) race->request.progress();
  }
  env_.Reached(race->winner == Way::kFetch ? "coded_read_fetched" : "coded_read_decoded");
  if (race->winner == Way::kDecode) {
    if (holder != nullptr && race->fetch.running()) reader_.NoteSlow(*holder);
    locator_.Doubt(*locations);
  }
  co_return std::move(*race->won);
}

Task<Result<Blocks>> PieceFetcher::Get(FragmentLocationsPtr locations, Request request) {
  auto blocks = co_await Attempt(locations, request);
  if (blocks || request.abandoned()) co_return blocks;
  const FragmentLocationsPtr newer = co_await locator_.Newer(locations);
  if (!newer) co_return blocks;
  env_.Reached("coded_read_relocated");
  co_return co_await Attempt(newer, std::move(request));
}

}  // namespace picket::cs
