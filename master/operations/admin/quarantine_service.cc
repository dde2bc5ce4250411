#include "master/operations/admin/quarantine_service.h"

#include <algorithm>
#include <set>

#include "common/env/step_pacer.h"
#include "common/obs/log.h"
#include "common/rpc/release_rule.h"
#include "master/chunks/state/consent.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"

namespace picket {

void QuarantineService::Register(RpcServer* server) {
  server->Handle<proto::QUARANTINE>([this](auto request, Mono) { return Serve(std::move(request)); });
}

Result<Incarnation> QuarantineService::BootOf(ServerId server) const {
  const Server* row = servers_.Find(server);
  if (row != nullptr) return row->incarnation;
  return Fail(Error(Code::kNotFound, "chunkserver " + ToString(server) + " has not registered with this master")
                  .WithNextStep("list the chunkservers with 'picket admin report'"));
}

Status QuarantineService::Annotate(proto::QuarantineEntry* entry) const {
  const ChunkId chunk(entry->chunk());
  auto owner = view_.OwnerOf(chunk);
  if (!owner) return Fail(owner.error());
  if (!*owner || (*owner)->record.inode() == 0) return {};
  const InodeId inode((*owner)->record.inode());
  entry->set_last_hope(!view_.RedundancyOf((*owner)->id, (*owner)->record).CanBeRead(&Redundancy::valid_in_session));
  auto path = names_.PathOf(inode);
  if (!path) return Fail(path.error());
  if (*path) entry->set_path((*path)->ToString());
  return {};
}

Task<Result<proto::QuarantineResponse>> QuarantineService::ListPage(ServerId server,
                                                                    proto::ListQuarantineRequest order) {
  auto boot = BootOf(server);
  if (!boot) co_return Fail(boot.error());
  auto listed = co_await orders_.Send<proto::ListQuarantineResponse>(proto::LIST_QUARANTINE, server, *boot,
                                                                     orders_.NewAttempt(), order, kOrderTimeout);
  if (!listed) co_return Fail(listed.error());
  proto::QuarantineResponse page;
  page.set_next(listed->next());
  size_t bytes = 0;
  StepPacer pacer(env_);
  for (const proto::QuarantinedReplica& replica : listed->replicas()) {
    co_await pacer.Pace();
    if (order.limit() > 0 && bytes >= kMaxPageBytes) {
      page.set_next(page.entries().rbegin()->name());
      break;
    }
    proto::QuarantineEntry& entry = *page.add_entries();
    entry.set_name(replica.name());
    entry.set_chunk(replica.chunk());
    entry.set_version(replica.version());
    entry.set_generation(replica.generation());
    entry.set_bytes(replica.bytes());
    entry.set_since_ns(replica.since_ns());
    entry.set_reason(replica.reason());
    PICKET_CO_TRY(Annotate(&entry));
    bytes += entry.ByteSizeLong();
  }
  co_return page;
}

Task<Result<proto::QuarantineResponse>> QuarantineService::Select(proto::QuarantineRequest request) {
  const ServerId server(request.server());
  const bool lists = request.action() == proto::QuarantineRequest::LIST;
  proto::ListQuarantineRequest order;
  if (lists || request.entries().empty()) {
    order.set_after(request.after());
    if (request.has_after()) order.set_limit(lists ? kListPage : kMaxPerCall);
    co_return co_await ListPage(server, std::move(order));
  }
  const std::set<std::string> names(request.entries().begin(), request.entries().end());
  for (const std::string& name : names) {
    if (uint64_t chunk = 0; FromHex(name.substr(0, name.find('.')), &chunk)) order.add_chunks(chunk);
  }
  if (order.chunks().empty()) order.add_chunks(0);  // matches nothing
  order.set_limit(kListPage);
  proto::QuarantineResponse named;
  do {
    auto page = co_await ListPage(server, order);
    if (!page) co_return page;
    for (proto::QuarantineEntry& entry : *page->mutable_entries()) {
      if (names.contains(entry.name())) *named.add_entries() = std::move(entry);
    }
    order.set_after(page->next());
  } while (!order.after().empty() && order.after() < *names.rbegin());
  co_return named;
}

Task<Result<proto::QuarantineResponse>> QuarantineService::Serve(proto::QuarantineRequest request) {
  PICKET_CO_TRY(CheckAccess(names_, request));
  if (request.action() == proto::QuarantineRequest::LIST) {
    auto page = co_await Select(request);
    if (!page) co_return page;
    if (!request.has_after() && !page->next().empty()) co_return Fail(OutdatedRequest("cannot ask for a next page"));
    proto::QuarantineResponse response = std::move(*page);
    StepPacer pacer(env_);
    co_await HidePaths(&pacer, &names_, request.caller(), response.mutable_entries());
    response.set_revision(store_.revision());
    PICKET_CO_TRY(co_await store_.ReadBarrier());
    co_return response;
  }
  if (request.action() != proto::QuarantineRequest::RESTORE && request.action() != proto::QuarantineRequest::PURGE) {
    co_return Fail(Code::kInvalidArgument, "unknown quarantine action; expected list, restore or purge");
  }
  const bool restore = request.action() == proto::QuarantineRequest::RESTORE;
  if (request.entries_size() > kMaxPerCall || (restore && request.entries_size() == 0)) {
    co_return Fail(Code::kInvalidArgument,
                   "name at most " + std::to_string(kMaxPerCall) + " entries, and at least one to restore");
  }
  auto admitted = co_await changes_.Admit<proto::QuarantineResponse>(request, proto::QUARANTINE);
  if (!admitted) co_return Fail(admitted.error());
  if (admitted->answer) co_return std::move(*admitted->answer);
  auto acted = co_await Act(Actor(admitted->mutation), request);
  if (!acted) co_return Fail(acted.error());
  co_return co_await admitted->mutation.Answer(std::move(*acted));
}

Task<Result<proto::QuarantineResponse>> QuarantineService::Act(Actor actor, proto::QuarantineRequest request) {
  const ServerId server(request.server());
  const bool restore = request.action() == proto::QuarantineRequest::RESTORE;
  auto selected = co_await Select(request);
  if (!selected) co_return selected;
  proto::QuarantineResponse response = std::move(*selected);
  std::set<std::string> wanted(request.entries().begin(), request.entries().end());
  for (const auto& entry : response.entries()) wanted.erase(entry.name());
  std::vector<proto::QuarantineEntry*> found;
  for (auto& entry : *response.mutable_entries()) found.push_back(&entry);
  if (restore) {
    PICKET_CO_TRY(co_await Restore(actor, server, found));
  } else {
    PICKET_CO_TRY(co_await Purge(actor, server, found, request.force()));
  }
  for (const std::string& name : wanted) {
    proto::QuarantineEntry* gone = response.add_entries();
    gone->set_name(name);
    if (restore) gone->set_refused("not in this server's quarantine; it may have been restored or purged already");
  }
  co_return response;
}

Task<Status> QuarantineService::BringBack(Actor actor, ServerId server, ChunkId chunk, std::string name) {
  const Server* row = servers_.Find(server);
  const uint64_t session = row == nullptr ? 0 : row->session;
  proto::RestoreReplicaRequest order;
  order.set_name(std::move(name));
  const Incarnation incarnation = row == nullptr ? Incarnation() : row->incarnation;
  auto restored = co_await fenced_.Send<proto::RestoreReplicaResponse>(
      actor, proto::RESTORE_REPLICA, server, incarnation, std::move(order), kOrderTimeout);
  if (!restored) co_return Fail(restored.error());
  if (servers_.FindSession(server, session) != nullptr) {
    locations_.Update(chunk, FromReport(server, session, restored->replica()));
    locations_.attention().Add(chunk);
  }
  co_return Status();
}

Task<Status> QuarantineService::Restore(Actor actor, ServerId server, std::vector<proto::QuarantineEntry*> entries) {
  for (proto::QuarantineEntry* entry : entries) {
    const Status restored = co_await BringBack(actor, server, ChunkId(entry->chunk()), entry->name());
    if (!restored && restored.error().code == Code::kStaleLock) co_return restored;
    if (!restored) entry->set_refused(restored.error().ToString());
  }
  co_return Status();
}

Task<Status> QuarantineService::Purge(Actor actor, ServerId server, std::vector<proto::QuarantineEntry*> entries,
                                      bool force) {
  PICKET_CO_TRY(safe_mode_.CheckDelete());
  proto::PurgeQuarantineRequest order;
  StepPacer pacer(env_);
  for (proto::QuarantineEntry* entry : entries) {
    co_await pacer.Pace();
    const ChunkId chunk(entry->chunk());
    auto record = chunks_.Get(chunk);
    if (!record) co_return Fail(record.error());
    const record::Chunk* known = *record ? &**record : nullptr;
    const size_t good = known == nullptr ? 0 : view_.RedundancyOf(chunk, *known).Count(&Redundancy::valid_in_session);
    if (force || MayLeaveQuarantine(known, good)) {
      order.add_names(entry->name());
    } else if (known->has_coding()) {
      entry->set_refused("its chunk has " + std::to_string(good) + " of " + std::to_string(CodeOf(*known).fragments()) +
                         " fragments, and this replica could rebuild the others; --force purges it anyway");
    } else if (IsFragment(*known)) {
      entry->set_refused("this fragment has no valid replica, so this may be its last copy; --force purges it anyway");
    } else if (good == 0) {
      entry->set_refused("its chunk has no valid replica, so this may be the last copy; --force purges it anyway");
    } else {
      entry->set_refused("its chunk has " + std::to_string(good) +
                         " valid replicas, fewer than its replication factor of " +
                         std::to_string(known->replication()) + "; --force purges it anyway");
    }
  }
  if (order.names_size() == 0) co_return Status();
  PICKET_CO_TRY(safe_mode_.CheckDelete());  // it may have begun meanwhile
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  if (!force && archived_ && !co_await archived_()) {
    co_return Fail(Error(Code::kUnavailable, "the metadata archive is behind, and a restore from it may need these replicas")
                       .WithNextStep("see 'picket cluster status'; --force purges them anyway"));
  }
  auto boot = BootOf(server);
  if (!boot) co_return Fail(boot.error());
  auto purged = co_await fenced_.Send<proto::PurgeQuarantineResponse>(actor, proto::PURGE_QUARANTINE, server, *boot,
                                                                      std::move(order), kOrderTimeout);
  if (!purged) co_return Fail(purged.error());
  co_return Status();
}

}  // namespace picket
