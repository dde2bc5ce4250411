// Picket's client library. Blocking calls, thread-safe; one Client per process is enough.
//
//   auto client = picket::client::Client::Connect({.master = "127.0.0.1:7400"});
//   auto file = (*client)->Create("/logs/today", {});
//   (*file)->Write("hello\n");
//   (*file)->Close();                       // success: sealed, durable, the master has the length
//
// The options and results are in client_types.h. No third-party type appears in either.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "picket/acl.h"
#include "picket/admin.h"
#include "picket/attributes.h"
#include "picket/cancellation.h"
#include "picket/client_types.h"
#include "picket/coding.h"
#include "picket/gateways.h"
#include "picket/guards.h"
#include "picket/inspect.h"
#include "picket/links.h"
#include "picket/lock.h"
#include "picket/mirrors.h"
#include "picket/records.h"
#include "picket/replacing.h"
#include "picket/safe_clock.h"
#include "picket/snapshots.h"
#include "picket/status.h"
#include "picket/upkeep.h"
#include "picket/volumes.h"
#include "picket/watch.h"

namespace picket::client {

// A file being written by this client, which holds its write lease until Close or Abandon.
// Not closed at destruction: the lease runs out and recovery closes the file.
// One thread at a time. After a kFenced error every later call fails the same way.
class Writer {
 public:
  virtual ~Writer() = default;
  // Takes all bytes or fails; returns when they are in the send window, not when acknowledged.
  virtual Result<> Write(const void* data, size_t size) = 0;
  Result<> Write(std::string_view bytes) { return Write(bytes.data(), bytes.size()); }
  // Write without its copy: room for the next bytes, at least one, until the next call. Put some there, then Advance.
  virtual std::span<char> Space() = 0;
  // Takes the first `size` bytes of Space(), as Write does.
  virtual Result<> Advance(size_t size) = 0;
  // hflush: every byte written so far is applied on every replica, and readers see it whichever replicas fail.
  virtual Result<> Flush() = 0;
  // hsync: Flush, and on every replica's disk. Exception: for a chunk that was already sealed without a sync, a
  // replica that stays unreachable for 6 s is skipped if two others are durable.
  virtual Result<> Sync() = 0;
  // Seals the file. Success: the master has the sealed length; an overwrite has been swapped in.
  virtual Result<FileStatus> Close() = 0;
  // Gives a new file up: name and bytes go. The old content of an overwrite stays. Of an append it is
  // kInvalidArgument, and nothing happens: what was appended stays.
  virtual Result<> Abandon() = 0;
  virtual uint64_t bytes_written() const = 0;
  virtual uint64_t bytes_acknowledged() const = 0;
  // Things a user should hear about: "2 live servers for a replication factor of 3".
  virtual const std::vector<std::string>& warnings() const = 0;
  // hsync(UPDATE_LENGTH): Sync, and Hadoop's statuses, listings and block locations show the new length.
  virtual Result<> SyncAndPublishLength() = 0;
  // Replaces bytes that this writer has written, in the order given; Write goes on at the end. Each call reopens and
  // syncs the chunks that it touches, so collect the patches. An append, or a patch beyond the end, is kInvalidArgument.
  virtual Result<> Overwrite(const std::vector<FilePatch>& patches) = 0;
  // The state of the name at Create. Unset without publish_at_close.
  virtual std::optional<NameState> name_state() const = 0;
  // Close, with rules that the master applies in the same step. kUnsupported, which leaves the writer usable, if
  // name_state() is unset. After kConflict, abandon the file.
  virtual Result<Replacement> CloseReplacing(const ReplaceRules& rules) = 0;
};

// A file being written at any offset by this client, which holds its write lease until Close. A write beyond the
// end leaves a hole that reads as zeros. After a crash each block of 64 KiB is old or new on every replica;
// a power cut may take any of those that were replaced since the last Sync, in no order.
// Not closed at destruction, one thread at a time, and after a kFenced error every later call fails the same
// way, as for a Writer.
class RandomWriter {
 public:
  virtual ~RandomWriter() = default;
  // Takes all bytes or fails; returns when they are on their way, not when acknowledged.
  virtual Result<> WriteAt(uint64_t offset, const void* data, size_t size) = 0;
  Result<> WriteAt(uint64_t offset, std::string_view bytes) { return WriteAt(offset, bytes.data(), bytes.size()); }
  virtual Result<> Flush() = 0;
  virtual Result<> Sync() = 0;
  virtual Result<FileStatus> Close() = 0;
  virtual uint64_t bytes_written() const = 0;
  virtual const std::vector<std::string>& warnings() const = 0;
};

// A file open for reading: the content it had at Open, and, if it is being written, what becomes
// visible later. Overwrites after Open may not be seen (docs/protocol/reads.md, "Stale reads").
// Thread-safe; reads at different offsets may run at once.
class Reader {
 public:
  virtual ~Reader() = default;
  // Reads up to `size` bytes at `offset`; returns how many, 0 at the end. Every byte was verified
  // against its checksum; a bad replica is reported and another one is read.
  virtual Result<size_t> ReadAt(uint64_t offset, void* into, size_t size) = 0;
  // Sequential, with read-ahead; for one thread.
  virtual Result<size_t> Read(void* into, size_t size) = 0;
  // Read without its copy: the next bytes, at most 1 MiB, good until the next call of Read, Next or Seek; none at
  // the end.
  virtual Result<std::string_view> Next() = 0;
  virtual Result<> Seek(uint64_t offset) = 0;
  // Readable length now (asks a replica when the file is being written).
  virtual Result<uint64_t> Length() = 0;
  virtual const FileStatus& status() const = 0;
  // Waits up to `timeout_ms` for the next sequential bytes. True: the next Read or Next returns at once, with bytes,
  // the end or an error. False: the read continues in the background, and Read, Next and Seek would wait for it.
  virtual bool Poll(uint32_t timeout_ms) = 0;
  // ReadAt without its copy: `take` gets the bytes in order, in the caller's thread. No piece is empty, and each is
  // valid until `take` returns.
  virtual Result<size_t> ReadPiecesAt(uint64_t offset, size_t size, const std::function<void(std::string_view)>& take) = 0;
};

class Client {
 public:
  // Resolves the master's address and checks that it answers.
  // kUnavailable soon after connect_timeout_ms if no master listens: the message names the address and what to check.
  static Result<std::unique_ptr<Client>> Connect(const Options& options = {});
  virtual ~Client() = default;

  virtual Result<std::unique_ptr<Writer>> Create(std::string_view path, const CreateOptions& options) = 0;
  // Create, Write and Close in one call: the quickest way to a small file. The file appears only with all its bytes.
  // With a writer_id, a new one may be open for a while as any other, and is abandoned after a failure. When the master
  // was not heard from, the file may have been made, as with any change. `warnings` gets those of a Writer.
  virtual Result<FileStatus> WriteFile(std::string_view path, std::string_view bytes, const CreateOptions& options = {},
                                       std::vector<std::string>* warnings = nullptr) = 0;
  virtual Result<std::unique_ptr<Reader>> Open(std::string_view path) = 0;
  // Open and a read of all that is readable now, in one call: the quickest way to a small file. kInvalidArgument when
  // it has more than `max_bytes`.
  virtual Result<std::string> ReadFile(std::string_view path, uint64_t max_bytes = 64 << 20) = 0;
  // A writer that goes on at the end of a file. kLeaseHeld: somebody else is writing it.
  virtual Result<std::unique_ptr<Writer>> Append(std::string_view path, const AppendOptions& options = {}) = 0;
  // A writer at any offset.
  virtual Result<std::unique_ptr<RandomWriter>> OpenForWrite(std::string_view path,
                                                             const AppendOptions& options = {}) = 0;
  // One more appender of records to a file, which is made if it is missing (options.create is not looked at).
  // kLeaseHeld: somebody writes it in another way.
  virtual Result<std::unique_ptr<RecordAppender>> AppendRecords(std::string_view path,
                                                                const AppendOptions& options = {}) = 0;
  virtual Result<std::unique_ptr<RecordReader>> ReadRecords(std::string_view path) = 0;
  // Cuts a file that nobody is writing.
  virtual Result<FileStatus> Truncate(std::string_view path, uint64_t length, const TruncateOptions& options = {}) = 0;
  // Moves the sources' chunks to the end of the target, in their order; the sources cease to exist.
  // Chunk size and replication are the same, the target and all sources but the last one end at a chunk boundary.
  virtual Result<FileStatus> Concat(std::string_view target, const std::vector<std::string>& sources,
                                    const Conditions& conditions = {}) = 0;
  // Reads a file, replaces it by what `change` makes of it, and begins anew if somebody else was faster. So
  // no pause between reading and writing loses anybody's change. `change` runs in the caller's thread, and may
  // run several times.
  virtual Result<FileStatus> Update(std::string_view path, const UpdateFunction& change,
                                    const UpdateOptions& options = {}) = 0;

  virtual Result<FileStatus> Stat(std::string_view path) = 0;
  // One page of a directory, in the order of names; start after `start_after`. limit 0: the server's.
  virtual Result<ListPage> List(std::string_view path, std::string_view start_after = {}, uint32_t limit = 0) = 0;
  // Every entry of a directory (a file: itself), in the order of names. The master makes the next page while `visit`
  // sees this one; that runs in the caller's thread and may use the client. What changes meanwhile may show or not.
  virtual Result<> ForEachEntry(std::string_view path, const std::function<void(FileStatus&&)>& visit) = 0;
  // Without a mode: what the process's umask leaves of 0777.
  virtual Result<FileStatus> Mkdir(std::string_view path, bool parents, std::optional<uint32_t> mode = {},
                                   const Conditions& conditions = {}) = 0;
  // Stat and Mkdir of many paths, kManyInFlight of them under way at a time. Neighbours share a request; to be made, they
  // have to be of one directory for that. Each succeeds or fails for itself, in no promised order; the results are in
  // the order of the paths.
  // When the master is unavailable, what was not sent yet fails with the same error, without another wait.
  static constexpr size_t kManyInFlight = 64;
  virtual std::vector<Result<FileStatus>> StatMany(const std::vector<std::string>& paths) = 0;
  virtual std::vector<Result<FileStatus>> MkdirMany(const std::vector<std::string>& paths, bool parents,
                                                    std::optional<uint32_t> mode = {}) = 0;
  // `to` is the exact new path. With overwrite, an existing file there is replaced atomically.
  virtual Result<> Rename(std::string_view from, std::string_view to, bool overwrite = false,
                          const Conditions& conditions = {}) = 0;
  // Returns where it went: a path in the trash, or "" with skip_trash. A recursive removal needs rwx on every
  // non-empty directory in the tree.
  virtual Result<std::string> Remove(std::string_view path, const RemoveOptions& options) = 0;
  Result<std::string> Remove(std::string_view path, bool recursive, bool skip_trash = false) {
    return Remove(path, RemoveOptions{.recursive = recursive, .skip_trash = skip_trash});
  }
  virtual Result<FileStatus> SetTimes(std::string_view path, int64_t mtime_ns, const Conditions& conditions = {}) = 0;
  virtual Result<FileStatus> SetMode(std::string_view path, uint32_t mode, const Conditions& conditions = {}) = 0;
  virtual Result<FileStatus> SetOwner(std::string_view path, std::string_view owner, std::string_view group,
                                      const Conditions& conditions = {}) = 0;
  // The goal of a file; its chunks are copied or removed accordingly in the background.
  virtual Result<FileStatus> SetReplication(std::string_view path, uint32_t replication,
                                            const Conditions& conditions = {}) = 0;
  // Of a directory.
  virtual Result<FileStatus> SetDefaults(std::string_view path, const DirectoryDefaults& defaults) = 0;
  virtual Result<Summary> Summarize(std::string_view path) = 0;

  // The quotas at and below a path, and those above that it counts to, in the order of paths.
  virtual Result<std::vector<Quota>> Quotas(std::string_view path) = 0;
  // Superusers only. Returns it with the use as it is.
  virtual Result<Quota> SetQuota(std::string_view path, const QuotaChange& change) = 0;

  // Of everything at and below a path, in the order of paths, the oldest first.
  virtual Result<std::vector<Snapshot>> Snapshots(std::string_view path) = 0;
  // It holds all that writers have flushed, and they continue. An empty name: one made from the time.
  virtual Result<Snapshot> TakeSnapshot(std::string_view path, std::string_view name = {}) = 0;
  virtual Result<> RemoveSnapshot(std::string_view path, std::string_view name) = 0;

  // All of them, or the one of that name (kNotFound); in the order of names.
  virtual Result<std::vector<Xattr>> Xattrs(std::string_view path, std::string_view name = {}) = 0;
  virtual Result<> SetXattr(std::string_view path, const Xattr& xattr) = 0;
  virtual Result<> RemoveXattr(std::string_view path, std::string_view name) = 0;

  virtual Result<std::vector<ChunkInfo>> Chunks(std::string_view path) = 0;
  virtual Result<ChunkInfo> DescribeChunk(uint64_t id) = 0;
  virtual Result<ClusterInfo> Report() = 0;

  // What is lacking replicas, what is being copied, what cannot be and why.
  virtual Result<RepairInfo> Repair() = 0;

  // Shows safe mode, or changes it. kLeave: kConflict while chunks are missing.
  virtual Result<SafeModeInfo> SafeMode(SafeModeAction action = SafeModeAction::kGet) = 0;

  // The chunkserver named by its id or its address, or all that are not in service, and what needs them still.
  virtual Result<std::vector<ServerDutyInfo>> Duties(std::string_view server = {}) = 0;
  // Takes one out of service, or in again. maintenance_ms: so long it may be away. kConflict: too few would be left.
  virtual Result<ServerDutyInfo> SetDuty(std::string_view server, ServerAction action, uint64_t maintenance_ms = 0) = 0;
  // kRun: evens out what the replicas of servers take of their space, for half a minute after the last call. kPlan
  // changes nothing. `threshold`: how far from the average a server may be, as a part of its space.
  virtual Result<BalanceInfo> Balance(BalanceAction action, double threshold = 0.1, uint64_t bytes_per_second = 0) = 0;

  // The write sessions of files at and below `under` whose names the user may see; "": all of those.
  virtual Result<std::vector<LeaseInfo>> Leases(std::string_view under = {}) = 0;
  virtual Result<LeaseState> ShowLease(std::string_view path) = 0;
  // Ends the session of a stalled writer, who is fenced when this returns; with `wait` the file is closed too.
  virtual Result<Recovered> RecoverLease(std::string_view path, bool wait) = 0;

  // Of the chunkserver with that id (16 hex digits).
  virtual Result<std::vector<QuarantineEntry>> ListQuarantine(std::string_view server) = 0;
  virtual Result<std::vector<QuarantineEntry>> RestoreQuarantine(std::string_view server,
                                                                 const std::vector<std::string>& names) = 0;
  // Without names: all that may go. force: also what is the last hope of a chunk.
  virtual Result<std::vector<QuarantineEntry>> PurgeQuarantine(std::string_view server,
                                                               const std::vector<std::string>& names, bool force) = 0;
  // discard: quarantines the replicas instead of taking them over. Without chunks: all.
  virtual Result<AdoptReport> Adopt(bool discard, bool dry_run, const std::vector<uint64_t>& chunks = {}) = 0;

  // How far each chunkserver is with re-reading its replicas, and what it found. `server`: only the one with that
  // id. now: they read everything from the beginning, at the full rate.
  virtual Result<std::vector<ScrubInfo>> Scrub(std::string_view server = {}, bool now = false) = 0;
  // The data directories of the chunkserver with that id, after the action on `path`. kRemove takes no directory
  // away that has the only good replica of a chunk (kConflict), unless forced; the bytes in it stay.
  virtual Result<std::vector<DiskInfo>> Disks(std::string_view server, DiskAction action = DiskAction::kList,
                                              std::string_view path = {}, bool force = false) = 0;

  // Takes the lock of a path, whose file is made if it is missing. kLeaseHeld: others hold it, after the wait.
  // Both shared and exclusive locks need write permission.
  virtual Result<std::unique_ptr<Lock>> TakeLock(std::string_view path, const LockOptions& options = {}) = 0;
  // Is this sequencer still good? Of the master, or of the chunkserver at `server` ("host:port"). Only the
  // master knows that one is valid: a chunkserver that can't ask it says kUnavailable.
  virtual Result<SequencerState> CheckSequencer(std::string_view text, std::string_view server = {}) = 0;

  // How the files of a tree are, a page at a time: the next one goes on with the cursor of the last.
  virtual Result<FsckPage> Fsck(std::string_view path, const FsckOptions& options = {},
                                std::string_view cursor = {}) = 0;
  // Replicas of these chunks, at most 10,000, that chunkservers have in quarantine.
  virtual Result<SetAsideReplicas> FindSetAside(const std::vector<uint64_t>& chunks) = 0;
  // Moves a file to the trash because that chunk of it is lost. kConflict: it is not. Returns where it went.
  virtual Result<std::string> GiveUp(std::string_view path, uint64_t inode, uint64_t chunk,
                                     const std::vector<std::string>& gone = {}) = 0;
  // Why something is in its state: of an absolute path, a chunk's id, a chunkserver's id or address.
  virtual Result<Explanation> Explain(std::string_view subject) = 0;

  virtual const std::string& master() const = 0;
  virtual const std::string& user() const = 0;

  // The running gateways, ordered by host and port. One that has crashed stays listed for a few seconds.
  virtual Result<std::vector<GatewayInfo>> Gateways() = 0;

  // The changes at a path after options.cursor, each once and in order, also across restarts and fail-overs of the
  // master. Waits up to options.wait_ms for the first one. Without a cursor it returns the present one at once: list
  // the path after that, and watch from it, to miss nothing. The path need not exist.
  // kCursorExpired: the events after the cursor are not known; start again.
  virtual Result<WatchPage> Watch(std::string_view path, const WatchOptions& options) = 0;

  // Moves an entry of the trash, or something inside one, back to `path`, where it was. Missing parents are created in
  // the same step with the mode, owner, group and defaults that they had.
  // kConflict: another user has replaced a private parent.
  virtual Result<> RestoreFromTrash(std::string_view trash_path, std::string_view path) = 0;

  // WriteFile and ReadFile of many files, kFilesInFlight of them under way at a time, so that they share system calls
  // and syncs. Each succeeds or fails for itself, in no promised order; the results are in the order of the arguments.
  // Once the master, or for a write the cluster, is unavailable, what was not begun fails with the same error.
  static constexpr size_t kFilesInFlight = 128;
  virtual std::vector<WrittenFile> WriteFiles(const std::vector<NewFile>& files) = 0;
  // Each status is that at which the file was opened.
  virtual std::vector<Result<FileContent>> ReadFiles(const std::vector<std::string>& paths, uint64_t max_bytes_each) = 0;
  // Copies files without moving data, in the same manner: each copy shares the chunks of its source until one of them is
  // changed, and is durable on return. nullopt: nothing was done, and the file is to be read and written. That is so
  // unless the source is a closed, synced and fully replicated file without holes (docs/protocol/writes.md).
  virtual std::vector<Result<std::optional<FileStatus>>> ReflinkFiles(const std::vector<Reflink>& copies) = 0;

  // Like access(2): kPermissionDenied unless this user has all of `rights` to the path. 0 asks only whether it exists.
  static constexpr uint32_t kMayRead = 4, kMayWrite = 2, kMayExecute = 1;
  virtual Result<> Access(std::string_view path, uint32_t rights) = 0;

  // All entries, including those that the mode holds, in the order of getfacl.
  virtual Result<std::vector<AclEntry>> GetAcl(std::string_view path) = 0;
  // For the owner and superusers. A mask that is not given is computed anew.
  virtual Result<FileStatus> ChangeAcl(std::string_view path, AclChange change, const std::vector<AclEntry>& entries = {},
                                       const Conditions& conditions = {}) = 0;
  // Returns the cluster's setting, after changing it if a value is given (superusers only).
  virtual Result<NewFileGroup> NewFileGroupRule(std::optional<NewFileGroup> rule = {}) = 0;
  // The clock by which the cluster deletes what is old. Accepting is for superusers, and is durable on return.
  virtual Result<ClockStatus> SafeClock(ClockAction action = ClockAction::kShow) = 0;

  virtual Result<> RenameSnapshot(std::string_view path, std::string_view name, std::string_view new_name) = 0;
  // Whether Hadoop's tools see the directory as snapshottable while it has no snapshots. TakeSnapshot does not need it.
  virtual Result<> MarkSnapshottable(std::string_view path, bool marked) = 0;
  // One page of the changes at and below `path` between two snapshots; an empty name means the present state. A created
  // or deleted directory is one change. `cursor` is empty at first, and then that of the previous page.
  virtual Result<SnapshotDiffPage> SnapshotDiff(std::string_view path, std::string_view from, std::string_view to,
                                                std::string_view cursor) = 0;

  // The new name is durable on return, also for Symlink and Link.
  virtual Result<FileStatus> MakeNode(std::string_view path, const SpecialFile& special,
                                      const NodeOptions& options = {}) = 0;
  // As symlink(2). The target is only text: it need not exist.
  Result<FileStatus> Symlink(std::string_view target, std::string_view path, const NodeOptions& options = {}) {
    return MakeNode(path, {.kind = SpecialKind::kSymlink, .target = std::string(target)}, options);
  }
  // As link(2): gives the file `existing` the further name `path`. With overwrite, it replaces a file there atomically.
  virtual Result<FileStatus> Link(std::string_view existing, std::string_view path, bool overwrite = false) = 0;
  // The target of a symbolic link. kInvalidArgument if the path is something else.
  Result<std::string> ReadLink(std::string_view path);

  // The erasure coding policy that applies to a file or a directory.
  virtual Result<CodingInfo> GetCoding(std::string_view path) = 0;
  // For the directory's owner and superusers. Without a policy it inherits again. The change is durable on return, and
  // the files are converted in the background. Returns the policy that applies afterwards.
  virtual Result<CodingInfo> SetCoding(std::string_view path, const std::optional<CodingPolicy>& policy) = 0;

  // A view of this client under a lock, given as Lock::sequencer(). Once the lock has ended, every change through the
  // view fails with kFenced, and its writers are stopped before anybody else gets the lock. Reads go on. A view shares
  // the client's thread and connections and may outlive it; its own views are under up to 16 locks at once.
  virtual Result<std::unique_ptr<Client>> UnderLock(std::string_view sequencer) = 0;

  // Report, but the master need not count the chunks, which can take it a second.
  virtual Result<ClusterInfo> ReportServers() = 0;

  // The defaults and the coding policy that apply to a file or a directory, each with its source.
  virtual Result<DirectoryPolicy> GetPolicy(std::string_view path) = 0;
  // SetDefaults and SetCoding as one atomic change.
  virtual Result<CodingInfo> SetPolicy(std::string_view path, const DirectoryDefaults& defaults,
                                       const std::optional<CodingPolicy>& coding) = 0;

  // Whether a lock fences this client's changes, through UnderLock or an inherited one.
  virtual bool IsUnderLock() = 0;

  // From now on only the exclusive holder of `lock` can change the directory and all below it; others get kFenced. A
  // missing lock file is created. kLeaseHeld if files there are being written without the lock; `force` recovers them.
  virtual Result<Guard> SetGuard(std::string_view directory, std::string_view lock, bool force = false) = 0;
  // Returns the former guard. For superusers, and the owners of the directory, its lock or an ancestor.
  virtual Result<Guard> ClearGuard(std::string_view directory) = 0;
  // The guard that covers a path, which need not exist.
  virtual Result<std::optional<Guard>> GetGuard(std::string_view path) = 0;
  // That guard, and those whose directory or lock file is at or below the path.
  virtual Result<GuardPage> ListGuards(std::string_view path, uint64_t cursor = 0) = 0;
  // The marks of the locks at or below a path.
  virtual Result<LockMarkPage> ListLockMarks(std::string_view path, std::string_view cursor = "") = 0;
  // Sets a lock's mark to `token`, also a lower one, or removes it. Returns the former mark.
  virtual Result<std::optional<LockMark>> ResetLockMark(std::string_view lock, std::optional<uint64_t> token) = 0;

  // Like ReadFiles, for parts of files. It opens each file once, and fetches only the checksum blocks of the ranges.
  virtual std::vector<Result<std::string>> ReadRanges(const std::vector<FileRange>& ranges) = 0;
  // For a superuser, after a restore of the metadata: ends the suspension of the locks that have no mark.
  virtual Result<> ResumeLocks() = 0;

  // Brings back `source`, a file or a tree in a snapshot, at `target`, with its attributes, links and ETags. The files
  // share their chunks with the snapshot. The target must not exist, unless `overwrite` is given: then whatever differs
  // from the snapshot goes to the trash. It is not atomic, and can be repeated with `overwrite`.
  virtual Result<SnapshotRestore> RestoreSnapshot(std::string_view source, std::string_view target,
                                                  bool overwrite = false) = 0;

  // The ends of mirrors at or below a path.
  virtual Result<std::vector<MirrorEnd>> ListMirrors(std::string_view path) = 0;
  // For the directory's owner. `round_ms`: with kSucceeded, the age of the state that was copied.
  virtual Result<> ReportMirror(MirrorEvent event, const MirrorEnd& end, uint32_t round_ms = 0) = 0;
  // What S3 shows besides content and attributes, as opaque bytes: a file's ETag and checksum, or that a directory is
  // only a prefix. Empty for an ordinary directory. The owner of an exact, closed copy can give it that state.
  virtual Result<std::string> GetObjectState(std::string_view path) = 0;
  virtual Result<> SetObjectState(std::string_view path, const std::string& state) = 0;

  // Whether WriteFile could make a small file there now. It changes nothing. False gives no reason, which Create does.
  virtual Result<bool> CanWriteFile(std::string_view path, const CreateOptions& options = {}) = 0;

  // Ends the threads of this client, which its views and handles share, without waiting for the cluster. Their running
  // and later calls fail with kUnavailable. Open files and locks are left to expire. Not for use inside on_wait.
  virtual void Stop() = 0;

  // CanWriteFile, together with the state of the name.
  virtual Result<WriteCheck> CheckWriteFile(std::string_view path, const CreateOptions& options = {}) = 0;

  // To take a snapshot of a volume, give its path to TakeSnapshot.
  virtual Result<Volume> CreateVolume(std::string_view name, const VolumeOptions& options) = 0;
  virtual Result<Volume> GetVolume(std::string_view name) = 0;
  // Those that the caller may enter, including removed ones.
  virtual Result<VolumePage> ListVolumes(std::string_view cursor = "") = 0;
  virtual Result<Volume> ResizeVolume(std::string_view name, uint64_t size) = 0;
  // Deletes it for good. kLeaseHeld while it is held or granted. Returns the volume if it stays for its snapshots.
  virtual Result<std::optional<Volume>> RemoveVolume(std::string_view name) = 0;
  // The clone shares its chunks with the source, whose holder goes on. After a crash, the same call completes it.
  virtual Result<Volume> CloneVolume(std::string_view source, std::string_view name, const VolumeCloneOptions& options = {}) = 0;
  // Lets that host mount the volume with that ID, until RevokeVolume. A repetition changes nothing. kLeaseHeld while
  // somebody else has it, unless it is shared.
  virtual Result<Volume> GrantVolume(std::string_view name, std::string_view host, std::string_view id) = 0;
  // Ends the grant and the mounts with that ID, if there are any, and returns when nothing of theirs can land any more.
  virtual Result<> RevokeVolume(std::string_view name, std::string_view id) = 0;
};

// The library's version, such as "0.2.0".
std::string_view LibraryVersion();

}  // namespace picket::client
