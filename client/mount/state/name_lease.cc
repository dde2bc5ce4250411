#include "client/mount/state/name_lease.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "proto/name_leases.pb.h"

namespace picket::mount {
namespace {

constexpr Nanos kKernelTime = 100ms;  // for which the kernel may cache a name (I610)
constexpr Nanos kKernelSlack = 30ms;  // it counts in ticks
constexpr Nanos kShortestPoll = 100ms;
constexpr Nanos kIdlePoll = 10s;
constexpr Nanos kRenewalMargin = 400ms;  // a poll is answered this long before the lease ends
constexpr Nanos kRoundTrip = 10ms;
constexpr Nanos kAnswerTimeout = 1s;  // of a renewal for which a call waits, and of the last request
constexpr Nanos kPauseAfterRefusal = 1s;
constexpr Nanos kPauseWithoutHolder = 10s;

Nanos Milliseconds(uint32_t count) { return std::chrono::milliseconds(count); }

bool IsUnknownHolder(const Error& error) {
  return error.code == Code::kConflict && error.detail == ErrorDetail::kNameMoved;
}

}  // namespace

void NameLease::Start(uint64_t root) {
  root_ = root;
  Restart();
}

Task<Status> NameLease::Stop() {
  proto::NameLeaseRequest request;
  request.set_holder(promises_.holder());
  request.set_sequence(++sequence_);
  request.set_wish(proto::NameLeaseRequest::END);
  ++turn_;
  term_.Drop();
  fence_ = PathFence();
  promises_.SetHolder(0);
  news_.NotifyAll();
  if (request.holder() == 0) co_return Status();
  // Otherwise the next change would wait for the lease.
  const Client client = attachment_.As(nullptr);
  const auto ended =
      co_await client->master().Read<proto::NameLeaseResponse>(proto::NAME_LEASE, request, env_.Now() + kAnswerTimeout);
  co_return ended ? Status() : Fail(ended.error());
}

// ---- using names -----------------------------------------------------------------------------------

bool NameLease::Use() {
  if (options_.cache_timeout > 0ns && term_.Use(env_.Now())) Restart();
  return term_.IsValid(env_.Now()) || PICKET_MUTANT(mount_needs_lease);
}

Task<bool> NameLease::Obtain() {
  const LostNames::Waiting waiting = Waits();
  while (!Use()) {
    const Nanos left = asked_ + kAnswerTimeout - env_.Now();
    if (promises_.holder() == 0 || !term_.IsWanted(env_.Now()) || left <= 0ns) co_return false;
    co_await news_.WaitFor(left);
  }
  co_return true;
}

// The kernel counts an entry's timeout from when it gets the reply, and this process may be paused before it sends
// that. So the time of expiry is calculated after `reply`.
void NameLease::Deliver(std::span<Entry* const> entries, const std::function<void()>& reply) {
  const Mono now = env_.Now();
  const Mono end =
      PICKET_MUTANT(mount_kernel_time) ? now + kKernelTime : std::min(now + kKernelTime, term_.end() - kKernelSlack);
  std::vector<std::tuple<NodeRef, PromiseRef, Nanos>> given;
  for (Entry* const entry : entries) {
    NodeRef node = entry->node != 0 ? nodes_.Get(entry->node).value_or(nullptr) : nullptr;
    if (node) node->found = now;
    if (!node || node->naming != entry->naming || !IsHeld(node->named_under) || !term_.IsValid(now)) continue;
    const bool brief = node->named_under->period != 0;
    if (brief) periods_.NoteUse(now);
    const Nanos time =
        brief || now < uncached_until_ ? 0ns : std::max<Nanos>(std::min(end, node->name_valid_until) - now, 0ns);
    entry->valid_for = std::max(entry->valid_for, time);
    given.emplace_back(node, node->named_under, time);
  }
  reply();
  for (const Entry* const entry : entries) {
    if (entry->node == 0 || entry->attributes.kind != Kind::kDirectory) continue;
    if (const auto node = nodes_.Get(entry->node)) lost_.Delivered(*node);
  }
  if (given.empty()) return;
  Use();
  const Mono replied = env_.Now();
  for (const auto& [node, promise, time] : given) {
    const Mono expired = replied + time + kKernelSlack;
    node->used_until = std::max(node->used_until, expired);
    used_until_ = std::max(used_until_, expired);
    if (time == 0ns) continue;
    node->kernel_until = std::max(node->kernel_until, expired);
    promise->kernel_until = std::max(promise->kernel_until, expired);
  }
}

Task<> NameLease::Carry(NodeRef node) {
  if (PICKET_MUTANT(mount_rename_carries)) co_return;
  if (IsHeld(node->named_under)) {
    node->named_under->kernel_until = std::max(node->named_under->kernel_until, node->kernel_until);
  } else if (node->kernel_until > env_.Now()) {
    co_await env_.Sleep(node->kernel_until - env_.Now());
  }
}

// ---- the fence -------------------------------------------------------------------------------------

Task<Status> NameLease::Admit(std::optional<Mono> by_path, NodeRef subject) {
  if (!by_path) co_return Status();
  co_return co_await AwaitFence({.begun = *by_path}, std::move(subject));
}

Task<Status> NameLease::AdmitAct(const Caller& caller, NodeRef subject, Reach reach) {
  if (!caller.by_path) co_return Status();
  PathFence::Call call{.begun = *caller.by_path, .thread = caller.pid, .node_is_open = subject && subject->in_use()};
  if (reach == Reach::kByPathOrDescriptor && call.node_is_open && subject->active->handles > 0) {
    call.descriptor_found = subject->found;
  }
  PICKET_CO_TRY(co_await AwaitFence(call, std::move(subject)));
  if (!fence_.IsMisplaced(call) || PICKET_MUTANT(mount_refuses_misplaced)) co_return Status();
  // All hidden processes have the same ID, so the mark may be that of another one.
  if (caller.pid != kHiddenProcess) fence_.Forgive(caller.pid);
  co_return Misdirected();
}

Task<Status> NameLease::AwaitFence(PathFence::Call call, NodeRef subject) {
  using enum PathFence::State;
  while (true) {
    while (fence_.state() == kChecking) co_await news_.Wait();
    const bool misdirected = fence_.IsMisdirected(call) || (subject && call.begun < subject->misdirected_until);
    if (misdirected && !PICKET_MUTANT(mount_refuses_misdirected)) co_return Misdirected();
    if (fence_.state() == kOpen || env_.Now() >= fence_.catch_up_end()) break;
    co_await news_.WaitFor(fence_.catch_up_end() - env_.Now());
  }
  EndCatchUp();
  co_return Status();
}

uint64_t NameLease::Stamp(const Caller& caller, proto::Caller* sent) const {
  proto::NameHolder& holder = *sent->mutable_name_holder();
  holder.set_id(promises_.holder());
  holder.set_fenced(caller.by_path.has_value());
  if (holder.id() == 0 || (!holder.fenced() && holder.period() == 0)) sent->clear_name_holder();
  return sent->name_holder().id();
}

bool NameLease::WasRefused(uint64_t holder, const Error& error) {
  if (holder == 0 || !IsUnknownHolder(error)) return false;
  Lose(holder);
  return true;
}

void NameLease::Abandon(uint64_t holder) {
  if (holder == 0 || holder != promises_.holder()) return;
  term_.Deny(env_.Now() + kPauseWithoutHolder);
  Lose(holder);
}

void NameLease::Lose(uint64_t holder) {
  if (holder != promises_.holder()) return;
  promises_.SetHolder(0);
  term_.Drop();
  fence_.HolderLost(env_.Now(), moves());
  Restart();
  news_.NotifyAll();
}

// Checks the names that were used since the last answered poll. The machine may have been suspended, so that the lease
// seemed valid here while the master let other clients change those names.
Task<> NameLease::CheckUsedNames() {
  if (used_until_ > env_.Now()) co_await env_.Sleep(used_until_ - env_.Now());
  std::vector<NodeRef> used;
  if (used_until_ > answered_) used = nodes_.Select([this](const Node& node) { return node.used_until > answered_; });
  std::vector<NodeRef> lost = std::exchange(unconfirmed_, {});
  if (PICKET_MUTANT(mount_doubts_unconfirmed)) lost.clear();
  auto found_lost = co_await lost_.Check(used, {});
  for (NodeRef& node : found_lost) lost.push_back(std::move(node));
  // A listing of a directory that was open already does not wait for the check, and may have corrected a name.
  for (const NodeRef& node : used) {
    if (node->lost_name_used_until > answered_ && !PICKET_MUTANT(mount_doubts_corrected)) lost.push_back(node);
  }
  co_await lost_.DoubtOwnChanges(used, answered_);
  lost_.RetireMisdirected(used, lost, env_.Now());
  fence_.Checked(env_.Now(), {.directory = std::ranges::any_of(lost, &Node::is_directory),
                              .symlink = std::ranges::any_of(lost, &Node::is_symlink)});
  if (env_.Now() < term_.denied_until()) EndCatchUp();  // there will be no new holder to wait for
  news_.NotifyAll();
}

// Has the master confirm and promise the name of each known directory. Any of them may be a working directory, whose
// old path getcwd(3) must not give.
Task<> NameLease::PresentDirectories() {
  if (PICKET_MUTANT(mount_presents_directories)) co_return;
  if (std::exchange(presenting_, Presenting::kAnotherRound) != Presenting::kNo) co_return;
  while (presenting_ == Presenting::kAnotherRound && promises_.holder() != 0) {
    presenting_ = Presenting::kLastRound;
    proto::NameHolder holder;
    holder.set_id(promises_.holder());
    holder.set_period(periods_.At(env_.Now()));
    co_await lost_.Check(nodes_.Select([](const Node& node) { return node.is_directory(); }), holder);
  }
  presenting_ = Presenting::kNo;
}

Task<> NameLease::CatchUp() {
  const bool joins = presenting_ != Presenting::kNo;
  co_await PresentDirectories();
  if (joins) co_return;
  co_await lost_.AwaitMoves(fence_.catch_up_end());
  if (promises_.holder() != 0) EndCatchUp();
}

void NameLease::EndCatchUp() {
  if (fence_.state() != PathFence::State::kCatchingUp) return;
  fence_.CaughtUp(env_.Now(), moves());
  news_.NotifyAll();
}

// ---- the poll --------------------------------------------------------------------------------------

void NameLease::Restart() {
  asked_ = env_.Now();
  env_.Spawn(Run(++turn_));
}

Task<> NameLease::Run(uint64_t turn) {
  if (fence_.state() == PathFence::State::kChecking) co_await CheckUsedNames();
  while (turn == turn_) {
    if (promises_.holder() == 0) {
      co_await Register(turn);
    } else {
      co_await Poll(turn);
    }
  }
}

Task<> NameLease::Register(uint64_t turn) {
  const Mono sent = env_.Now();
  if (sent < term_.denied_until()) co_return co_await env_.Sleep(term_.denied_until() - sent);
  proto::NameLeaseRequest request;
  const bool wanted = term_.IsWanted(sent);
  request.set_sequence(++sequence_);
  request.set_wish(wanted ? proto::NameLeaseRequest::RENEW : proto::NameLeaseRequest::RETURN);
  request.set_root(root_);
  const Client client = attachment_.As(nullptr);
  const auto response = co_await client->Ask<proto::NameLeaseResponse>(proto::NAME_LEASE, request);
  if (turn != turn_) co_return;
  if (!response) {
    term_.Deny(env_.Now() + kPauseWithoutHolder);
    EndCatchUp();
    co_return;
  }
  promises_.SetHolder(response->holder());
  answers_.RightsChanged(0);
  Renew(*response, sent, wanted);
  env_.Spawn(CatchUp());
}

Task<> NameLease::Poll(uint64_t turn) {
  const Mono sent = env_.Now();
  const bool wanted = term_.IsWanted(sent);
  if (!wanted) {
    term_.Drop();
    if (used_until_ > sent && !PICKET_MUTANT(mount_returns_unused)) co_return co_await env_.Sleep(used_until_ - sent);
    term_.Park();
  }
  const Nanos period = std::clamp(options_.cache_timeout / 2, kShortestPoll, BriefPeriods::kLength);
  const Nanos left = term_.IsValid(sent + kRenewalMargin) ? term_.end() - sent - kRenewalMargin : 0ns;
  proto::NameLeaseRequest request;
  request.set_holder(promises_.holder());
  request.set_sequence(++sequence_);
  request.set_wish(wanted ? proto::NameLeaseRequest::RENEW : proto::NameLeaseRequest::RETURN);
  request.set_cursor(cursor_);
  request.set_wait_ms(static_cast<uint32_t>((wanted ? std::min(period, left) : kIdlePoll) / 1ms));
  request.set_first_period(promises_.EndPeriods(periods_.At(sent) - 1, sent));
  request.set_root(root_);
  asked_ = sent;
  const Client client = attachment_.As(nullptr);
  const auto response = co_await client->Ask<proto::NameLeaseResponse>(proto::NAME_LEASE, request);
  if (turn != turn_) co_return;
  if (!wanted) term_.Drop();
  if (response) co_return co_await ApplyRecalls(*response, sent, wanted);
  if (WasRefused(request.holder(), response.error())) co_return;
  term_.Deny(env_.Now() + kPauseAfterRefusal);
  news_.NotifyAll();
  co_await env_.Sleep(kPauseAfterRefusal);
}

// Returns when the next poll may confirm the recalls (I1086).
Task<> NameLease::ApplyRecalls(const proto::NameLeaseResponse& response, Mono sent, bool wanted) {
  const auto pending = std::make_shared<size_t>();
  Mono expired;  // of the names under the recalled promises that the kernel is not told to drop
  unconfirmed_.clear();
  for (const proto::NameRecall& recall : response.recalls()) {
    NodeRef named = recall.pruned() ? nullptr : nodes_.OfInode(recall.inode());
    // The invalidation of a file's expired name is not awaited. It may wait for a listing that waits for this recall.
    const bool has_expired =
        named && !named->is_directory() && named->kernel_until <= env_.Now() && !options_.cache_names;
    if (named && named->used_until > sent) unconfirmed_.push_back(std::move(named));
    const PromiseRef promise = promises_.Recall(recall.directory(), recall.name());
    if (promise && promise->period != 0) periods_.NoteRecall(env_.Now());
    if (!lost_.Apply(recall, response.revision(), has_expired ? std::make_shared<size_t>() : pending) && promise)
      expired = std::max(expired, promise->kernel_until);
  }
  if (response.moves_lost()) env_.Spawn(PresentDirectories());
  ApplyNotices(response);
  Renew(response, sent, wanted);
  // Without a lease the kernel has no name, but it may have a working directory that has moved.
  const bool awaited = wanted || std::ranges::any_of(response.recalls(), &proto::NameRecall::moved);
  if (!awaited || PICKET_MUTANT(mount_confirms_when_unused)) co_return;

  // No further recall arrives during this wait. If the kernel got time for names meanwhile, the next recall would have
  // to wait for that time as well.
  const Mono heard = env_.Now();
  const Mono asked_by_master = uncached_until_;
  if (!PICKET_MUTANT(mount_waits_do_not_add)) uncached_until_ = std::max(asked_by_master, used_until_);
  co_await lost_.AwaitKernel(pending, std::max(used_until_, heard + kKernelSlack));
  if (expired > env_.Now()) co_await env_.Sleep(expired - env_.Now());
  uncached_until_ = std::max(asked_by_master, env_.Now() + std::min(env_.Now() - heard, kRoundTrip));
}

void NameLease::ApplyNotices(const proto::NameLeaseResponse& response) {
  if (response.rights_changed()) answers_.RightsChanged(response.revision());
  for (const uint64_t directory : response.changed_directories()) {
    if (PICKET_MUTANT(mount_notices_gap)) break;
    promises_.NoteGap(directory);
    answers_.NoteGap(response.revision());
    answers_.InodeChanged(directory, response.revision());
  }
  for (const proto::NameLeaseResponse::Change& change : response.changes()) {
    if (PICKET_MUTANT(mount_notices_changes)) break;
    answers_.InodeChanged(change.inode(), change.revision());
    // The attributes of a file that has lost its name are left to expire, or a stat that has found it would fail.
    const NodeRef node = nodes_.OfInode(change.inode());
    if (!node || node->names.empty() || node->session() != nullptr) continue;
    if (node->status.mod_revision() >= change.revision()) continue;
    if (std::exchange(node->valid_until, Mono()) > env_.Now()) kernel_.InvalidateNode(node->id, -1, 0, nullptr);
  }
}

void NameLease::Renew(const proto::NameLeaseResponse& response, Mono sent, bool wanted) {
  // The master's clock may run faster.
  const auto shortened = [](Nanos time) { return time - time / 100; };
  cursor_ = response.cursor();
  answered_ = sent;
  uncached_until_ = env_.Now() + Milliseconds(response.uncached_ms());
  noticed_ = std::min(sent + shortened(Milliseconds(response.held_ms())), env_.Now());
  asked_ = env_.Now();
  if (wanted && response.lease_ms() == 0) {
    term_.Deny(env_.Now() + kPauseAfterRefusal);
  } else if (wanted) {
    term_.Grant(noticed_ + shortened(Milliseconds(response.lease_ms())));
  }
  news_.NotifyAll();
}

}  // namespace picket::mount
