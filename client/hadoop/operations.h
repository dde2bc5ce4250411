// The namespace operations that Hadoop RPC, WebHDFS and the library share, with the results that the Hadoop FileSystem
// specification gives them. Each acts on `actor.path`, under `actor.conditions` if it changes something.
// Runs on one executor.
#pragma once

#include <string>
#include <vector>

#include "client/hadoop/actor.h"

namespace picket::hadoop_rules {

inline constexpr uint32_t kStickyBit = 01000;
inline constexpr uint32_t kReadRight = 4;
inline constexpr uint32_t kWriteRight = 2;
// HDFS's defaults, which clients ask for.
inline constexpr uint32_t kWritePacketBytes = 64 << 10;
inline constexpr uint32_t kFileBufferBytes = 4096;

// Names, times and modes as HDFS clients expect them.
std::string ShownName(const std::string& owner_or_group);
inline uint64_t ShownLength(const proto::FileStatus& status) {
  return std::max(status.length(), status.published_length());
}
inline uint64_t MillisOf(const proto::FileStatus& status) {
  return static_cast<uint64_t>(status.mtime_ns() / 1'000'000);
}
// Reads are not recorded, so a file shows its modification time until a client sets another.
inline uint64_t AccessMillisOf(const proto::FileStatus& status) {
  if (status.has_atime_ns()) return static_cast<uint64_t>(status.atime_ns() / 1'000'000);
  return status.type() == proto::REGULAR ? MillisOf(status) : 0;
}
inline uint32_t PermissionOf(const proto::FileStatus& status) { return status.mode() & 01777; }
// Hadoop's racks are paths.
std::string RackPath(const std::string& rack);
// The valid chunk size for a block size; 0 stays 0, which leaves it to the directory and the cluster.
uint64_t ChunkSizeFor(uint64_t block_size);

Task<Status> Stat(Actor& actor, proto::FileStatus* status);
// kNotFound for a directory too.
Task<Status> StatFile(Actor& actor, proto::FileStatus* status);
Task<Result<std::unique_ptr<FileReader>>> OpenReader(Actor& actor);
// One page. The root's listing leaves out the trash, which HDFS clients do not expect there.
Task<Status> List(Actor& actor, std::string start_after, proto::ListResponse* page);
Task<Status> MakeDirectories(Actor& actor, uint32_t mode, uint32_t unmasked, bool parents);
Task<Status> CreateSymlink(Actor& actor, std::string target, bool parents);
Task<Result<std::string>> GetLinkTarget(Actor& actor);
// FileSystem.rename: false where HDFS answers false.
Task<Result<bool>> Rename(Actor& actor, std::string to);
// FileContext.rename: the exact name, and errors.
Task<Status> RenameExactly(Actor& actor, std::string to, bool overwrite);
Task<Result<bool>> Delete(Actor& actor, bool recursive);
Task<Status> Truncate(Actor& actor, uint64_t length, ClientId holder);
Task<Status> Concat(Actor& actor, std::vector<std::string> sources);

struct NewFile {
  bool may_create = true;  // false: the path must exist
  bool overwrite = false;  // the old file goes at once
  bool parents = false;
  uint32_t mode = 0;
  uint32_t unmasked = 0;  // the mode before the umask
  uint32_t replication = 0;
  uint64_t block_size = 0;
};
// Opens a session that `holder` renews and closes.
Task<Result<proto::CreateResponse>> Create(Actor& actor, ClientId holder, NewFile file);
// Fences the file's writer. True if the file is closed by now.
Task<Result<bool>> RecoverLease(Actor& actor);

Task<Status> SetPermission(Actor& actor, uint64_t mode);
// An empty name is left as it is.
Task<Status> SetOwner(Actor& actor, std::string owner, std::string group);
// -1 leaves a time as it is.
Task<Status> SetTimes(Actor& actor, int64_t mtime_ms, int64_t atime_ms);
// Every path has HDFS's default storage policy, which keeps all replicas on disk.
inline constexpr std::string_view kHotPolicy = "HOT";
inline constexpr uint32_t kHotPolicyId = 7;
// kUnsupported for any other policy. An empty name means the default.
Status CheckStoragePolicy(std::string_view name);
Task<Status> SetStoragePolicy(Actor& actor, std::string name);
// False if the path is no file.
Task<Result<bool>> SetReplication(Actor& actor, uint64_t replication);
// `rights`: the three bits of a mode.
Task<Status> CheckAccess(Actor& actor, uint32_t rights);

struct Usage {
  proto::SummaryResponse summary;  // as in HDFS, the totals include `in_snapshots`
  int64_t name_quota = -1;
  int64_t space_quota = -1;
  std::string_view coding_policy;  // with `itemised`
};
// The space is what replicas and fragments take.
// For a directory with a quota, the names and the space are what the master enforces. Without `itemised`, such a
// directory is not walked, and all its names are given as files.
Task<Status> GetUsage(Actor& actor, bool itemised, Usage* usage);
inline constexpr int64_t kQuotaUnchanged = INT64_MAX;
// -1 removes a quota.
Task<Status> SetQuota(Actor& actor, int64_t names, int64_t bytes);

// Those with the given names, which must exist, or all.
Task<Status> GetXattrs(Actor& actor, std::vector<std::string> names, proto::XattrResponse* found);
Task<Status> SetXattr(Actor& actor, std::string name, std::string value, bool may_create, bool may_replace);
Task<Status> RemoveXattr(Actor& actor, std::string name);

struct Capacity {
  uint64_t total = 0;
  uint64_t used = 0;
  uint64_t remaining = 0;
};
// Of the live chunkservers in service.
Capacity CapacityOf(const proto::ClusterReportResponse& report);

}  // namespace picket::hadoop_rules
