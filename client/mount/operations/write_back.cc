#include "client/mount/operations/write_back.h"

#include <algorithm>
#include <functional>

#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::mount {
namespace {

bool ShouldDrain(const Session& session) {
  if (session.refusal) return false;
  return session.evicting || session.pending.memory() >= WriteBack::kMaxFileBuffer ||
         (session.pending.bytes() >= Extents::kPacketBytes && !session.IsSmall());
}

bool HasRefusal(const Node& node) {
  const Session* session = node.session();
  return session != nullptr && (session->refusal || session->close_refusal);
}

}  // namespace

WriteFacts WriteBack::FactsOf(const Node& node) const {
  const Session& session = *node.session();
  const Nanos cached_for = counters_.write_sessions > kMaxCachedSessions ? options_.flush_period : kCachedTimeout;
  return {.state = session.state(),
          .nameless = node.kept(),
          .outdated = session.overwrites && !session.untouched,
          .streaming = session.streaming || session.draining,
          .overdue = session.oldest_write && env_.Now() - *session.oldest_write >= options_.sync_period,
          .idle = env_.Now() - session.last_write >= cached_for,
          .last_writer = node.active->writers <= 1};
}

WriteStep WriteBack::StepFor(const Node& node, WriteEvent event, bool wrote) const {
  if (node.session() == nullptr) return WriteStep::kNothing;
  WriteFacts facts = FactsOf(node);
  facts.wrote = wrote;
  return NextStep(event, facts, policy());
}

// ---- for calls -------------------------------------------------------------------------------------

Task<Status> WriteBack::On(Caller caller, NodeRef node, WriteEvent event, bool wrote) {
  // A call that has nothing to store does not wait for the steps of others.
  const bool syncs = event == WriteEvent::kSync || event == WriteEvent::kDataSync;
  if (!syncs && StepFor(*node, event, wrote) == WriteStep::kNothing) co_return Status();
  const NodeTable::Use use(nodes_, node);
  while (true) {
    PICKET_CO_TRY(co_await fence_.Confirm(node));
    auto turn = co_await node->active->session_turn.Lock();
    const Status stored = co_await TakeInTurn(node, StepFor(*node, event, wrote));
    turn.Release();
    if (stored) co_return stored;
    // During a rename or a chmod the kernel may keep a directory locked, so nobody could delete a file to make room.
    const bool holds_directory = event == WriteEvent::kNewName || event == WriteEvent::kOpenUp;
    if (!co_await Outwaits(node, stored.error(), /*needs_room=*/!holds_directory)) co_return stored;
    PICKET_CO_TRY(CheckWanted(caller));
  }
}

Task<bool> WriteBack::Outwaits(NodeRef node, Error cause, bool needs_room) {
  if (!policy().waits_for_room || node->failure || PICKET_MUTANT(volume_waits_for_room)) co_return false;
  const bool refused = needs_room && MayPass(cause) && HasRefusal(*node);
  if (!refused && !IsReadOnlyForNow(cause)) co_return false;
  co_await env_.Sleep(kRetryPeriod);
  co_return true;
}

Task<Status> WriteBack::OnAll(Caller caller, NodeRef top, WriteEvent event) {
  std::vector<Task<Status>> steps;
  for (const NodeRef& node : !top || top->is_directory() ? nodes_.Active() : std::vector{top}) {
    if (node->session() == nullptr || node->kept() || (top && !IsBelow(*node, *top))) continue;
    if (!PICKET_MUTANT(mount_rename_stores)) steps.push_back(On(caller, node, event));
  }
  const auto outcomes = co_await WhenAll(&env_, std::move(steps));
  for (const Status& stored : outcomes) PICKET_CO_TRY(stored);
  co_return Status();
}

Status WriteBack::CheckNothingLost(const NodeRef& source, const Node::Name& name) const {
  if (counters_.bytes_discarded == 0 || PICKET_MUTANT(mount_rename_after_loss)) return {};
  for (const NodeRef& node : nodes_.Active()) {
    const std::optional<Error>& failure = node->failure;
    if (!failure || node->lost_bytes == 0 || node->failure_reported || node->active->writers == 0) continue;
    const bool concerned = source ? node->key == source->key || (source->is_directory() && IsBelow(*node, *source))
                                  : std::ranges::count(node->names_at_failure, name) > 0;
    if (concerned) return Fail(*failure);
  }
  return {};
}

bool WriteBack::IsBelow(const Node& node, const Node& top) const {
  constexpr int kMaxDepth = 4096;  // outdated names may form a cycle
  const auto leads_to_top = [&](const Node::Name& name) {
    NodeId at = name.parent;
    for (int depth = 0; depth < kMaxDepth && at != top.id; ++depth) {
      const NodeRef parent = nodes_.Get(at).value_or(nullptr);
      // A session can outlast the nodes above it, and the file may then be anywhere.
      if (!parent) return !PICKET_MUTANT(volume_stores_forgotten);
      if (parent->names.empty()) return false;
      at = parent->names.back().parent;
    }
    return at == top.id;
  };
  return node.id == top.id || std::ranges::any_of(node.failure ? node.names_at_failure : node.names, leads_to_top);
}

Task<Status> WriteBack::End(NodeRef node) {
  const NodeTable::Use use(nodes_, node);
  PICKET_CO_TRY(co_await fence_.Confirm(node));
  const auto turn = co_await node->active->session_turn.Lock();
  co_return co_await TakeInTurn(node, WriteStep::kEnd);
}

Task<Status> WriteBack::TakeInTurn(NodeRef node, WriteStep step) {
  Status taken = co_await steps_.Take(node, step);
  const auto overcommitted = [&] {
    return !taken && taken.error().code == Code::kQuotaExceeded && node->session() != nullptr && node->session()->room;
  };
  while (overcommitted()) {
    if (!co_await EndOthers()) break;
    taken = co_await steps_.Take(node, step);
  }
  Watch(node);
  co_return taken;
}

// A quota counts an open chunk as if it were full, so many small files can use up kMaxOvercommitBytes.
Task<bool> WriteBack::EndOthers() {
  const auto may_end = [](const NodeRef& node) {
    const Session* session = node->session();
    return session != nullptr && !session->refusal && !node->kept() && node->active->session_turn.waiting() == 0 &&
           session->writer->HasOpenChunk();
  };
  std::vector<NodeRef> open = nodes_.Active();
  std::erase_if(open, std::not_fn(may_end));
  std::ranges::sort(open, {}, [](const NodeRef& node) { return std::pair(node->session()->written_ns, node->id); });
  open.resize(std::min(open.size(), kEndedForRoom));
  bool ended = false;
  for (const NodeRef& node : open) {
    if (!may_end(node) || PICKET_MUTANT(mount_closes_for_room)) continue;
    const NodeTable::Use use(nodes_, node);
    const auto turn = co_await node->active->session_turn.Lock();
    if (co_await steps_.Take(node, WriteStep::kEnd)) ended = true;
    Watch(node);
  }
  co_return ended;
}

Task<bool> WriteBack::EndWithTimes(NodeRef node, std::optional<int64_t> atime_ns, int64_t mtime_ns) {
  const NodeTable::Use use(nodes_, node);
  const auto turn = co_await node->active->session_turn.Lock();
  const std::shared_ptr<Session> session = node->active->session;
  if (!session || session->state() != WriteState::kBuffered || PICKET_MUTANT(mount_times_join_close)) co_return false;
  const int64_t written_mtime_ns = session->mtime_ns;
  session->SetTime(mtime_ns);
  session->atime_ns = atime_ns;
  session->ctime_ns = env_.WallNanos();
  const Status ended = co_await TakeInTurn(node, WriteStep::kEnd);
  if (ended) co_return true;
  if (session->mtime_ns == mtime_ns) session->SetTime(written_mtime_ns);
  session->atime_ns.reset();
  co_return false;
}

Task<Status> WriteBack::StoreRefused(NodeRef node) {
  const NodeTable::Use use(nodes_, node);
  // If other callers are already waiting to try, their outcome serves this caller too.
  const bool joins = node->active->session_turn.waiting() > 1;
  const auto turn = co_await node->active->session_turn.Lock();
  if (node->session() != nullptr && node->session()->refusal && !joins) {
    std::ignore = co_await TakeInTurn(node, WriteStep::kSync);
  }
  const Session* session = node->session();
  co_return session != nullptr && session->refusal ? Fail(*session->refusal) : Status();
}

// ---- in the background -----------------------------------------------------------------------------

void WriteBack::Accepted(const NodeRef& node) {
  node->session()->Recharge(&counters_);
  Watch(node);
  StartDrain(node);
}

void WriteBack::Watch(const NodeRef& node) {
  const std::shared_ptr<Session>& session = node->active->session;
  if (!session || (session->ticking && !session->refusal)) return;
  if (session->refusal && refused_.emplace(node->id, node).second) {
    PICKET_LOG(env_, kWarning, "{} cannot be stored now, and the mount keeps its writes: {}", node->Describe(),
               session->refusal.value_or(Error()).ToString());
  }
  if (session->ticking || !(HasRefusal(*node) || NeedsTicks(FactsOf(*node), policy()))) return;
  session->ticking = true;
  env_.Spawn(Tick(node, session));
}

Task<> WriteBack::Tick(std::weak_ptr<Node> weak_node, std::weak_ptr<Session> weak_session) {
  for (Nanos pause = options_.flush_period;;) {
    co_await env_.Sleep(pause);
    const NodeRef node = weak_node.lock();
    if (!node) co_return;
    const std::shared_ptr<Session> session = weak_session.lock();
    const auto lasts = [&] { return session && node->session() == session.get(); };
    if (lasts()) {
      const NodeTable::Use use(nodes_, node);
      std::ignore = co_await fence_.Confirm(node);
      const auto turn = co_await node->active->session_turn.Lock();
      if (node->kept()) session->close_refusal.reset();
      const WriteState state = session->state();
      const bool paused = state == WriteState::kFlushed || state == WriteState::kSynced;
      if (lasts() && paused && !session->seen_mtime_ns) co_await steps_.FollowOthersTime(node, session);
      const WriteStep step = lasts() ? StepFor(*node, WriteEvent::kTick) : WriteStep::kNothing;
      session->streaming = false;
      std::ignore = co_await TakeInTurn(node, step);
    }
    const bool refused = HasRefusal(*node);
    if (!refused) refused_.erase(node->id);
    if (!lasts()) co_return;
    session->ticking = refused || NeedsTicks(FactsOf(*node), policy());
    if (!session->ticking) co_return;
    pause = refused ? kRetryPeriod : options_.flush_period;
  }
}

bool WriteBack::Evict() {
  bool helps = false;
  for (const NodeRef& node : nodes_.Active()) {
    Session* const session = node->session();
    if (session == nullptr || session->charged_bytes == 0 || session->refusal) continue;
    helps = session->evicting = true;
    StartDrain(node);
  }
  return helps;
}

void WriteBack::StartDrain(const NodeRef& node) {
  const std::shared_ptr<Session>& session = node->active->session;
  if (!ShouldDrain(*session) || std::exchange(session->draining, true)) return;
  env_.Spawn(Drain(NodeTable::Use(nodes_, node), session));
}

Task<> WriteBack::Drain(NodeTable::Use node, std::shared_ptr<Session> session) {
  while (ShouldDrain(*session)) {
    const auto turn = co_await node->active->session_turn.Lock();
    if (node->session() != session.get() || !ShouldDrain(*session)) break;
    if (!session->HasBuffered()) {
      session->evicting = false;
      session->pending.Clear();
      if (!co_await steps_.FlushWriter(node.ref(), session, /*sync=*/true)) break;
    } else if (!co_await steps_.HandOver(node.ref(), session)) {
      break;
    } else if (!session->evicting) {
      session->streaming = true;
    }
  }
  session->draining = false;
  Watch(node.ref());
}

void WriteBack::EndUnlessWritten(const NodeRef& node) {
  Session* session = node->session();
  if (session == nullptr || session->written_ns != 0) return Watch(node);
  session->idle.emplace(env_, kUnwrittenTimeout, [this, weak = std::weak_ptr(node)] {
    if (const NodeRef idle = weak.lock()) env_.Spawn(EndUnwritten(NodeTable::Use(nodes_, idle)));
  });
}

Task<> WriteBack::EndUnwritten(NodeTable::Use node) {
  const auto turn = co_await node->active->session_turn.Lock();
  if (node->session() == nullptr || node->session()->written_ns != 0) co_return;
  std::ignore = co_await TakeInTurn(node.ref(), WriteStep::kEnd);
}

}  // namespace picket::mount
