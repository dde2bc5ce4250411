// Work that waits for one resource. The user with the least recent cost for their weight goes next, and each user's
// items keep their order. The owner decides when there is room, and charges the cost. Pure: the caller passes the time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <list>
#include <optional>
#include <utility>

#include "common/rpc/user_accounts.h"

namespace picket {

template <class Item>
class FairQueue : public UserAccounts {
 public:
  enum class Kind : uint8_t {
    kRequest,
    kStep,  // of a request that has started: it is not counted again, and no cap delays it
  };

  bool empty() const { return lines_.empty(); }
  // If there is room: counts the request and returns true, unless it must be pushed.
  bool TryStart(UserAccount& account, Mono now) {
    if (account.capped_until() > now || (!empty() && NextDue() <= now)) return false;
    Start(account, now);
    return true;
  }

  // The owner bounds the number of items.
  void Push(const Account& account, Item item, Kind kind = Kind::kRequest) {
    auto line = std::ranges::find_if(lines_, [&](const Line& l) { return l.account == account && l.kind == kind; });
    if (line == lines_.end()) line = lines_.insert(line, Line{account, kind, {}});
    line->items.emplace_back(++pushed_, std::move(item));
    AddWaiting(*account, 1);
  }

  // Removes the next item and counts it as started. Nothing if every waiting user is capped, or not `eligible`.
  template <class Eligible>
  std::optional<Item> Pop(Mono now, const Eligible& eligible) {
    const auto rank = [this](const Line& line) { return std::pair(RankOf(*line.account), line.items.front().first); };
    auto best = lines_.end();
    for (auto line = lines_.begin(); line != lines_.end(); ++line) {
      if (line->due() > now || !eligible(*line->account)) continue;
      if (best == lines_.end() || rank(*line) < rank(*best)) best = line;
    }
    if (best == lines_.end()) return std::nullopt;
    std::optional<Item> item(std::move(best->items.front().second));
    best->items.pop_front();
    AddWaiting(*best->account, -1);
    NoteChosen(*best->account);
    if (best->kind == Kind::kRequest) Start(*best->account, now);
    if (best->items.empty()) lines_.erase(best);
    return item;
  }
  std::optional<Item> Pop(Mono now) {
    return Pop(now, [](const UserAccount&) { return true; });
  }

  // From when on Pop has an item: Mono::min() if no cap applies, and Mono::max() if nothing waits.
  Mono NextDue() const {
    Mono due = Mono::max();
    for (const Line& line : lines_) due = std::min(due, line.due());
    return due;
  }

  // Calls `remove(Item&)` for each item, and removes those for which it returns true. It must not use the queue.
  template <class Remove>
  void RemoveIf(const Remove& remove) {
    lines_.remove_if([&](Line& line) {
      const size_t removed = line.items.remove_if([&](auto& entry) { return remove(entry.second); });
      AddWaiting(*line.account, -static_cast<int64_t>(removed));
      return line.items.empty();
    });
  }

 private:
  struct Line {
    Account account;
    Kind kind;
    std::list<std::pair<uint64_t, Item>> items;  // with their order of arrival; never empty

    Mono due() const { return kind == Kind::kRequest ? account->capped_until() : Mono::min(); }
  };

  std::list<Line> lines_;
  uint64_t pushed_ = 0;
};

}  // namespace picket
