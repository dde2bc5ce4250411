#include "master/operations/watch/name_lease_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "master/metadata/store/keys.h"
#include "master/operations/watch/name_places.h"
#include "proto/name_leases.pb.h"

namespace picket {
namespace {

constexpr std::string_view kNameLeasesCounter = "name_leases";
constexpr Nanos kNameSweepPeriod = 5s;

NameLeases::Owner OwnerOf(const RpcRequest& request, const proto::Caller& caller) {
  if (request.identity == nullptr) return {.role = Role::kPlaintext, .principal = "", .volume = caller.volume()};
  return {.role = request.identity->role, .principal = request.identity->name, .volume = caller.volume()};
}

Error UnknownHolder(uint64_t id) {
  return Error(Code::kConflict, fmt::format("the names that mount {} has cached may have changed: it has missed a "
                                            "recall, or got them from an earlier master",
                                            ToHex(id)))
      .WithDetail(ErrorDetail::kNameMoved)
      .WithNextStep("look the path up again");
}

// The mount's clock may run slower than the master's.
uint32_t SafeMilliseconds(Nanos time) { return static_cast<uint32_t>(std::max(time, 0ns) * 19 / 20 / 1ms); }

}  // namespace

NameLeaseService::NameLeaseService(Env& env, Metadata& metadata, NameLeases& leases, std::function<Mono()> tenure_end)
    : env_(env),
      store_(metadata.store),
      names_(metadata.names),
      answers_(metadata.answers),
      serving_(metadata.serving),
      duty_(metadata.issuer.For(MasterDuty::kNameLeases)),
      leases_(leases),
      tenure_end_(std::move(tenure_end)) {
  store_.OnFailure([this] {
    if (!HasDurableRow()) row_revision_.reset();
  });
}

Status NameLeaseService::Begin() {
  PICKET_ASSIGN(row, store_.Get(keys::Counter(kNameLeasesCounter)));
  if (!row) return {};
  row_revision_ = 0;
  row_needed_ = env_.Now();
  if (!PICKET_MUTANT(name_restart_waits)) earlier_leases_end_ = env_.Now() + NameLeases::kLease;
  return {};
}

void NameLeaseService::Register(RpcServer* server) {
  server->HandleWhole<proto::NAME_LEASE>([this](RpcRequest request) { return Poll(std::move(request)); });
}

void NameLeaseService::AddTasks(TaskRunner* tasks) {
  struct Steps {
    static StepResult Sweep(NameLeaseService* self) {
      self->leases_.Sweep();
      const bool is_unused = self->env_.Now() - self->row_needed_ >= kKeepRow;
      if (is_unused && JudgeTask(self->store_, self->serving_, TaskEffect::kKeepsRecords).runs()) {
        PICKET_CO_TRY(co_await self->RemoveRow());
      }
      co_return NextStep::Idle();
    }
  };
  // Holders must be forgotten also while the metadata cannot be changed.
  tasks->Add({.name = "the expiry of name leases",
              .effect = TaskEffect::kObserves,
              .duty = MasterDuty::kNameLeases,
              .interval = kNameSweepPeriod,
              .step = [this](const TaskContext&) { return Steps::Sweep(this); }});
}

Status NameLeaseService::Admit(const RpcRequest& request, proto::Caller* caller, const proto::MutationId* mutation) {
  const proto::NameHolder stated = caller->name_holder();
  const auto holder = leases_.Find(stated.id());
  if (holder && (holder->owner == OwnerOf(request, *caller) || PICKET_MUTANT(name_holder_owned))) return {};
  caller->clear_name_holder();
  if (!stated.fenced() || PICKET_MUTANT(name_fence)) return {};
  if (mutation == nullptr || mutation->client() == 0 || mutation->sequence() == 0)
    return Fail(UnknownHolder(stated.id()));
  if (answers_.HasBegun(*mutation) && !PICKET_MUTANT(name_fence_spares_retry)) return {};
  // An earlier copy may have passed this gate, and still be on its way to the handler.
  answers_.Refuse(*mutation, UnknownHolder(stated.id()));
  return Fail(UnknownHolder(stated.id()));
}

Nanos NameLeaseService::StartWait() const {
  if (earlier_leases_end_ == Mono::min()) return {};
  return std::max(earlier_leases_end_ - env_.Now(), 0ns);
}

Task<> NameLeaseService::EndLeases() {
  constexpr Nanos kLookEvery = 5ms;
  no_leases_until_ = env_.Now() + 2 * NameLeases::kLease;
  for (const auto& [id, holder] : leases_.holders()) holder->woken.NotifyAll();
  while (std::max(leases_.LastLeaseEnd(), earlier_leases_end_) > env_.Now()) {
    no_leases_until_ = env_.Now() + 2 * NameLeases::kLease;
    co_await env_.Sleep(kLookEvery);
  }
}

Task<> NameLeaseService::Leave() {
  co_await EndLeases();
  std::ignore = co_await RemoveRow();  // if it stays, the next start waits
}

Task<> NameLeaseService::WriteRow() {
  if (tenure_end_) co_return;
  row_needed_ = env_.Now();
  if (!row_revision_ && serving_.Check()) {
    Batch batch;
    if (!PICKET_MUTANT(name_row_first)) batch.Put(keys::Counter(kNameLeasesCounter), keys::EncodeU64(1));
    if (const auto staged = duty_.Stage(std::move(batch))) row_revision_ = *staged;
  }
  if (row_revision_) std::ignore = co_await store_.Durable(*row_revision_);  // else there is no lease
}

Task<Status> NameLeaseService::RemoveRow() {
  if (!row_revision_ || leases_.LastLeaseEnd() > env_.Now() || !serving_.Check()) co_return Status();
  row_revision_.reset();
  Batch batch;
  batch.Remove(keys::Counter(kNameLeasesCounter));
  PICKET_CO_TRY(co_await duty_.Commit(std::move(batch)));
  co_return Status();
}

Result<std::shared_ptr<NameLeases::Holder>> NameLeaseService::HolderOf(const RpcRequest& raw) {
  const auto& request = raw.As<proto::NameLeaseRequest>();
  NameLeases::Owner owner = OwnerOf(raw, request.caller());
  if (!proto::NameLeaseRequest::Wish_IsValid(request.wish())) {
    return Fail(Error(Code::kUnsupported, "the master does not know this wish for a name lease")
                    .WithNextStep("upgrade the master"));
  }
  if (request.holder() == 0) {
    const std::string account = fmt::format("{} {}", raw.peer.substr(0, raw.peer.rfind(':')), owner.principal);
    return leases_.Add(std::move(owner), account);
  }
  auto holder = leases_.Find(request.holder());
  if (!holder || (holder->owner != owner && !PICKET_MUTANT(name_holder_owned))) {
    return Fail(UnknownHolder(request.holder()));
  }
  if (request.cursor() > holder->cursor) {
    return Fail(Code::kInvalidArgument, fmt::format("the poll confirms recalls up to {}, but the last one is {}",
                                                    request.cursor(), holder->cursor));
  }
  return holder;
}

Task<Result<RpcReply>> NameLeaseService::Poll(RpcRequest raw) {
  const Mono arrived = env_.Now();
  const auto& request = raw.As<proto::NameLeaseRequest>();
  PICKET_CO_ASSIGN(holder, HolderOf(raw));
  if (request.wish() == proto::NameLeaseRequest::LOCATE) {
    PICKET_CO_ASSIGN(place, LocateDirectory(names_, request, &leases_, holder.get()));
    co_return RpcReply(place.SerializeAsString(), Payload());
  }
  proto::NameLeaseResponse response;
  response.set_holder(holder->id);
  response.set_cursor(request.cursor());
  if (request.sequence() < holder->sequence && !PICKET_MUTANT(name_polls_ordered)) {
    co_return RpcReply(response.SerializeAsString(), Payload());
  }
  holder->sequence = request.sequence();
  holder->heard = arrived;
  holder->woken.NotifyAll();
  leases_.Confirm(*holder, request.holder() == 0 ? 0 : request.cursor(), request.first_period());
  if (request.wish() == proto::NameLeaseRequest::END) {
    leases_.Forget(*holder);
    co_return RpcReply(response.SerializeAsString(), Payload());
  }
  FollowRoot(*holder, InodeId(request.root()));
  if (request.wish() == proto::NameLeaseRequest::RETURN) {
    leases_.Return(*holder);
  } else if (env_.Now() >= no_leases_until_) {
    co_await WriteRow();
  }
  const Nanos wait = request.holder() == 0 ? 0ns : Nanos(std::chrono::milliseconds(request.wait_ms()));
  co_await Park(holder, request, std::min(arrived + std::min(wait, kLongestWait), raw.deadline.answer_by()));

  if (holder->account == nullptr) co_return Fail(UnknownHolder(holder->id));
  if (holder->sequence == request.sequence()) response = Respond(*holder, request);
  response.set_held_ms(SafeMilliseconds(env_.Now() - arrived));
  co_return RpcReply(response.SerializeAsString(), Payload());
}

Task<> NameLeaseService::Park(std::shared_ptr<Holder> holder, const proto::NameLeaseRequest& request, Mono until) {
  const bool renews = request.wish() == proto::NameLeaseRequest::RENEW;
  while (holder->account != nullptr && holder->sequence == request.sequence() && !holder->HasNews()) {
    if (renews && (!holder->lease_end || !MayLease(*holder))) break;
    const Nanos left = (renews ? std::min(until, holder->renew_at) : until) - env_.Now();
    if (left <= 0ns) break;
    std::ignore = co_await holder->woken.WaitFor(left);
  }
}

bool NameLeaseService::MayLease(const Holder& holder) const {
  return (tenure_end_ || HasDurableRow()) && env_.Now() >= no_leases_until_ && !leases_.IsBanned(holder);
}

proto::NameLeaseResponse NameLeaseService::Respond(Holder& holder, const proto::NameLeaseRequest& request) {
  proto::NameLeaseResponse response;
  response.set_holder(holder.id);
  response.set_cursor(holder.cursor);
  const bool has_all = holder.recalls.size() <= kRecallsPerResponse;
  if (!has_all) response.set_cursor(holder.recalls[kRecallsPerResponse - 1].number);
  for (const NameLeases::Recall& recall : holder.recalls) {
    if (recall.number > response.cursor()) break;
    proto::NameRecall* const out = response.add_recalls();
    out->set_directory(recall.directory.value);
    out->set_name(recall.name);
    out->set_inode(recall.inode.value);
    out->set_pruned(recall.pruned);
    out->set_moved(recall.moved);
  }
  response.set_moves_lost(holder.moves_lost != 0);
  response.set_revision(store_.revision());
  response.set_uncached_ms(static_cast<uint32_t>(holder.account->charges.WarnedFor(env_.Now()) / 1ms));
  holder.notices.AddTo(&response);
  if (response.rights_changed()) {
    leases_.SetRoot(holder, {});  // a directory above it may have moved
    FollowRoot(holder, InodeId(request.root()));
  }

  // Changes did not wait for this mount while it had no lease. So it gets a new one only together with all of their
  // recalls, or it would use names that are already wrong.
  const bool may_lease = MayLease(holder) && (has_all || holder.lease_end || PICKET_MUTANT(name_recalls_first));
  if (request.wish() != proto::NameLeaseRequest::RENEW || !may_lease) return response;
  const Mono now = env_.Now();
  // A lease is not extended early while a change waits for the mount. If the mount has died, that would only make the
  // change wait longer.
  if (!holder.lease_end || holder.waits.empty() || now >= holder.renew_at) {
    leases_.Prolong(holder, tenure_end_ && !PICKET_MUTANT(name_within_tenure) ? tenure_end_() : Mono::max());
  }
  response.set_lease_ms(SafeMilliseconds(holder.lease_end.value_or(now) - now));
  return response;
}

void NameLeaseService::FollowRoot(Holder& holder, InodeId root) {
  if (!holder.root_and_above.empty() && holder.root_and_above.front() == root) return;
  std::vector<InodeId> directories;
  for (InodeId id = root; id && directories.size() <= kMaxPathDepth;) {
    const auto directory = names_.Get(id);
    if (!directory) break;
    const bool is_outside = holder.owner.volume != 0 && directory->inode.volume() != holder.owner.volume;
    if (is_outside && !PICKET_MUTANT(name_root_in_volume)) break;
    directories.push_back(std::exchange(id, Namespace::ParentId(directory->inode)));
  }
  leases_.SetRoot(holder, std::move(directories));
}

}  // namespace picket
