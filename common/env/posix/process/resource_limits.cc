#include "common/env/posix/process/resource_limits.h"

#include <sched.h>
#include <sys/resource.h>

#include <algorithm>
#include <fstream>
#include <thread>
#include <utility>
#include <vector>

namespace picket::posix {
namespace {

// For no memory limit, cgroup v1 shows the largest multiple of the page size.
constexpr int64_t kUnlimitedFrom = int64_t{1} << 62;

// The number in a field of the file, counted from 0. Nothing for "max", -1 and a missing file.
std::optional<uint64_t> ReadCgroupNumber(const std::string& path, int field = 0) {
  std::ifstream file(path);
  int64_t number = 0;
  for (int i = 0; i <= field; ++i) file >> number;
  if (!file || number <= 0 || number >= kUnlimitedFrom) return std::nullopt;
  return static_cast<uint64_t>(number);
}

std::optional<uint64_t> CoresOfQuota(std::optional<uint64_t> quota, std::optional<uint64_t> period) {
  if (!quota || !period) return std::nullopt;
  return (*quota + *period - 1) / *period;
}

void LowerLimit(std::optional<uint64_t>* limit, std::optional<uint64_t> other) {
  if (other && (!*limit || *other < **limit)) *limit = other;
}

// The directories of this process's cgroup and its ancestors, for a controller of v1, or for v2 if that is empty. In a
// container without a cgroup namespace, only the mount point exists, and it shows the container's own cgroup.
std::vector<std::string> CgroupDirectories(const std::string& root, const std::string& controller) {
  const std::string mount = root + "/sys/fs/cgroup/" + controller;
  std::vector<std::string> directories = {mount};
  std::ifstream file(root + "/proc/self/cgroup");
  std::string id;
  std::string controllers;
  std::string path;
  while (std::getline(file, id, ':') && std::getline(file, controllers, ':') && std::getline(file, path)) {
    if (!("," + controllers + ",").contains("," + controller + ",")) continue;
    for (; path.starts_with('/'); path.erase(path.rfind('/'))) directories.push_back(mount + path);
  }
  return directories;
}

}  // namespace

CgroupLimits ReadCgroupLimits(const std::string& root) {
  CgroupLimits limits;
  for (const std::string& dir : CgroupDirectories(root, "")) {
    LowerLimit(&limits.cores, CoresOfQuota(ReadCgroupNumber(dir + "/cpu.max"), ReadCgroupNumber(dir + "/cpu.max", 1)));
    LowerLimit(&limits.memory_bytes, ReadCgroupNumber(dir + "/memory.max"));
    LowerLimit(&limits.memory_bytes, ReadCgroupNumber(dir + "/memory.high"));
  }
  for (const std::string& dir : CgroupDirectories(root, "cpu")) {
    LowerLimit(&limits.cores,
               CoresOfQuota(ReadCgroupNumber(dir + "/cpu.cfs_quota_us"), ReadCgroupNumber(dir + "/cpu.cfs_period_us")));
  }
  for (const std::string& dir : CgroupDirectories(root, "memory")) {
    LowerLimit(&limits.memory_bytes, ReadCgroupNumber(dir + "/memory.limit_in_bytes"));
  }
  return limits;
}

size_t UsableCores() {
  cpu_set_t allowed;
  // It fails if the machine has more cores than the set holds.
  const size_t cores = ::sched_getaffinity(0, sizeof allowed, &allowed) == 0 ? static_cast<size_t>(CPU_COUNT(&allowed))
                                                                             : std::thread::hardware_concurrency();
  return std::clamp<size_t>(cores, 1, ReadCgroupLimits().cores.value_or(SIZE_MAX));
}

void RaiseDescriptorLimit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  const rlim_t before = std::exchange(limit.rlim_cur, limit.rlim_max);
  if (::setrlimit(RLIMIT_NOFILE, &limit) == 0) return;
  // A hard limit above fs.nr_open is refused even if it stays as it is (setrlimit(2), EPERM).
  constexpr rlim_t kDefaultNrOpen = 1 << 20;
  limit.rlim_cur = limit.rlim_max = std::min(limit.rlim_max, kDefaultNrOpen);
  if (limit.rlim_cur > before) (void)::setrlimit(RLIMIT_NOFILE, &limit);
}

}  // namespace picket::posix
