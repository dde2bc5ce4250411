#include "client/core/file_system.h"

#include "client/core/read/chunk_reader.h"
#include "client/core/records/record_reader.h"
#include "client/core/records/record_session.h"
#include "client/core/session/session_keeper.h"
#include "client/core/write/put_chunk.h"
#include "client/core/write/random_write_session.h"
#include "client/core/write/write_session.h"
#include "proto/watch.pb.h"

namespace picket {
namespace {

Error BadChunkSize(const std::string& path, const proto::FileStatus& status) {
  return Error(Code::kInternal,
               path + ": the master gave a chunk size of " + std::to_string(status.chunk_size()) + " bytes");
}

proto::ListRequest ListRequest(const std::string& path, const std::string& start_after, uint32_t limit) {
  proto::ListRequest request;
  request.set_path(path);
  request.set_start_after(start_after);
  request.set_limit(limit);
  return request;
}

template <class Response>
Task<Result<proto::FileStatus>> StatusIn(Task<Result<Response>> call) {
  auto answer = co_await std::move(call);
  if (!answer) co_return Fail(std::move(answer).error());
  co_return std::move(*answer->mutable_status());
}

}  // namespace

struct FileSystem::Shared {
  Shared(Env& environment, FileSystemOptions settings) : env(environment), options(std::move(settings)) {}
  Env& env;
  FileSystemOptions options;
  std::shared_ptr<MasterConnection> master = std::make_shared<MasterConnection>(env, options.master, options.connect_timeout);
  std::shared_ptr<SessionKeeper> sessions = std::make_shared<SessionKeeper>(env);
  std::shared_ptr<ChunkReader::Shared> reads = std::make_shared<ChunkReader::Shared>(env);
  ChunkPuts puts{env, sessions->channels(), master->peers};
  // By serialised caller. With one client ID for all, a user's slow mutation would hold up the others' (MutationIds).
  std::map<std::string, std::tuple<decltype(master_), decltype(records_), decltype(chunks_)>> users;
};

FileSystem::FileSystem(Env& env, FileSystemOptions options)
    : FileSystem(std::make_shared<Shared>(env, options), options.call()) {}

FileSystem::FileSystem(std::shared_ptr<Shared> shared, CallContext call)
    : shared_(std::move(shared)), env_(shared_->env), options_(shared_->options), call_(std::move(call)), puts_(&shared_->puts) {
  const proto::Caller caller = CallerOf(call_);
  const std::string key = caller.SerializeAsString();
  if (const auto known = shared_->users.find(key); known != shared_->users.end()) {
    std::tie(master_, records_, chunks_) = known->second;
    return;
  }
  const CallContext user{.user = call_.user, .group = call_.group, .groups = call_.groups, .sequencers = call_.sequencers,
                         .public_bucket = call_.public_bucket};
  if (CallerOf(user).SerializeAsString() != key) {
    // Locations that a gateway has got on its RPC port must serve its data port too.
    master_ = std::make_shared<MasterClient>(As(user).master(), caller);
  } else {
    ClientId client = shared_->users.empty() ? options_.id : ClientId();
    while (!client) client = ClientId(env_.Random());
    if (!options_.id) shared_->options.id = client;
    master_ = std::make_shared<MasterClient>(env_, shared_->master, client, caller);
  }
  records_ = std::make_shared<RecordSessions>(env_, master_, shared_->sessions);
  chunks_ = std::make_shared<ChunkReader>(env_, shared_->reads, master_, options_.operation_timeout, options_.local_host);
  if (shared_->users.size() >= kMaxUsers) shared_->users.clear();
  shared_->users[key] = {master_, records_, chunks_};
}

Task<Status> FileSystem::Connect() { return master_->FirstContact(Deadline()); }

// ---- names -----------------------------------------------------------------------------------------

Task<Result<proto::FileStatus>> FileSystem::Stat(std::string path) {
  proto::StatRequest request;
  request.set_path(std::move(path));
  return StatusIn(Ask<proto::StatResponse>(proto::STAT, request));
}

Task<Status> FileSystem::Access(std::string path, uint32_t rights) {
  proto::AccessRequest request;
  request.set_path(std::move(path));
  request.set_rights(rights);
  PICKET_CO_TRY(co_await Ask<proto::AccessResponse>(proto::ACCESS, request));
  co_return Status();
}

Task<Result<std::string>> FileSystem::StatBytes(std::string path) {
  proto::StatRequest request;
  request.set_path(std::move(path));
  return master_->ReadBytes(proto::STAT, request, Deadline());
}

Task<Result<proto::ListResponse>> FileSystem::List(std::string path, std::string start_after, uint32_t limit) {
  return Ask<proto::ListResponse>(proto::LIST, ListRequest(path, start_after, limit));
}

Task<Result<std::string>> FileSystem::ListBytes(std::string path, std::string start_after, uint32_t limit) {
  return master_->ReadBytes(proto::LIST, ListRequest(path, start_after, limit), Deadline());
}

Task<Result<proto::FileStatus>> FileSystem::Mkdir(std::string path, bool parents, uint32_t mode,
                                                  proto::Conditions conditions, uint32_t umasked_bits) {
  proto::MkdirRequest request;
  request.set_path(std::move(path));
  request.set_parents(parents);
  request.set_mode(mode);
  request.set_umasked_bits(umasked_bits);
  request.set_from_hadoop(call_.from_hadoop);
  request.set_owner(call_.user);
  request.set_group(call_.group);
  *request.mutable_conditions() = std::move(conditions);
  return StatusIn(Change<proto::MkdirResponse>(proto::MKDIR, std::move(request)));
}

Task<Status> FileSystem::Rename(std::string from, std::string to, bool overwrite, proto::Conditions conditions,
                                bool restore_parents) {
  return Rename(std::move(from), std::move(to),
                {.overwrite = overwrite, .restore_parents = restore_parents, .conditions = std::move(conditions)});
}

Task<Status> FileSystem::Rename(std::string from, std::string to, RenameOptions options) {
  proto::RenameRequest request;
  request.set_from(std::move(from));
  request.set_to(std::move(to));
  request.set_overwrite(options.overwrite);
  request.set_into_directory(options.into_directory);
  request.set_replace_empty_directory(options.replace_empty_directory);
  request.set_restore_parents(options.restore_parents);
  *request.mutable_conditions() = std::move(options.conditions);
  auto answer = co_await Change<proto::RenameResponse>(proto::RENAME, std::move(request));
  if (!answer) co_return Fail(std::move(answer).error());
  co_return Status();
}

Task<Result<std::string>> FileSystem::Remove(std::string path, bool recursive, bool skip_trash, InodeId only_inode) {
  return Remove(std::move(path), {.recursive = recursive, .skip_trash = skip_trash, .only_inode = only_inode});
}

Task<Result<std::string>> FileSystem::Remove(std::string path, RemoveOptions options) {
  proto::DeleteRequest request;
  request.set_path(std::move(path));
  request.set_recursive(options.recursive);
  request.set_skip_trash(options.skip_trash);
  request.set_user(call_.user);
  request.set_only_inode(options.only_inode.value);
  *request.mutable_conditions() = std::move(options.conditions);
  auto answer = co_await Change<proto::DeleteResponse>(proto::DELETE, std::move(request));
  if (!answer) co_return Fail(std::move(answer).error());
  co_return std::move(*answer->mutable_trash_path());
}

Task<Result<proto::FileStatus>> FileSystem::SetAttributes(proto::SetAttributesRequest request,
                                                          proto::Conditions conditions) {
  *request.mutable_conditions() = std::move(conditions);
  return StatusIn(Change<proto::SetAttributesResponse>(proto::SET_ATTRIBUTES, std::move(request)));
}

Task<Result<proto::FileStatus>> FileSystem::SetMode(std::string path, uint32_t mode, proto::Conditions conditions) {
  proto::SetAttributesRequest request;
  request.set_path(std::move(path));
  request.set_mode(mode);
  return SetAttributes(std::move(request), std::move(conditions));
}

Task<Result<proto::FileStatus>> FileSystem::SetOwner(std::string path, std::string owner, std::string group,
                                                     proto::Conditions conditions) {
  proto::SetAttributesRequest request;
  request.set_path(std::move(path));
  if (!owner.empty()) request.set_owner(std::move(owner));
  if (!group.empty()) request.set_group(std::move(group));
  return SetAttributes(std::move(request), std::move(conditions));
}

Task<Result<proto::FileStatus>> FileSystem::SetTime(std::string path, int64_t mtime_ns, proto::Conditions conditions) {
  return SetTimes(std::move(path), mtime_ns, std::nullopt, std::move(conditions));
}

Task<Result<proto::SummaryResponse>> FileSystem::Summary(std::string path, bool as_charged) {
  proto::SummaryRequest request;
  request.set_as_charged(as_charged);
  request.set_path(std::move(path));
  co_return co_await Ask<proto::SummaryResponse>(proto::SUMMARY, request);
}

Task<Result<proto::WatchResponse>> FileSystem::Watch(WatchQuery query) {
  proto::WatchRequest request;
  request.set_path(std::move(query.path));
  request.set_recursive(query.recursive);
  request.set_cursor(std::move(query.cursor));
  request.set_wait_ms(query.wait_ms);
  request.set_appends(query.appends);
  const Nanos wait = std::min<Nanos>(std::chrono::milliseconds(request.wait_ms()), MasterClient::kAttemptTimeout);
  return master_->Read<proto::WatchResponse>(proto::WATCH, request, Deadline() + wait);
}

// ---- files -----------------------------------------------------------------------------------------

proto::CreateRequest FileSystem::CreateRequestOf(std::string path, const CreateFileOptions& options) const {
  proto::CreateRequest request;
  request.set_path(std::move(path));
  request.set_overwrite(options.overwrite);
  request.set_parents(options.parents);
  if (options.parents) request.set_parents_mode(options_.allowed_mode());
  request.set_mode(options.mode);
  request.set_umasked_bits(options.umasked_bits);
  request.set_from_hadoop(call_.from_hadoop);
  request.set_owner(call_.user);
  request.set_group(call_.group);
  request.set_replication(options.replication);
  request.set_chunk_size(options.chunk_size);
  request.set_holder(id().value);
  request.set_mtime_ns(options.mtime_ns);
  request.set_writer_id(options.session.writer_id);
  request.set_reserve(true);
  request.set_expected_bytes(options.expected_bytes);
  request.set_keep_attributes(options.keep_attributes);
  request.set_publish_at_close(options.publish_at_close);
  request.set_keep(options.keep);
  *request.mutable_limits() = options.session.limits;
  *request.mutable_conditions() = options.session.conditions;
  return request;
}

Task<Result<std::unique_ptr<FileWriter>>> FileSystem::Create(std::string path, CreateFileOptions options) {
  co_return co_await Create(CreateRequestOf(std::move(path), options), options.sync, ServerId());
}

Task<Result<std::unique_ptr<FileWriter>>> FileSystem::Create(proto::CreateRequest request, bool sync, ServerId failed) {
  WriteSessionOptions how{.path = request.path(), .sync = sync, .mtime_ns = request.mtime_ns(), .failed = failed};
  how.expected_bytes = request.expected_bytes();
  auto created = co_await Change<proto::CreateResponse>(proto::CREATE, std::move(request));
  if (!created) co_return Fail(std::move(created).error());
  co_return Writer(OpenedSession::Of(std::move(*created)), std::move(how));
}

Task<Result<proto::CreateResponse>> FileSystem::CreateFor(ClientId holder, std::string path, const CreateFileOptions& options) {
  proto::CreateRequest request = CreateRequestOf(std::move(path), options);
  request.set_holder(holder.value);
  request.set_reserve(holder == id());  // nobody else would get the reservation
  request.set_replace_now(true);
  return Change<proto::CreateResponse>(proto::CREATE, std::move(request));
}

proto::OpenRequest FileSystem::OpenRequestOf(std::string path, proto::SessionMode mode, const AppendFileOptions& options) const {
  proto::OpenRequest request;
  request.set_path(std::move(path));
  request.set_mode(mode);
  request.set_holder(id().value);
  request.set_writer_id(options.session.writer_id);
  *request.mutable_limits() = options.session.limits;
  *request.mutable_conditions() = options.session.conditions;
  request.set_create(options.create);
  request.set_parents(options.made.parents);
  request.set_parents_mode(options.made.parents ? options_.allowed_mode() : 0777);
  request.set_permissions(options.made.mode);
  request.set_umasked_bits(options.made.umasked_bits);
  request.set_from_hadoop(call_.from_hadoop);
  request.set_owner(call_.user);
  request.set_group(call_.group);
  request.set_replication(options.made.replication);
  request.set_chunk_size(options.made.chunk_size);
  return request;
}

Task<Result<proto::OpenResponse>> FileSystem::AppendFor(ClientId holder, std::string path) {
  proto::OpenRequest request = OpenRequestOf(std::move(path), proto::EXCLUSIVE, {});
  request.set_holder(holder.value);
  request.set_only_appends(true);
  return Change<proto::OpenResponse>(proto::OPEN_FILE, std::move(request));
}

Task<Result<OpenedSession>> FileSystem::OpenExclusive(std::string path, AppendFileOptions options, bool only_appends) {
  proto::OpenRequest request = OpenRequestOf(path, proto::EXCLUSIVE, options);
  request.set_only_appends(only_appends);
  request.set_reopens_by_index(!only_appends);
  auto opened = co_await Change<proto::OpenResponse>(proto::OPEN_FILE, std::move(request));
  if (!opened) co_return Fail(std::move(opened).error());
  if (opened->status().chunk_size() < kMaxPacketSize) co_return Fail(BadChunkSize(path, opened->status()));
  co_return OpenedSession::Of(std::move(*opened));
}

Task<Result<std::unique_ptr<FileWriter>>> FileSystem::OpenForAppend(std::string path, AppendFileOptions options) {
  auto opened = co_await OpenExclusive(path, options, /*only_appends=*/true);
  if (!opened) co_return Fail(std::move(opened).error());
  co_return Writer(std::move(*opened),
                   {.path = std::move(path), .sync = options.made.sync, .mtime_ns = options.made.mtime_ns});
}

Task<Result<std::unique_ptr<RandomWriter>>> FileSystem::OpenForWrite(std::string path, AppendFileOptions options) {
  auto opened = co_await OpenExclusive(path, options, /*only_appends=*/false);
  if (!opened) co_return Fail(std::move(opened).error());
  WriteSessionOptions how{.path = std::move(path),
                          .sync = options.made.sync,
                          .mtime_ns = options.made.mtime_ns,
                          .patience = options_.operation_timeout};
  co_return StartRandomWriter(std::move(*opened), std::move(how), /*waits_for_servers=*/false);
}

Result<std::unique_ptr<RandomWriter>> FileSystem::StartRandomWriter(OpenedSession opened, WriteSessionOptions options,
                                                                    bool waits_for_servers) {
  if (opened.status.chunk_size() < kMaxPacketSize) return Fail(BadChunkSize(options.path, opened.status));
  options.preferred_host = options_.local_host;
  auto session = std::make_shared<RandomWriteSession>(env_, master_, shared_->sessions, *puts_, std::move(opened),
                                                      std::move(options), waits_for_servers);
  session->Start();
  return std::make_unique<RandomWriter>(std::move(session));
}

Result<std::shared_ptr<WriteSession>> FileSystem::StartSession(OpenedSession opened, WriteSessionOptions options) {
  if (opened.status.chunk_size() < kMaxPacketSize) return Fail(BadChunkSize(options.path, opened.status));
  options.patience = options_.operation_timeout;
  options.preferred_host = options_.local_host;
  auto session = std::make_shared<WriteSession>(env_, master_, shared_->sessions, std::move(opened), std::move(options));
  session->Start();
  return session;
}

Result<std::unique_ptr<FileWriter>> FileSystem::Writer(OpenedSession opened, WriteSessionOptions options) {
  auto session = StartSession(std::move(opened), std::move(options));
  if (!session) return Fail(std::move(session).error());
  return std::make_unique<FileWriter>(std::move(*session));
}

Task<Result<proto::FileStatus>> FileSystem::Truncate(std::string path, uint64_t length, TruncateOptions options) {
  proto::TruncateRequest request;
  request.set_path(std::move(path));
  request.set_length(length);
  request.set_holder((options.holder ? options.holder : id()).value);
  request.set_writer_id(std::move(options.writer_id));
  *request.mutable_conditions() = std::move(options.conditions);
  return StatusIn(Change<proto::TruncateResponse>(proto::TRUNCATE, std::move(request)));
}

Task<Result<proto::FileStatus>> FileSystem::Concat(std::string target, std::vector<std::string> sources,
                                                   proto::Conditions conditions) {
  proto::ConcatRequest request;
  request.set_target(std::move(target));
  for (std::string& source : sources) request.add_sources(std::move(source));
  *request.mutable_conditions() = std::move(conditions);
  return StatusIn(Change<proto::ConcatResponse>(proto::CONCAT, std::move(request)));
}

Task<Result<std::unique_ptr<FileReader>>> FileSystem::Open(std::string path) {
  auto file = co_await chunks_->Open(path, Deadline());
  if (!file) co_return Fail(std::move(file).error());
  if (file->type() != proto::REGULAR) co_return Fail(Code::kIsDirectory, path + " is a directory");
  co_return std::make_unique<FileReader>(env_, chunks_, std::move(*file));
}

}  // namespace picket
