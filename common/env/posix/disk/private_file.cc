#include "common/env/posix/disk/private_file.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

namespace picket::posix {

bool IsExposedFile(const std::string& path) {
  struct stat file{};
  if (::stat(path.c_str(), &file) != 0) return false;
  if ((file.st_mode & (S_IROTH | S_IWOTH)) != 0) return true;
  if ((file.st_mode & (S_IRGRP | S_IWGRP)) == 0) return false;

  struct stat directory{};
  const std::string parent = path.substr(0, path.rfind('/') + 1) + ".";
  const bool of_volume =
      ::stat(parent.c_str(), &directory) == 0 && (directory.st_mode & S_ISGID) != 0 && directory.st_gid == file.st_gid;
  if (!of_volume || (file.st_gid != ::getegid() && ::group_member(file.st_gid) == 0)) return true;
  // The files of a Secret belong to root, and only the group lets the pod read them.
  if (file.st_uid != ::geteuid()) return file.st_uid != 0 || (file.st_mode & S_IWGRP) != 0;
  return ::chmod(path.c_str(), file.st_mode & S_IRWXU) != 0 && errno != EROFS;
}

}  // namespace picket::posix
