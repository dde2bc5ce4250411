// The chunks whose replica changed since the last heartbeat that the master has answered. Bounded by
// the number of chunks: only the present state is ever told.
#pragma once

#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "chunkserver/fence/refusal_log.h"
#include "common/base/ids.h"

namespace picket::cs {

class ChangeLog {
 public:
  struct Changes {
    std::set<ChunkId> changed;
    std::set<ChunkId> removed;
  };
  void Changed(ChunkId chunk) {
    now_.removed.erase(chunk);
    now_.changed.insert(chunk);
    for (const auto& copy : copies_) copy->Changed(chunk);
  }
  void Removed(ChunkId chunk) {
    now_.changed.erase(chunk);
    now_.removed.insert(chunk);
    for (const auto& copy : copies_) copy->Removed(chunk);
  }
  // `copy` is told of every change from now on.
  void AddCopy(std::shared_ptr<ChangeLog> copy) { copies_.push_back(std::move(copy)); }
  void RemoveCopy(const std::shared_ptr<ChangeLog>& copy) { std::erase(copies_, copy); }
  // At most `limit` of each; the rest stays for the next time.
  Changes Take(size_t limit) {
    Changes out;
    while (!now_.changed.empty() && out.changed.size() < limit)
      out.changed.insert(now_.changed.extract(now_.changed.begin()));
    while (!now_.removed.empty() && out.removed.size() < limit)
      out.removed.insert(now_.removed.extract(now_.removed.begin()));
    return out;
  }
  // The heartbeat failed. What has changed since wins.
  void PutBack(Changes old) {
    for (ChunkId c : old.changed) {
      if (!now_.removed.contains(c)) now_.changed.insert(c);
    }
    for (ChunkId c : old.removed) {
      if (!now_.changed.contains(c)) now_.removed.insert(c);
    }
  }
  void Clear() { now_ = Changes(); }
  bool empty() const { return now_.changed.empty() && now_.removed.empty(); }
  size_t size() const { return now_.changed.size() + now_.removed.size(); }
  // The chunks above `after`, up to and with `last`, that have changed or were removed.
  std::set<ChunkId> Between(ChunkId after, ChunkId last) const {
    std::set<ChunkId> out(now_.changed.upper_bound(after), now_.changed.upper_bound(last));
    out.insert(now_.removed.upper_bound(after), now_.removed.upper_bound(last));
    return out;
  }
  // They go to the master with the same heartbeat.
  RefusalLog& refusals() { return refusals_; }

 private:
  RefusalLog refusals_;
  Changes now_;
  std::vector<std::shared_ptr<ChangeLog>> copies_;
};

}  // namespace picket::cs
