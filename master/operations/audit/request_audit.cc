#include "master/operations/audit/request_audit.h"

#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <optional>

#include "common/base/ascii.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/identity/sequencer_text.h"
#include "common/rpc/error_proto.h"
#include "common/security/pki.h"
#include "master/operations/audit/request_fields.h"
#include "master/operations/gate/claims.h"
#include "proto/attachments.pb.h"
#include "proto/buckets.pb.h"
#include "proto/delegation.pb.h"
#include "proto/guards.pb.h"
#include "proto/many_names.pb.h"
#include "proto/metadata_backup.pb.h"
#include "proto/security.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/trees.pb.h"

namespace picket {
namespace {

constexpr int kMaxAuditItems = 16384;  // more than any handler accepts
// So that one invalid request cannot fill the queue.
constexpr size_t kMaxItemsOfFailedRequest = 64;
constexpr size_t kMaxResolvedItems = 64;  // each takes a walk to the root
constexpr size_t kMaxReasonBytes = 512;
constexpr size_t kUsualLineBytes = 240;

struct AuditedMethod {
  AuditedMethod(proto::Method method, const std::string& request, const std::string& response)
      : name(proto::Method_Name(method)), fields(TypeNamed(request)) {
    const auto* const revision = TypeNamed(response).FindFieldByName("revision");
    revision_field = revision != nullptr ? revision->number() : 0;
  }
  static const google::protobuf::Descriptor& TypeNamed(const std::string& type) {
    const auto* const found =
        google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName("picket.proto." + type);
    PICKET_CHECK(found != nullptr);
    return *found;
  }

  std::string name;
  RequestFields fields;
  int revision_field = 0;
};

// Null for a method that no master serves.
const AuditedMethod* FindAudited(proto::Method method) {
  static const auto methods = [] {
    std::vector<std::optional<AuditedMethod>> all(proto::Method_ARRAYSIZE);
    const auto add = [&all](proto::Method one, const char* request, const char* response) {
      if (MethodRule::Of(one).at_master != MethodRule::kNobody) all[one].emplace(one, request, response);
    };
#define ROW(name, request, response, ...) add(proto::name, #request, #response);
#include "common/rpc/methods.def"
    return all;
  }();
  const auto index = static_cast<size_t>(method);
  return index < methods.size() && methods[index] ? &*methods[index] : nullptr;
}

std::string AuthenticationName(proto::Caller::Authentication authentication) {
  if (!proto::Caller::Authentication_IsValid(authentication)) return "unknown";
  return Lowered(proto::Caller::Authentication_Name(authentication));
}

std::string_view HostOfPeer(std::string_view peer) {
  peer = peer.substr(0, peer.rfind(':'));
  return peer.starts_with('[') ? peer.substr(1, peer.size() - 2) : peer;
}

// After a refusal the request still holds what its sender claimed, so a certificate's name is taken from the
// connection.
void DescribeSender(const RpcRequest& request, bool admitted, AuditFields* out) {
  const Role role = request.identity != nullptr ? request.identity->role : Role::kPlaintext;
  const std::string_view peer = HostOfPeer(request.peer);
  const bool names_user = role == Role::kPlaintext || role == Role::kHost;
  const proto::Caller* const caller = names_user && request.message != nullptr ? ClaimsOf(request).caller : nullptr;
  if (caller == nullptr) {
    const bool certified = role != Role::kPlaintext && role != Role::kUnverified;
    if (certified) out->Text("user", request.identity->name);
    if (certified && role != Role::kUser) out->Text("role", RoleName(role));
    out->Text("auth", certified ? "certificate" : "none").Text("address", peer);
    return;
  }
  out->Text(admitted || PICKET_MUTANT(audit_claimed_user) ? "user" : "claimed_user", caller->user());
  if (role == Role::kHost) {
    out->Text("real_user", caller->real_user()).Text("auth", AuthenticationName(caller->authentication()));
    if (caller->token_number() != 0) out->Number("token", caller->token_number());
    out->Text("gateway", request.identity->name);
  } else {
    out->Text("auth", caller->authentication() == proto::Caller::ANONYMOUS ? "anonymous" : "simple");
  }
  if (caller->client_address().empty()) {
    out->Text("address", peer);
  } else {
    out->Text("address", caller->client_address()).Text("via", peer);
  }
}

// The locks that the request names. Their sequencers are never logged, because a former holder could use them (I675).
void DescribeLocks(const RpcRequest& request, AuditFields* out) {
  const proto::Caller* const caller = ClaimsOf(request).caller;
  if (caller == nullptr || caller->sequencers().empty()) return;
  std::string paths;
  std::string generations;
  for (int i = 0; i < std::min(caller->sequencers_size(), kMaxSequencers); ++i) {
    const auto lock = ParseSequencer(caller->sequencers(i));
    if (!lock) continue;
    const char* const separator = generations.empty() ? "" : ",";
    paths.append(separator).append(PICKET_MUTANT(audit_no_sequencer) ? caller->sequencers(i) : lock->path());
    generations.append(separator).append(Generation(lock->generation()).ToString());
  }
  out->Text("under_lock", paths).Text("lock_generation", generations);
}

// Such a request has done nothing, and its repetition is logged.
bool IsRepeatedAtOnce(const Error& error) { return error.code == Code::kOvertaken; }

void DescribeFailure(const Error& error, AuditFields* out) {
  out->Text("result", CodeName(error.code));
  if (error.code == Code::kPermissionDenied) out->Text("reason", AbbreviatedMessage(error.message, kMaxReasonBytes));
}

// Finds the revision without parsing the response, which may be a long listing.
void DescribeSuccess(proto::Method method, const std::string& response, AuditFields* out) {
  using google::protobuf::internal::WireFormatLite;
  // A reservation that is not made is no error: the client then sends CREATE, which gets the refusal.
  out->Text("result", method == proto::RESERVE_FILE && response.empty() ? "SKIPPED" : "OK");
  const int field = FindAudited(method)->revision_field;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(response.data()),
                                            static_cast<int>(response.size()));
  uint32_t tag = in.ReadTag();
  while (WireFormatLite::GetTagFieldNumber(tag) != field && WireFormatLite::SkipField(&in, tag)) tag = in.ReadTag();
  uint64_t revision = 0;
  if (tag == WireFormatLite::MakeTag(field, WireFormatLite::WIRETYPE_VARINT) && in.ReadVarint64(&revision)) {
    out->Number("revision", revision);
  }
}

// Names the attachment, token or certificate that a response is about, which its request cannot.
void DescribeCredential(proto::Method method, const std::string& body, AuditFields* out) {
  if (method == proto::ATTACH) {
    proto::AttachResponse response;
    if (response.ParseFromString(body)) out->Text("attachment", ToHex(response.attachment()));
  } else if (method == proto::DELEGATION) {
    proto::DelegationResponse response;
    if (!response.ParseFromString(body) || !response.has_token()) return;
    out->Number("token_number", response.token().number()).Text("token_owner", response.token().owner());
  } else if (method == proto::ENROL || method == proto::ENROL_BY_SECRET || method == proto::ENABLE_SECURITY ||
             method == proto::RENEW_CERTIFICATE) {
    proto::CertificateResponse response;
    if (!response.ParseFromString(body)) return;
    if (const auto facts = pki::Inspect(response.chain())) {
      out->Text("issued_to", facts->identity.Uri()).Number("serial", facts->identity.serial);
    }
  }
}

// Describes the request at once, because its handler consumes it.
class AuditRecord final : public RequestRecord {
 public:
  AuditRecord(AuditLog* log, const Namespace* names, const RpcRequest& request, bool admitted)
      : log_(*log), method_(request.method), routine_(IsRoutine(method_)), names_(routine_ ? nullptr : names) {
    line_.Reserve(kUsualLineBytes);
    DescribeSender(request, admitted, &line_);
    if (request.message == nullptr) {
      line_.Text("op", proto::Method_IsValid(method_) ? proto::Method_Name(method_) : std::to_string(method_));
      return;
    }
    DescribeLocks(request, &line_);
    if (method_ == proto::GUARD)
      resets_mark_ = request.As<proto::GuardRequest>().action() == proto::GuardRequest::RESET;
    if (method_ == proto::BUCKET)
      routine_ = request.As<proto::BucketRequest>().action() == proto::BucketRequest::GET_RULES;
    if (method_ == proto::METADATA_BACKUP) routine_ = request.As<proto::MetadataBackupRequest>().offset() > 0;
    if (method_ == proto::RESTORE_ENTRY) routine_ = request.As<proto::RestoreEntryRequest>().has_check();
    // An object exists only once it is closed. Its inode connects that line with the one that has its path.
    if (method_ == proto::CREATE) begins_object_ = request.As<proto::CreateRequest>().has_from_s3();
    const auto is_plain = [](const auto& close) { return !close.has_content_tag() && !close.has_closing(); };
    if (method_ == proto::CLOSE) routine_ = is_plain(request.As<proto::CloseRequest>());
    if (method_ == proto::COMMIT_SEAL) routine_ = is_plain(request.As<proto::CommitSealRequest>());
    if (method_ == proto::FILE_BATCH) {
      const auto& batch = request.As<proto::FileBatchRequest>();
      for (const auto& inner : batch.reservations()) AddInner(proto::RESERVE_FILE, inner);
      for (const auto& inner : batch.commits()) AddInner(proto::COMMIT_FILE, inner);
      for (const auto& inner : batch.copies()) AddInner(proto::COPY_FILE, inner);
      if (!items_.empty()) return;
    }
    const RequestFields& fields = DescribeOperation(method_, *request.message, &line_);
    const int count = std::min(fields.CountItems(*request.message), kMaxAuditItems);
    for (int i = 0; i < count; ++i) {
      items_.push_back({method_});
      fields.DescribeItem(*request.message, i, NamesForItem(), &items_.back().fields);
    }
  }

  void Finish(const Result<RpcReply>& reply) override {
    if (routine_ && (reply || reply.error().code != Code::kPermissionDenied)) return;
    if (!reply && IsRepeatedAtOnce(reply.error())) return;
    if (items_.empty()) {
      reply ? DescribeSuccess(method_, reply->body, &line_) : DescribeFailure(reply.error(), &line_);
      if (reply) DescribeCredential(method_, reply->body, &line_);
      if (proto::CreateResponse created; reply && begins_object_ && created.ParseFromString(reply->body)) {
        line_.Text("inode", ToHex(created.status().inode()));
      }
      if (proto::GuardResponse reset; reply && resets_mark_ && reset.ParseFromString(reply->body)) {
        for (const auto& former : reset.marks()) line_.Number("former_mark", former.token());
      }
      log_.Write(line_);
      return;
    }
    reply ? DescribeOutcomes(reply->body) : FailItems(reply.error());
    AuditFields line;
    for (const Item& item : items_) {
      if (item.repeated) continue;
      line = line_;
      log_.Write(line.Add(item.fields));
    }
  }

 private:
  struct Item {
    proto::Method method;
    AuditFields fields = {};
    bool repeated = false;
  };

  const Namespace* NamesForItem() const { return items_.size() <= kMaxResolvedItems ? names_ : nullptr; }

  const RequestFields& DescribeOperation(proto::Method method, const google::protobuf::Message& request,
                                         AuditFields* out) const {
    const AuditedMethod& audited = *FindAudited(method);
    audited.fields.Describe(request, NamesForItem(), &out->Text("op", audited.name));
    return audited.fields;
  }

  void AddInner(proto::Method method, const google::protobuf::Message& request) {
    items_.push_back({method});
    DescribeOperation(method, request, &items_.back().fields);
  }

  void FailItems(const Error& error) {
    if (items_.size() > kMaxItemsOfFailedRequest) {
      line_.Number("omitted_items", items_.size() - kMaxItemsOfFailedRequest);
      items_.resize(kMaxItemsOfFailedRequest);
    }
    for (Item& item : items_) DescribeFailure(error, &item.fields);
  }

  void DescribeOutcomes(const std::string& body) {
    proto::FileBatchResponse batch;
    proto::ManyNamesResponse names;
    proto::SecurityAdminResponse users;
    if (method_ == proto::SECURITY_ADMIN) users.ParseFromString(body);
    if (method_ == proto::FILE_BATCH) batch.ParseFromString(body);
    if (method_ == proto::STAT_MANY || method_ == proto::MKDIR_MANY) names.ParseFromString(body);
    for (int i = 0; i < std::ssize(items_); ++i) {
      auto& [method, fields, repeated] = items_[static_cast<size_t>(i)];
      if (i < users.imports_size())
        fields.Text("outcome", proto::ImportedUser::Outcome_Name(users.imports(i).outcome()));
      if (i < batch.outcomes_size()) {
        const auto& outcome = batch.outcomes(i);
        repeated = outcome.has_error() && IsRepeatedAtOnce(FromProto(outcome.error()));
        outcome.has_error() ? DescribeFailure(FromProto(outcome.error()), &fields)
                            : DescribeSuccess(method, outcome.response(), &fields);
      } else if (i >= names.outcomes_size() || names.outcomes(i).has_status()) {
        DescribeSuccess(method, body, &fields);
      } else if (names.outcomes(i).has_error()) {
        DescribeFailure(FromProto(names.outcomes(i).error()), &fields);
      } else {
        fields.Text("result", "SKIPPED");
      }
    }
  }

  AuditLog& log_;
  const proto::Method method_;
  bool routine_;
  const Namespace* const names_;
  bool begins_object_ = false;
  bool resets_mark_ = false;
  AuditFields line_;  // with items, what their lines share
  std::vector<Item> items_;
};

}  // namespace

bool IsRoutine(proto::Method method) {
  switch (method) {
    case proto::ADD_CHUNK:
    case proto::GRANT:
    case proto::REFRESH_TOKEN:
    case proto::COMMIT_SEAL:
    case proto::CLOSE:
    case proto::ABANDON:
    case proto::RELEASE:
    case proto::RENEW:
    case proto::FIND_STREAM:
    case proto::TAKE_OVER:
    case proto::CLOSE_STREAM:
    case proto::PUBLISH_LENGTH:
    case proto::RENEW_HOLDER:
    case proto::RENEW_ATTACHMENT:
    case proto::NAME_LEASE:
    case proto::OPEN_FILE_REPORT:
    case proto::LOCK_RANGE:
    case proto::TEST_LOCK:
    case proto::WAIT_LOCK:
    case proto::RELEASE_KEPT:
    case proto::STAT_FILE_SYSTEM:
    case proto::CHECK_SEQUENCER:
    case proto::REGISTER_BEGIN:
    case proto::REGISTER_COMPLETE:
    case proto::CHUNK_REPORT:
    case proto::HEARTBEAT:
    case proto::LOCATE_FRAGMENTS:
    case proto::STANDBY_REPORT:
    case proto::MEMBER_COPY:
    case proto::GATEWAYS:
    case proto::CHECK_CREDENTIAL:
    case proto::HELLO:
    case proto::AWAIT_ACTIVE:
    case proto::WHO_AM_I:
    case proto::GROUP_STATUS:
    case proto::CLUSTER_REPORT:
    case proto::CLUSTER_STATUS:
    case proto::REPAIR_STATUS:
    case proto::ACTIVITY:
    case proto::TOP_USERS:
      return true;
    default:
      return false;
  }
}

RpcServer::Recorder AuditRequests(AuditLog* log, const Namespace* names) {
  return [log, names](const RpcRequest& request, const Error* refusal) {
    return std::make_unique<AuditRecord>(log, names, request, refusal == nullptr);
  };
}

}  // namespace picket
