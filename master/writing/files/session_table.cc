#include "master/writing/files/session_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "common/base/check.h"
#include "common/base/mutation.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

Nanos Millis(uint32_t ms) { return std::chrono::milliseconds(ms); }

constexpr char kUnknownName[] = "?";  // as Session::replaces
constexpr size_t kDelaysExaminedAtOnce = 256;
constexpr size_t kMaxCountedOnDemand = 16384;  // sessions

uint32_t InMillis(Nanos n) { return static_cast<uint32_t>(n / 1ms); }

SessionTable::Holder HolderFromRecord(uint64_t client, const auto& r, Mono now) {
  SessionTable::Holder holder{ClientId(client), r.writer_id(), now};
  if (r.has_user()) holder.user = r.user();
  holder.locked_path = r.locked_path();
  if (r.has_sequencer()) holder.sequencer = r.sequencer();
  return holder;
}

void HolderToRecord(const SessionTable::Holder& holder, record::Holder* r) {
  r->set_client(holder.client.value);
  r->set_writer_id(holder.writer_id);
  if (holder.user) *r->mutable_user() = *holder.user;
  r->set_locked_path(holder.locked_path);
  if (holder.sequencer) *r->mutable_sequencer() = *holder.sequencer;
}

SessionTable::Session FromRecord(InodeId inode, const record::Session& r, Mono now) {
  SessionTable::Session s;
  s.inode = inode;
  s.generation = Generation(r.generation());
  s.mode = r.mode() == 0 ? proto::EXCLUSIVE : static_cast<proto::SessionMode>(r.mode());
  s.holders.push_back(HolderFromRecord(r.holder(), r, now));
  for (const record::Holder& other : r.others()) s.holders.push_back(HolderFromRecord(other.client(), other, now));
  if (r.has_successor()) s.successor = HolderFromRecord(r.successor().client(), r.successor(), now);
  s.first_generation = Generation(r.first_generation() != 0 ? r.first_generation() : r.generation());
  s.durable_chunks = r.durable_chunks();
  s.published_length = r.published_length();
  s.soft_limit = Millis(r.soft_limit_ms());
  s.hard_limit = Millis(r.hard_limit_ms());
  s.lock = r.lock();
  s.lock_delay = Millis(r.lock_delay_ms());
  for (const uint64_t chunk : r.open_chunks()) s.open_chunks.emplace_back(chunk);
  for (const uint64_t chunk : r.suspended_chunks()) s.suspended_chunks.emplace_back(chunk);
  s.recovering = r.recovering();
  s.stalled_holder = ClientId(r.stalled_holder());
  s.reason = r.reason();
  s.created = r.created();
  s.attachment = PICKET_MUTANT(attachment_sessions) ? 0 : r.attachment();
  if (!PICKET_MUTANT(lock_sessions_durable)) s.locks.assign(r.locks().begin(), r.locks().end());
  return s;
}

record::Session ToRecord(const SessionTable::Session& s) {
  record::Session r;
  r.set_generation(s.generation.value);
  r.set_mode(s.mode);
  r.set_holder(s.holder().value);
  r.set_writer_id(s.holders[0].writer_id);
  if (const auto& user = s.holders[0].user) *r.mutable_user() = *user;
  r.set_locked_path(s.holders[0].locked_path);
  if (const auto& sequencer = s.holders[0].sequencer) *r.mutable_sequencer() = *sequencer;
  for (size_t i = 1; i < s.holders.size(); ++i) HolderToRecord(s.holders[i], r.add_others());
  if (s.successor) HolderToRecord(*s.successor, r.mutable_successor());
  r.set_first_generation(s.first_generation.value);
  r.set_durable_chunks(s.durable_chunks);
  r.set_published_length(s.published_length);
  r.set_soft_limit_ms(InMillis(s.soft_limit));
  r.set_hard_limit_ms(InMillis(s.hard_limit));
  r.set_lock(s.lock);
  r.set_lock_delay_ms(InMillis(s.lock_delay));
  for (const ChunkId chunk : s.open_chunks) r.add_open_chunks(chunk.value);
  for (const ChunkId chunk : s.suspended_chunks) r.add_suspended_chunks(chunk.value);
  r.set_recovering(s.recovering);
  r.set_stalled_holder(s.stalled_holder.value);
  r.set_reason(s.reason);
  r.set_created(s.created);
  r.set_attachment(s.attachment);
  r.mutable_locks()->Add(s.locks.begin(), s.locks.end());
  return r;
}

}  // namespace

SessionTable::SessionTable(Env& env, MetaStore& store, Options options, FencingLog* log)
    : env_(env), store_(store), options_(options), log_(log) {
  for (const std::string_view table : {keys::kSessions, keys::kLockDelays}) {
    store_.OnUndone(std::string(table), "write sessions",
                    [this](std::string_view key) { return Reread(InodeId(keys::LastNumber(key))); });
  }
  store_.OnFailure([this] { RenewAll(); });
}

void SessionTable::KeepRow(InodeId inode, const record::Session& row) {
  Session session = FromRecord(inode, row, env_.Now());
  if (session.created) session.replaces = ReadReplaced(inode);
  Keep(session);
}

// An unreadable inode fails the requests that need it, and not the master's start.
std::string SessionTable::ReadReplaced(InodeId inode) const {
  const auto row = store_.GetAs<record::Inode>(keys::Inode(inode));
  if (!row || !*row) return kUnknownName;
  return (*row)->replaces() == 0 ? "" : keys::Dentry(InodeId((*row)->replaces()), (*row)->replaces_name());
}

bool SessionTable::Holder::YieldsTo(const std::optional<record::SessionUser>& other) const {
  return !user || !other || other->superuser() || other->name() == user->name() || PICKET_MUTANT(access_writer_id);
}

bool SessionTable::Spec::Replaces(const Holder& present) const {
  return (present.client == holder || (!writer_id.empty() && present.writer_id == writer_id)) && present.YieldsTo(user);
}

Mono SessionTable::Session::renewed() const {
  Mono newest;
  for (const Holder& holder : holders) newest = std::max(newest, holder.renewed);
  return newest;
}

bool SessionTable::Session::HasOpen(ChunkId chunk) const { return std::ranges::count(open_chunks, chunk) > 0; }

bool SessionTable::Session::HasSuspended(ChunkId chunk) const {
  return std::ranges::count(suspended_chunks, chunk) > 0;
}

bool SessionTable::Session::Holds(ClientId client) const {
  return std::ranges::find(holders, client, &Holder::client) != holders.end();
}

bool SessionTable::Session::IsOf(std::string_view writer_id) const {
  return !writer_id.empty() && !holders.empty() &&
         std::ranges::all_of(holders, [&](const Holder& h) { return h.writer_id == writer_id; });
}

std::optional<SessionTable::Session> SessionTable::Find(InodeId inode) const {
  auto it = sessions_.find(inode);
  if (it == sessions_.end()) return std::nullopt;
  return WithRenewal(it->second);
}

const SessionTable::Holder* SessionTable::FindHolder(InodeId inode, ClientId client) const {
  const auto it = sessions_.find(inode);
  if (it == sessions_.end()) return nullptr;
  if (const auto& successor = it->second.successor; successor && successor->client == client) return &*successor;
  const auto holder = std::ranges::find(it->second.holders, client, &Holder::client);
  return holder == it->second.holders.end() ? nullptr : &*holder;
}

std::vector<SessionTable::Session> SessionTable::List(InodeId after, size_t limit) const {
  std::vector<Session> out;
  for (auto it = sessions_.upper_bound(after); it != sessions_.end() && out.size() < limit; ++it) {
    out.push_back(WithRenewal(it->second));
  }
  return out;
}

Generation SessionTable::NewGeneration(InodeId inode) {
  PICKET_CHECK(last_generation_ < std::numeric_limits<uint32_t>::max());  // the next start has a new epoch
  const Generation generation(store_.epoch().number, ++last_generation_);
  ProtocolEvent event;
  event.kind = ProtocolEvent::Kind::kGenerationMinted;
  event.generation = generation;
  event.value = inode.value;
  env_.Trace(event);
  return generation;
}

void SessionTable::Record(FencingEvent event) const {
  if (log_ == nullptr) return;
  if (const Holder* holder = FindHolder(event.inode, event.holder)) {
    if (holder->user) event.user = holder->user->name();
    event.writer_id = holder->writer_id;
  }
  log_->Add(std::move(event));
}

void SessionTable::ExpectRefusals(const Session& session, ChunkId chunk, uint64_t version) const {
  if (log_ == nullptr) return;
  for (const Holder& holder : session.holders) log_->ExpectRefusal(chunk, holder.client, version);
}

void SessionTable::RecordGrant(const Session& session, ClientId holder) const {
  const char* const writing = session.shared() ? "record append" : "write session";
  const char* const locking = session.shared() ? "shared lock" : "lock";
  Record({.token = session.generation.value,
          .holder = holder,
          .inode = session.inode,
          .detail = session.lock ? locking : writing});
}

void SessionTable::Put(Batch* batch, const Session& session) {
  batch->Put(keys::Session(session.inode), ToRecord(session));
  Keep(session);
}

void SessionTable::Keep(const Session& session) {
  Erase(session.inode);
  if (!session.replaces.empty()) of_replaced_.emplace(session.replaces, session.inode);
  of_first_generation_[session.first_generation] = session.inode;
  if (!session.shared()) of_holder_.emplace(session.holder(), session.inode);
  if (session.attachment != 0) of_attachment_.emplace(session.attachment, session.inode);
  IndexLocks(session, /*add=*/true);
  sessions_[session.inode] = session;
}

void SessionTable::Erase(InodeId inode) {
  auto it = sessions_.find(inode);
  if (it == sessions_.end()) return;
  of_replaced_.erase({it->second.replaces, inode});
  of_first_generation_.erase(it->second.first_generation);
  of_holder_.erase({it->second.holder(), inode});
  of_attachment_.erase({it->second.attachment, inode});
  IndexLocks(it->second, /*add=*/false);
  sessions_.erase(it);
}

InodeId SessionTable::OfFirstGeneration(Generation generation) const {
  const auto found = of_first_generation_.find(generation);
  return found == of_first_generation_.end() ? InodeId() : found->second;
}

std::vector<std::pair<InodeId, Generation>> SessionTable::OfHolder(ClientId holder, InodeId after, size_t limit) const {
  std::vector<std::pair<InodeId, Generation>> out;
  for (auto it = of_holder_.upper_bound({holder, after});
       it != of_holder_.end() && it->first == holder && out.size() < limit; ++it) {
    out.emplace_back(it->second, sessions_.at(it->second).generation);
  }
  return out;
}

std::set<InodeId> SessionTable::MayReplace(InodeId directory, std::string_view name) const {
  std::set<InodeId> files;
  for (const std::string& key : {keys::Dentry(directory, name), std::string(kUnknownName)}) {
    for (auto it = of_replaced_.lower_bound({key, InodeId()}); it != of_replaced_.end() && it->first == key; ++it) {
      files.insert(it->second);
    }
  }
  return files;
}

bool SessionTable::HasPendingIn(InodeId directory, InodeId except) const {
  for (const std::string& prefix : {keys::Dentry(directory, ""), std::string(kUnknownName)}) {
    auto it = of_replaced_.lower_bound({prefix, InodeId()});
    if (it != of_replaced_.end() && it->second == except) ++it;
    if (it != of_replaced_.end() && it->first.starts_with(prefix)) return true;
  }
  return false;
}

std::set<InodeId> SessionTable::PendingIn(InodeId directory) const {
  std::set<InodeId> files;
  const std::string prefix = keys::Dentry(directory, "");
  auto it = of_replaced_.lower_bound({prefix, InodeId()});
  for (; it != of_replaced_.end() && it->first.starts_with(prefix); ++it) files.insert(it->second);
  return files;
}

SessionTable::Session SessionTable::Open(Batch* batch, const Spec& spec) {
  PICKET_CHECK(!sessions_.contains(spec.inode));
  Session session;
  if (attachments_ != nullptr) session.attachment = spec.attachment;
  const proto::SessionLimits limits = LimitsOf(session.attachment != 0 ? attachments_->LimitsOf(spec.attachment) : spec.limits);
  session.inode = spec.inode;
  session.generation = NewGeneration(spec.inode);
  session.first_generation = session.generation;
  session.durable_chunks = spec.chunk_count;
  session.mode = spec.mode;
  session.holders.push_back(Holder{spec.holder, spec.writer_id, env_.Now(), spec.user, spec.locked_path});
  session.soft_limit = Millis(limits.soft_ms());
  session.hard_limit = Millis(limits.hard_ms());
  session.lock = spec.lock;
  session.lock_delay = Millis(spec.lock_delay_ms != 0 ? spec.lock_delay_ms : options_.lock_delay_ms);
  session.created = spec.created;
  session.replaces = spec.replaces;
  Bind(spec, &session);
  EndMovedLocks(batch, spec);
  if (LockDelayLeft(spec.inode) == Nanos(0) && delays_.erase(spec.inode) > 0) batch->Remove(keys::LockDelay(spec.inode));
  Put(batch, session);
  RecordGrant(session, spec.holder);
  return session;
}

SessionTable::Session SessionTable::Join(Batch* batch, const Spec& spec) {
  auto it = sessions_.find(spec.inode);
  PICKET_CHECK(it != sessions_.end() && it->second.shared() && it->second.mode == spec.mode && !it->second.recovering);
  Session session = it->second;
  std::erase_if(session.holders, [&](const Holder& h) { return spec.Replaces(h); });
  session.holders.push_back(Holder{spec.holder, spec.writer_id, env_.Now(), spec.user, spec.locked_path});
  Bind(spec, &session);
  EndMovedLocks(batch, spec);
  Put(batch, session);
  RecordGrant(session, spec.holder);
  return session;
}

bool SessionTable::Leave(Batch* batch, InodeId inode, ClientId holder, bool delayed) {
  auto it = sessions_.find(inode);
  if (it == sessions_.end() || !it->second.Holds(holder)) return false;
  if (it->second.holders.size() == 1) {
    Drop(batch, inode, delayed);
    return true;
  }
  Session session = it->second;
  if (delayed) Delay(batch, session);
  std::erase_if(session.holders, [&](const Holder& h) { return h.client == holder; });
  Put(batch, session);
  return true;
}

SessionTable::Session SessionTable::BeginRecovery(Batch* batch, InodeId inode, std::string reason, bool by_holder) {
  auto it = sessions_.find(inode);
  PICKET_CHECK(it != sessions_.end());
  Session session = it->second;
  EndSilentAttachment(batch, session);
  session.generation = NewGeneration(inode);
  NoteEnd(inode, reason, session.generation, by_holder);
  if (!session.recovering) session.stalled_holder = session.holder();
  session.recovering = true;
  session.reason = std::move(reason);
  session.holders.assign(1, Holder{kRecoveryHolder, "", env_.Now()});
  Put(batch, session);
  return session;
}

SessionTable::Session SessionTable::TakeOver(Batch* batch, InodeId inode, std::string reason) {
  Session session = sessions_.at(inode);
  PICKET_CHECK(!session.shared() && !session.recovering);
  if (!session.open_chunks.empty()) {
    sessions_.at(inode).successor = session.holders[0];
    return BeginRecovery(batch, inode, std::move(reason));
  }
  session.generation = NewGeneration(inode);
  NoteEnd(inode, std::move(reason), session.generation);
  Put(batch, session);
  RecordGrant(session, session.holder());
  return session;
}

SessionTable::Session SessionTable::HandBack(Batch* batch, InodeId inode) {
  Session session = sessions_.at(inode);
  PICKET_CHECK(session.successor.has_value());
  session.holders.assign(1, *std::exchange(session.successor, std::nullopt));
  session.holders[0].renewed = env_.Now();
  session.generation = NewGeneration(inode);
  session.open_chunks.clear();
  session.published_length = 0;  // the recovery has established the length
  session.recovering = false;
  session.stalled_holder = ClientId();
  session.reason.clear();
  Put(batch, session);
  RecordGrant(session, session.holder());
  return session;
}

bool SessionTable::DropSuccessor(Batch* batch, InodeId inode, std::string reason) {
  auto session = Find(inode);
  if (!session || !session->successor) return false;
  session->successor.reset();
  ends_.NoteSession(inode, session->first_generation, reason);
  session->reason = std::move(reason);
  Put(batch, *session);
  return true;
}

void SessionTable::NoteSeal(Batch* batch, InodeId inode, ChunkId chunk, uint64_t index, bool durable) {
  Session session = sessions_.at(inode);
  const uint64_t before = session.durable_chunks;
  if (!durable) session.durable_chunks = std::min(before, index);
  if (durable && before == index) ++session.durable_chunks;
  if (std::erase(session.open_chunks, chunk) > 0 || session.durable_chunks != before) Put(batch, session);
}

SessionTable::Session SessionTable::PublishLength(Batch* batch, InodeId inode, uint64_t length) {
  Session session = sessions_.at(inode);
  session.published_length = std::max(session.published_length, length);
  Put(batch, session);
  return session;
}

void SessionTable::AddOpenChunk(Batch* batch, InodeId inode, ChunkId chunk) {
  auto session = Find(inode);
  PICKET_CHECK(session.has_value());
  if (session->HasOpen(chunk)) return;
  session->open_chunks.push_back(chunk);
  // Record appenders all go on in the newest chunk.
  std::erase_if(session->suspended_chunks, [&](ChunkId other) { return other == chunk || session->shared(); });
  Put(batch, *session);
}

void SessionTable::Suspend(Batch* batch, InodeId inode, ChunkId chunk) {
  Session session = sessions_.at(inode);
  std::erase(session.open_chunks, chunk);
  // No writer has more open. The oldest one was left behind, as by a takeover.
  std::vector<ChunkId>& suspended = session.suspended_chunks;
  if (suspended.size() == kMaxOpenChunks) suspended.erase(suspended.begin());
  suspended.push_back(chunk);
  Put(batch, session);
}

void SessionTable::RemoveOpenChunk(Batch* batch, InodeId inode, ChunkId chunk) {
  auto session = Find(inode);
  PICKET_CHECK(session.has_value());
  if (std::erase(session->open_chunks, chunk) > 0) Put(batch, *session);
}

void SessionTable::Drop(Batch* batch, InodeId inode, bool delayed) {
  auto it = sessions_.find(inode);
  if (it == sessions_.end()) return;
  EndSilentAttachment(batch, it->second);
  if (delayed) Delay(batch, it->second);
  Erase(inode);
  batch->Remove(keys::Session(inode));
}

void SessionTable::NoteEnd(InodeId inode, std::string reason, Generation successor, bool by_holder) {
  const auto it = sessions_.find(inode);
  if (it == sessions_.end() || it->second.recovering) return;
  for (const Holder& holder : it->second.holders) {
    if (by_holder) break;
    Record({.kind = FencingEvent::Kind::kTakeover,
            .token = it->second.generation.value,
            .mark = successor.value,
            .holder = holder.client,
            .inode = inode,
            .detail = reason});
  }
  // A stream may name its session by either generation.
  if (it->second.first_generation != it->second.generation) ends_.NoteSession(inode, it->second.first_generation, reason);
  ends_.NoteSession(inode, it->second.generation, std::move(reason));
}

void SessionTable::Delay(Batch* batch, const Session& session) {
  if (!session.lock || session.lock_delay <= LockDelayLeft(session.inode)) return;
  record::LockDelay r;
  r.set_delay_ms(InMillis(session.lock_delay));
  r.set_generation(session.generation.value);
  batch->Put(keys::LockDelay(session.inode), r);
  delays_[session.inode] = Delayed{session.lock_delay, env_.Now()};
}

void SessionTable::Forget(Batch* batch, InodeId inode) {
  Drop(batch, inode);
  if (delays_.erase(inode) == 0) return;
  batch->Remove(keys::LockDelay(inode));
}

InodeId SessionTable::RemoveEndedDelays(Batch* batch, InodeId after) {
  auto it = delays_.upper_bound(after);
  for (size_t examined = 0; it != delays_.end() && examined < kDelaysExaminedAtOnce; ++examined) {
    after = (it++)->first;
    if (LockDelayLeft(after) > Nanos(0)) continue;
    delays_.erase(after);
    batch->Remove(keys::LockDelay(after));
  }
  return it == delays_.end() ? InodeId() : after;
}

Nanos SessionTable::LockDelayLeft(InodeId inode) const {
  auto it = delays_.find(inode);
  if (it == delays_.end()) return Nanos(0);
  return std::max(Nanos(0), it->second.delay - (env_.Now() - it->second.begun));
}

Status SessionTable::CheckWriter(InodeId inode, Generation generation, ClientId holder) const {
  Status judged = JudgeWriter(inode, generation, holder);
  if (judged && holder != kRecoveryHolder) {
    PICKET_TRY(CheckAttached(sessions_.at(inode)));
    return PICKET_MUTANT(lock_session_steps) ? Status() : CheckLocks(sessions_.at(inode), holder);
  }
  if (!judged && judged.error().token != 0 && holder != kRecoveryHolder) {
    Record({.kind = FencingEvent::Kind::kRefusal,
            .token = generation.value,
            .mark = judged.error().mark,
            .holder = holder,
            .inode = inode,
            .detail = std::string(CodeName(judged.error().code))});
  }
  return judged;
}

Status SessionTable::JudgeWriter(InodeId inode, Generation generation, ClientId holder) const {
  auto row = store_.GetAs<record::Inode>(keys::Inode(inode));
  if (!row) return Fail(row.error());
  auto it = sessions_.find(inode);
  // What was deleted waits without a name to be taken apart.
  const bool gone = !*row || (it == sessions_.end() && Namespace::IsDetached(**row));
  if (gone) {
    return Fail(Error(Code::kNotFound,
                      fmt::format("the file does not exist any more: {} (file {})", ends_.OfFile(inode), ToString(inode)))
                    .WithTokens(generation.value, 0)
                    .WithNextStep("stop writing"));
  }
  const std::string owner = it == sessions_.end() ? std::string() : ToString(it->second.holder());
  const Generation mark((*row)->generation());
  if (generation < mark && !PICKET_MUTANT(fence_generation_master)) {
    const std::string reason = ends_.OfSession(inode, generation);
    return Fail(Error(Code::kStaleGeneration,
                      fmt::format("the write lease was lost: {} (file {})",
                                  reason.empty() ? "the file was recovered or opened by another writer" : reason,
                                  ToString(inode)))
                    .WithTokens(generation.value, mark.value)
                    .WithHolder(owner)
                    .WithNextStep("open the file again to write"));
  }
  const auto not_holder = [&](std::string message, std::string next_step) {
    return Fail(Error(Code::kNotLeaseHolder, std::move(message))
                    .WithTokens(generation.value, mark.value)
                    .WithHolder(owner)
                    .WithNextStep(std::move(next_step)));
  };
  if (it == sessions_.end()) {
    const std::string reason = ends_.OfSession(inode, generation);
    return not_holder(fmt::format("the write lease has ended: {} (file {})",
                                  reason.empty() ? "the file was closed or deleted" : reason, ToString(inode)),
                      "open the file again to write");
  }
  if (generation != it->second.generation && !PICKET_MUTANT(fence_generation_master)) {
    return not_holder(fmt::format("file {} has no write session {}; session {} is open", ToString(inode),
                                  generation.ToString(), it->second.generation.ToString()),
                      "open the file again to write");
  }
  if (!it->second.Holds(holder) && !PICKET_MUTANT(session_holder)) {
    if (it->second.shared()) {
      return not_holder(fmt::format("this client no longer shares the lease: it released it, was replaced by one with the "
                                    "same writer ID, or did not renew it in time (soft_limit; file {}, client {})",
                                    ToString(inode), ToString(holder)),
                        "open the file again to write");
    }
    return not_holder(fmt::format("another client holds the write lease (file {}; this is client {})", ToString(inode),
                                  ToString(holder)),
                      "only its holder writes, closes or abandons the file");
  }
  return {};
}

bool SessionTable::Renew(InodeId inode, Generation generation, ClientId holder) {
  auto it = sessions_.find(inode);
  if (it != sessions_.end() && it->second.generation == generation) {
    auto holding = std::ranges::find(it->second.holders, holder, &Holder::client);
    if (holding != it->second.holders.end()) {
      if (!CheckAttached(it->second)) return false;
      holding->renewed = env_.Now();
      it->second.evict = false;
      return true;
    }
  }
  // Records the refusal, unless the renewal has merely crossed its holder's own close.
  if (log_ != nullptr && log_->WasFenced(inode, holder)) (void)CheckWriter(inode, generation, holder);
  return false;
}

bool SessionTable::RequestEviction(InodeId inode) {
  const auto it = sessions_.find(inode);
  if (it == sessions_.end()) return false;
  it->second.evict = PastSoftLimit(WithRenewal(it->second));
  return it->second.evict || it->second.recovering;
}

void SessionTable::RenewAll() {
  if (attachments_ != nullptr) attachments_->RenewAll();
  all_renewed_ = env_.Now();
}

SessionTable::Session SessionTable::WithRenewal(Session session) const {
  for (Holder& holder : session.holders) holder.renewed = std::max(holder.renewed, all_renewed_);
  return session;
}

void SessionTable::Overdue::Count(const Session& session, Limit which, Mono now) {
  const Mono renewed = session.renewed();
  if (now - renewed < (which == Limit::kSoft ? session.soft_limit : session.hard_limit)) return;
  if (++count > 1 && std::pair(renewed, session.inode) > std::pair(oldest_renewed, oldest)) return;
  oldest_renewed = renewed;
  oldest = session.inode;
}

SessionTable::Overdue SessionTable::Expired(Limit which) const {
  if (sessions_.size() > kMaxCountedOnDemand) return which == Limit::kSoft ? past_soft_limit_ : past_hard_limit_;
  const Mono now = env_.Now();
  Overdue overdue;
  for (const auto& [inode, session] : sessions_) {
    if (PastSoftLimit(session)) overdue.Count(WithRenewal(session), which, now);
  }
  return overdue;
}

}  // namespace picket
