#include "client/mount/operations/sessions.h"

#include <algorithm>

#include "client/mount/state/interruptible.h"
#include "common/base/mutation.h"
#include "proto/attachments.pb.h"

namespace picket::mount {

proto::SessionLimits Sessions::limits() const {
  proto::SessionLimits limits;
  limits.set_soft_ms(options_.soft_limit_ms);
  limits.set_hard_ms(options_.hard_limit_ms);
  return limits;
}

Status Sessions::CheckPages(const NodeRef& node) {
  if (!node->PagesMissNothing() && !PICKET_MUTANT(mount_stale_pages)) {
    fence_.Kill(node, Error(Code::kStaleGeneration, "another client has written the file since its mapping was read"));
  }
  return fence_.Check(node);
}

Task<Status> Sessions::WaitIfBusy(NodeRef node, Client client, Error refusal, Contention* contention) {
  const Code code = refusal.code;
  if (code != Code::kLeaseConflict && code != Code::kLockDelayed && code != Code::kConflict) {
    co_return FailOfNode(std::move(refusal));
  }
  if (RefusalOf(refusal) != 0) co_return Fail(std::move(refusal));
  if (!contention->since) contention->since = env_.Now();
  const bool own = code == Code::kLeaseConflict && client && refusal.holder == ToString(client->id());
  // A process may have found the file by its name before the answer to its CREATE has come.
  const bool awaited = !creating_.empty() && *creating_.begin() <= *contention->since;
  if (own && !awaited && node->session() == nullptr) fence_.EndOrphan(client, node->key.first, refusal.mark);
  if (env_.Now() - *contention->since >= options_.busy_timeout) {
    co_return Refuse(std::errc::device_or_resource_busy, refusal.message);
  }
  co_await env_.Sleep(std::exchange(contention->delay, std::min(2 * contention->delay, kMaxBusyDelay)));
  co_return Status();
}

Task<Status> Sessions::Open(Caller caller, NodeRef node, bool for_pages) {
  Contention contention;
  while (true) {
    PICKET_CO_TRY(CheckWanted(caller));
    if (for_pages) PICKET_CO_TRY(CheckPages(node));
    proto::OpenRequest request;
    request.set_path(node->Path());
    request.set_mode(proto::EXCLUSIVE);
    request.set_reopens_by_index(true);
    request.set_checks_room(true);
    *request.mutable_limits() = limits();
    // The response does not say whether another client has written since the pages were cached. So the open is made
    // conditional on the file's version.
    const bool keeps_pages = !node->owned && node->may_have_pages && node->PagesMissNothing();
    if (keeps_pages) request.mutable_conditions()->set_if_version(node->status.mod_revision());
    Client client;
    auto opened = co_await fence_.Change<proto::OpenResponse>(caller, node, proto::OPEN_FILE, request, &client);
    if (opened) {
      if (!attachment_.Holds(client)) continue;
      PICKET_CO_TRY(Begin(node, client, OpenedSession::Of(std::move(*opened))));
      if (keeps_pages || node->owned || !node->may_have_pages) {
        node->cached = node->content();
      } else {
        env_.Spawn(revalidation_.DropStalePages(node));
      }
      co_return Status();
    }
    PICKET_CO_TRY(co_await WaitIfBusy(node, client, std::move(opened).error(), &contention));
    if (keeps_pages) PICKET_CO_TRY(co_await revalidation_.Fetch(caller.user, node));
  }
}

Task<Result<proto::CreateResponse>> Sessions::Create(Caller caller, proto::CreateRequest request, Client* used) {
  const auto begun = creating_.insert(env_.Now());
  auto answer = co_await fence_.Change<proto::CreateResponse>(caller, nullptr, proto::CREATE, std::move(request), used);
  creating_.erase(begun);
  co_return answer;
}

Status Sessions::Begin(const NodeRef& node, Client client, OpenedSession opened) {
  node->own_generation = opened.generation;
  auto session = std::make_shared<Session>();
  session->ctime_ns = AttributesOf(node->status, node->key).ctime_ns;
  node->changed_here = true;
  nodes_.Update(*node, opened.status, env_.Now());
  session->generation = opened.generation;
  session->length = opened.status.length();
  session->untouched = opened.status.length() == 0 && opened.status.chunk_count() == 0;
  session->mtime_ns = session->stored_mtime_ns = opened.status.mtime_ns();
  const std::optional<proto::Room> room = opened.room;
  const uint64_t revision = opened.revision;
  PICKET_ASSIGN(writer, client->StartRandomWriter(
                            std::move(opened), {.path = node->status.name(), .patience = kForever, .resumable = true},
                            /*waits_for_servers=*/true));
  if (room) room_.Begin(*session, writer->status(), *room, revision);
  session->client = std::move(client);
  session->writer = std::move(writer);
  node->active->session = std::move(session);
  ++counters_.write_sessions;
  return {};
}

Task<bool> Sessions::IsEmptyGuardLock(Caller caller, NodeRef node) {
  if (node->length() > 0 || node->session() != nullptr || attachment_.in_volume()) co_return false;
  proto::LockRangeRequest request;
  request.set_inode(node->key.first);
  request.set_knows_guards(true);
  request.mutable_lock()->set_flock(true);
  request.mutable_lock()->set_type(proto::RangeLock::EXCLUSIVE);
  const auto tested = co_await fence_.Change<proto::LockRangeResponse>(caller, node, proto::TEST_LOCK, request);
  if (!tested) co_return false;
  co_return !tested->guard_lock().empty() && tested->status().length() == 0;
}

Task<Status> Sessions::Truncate(Caller caller, NodeRef node, uint64_t length) {
  proto::TruncateRequest request;
  request.set_path(node->Path());
  request.set_length(length);
  request.set_may_grow(true);
  Contention contention;
  while (true) {
    PICKET_CO_TRY(CheckWanted(caller));
    const bool keeps_pages = node->PagesMissNothing();
    const Mono asked = env_.Now();
    Client client;
    auto cut = co_await fence_.Change<proto::TruncateResponse>(caller, node, proto::TRUNCATE, request, &client);
    if (cut) {
      // The kernel drops the pages itself when it learns of a new size.
      if (keeps_pages || length == 0) node->cached = {cut->status().generation(), cut->status().length()};
      nodes_.Update(*node, std::move(*cut->mutable_status()), asked);
      co_return Status();
    }
    PICKET_CO_TRY(co_await WaitIfBusy(node, client, std::move(cut).error(), &contention));
  }
}

}  // namespace picket::mount
