// The client as coroutines: names, files and what the cluster says of itself. The blocking library
// (client/blocking) and the simulator's workloads stand on it. Runs on one Env's executor.
//
// Every operation has a deadline (FileSystemOptions::operation_timeout) and within it retries over
// reconnects, restarts of the master and time-outs; a repeated mutation bears the same MutationId, so it
// takes effect once. Errors are the master's own, or kUnavailable / kDeadlineExceeded with the address.
//
// A FileSystem is a cheap value: a client and a CallContext. Its copies share connections, the PeerTable and lease
// renewal. Each user has a client ID, mutation IDs, batches and cached locations of their own. It must outlive its calls.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/core/caller.h"
#include "client/core/cluster_admin.h"
#include "client/core/read/file_reader.h"
#include "client/core/session/lock_session.h"
#include "client/core/session/master_client.h"
#include "client/core/write/file_writer.h"
#include "client/core/write/random_writer.h"
#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/env.h"
#include "proto/client_master.pb.h"
#include "proto/guards.pb.h"
#include "proto/quota.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/xattr.pb.h"

namespace picket {
namespace proto {
class GatewaysResponse;
class WatchResponse;
}  // namespace proto

class ChunkPuts;
class ChunkReader;
class RecordAppender;
class RecordReader;
class RecordSessions;
class WriteSession;
struct OpenedSession;
struct WriteSessionOptions;

struct FileSystemOptions {
  MasterList master;
  ClientId id;                      // of this client's life, never used before; 0: drawn from Env
  std::string user;                 // who asks: owner of what it creates, and whose trash it uses
  std::string group;                // of what it creates
  std::vector<std::string> groups;  // that the user is in besides
  Nanos connect_timeout = 4s;       // for the very first contact with the master
  Nanos operation_timeout = 90s;    // for one operation; for a writer: without any progress
  std::string local_host = {};      // replicas on this host are preferred for reads and new chunks; "": none are
  uint32_t (*umask)() = nullptr;    // the present one, for implicit parents and lock files; null: there is none
  std::vector<std::string> sequencers = {};  // see proto::Caller
  uint32_t allowed_mode() const { return umask == nullptr ? 0777 : 0777 & ~umask(); }
  CallContext call() const { return {.user = user, .group = group, .groups = groups, .sequencers = sequencers}; }
};

// How a write session is asked for, whatever it is for.
struct SessionOptions {
  std::string writer_id;            // of the logical writer: after a restart it takes its own session over at once
  proto::SessionLimits limits;      // 0: the cluster's
  proto::Conditions conditions;
};

struct CreateFileOptions {
  bool overwrite = false;           // the old content stays readable until Close swaps it
  bool parents = false;             // make missing directories
  uint32_t mode = 0644;
  uint32_t umasked_bits = 0;        // see CreateRequest
  uint32_t replication = 0;         // 0: the cluster's default
  uint64_t chunk_size = 0;          // 0: the cluster's default
  int64_t mtime_ns = 0;             // 0: now, at close
  bool sync = true;                 // seals are durable on every replica before Close returns
  SessionOptions session = {};      // with overwrite, the conditions are judged again by Close
  uint64_t expected_bytes = 0;      // 0: unknown
  bool keep_attributes = false;     // of the file that an overwrite replaces
  bool hides_partial_file = false;  // for WriteFile: publish_at_close, unless the file is put whole
  // For these two, see CreateRequest.
  bool publish_at_close = false;
  proto::KeepRule keep = proto::KEEP_NOTHING;
};

struct AppendFileOptions {
  bool create = false;              // a missing file is made, with what `made` says
  CreateFileOptions made = {};      // overwrite and session are not looked at; sync and mtime_ns are of the close
  SessionOptions session = {};
};

struct WholeFile {
  std::string path;
  Buffer bytes;
  CreateFileOptions options;
};

struct FileReflink {
  std::string source;
  std::string target;
  CreateFileOptions options;  // replication and chunk size 0: the source's
};

struct TruncateOptions {
  std::string writer_id;
  proto::Conditions conditions = {};
  ClientId holder = {};             // 0: this client
};

struct RenameOptions {              // see RenameRequest
  bool overwrite = false;
  bool into_directory = false;
  bool replace_empty_directory = false;
  bool restore_parents = false;
  proto::Conditions conditions = {};
};

struct RemoveOptions {
  bool recursive = false;
  bool skip_trash = false;
  InodeId only_inode;               // see DeleteRequest
  proto::Conditions conditions = {};
};

struct WatchQuery {                 // see WatchRequest
  std::string path;
  bool recursive = false;
  std::string cursor = {};
  uint32_t wait_ms = 0;
  bool appends = false;
};

class FileSystem {
 public:
  FileSystem(Env& env, FileSystemOptions options);
  // The same client, for calls with another context.
  FileSystem As(CallContext call) const { return FileSystem(shared_, std::move(call)); }
  static constexpr size_t kMaxUsers = 4096;  // beyond it all get new client IDs; open files keep theirs

  ClientId id() const { return master_->client(); }
  Env& env() { return env_; }
  const FileSystemOptions& options() const { return options_; }  // as the client was created
  const CallContext& call() const { return call_; }
  ClusterAdmin admin() { return ClusterAdmin(this); }

  // Any request to the master, in this context. Ask may be executed many times; Change takes effect once.
  template <class Response, class Request>
  Task<Result<Response>> Ask(proto::Method method, const Request& request) {
    return master_->Read<Response>(method, request, Deadline());
  }
  template <class Response, class Request>
  Task<Result<Response>> Change(proto::Method method, Request request) {
    return master_->Mutate<Response>(method, std::move(request), Deadline(), call_.mutation ? &*call_.mutation : nullptr);
  }
  template <class Response, class Request>
  Task<Result<Response>> ChangeIf(bool changes, proto::Method method, const Request& request) {
    return changes ? Change<Response>(method, request) : Ask<Response>(method, request);
  }

  MasterClient& master() { return *master_; }
  const std::shared_ptr<ChunkReader>& chunks() { return chunks_; }
  // These open a session that `holder` renews and closes. An overwritten file is replaced at once.
  Task<Result<proto::CreateResponse>> CreateFor(ClientId holder, std::string path, const CreateFileOptions& options);
  Task<Result<proto::OpenResponse>> AppendFor(ClientId holder, std::string path);
  // Goes on at the end of a file that is open; see WriteSessionOptions::adopted_for.
  Result<std::shared_ptr<WriteSession>> StartSession(OpenedSession opened, WriteSessionOptions options);
  // The same for bytes at any offset. The client must outlive the writer. See RandomWriteSession for the flag.
  Result<std::unique_ptr<RandomWriter>> StartRandomWriter(OpenedSession opened, WriteSessionOptions options,
                                                          bool waits_for_servers);

  // First contact. kUnavailable within connect_timeout when nobody answers; every other operation
  // makes it by itself when it has not happened yet.
  Task<Status> Connect();

  Task<Result<proto::FileStatus>> Stat(std::string path);
  // kPermissionDenied unless the user has all of `rights`: 4 read, 2 write, 1 execute.
  Task<Status> Access(std::string path, uint32_t rights);
  // One page, sorted by name, after `start_after`; limit 0: the server's page size.
  Task<Result<proto::ListResponse>> List(std::string path, std::string start_after, uint32_t limit);
  // The responses as they came, for a thread that is not the loop's to parse.
  Task<Result<std::string>> StatBytes(std::string path);
  Task<Result<std::string>> ListBytes(std::string path, std::string start_after, uint32_t limit);
  // A change takes conditions; one that does not hold is kConflict, with the present value as the mark.
  Task<Result<proto::FileStatus>> Mkdir(std::string path, bool parents, uint32_t mode,
                                        proto::Conditions conditions = {}, uint32_t umasked_bits = 0);
  // These two of many paths, which live until the end. `take` is called once for each, in no promised order.
  static constexpr size_t kManyInFlight = 64;
  using TakeStatus = std::function<void(size_t index, const Result<proto::FileStatus>& status)>;
  Task<> StatMany(std::span<const std::string> paths, TakeStatus take);
  Task<> MkdirMany(std::span<const std::string> paths, bool parents, uint32_t mode, TakeStatus take,
                   uint32_t umasked_bits = 0);
  Task<Status> Rename(std::string from, std::string to, RenameOptions options);
  Task<Status> Rename(std::string from, std::string to, bool overwrite, proto::Conditions conditions = {},
                      bool restore_parents = false);
  // Returns the path in the trash, "" with skip_trash.
  Task<Result<std::string>> Remove(std::string path, RemoveOptions options);
  Task<Result<std::string>> Remove(std::string path, bool recursive, bool skip_trash, InodeId only_inode = {});
  Task<Result<proto::FileStatus>> SetMode(std::string path, uint32_t mode, proto::Conditions conditions = {});
  // An empty owner or group is left as it is.
  Task<Result<proto::FileStatus>> SetOwner(std::string path, std::string owner, std::string group,
                                           proto::Conditions conditions = {});
  Task<Result<proto::FileStatus>> SetTime(std::string path, int64_t mtime_ns, proto::Conditions conditions = {});
  // A time that is not given stays as it is.
  Task<Result<proto::FileStatus>> SetTimes(std::string path, std::optional<int64_t> mtime_ns,
                                           std::optional<int64_t> atime_ns, proto::Conditions conditions);
  Task<Result<proto::FileStatus>> SetReplication(std::string path, uint32_t replication, proto::Conditions conditions);
  // Any of them; `mutation` is set here.
  Task<Result<proto::FileStatus>> SetAttributes(proto::SetAttributesRequest request, proto::Conditions conditions = {});
  Task<Result<proto::SummaryResponse>> Summary(std::string path, bool as_charged = false);
  // The quotas above, at and below the path.
  Task<Result<proto::QuotaResponse>> ListQuotas(std::string path);
  struct LimitChange {
    std::optional<uint64_t> max;
    bool clear = false;  // with neither, the limit stays
  };
  Task<Result<proto::QuotaResponse>> SetQuota(std::string path, LimitChange names, LimitChange bytes);
  // One long poll.
  Task<Result<proto::WatchResponse>> Watch(WatchQuery query);
  Task<Result<proto::QuotaResponse>> Quota(proto::QuotaRequest request);
  Task<Result<proto::XattrResponse>> Xattr(proto::XattrRequest request);
  Task<Result<proto::XattrResponse>> GetXattrs(std::string path);
  // `must_exist`: see XattrRequest. A missing attribute is kNotFound with ErrorDetail::kNoXattr.
  Task<Status> SetXattr(std::string path, std::string name, std::string value, std::optional<bool> must_exist,
                        proto::Conditions conditions);
  Task<Status> RemoveXattr(std::string path, std::string name, proto::Conditions conditions);
  Task<Result<proto::SnapshotResponse>> Snapshot(proto::SnapshotRequest request);

  // A new file under its write session, which is renewed until the writer ends.
  Task<Result<std::unique_ptr<FileWriter>>> Create(std::string path, CreateFileOptions options);
  // Create, Write and Close, and Abandon after a failure; a small file is put whole where that can be.
  Task<Result<proto::FileStatus>> WriteFile(std::string path, Buffer bytes, CreateFileOptions options,
                                            std::vector<std::string>* warnings = nullptr);
  // Whether WriteFile could make a small file there now. False gives no reason, which Create does. It changes nothing.
  // `state` is for a caller that writes later, and gets that of the name if the master tells it. The result is then
  // also false where S3 or expiry could remove the directory or the old file meanwhile, which Create would prevent.
  Task<Result<bool>> CanWriteFile(std::string path, CreateFileOptions options,
                                  std::optional<proto::NameState>* state = nullptr);
  Task<Result<std::unique_ptr<FileReader>>> Open(std::string path);
  // All that is readable now. kInvalidArgument when that is more than `max_bytes`.
  Task<Result<Buffer>> ReadFile(std::string path, uint64_t max_bytes);
  // WriteFile and ReadFile of `count` files. `give` is called for each when its turn comes, and `take` when it is done.
  static constexpr size_t kFilesInFlight = 128;
  using TakeWritten =
      std::function<void(size_t index, const Result<proto::FileStatus>& status, std::vector<std::string> warnings)>;
  using TakeRead = std::function<void(size_t index, const proto::FileStatus& opened, const Result<Buffer>& bytes)>;
  Task<> WriteFiles(size_t count, std::function<Result<WholeFile>(size_t index)> give, TakeWritten take);
  Task<> ReadFiles(size_t count, std::function<Result<std::string>(size_t index)> give, uint64_t max_bytes,
                   TakeRead take);
  // A copy that shares the chunk of its source. Nothing: that is not possible, and nothing was done.
  using Reflinked = Result<std::optional<proto::FileStatus>>;
  Task<Reflinked> Reflink(FileReflink copy);
  using TakeReflinked = std::function<void(size_t index, const Reflinked& status)>;
  Task<> ReflinkFiles(size_t count, std::function<Result<FileReflink>(size_t index)> give, TakeReflinked take);
  // Goes on at the end of a file. Somebody else's session is kLeaseConflict, unless it may be taken over
  // (see OpenRequest). The writer can't be abandoned: what was appended stays.
  Task<Result<std::unique_ptr<FileWriter>>> OpenForAppend(std::string path, AppendFileOptions options);
  // For bytes at any offset; a session as for OpenForAppend.
  Task<Result<std::unique_ptr<RandomWriter>>> OpenForWrite(std::string path, AppendFileOptions options);
  // Cuts a file that nobody is writing. Longer than it is: kInvalidArgument.
  Task<Result<proto::FileStatus>> Truncate(std::string path, uint64_t length, TruncateOptions options);
  // Moves the sources' chunks to the end of the target, in their order; the sources cease to exist.
  Task<Result<proto::FileStatus>> Concat(std::string target, std::vector<std::string> sources,
                                         proto::Conditions conditions);

  // ---- records
  // One more appender of the file, which is made if it is missing; options.create is not looked at.
  Task<Result<std::unique_ptr<RecordAppender>>> AppendRecords(std::string path, AppendFileOptions options);
  Task<Result<std::unique_ptr<RecordReader>>> ReadRecords(std::string path);

  // ---- locks
  // The lock of a path, which is made if it is missing; renewed until it is released, lost or detached.
  Task<Result<std::shared_ptr<LockSession>>> Lock(std::string path, LockOptions options);
  // The same user under one more lock, with a client ID of its own.
  // kWrongCluster; kTokenForged for what is no sequencer.
  Task<Result<std::unique_ptr<FileSystem>>> UnderLock(std::string sequencer);
  // SET creates a missing lock file.
  Task<Result<proto::GuardResponse>> Guard(proto::GuardRequest request);
  // Of the master, or, if `server` names one, of a chunkserver.
  Task<Result<proto::CheckSequencerResponse>> CheckSequencer(std::string text, Endpoint server = {});

  // ---- leases: who writes what
  Task<Result<std::vector<proto::LeaseInfo>>> ListLeases(std::string under);
  Task<Result<proto::ListLeasesResponse>> LeasePage(std::string under, uint64_t after_inode, uint32_t limit = 0);
  Task<Result<proto::ShowLeaseResponse>> ShowLease(std::string path);
  // Ends the session of a stalled writer, who is fenced when this returns; with `wait`, the file is closed too.
  Task<Result<proto::RecoverLeaseResponse>> RecoverLease(std::string path, bool wait);

  // Every chunk of a file, uncounted replicas too, for display.
  Task<Result<std::vector<proto::ChunkLocation>>> Chunks(std::string path);
  // One page of them. `same_file`: the status from an earlier page, which then replaces the path.
  Task<Result<proto::GetFileResponse>> ChunkPage(std::string path, uint64_t first_index, uint32_t limit,
                                                 const proto::FileStatus* same_file = nullptr);
  Task<Result<proto::DescribeChunkResponse>> DescribeChunk(ChunkId chunk);
  Task<Result<proto::ClusterReportResponse>> Report();
  // The same without the counts of chunks, which can take the master a second.
  Task<Result<proto::ClusterReportResponse>> ReportServers();
  Task<Result<proto::GatewaysResponse>> Gateways(bool defaults_only = false);

 private:
  friend class Bucket;
  struct Shared;
  FileSystem(std::shared_ptr<Shared> shared, CallContext call);
  proto::OpenRequest OpenRequestOf(std::string path, proto::SessionMode mode, const AppendFileOptions& options) const;
  proto::CreateRequest CreateRequestOf(std::string path, const CreateFileOptions& options) const;
  // `failed`: a server that the file's chunks had better avoid.
  Task<Result<std::unique_ptr<FileWriter>>> Create(proto::CreateRequest request, bool sync, ServerId failed);
  Task<Result<proto::FileStatus>> WriteRequested(proto::CreateRequest request, Buffer bytes, bool sync,
                                                 std::vector<std::string>* warnings, bool hides_partial_file = false);
  // Nothing: the file was not made, and never will be by this. `failed` is set when its bytes could not be put: to the
  // server that is to blame, if any is.
  Task<Result<std::optional<proto::FileStatus>>> PutWhole(proto::CreateRequest create, Buffer bytes, bool sync,
                                                          std::optional<ServerId>* failed, std::vector<std::string>* warnings);
  Task<Result<OpenedSession>> OpenExclusive(std::string path, AppendFileOptions options, bool only_appends);
  Result<std::unique_ptr<FileWriter>> Writer(OpenedSession opened, WriteSessionOptions options);
  static constexpr Nanos kCheckTimeout = 10s;  // of one chunkserver
  Mono Deadline() { return call_.deadline.value_or(env_.Now() + options_.operation_timeout); }

  std::shared_ptr<Shared> shared_;
  Env& env_;
  const FileSystemOptions& options_;
  CallContext call_;
  std::shared_ptr<MasterClient> master_;
  std::shared_ptr<RecordSessions> records_;
  std::shared_ptr<ChunkReader> chunks_;
  ChunkPuts* puts_;
};

}  // namespace picket
