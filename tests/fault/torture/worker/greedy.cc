#include "tests/fault/torture/worker/greedy.h"

#include <chrono>
#include <vector>

namespace picket::torture {

bool RunGreedy(client::Client& cluster, Pace& pace, const std::string& root) {
  constexpr size_t kFiles = 32;
  constexpr size_t kReadsAtOnce = 256;
  constexpr size_t kBytes = 100 << 10;
  std::vector<client::NewFile> files(kFiles);
  for (size_t i = 0; i < kFiles; ++i) {
    files[i].path = root + "/" + std::to_string(i);
    while (files[i].bytes.size() < kBytes) files[i].bytes += files[i].path + std::to_string(files[i].bytes.size());
    files[i].options.soft_limit_ms = files[i].options.hard_limit_ms = 5000;  // it may be killed with files open
  }
  cluster.WriteFiles(files);
  std::vector<std::string> paths(kReadsAtOnce);
  for (size_t i = 0; i < kReadsAtOnce; ++i) paths[i] = files[i % kFiles].path;
  while (pace.Rest(std::chrono::milliseconds(20))) {
    const auto read = cluster.ReadFiles(paths, 2 * kBytes);
    for (size_t i = 0; i < read.size(); ++i) {
      if (read[i] && !files[i % kFiles].bytes.starts_with(read[i]->bytes)) return false;
    }
  }
  return true;
}

}  // namespace picket::torture
