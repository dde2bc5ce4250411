#include "master/operations/gate/claims.h"

#include <algorithm>
#include <concepts>

#include "common/identity/fenced_credential.h"
#include "proto/acl.pb.h"
#include "proto/archive.pb.h"
#include "proto/attachments.pb.h"
#include "proto/buckets.pb.h"
#include "proto/chunkserver_master.pb.h"
#include "proto/cluster_status.pb.h"
#include "proto/coding.pb.h"
#include "proto/delegation.pb.h"
#include "proto/disks.pb.h"
#include "proto/events.pb.h"
#include "proto/explain.pb.h"
#include "proto/fragments.pb.h"
#include "proto/fsck.pb.h"
#include "proto/gateways.pb.h"
#include "proto/group.pb.h"
#include "proto/guards.pb.h"
#include "proto/links.pb.h"
#include "proto/load.pb.h"
#include "proto/machines.pb.h"
#include "proto/many_names.pb.h"
#include "proto/metadata_backup.pb.h"
#include "proto/mirrors.pb.h"
#include "proto/name_leases.pb.h"
#include "proto/objects.pb.h"
#include "proto/operations.pb.h"
#include "proto/quarantine.pb.h"
#include "proto/quota.pb.h"
#include "proto/repair.pb.h"
#include "proto/scrub.pb.h"
#include "proto/security.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/streams.pb.h"
#include "proto/trees.pb.h"
#include "proto/volumes.pb.h"
#include "proto/watch.pb.h"
#include "proto/whole_file.pb.h"
#include "proto/xattr.pb.h"

namespace picket {
namespace {

template <class Request, class... Types>
concept AnyOf = (std::same_as<Request, Types> || ...);

template <class Visitor>
void VisitMasterRequest(const RpcRequest& request, const Visitor& visit) {
  VisitMethod(request.method, [&]<proto::Method M> {
    if constexpr (MethodRule::Of(M).at_master != MethodRule::kNobody) {
      visit(request.As<typename proto::Messages<M>::Request>());
    }
  });
}

// A client takes the owner and group of a new file from its operating system, which need not know its Picket user.
struct CallerSetter {
  const proto::Caller& claimed;
  const proto::Caller& verified;

  void SetOwner(std::string* owner) const {
    if (*owner == claimed.user() && verified.volume() == 0) *owner = verified.user();
  }
  void SetGroup(std::string* group) const {
    if (verified.volume() != 0) return;  // owners are numbers there
    const auto& groups = verified.groups();
    const bool usual = group->empty() || (!claimed.groups().empty() && *group == claimed.groups(0));
    if (usual && std::ranges::find(groups, *group) == groups.end()) *group = groups.empty() ? "" : groups[0];
  }
  template <class Request>
  void Set(Request* request) const {
    if constexpr (AnyOf<Request, proto::MkdirRequest, proto::MkdirManyRequest, proto::CreateRequest, proto::OpenRequest,
                        proto::MakeNodeRequest, proto::UploadRequest>) {
      SetOwner(request->mutable_owner());
      SetGroup(request->mutable_group());
    } else if constexpr (AnyOf<Request, proto::DeleteRequest>) {
      SetOwner(request->mutable_user());  // of the trash
    } else if constexpr (AnyOf<Request, proto::FsckRequest>) {
      if (request->has_give_up()) SetOwner(request->mutable_give_up()->mutable_user());
    } else if constexpr (AnyOf<Request, proto::CodingRequest>) {
      if (request->defaults().has_caller()) Set(request->mutable_defaults());
    } else if constexpr (AnyOf<Request, proto::CopyFileRequest>) {
      Set(request->mutable_create());
    } else if constexpr (AnyOf<Request, proto::CommitFileRequest>) {
      Set(request->mutable_create());
      if (request->has_sealed()) Set(request->mutable_sealed());
    } else if constexpr (AnyOf<Request, proto::FileBatchRequest>) {
      for (auto& inner : *request->mutable_reservations()) Set(&inner);
      for (auto& inner : *request->mutable_commits()) Set(&inner);
      for (auto& inner : *request->mutable_copies()) Set(&inner);
    }
    *request->mutable_caller() = verified;  // last, because `claimed` is the outermost one
  }
};

}  // namespace

Claims ClaimsOf(const RpcRequest& request) {
  Claims claims;
  VisitMasterRequest(request, [&claims]<class Request>(Request& message) {
    if constexpr (requires { message.caller(); }) claims.caller = &message.caller();
    if constexpr (requires { message.mutation(); }) {
      if (message.has_mutation()) claims.mutation = message.mutable_mutation();
    }
    if constexpr (AnyOf<Request, proto::StandbyReportRequest>) {
      claims.server = message.hop().server();
    } else if constexpr (AnyOf<Request, proto::RegisterBeginRequest, proto::RegisterCompleteRequest,
                               proto::ChunkReportRequest, proto::HeartbeatRequest>) {
      claims.server = message.server();
    }
  });
  return claims;
}

std::optional<std::string_view> UserOfRequest(const RpcRequest& request) {
  switch (request.method) {
    case proto::RENEW:
    case proto::RENEW_HOLDER:
    case proto::RENEW_ATTACHMENT:
    case proto::NAME_LEASE:
    case proto::REFRESH_TOKEN:
    case proto::OPEN_FILE_REPORT:
    case proto::GATEWAYS:
    case proto::FAILOVER:
    case proto::USER_LIMIT:  // a superuser must be able to lift their own cap
      return std::nullopt;
    default:
      break;
  }
  const proto::Caller* const caller = ClaimsOf(request).caller;
  if (caller == nullptr) return std::nullopt;
  if (request.identity != nullptr && request.identity->role != Role::kHost) return request.identity->name;
  const std::string_view claimed = caller->user();
  if (!claimed.contains('.')) return claimed;
  std::string name(claimed);
  TakeSequencers(&name);
  return claimed.substr(0, name.size());
}

void SetCaller(const RpcRequest& request, const proto::Caller& verified) {
  VisitMasterRequest(request, [&verified](auto& message) {
    if constexpr (requires { message.caller(); }) CallerSetter{message.caller(), verified}.Set(&message);
  });
}

proto::Caller* SetCallerHost(const RpcRequest& request) {
  proto::Caller* caller = nullptr;
  VisitMasterRequest(request, [&peer = request.peer, &caller](auto& message) {
    if constexpr (requires { message.caller(); }) {
      if (!message.has_caller()) return;
      caller = message.mutable_caller();
      std::string host = peer.substr(0, peer.rfind(':'));
      // The client's address may be only a claim, so the peer stays visible.
      constexpr size_t kMaxAddressBytes = 45;
      const std::string& client = message.caller().client_address();
      const bool is_address = !client.empty() && client.size() <= kMaxAddressBytes &&
                              client.find_first_not_of("0123456789abcdef.:") == std::string::npos;
      if (is_address && client != host) host = client + " via " + host;
      message.mutable_caller()->set_host(std::move(host));
    }
  });
  return caller;
}

}  // namespace picket
