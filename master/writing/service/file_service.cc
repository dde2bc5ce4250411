#include "master/writing/service/file_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/rows_touched.h"
#include "common/rpc/error_proto.h"
#include "common/rpc/message_bytes.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/content_tag.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/metadata/namespace/request_rules.h"
#include "master/metadata/namespace/upload_directories.h"
#include "master/writing/files/coding_policy.h"
#include "master/writing/files/directory_defaults.h"
#include "master/writing/files/file_limits.h"
#include "master/writing/files/trashed_parents.h"

namespace picket {
namespace {

Result<RpcReply> ToReply(Result<std::string> answer) {
  if (!answer) return Fail(answer.error());
  return RpcReply(std::move(*answer), Payload());
}

size_t PageSizeOf(const proto::ListRequest& request) {
  return request.limit() == 0 ? FileService::kListPage : std::min<size_t>(request.limit(), FileService::kListPage);
}

Status CheckFew(int names) {
  if (names <= FileService::kMostNames) return {};
  return Fail(Code::kInvalidArgument, fmt::format("{} names in one request; the limit is {}", names, FileService::kMostNames));
}

Status CheckType(const Resolved& at, proto::FileType wanted) {
  if (wanted == proto::REGULAR && at.target->is_directory()) {
    return Fail(Code::kIsDirectory, fmt::format("{} is a directory", at.path.Quoted()));
  }
  if (wanted == proto::DIRECTORY && at.target->is_file()) {
    return Fail(Code::kNotDirectory, fmt::format("{} is a file", at.path.Quoted()));
  }
  return {};
}

Status CheckCountedIfTrashed(const Namespace& names, const Entry& entry) {
  const auto ready = names.quotas().CanLeaveTrash(entry);
  if (!ready) return Fail(ready.error());
  return *ready ? Status() : Fail(Quotas::BeingCounted(entry.inode));
}

}  // namespace

FileService::FileService(Env& env, MetaStore& store, const Serving& serving, AnswerTable& answers, Namespace& names,
                         SessionTable& sessions, OpenFiles& files, PurgeQueue& purge, Trash& trash,
                         GoalChanges& goals, Options options)
    : env_(env),
      store_(store),
      answers_(answers),
      changes_(store, answers, serving),
      unanswered_(env, store),
      names_(names),
      sessions_(sessions),
      files_(files),
      purge_(purge),
      trash_(trash),
      goals_(goals),
      kept_(store, names, goals),
      statuses_(names, sessions, files, trash),
      removals_(store),
      options_(std::move(options)),
      links_(store, changes_, names, files, purge, {options_.default_replication, options_.default_chunk_size},
             options_.servers) {
  files.SetAttributeKeeper(&kept_);
}

void FileService::Register(RpcServer* server) {
  links_.Register(server);
  HandleChange<proto::MKDIR>(server, &FileService::Mkdir);
  HandleChange<proto::MKDIR_MANY>(server, &FileService::MkdirMany);
  HandleChange<proto::CREATE>(server, &FileService::Create);
  HandleChange<proto::RENAME>(server, &FileService::Rename);
  HandleChange<proto::DELETE>(server, &FileService::Delete);
  HandleChange<proto::SET_ATTRIBUTES>(server, &FileService::SetAttributes);
  HandleChange<proto::CLOSE>(server, &FileService::Close);
  HandleChange<proto::ABANDON>(server, &FileService::Abandon);
  HandleRead<proto::STAT>(server, &FileService::Stat);
  HandleRead<proto::STAT_MANY>(server, &FileService::StatMany);
  HandleRead<proto::ACCESS>(server, &FileService::Access);
  HandleRead<proto::LIST>(server, &FileService::List);
  server->HandleOrdered<proto::RENEW>([this](const RpcRequest& rpc, Responder responder) {
    auto& request = rpc.As<proto::RenewRequest>();
    if (request.sessions_size() > kRenewalStep) return env_.Spawn(RenewInSteps(std::move(request), std::move(responder)));
    AnswerRead(Renew(request), std::move(responder));
  });
  server->Handle<proto::SUMMARY>([this](proto::SummaryRequest request, Deadline deadline) {
    return Summary(std::move(request), std::move(deadline));
  });
}

template <proto::Method method, class Request, class Response>
void FileService::HandleChange(RpcServer* server, Change<Request, Response> change) {
  server->HandleOrdered<method>([this, change](RpcRequest rpc, Responder responder) {
    Request& request = rpc.As<typename proto::Messages<method>::Request>();
    if constexpr (std::same_as<Request, proto::DeleteRequest>) {
      if (request.recursive() && !IsSuperuser(names_.superusers(), request.caller())) {
        return env_.Spawn(DeleteTree(std::move(request), std::move(responder)));
      }
      if (request.ignore_upload_prefixes() && IsForeignPrefix(names_, request.caller(), CheckAccess(names_, request))) {
        return env_.Spawn(DeletePrefix(std::move(request), std::move(responder)));
      }
    }
    if constexpr (std::same_as<Request, proto::SetAttributesRequest>) {
      if (FileToSuspend(request)) return env_.Spawn(SetModeOfOpenFile(std::move(request), std::move(responder)));
    }
    if (answers_.InProgress(request.mutation()) || env_.Buggify("request_waits")) {
      return env_.Spawn(AnswerLater<Request, Response>(std::move(request), std::move(responder), method, change));
    }
    AnswerChange(request, std::move(responder), method, change);
  });
}

template <class Request, class Response>
void FileService::AnswerChange(const Request& request, Responder responder, proto::Method method,
                               Change<Request, Response> change, const Status& allowed) {
  // A repeat reserves nothing: else one session could have any number of reservations.
  std::optional<Reserver> reserve_for;
  Changes::Made made = changes_.Make(request, method, [&](const Request& r, Batch* batch) -> Result<Response> {
    PICKET_TRY(allowed);
    reserve_for = ReserveFor(r);
    return (this->*change)(r, batch);
  });
  const uint64_t revision = made.revision;
  unanswered_.Add(revision, [this, mutation = request.mutation(), made = std::move(made),
                             reserve_for = std::move(reserve_for), responder = std::move(responder)](const Status& durable) mutable {
    auto answer = changes_.End(mutation, std::move(made), durable);
    if (answer && reserve_for) AddReservation(*reserve_for, &*answer);
    responder.Reply(ToReply(std::move(answer)));
  });
}

template <class Request, class Response>
Task<> FileService::AnswerLater(Request request, Responder responder, proto::Method method,
                                Change<Request, Response> change) {
  if (env_.Buggify("request_waits")) co_await env_.Sleep(std::chrono::milliseconds(env_.Random() % 200));
  co_await answers_.WhileInProgress(request.mutation());
  AnswerChange(request, std::move(responder), method, change);
}

Task<> FileService::SetModeOfOpenFile(proto::SetAttributesRequest request, Responder responder) {
  const Status suspended = co_await SuspendWriter(request);
  AnswerChange(request, std::move(responder), proto::SET_ATTRIBUTES, &FileService::SetAttributes, suspended);
}

Task<> FileService::DeleteTree(proto::DeleteRequest request, Responder responder) {
  co_await answers_.WhileInProgress(request.mutation());
  Status allowed;
  // The admission makes a retry wait for this check. What fails before the check fails in AnswerChange again.
  if (const auto admission = answers_.AdmitNow(request.mutation(), proto::DELETE); admission && !admission->answer) {
    RemovalCheck check(removals_, names_, request.caller());
    const Mono end = env_.Now() + kLongestTreeCheck;
    while (const auto at = CheckAccess(names_, request)) {
      if (at->path.is_root()) break;
      auto done = check.Step(*at);
      if (done && !*done && env_.Now() >= end) {
        done = Fail(Error(Code::kConflict, fmt::format("the permissions in {} were not checked within {} minutes",
                                                       at->path.Quoted(), kLongestTreeCheck / 1min))
                        .WithNextStep("stop what changes it, delete it in parts, or ask a superuser"));
      }
      if (!done) allowed = Fail(done.error());
      if (!done || *done) break;
      env_.Reached("tree_check_yields");
      co_await env_.Sleep(Nanos(0));
      co_await check.Preload();
    }
  }
  // In the turn of the last step: the tree that is deleted is the tree that was checked.
  AnswerChange(request, std::move(responder), proto::DELETE, &FileService::Delete, allowed);
}

template <class Request>
Task<bool> FileService::HoldsOnlyUploads(Request request) {
  RemovalCheck check(removals_, names_, request.caller(), RemovalCheck::Contents::kOnlyUploads);
  for (const Mono end = env_.Now() + kLongestTreeCheck; env_.Now() < end;) {
    const auto at = CheckAccess(names_, request);
    if (!IsForeignPrefix(names_, request.caller(), at)) break;
    const auto done = check.Step(*at);
    if (!done || *done) co_return done.has_value();
    co_await env_.Sleep(Nanos(0));
  }
  co_return false;
}

Task<> FileService::DeletePrefix(proto::DeleteRequest request, Responder responder) {
  co_await answers_.WhileInProgress(request.mutation());
  if (const auto admission = answers_.AdmitNow(request.mutation(), proto::DELETE); admission && !admission->answer) {
    if (co_await HoldsOnlyUploads(request)) request.set_recursive(true);
  }
  AnswerChange(request, std::move(responder), proto::DELETE, &FileService::Delete);
}

bool FileService::MayLookEmpty(const proto::ListRequest& request) const {
  return request.ignore_upload_prefixes() && request.start_after().empty() &&
         IsForeignPrefix(names_, request.caller(), CheckAccess(names_, request));
}

Task<> FileService::ListFromDisk(proto::ListRequest request, Deadline deadline, Responder responder) {
  Result<Entry> entry;
  co_await store_.ReadWithoutWaiting([&] { entry = TargetOf(CheckAccess(names_, request)); }, &deadline);
  if (entry && entry->is_directory()) {
    const size_t limit = co_await LoadEntries(&env_, &store_, entry->id, request.start_after(), PageSizeOf(request), &deadline);
    request.set_limit(static_cast<uint32_t>(limit));
    // Other listings may have pushed the path out of the cache meanwhile.
    co_await store_.ReadWithoutWaiting([&] { std::ignore = CheckAccess(names_, request); }, &deadline);
  }
  MetaStore::ReadScope scope(store_);
  if (MayLookEmpty(request)) co_return env_.Spawn(ListPrefix(std::move(request), std::move(responder)));
  auto answer = List(request);
  AnswerRead(std::move(answer), std::move(responder), scope.End());
}

Task<> FileService::ListPrefix(proto::ListRequest request, Responder responder) {
  const bool looks_empty = co_await HoldsOnlyUploads(request);
  AnswerRead(looks_empty ? Serialized(proto::ListResponse()) : List(request), std::move(responder));
}

template <proto::Method method, class Request>
void FileService::HandleRead(RpcServer* server, Result<std::string> (FileService::*read)(const Request&)) {
  server->HandleOrdered<method>([this, read](RpcRequest rpc, Responder responder) {
    Request& request = rpc.As<typename proto::Messages<method>::Request>();
    if constexpr (method == proto::LIST) {
      if (request.path().contains(kSnapshotsName)) {
        return env_.Spawn(ListInSteps(std::move(request), std::move(rpc.deadline), std::move(responder)));
      }
    }
    Result<std::string> answer;
    bool may_look_empty = false;
    const auto attempt = [&] {
      if constexpr (method == proto::LIST) may_look_empty = MayLookEmpty(request);
      answer = (this->*read)(request);
    };
    MetaStore::ReadScope scope(store_);
    const bool cached = store_.TryWithoutWaiting(std::ref(attempt));
    if (cached && !may_look_empty) return AnswerRead(std::move(answer), std::move(responder), scope.End());
    if constexpr (method == proto::LIST) {
      env_.Spawn(cached ? ListPrefix(std::move(request), std::move(responder))
                        : ListFromDisk(std::move(request), std::move(rpc.deadline), std::move(responder)));
    } else {
      env_.Spawn(ReadLater(std::move(request), std::move(rpc.deadline), std::move(responder), read));
    }
  });
}

template <class Request>
Task<> FileService::ReadLater(Request request, Deadline deadline, Responder responder,
                              Result<std::string> (FileService::*read)(const Request&)) {
  Result<std::string> answer;
  uint64_t revision = 0;
  const auto attempt = [&] {
    MetaStore::ReadScope scope(store_);
    answer = (this->*read)(request);
    revision = scope.End();
  };
  co_await store_.ReadWithoutWaiting(attempt, &deadline);
  AnswerRead(std::move(answer), std::move(responder), revision);
}

void FileService::AnswerRead(Result<std::string> answer, Responder responder, std::optional<uint64_t> revision) {
  const uint64_t awaited = revision ? *revision : store_.revision();
  unanswered_.Add(awaited, [answer = std::move(answer), responder = std::move(responder)](const Status& durable) mutable {
    responder.Reply(ToReply(durable ? std::move(answer) : Fail(durable.error())));
  });
}

Result<proto::MkdirResponse> FileService::Mkdir(const proto::MkdirRequest& request, Batch* batch) {
  auto at = CheckAccess(names_, request);
  if (!at) return Fail(at.error());
  PICKET_TRY(CheckOutsideTrash(at->path));
  const auto as = Namespace::Ownership::Of(request, request.mode());
  PICKET_TRY(CheckOwnership(as));
  const bool replaces = RulesOfRequest(request).replaces_directory;
  if (!replaces) PICKET_TRY(files_.CheckConditionsAt(request.conditions(), *at));
  auto made =
      replaces ? PutDirectoryObject(request, &*at, batch) : names_.MakeDirectory(batch, &*at, request.parents(), as);
  if (!made) return Fail(made.error());
  proto::MkdirResponse response;
  *response.mutable_status() = files_.StatusOf(*made);
  PromiseAfterChange(grantor_, request.caller(), *batch, Namespace::ParentId(made->inode), made->inode.name(), &response);
  return response;
}

Result<proto::ManyNamesResponse> FileService::MkdirMany(const proto::MkdirManyRequest& request, Batch* batch) {
  auto at = CheckAccess(names_, request);
  if (!at) return Fail(at.error());
  PICKET_TRY(CheckFew(request.names_size()));
  const auto as = Namespace::Ownership::Of(request, request.mode());
  PICKET_TRY(CheckOwnership(as));
  PICKET_TRY(CheckChangeable(at->path));
  PICKET_TRY(at->CheckExists());
  if (!at->target->is_directory()) return Fail(Code::kNotDirectory, fmt::format("{} is a file", at->path.Quoted()));
  std::vector<std::string_view> names;
  const std::string directory = at->path.is_root() ? "" : at->path.Absolute();
  for (const std::string& name : request.names()) {
    const auto path = Path::Parse(directory + "/" + name);
    const bool plain = path && !path->is_root() && path->name() == name && CheckOutsideTrash(*path) && CheckChangeable(*path);
    names.push_back(plain ? std::string_view(name) : std::string_view());
  }
  const auto made = names_.MakeDirectories(batch, std::move(*at->target), names, as);
  if (!made) return Fail(made.error());
  proto::ManyNamesResponse response;
  for (const std::optional<Entry>& entry : *made) {
    proto::NameOutcome* outcome = response.add_outcomes();
    if (!entry) continue;
    *outcome->mutable_status() = files_.StatusOf(*entry);
    NoteEventIn(batch, EventKind::kCreate, *entry, at->path.names());
  }
  return response;
}

Result<proto::RenameResponse> FileService::Rename(const proto::RenameRequest& request, Batch* batch) {
  auto places = CheckAccess(names_, request);
  if (!places) return Fail(places.error());
  auto& [from, to] = *places;
  PICKET_TRY(CheckOutsideTrash(to.path));
  if (Trash::Contains(from.path) && from.path.names().size() <= 2) {
    return Fail(Code::kInvalidArgument, fmt::format("{} belongs to the trash itself and cannot be moved", from.path.Quoted()));
  }
  PICKET_TRY(CheckUnchanged(request.conditions(), from.path, from.target_or_null(), files_.InChange(from.id)));
  PICKET_TRY(CheckAbsent(request.conditions(), to.path, to.target_or_null()));
  if (request.into_directory() && from.id && from.path == to.path && !from.path.is_root()) return proto::RenameResponse();
  // rename(2), where it differs from HDFS.
  const bool posix = RulesOfCaller(request.caller()).posix_rename;
  const bool same_file = from.id && from.id == to.id && !from.path.is_root() && !PICKET_MUTANT(rename_same_file);
  if (same_file && request.overwrite() && (posix || from.path != to.path)) return proto::RenameResponse();
  if (posix && request.overwrite() && from.target && from.target->is_file() && to.target) {
    PICKET_TRY(CheckType(to, proto::REGULAR));
  }
  if (from.target) PICKET_TRY(CheckCountedIfTrashed(names_, *from.target));
  if (to.target && !same_file) PICKET_TRY(names_.DropPurgedNames(batch, &*to.target));
  Result<std::vector<record::Inode>> parents;
  if (request.restore_parents()) parents = ParentsToRestore(names_, request.caller(), from, to);
  if (!parents) return Fail(parents.error());
  for (record::Inode& parent : *parents) {
    if (!PrivilegedPartOf(parent.coding()).empty() && !IsSuperuser(names_.superusers(), request.caller())) {
      parent.clear_coding();
    }
  }
  const NameGrantor::Name old_name{from.directory ? from.directory->id : InodeId(), std::string(from.path.name())};
  auto renamed = names_.Rename(batch, std::move(from), std::move(to), request.overwrite(),
                               request.replace_empty_directory(), *parents);
  if (!renamed) return Fail(renamed.error());
  if (!parents->empty()) IndexCodingPolicies(batch);
  trash_.Restored(batch, &renamed->entry);
  proto::RenameResponse response;
  const InodeId directory = Namespace::ParentId(renamed->entry.inode);
  if (renamed->replaced) {
    if (request.keep_replaced()) response.set_kept_inode(Keep(batch, request.caller(), &*renamed->replaced, directory));
    if (response.kept_inode() == 0) {
      purge_.AddFrom(batch, std::move(*renamed->replaced), directory, "it was replaced by a rename");
    }
  }
  PromiseAfterChange(grantor_, request.caller(), *batch, directory, renamed->entry.inode.name(), &response, old_name);
  return response;
}

uint64_t FileService::Keep(Batch* batch, const proto::Caller& caller, Entry* entry, InodeId directory) {
  if (!RulesOfCaller(caller).keeps_removed_files || !entry->is_file() || Namespace::HasOtherNames(entry->inode))
    return 0;
  const InodeId id = entry->id;
  purge_.Keep(batch, std::move(*entry), directory, caller.attachment());
  return id.value;
}

Result<proto::DeleteResponse> FileService::Delete(const proto::DeleteRequest& request, Batch* batch) {
  auto at = CheckAccess(names_, request);
  if (!at) return Fail(at.error());
  if (at->path.is_root()) return Fail(Code::kInvalidArgument, "the root directory cannot be deleted");
  PICKET_TRY(files_.CheckTarget(request.conditions(), *at));
  std::optional<Entry>& entry = at->target;
  if (request.only_inode() != 0 && request.only_inode() != entry->id.value) {
    return Fail(Error(Code::kConflict, fmt::format("{} has been replaced: its inode is {}, not {}", at->path.Quoted(), ToString(entry->id),
                                                   ToHex(request.only_inode())))
                    .WithTokens(request.only_inode(), entry->id.value));
  }
  PICKET_TRY(CheckType(*at, request.only_type()));
  if (RulesOfRequest(request).prunes) return DeleteObject(request, &*at, batch);
  const NameGrantor::Name name{Namespace::ParentId(entry->inode), entry->inode.name()};
  auto response = DeleteEntry(request, &*at, batch);
  if (response) PromiseAfterChange(grantor_, request.caller(), *batch, name.directory, name.name, &*response);
  return response;
}

Result<proto::DeleteResponse> FileService::DeleteEntry(const proto::DeleteRequest& request, Resolved* at, Batch* batch) {
  std::optional<Entry>& entry = at->target;
  if (entry->is_directory() && !request.recursive()) {
    auto empty = names_.IsEmpty(entry->id);
    if (!empty) return Fail(empty.error());
    if (!*empty) {
      return Fail(Error(Code::kNotEmpty, fmt::format("the directory {} is not empty", at->path.Quoted()))
                      .WithNextStep("delete it with everything in it (rm -r)"));
    }
  }
  PICKET_TRY(names_.CheckNoSnapshots(at->path, *entry));
  PICKET_TRY(CheckCountedIfTrashed(names_, *entry));
  PICKET_TRY(names_.DropPurgedNames(batch, &*entry));
  proto::DeleteResponse response;
  const bool keeps = request.keep() && RulesOfCaller(request.caller()).keeps_removed_files && entry->is_file();
  if (request.skip_trash() || keeps || !RulesOfCaller(request.caller()).has_trash || Trash::Contains(at->path)) {
    names_.Touch(batch, &*at->directory, entry->is_directory() ? -1 : 0);
    NoteEvent(batch, EventOf(EventKind::kDelete, *entry), at->path);
    if (keeps) response.set_kept_inode(Keep(batch, request.caller(), &*entry, at->directory->id));
    if (response.kept_inode() != 0) return response;
    if (RulesOfRequest(request).waits_for_readers) {
      purge_.AddAfterReaders(batch, std::move(*entry), "it was deleted");
    } else {
      purge_.AddForGood(batch, std::move(*entry), "it was deleted");
    }
    return response;
  }
  std::string user = request.user().empty() ? request.caller().user() : request.user();
  if (user.empty()) user = "nobody";
  PICKET_TRY(CheckName(user));
  if (user == kSnapshotsName) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("{} cannot go to the trash of user {}, because that name is reserved",
                                                          at->path.Quoted(), Quoted(user)))
                    .WithNextStep("delete it for good (rm --skip-trash)"));
  }
  // The trash tells where its entries were.
  if (at->path.is_anchored() && IsVisible(names_, request.caller(), at->path)) at->path.set_anchor({});
  auto trashed = trash_.Move(batch, std::move(*at), user, request.trash_yields());
  if (!trashed) return Fail(trashed.error());
  if (!trashed->is_root()) response.set_trash_path(trashed->ToString());
  return response;
}

Result<proto::SetAttributesResponse> FileService::SetAttributes(const proto::SetAttributesRequest& request,
                                                                Batch* batch) {
  auto at = CheckAccess(names_, request);
  if (!at) return Fail(at.error());
  if (request.has_mode()) PICKET_TRY(CheckMode(request.mode()));
  if (request.has_owner()) PICKET_TRY(CheckOwner("owner", request.owner()));
  if (request.has_group()) PICKET_TRY(CheckOwner("group", request.group()));
  PICKET_TRY(files_.CheckTarget(request.conditions(), *at));
  std::optional<Entry>& entry = at->target;
  record::Inode& inode = entry->inode;
  PICKET_TRY(SetOwnership(request, &*entry));
  const auto still_public = FollowRightsOfOthers(names_, batch, request.has_mode(), &*entry);
  if (!still_public) return Fail(still_public.error());
  if (request.has_mtime_ns()) SetMtime(request.mtime_ns(), &inode);
  if (request.has_atime_ns()) inode.set_atime_ns(request.atime_ns());
  PICKET_TRY(ChangeDefaults(request, at->path, &*entry));
  if (entry->is_file() && request.has_replication()) PICKET_TRY(SetGoal(request, &*entry, batch));
  names_.PutInode(batch, &*entry);
  const uint32_t set = (request.has_mode() ? kEventMode : 0) | (request.has_mtime_ns() ? kEventMtime : 0) |
                       (request.has_owner() || request.has_group() ? kEventOwner : 0) |
                       (request.has_replication() ? kEventReplication : 0);
  NoteEventAtEachName(names_, batch, EventOf(EventKind::kAttributes, *entry, set), *entry, at->path);
  proto::SetAttributesResponse response;
  *response.mutable_status() = statuses_.Of(*entry);
  still_public->ShowIn(response.mutable_status());
  return response;
}

Status FileService::SetGoal(const proto::SetAttributesRequest& request, Entry* file, Batch* batch) {
  record::Inode& inode = file->inode;
  const uint32_t goal = request.replication();
  PICKET_TRY(CheckLayout(goal, inode.chunk_size()));
  if (goal == inode.replication()) return {};
  if (goal > inode.replication()) PICKET_TRY(QuotaLimits(names_).CheckGoal(*file, goal));
  inode.set_replication(goal);
  goals_.Add(batch, file->id);
  return {};
}

template <class Response>
std::string FileService::Serialized(Response response, std::string fields) const {
  response.set_revision(store_.read_revision());
  response.AppendToString(&fields);
  return fields;
}

Status FileService::AppendStatus(const proto::StatRequest& request, const Result<Resolved>& at, int number,
                                 std::string* message) {
  if (!at) return Fail(at.error());
  PICKET_TRY(at->CheckExists());
  if (!at->target) return statuses_.Append(at->id, at->path.name(), number, message);
  auto status = statuses_.Complete(*at->target);
  if (!status) return Fail(status.error());
  if (RulesOfRequest(request).describes_object) {
    PICKET_TRY(DescribeObject(store_, names_, request.caller(), *at->target, &*status));
  }
  AppendField(number, status->SerializeAsString(), message);
  return {};
}

Result<std::string> FileService::Stat(const proto::StatRequest& request) {
  std::string status;
  const auto at = CheckAccess(names_, request);
  PICKET_TRY(AppendStatus(request, at, proto::StatResponse::kStatusFieldNumber, &status));
  proto::StatResponse response;
  if (GrantsTo(request.caller())) *response.mutable_promises() = grantor_->ForLookup(request.caller(), *at);
  return Serialized(std::move(response), std::move(status));
}

Result<std::string> FileService::StatMany(const proto::StatManyRequest& request) {
  PICKET_TRY(CheckFew(request.paths_size()));
  const proto::StatRequest plain;
  std::string outcomes, outcome;
  std::pair<Resolved, std::string_view> last;
  for (const RowBudget rows; const std::string& path : request.paths()) {
    if (!outcomes.empty() && rows.spent()) {  // the client asks for it alone
      AppendField(proto::ManyNamesResponse::kOutcomesFieldNumber, "", &outcomes);
      continue;
    }
    auto at = CheckStat(names_, request.caller(), path, last.first, last.second);
    outcome.clear();
    Status found = AppendStatus(plain, at, proto::NameOutcome::kStatusFieldNumber, &outcome);
    if (found && GrantsTo(request.caller())) {
      const proto::Promises promises = grantor_->ForLookup(request.caller(), *at);
      AppendField(proto::NameOutcome::kPromisesFieldNumber, promises.SerializeAsString(), &outcome);
    }
    if (at && at->is_shortcut()) last = {std::move(*at), path};
    if (store_.has_missed()) continue;
    if (!found && IsRetryable(found.error().code)) return Fail(std::move(found).error());
    if (!found) {
      proto::NameOutcome failed;
      ToProto(found.error(), failed.mutable_error());
      outcome = failed.SerializeAsString();
    }
    AppendField(proto::ManyNamesResponse::kOutcomesFieldNumber, outcome, &outcomes);
  }
  return Serialized(proto::ManyNamesResponse(), std::move(outcomes));
}

Result<std::string> FileService::Access(const proto::AccessRequest& request) {
  if (request.rights() > (kMayRead | kMayWrite | kMayEnter)) {
    return Fail(Code::kInvalidArgument, fmt::format("the rights {} are not between 0 and 7", request.rights()));
  }
  const auto at = CheckAccess(names_, request);
  PICKET_TRY(at ? at->CheckExists() : Fail(at.error()));
  if ((request.rights() & kMayWrite) != 0) PICKET_TRY(CheckChangeable(at->path));
  return proto::AccessResponse().SerializeAsString();
}

Result<std::string> FileService::List(const proto::ListRequest& request) {
  auto entry = TargetOf(CheckAccess(names_, request));
  if (!entry) return Fail(entry.error());
  proto::ListResponse response;
  if (entry->is_file()) {
    response.set_is_file(true);
    auto status = statuses_.Complete(*entry);
    if (!status) return Fail(status.error());
    *response.add_entries() = std::move(*status);
    return Serialized(std::move(response));
  }
  const size_t limit = PageSizeOf(request);
  if (entry->as_of == kNow && !entry->snapshots) {
    std::string entries;
    auto more = statuses_.AppendEntries(entry->id, request.start_after(), limit,
                                        proto::ListResponse::kEntriesFieldNumber, &entries);
    if (!more) return Fail(more.error());
    response.set_more(*more);
    if (GrantsTo(request.caller())) *response.mutable_promises() = grantor_->ForListing(request.caller(), *entry, entries);
    return Serialized(std::move(response), std::move(entries));
  }
  return ListOf(names_.List(*entry, request.start_after(), limit + 1), limit);
}

Task<> FileService::ListInSteps(proto::ListRequest request, Deadline deadline, Responder responder) {
  Result<Entry> entry;
  co_await store_.ReadWithoutWaiting([&] { entry = TargetOf(CheckAccess(names_, request)); }, &deadline);
  if (entry && entry->as_of == kNow && !entry->snapshots) {  // a name only contains ".snapshot"
    co_return co_await ListFromDisk(std::move(request), std::move(deadline), std::move(responder));
  }
  if (!entry || entry->is_file() || entry->as_of == kNow) {
    AnswerRead(List(request), std::move(responder));
    co_return;
  }
  const size_t limit = PageSizeOf(request);
  auto entries = co_await ListWithoutUploads(&names_, *entry, request.start_after(), limit + 1, &deadline);
  AnswerRead(ListOf(std::move(entries), limit), std::move(responder));
}

Result<std::string> FileService::ListOf(Result<std::vector<Entry>> entries, size_t limit) {
  if (!entries) return Fail(entries.error());
  proto::ListResponse response;
  response.set_more(entries->size() > limit);
  if (response.more()) entries->resize(limit);
  for (const Entry& child : *entries) *response.add_entries() = statuses_.Of(child);
  return Serialized(std::move(response));
}

}  // namespace picket
