#include <fmt/format.h>

#include "client/blocking/error_map.h"
#include "client/cli/engine/tree/file_checksum.h"
#include "client/cli/output/file_kind.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_walk.h"

namespace picket::cli {
namespace {

using client::Client;
using client::FileStatus;
using client::Result;

constexpr int kBlockBytes = 64 << 10;

// A chunk's digest is the CRC32C of the CRC32Cs of its blocks; ours is the CRC32C of the digests of all
// chunks, each as 4 bytes, little-endian. Equal content gives equal sums only at equal chunk sizes, so the
// name says both sizes. It tells accidents, not attackers.
std::string AlgorithmName(uint64_t chunk_size) {
  return fmt::format("CRC32C-of-{}CRC32C-of-{}CRC32C", chunk_size, kBlockBytes);
}

Result<uint32_t> Checksum(Client& client, const FileStatus& file) {
  if (file.type == client::FileType::kDirectory) {
    return client::PublicFailure(Code::kIsDirectory, "a directory has no checksum", "name files");
  }
  if (IsSpecial(file.special)) {
    return client::PublicFailure(Code::kUnsupported, fmt::format("{} has no checksum", NamesOf(file).phrase),
                                 "name regular files");
  }
  if (file.open) {
    return client::PublicFailure(Code::kConflict, "the file is being written", "try again when it is closed");
  }
  const auto chunks = client.Chunks(file.path);
  if (!chunks) return std::unexpected(chunks.error());
  for (const client::ChunkInfo& chunk : *chunks) {
    if (!chunk.sealed) {
      return client::PublicFailure(Code::kConflict, "the file is being written", "try again when it is closed");
    }
  }
  return ChecksumOfChunks(client, file, *chunks);
}

}  // namespace

int RunChecksum(Context& context, const std::vector<std::string>& args) {
  bool block_size = false;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-v,--block-size", block_size, "Also print the chunk size, as hdfs prints the block size");
  arguments.Positionals("paths", paths, 1, Arguments::kAnyNumber, "Files");
  if (auto code = arguments.Parse(args)) return *code;
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  Json entries = Json::array();
  for (const std::string& argument : paths) {
    for (const FileStatus& file : MatchesOf(context, *client, argument)) {
      const auto sum = Checksum(*client, file);
      if (!sum) {
        context.Fail(file.path, sum.error());
        continue;
      }
      context.Succeed();
      const std::string algorithm = AlgorithmName(file.chunk_size);
      const std::string hex = fmt::format("{:08x}", *sum);
      entries.push_back({{"path", file.path}, {"algorithm", algorithm}, {"checksum", hex}, {"bytes", file.length}});
      if (context.options.json) continue;
      context.out.Print("{}\t{}\t{}{}\n", context.out.Name(file.path), algorithm, hex,
                        block_size ? fmt::format("\tBlockSize={}", file.chunk_size) : "");
    }
  }
  if (context.options.json) context.out.PrintJson({{"entries", std::move(entries)}});
  return context.Finish();
}

}  // namespace picket::cli
