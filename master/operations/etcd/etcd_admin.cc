#include "master/operations/etcd/etcd_admin.h"

#include <map>

#include "common/base/printable.h"
#include "master/operations/etcd/etcd_addresses.h"
#include "master/operations/etcd/grpc_channel.h"
#include "proto/etcd.pb.h"

namespace picket {
namespace {

constexpr Nanos kMemberChangeTimeout = 4s;

class GrpcEtcdAdmin final : public EtcdAdmin {
 public:
  GrpcEtcdAdmin(Env& env, std::shared_ptr<const TlsCredentials> tls) : env_(env), tls_(std::move(tls)) {}

  Task<Result<std::vector<EtcdMember>>> List(Endpoint at, Nanos timeout) override {
    etcd::MemberListResponse list;
    PICKET_CO_TRY(co_await Call(at, "/etcdserverpb.Cluster/MemberList", "", timeout, &list));
    std::vector<EtcdMember> members;
    for (const etcd::Member& listed : list.members()) {
      EtcdMember member{.id = listed.id(), .learner = listed.is_learner(), .name = listed.name()};
      if (!listed.peer_urls().empty()) member.peer_url = listed.peer_urls(0);
      for (const std::string& url : listed.client_urls()) {
        const auto parsed = ParseEtcdAddresses(url, tls_ != nullptr);
        if (parsed && !parsed->empty() && !member.started()) member.address = parsed->front();
      }
      members.push_back(std::move(member));
    }
    co_return members;
  }

  Task<EtcdMember> Probe(EtcdMember member, Nanos timeout) override {
    etcd::StatusResponse status;
    const Status answered = co_await Call(member.address, "/etcdserverpb.Maintenance/Status", "", timeout, &status);
    member.leader = status.leader() != 0 && status.leader() == status.header().member_id();
    member.version = status.version();
    member.database_bytes = static_cast<uint64_t>(status.db_size());
    member.problem.clear();
    if (!answered) {
      const std::string& cause = answered.error().message;
      member.problem = cause.contains("no leader") ? "has no leader" : "does not answer: " + cause;
    } else if (member.id != 0 && member.id != status.header().member_id()) {
      member.problem = "has been replaced by another etcd at that address";
    } else if (!status.errors().empty()) {
      member.problem = "reports " + Printable(Abbreviated(status.errors(0)));
    }
    co_return member;
  }

  Task<Status> AddLearner(Endpoint at, std::string peer_url) override {
    etcd::MemberAddRequest request;
    request.add_peer_urls(std::move(peer_url));
    request.set_is_learner(true);
    return Call(at, "/etcdserverpb.Cluster/MemberAdd", request.SerializeAsString(), kMemberChangeTimeout, nullptr);
  }
  Task<Status> Promote(Endpoint at, uint64_t id) override {
    return Change(at, "/etcdserverpb.Cluster/MemberPromote", id);
  }
  Task<Status> SetPeerUrl(Endpoint at, uint64_t id, std::string peer_url) override {
    etcd::MemberUpdateRequest request;
    request.set_id(id);
    request.add_peer_urls(std::move(peer_url));
    return Call(at, "/etcdserverpb.Cluster/MemberUpdate", request.SerializeAsString(), kMemberChangeTimeout, nullptr);
  }
  Task<Status> Remove(Endpoint at, uint64_t id) override {
    return Change(at, "/etcdserverpb.Cluster/MemberRemove", id);
  }
  Task<Status> MoveLeader(Endpoint leader, uint64_t to) override {
    return Change(leader, "/etcdserverpb.Maintenance/MoveLeader", to);
  }

 private:
  Task<Status> Change(const Endpoint& at, const char* path, uint64_t id) {
    etcd::MemberId request;
    request.set_id(id);
    return Call(at, path, request.SerializeAsString(), kMemberChangeTimeout, nullptr);
  }

  Task<Status> Call(Endpoint at, const char* path, std::string request, Nanos timeout,
                    google::protobuf::MessageLite* result) {
    GrpcChannel& channel = channels_.try_emplace(at, env_, at, tls_).first->second;
    const auto response = co_await channel.Call(path, std::move(request), timeout);
    if (!response) co_return Fail(Code::kUnavailable, response.error().message);
    if (response->status != GrpcStatus::kOk) co_return Fail(Code::kUnavailable, response->message);
    if (result == nullptr || result->ParseFromString(response->body)) co_return Status();
    co_return Fail(Code::kUnavailable, "the response does not follow etcd's v3 API");
  }

  Env& env_;
  const std::shared_ptr<const TlsCredentials> tls_;
  std::map<Endpoint, GrpcChannel> channels_;
};

}  // namespace

std::unique_ptr<EtcdAdmin> NewEtcdAdmin(Env& env, std::shared_ptr<const TlsCredentials> tls) {
  return std::make_unique<GrpcEtcdAdmin>(env, std::move(tls));
}

}  // namespace picket
