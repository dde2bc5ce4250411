// The options and results of the calls in client.h, which includes this header.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "picket/admin.h"
#include "picket/coding.h"
#include "picket/links.h"
#include "picket/status.h"

namespace picket::client {

struct Options {
  std::string master;                     // "host:port"; empty: $PICKET_MASTER, else the configuration file
  std::string config_file;                // empty: $PICKET_CONFIG, else ~/.config/picket/client.toml if present
  uint32_t connect_timeout_ms = 4000;     // to reach the master; one that is only stalled gets operation_timeout_ms
  uint32_t operation_timeout_ms = 90000;  // for one operation, retries and fail-over included
  std::string user;                       // empty: the OS user; with a user's credentials, the certificate's counts
  std::string group;                      // empty: the OS user's primary group
  // Called when a call has been blocked for 5 s without progress, and every 30 s after that (sooner when the cause
  // changes), with one line: "waiting for the master at HOST:PORT (5 s): ...". It runs on the thread that drives the
  // client's event loop, so it must return quickly and must not call the client.
  std::function<void(const std::string& line)> on_wait = {};
  // A credentials directory. Empty: $PICKET_CREDENTIALS, else `credentials` beside the configuration file, else what
  // `picket login` has stored for this master. With credentials, every connection uses TLS.
  std::string credentials = {};
  // Encrypts file content even if the cluster's data protection is "authenticate", as does
  // PICKET_DATA_PROTECTION=encrypt. Without credentials it has no effect.
  bool encrypt = false;
  // Threads that send, receive, encrypt and checksum file data while several streams keep the client busy: 0 to 64.
  // They start when first needed. Not set: $PICKET_IO_THREADS, else the usable cores less one, at most 16.
  std::optional<uint32_t> io_threads = {};
  // Inside `picket lock`, fences every change by its locks, as the command line does. Locks of other clusters are left
  // out, whereas Client::UnderLock fails for them. Turn it off in a program that is to outlive the job that starts it.
  bool inherit_locks = true;
};

enum class FileType : uint8_t { kFile, kDirectory };

struct FileStatus {
  std::string path;
  FileType type = FileType::kFile;
  uint64_t inode = 0;
  uint64_t length = 0;        // of what is sealed, holes included; of an open file see Reader::Length
  uint64_t stored_bytes = 0;  // of what is sealed, without holes, of one copy
  uint32_t mode = 0;          // permission bits
  std::string owner;
  std::string group;
  int64_t mtime_ns = 0;      // since the Unix epoch, UTC
  uint32_t replication = 0;  // of a directory: of new files below it; 0: as the one above says
  uint64_t chunk_size = 0;   // the same
  uint64_t chunk_count = 0;
  bool open = false;        // being written
  std::string holder;       // who holds it: a client's id, 16 hex digits; empty: nobody
  uint64_t generation = 0;  // of its last write session
  uint64_t create_revision = 0;
  uint64_t mod_revision = 0;
  std::optional<uint64_t> trash_retention_ms;  // of a directory; unset: as the one above says
  // Of what a delete moved into the trash:
  std::string trashed_from;  // the path it had
  int64_t trashed_at_ns = 0;
  int64_t trash_expires_ns = 0;  // then it goes for good
  bool has_acl = false;          // it has a default ACL, or a mask, which the group bits of `mode` then show
  SpecialFile special = {};      // of a symbolic link, FIFO, socket or device
  uint32_t link_count = 1;       // how many names it has
  int64_t ctime_ns = 0;          // the last change of content or attributes; mtime_ns before release 0.3.0
  // Why anybody may read it through S3 without a key (docs/s3.md).
  bool public_by_acl = false;     // it has S3's ACL public-read
  bool public_by_policy = false;  // its bucket's policy covers it; only known to calls that look up or list names
};

// Add this to the mode of a new file or directory to have it treated as by open(2): the process's present umask
// applies, unless the directory has a default ACL. The modes that are used when none is given include it.
inline constexpr uint32_t kApplyUmask = 1U << 31;

// A change is made only if they hold; else kConflict, with the present value in Error::mark.
struct Conditions {
  std::optional<uint64_t> if_revision;  // its create_revision: it is still the same object
  std::optional<uint64_t> if_version;   // its mod_revision: nothing in it has changed
  bool if_absent = false;               // nothing has that name
};

struct CreateOptions {
  bool overwrite = false;             // the old content stays readable until Close swaps it
  bool parents = false;               // make missing directories
  uint32_t replication = 0;           // 0: the cluster's default
  uint64_t chunk_size = 0;            // bytes, a multiple of 1 MiB, up to 1 GiB; 0: the cluster's default
  std::optional<uint32_t> mode = {};  // permission bits; unset: what the process's umask leaves of 0666
  int64_t mtime_ns = 0;               // 0: now, at close
  bool sync_on_close = true;          // Close returns only when every replica is durable
  Conditions conditions = {};         // of an overwrite, judged again when Close swaps it in
  std::string writer_id = {};   // the logical writer: restarted as the same user, it takes its session over at once
  uint32_t soft_limit_ms = 0;   // not renewed for so long, others may claim the file; 0: the cluster's
  uint32_t hard_limit_ms = 0;   // not renewed for so long, the master closes it; 0: the cluster's
  uint64_t expected_bytes = 0;  // the file's size, if known: kNoSpace at once if that exceeds a quota
  // With overwrite: the file keeps the permissions, owner, group, ACL and extended attributes of the one that it
  // replaces, and its replication factor unless one is given. A given `mode` can only take permissions away. False: it
  // is made like a new file.
  bool keep_attributes = true;
  // The file gets its name only from Close, and is discarded if its writer dies or is fenced. Without overwrite, the
  // name is reserved meanwhile: other exclusive creations fail with kAlreadyExists.
  bool publish_at_close = false;
  // With keep_attributes: a given `mode` counts only if no file is replaced.
  bool keep_mode = false;
  // Instead of keep_attributes: keeps the replication factor, and only as much else as stops others from gaining a
  // right.
  bool keep_restrictions = false;
};

struct AppendOptions {
  bool create = false;      // a missing file is made, with `made`
  CreateOptions made = {};  // of it only parents, replication, chunk_size and mode are looked at
  bool sync_on_close = true;
  Conditions conditions = {};
  std::string writer_id = {};
  uint32_t soft_limit_ms = 0;
  uint32_t hard_limit_ms = 0;
};

struct TruncateOptions {
  Conditions conditions = {};
  std::string writer_id = {};
  bool may_grow = false;  // a greater length adds a hole
};

struct RemoveOptions {
  bool recursive = false;
  bool skip_trash = false;
  Conditions conditions = {};
};

// One of the files of Client::WriteFiles.
struct NewFile {
  std::string path;
  std::string bytes;
  CreateOptions options = {};
};
struct WrittenFile {
  Result<FileStatus> status;
  std::vector<std::string> warnings = {};  // those of a Writer
};

// One of the copies of Client::ReflinkFiles.
struct Reflink {
  std::string source;
  std::string target;
  CreateOptions options = {};  // replication and chunk_size 0: those of the source; no mode: within the source's
};

// One of the ranges of Client::ReadRanges. A negative bound counts from the end, and both are clamped to the file.
struct FileRange {
  std::string path;
  int64_t begin = 0;
  int64_t end = INT64_MAX;
};

// New bytes for Writer::Overwrite.
struct FilePatch {
  uint64_t offset = 0;
  std::string bytes;
};

// A file as Client::Update or Client::ReadFiles read it.
struct FileContent {
  bool exists = false;
  std::string bytes;
  FileStatus status;  // when it exists
};
// The new content; nullopt leaves the file as it is; an error ends the update with it.
using UpdateFunction = std::function<std::expected<std::optional<std::string>, Error>(const FileContent& now)>;
struct UpdateOptions {
  CreateOptions create = {};  // of a missing file; of one that exists only the session's part matters
  int max_attempts = 64;
  uint64_t max_bytes = 64 << 20;  // of a file that is read into memory
};

struct ListPage {
  std::vector<FileStatus> entries;  // sorted by name
  bool more = false;
  bool is_file = false;  // the path is a file: entries holds itself
};

struct Summary {
  uint64_t directories = 0;
  uint64_t files = 0;
  uint64_t bytes = 0;                // lengths of files, holes included
  uint64_t stored_bytes = 0;         // of what is sealed, without holes, of one copy
  uint64_t bytes_with_replicas = 0;  // stored_bytes, times each file's goal
  CodingTotals coded = {};           // the part of stored_bytes that is erasure coded
  std::string code = {};             // of the erasure coding policy that applies; empty: none does

  // What replicas and fragments take. Quotas count bytes_with_replicas.
  uint64_t disk_bytes() const {
    return (bytes_with_replicas > coded.replicated_bytes ? bytes_with_replicas - coded.replicated_bytes : 0) +
           coded.fragment_bytes;
  }
};

struct LeaseState {
  bool open = false;  // somebody holds the file
  LeaseInfo lease;    // then
  FileStatus status;
  uint32_t lock_delay_left_ms = 0;  // a lock was not released: others are kept out for that long
};

struct Recovered {
  bool closed = false;      // false: the old writer is fenced, the file not closed yet
  uint64_t generation = 0;  // that fences the old writer
  FileStatus status;
};

}  // namespace picket::client
