// The same work on files of a mounted file system, by the system's calls: for stores that are used that way. --path is
// a directory of the mount. A file counts as written when close returns; with sync, fsync before it.
#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <functional>
#include <memory>
#include <random>
#include <system_error>
#include <thread>

#include "bench/load/warm.h"
#include "bench/load/workload.h"
#include "common/env/posix/fd.h"

namespace picket::bench {
namespace {

using posix::UniqueFd;

constexpr size_t kCallBytes = 1 << 20;
constexpr size_t kSmallBytes = 4 << 10;

std::string Failure(const std::string& what) { return what + ": " + std::generic_category().message(errno); }

// "" or what went wrong.
std::string Write(
    const std::string& path, uint64_t size, const std::vector<char>& bytes, bool sync,
    const std::function<void(uint64_t)>& written = [](uint64_t) {}) {
  UniqueFd file(::open(path.c_str(), O_CREAT | O_TRUNC | O_WRONLY | O_CLOEXEC, 0644));
  if (!file) return Failure("make " + path);
  for (uint64_t left = size; left > 0;) {
    const ssize_t n = ::write(file.get(), bytes.data(), std::min<uint64_t>(left, bytes.size()));
    if (n < 0) return Failure("write " + path);
    left -= static_cast<uint64_t>(n);
    written(static_cast<uint64_t>(n));
  }
  if (sync && ::fsync(file.get()) != 0) return Failure("sync " + path);
  return ::close(file.release()) == 0 ? "" : Failure("close " + path);
}

std::string Read(const std::string& path, std::vector<char>* into, uint64_t* total) {
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file) return Failure("open " + path);
  for (;;) {
    const ssize_t n = ::read(file.get(), into->data(), into->size());
    if (n < 0) return Failure("read " + path);
    if (n == 0) return "";
    *total += static_cast<uint64_t>(n);
  }
}

Outcome WriteLarge(const WorkloadOptions& options) {
  const std::vector<char> bytes(kCallBytes, 'x');
  WarmMemory memory(options.directory, options.bytes * options.replication);
  const Meter meter(options.servers);
  const std::string failed = Write(options.path + "/large", options.bytes, bytes, options.sync,
                                   [&](uint64_t size) { memory.Release(size * options.replication); });
  Measured measured = meter.Stop();
  measured.cpu_s -= memory.cpu_s();
  if (!failed.empty()) return std::unexpected(failed);
  measured.bytes = options.bytes;
  return measured;
}

Outcome ReadLarge(const WorkloadOptions& options) {
  std::vector<char> bytes(kCallBytes);
  uint64_t total = 0;
  const Meter meter(options.servers);
  const std::string failed = Read(options.path + "/large", &bytes, &total);
  Measured measured = meter.Stop();
  if (!failed.empty()) return std::unexpected(failed);
  measured.bytes = total;
  return measured;
}

Outcome Small(const WorkloadOptions& options, const std::function<std::string(const std::string& path)>& once) {
  std::vector<std::vector<double>> latencies_us(options.clients);
  std::vector<std::string> failed(options.clients);
  const Meter meter(options.servers);
  {
    std::vector<std::jthread> threads;
    for (uint32_t client = 0; client < options.clients; ++client) {
      threads.emplace_back([&, client] {
        for (uint32_t i = client; i < options.operations && failed[client].empty(); i += options.clients) {
          const auto begun = std::chrono::steady_clock::now();
          failed[client] = once(options.path + "/small" + std::to_string(i));
          latencies_us[client].push_back(
              std::chrono::duration<double, std::micro>(std::chrono::steady_clock::now() - begun).count());
        }
      });
    }
  }
  Measured measured = meter.Stop();
  for (uint32_t client = 0; client < options.clients; ++client) {
    if (!failed[client].empty()) return std::unexpected(failed[client]);
    measured.latencies_us.insert(measured.latencies_us.end(), latencies_us[client].begin(), latencies_us[client].end());
  }
  measured.operations = options.operations;
  return measured;
}

Outcome WriteSmall(const WorkloadOptions& options) {
  const std::vector<char> bytes(kSmallBytes, 'x');
  return Small(options, [&](const std::string& path) { return Write(path, kSmallBytes, bytes, options.sync); });
}

Outcome ReadSmall(const WorkloadOptions& options) {
  return Small(options, [](const std::string& path) {
    std::vector<char> bytes(2 * kSmallBytes);
    uint64_t total = 0;
    std::string failed = Read(path, &bytes, &total);
    return failed.empty() && total != kSmallBytes ? path + " has " + std::to_string(total) + " bytes" : failed;
  });
}

Workload OnNames(int (*call)(const std::string& path)) {
  return [call](const WorkloadOptions& options) {
    return Small(options, [call](const std::string& path) { return call(path) == 0 ? "" : Failure(path); });
  };
}
int MakeDirectory(const std::string& path) { return ::mkdir(path.c_str(), 0755); }
int Rename(const std::string& path) { return std::rename(path.c_str(), (path + "renamed").c_str()); }
int Remove(const std::string& path) { return ::rmdir((path + "renamed").c_str()); }
int Stat(const std::string& path) {
  struct stat status;
  return ::stat(path.c_str(), &status);
}

// An operation is an entry with its attributes.
Outcome List(const WorkloadOptions& options) {
  const Meter meter(options.servers);
  const std::unique_ptr<DIR, int (*)(DIR*)> directory(::opendir(options.path.c_str()), ::closedir);
  if (!directory) return std::unexpected(Failure("list " + options.path));
  uint64_t entries = 0;
  for (struct stat status; const dirent* entry = ::readdir(directory.get()); ++entries) {
    if (::fstatat(::dirfd(directory.get()), entry->d_name, &status, 0) != 0) return std::unexpected(Failure(entry->d_name));
  }
  Measured measured = meter.Stop();
  measured.operations = entries;
  return measured;
}

// Blocks of one file, by one caller: anywhere in it, or with O_APPEND at its end.
Workload OnBlocks(int flags) {
  return [flags](const WorkloadOptions& options) -> Outcome {
    if (options.clients != 1) return std::unexpected("it has one client");
    const std::string path = options.path + "/large";
    const UniqueFd file(::open(path.c_str(), flags | O_CLOEXEC, 0644));
    if (!file) return std::unexpected(Failure("open " + path));
    std::vector<char> block(kSmallBytes, 'y');
    std::mt19937_64 random(1);
    const uint64_t bytes = uint64_t{options.operations} * kSmallBytes * options.replication;
    if (flags & O_APPEND) WarmMemory(options.directory, bytes).Release(bytes);  // as for records
    return Small(options, [&](const std::string&) {
      const auto at = static_cast<off_t>(random() % (options.bytes / kSmallBytes) * kSmallBytes);
      if (flags == O_RDONLY) return ::pread(file.get(), block.data(), kSmallBytes, at) == kSmallBytes ? "" : Failure(path);
      const bool written = ::pwrite(file.get(), block.data(), kSmallBytes, at) == kSmallBytes;
      return written && (!options.sync || ::fdatasync(file.get()) == 0) ? "" : Failure(path);
    });
  };
}

}  // namespace

std::map<std::string, Workload> MountedWorkloads() {
  return {{"mounted-write", WriteLarge},
          {"mounted-read", ReadLarge},
          {"mounted-read-copied", ReadLarge},  // a mount has no other way
          {"mounted-write-small", WriteSmall},
          {"mounted-read-small", ReadSmall},
          {"mounted-mkdir", OnNames(MakeDirectory)},
          {"mounted-stat", OnNames(Stat)},
          {"mounted-rename", OnNames(Rename)},
          {"mounted-remove", OnNames(Remove)},
          {"mounted-list", List},
          {"mounted-read-random", OnBlocks(O_RDONLY)},
          {"mounted-overwrite", OnBlocks(O_WRONLY)},
          {"mounted-append-record", OnBlocks(O_WRONLY | O_CREAT | O_APPEND)}};
}

}  // namespace picket::bench
