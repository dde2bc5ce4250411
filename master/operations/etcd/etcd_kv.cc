#include "master/operations/etcd/etcd_kv.h"

#include <fmt/format.h>

#include "master/operations/etcd/grpc_channel.h"
#include "proto/etcd.pb.h"

namespace picket {
namespace {

void EncodeRange(const KvRange& range, etcd::KeyRange& out) {
  out.set_key(range.key);
  out.set_range_end(range.end);
}

void EncodeRead(const KvRange& range, etcd::RequestOp& out) {
  EncodeRange(range, *out.mutable_range());
  out.mutable_range()->set_limit(range.limit);
}

std::string EncodeTxn(const KvTxn& txn) {
  etcd::TxnRequest request;
  for (const KvTxn::Compare& compare : txn.compares) {
    etcd::Compare& out = *request.add_compare();
    out.set_key(compare.key);
    if (compare.value) {
      out.set_target(etcd::Compare::VALUE);
      out.set_value(*compare.value);
    } else {
      out.set_target(etcd::Compare::MOD);
      out.set_mod_revision(compare.mod_revision);
    }
  }
  for (const KvTxn::Put& put : txn.puts) {
    etcd::PutRequest& out = *request.add_success()->mutable_put();
    out.set_key(put.key);
    out.set_value(put.value);
  }
  for (const KvRange& range : txn.removes) EncodeRange(range, *request.add_success()->mutable_delete_range());
  for (const KvRange& range : txn.reads) EncodeRead(range, *request.add_success());
  for (const KvRange& range : txn.reads_otherwise) EncodeRead(range, *request.add_failure());
  // etcd answers from one member's possibly stale state if "all" operations are serializable reads, which is also true
  // of no operations (isTxnSerializable in etcdserver/v3_server.go). One ordinary read makes it linearizable.
  if (request.success().empty() && request.failure().empty()) {
    EncodeRead({.key = std::string(1, '\0')}, *request.add_failure());
  }
  return request.SerializeAsString();
}

std::unexpected<Error> MalformedResponse() {
  return Fail(Code::kUnavailable, "the response does not follow etcd's v3 API");
}

// How many reads each branch of a transaction has.
struct ReadCounts {
  size_t on_success = 0;
  size_t on_failure = 0;
};

Result<KvTxnResult> DecodeTxn(const std::string& bytes, ReadCounts reads) {
  etcd::TxnResponse response;
  if (!response.ParseFromString(bytes) || response.header().revision() <= 0) return MalformedResponse();
  KvTxnResult result{.succeeded = response.succeeded(),
                     .revision = response.header().revision(),
                     .cluster_id = response.header().cluster_id(),
                     .raft_term = response.header().raft_term()};
  const size_t expected = result.succeeded ? reads.on_success : reads.on_failure;
  for (etcd::ResponseOp& op : *response.mutable_responses()) {
    if (!op.has_range() || result.rows.size() == expected) continue;
    std::vector<KvRow>& rows = result.rows.emplace_back();
    for (etcd::KeyValue& row : *op.mutable_range()->mutable_kvs()) {
      rows.push_back({std::move(*row.mutable_key()), std::move(*row.mutable_value()), row.mod_revision()});
    }
  }
  if (result.rows.size() != expected) return MalformedResponse();
  return result;
}

// etcd uses one gRPC status for several errors, which its own clients also tell apart by their text
// (api/v3rpc/rpctypes/error.go). kInvalidArgument is only for requests that certainly had no effect.
Error EtcdError(const GrpcResponse& response) {
  const std::string& text = response.message;
  if (response.status == GrpcStatus::kUnauthenticated || response.status == GrpcStatus::kPermissionDenied ||
      text.contains("user name is empty")) {
    return Error(Code::kUnavailable, "etcd has authentication enabled, which Picket does not support (" + text + ")")
        .WithNextStep("give Picket an etcd of its own, or run 'etcdctl auth disable'");
  }
  if (text.contains("not supported for learner")) return {Code::kUnavailable, "only a learner responds"};
  switch (response.status) {
    case GrpcStatus::kInvalidArgument:
    case GrpcStatus::kOutOfRange:
      return {Code::kInvalidArgument, text};
    case GrpcStatus::kDeadlineExceeded:
      return {Code::kDeadlineExceeded, text};
    case GrpcStatus::kResourceExhausted:
      if (text.contains("database space exceeded")) return {Code::kNoSpace, text};
      if (text.contains("received message larger than max")) return {Code::kInvalidArgument, text};
      break;
    case GrpcStatus::kUnimplemented:
      return Error(Code::kUnavailable, "the gRPC server does not offer etcd's v3 API (" + text + ")")
          .WithNextStep(kCheckEtcdAddress);
    default:
      break;
  }
  return {Code::kUnavailable, text.empty() ? fmt::format("gRPC status {}", static_cast<int>(response.status)) : text};
}

Task<Result<KvTxnResult>> AwaitTxn(Task<Result<GrpcResponse>> call, ReadCounts reads) {
  PICKET_CO_ASSIGN(response, co_await std::move(call));
  if (response.status != GrpcStatus::kOk) co_return Fail(EtcdError(response));
  co_return DecodeTxn(response.body, reads);
}

Task<Status> AwaitCompaction(Task<Result<GrpcResponse>> call) {
  PICKET_CO_ASSIGN(response, co_await std::move(call));
  if (response.status == GrpcStatus::kOk || response.message.contains("has been compacted")) co_return Status();
  co_return Fail(EtcdError(response));
}

Task<Result<uint64_t>> AwaitUsedBytes(Task<Result<GrpcResponse>> call) {
  PICKET_CO_ASSIGN(response, co_await std::move(call));
  if (response.status != GrpcStatus::kOk) co_return Fail(EtcdError(response));
  etcd::StatusResponse status;
  if (!status.ParseFromString(response.body) || status.db_size_in_use() < 0) co_return MalformedResponse();
  co_return static_cast<uint64_t>(status.db_size_in_use());
}

Task<Result<uint64_t>> AwaitMemberCount(Task<Result<GrpcResponse>> call) {
  PICKET_CO_ASSIGN(response, co_await std::move(call));
  // A proxy, or etcd's access control, may allow only the KV service.
  if (response.status == GrpcStatus::kUnimplemented || response.status == GrpcStatus::kPermissionDenied) co_return 0;
  if (response.status != GrpcStatus::kOk) co_return Fail(EtcdError(response));
  etcd::MemberListResponse list;
  if (!list.ParseFromString(response.body)) co_return MalformedResponse();
  co_return static_cast<uint64_t>(list.members_size());
}

class EtcdKv final : public Kv {
 public:
  EtcdKv(Env& env, const Endpoint& endpoint, std::shared_ptr<const TlsCredentials> tls)
      : channel_(env, endpoint, std::move(tls)) {}

  Task<Result<KvTxnResult>> Txn(const KvTxn& txn, Nanos timeout) override {
    return AwaitTxn(channel_.Call("/etcdserverpb.KV/Txn", EncodeTxn(txn), timeout),
                    {txn.reads.size(), txn.reads_otherwise.size()});
  }
  Task<Status> Compact(int64_t revision, Nanos timeout) override {
    etcd::CompactionRequest request;
    request.set_revision(revision);
    return AwaitCompaction(channel_.Call("/etcdserverpb.KV/Compact", request.SerializeAsString(), timeout));
  }
  Task<Result<uint64_t>> UsedBytes(Nanos timeout) override {
    return AwaitUsedBytes(channel_.Call("/etcdserverpb.Maintenance/Status", "", timeout));
  }
  Task<Result<uint64_t>> MemberCount(Nanos timeout) override {
    return AwaitMemberCount(channel_.Call("/etcdserverpb.Cluster/MemberList", "", timeout));
  }

 private:
  GrpcChannel channel_;
};

}  // namespace

std::unique_ptr<Kv> ConnectEtcd(Env& env, const Endpoint& endpoint) {
  return std::make_unique<EtcdKv>(env, endpoint, nullptr);
}

KvFactory EtcdOverTls(std::shared_ptr<const TlsCredentials> tls) {
  return [tls = std::move(tls)](Env& env, const Endpoint& endpoint) {
    return std::make_unique<EtcdKv>(env, endpoint, tls);
  };
}

}  // namespace picket
