#include "tests/sim/checkers/request_facts.h"

#include "proto/chunkserver_master.pb.h"
#include "proto/data.pb.h"
#include "proto/fragments.pb.h"
#include "proto/put.pb.h"

namespace picket::sim {
namespace {

template <class Request>
std::optional<Request> Parse(const std::string& body) {
  Request request;
  if (!request.ParseFromString(body)) return std::nullopt;
  return request;
}

template <class Request>
std::optional<RequestFacts> OfWriter(proto::Method method, const std::string& body) {
  const auto r = Parse<Request>(body);
  if (!r) return std::nullopt;
  RequestFacts f;
  f.method = method;
  f.chunk = ChunkId(r->token().chunk());
  f.version = Version(r->token().version());
  f.generation = Generation(r->token().generation());
  f.target = Incarnation(r->target_incarnation());
  return f;
}

// The last chunk stands for all: if it must be refused, so must the whole request.
std::optional<RequestFacts> OfLastPut(const std::string& body) {
  const auto r = Parse<proto::PutChunksRequest>(body);
  if (!r || r->chunks().empty()) return std::nullopt;
  proto::PutChunkRequest last = *r->chunks().rbegin();
  last.set_target_incarnation(r->target_incarnation());
  return OfWriter<proto::PutChunkRequest>(proto::PUT_CHUNK, last.SerializeAsString());
}

RequestFacts OfOrder(proto::Method method, const proto::OrderHeader& header, uint64_t chunk, uint64_t version,
                     uint64_t generation) {
  RequestFacts f;
  f.method = method;
  f.chunk = ChunkId(chunk);
  f.version = Version(version);
  f.generation = Generation(generation);
  f.target = Incarnation(header.incarnation());
  f.epoch = header.epoch().number();
  return f;
}

// An order with chunk, version and generation.
template <class Request>
std::optional<RequestFacts> OfNamingOrder(proto::Method method, const std::string& body) {
  const auto r = Parse<Request>(body);
  if (!r) return std::nullopt;
  return OfOrder(method, r->header(), r->chunk(), r->version(), r->generation());
}

// It makes a replica as a clone does, unless it only verifies.
std::optional<RequestFacts> OfBuildOrder(const std::string& body) {
  const auto r = Parse<proto::BuildFragmentRequest>(body);
  if (!r || r->output() == proto::BuildFragmentRequest::NOTHING) return std::nullopt;
  return OfOrder(proto::CLONE_REPLICA, r->header(), r->chunk(), r->version(), r->generation());
}

// One without a generation.
template <class Request>
std::optional<RequestFacts> OfPlainOrder(proto::Method method, const std::string& body) {
  const auto r = Parse<Request>(body);
  if (!r) return std::nullopt;
  return OfOrder(method, r->header(), r->chunk(), r->version(), 0);
}

template <class Request>
std::optional<RequestFacts> OfRaisingOrder(proto::Method method, const std::string& body) {
  const auto r = Parse<Request>(body);
  if (!r) return std::nullopt;
  RequestFacts f = OfOrder(method, r->header(), r->chunk(), r->to(), r->generation());
  f.from = Version(r->from());
  return f;
}

}  // namespace

std::optional<RequestFacts> FactsOf(proto::Method method, const std::string& body) {
  switch (method) {
    case proto::WRITE_PACKET: return OfWriter<proto::WritePacketRequest>(method, body);
    case proto::SEAL: return OfWriter<proto::SealRequest>(method, body);
    case proto::APPEND_RECORD:
    case proto::APPEND_RECORDS: return OfWriter<proto::AppendRecordRequest>(method, body);
    case proto::PUT_CHUNK: return OfWriter<proto::PutChunkRequest>(method, body);
    case proto::PUT_CHUNKS: return OfLastPut(body);
    case proto::CREATE_REPLICA: return OfNamingOrder<proto::CreateReplicaRequest>(method, body);
    case proto::GRANT_LEASE: return OfNamingOrder<proto::GrantLeaseRequest>(method, body);
    case proto::FINISH_RECOVERY: return OfNamingOrder<proto::FinishRecoveryRequest>(method, body);
    case proto::CLONE_REPLICA: return OfNamingOrder<proto::CloneReplicaRequest>(method, body);
    case proto::BUILD_FRAGMENT: return OfBuildOrder(body);
    case proto::REVOKE_LEASE: return OfPlainOrder<proto::RevokeLeaseRequest>(method, body);
    case proto::DELETE_REPLICA: return OfPlainOrder<proto::DeleteReplicaRequest>(method, body);
    case proto::ADVANCE_VERSION: return OfRaisingOrder<proto::AdvanceVersionRequest>(method, body);
    case proto::BEGIN_RECOVERY: return OfRaisingOrder<proto::BeginRecoveryRequest>(method, body);
    default: return std::nullopt;
  }
}

bool ChangesSomething(proto::Method method) {
  switch (method) {
    case proto::MKDIR:
    case proto::MKDIR_MANY:
    case proto::CREATE:
    case proto::RENAME:
    case proto::DELETE:
    case proto::SET_ATTRIBUTES:
    case proto::CODING:
    case proto::ADD_CHUNK:
    case proto::GRANT:
    case proto::COMMIT_SEAL:
    case proto::COMMIT_FILE:
    case proto::COPY_FILE:
    case proto::FILE_BATCH:
    case proto::CLOSE:
    case proto::ABANDON:
    case proto::RENEW:
    case proto::OPEN_FILE:
    case proto::RELEASE:
    case proto::TRUNCATE:
    case proto::CONCAT:
    case proto::REFRESH_TOKEN:
    case proto::REGISTER_BEGIN:
    case proto::REGISTER_COMPLETE:
    case proto::CHUNK_REPORT:
    case proto::HEARTBEAT:
    case proto::CREATE_REPLICA:
    case proto::ADVANCE_VERSION:
    case proto::GRANT_LEASE:
    case proto::REVOKE_LEASE:
    case proto::DELETE_REPLICA:
    case proto::BEGIN_RECOVERY:
    case proto::FINISH_RECOVERY:
    case proto::CLONE_REPLICA:
    case proto::BUILD_FRAGMENT:
    case proto::CANCEL_CLONE:
    case proto::WRITE_PACKET:
    case proto::SEAL:
    case proto::APPEND_RECORD:
    case proto::APPEND_RECORDS:
    case proto::PUT_CHUNK:
    case proto::PUT_CHUNKS:
      return true;
    default:
      return false;  // RECOVER_LEASE too: anybody may fence a writer at any time
  }
}

}  // namespace picket::sim
