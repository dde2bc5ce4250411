// Tells the kernel to drop what it has cached.
//
// A notification waits for locks that the kernel holds during requests, so it is never sent from the loop that answers
// them. Names and pages have separate threads, because a name waits for its directory's lock, and the call that holds
// that may wait for an invalidation of pages. Visits have a third thread, so that a blocked invalidation does not hold
// them up. PruneAll runs on a thread for pages, because it waits for dirty ones.
#pragma once

#include <optional>
#include <string>

#include "client/mount/fuse/device.h"
#include "client/mount/fuse/own_files.h"
#include "client/mount/types.h"
#include "common/env/posix/posix_env.h"

namespace picket::fuse {

class Invalidator final : public mount::KernelCache {
 public:
  // Further names that nobody waits for are not sent.
  static constexpr size_t kMaxQueuedNames = 65'536;

  Invalidator(PosixEnv& env, Device& device);

  void InvalidateNode(mount::NodeId node, int64_t offset, int64_t length, Fn done) override;
  void InvalidateEntry(mount::NodeId parent, std::string name, Fn done) override;
  bool Prune(mount::NodeId node) override;
  bool PruneAll() override;
  void Visit(std::string path, uint64_t inode, std::function<void(Visited)> done) override;
  bool IsVisitor(uint32_t pid) const override { return pid != 0 && pid == visitor_; }
  // While PruneAll runs, it holds a reference to the mount, so the kernel keeps the connection even after the last
  // unmount.
  bool IsPruningAll() const { return prune_all_ == PruneAllState::kRunning; }
  // Until then, visits are refused.
  void SetPlace(MountPlace place) { place_ = std::move(place); }

  // Sends no more, and waits for those under way until no data has moved for `timeout`: they may be writing back
  // dirty pages. Requests must still be answered meanwhile.
  Task<> Stop(Nanos timeout);

 private:
  enum class PruneAllState : uint8_t { kIdle, kDue, kRunning };

  Task<> RunPruneAll();

  PosixEnv& env_;
  Device& device_;
  posix::WorkerPool page_threads_;
  posix::WorkerPool name_thread_;
  MountPlace place_;
  std::atomic<uint32_t> visitor_ = 0;
  posix::WorkerPool visit_thread_;
  size_t queued_nodes_ = 0;
  size_t queued_names_ = 0;
  std::optional<bool> prunes_;
  bool prunes_all_ = true;  // as the last attempt has shown
  PruneAllState prune_all_ = PruneAllState::kIdle;
  std::atomic<bool> stopped_ = false;
};

}  // namespace picket::fuse
