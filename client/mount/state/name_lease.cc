#include "client/mount/state/name_lease.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "proto/name_leases.pb.h"

namespace picket::mount {
namespace {

constexpr Nanos kStopTimeout = 1s;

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
  parked_ = checking_ = false;
  until_ = Mono();
  promises_.SetHolder(0);
  news_.NotifyAll();
  if (request.holder() == 0) co_return Status();
  // Otherwise the next change would wait for the lease.
  const Client client = attachment_.As(nullptr);
  const auto ended =
      co_await client->master().Read<proto::NameLeaseResponse>(proto::NAME_LEASE, request, env_.Now() + kStopTimeout);
  co_return ended ? Status() : Fail(ended.error());
}

// ---- using names -----------------------------------------------------------------------------------

bool NameLease::Wanted() const {
  return options_.cache_timeout > 0ns && last_use_ != Mono() && env_.Now() < last_use_ + kIdleAfter &&
         env_.Now() >= paused_until_;
}

bool NameLease::Use() {
  last_use_ = env_.Now();
  if (parked_ && Wanted()) Restart();
  return last_use_ < until_ || PICKET_MUTANT(mount_needs_lease);
}

Task<bool> NameLease::Obtain() {
  const LostNames::Waiting waiting = Waits();
  while (!Use()) {
    const Nanos left = asked_ + kLongestWait - env_.Now();
    if (promises_.holder() == 0 || !Wanted() || left <= 0ns) co_return false;
    co_await news_.WaitFor(left);
  }
  co_return true;
}

// The kernel starts an entry's time when it has the reply, and this process may be paused before it writes that.
void NameLease::Deliver(std::span<Entry* const> entries, const std::function<void()>& reply) {
  const Mono now = env_.Now();
  const Mono end =
      PICKET_MUTANT(mount_kernel_time) ? now + kKernelTime : std::min(now + kKernelTime, until_ - kKernelSlack);
  std::vector<std::tuple<NodeRef, PromiseRef, Nanos>> given;
  for (Entry* const entry : entries) {
    NodeRef node = entry->node != 0 ? nodes_.Get(entry->node).value_or(nullptr) : nullptr;
    if (!node || node->naming != entry->naming || !IsHeld(node->named_under) || now >= until_) continue;
    const bool brief = node->named_under->period != 0;
    if (brief) brief_used_ = now;
    const Nanos time = brief || now < std::max(deaf_until_, uncached_until_)
                           ? 0ns
                           : std::max<Nanos>(std::min(end, node->name_valid_until) - now, 0ns);
    entry->valid_for = std::max(entry->valid_for, time);
    given.emplace_back(node, node->named_under, time);
  }
  reply();
  for (const Entry* const entry : entries) {
    if (entry->node == 0 || entry->attributes.kind != Kind::kDirectory) continue;
    if (const auto node = nodes_.Get(entry->node)) lost_.Delivered(*node);
  }
  if (given.empty()) return;
  last_use_ = env_.Now();
  for (const auto& [node, promise, time] : given) {
    const Mono expired = last_use_ + time + kKernelSlack;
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
  while (true) {
    while (checking_) co_await news_.Wait();
    const Mono doubted = std::max(misdirected_until_, subject ? subject->misdirected_until : Mono());
    if (*by_path < doubted && !PICKET_MUTANT(mount_refuses_misdirected)) co_return Misdirected();
    if (catching_up_until_ <= env_.Now()) break;
    co_await news_.WaitFor(catching_up_until_ - env_.Now());
  }
  EndCatchUp();
  co_return Status();
}

// Refusing the lookup would not do: the kernel would drop that name, and ask for it again in the same directory.
Task<Status> NameLease::AdmitAct(const Caller& caller, NodeRef subject) {
  PICKET_CO_TRY(co_await Admit(caller.by_path, subject));
  if (!caller.by_path || PICKET_MUTANT(mount_refuses_misplaced)) co_return Status();
  const auto thread = misplaced_threads_.find(caller.pid);
  const bool has_looked_up = thread != misplaced_threads_.end() && *caller.by_path < thread->second;
  const bool is_open = subject && subject->in_use();  // the kernel would not repeat a call by descriptor
  if (!has_looked_up && (is_open || *caller.by_path >= misplaced_until_)) co_return Status();
  if (caller.pid != kHiddenProcess) misplaced_threads_.erase(caller.pid);
  co_return Misdirected();
}

void NameLease::LookupEnded(uint32_t pid, Mono begun) {
  if (begun < misplaced_until_) misplaced_threads_[pid] = env_.Now() + kRestOfCall;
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
  paused_until_ = env_.Now() + kPauseWithoutHolder;
  Lose(holder);
}

void NameLease::Lose(uint64_t holder) {
  if (holder != promises_.holder()) return;
  promises_.SetHolder(0);
  until_ = Mono();
  checking_ = true;
  if (catching_up_until_ == Mono()) changed_parents_ = lost_.changed_parents();
  Restart();
  news_.NotifyAll();
}

// The machine's clocks may have stood still since the last poll, while the master gave those names away.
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
  if (!lost.empty() && lost_.RetireMisdirected(used, lost, env_.Now())) misdirected_until_ = env_.Now();
  has_lost_directory_ = has_lost_directory_ || std::ranges::any_of(lost, &Node::is_directory);
  if (env_.Now() >= paused_until_) catching_up_until_ = env_.Now() + kLongestCatchUp;
  checking_ = false;
  news_.NotifyAll();
}

// Any of them may be a working directory, whose old path getcwd(3) must not give.
Task<> NameLease::PresentDirectories() {
  presents_again_ = !PICKET_MUTANT(mount_presents_directories);
  if (std::exchange(presenting_, true)) co_return;
  while (std::exchange(presents_again_, false) && promises_.holder() != 0) {
    proto::NameHolder holder;
    holder.set_id(promises_.holder());
    holder.set_period(Period());
    co_await lost_.Check(nodes_.Select([](const Node& node) { return node.is_directory(); }), holder);
  }
  presenting_ = false;
}

Task<> NameLease::CatchUp() {
  if (presenting_) co_return co_await PresentDirectories();
  co_await PresentDirectories();
  co_await lost_.AwaitMoves(catching_up_until_);
  if (promises_.holder() != 0) EndCatchUp();
}

// A call that waits may hold the lock that a move needs. It gets ESTALE, and so does the kernel's second attempt.
void NameLease::EndCatchUp() {
  if (std::exchange(catching_up_until_, Mono()) == Mono()) return;
  if (std::exchange(has_lost_directory_, false) || lost_.HasMoves() || lost_.changed_parents() != changed_parents_) {
    misplaced_until_ = env_.Now() + (lost_.HasMoves() ? kRestOfCall : 0ns);
    std::erase_if(misplaced_threads_, [this](const auto& thread) { return thread.second < env_.Now(); });
  }
  news_.NotifyAll();
}

// ---- the poll --------------------------------------------------------------------------------------

void NameLease::Restart() {
  parked_ = false;
  asked_ = env_.Now();
  env_.Spawn(Run(++turn_));
}

Task<> NameLease::Run(uint64_t turn) {
  if (checking_) co_await CheckUsedNames();
  while (turn == turn_) {
    if (promises_.holder() == 0) {
      co_await Register(turn);
    } else {
      co_await Poll(turn);
    }
  }
}

Task<> NameLease::Register(uint64_t turn) {
  if (env_.Now() < paused_until_) co_return co_await env_.Sleep(paused_until_ - env_.Now());
  proto::NameLeaseRequest request;
  const bool wanted = Wanted();
  request.set_sequence(++sequence_);
  request.set_wish(wanted ? proto::NameLeaseRequest::RENEW : proto::NameLeaseRequest::RETURN);
  request.set_root(root_);
  const Client client = attachment_.As(nullptr);
  const Mono sent = env_.Now();
  const auto response = co_await client->Ask<proto::NameLeaseResponse>(proto::NAME_LEASE, request);
  if (turn != turn_) co_return;
  if (!response || response->holder() == 0) {
    // A master of release 0.5.0 or older gives none.
    paused_until_ = env_.Now() + kPauseWithoutHolder;
    EndCatchUp();
    co_return;
  }
  promises_.SetHolder(response->holder());
  answers_.RightsChanged(0);
  Renew(*response, sent, wanted);
  env_.Spawn(CatchUp());
}

Task<> NameLease::Poll(uint64_t turn) {
  const bool wanted = Wanted();
  if (!wanted) until_ = Mono();
  if (!wanted && used_until_ > env_.Now() && !PICKET_MUTANT(mount_returns_unused)) {
    co_return co_await env_.Sleep(used_until_ - env_.Now());
  }
  const Mono sent = env_.Now();
  const Nanos period = std::clamp(options_.cache_timeout / 2, kShortestPoll, kPeriod);
  const Nanos left = until_ > sent + kRenewalMargin ? until_ - sent - kRenewalMargin : 0ns;
  proto::NameLeaseRequest request;
  request.set_holder(promises_.holder());
  request.set_sequence(++sequence_);
  request.set_wish(wanted ? proto::NameLeaseRequest::RENEW : proto::NameLeaseRequest::RETURN);
  request.set_cursor(cursor_);
  request.set_wait_ms(static_cast<uint32_t>((wanted ? std::min(period, left) : kIdlePoll) / 1ms));
  request.set_first_period(promises_.EndPeriods(Period() - 1, sent));
  request.set_root(root_);
  parked_ = !wanted;
  asked_ = sent;
  const Client client = attachment_.As(nullptr);
  const auto response = co_await client->Ask<proto::NameLeaseResponse>(proto::NAME_LEASE, request);
  if (turn != turn_) co_return;
  parked_ = false;
  if (!response) {
    if (WasRefused(request.holder(), response.error())) co_return;
    paused_until_ = env_.Now() + kPauseAfterRefusal;
    news_.NotifyAll();
    co_return co_await env_.Sleep(kPauseAfterRefusal);
  }

  const auto pending = std::make_shared<size_t>();
  Mono expired;  // of the names under the recalled promises that the kernel is not told to drop
  unconfirmed_.clear();
  for (const proto::NameRecall& recall : response->recalls()) {
    NodeRef named = recall.pruned() ? nullptr : nodes_.OfInode(recall.inode());
    // The invalidation of a file's expired name is not awaited. It may wait for a listing that waits for this recall.
    const bool has_expired =
        named && !named->is_directory() && named->kernel_until <= env_.Now() && !options_.cache_names;
    if (named && named->used_until > sent) unconfirmed_.push_back(std::move(named));
    const PromiseRef promise = promises_.Recall(recall.directory(), recall.name());
    if (promise && promise->period != 0) NoteBriefRecall();
    if (!lost_.Apply(recall, response->revision(), has_expired ? std::make_shared<size_t>() : pending) && promise)
      expired = std::max(expired, promise->kernel_until);
  }
  if (response->moves_lost()) env_.Spawn(PresentDirectories());
  ApplyNotices(*response);
  Renew(*response, sent, wanted);
  // The next poll confirms the recalls (I1086). An invalidation may wait for a change that waits for another mount.
  const bool awaited = wanted || std::ranges::any_of(response->recalls(), &proto::NameRecall::moved);
  if (!awaited || PICKET_MUTANT(mount_confirms_when_unused)) co_return;
  const Mono heard = env_.Now();
  if (!PICKET_MUTANT(mount_waits_do_not_add)) deaf_until_ = used_until_;
  co_await lost_.AwaitKernel(pending, std::max(used_until_, heard + kKernelSlack));
  if (expired > env_.Now()) co_await env_.Sleep(expired - env_.Now());
  deaf_until_ = env_.Now() + std::min(env_.Now() - heard, kRoundTrip);
}

// Each of them would cost another client a round trip, so those that the mount no longer uses end with the next poll.
void NameLease::NoteBriefRecall() {
  if (++brief_recalls_ < kManyBriefRecalls || env_.Now() < brief_used_ + kBriefUnusedAfter) return;
  brief_recalls_ = 0;
  skipped_periods_ += 2;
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
    until_ = Mono();
    paused_until_ = env_.Now() + kPauseAfterRefusal;
  } else if (wanted) {
    until_ = std::max(until_, noticed_ + shortened(Milliseconds(response.lease_ms())));
  }
  news_.NotifyAll();
}

}  // namespace picket::mount
