// The calls about names and write sessions: MKDIR, CREATE, STAT, ACCESS, LIST, RENAME, DELETE, SET_ATTRIBUTES,
// CLOSE, ABANDON, RENEW, SUMMARY (client_master.proto); STAT_MANY, MKDIR_MANY (many_names.proto).
//
// A change is admitted by its mutation id, done in one batch together with its answer, and answered
// when the batch is durable. An answer that only reads, a refusal too, waits until what it saw is.
// Every request is judged by access.h in one go with what it does.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "common/rpc/server.h"
#include "master/metadata/namespace/access/removal_check.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/answer_table.h"
#include "master/metadata/txn/change.h"
#include "master/metadata/txn/durable_queue.h"
#include "master/metadata/txn/serving.h"
#include "master/writing/files/file_statuses.h"
#include "master/writing/files/goal_changes.h"
#include "master/writing/files/open_files.h"
#include "master/writing/files/purge_queue.h"
#include "master/writing/files/session_table.h"
#include "master/writing/files/trash.h"
#include "master/writing/service/kept_attributes.h"
#include "master/writing/service/link_service.h"
#include "master/writing/service/object_attributes.h"
#include "master/writing/write/reserved_chunks.h"
#include "proto/client_master.pb.h"
#include "proto/many_names.pb.h"

namespace picket {

class FileService {
 public:
  struct Options {
    uint32_t default_replication = 3;
    uint64_t default_chunk_size = 64 << 20;
    uint32_t min_write_replicas = 2;         // of files with a goal above 1
    std::function<uint32_t()> live_servers;  // for the warning in Create's answer
    ReservedChunks* reserved = nullptr;      // without: no chunk is
    const ServerTable* servers = nullptr;    // for STAT_FILE_SYSTEM
    const ChunkTable* chunks = nullptr;      // for SUMMARY; without: nothing is coded
    std::function<Task<Status>(InodeId file, Mono deadline)> suspend;  // see ChunkSuspender
  };
  FileService(Env& env, MetaStore& store, const Serving& serving, AnswerTable& answers, Namespace& names,
              SessionTable& sessions, OpenFiles& files, PurgeQueue& purge, Trash& trash, GoalChanges& goals, Options options);

  // Before server->Start. Registers the calls of LinkService too.
  void Register(RpcServer* server);
  void SetNameGrantor(NameGrantor* grantor) { links_.SetNameGrantor(grantor_ = grantor); }

  // Checks the request, except for its fences, and adds the deletion to the batch.
  Result<proto::DeleteResponse> Delete(const proto::DeleteRequest& request, Batch* batch);
  // What the request asks for, if that makes sense.
  Result<OpenFiles::CreateSpec> SpecOf(const proto::CreateRequest& request, const Resolved& at) const;

  static constexpr int kMostNames = 64;  // of one request
  static constexpr size_t kListPage = 1000;
  static constexpr size_t kSummaryStep = 256;  // entries between two yields
  static constexpr int kRenewalStep = 16;      // sessions that are renewed without a yield
  static constexpr Nanos kLongestTreeCheck = 5min;  // of one recursive delete

 private:
  struct Reserver {
    ClientId holder;
    std::string user;
  };
  template <class Request, class Response>
  using Change = Result<Response> (FileService::*)(const Request&, Batch*);
  template <proto::Method method, class Request, class Response>
  void HandleChange(RpcServer* server, Change<Request, Response> change);
  template <proto::Method method, class Request>
  void HandleRead(RpcServer* server, Result<std::string> (FileService::*read)(const Request&));
  template <class Request>
  Task<> ReadLater(Request request, Deadline deadline, Responder responder,
                   Result<std::string> (FileService::*read)(const Request&));
  Task<> ListFromDisk(proto::ListRequest request, Deadline deadline, Responder responder);
  Task<> RenewInSteps(proto::RenewRequest request, Responder responder);
  // When that revision is durable; without one, all that is staged.
  void AnswerRead(Result<std::string> answer, Responder responder, std::optional<uint64_t> revision = {});
  // A recursive delete by a user who is no superuser: after a check of the whole tree.
  Task<> DeleteTree(proto::DeleteRequest request, Responder responder);
  // For requests with ignore_upload_prefixes. The result is true of the tree in the turn in which it is returned.
  template <class Request>
  Task<bool> HoldsOnlyUploads(Request request);
  Task<> DeletePrefix(proto::DeleteRequest request, Responder responder);
  Task<> ListPrefix(proto::ListRequest request, Responder responder);
  // Makes the change unless `allowed` refuses it, and answers when it is durable.
  template <class Request, class Response>
  void AnswerChange(const Request& request, Responder responder, proto::Method method, Change<Request, Response> change,
                    const Status& allowed = {});
  // The same, later: once the mutation that the request repeats is no longer in progress.
  template <class Request, class Response>
  Task<> AnswerLater(Request request, Responder responder, proto::Method method, Change<Request, Response> change);
  // Whose first chunk is reserved with the answer: what is true only while this master runs, and not remembered.
  std::optional<Reserver> ReserveFor(const proto::CreateRequest& request) const;
  std::optional<Reserver> ReserveFor(const auto&) const { return std::nullopt; }
  void AddReservation(const Reserver& writer, std::string* answer);

  Result<proto::MkdirResponse> Mkdir(const proto::MkdirRequest& request, Batch* batch);
  Result<proto::ManyNamesResponse> MkdirMany(const proto::MkdirManyRequest& request, Batch* batch);
  Result<proto::CreateResponse> Create(const proto::CreateRequest& request, Batch* batch);
  Result<proto::RenameResponse> Rename(const proto::RenameRequest& request, Batch* batch);
  Result<proto::SetAttributesResponse> SetAttributes(const proto::SetAttributesRequest& request, Batch* batch);
  Result<proto::CloseResponse> Close(const proto::CloseRequest& request, Batch* batch);
  Result<proto::AbandonResponse> Abandon(const proto::AbandonRequest& request, Batch* batch);

  // The rest of Delete, when the target has passed the request's conditions.
  Result<proto::DeleteResponse> DeleteEntry(const proto::DeleteRequest& request, Resolved* at, Batch* batch);
  // For a path in a bucket (file_service_objects.cc).
  Result<proto::DeleteResponse> DeleteObject(const proto::DeleteRequest& request, Resolved* at, Batch* batch);
  Result<Entry> PutDirectoryObject(const proto::MkdirRequest& request, Resolved* at, Batch* batch);
  Status RewriteDirectoryObject(Resolved* at, bool implicit, const ObjectAttributeList& attributes, Batch* batch);

  // These return the response as it is sent.
  Result<std::string> Stat(const proto::StatRequest& request);
  Result<std::string> StatMany(const proto::StatManyRequest& request);
  // The status of what the path names, as that field of a message.
  Status AppendStatus(const proto::StatRequest& request, const Result<Resolved>& at, int number, std::string* message);
  bool GrantsTo(const proto::Caller& caller) const { return grantor_ != nullptr && NameGrantor::IsAskedBy(caller); }
  Result<std::string> Access(const proto::AccessRequest& request);
  Result<std::string> List(const proto::ListRequest& request);
  bool MayLookEmpty(const proto::ListRequest& request) const;
  // For a path that may be in a snapshot, where any number of newer names has to be passed over.
  Task<> ListInSteps(proto::ListRequest request, Deadline deadline, Responder responder);
  // `entries`: one more than `limit`, if there are so many.
  Result<std::string> ListOf(Result<std::vector<Entry>> entries, size_t limit);
  Result<std::string> Renew(const proto::RenewRequest& request);
  // With the revision of what was read. `fields` are more of them, serialised: bytes of a message may be joined.
  template <class Response>
  std::string Serialized(Response response, std::string fields = "") const;
  Task<Result<proto::SummaryResponse>> Summary(proto::SummaryRequest request, Deadline deadline);

  // Keeps a file that has lost its last name for the caller's attachment, if it has one. Returns the file's ID, or 0.
  uint64_t Keep(Batch* batch, const proto::Caller& caller, Entry* entry, InodeId directory);
  // Of SetAttributes: the owner, the group and the mode (file_service_modes.cc).
  Status SetOwnership(const proto::SetAttributesRequest& request, Entry* entry) const;
  // The file whose open chunks must be suspended before the request gives it set-ID bits, or 0.
  InodeId FileToSuspend(const proto::SetAttributesRequest& request) const;
  Task<Status> SuspendWriter(proto::SetAttributesRequest request);
  Task<> SetModeOfOpenFile(proto::SetAttributesRequest request, Responder responder);
  // Of SetAttributes: a file's goal.
  Status SetGoal(const proto::SetAttributesRequest& request, Entry* file, Batch* batch);

  Env& env_;
  MetaStore& store_;
  AnswerTable& answers_;
  Changes changes_;
  DurableQueue unanswered_;
  Namespace& names_;
  SessionTable& sessions_;
  OpenFiles& files_;
  PurgeQueue& purge_;
  Trash& trash_;
  GoalChanges& goals_;
  KeptAttributeRules kept_;
  FileStatuses statuses_;
  RemovalWatch removals_;
  Options options_;
  LinkService links_;
  NameGrantor* grantor_ = nullptr;
};

}  // namespace picket
