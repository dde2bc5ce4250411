#include "chunkserver/coding/stripe_gatherer.h"
#include "common/rpc/peer_policy.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace picket::cs {

struct StripeGatherer::Arrivals final : ProgressSink {
  Arrivals(Env& e, ProgressReport to) : env(e), caller(std::move(to)), arrived(e) {}
  void OnProgress(uint64_t source) override {
    moved[source] = env.Now();
    NoteSignOfLife();
    caller();
  }

  void NoteSignOfLife() {
    if (first_sign) return;
    first_sign = env.Now();
    arrived.NotifyAll();
  }

  Env& env;
  const ProgressReport caller;
  std::optional<Mono> first_sign;  // of any other server
  std::map<size_t, Mono> moved;    // by source: when its read began or last progressed
  Signal arrived;
  std::vector<std::pair<size_t, Result<Blocks>>> reads;  // by source
};

StripeGatherer::StripeGatherer(std::shared_ptr<FragmentInputs> from, Stripe stripe, uint32_t except,
                               InputOptions options)
    : from_(std::move(from)),
      stripe_(stripe),
      options_(std::move(options)),
      arrivals_(std::make_shared<Arrivals>(from_->reader().env(), options_.progress)),
      untried_(from_->Ranked(options_)) {
  std::erase_if(untried_, [&](size_t source) { return from_->IndexOf(source) == except; });
  for (uint32_t index = 0; index < from_->of().code.data; ++index) {
    if (index == except || stripe_.SizeIn(from_->of(), index) > 0) continue;
    taken_.insert(index);
    inputs_.emplace_back().part.index = index;
  }
}

Task<bool> StripeGatherer::Gather(size_t count) {
  const auto is_late = [](const auto& entry) { return entry.second.late; };
  for (TakeArrivals(); inputs_.size() < count; TakeArrivals()) {
    while (taken_.size() < count + static_cast<size_t>(std::ranges::count_if(reading_, is_late))) {
      if (!StartNext()) break;
    }
    if (reading_.empty()) co_return false;
    if (arrivals_->reads.empty()) co_await AwaitNews();
  }
  for (const auto& [source, reading] : reading_) {
    if (reading.late) from_->reader().NoteSlow(from_->AddressOf(source).server);
  }
  co_return true;
}

Mono StripeGatherer::LateAt(size_t source) const {
  // While no server has sent anything, the silence may be the network's.
  const Mono begun =
      std::min(arrivals_->first_sign.value_or(Mono::max()), reading_.at(source).since + kLongestRoundTrips);
  const Mono silent_at = std::max(arrivals_->moved.at(source), begun) + options_.hedge_after;
  if (remote_inputs_ < reading_.size()) return silent_at;
  const Nanos late_after = std::max(options_.hedge_after, peer_policy::kLateInputFactor * longest_read_);
  return std::min(silent_at, reading_.at(source).since + late_after);
}

Task<> StripeGatherer::AwaitNews() {
  Env& env = from_->reader().env();
  std::optional<size_t> first;
  for (const auto& [source, reading] : reading_) {
    if (!reading.late && (!first || LateAt(source) < LateAt(*first))) first = source;
  }
  if (!first || options_.hedge_after == 0ns || untried_.empty()) {
    co_await arrivals_->arrived.Wait();
  } else if (const Nanos left = LateAt(*first) - env.Now(); left > 0ns) {
    std::ignore = co_await arrivals_->arrived.WaitFor(left);
  } else {
    env.Reached("decode_hedged");
    reading_.at(*first).late = true;
  }
}

bool StripeGatherer::StartNext() {
  const auto next =
      std::ranges::find_if(untried_, [&](size_t source) { return !taken_.contains(from_->IndexOf(source)); });
  if (next == untried_.end()) return false;
  const size_t source = *next;
  untried_.erase(next);
  taken_.insert(from_->IndexOf(source));
  reading_[source].since = arrivals_->moved[source] = from_->reader().env().Now();
  from_->reader().env().Spawn(ReadInto(arrivals_, from_, source, stripe_, options_));
  return true;
}

Task<> StripeGatherer::ReadInto(std::shared_ptr<Arrivals> arrivals, std::shared_ptr<FragmentInputs> from, size_t source,
                                Stripe stripe, InputOptions options) {
  options.progress = {.sink = arrivals, .id = source};
  auto blocks = co_await from->Read(source, stripe, std::move(options));
  arrivals->reads.emplace_back(source, std::move(blocks));
  arrivals->arrived.NotifyAll();
}

void StripeGatherer::TakeArrivals() {
  for (auto& [source, blocks] : std::exchange(arrivals_->reads, {})) {
    const uint32_t index = from_->IndexOf(source);
    const Nanos took = from_->reader().env().Now() - reading_.extract(source).mapped().since;
    if (blocks && blocks->cost.remote_reads > 0) {
      arrivals_->NoteSignOfLife();
      ++remote_inputs_;
      longest_read_ = std::max(longest_read_, took);
    }
    if (blocks) {
      inputs_.push_back({.part = {.index = index, .blocks = std::move(*blocks)}, .source = source});
    } else {
      taken_.erase(index);
      failures_.push_back(std::move(blocks).error());
    }
  }
}

}  // namespace picket::cs
