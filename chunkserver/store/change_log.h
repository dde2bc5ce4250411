// The chunks whose replica changed since the last heartbeat that the master has answered. Bounded by
// the number of chunks: only the present state is ever told.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "chunkserver/fence/refusal_log.h"
#include "chunkserver/store/chunk_ids.h"
#include "common/base/ids.h"
#include "common/base/probe_chunk.h"

namespace picket::cs {

class ChangeLog {
 public:
  struct Changes {
    std::set<ChunkId> changed;
    std::set<ChunkId> removed;
  };
  void Changed(ChunkId chunk) {
    if (IsProbeChunk(chunk)) return;
    removed_.Erase(chunk);
    changed_.Insert(chunk);
    for (const auto& copy : copies_) copy->Changed(chunk);
    if (on_changed_) on_changed_(chunk);
  }
  void Removed(ChunkId chunk) {
    changed_.Erase(chunk);
    removed_.Insert(chunk);
    for (const auto& copy : copies_) copy->Removed(chunk);
  }
  void OnChanged(std::function<void(ChunkId)> call) { on_changed_ = std::move(call); }
  // `copy` is told of every change from now on.
  void AddCopy(std::shared_ptr<ChangeLog> copy) { copies_.push_back(std::move(copy)); }
  void RemoveCopy(const std::shared_ptr<ChangeLog>& copy) { std::erase(copies_, copy); }
  // At most `limit` of each; the rest stays for the next time.
  Changes Take(size_t limit) { return {changed_.Take(limit), removed_.Take(limit)}; }
  // The heartbeat failed. What has changed since wins.
  void PutBack(Changes old) {
    for (ChunkId c : old.changed) {
      if (!removed_.Contains(c)) changed_.Insert(c);
    }
    for (ChunkId c : old.removed) {
      if (!changed_.Contains(c)) removed_.Insert(c);
    }
  }
  bool empty() const { return size() == 0; }
  size_t size() const { return changed_.size() + removed_.size(); }
  // The chunks above `after`, up to and with `last`, that have changed or were removed.
  std::set<ChunkId> Between(ChunkId after, ChunkId last) const {
    std::set<ChunkId> out;
    changed_.CopyRange(after, last, &out);
    removed_.CopyRange(after, last, &out);
    return out;
  }
  // They go to the master with the same heartbeat.
  RefusalLog& refusals() { return refusals_; }

 private:
  RefusalLog refusals_;
  ChunkIds changed_;
  ChunkIds removed_;
  std::vector<std::shared_ptr<ChangeLog>> copies_;
  std::function<void(ChunkId)> on_changed_;
};

}  // namespace picket::cs
