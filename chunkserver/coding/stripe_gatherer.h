// Collects the parts of one stripe from fragments with distinct indexes. Reads run side by side, and one that fails is
// replaced by the next source. One that is late gets a rival: it has stopped moving, or takes much longer than the
// others did. If all are slow, the links are full, and a further read would only add to that.
// A read that ends after the gatherer is dropped. Runs on the chunkserver's executor.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "chunkserver/coding/fragment_inputs.h"

namespace picket::cs {

class StripeGatherer {
 public:
  struct Input {
    StripePart part;
    std::optional<size_t> source;  // none: the fragment ends before the stripe, so its part is all padding
  };

  // Fragment `except` is not read. REQUIRES: `from` has its header.
  StripeGatherer(std::shared_ptr<FragmentInputs> from, Stripe stripe, uint32_t except, InputOptions options);

  // Returns when there are at least `count` inputs; false if the sources do not suffice.
  Task<bool> Gather(size_t count);

  const std::vector<Input>& inputs() const { return inputs_; }
  const std::vector<Error>& failures() const { return failures_; }

 private:
  static constexpr Nanos kLongestRoundTrips = 2400ms;  // to connect and to ask

  struct Arrivals;
  struct Reading {
    Mono since;
    bool late = false;
  };

  static Task<> ReadInto(std::shared_ptr<Arrivals> arrivals, std::shared_ptr<FragmentInputs> from, size_t source,
                         Stripe stripe, InputOptions options);
  bool StartNext();
  void TakeArrivals();
  // When the read of that source counts as late, if nothing more happens.
  Mono LateAt(size_t source) const;
  // Waits for an arrival, or until a read is late.
  Task<> AwaitNews();

  const std::shared_ptr<FragmentInputs> from_;
  const Stripe stripe_;
  const InputOptions options_;
  const std::shared_ptr<Arrivals> arrivals_;
  std::vector<size_t> untried_;
  std::set<uint32_t> taken_;           // indexes that have arrived or are being read
  std::map<size_t, Reading> reading_;  // by source
  size_t remote_inputs_ = 0;
  Nanos longest_read_{};  // of those
  std::vector<Input> inputs_;
  std::vector<Error> failures_;
};

}  // namespace picket::cs
