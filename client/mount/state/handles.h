// The table of open files.
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "client/core/read/piece_stream.h"
#include "client/mount/state/node_table.h"

namespace picket::mount {

// A handle's latest sequential reads.
struct ReadRun {
  uint64_t end = 0;
  uint64_t bytes = 0;
  uint64_t content_changes = 0;  // the node's, at the last read
  Mono last_read;
  bool by_descriptor = false;  // the last bytes came that way
};

struct Handle {
  HandleId id = 0;
  NodeTable::Use node;
  UserRef user;
  uint32_t pid = 0;  // of who opened it
  OpenFlags flags;
  bool direct_io = false;
  bool released = false;
  bool has_written = false;
  ReadRun run = {};
  std::optional<PieceStream> ahead = {};
  CarriedLocks locks = {};  // of who opened it

  // A change through a handle is made as its opener, whoever calls.
  void Authorize(Caller* caller) const {
    caller->user = user;
    caller->locks = locks;
    caller->by_path.reset();
  }
};

using HandleRef = std::shared_ptr<Handle>;

class Handles {
 public:
  explicit Handles(NodeTable& nodes) : nodes_(nodes) {}

  HandleRef Add(NodeRef node, const Caller& caller, OpenFlags flags) {
    auto handle =
        std::make_shared<Handle>(NewId(), NodeTable::Use(nodes_, std::move(node)), caller.user, caller.pid, flags);
    handle->locks = caller.locks;
    // A further descriptor of the lock file is for taking the lock again, and must outlast its loss.
    std::erase_if(handle->locks, [&handle](const auto& lock) { return lock->inode == handle->node->key.first; });
    if (flags.read && flags.write) handle->node->active->mappable[handle->id] = handle->locks;
    Count(*handle, 1);
    return open_[handle->id] = handle;
  }
  Result<HandleRef> Get(HandleId id) const {
    const auto it = open_.find(id);
    if (it == open_.end()) return Refuse(std::errc::bad_file_descriptor, "no file is open under this handle");
    return it->second;
  }
  void Remove(Handle& handle) {
    handle.released = true;
    handle.node->active->mappable.erase(handle.id);
    Count(handle, -1);
    open_.erase(handle.id);
  }

  HandleId NewId() { return ++last_id_; }
  const std::map<HandleId, HandleRef>& all() const { return open_; }

 private:
  static void Count(const Handle& handle, int step) {
    Activity& active = *handle.node->active;
    active.handles += step;
    if (handle.flags.read) active.readers += step;
    if (handle.flags.write) active.writers += step;
  }

  NodeTable& nodes_;
  HandleId last_id_ = 0;
  std::map<HandleId, HandleRef> open_;
};

}  // namespace picket::mount
