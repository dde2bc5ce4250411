#include "master/operations/gate/caller_gate.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/coding.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/identity/fenced_credential.h"
#include "common/rpc/methods.h"
#include "common/security/access_key.h"
#include "master/metadata/namespace/buckets.h"
#include "master/operations/gate/claims.h"
#include "master/operations/gate/scoped_requests.h"
#include "master/operations/security/delegation_table.h"
#include "master/operations/security/impersonation.h"
#include "master/operations/security/reusable_keys.h"
#include "proto/attachments.pb.h"
#include "proto/gateways.pb.h"
#include "proto/machines.pb.h"
#include "proto/name_leases.pb.h"
#include "proto/volumes.pb.h"

namespace picket {
namespace {

constexpr Nanos kNoteEvery = 1s;

std::unexpected<Error> RefuseCaller(std::string message, std::string next_step) {
  return Fail(Error(Code::kPermissionDenied, std::move(message)).WithNextStep(std::move(next_step)));
}

proto::Caller VerifiedCaller(const proto::Principal& row) {
  proto::Caller caller;
  caller.set_user(row.name());
  *caller.mutable_groups() = row.groups();
  caller.set_verified(true);
  caller.set_superuser(row.superuser());
  caller.set_authentication(proto::Caller::CERTIFICATE);
  return caller;
}

bool IsAnonymous(const proto::Caller& caller) { return caller.authentication() == proto::Caller::ANONYMOUS; }

bool HasScopedKey(const proto::Caller& caller) {
  return caller.authentication() == proto::Caller::ACCESS_KEY && (caller.token_number() & kScopedKeyBit) != 0;
}

// A host's attachment is its own, and serves all of its users.
bool IsAboutOwnAttachment(const RpcRequest& request, const proto::Caller& client) {
  if (client.volume() != 0) return true;  // the attachment is the credential
  if (request.method == proto::NAME_LEASE) {
    return request.As<proto::NameLeaseRequest>().wish() != proto::NameLeaseRequest::LOCATE;
  }
  // Without a grant, the right to take a volume is that of a user.
  if (request.method == proto::ATTACH && request.As<proto::AttachRequest>().has_volume()) {
    return request.As<proto::AttachRequest>().volume().granted();
  }
  if (request.method == proto::OPEN_FILE_REPORT) return request.As<proto::OpenFileReportRequest>().files().empty();
  if (request.method != proto::DETACH)
    return request.method == proto::ATTACH || request.method == proto::RENEW_ATTACHMENT;
  const uint64_t named = request.As<proto::DetachRequest>().attachment();
  return named == 0 || named == client.attachment();
}

}  // namespace

Status CheckReporter(const RpcRequest& request) {
  if (request.identity == nullptr || PICKET_MUTANT(reporter_id)) return {};
  const auto server = ClaimsOf(request).server;
  if (!server || ToHex(*server) == request.identity->name) return {};
  return RefuseCaller(
      fmt::format("chunkserver {} may register and report only under its own id", Printable(request.identity->name)),
      "its credentials belong to another directory: run 'picket-chunkserver join' with a new invitation");
}

CallerGate::CallerGate(Env& env, const Namespace& names, SecurityView& security, Principals& principals,
                       const ClusterSecret& secret, RpcServer& server)
    : env_(env),
      names_(names),
      store_(names.store()),
      security_(security),
      principals_(principals),
      client_key_(HmacSha256(secret.key, "picket mutation ids of users")) {
  security.OnChange([this, &server] {
    if (PICKET_MUTANT(refused_connections_close)) return;
    server.CloseConnectionsOf([this](const PeerIdentity& peer) { return !RowOf(peer); });
  });
}

Status CallerGate::AdmitUnverified(const RpcRequest& request) const {
  const proto::Caller* const claimed = ClaimsOf(request).caller;
  return claimed != nullptr && IsAnonymous(*claimed) ? AdmitAnonymous(nullptr, *claimed, request) : Status();
}

Status CallerGate::Admit(RpcRequest& request) {
  if (request.identity == nullptr) {
    NotePlaintext(request);
    return AdmitUnverified(request);
  }
  if (MethodRule::Of(request.method).Has(MethodRule::kNoCertificate)) return {};
  PICKET_ASSIGN(row, RowOf(*request.identity));
  const Claims claims = ClaimsOf(request);
  if (claims.caller == nullptr) return CheckReporter(request);
  const Role role = request.identity->role;
  if (role != Role::kUser && role != Role::kHost) return RefuseCaller("only users can make this request", "");
  if (IsAnonymous(*claims.caller)) {
    if (role != Role::kHost || row->mount_only()) return RefuseCaller("only gateways make anonymous requests", "");
    return AdmitAnonymous(row, *claims.caller, request);
  }
  PICKET_ASSIGN(caller, role == Role::kHost ? ActFor(*row, *claims.caller, request) : VerifiedCaller(*row));
  if (request.method == proto::VOLUME && request.As<proto::VolumeRequest>().action() == proto::VolumeRequest::GRANT) {
    PICKET_TRY(CheckGranteeHasNoReusableKeys(store_, request.As<proto::VolumeRequest>().host()));
  }
  if (PICKET_MUTANT(caller_replaced)) return {};
  caller.set_attachment(claims.caller->attachment());
  if (claims.caller->has_name_holder()) *caller.mutable_name_holder() = claims.caller->name_holder();
  // AttachmentService::Admit checks this claim, and keeps the request in that volume.
  caller.set_volume(claims.caller->volume());
  if (caller.volume() != 0) caller.set_superuser(true);
  // A user's own process would get the content, which a host's kernel keeps from the user.
  caller.set_executes(claims.caller->executes() && (role == Role::kHost || PICKET_MUTANT(executes_needs_host)));
  *caller.mutable_sequencers() = claims.caller->sequencers();
  if (role == Role::kHost) PICKET_TRY(AddLocksOfCredential(request.method, &caller));
  if (HasScopedKey(caller)) PICKET_TRY(ApplyScopeOfKey(request, &caller));
  SetCaller(request, caller);
  if (claims.mutation == nullptr || claims.mutation->client() == 0) return {};
  if (role == Role::kUser && !PICKET_MUTANT(mutation_id_of_user)) {
    claims.mutation->set_client(ClientIdOf(caller.user(), claims.mutation->client()));
  } else if (row->mount_only() && !PICKET_MUTANT(mount_only_mutation_ids)) {
    // No user's name has a slash.
    claims.mutation->set_client(ClientIdOf("host/" + row->name(), claims.mutation->client()));
  }
  return {};
}

void CallerGate::NotePlaintext(const RpcRequest& request) {
  const Mono now = env_.Now();
  if (now - noted_since_ >= kNoteEvery) {
    noted_.clear();
    noted_since_ = now;
  }
  if (noted_.contains(request.peer)) return;
  std::string user;
  if (request.method == proto::HEARTBEAT && security_.state().mode() == proto::SecurityState::OFFERED) {
    user = RoleName(Role::kChunkserver);
  } else if (const proto::Caller* const claimed = ClaimsOf(request).caller) {
    user = claimed->user();
  } else {
    return;
  }
  noted_.insert(request.peer);
  principals_.NotePlaintext(std::move(user), request.peer, now);
}

Result<const proto::Principal*> CallerGate::RowOf(const PeerIdentity& peer) const {
  const proto::Principal* const row = principals_.Find(peer.role, peer.name);
  const bool needed = peer.role == Role::kUser || peer.role == Role::kHost || peer.role == Role::kMonitor;
  if (row != nullptr ? !row->revoked() || PICKET_MUTANT(revoked_row) : !needed) return row;
  return RefuseCaller(fmt::format("{} '{}' {}", RoleName(peer.role), Printable(peer.name),
                                  row != nullptr ? "has been revoked" : "is not known to this cluster"),
                      "ask an administrator for a new invitation");
}

Result<proto::Caller> CallerGate::ActFor(const proto::Principal& host, const proto::Caller& client,
                                         const RpcRequest& request) const {
  if (!HasScopedKey(client) && request.method == proto::GATEWAYS && request.As<proto::GatewaysRequest>().has_self()) {
    if (host.mount_only() && !PICKET_MUTANT(mount_only_no_gateway)) {
      return RefuseCaller(fmt::format("host '{}' may only mount, and may not be a gateway", Printable(host.name())),
                          "an administrator can change that with 'picket user modify --role host --no-mount-only'");
    }
    // The host speaks for itself, and this request can do nothing else.
    proto::Caller itself = VerifiedCaller(host);
    itself.set_superuser(true);
    return itself;
  }
  if (!HasScopedKey(client) && IsAboutOwnAttachment(request, client)) {
    proto::Caller itself = VerifiedCaller(host);
    itself.set_superuser(false);
    return itself;
  }
  PICKET_ASSIGN(user, EffectiveUser(principals_, host, client));
  proto::Caller caller = VerifiedCaller(*user);
  if (client.real_user() != client.user()) caller.set_real_user(client.real_user());
  caller.set_client_address(client.client_address());
  caller.set_authentication(client.authentication());
  caller.set_token_number(client.token_number());
  return caller;
}

// Whether the locks are still held is judged later, in the step that makes the change.
Status CallerGate::AddLocksOfCredential(proto::Method method, proto::Caller* caller) const {
  const uint32_t number = FencedNumberOf(*caller);
  if (number == 0 || PICKET_MUTANT(credential_carries_locks)) return {};
  caller->clear_real_user();
  caller->set_token_number(number);
  // A gateway renews all sessions of a user under the credential of any one of them. Each has its own locks.
  if (method == proto::RENEW && !PICKET_MUTANT(credential_spares_renewal)) return {};
  using Kind = DelegationTable::Kind;
  const bool is_key = caller->authentication() == proto::Caller::ACCESS_KEY;
  PICKET_ASSIGN(row, DelegationTable::ReadLocks(store_, is_key ? Kind::kAccessKeys : Kind::kTokens, number));
  if (row && row->owner() == caller->user()) {
    for (const std::string& text : row->sequencers()) {
      if (std::ranges::count(caller->sequencers(), text) == 0) caller->add_sequencers(text);
    }
    return {};
  }
  // The gateway must still be able to give up the uploads that the credential has begun.
  if (method == proto::ABANDON || method == proto::RELEASE || PICKET_MUTANT(credential_fails_closed)) return {};
  return Fail(Error(Code::kStaleLock, fmt::format("{} {} has ended with its lock, or was cancelled",
                                                  is_key ? "access key" : "delegation token", number))
                  .WithNextStep("take the lock again, and start over with a new fenced credential"));
}

Status CallerGate::ApplyScopeOfKey(const RpcRequest& request, proto::Caller* caller) const {
  PICKET_ASSIGN(key, DelegationTable::ReadAccessKey(store_, caller->user(), caller->token_number()));
  if (key) {
    caller->mutable_scope()->Swap(key->mutable_scope());
    return CheckScopedRequest(CallerScope(names_, *caller), request);
  }
  // The gateway must still be able to give up the key's uploads, and to keep the user's other transfers alive.
  const proto::Method method = request.method;
  const bool tidies = method == proto::ABANDON || method == proto::RELEASE || method == proto::RENEW ||
                      method == proto::OPEN_FILE_REPORT;
  if (tidies || PICKET_MUTANT(scope_fails_closed)) return {};
  return Fail(InvalidAccessKey(fmt::format("access key {} was removed or has expired", caller->token_number())));
}

Status CallerGate::AdmitAnonymous(const proto::Principal* host, const proto::Caller& claimed,
                                  const RpcRequest& request) const {
  // The rules also concern signed requests, so they do not depend on the owner.
  const bool wants_rules =
      request.method == proto::BUCKET && request.As<proto::BucketRequest>().action() == proto::BucketRequest::GET_RULES;
  proto::Caller caller;
  if (!wants_rules) {
    PICKET_ASSIGN(bucket, FindBucketForAnybody(names_, claimed.scope().bucket()));
    caller.set_user(bucket.inode.owner());
    if (host != nullptr) {
      const proto::Principal* const owner = principals_.Find(Role::kUser, caller.user());
      if (owner == nullptr || owner->revoked() || !HostLists(*host, caller.user())) return Fail(NotPublic());
      caller = VerifiedCaller(*owner);
      if (!PICKET_MUTANT(anonymous_no_superuser)) caller.clear_superuser();
    }
  }
  caller.set_authentication(proto::Caller::ANONYMOUS);
  caller.set_client_address(claimed.client_address());
  caller.mutable_scope()->set_bucket(claimed.scope().bucket());
  if (!wants_rules) PICKET_TRY(CheckScopedRequest(CallerScope(names_, caller), request));
  SetCaller(request, caller);
  return {};
}

uint64_t CallerGate::ClientIdOf(const std::string& user, uint64_t client) {
  if (client_ids_.size() >= kMaxClientIds) client_ids_.clear();
  auto [at, fresh] = client_ids_.try_emplace({client, user});
  if (fresh) {
    std::string text;
    PutFixed(&text, client);
    at->second = std::max<uint64_t>(LoadFixed<uint64_t>(HmacSha256(client_key_, text + user).data()), 1);
  }
  return at->second;
}

}  // namespace picket
