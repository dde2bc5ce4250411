// The object that replaces an inherited one in a forked child. Thread-safe, and without a lock that a further fork
// could leave locked.
#pragma once

#include <atomic>
#include <memory>
#include <utility>

namespace picket::client {

template <class T>
class Successor {
 public:
  Successor() = default;
  ~Successor() { Reset(); }
  Successor(const Successor&) = delete;

  // Null until Offer.
  T* get() const {
    const std::shared_ptr<T>* const owner = owner_;
    return owner != nullptr ? owner->get() : nullptr;
  }
  // The first offer is kept.
  void Offer(std::shared_ptr<T> object) {
    auto* const offered = new std::shared_ptr<T>(std::move(object));
    std::shared_ptr<T>* none = nullptr;
    if (!owner_.compare_exchange_strong(none, offered)) delete offered;
  }
  // REQUIRES: no other thread uses this.
  void Reset() { delete owner_.exchange(nullptr); }

 private:
  std::atomic<std::shared_ptr<T>*> owner_ = nullptr;
};

}  // namespace picket::client
