#include "master/operations/watch/attribute_notices.h"

#include "proto/name_leases.pb.h"

namespace picket {

void AttributeNotices::NoteInode(uint64_t number, InodeId inode, uint64_t revision,
                                 std::span<const InodeId> directories) {
  if (inodes_.size() < kMaxInodes || inodes_.contains(inode)) {
    inodes_[inode] = {.number = number, .revision = revision};
    return;
  }
  for (const InodeId directory : directories) directories_[directory] = number;
}

void AttributeNotices::Confirm(uint64_t number) {
  std::erase_if(inodes_, [number](const auto& one) { return one.second.number <= number; });
  std::erase_if(directories_, [number](const auto& one) { return one.second <= number; });
  if (rights_ <= number) rights_ = 0;
}

void AttributeNotices::AddTo(proto::NameLeaseResponse* response) const {
  for (const auto& [inode, change] : inodes_) {
    proto::NameLeaseResponse::Change* const out = response->add_changes();
    out->set_inode(inode.value);
    out->set_revision(change.revision);
  }
  for (const auto& [directory, number] : directories_) response->add_changed_directories(directory.value);
  response->set_rights_changed(rights_ != 0);
}

}  // namespace picket
