#include "bench/load/warm.h"

#include <fcntl.h>

#include <vector>

#include "common/env/posix/fd.h"

namespace picket::bench {

void WarmMemory(const std::string& directory, uint64_t bytes) {
  constexpr uint64_t kUnderWay = 64 << 20;  // in sockets and buffers
  const std::vector<char> piece(128 << 10, 'x');
  const posix::UniqueFd file(::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600));
  for (uint64_t held = 0; held < bytes + kUnderWay; held += piece.size()) {
    if (::write(file.get(), piece.data(), piece.size()) < 0) return;
  }
}

}  // namespace picket::bench
