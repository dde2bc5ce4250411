// The changes of attributes and permissions that one mount has yet to hear of. They are repeated in each response to
// its poll, until the mount confirms their number (NameLeases::Holder::cursor). No change waits for that. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <span>

#include "common/base/ids.h"

namespace picket {
namespace proto {
class NameLeaseResponse;
}  // namespace proto

class AttributeNotices {
 public:
  static constexpr size_t kMaxInodes = 256;

  // Beyond kMaxInodes, the mount is told only that something in `directories` has changed. They are the inode's
  // parents, and the inode itself if it is a directory.
  void NoteInode(uint64_t number, InodeId inode, uint64_t revision, std::span<const InodeId> directories);
  void NoteRights(uint64_t number) { rights_ = number; }
  void Confirm(uint64_t number);
  void AddTo(proto::NameLeaseResponse* response) const;

  size_t directories() const { return directories_.size(); }

 private:
  struct Change {
    uint64_t number = 0;
    uint64_t revision = 0;
  };
  std::map<InodeId, Change> inodes_;
  std::map<InodeId, uint64_t> directories_;
  uint64_t rights_ = 0;
};

}  // namespace picket
