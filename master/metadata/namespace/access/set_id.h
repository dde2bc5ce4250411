// When a file loses its set-user-ID and set-group-ID bits (I228). Picket runs no files, but `get -p` keeps the bits, so
// they must not come to stand for a user or a group that did not choose the content.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/mutation.h"
#include "master/metadata/namespace/namespace.h"

namespace picket {

inline constexpr uint32_t kSetUserId = 04000;
inline constexpr uint32_t kSetGroupId = 02000;

// Directories keep the bits. Returns whether the mode has changed.
inline bool ClearSetId(record::Inode* inode, uint32_t bits = kSetUserId | kSetGroupId) {
  if (inode->type() != kFileInode || (inode->mode() & bits) == 0 || PICKET_MUTANT(set_id_cleared)) return false;
  inode->set_mode(inode->mode() & ~bits);
  return true;
}

// As on Linux, only a superuser's writes keep the bits.
inline bool ClearSetIdOnWrite(const std::optional<record::SessionUser>& writer, record::Inode* file) {
  return !(writer && writer->superuser()) && ClearSetId(file);
}

}  // namespace picket
