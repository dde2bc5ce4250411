#include "master/namespace/locate.h"

#include <fmt/format.h>

#include "master/namespace/namespace.h"
#include "master/store/keys.h"

namespace picket {

Result<InodeId> Locate(MetaStore& store, const Path& path) {
  PICKET_TRY(CheckChangeable(path));
  InodeId at = kRootInode;
  uint32_t type = kDirectoryInode;
  for (const std::string& name : path.names()) {
    if (type != kDirectoryInode) {
      return Fail(Code::kNotDirectory, fmt::format("a directory on the way to {} is a file", path.Quoted()));
    }
    auto dentry = store.GetAs<record::Dentry>(keys::Dentry(at, name));
    if (!dentry) return Fail(dentry.error());
    if (!*dentry) return Fail(Code::kNotFound, fmt::format("{} does not exist", path.Quoted()));
    at = InodeId((*dentry)->inode());
    type = (*dentry)->type();
  }
  return at;
}

}  // namespace picket
