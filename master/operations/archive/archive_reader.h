// Reads the metadata archive on one chunkserver, for a master that continues it and for a restore.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "common/rpc/client.h"
#include "master/operations/archive/archive_format.h"

namespace picket {

// The size of each file.
using ArchiveListing = std::map<ArchiveName, uint64_t>;
ArchiveListing ListingOf(const google::protobuf::RepeatedPtrField<proto::ArchiveFile>& files);
std::optional<ArchiveName> NewestFile(const ArchiveListing& files, uint64_t timeline, ArchiveName::Kind kind);

Task<Result<proto::ReadArchiveResponse>> ReadArchive(Channel* server, const ClusterSecret* secret,
                                                     proto::ReadArchiveRequest request);

// What one server should have: a base, and the log up to at least `revision`.
struct ArchiveCopy {
  Endpoint server;
  ArchiveKey key;
  ArchiveName base;
  uint64_t revision = 0;
};

// The frames of one file. The channel and the secret must outlive it.
class FrameReader {
 public:
  FrameReader(Channel& server, const ClusterSecret& secret, const ArchiveKey& key, ArchiveName name, uint64_t size)
      : server_(server), secret_(secret), cipher_(key, name), name_(name), size_(size) {}

  // Nothing at the end, and for a last frame that a crash has cut short. kCorrupt for other damage.
  Task<Result<std::optional<proto::ArchiveFrame>>> Next();
  // kCorrupt unless the file ends with a whole frame.
  Task<Result<proto::ArchiveFrame>> Last();

 private:
  // Valid until the next call. Reads ahead.
  Task<Result<std::string_view>> Fetch(uint64_t offset, size_t size);
  Task<Result<proto::ArchiveFrame>> OpenAt(uint64_t offset, size_t sealed_bytes);

  Channel& server_;
  const ClusterSecret& secret_;
  const FrameCipher cipher_;
  const ArchiveName name_;
  const uint64_t size_;
  uint64_t next_ = 0;
  std::string buffer_;
  uint64_t buffer_offset_ = 0;
};

}  // namespace picket
