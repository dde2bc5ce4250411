#include "master/writing/recovery/lease_service.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/rows_touched.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/writing/files/pending_files.h"
#include "master/writing/files/session_access.h"

namespace picket {
namespace {

int64_t MillisOf(Nanos n) { return n / 1ms; }

}  // namespace

void LeaseService::Register(RpcServer* server) {
  server->Handle<proto::LIST_LEASES>(
      [this](auto request, Mono deadline) { return List(std::move(request), deadline); });
  server->Handle<proto::SHOW_LEASE>([this](auto request, Mono) { return Show(std::move(request)); });
  server->Handle<proto::RECOVER_LEASE>(
      [this](auto request, Mono deadline) { return Recover(std::move(request), deadline); });
}

Result<proto::LeaseInfo> LeaseService::Describe(const SessionTable::Session& session) const {
  proto::LeaseInfo info;
  auto entry = names_.Get(session.inode);
  if (!entry) return Fail(entry.error());
  const bool pending = entry->inode.replaces() != 0;
  auto path = names_.PathOf(pending ? InodeId(entry->inode.replaces()) : session.inode);
  if (!path) return Fail(path.error());
  if (*path && pending) info.set_replaces((*path)->Child(entry->inode.replaces_name()).ToString());
  if (*path && !pending) info.set_path((*path)->ToString());
  info.set_inode(session.inode.value);
  info.set_mode(session.mode);
  info.set_generation(session.generation.value);
  const Mono now = env_.Now();
  for (const SessionTable::Holder& holder : session.holders) {
    proto::LeaseInfo::Holder* out = info.add_holders();
    out->set_client(holder.client.value);
    out->set_writer_id(holder.writer_id);
    out->set_renewed_ms_ago(MillisOf(now - holder.renewed));
    if (!holder.user) continue;
    out->set_user(holder.user->name());
    out->set_host(holder.user->host());
  }
  const Nanos idle = now - session.renewed();
  info.set_soft_limit_ms(static_cast<uint32_t>(MillisOf(session.soft_limit)));
  info.set_hard_limit_ms(static_cast<uint32_t>(MillisOf(session.hard_limit)));
  info.set_soft_left_ms(MillisOf(session.soft_limit - idle));
  info.set_hard_left_ms(MillisOf(session.hard_limit - idle));
  info.set_lock(session.lock);
  for (const ChunkId chunk : session.open_chunks) info.add_open_chunks(chunk.value);
  if (!session.open_chunks.empty()) info.set_open_chunk(session.open_chunks.front().value);
  info.set_recovering(session.recovering);
  info.set_reason(session.reason);
  info.set_stalled_holder(session.stalled_holder.value);
  if (!recoverer_.Describe(session.inode, &info) && session.recovering) info.set_phase("about to begin");
  return info;
}

Task<Status> LeaseService::Pause(Mono deadline, const char* what) {
  if (env_.Now() >= deadline) {
    co_return Fail(Code::kDeadlineExceeded, fmt::format("timed out while {}", what));
  }
  co_await env_.Sleep(Nanos(0));
  co_return Status();
}

Task<Result<proto::ListLeasesResponse>> LeaseService::List(proto::ListLeasesRequest request, Mono deadline) {
  const auto at = CheckAccess(names_, request);
  if (!at) co_return Fail(at.error());
  const Path& under = at->path;
  const size_t limit = request.limit() == 0 ? kPage : std::min(request.limit(), kPage);
  proto::ListLeasesResponse response;
  InodeId after(request.start_after());
  for (bool more = true; more && !response.more();) {
    const std::vector<SessionTable::Session> page = sessions_.List(after, kScanStep);
    more = page.size() == kScanStep;
    for (const RowBudget budget; const SessionTable::Session& session : page) {
      if (budget.spent()) {
        more = true;
        break;
      }
      auto info = Describe(session);
      if (!info) co_return Fail(info.error());
      after = session.inode;
      const std::string& path = info->path().empty() ? info->replaces() : info->path();
      const auto parsed = Path::ParseUnlimited(path);
      if (!under.is_root() && (!parsed || !parsed->IsWithin(under))) continue;
      if (parsed ? !IsVisible(names_, request.caller(), *parsed, under)
                 : !path.empty() && !IsSuperuser(names_.superusers(), request.caller())) {
        continue;
      }
      if (static_cast<size_t>(response.leases_size()) == limit) {
        response.set_more(true);
        break;
      }
      *response.add_leases() = std::move(*info);
    }
    response.set_revision(store_.revision());
    if (more && !response.more()) PICKET_CO_TRY(co_await Pause(deadline, "listing the leases"));
  }
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

Result<std::vector<InodeId>> LeaseService::Targets(const Resolved& at) const {
  std::vector<InodeId> targets;
  const Path& path = at.path;
  if (at.target && at.target->is_directory()) {
    return Fail(Code::kIsDirectory, fmt::format("{} is a directory", path.Quoted()));
  }
  if (at.target && sessions_.IsOpen(at.target->id)) {
    targets.push_back(at.target->id);
    return targets;
  }
  if (at.has_parent()) {
    const auto pending = PendingFilesAt(names_, sessions_, at.directory->id, path.name());
    if (!pending) return Fail(pending.error());
    for (const Entry& file : *pending) targets.push_back(file.id);
  }
  if (!at.target && targets.empty()) return Fail(Code::kNotFound, fmt::format("there is no {}", path.Quoted()));
  return targets;
}

Task<Result<proto::ShowLeaseResponse>> LeaseService::Show(proto::ShowLeaseRequest request) {
  const auto at = CheckAccess(names_, request);
  if (!at) co_return Fail(at.error());
  const std::optional<Entry>& present = at->target;
  auto targets = Targets(*at);
  proto::ShowLeaseResponse response;
  if (targets) {
    const auto session = targets->empty() ? std::nullopt : sessions_.Find((*targets)[0]);
    if (session) {
      auto info = Describe(*session);
      if (!info) co_return Fail(info.error());
      response.set_open(true);
      *response.mutable_lease() = std::move(*info);
    }
    if (present) {
      *response.mutable_status() = files_.StatusOf(*present);
      response.set_lock_delay_left_ms(static_cast<uint32_t>(MillisOf(sessions_.LockDelayLeft(present->id))));
    }
    response.set_revision(store_.revision());
  }
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  if (!targets) co_return Fail(targets.error());
  co_return response;
}

// The row of the answer is in the batch that fences: a repeat of the call never fences whoever came after.
Task<Result<proto::RecoverLeaseResponse>> LeaseService::Recover(proto::RecoverLeaseRequest request, Mono deadline) {
  auto admission = co_await changes_.Admit<proto::RecoverLeaseResponse>(request, proto::RECOVER_LEASE);
  if (!admission) co_return Fail(admission.error());
  // A repeat changes nothing, so it needs only what SHOW_LEASE does.
  const auto look = [&] {
    return names_.Resolve(&request.caller(), request.path(), Purpose::kExempt, Reveals::kNothing);
  };
  const auto at = admission->answer ? look() : CheckAccess(names_, request);
  if (!at) co_return Fail(at.error());
  const std::optional<Entry>& present = at->target;
  auto targets = Targets(*at);
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  if (!targets && !admission->answer) co_return Fail(co_await admission->mutation.Refuse(targets.error()));
  if (!targets) co_return Fail(targets.error());
  // A pending overwrite has permissions of its own, and the file that it replaces may be gone.
  if (!admission->answer && !present && !IsSuperuser(names_.superusers(), request.caller())) {
    for (InodeId inode : *targets) {
      const auto pending = names_.Get(inode);
      if (!pending || Allows(pending->inode, request.caller(), kMayWrite)) continue;
      co_return Fail(Error(Code::kPermissionDenied, fmt::format("{}: user {} may not write to the file that is to get this "
                                                                "name", at->path.Quoted(), Quoted(request.caller().user())))
                         .WithNextStep("ask its owner or a superuser"));
    }
  }

  proto::RecoverLeaseResponse response = admission->answer.value_or(proto::RecoverLeaseResponse());
  if (admission->answer) {
    // What that call fenced may still be under way; what was opened since is none of its business.
    std::erase_if(*targets, [&](InodeId inode) {
      const auto session = sessions_.Find(inode);
      return !session || !session->recovering;
    });
  }
  if (!admission->answer) {
    const auto allowed = admission->mutation.Apply([&](Batch*) { return CheckAccess(names_, request); });
    if (!allowed) co_return Fail(co_await admission->mutation.Refuse(allowed.error()));
  }
  bool remembered = admission->answer.has_value();
  for (InodeId inode : *targets) {
    Recoverer::Ask ask;
    ask.inode = inode;
    ask.reason = "lease recovery by " + DescribeUser(SessionUserOf(names_, request.caller()));
    ask.deadline = deadline;
    ask.mutation = admission->mutation.ForJob(request);
    const auto told = std::make_shared<bool>(false);
    if (!remembered) {
      ask.fenced = [told, mutation = ask.mutation](Batch* batch, const Entry& fenced) {
        proto::RecoverLeaseResponse kept;
        kept.set_generation(fenced.inode.generation());
        mutation->Remember(batch, &kept);
        *told = true;
      };
    }
    if (!admission->answer) PICKET_CO_TRY(co_await recoverer_.CancelTakeOver(ask));
    auto fenced = co_await recoverer_.Begin(std::move(ask));
    if (!fenced) co_return Fail(fenced.error());
    response.set_generation(fenced->value);
    remembered = remembered || *told;
  }
  if (!remembered) PICKET_CO_TRY(co_await admission->mutation.Answer(response));
  for (InodeId inode : *targets) {
    if (!request.wait()) break;
    const auto session = sessions_.Find(inode);
    if (!session || !session->recovering) continue;
    Recoverer::Ask ask;
    ask.inode = inode;
    ask.reason = session->reason;
    ask.deadline = deadline;
    auto closed = co_await recoverer_.Recover(std::move(ask));
    if (!closed && closed.error().code != Code::kNotFound) co_return Fail(closed.error());
  }
  response.set_closed(std::ranges::none_of(*targets, [&](InodeId inode) {
    const auto session = sessions_.Find(inode);
    return session && session->recovering;
  }));
  if (const auto now = TargetOf(look())) *response.mutable_status() = files_.StatusOf(*now);
  response.set_revision(store_.revision());
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

}  // namespace picket
