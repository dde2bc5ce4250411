#include "chunkserver/coding/stripe_gatherer.h"

#include <algorithm>
#include <utility>

namespace picket::cs {

struct StripeGatherer::Arrivals {
  explicit Arrivals(Env& env) : arrived(env) {}

  Signal arrived;
  std::vector<std::pair<size_t, Result<Blocks>>> reads;  // by source
};

StripeGatherer::StripeGatherer(std::shared_ptr<FragmentInputs> from, Stripe stripe, uint32_t except,
                               InputOptions options)
    : from_(std::move(from)),
      stripe_(stripe),
      options_(std::move(options)),
      arrivals_(std::make_shared<Arrivals>(from_->reader().env())),
      untried_(from_->Ranked(options_)) {
  std::erase_if(untried_, [&](size_t source) { return from_->IndexOf(source) == except; });
  for (uint32_t index = 0; index < from_->of().code.data; ++index) {
    if (index == except || stripe_.SizeIn(from_->of(), index) > 0) continue;
    taken_.insert(index);
    inputs_.emplace_back().part.index = index;
  }
}

Task<bool> StripeGatherer::Gather(size_t count) {
  size_t hedges = 0;
  for (TakeArrivals(); inputs_.size() < count; TakeArrivals()) {
    while (taken_.size() < count + hedges) {
      if (!StartNext()) break;
    }
    if (reading_.empty()) co_return false;
    if (!arrivals_->reads.empty()) continue;
    if (options_.hedge_after == 0ns || untried_.empty()) {
      co_await arrivals_->arrived.Wait();
    } else if (!co_await arrivals_->arrived.WaitFor(options_.hedge_after)) {
      from_->reader().env().Reached("decode_hedged");
      ++hedges;
    }
  }
  if (hedges > 0) NoteOvertaken();
  co_return true;
}

void StripeGatherer::NoteOvertaken() {
  ReplicaReader& reader = from_->reader();
  for (const auto& [source, since] : reading_) {
    if (reader.env().Now() - since >= options_.hedge_after) reader.NoteSlow(from_->AddressOf(source).server);
  }
}

bool StripeGatherer::StartNext() {
  const auto next =
      std::ranges::find_if(untried_, [&](size_t source) { return !taken_.contains(from_->IndexOf(source)); });
  if (next == untried_.end()) return false;
  const size_t source = *next;
  untried_.erase(next);
  taken_.insert(from_->IndexOf(source));
  reading_[source] = from_->reader().env().Now();
  from_->reader().env().Spawn(ReadInto(arrivals_, from_, source, stripe_, options_));
  return true;
}

Task<> StripeGatherer::ReadInto(std::shared_ptr<Arrivals> arrivals, std::shared_ptr<FragmentInputs> from, size_t source,
                                Stripe stripe, InputOptions options) {
  auto blocks = co_await from->Read(source, stripe, std::move(options));
  arrivals->reads.emplace_back(source, std::move(blocks));
  arrivals->arrived.NotifyAll();
}

void StripeGatherer::TakeArrivals() {
  for (auto& [source, blocks] : std::exchange(arrivals_->reads, {})) {
    const uint32_t index = from_->IndexOf(source);
    reading_.erase(source);
    if (blocks) {
      inputs_.push_back({.part = {.index = index, .blocks = std::move(*blocks)}, .source = source});
    } else {
      taken_.erase(index);
      failures_.push_back(std::move(blocks).error());
    }
  }
}

}  // namespace picket::cs
