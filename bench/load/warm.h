// Memory that this machine has at hand. A virtual machine's host takes free memory back within seconds, and the first
// touch of each page then costs up to ten times the copy into it. That price is the host's mood, not the store's, and
// differs from minute to minute: so it is paid before the measuring begins, for baselines and store alike.
#pragma once

#include <cstdint>
#include <string>

namespace picket::bench {

// Fills so many bytes of the page cache, by a nameless file under `directory`, and frees them: they are the next ones
// that the kernel gives out. Nothing where the file system has no such files.
void WarmMemory(const std::string& directory, uint64_t bytes);

}  // namespace picket::bench
