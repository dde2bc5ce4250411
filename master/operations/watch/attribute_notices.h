// What one holder has yet to learn about changed attributes and rights. Each notice has a number from the holder's
// cursor, and stays until that is confirmed. Pure.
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

  // `directories` stand for the inode if there are too many. They are at most those in which the holder has promises.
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
