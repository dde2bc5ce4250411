#include "client/mount/operations/set_ids.h"

#include "common/base/mutation.h"
#include "proto/gateways.pb.h"

namespace picket::mount {
namespace {

// Without the group's x, the set-group-ID bit depends on the writer's groups, and is left to the master.
uint32_t ModeAfterWrite(uint32_t mode) { return mode & ~((mode & 0010) != 0 ? kSetIdBits : 04000U); }

}  // namespace

bool SetIds::IsOthersSession(const UserRef& user, const Node& node) const {
  if (attachment_.in_volume()) return false;  // the master clears nothing there
  return node.session() != nullptr && node.session()->client->call().user != attachment_.NameOf(user);
}

bool SetIds::Concerns(const UserRef& user, const Node& node) const {
  if (node.kept()) return false;
  return (node.status.mode() & kSetIdBits) != 0 || IsOthersSession(user, node) || turns_.contains(node.id);
}

Task<Status> SetIds::Change(const Caller& caller, const HandleRef& handle, WriteFlags flags, Task<Status> change) {
  if (flags.from_cache || !handle->flags.write || !Concerns(handle->user, *handle->node)) return change;
  Caller opener = caller;
  handle->Authorize(&opener);
  return Run(std::move(opener), handle->node.ref(), flags, !handle->direct_io, std::move(change));
}

Task<Status> SetIds::Change(const Caller& caller, const NodeRef& node, Task<Status> change) {
  if (!Concerns(caller.user, *node)) return change;
  const bool unprivileged = attachment_.in_volume() && attachment_.NameOf(caller.user) != "0";
  return Run(caller, node, {.unprivileged = unprivileged}, /*holds_pages=*/false, std::move(change));
}

Task<Status> SetIds::Run(Caller caller, NodeRef node, WriteFlags flags, bool holds_pages, Task<Status> change) {
  const uint32_t shown = node->status.mode();
  std::shared_ptr<FifoLock> queue = turns_[node->id];
  if (!queue) queue = turns_[node->id] = std::make_shared<FifoLock>(env_);
  auto turn = co_await queue->Lock();
  Status outcome = co_await LeaveSuperusersSession(caller.user, node);
  if (outcome && flags.unprivileged) outcome = co_await Clear(caller, node);
  if (queue->waiting() == 1) turns_.erase(node->id);
  turn.Release();
  if (outcome) outcome = co_await std::move(change);
  if (node->status.mode() == shown) co_return outcome;
  // The kernel would go on running the file with its cached mode. A cached write must not wait for the invalidation,
  // which may be queued behind one that needs a page that the write holds.
  if (holds_pages) {
    env_.Spawn(revalidation_.Invalidate(node->id, -1, 0));
  } else {
    co_await revalidation_.Invalidate(node->id, -1, 0);
  }
  co_return outcome;
}

// Ends a superuser's session before an ordinary user writes in it, because the master clears no set-ID bits for such a
// session. This is needed even if the file has none yet, since another client may set them.
Task<Status> SetIds::LeaveSuperusersSession(UserRef user, NodeRef node) {
  if (!IsOthersSession(user, *node) || PICKET_MUTANT(mount_superusers_session)) co_return Status();
  PICKET_CO_ASSIGN(keeps, co_await IsSuperuser(node->session()->client));
  if (!keeps) co_return Status();
  PICKET_CO_ASSIGN(may_keep, co_await IsSuperuser(attachment_.As(user)));
  if (may_keep) co_return Status();
  co_return co_await write_back_.End(node);
}

// The master sees only the user who opened the handle, and the writing process may have fewer rights. So the mount
// clears the bits itself.
Task<Status> SetIds::Clear(Caller caller, NodeRef node) {
  const auto is_clear = [&node] { return ModeAfterWrite(node->status.mode()) == node->status.mode(); };
  if (!is_clear() && !node->owned) PICKET_CO_TRY(co_await revalidation_.Fetch(caller.user, node));
  if (is_clear()) co_return Status();
  proto::SetAttributesRequest request;
  request.set_path(node->Path());
  request.set_mode(ModeAfterWrite(node->status.mode()));
  const Mono asked = env_.Now();
  auto answer = co_await fence_.Change<proto::SetAttributesResponse>(caller, node, proto::SET_ATTRIBUTES, request);
  if (answer) {
    nodes_.Update(*node, std::move(*answer->mutable_status()), asked);
  } else if (answer.error().code != Code::kPermissionDenied) {  // such a user's session clears the bits by itself
    co_return FailOfNode(std::move(answer).error());
  }
  co_return Status();
}

Task<Result<bool>> SetIds::IsSuperuser(Client client) {
  const std::string name = client->call().user;
  if (const auto known = known_.find(name); known != known_.end() && env_.Now() < known->second.until) {
    co_return known->second.superuser;
  }
  PICKET_CO_ASSIGN(identity, co_await client->Gateways(/*defaults_only=*/true));
  if (known_.size() >= kMaxKnownUsers) known_.clear();
  known_[name] = {.superuser = identity.superuser(), .until = env_.Now() + kKnownFor};
  co_return identity.superuser();
}

Task<Status> SetIds::BeforeSetting(Caller caller, NodeRef node, uint32_t mode) {
  if ((mode & kSetIdBits) == 0 || node->session() == nullptr || node->kept()) co_return Status();
  if (PICKET_MUTANT(mount_chmod_ends_session)) co_return Status();
  co_return co_await write_back_.On(std::move(caller), std::move(node), WriteEvent::kSettle);
}

}  // namespace picket::mount
