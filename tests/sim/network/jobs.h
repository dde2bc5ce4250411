// What one client does in a network test. Everything that is read is compared with what was written.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/core/file_system.h"

namespace picket::sim {

inline constexpr uint64_t kKiB = 1 << 10;
inline constexpr uint64_t kMiB = 1 << 20;

struct TestFile {
  std::string path;
  uint64_t bytes = 0;
  uint64_t chunk_size = 0;  // 0: the cluster's default
  bool streamed = false;    // although it would fit a put
};

struct TestClient {
  TestClient(Env& e, FileSystemOptions options, size_t number) : env(e), fs(e, std::move(options)), index(number) {}

  // A path that no other client uses.
  std::string path() const { return "/client" + std::to_string(index); }

  // These return the number of bytes moved.
  Task<Result<uint64_t>> Write(TestFile file);
  Task<Result<uint64_t>> Read(TestFile file);
  // Six chunks at once, in blocks of 4 MiB, as `picket get` reads a large file from slow servers.
  Task<Result<uint64_t>> ReadRanges(TestFile file);
  Task<Result<uint64_t>> AppendRecords(std::string path, size_t count, size_t record_bytes);
  Task<Result<uint64_t>> ReadRecords(std::string path, size_t count, size_t record_bytes);
  // Whole files in batches, as `picket sync` moves them.
  Task<Result<uint64_t>> WriteSmallFiles(std::string prefix, size_t count, size_t file_bytes);
  Task<Result<uint64_t>> ReadSmallFiles(std::string prefix, size_t count, size_t file_bytes);

  Env& env;
  FileSystem fs;
  const size_t index;
  std::vector<std::string> warnings;
  std::vector<std::string> written;  // paths
};

}  // namespace picket::sim
