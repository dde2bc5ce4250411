// A file that another process has opened and passed over a Unix socket. It is read only from the page cache, so it
// needs no worker and no Env, and may be used and destroyed on any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "common/env/fs.h"
#include "common/env/posix/fd.h"

namespace picket::posix {

// Only ReadCached and ChangeStamp work. Null, and `fd` is closed, if the passed files of all clients in this process
// have a quarter of its limit on open files: the rest belongs to the host program.
std::shared_ptr<File> AdoptPassedFile(UniqueFd fd);

// File::ReadCached and File::ChangeStamp of a descriptor.
CacheRead ReadFromCache(int fd, uint64_t offset, std::span<std::byte> into);
uint64_t ChangeStampOf(int fd);

}  // namespace picket::posix
