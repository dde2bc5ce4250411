// Picket with the semantics of HDFS, for bindings to Hadoop. A Session runs the same rules as the gateway, so its
// results and exceptions are those of hdfs:// (docs/hdfs.md). Its calls block, and are thread-safe.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "picket/client.h"

namespace picket::client::hadoop {

// What HDFS would throw.
struct Exception {
  std::string class_name;  // "java.io.FileNotFoundException"
  std::string message;     // HDFS's first words, then Picket's; advice names the settings fs.picket.*
};
template <class T = void>
using Outcome = std::expected<T, Exception>;

struct SessionSettings {
  Options client = {};                       // the groups are those of its user, and the umask does not apply
  std::string local_host = {};               // replicas on this host are preferred
  bool trash = true;                         // Delete moves into Picket's trash
  std::vector<std::string> sequencers = {};  // see Client::UnderLock
  // Asked every 100 ms in a thread that waits in a call of the session, or of one of its readers and writers. False
  // ends the call with a timeout, but the call may still take effect. A reader can then be used further. A writer
  // should only be closed, and its file has a prefix of what was written.
  std::function<bool()> keep_waiting = {};
  bool escape_colons = false;  // a colon in a name is shown as "~u003A", because Hadoop's Path cannot have one
};

struct FileInfo {
  uint64_t file_id = 0;
  uint64_t length = 0;
  bool directory = false;
  uint32_t replication = 0;
  uint64_t block_size = 0;
  int64_t mtime_ms = 0;
  int64_t atime_ms = 0;
  uint32_t permission = 0;
  std::string owner;
  std::string group;
  std::string link_target;  // empty unless it is a symbolic link
  bool has_acl = false;
  bool snapshottable = false;
};

struct Block {
  struct Server {
    std::string host;
    std::string address;  // "host:port"
    std::string rack;     // "/default-rack"
  };
  uint64_t offset = 0;
  uint64_t length = 0;
  bool hole = false;  // it reads as zeros, and has no servers
  std::vector<Server> servers = {};
};

struct Listing {
  struct Entry {
    std::string name;
    FileInfo info;
    std::vector<Block> blocks = {};  // none of a file that the user may not read
  };
  bool more = false;
  std::vector<Entry> entries = {};
};

struct Checksum {
  uint32_t bytes_per_crc = 0;
  uint64_t crcs_per_block = 0;
  std::string sum;  // an MD5; if composite, a big-endian CRC32C, or nothing for no bytes
};

struct Usage {
  struct Counts {
    uint64_t length = 0;
    uint64_t files = 0;
    uint64_t directories = 0;
    uint64_t space = 0;
  };
  Counts total;
  Counts in_snapshots;  // a part of the total
  std::string coding_policy;
  int64_t name_quota = -1;
  int64_t space_quota = -1;
};

struct AclStatus {
  FileInfo info;
  std::vector<AclEntry> entries;  // those that the permission does not hold
};

struct DiffEntry {
  std::string label;  // "M", "+", "-" or "R"
  std::string path;
  std::string target;  // of a rename
};

struct ServerDefaults {
  std::string user;  // as whom the cluster sees the session
  uint64_t block_size = 0;
  uint32_t bytes_per_crc = 0;
  uint32_t packet_bytes = 0;
  uint32_t replication = 0;
  uint32_t buffer_bytes = 0;
  uint32_t storage_policy = 0;
};

struct Capacity {
  uint64_t total_bytes = 0;
  uint64_t used_bytes = 0;
  uint64_t remaining_bytes = 0;
};

struct CreateSettings {
  bool sync_on_close = true;
  bool may_create = true;  // false: the path must exist
  bool overwrite = false;  // the old file goes at once
  bool parents = false;
  uint32_t mode = 0644;
  uint32_t unmasked = 0;     // the mode before the umask, if one was applied
  uint32_t replication = 0;  // 0: the default
  uint64_t block_size = 0;   // 0: the default; else rounded up to a power of two
};

struct InputFile {
  std::unique_ptr<Reader> reader;
  FileInfo info;
  uint64_t readable_bytes = 0;
};

struct OutputFile {
  std::unique_ptr<Writer> writer;
  uint64_t position = 0;  // of its first byte
};

// Copies share the connection, and so do readers and writers, which may outlive the session. Paths are absolute.
class Session {
 public:
  static Outcome<Session> Connect(const SessionSettings& settings);

  Outcome<InputFile> Open(std::string_view path) const;
  // If the caller stops waiting for one of these two, the file is closed again.
  Outcome<OutputFile> Create(std::string_view path, const CreateSettings& settings) const;
  Outcome<OutputFile> Append(std::string_view path, bool sync_on_close) const;
  // For an error of the reader or writer of that path.
  Exception ExceptionOf(const Error& error, std::string_view path) const;

  // Nothing if the path does not exist.
  Outcome<std::optional<FileInfo>> GetFileInfo(std::string_view path) const;
  // One page, in the order of names. A file is its own entry, without a name.
  Outcome<Listing> GetListing(std::string_view path, std::string start_after, bool with_blocks) const;
  Outcome<std::vector<Block>> GetBlockLocations(std::string_view path, uint64_t offset, uint64_t length) const;
  // Of the first `length` bytes, which it reads.
  Outcome<Checksum> GetFileChecksum(std::string_view path, uint64_t length, bool composite) const;
  // `unmasked` is the mode before the umask, which a default ACL replaces.
  Outcome<> MakeDirectories(std::string_view path, uint32_t mode, uint32_t unmasked, bool parents) const;
  Outcome<> CreateSymlink(std::string_view path, std::string target, bool parents) const;
  Outcome<std::string> GetLinkTarget(std::string_view path) const;
  // FileSystem.rename: moves into `to` if that is a directory. False where HDFS answers false.
  Outcome<bool> Rename(std::string_view path, std::string to) const;
  // FileContext.rename: `to` is the exact name.
  Outcome<> RenameExactly(std::string_view path, std::string to, bool overwrite) const;
  // False for a missing path and for the root.
  Outcome<bool> Delete(std::string_view path, bool recursive) const;
  Outcome<> Truncate(std::string_view path, uint64_t length) const;
  Outcome<> Concat(std::string_view path, std::vector<std::string> sources) const;
  // Fences the file's writer. True if the file is closed by now.
  Outcome<bool> RecoverLease(std::string_view path) const;
  Outcome<bool> IsFileClosed(std::string_view path) const;
  Outcome<> SetPermission(std::string_view path, uint64_t mode) const;
  // An empty name is left as it is.
  Outcome<> SetOwner(std::string_view path, std::string owner, std::string group) const;
  // -1 leaves a time as it is.
  Outcome<> SetTimes(std::string_view path, int64_t mtime_ms, int64_t atime_ms) const;
  // False if the path is no file.
  Outcome<bool> SetReplication(std::string_view path, uint64_t replication) const;
  // Accepts only HOT and the empty name.
  Outcome<> SetStoragePolicy(std::string_view path, std::string name) const;
  // `rights` are the three bits of a mode.
  Outcome<> CheckAccess(std::string_view path, uint32_t rights) const;
  Outcome<Usage> GetContentSummary(std::string_view path) const;
  // Does not walk a directory with a quota, and gives all its names as files.
  Outcome<Usage> GetQuotaUsage(std::string_view path) const;
  // -1 removes a quota, and INT64_MAX leaves it as it is.
  Outcome<> SetQuota(std::string_view path, int64_t names, int64_t bytes) const;
  Outcome<AclStatus> GetAclStatus(std::string_view path) const;
  Outcome<> ChangeAcl(std::string_view path, AclChange change, std::vector<AclEntry> entries) const;
  // Those with the given names, which must exist, or all.
  Outcome<std::vector<Xattr>> GetXattrs(std::string_view path, std::vector<std::string> names) const;
  Outcome<> SetXattr(std::string_view path, std::string name, std::string value, bool may_create,
                     bool may_replace) const;
  Outcome<> RemoveXattr(std::string_view path, std::string name) const;
  Outcome<> AllowSnapshot(std::string_view path) const;
  Outcome<> DisallowSnapshot(std::string_view path) const;
  // Returns the snapshot's path. An empty name is made from the time.
  Outcome<std::string> CreateSnapshot(std::string_view path, std::string name) const;
  Outcome<> DeleteSnapshot(std::string_view path, std::string name) const;
  Outcome<> RenameSnapshot(std::string_view path, std::string name, std::string new_name) const;
  // An empty name means the present state.
  Outcome<std::vector<DiffEntry>> GetSnapshotDiffReport(std::string_view path, std::string from, std::string to) const;
  // These two describe the whole cluster, whatever the path.
  Outcome<ServerDefaults> GetServerDefaults(std::string_view path) const;
  Outcome<Capacity> GetCapacity(std::string_view path) const;

 private:
  struct Connection;
  explicit Session(std::shared_ptr<const Connection> connection) : connection_(std::move(connection)) {}

  std::shared_ptr<const Connection> connection_;
};

}  // namespace picket::client::hadoop
