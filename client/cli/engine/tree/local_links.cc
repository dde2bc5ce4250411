#include "client/cli/engine/tree/local_links.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "client/cli/engine/copy/local_file.h"

namespace picket::cli {
namespace {

// Returns 0, or -1 with errno set.
int CreateLocalName(const PlannedItem& item, const char* path) {
  if (!item.link_to.empty()) return linkat(AT_FDCWD, item.link_to.c_str(), AT_FDCWD, path, 0);
  const client::SpecialFile& special = item.special;
  const dev_t device = makedev(special.device_major, special.device_minor);
  switch (special.kind) {
    case client::SpecialKind::kSymlink:
      return symlink(special.target.c_str(), path);
    case client::SpecialKind::kFifo:
      return mknod(path, S_IFIFO | 0600, 0);
    case client::SpecialKind::kSocket:
      return mknod(path, S_IFSOCK | 0600, 0);
    case client::SpecialKind::kCharacterDevice:
      return mknod(path, S_IFCHR | 0600, device);
    case client::SpecialKind::kBlockDevice:
      return mknod(path, S_IFBLK | 0600, device);
    default:
      errno = ENOTSUP;
      return -1;
  }
}

}  // namespace

client::Result<> MakeLocalLink(const PlannedItem& item, bool replace) {
  const std::string temporary = TemporaryNameFor(item.target);
  if (replace) unlink(temporary.c_str());
  if (CreateLocalName(item, item.target.c_str()) == 0) return {};
  if (errno != EEXIST || !replace || CreateLocalName(item, temporary.c_str()) != 0) {
    return std::unexpected(LocalError(errno, item.target));
  }
  const int error = std::rename(temporary.c_str(), item.target.c_str()) == 0 ? 0 : errno;
  // It is still there after a failure, or if both names were of one file.
  unlink(temporary.c_str());
  if (error != 0) return std::unexpected(LocalError(error, item.target));
  return {};
}

}  // namespace picket::cli
