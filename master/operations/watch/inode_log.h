// The inodes that the latest batches have changed, in memory and the same for all watchers (I480).
//
// It follows the rows of each batch and not its events, so it also has the changes that make no event. It begins at the
// first read, so a cluster without mounts pays nothing. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "master/metadata/store/meta_store.h"

namespace picket {
namespace proto {
class WatchResponse;
}  // namespace proto

class InodeLog {
 public:
  // It also bounds the work and the size of one response.
  static constexpr size_t kMaxChanges = 4096;

  explicit InodeLog(MetaStore& store);

  // Adds one event for each inode that was changed after `revision`. kCompacted if it does not reach that far back.
  Status Read(uint64_t revision, proto::WatchResponse* response);

 private:
  struct Change {
    uint64_t revision = 0;
    uint64_t inode = 0;  // 0: somebody's right to reach any inode may have changed
    bool deleted = false;
  };

  void NoteRow(const Batch::Row& row);
  void NoteInode(uint64_t id, const Batch::Row& row);
  void Note(uint64_t inode, bool deleted = false);
  void DropUndone();

  MetaStore& store_;
  std::optional<uint64_t> complete_after_;  // a revision; unset until the first read
  std::deque<Change> changes_;              // by revision
};

}  // namespace picket
