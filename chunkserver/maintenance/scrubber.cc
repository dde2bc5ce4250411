#include "chunkserver/maintenance/scrubber.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

constexpr const char* kFoundByOthers = "not by scrubbing: by a reader, an order or a start";

}  // namespace

// ---- what is remembered ----------------------------------------------------------------------------

std::string Scrubber::File() const { return store_.disks().front()->dir + "/scrub_state"; }

Task<> Scrubber::Load() {
  auto bytes = co_await ReadFile(&env_.fs(), File());
  if (!bytes && bytes.error().code == Code::kNotFound) co_return;
  auto log = bytes ? ScrubLog::Decode(*bytes) : Result<ScrubLog>(Fail(bytes.error()));
  if (log) {
    log_ = std::move(*log);
  } else {
    PICKET_LOG(env_, kWarning, "{}: {}; scrubbing begins anew", File(), log.error().message);
  }
}

Task<> Scrubber::Save() {
  if (!dirty_) co_return;
  dirty_ = false;
  Status saved = co_await WriteFileAtomic(&env_.fs(), File(), log_.Encode());
  if (saved) {
    complained_ = false;
  } else if (!std::exchange(complained_, true)) {
    PICKET_LOG(env_, kWarning,
               "{} cannot be written ({}): after a restart scrubbing goes on from where it was last saved", File(),
               saved.error().message);
  }
}

// ---- the duty --------------------------------------------------------------------------------------

Task<> Scrubber::Run() {
  co_await Load();
  Mono look_at = env_.Now();
  while (!stopped_) {
    if (env_.Now() >= look_at) {
      co_await Look();
      co_await Save();
      look_at = env_.Now() + kLookEvery;
    }
    CheckHealed();
    BeginIfDue();
    const Mono due = DueAt();
    if (env_.Now() >= due) {
      co_await Step();
      if (pacer_.Spend(kPage / kStepsAtOnce)) co_await pacer_.Yield();
      continue;
    }
    pacer_.Reset();
    const Mono next = log_.Open().empty() ? look_at : std::min(look_at, env_.Now() + kHealEvery);
    (void)co_await wake_.WaitFor(std::min(due, next) - env_.Now());
  }
}

Task<> Scrubber::Look() {
  uint64_t left = 0, replicas = 0;
  ChunkId after;
  while (!stopped_) {
    for (const ListedReplica& replica : store_.List(&after, kPage)) {
      ++replicas;
      if (replica.slot.state == ReplicaState::kCorrupt) {
        // What only a start has found may be the work of a power cut, so no disk is blamed.
        dirty_ = log_.Found(replica.slot.chunk, kFoundByOthers, env_.WallNanos()) || dirty_;
      } else if (!log_.under_way() || replica.slot.chunk.value > log_.now().after()) {
        left += replica.length;
      }
    }
    if (!after) break;
    co_await env_.Sleep(Nanos(0));
  }
  left_ = left - std::min(left, log_.now().offset());
  replicas_ = replicas;
}

void Scrubber::BeginIfDue() {
  if (log_.under_way() || options_.period <= 0ns || replicas_ == 0) return;
  if (env_.WallNanos() - log_.now().last_began_ns() < options_.period.count()) return;
  log_.Begin(env_.WallNanos(), false);
  dirty_ = true;
}

void Scrubber::Now() {
  if (log_.under_way() && log_.now().hurried()) return;
  unreadable_ = 0;
  log_.Begin(env_.WallNanos(), true);
  dirty_ = true;
  left_ = store_.inventory().totals().bytes;
  wake_.NotifyAll();
}

// What was read last is part of it: its time is still running.
uint64_t Scrubber::Rate() const {
  if (log_.now().hurried()) return ScrubRate(left_, 0ns, options_.bytes_per_second);
  // A tenth of the period is for what holds it up. A clock that jumps changes the rate, and nothing else.
  const Nanos whole = options_.period / 10 * 9;
  const Nanos gone(env_.WallNanos() - log_.now().pass_began_ns());
  return ScrubRate(left_ + last_bytes_, std::clamp<Nanos>(whole - gone, 0ns, whole), options_.bytes_per_second);
}

Mono Scrubber::DueAt() const {
  if (!log_.under_way()) return Mono::max();
  if (unreadable_ > 0) return last_step_ + kReadAgain;
  if (last_bytes_ == 0) return last_step_;
  const double seconds = static_cast<double>(last_bytes_) / static_cast<double>(Rate());
  return last_step_ + std::chrono::duration_cast<Nanos>(std::chrono::duration<double>(std::min(seconds, 1e9)));
}

Task<> Scrubber::Step() {
  last_step_ = env_.Now();
  last_bytes_ = 0;
  record::Scrub& now = log_.now();
  dirty_ = true;
  ChunkId after(now.after());
  std::vector<ListedReplica> next;
  while ((next = store_.List(&after, 1)).empty() && after) {
    if (!pacer_.Spend()) continue;
    now.set_after(after.value);  // a long run of tombstones
    co_return co_await pacer_.Yield();
  }
  if (next.empty()) {
    PICKET_LOG(env_, kInfo, "scrubbed {} replicas, {} bytes; {} are corrupt and not healed yet", now.replicas(),
               now.bytes(), log_.Open().size());
    log_.End(env_.WallNanos());
    co_await Save();
    co_return;
  }
  const ChunkId chunk = next.front().slot.chunk;
  if (now.chunk() != chunk.value) {
    now.set_chunk(chunk.value);
    now.set_offset(0);
  }
  const int64_t pass = now.pass_began_ns();
  std::string why;
  bool good = true;
  {
    LockedReplica locked;
    if (PICKET_MUTANT(scrub_lock)) {
      locked.replica = store_.Find(chunk);
      if (locked.replica) locked.marks = locked.replica->marks();
    } else {
      locked = co_await store_.LockedInTurn(chunk, {kScrubAccount});
    }
    if (pass == now.pass_began_ns()) good = co_await ReadOn(locked, &why);
  }
  if (good) co_return;
  Found(chunk, why);
  changes_.Changed(chunk);
  co_await Save();
}

// What a disk cannot read now it may read later. A disk that reads nothing for a while must not cost its replicas, one
// after the other.
bool Scrubber::ReadAgain() { return ++unreadable_ < kReadAttempts && !PICKET_MUTANT(scrub_patience); }

// Another pass may begin during each wait: then this one's place counts for nothing.
Task<bool> Scrubber::ReadOn(const LockedReplica& locked, std::string* why) {
  record::Scrub& now = log_.now();
  const int64_t pass = now.pass_began_ns();
  const uint64_t offset = now.offset();
  const ReplicaPtr replica = locked.replica;
  const ReplicaState state = locked.marks.state;
  const ChunkId chunk(now.chunk());
  const bool gone = state == ReplicaState::kNone || state == ReplicaState::kTombstone;
  if (state == ReplicaState::kOpen && replica->file->revived()) {  // its seal verifies it
    log_.Passed(chunk);
    co_return true;
  }
  if (gone || state == ReplicaState::kCorrupt) {
    log_.Passed(chunk);
    if (!gone) co_await Recheck(replica);
    co_return true;
  }
  if (Status ready = co_await store_.Use(replica); !ready) {
    const bool corrupt = ready.error().code == Code::kCorrupt;
    if (!corrupt && (ReadAgain() || IsResourceShortage(ready.error()))) co_return true;
    unreadable_ = 0;
    if (pass == now.pass_began_ns()) log_.Passed(chunk);
    if (!corrupt) {
      PICKET_LOG(env_, kWarning, "chunk {} is not scrubbed this time: {}", ToString(chunk), ready.error().ToString());
      co_return true;
    }
    *why = ready.error().message;
    co_return false;
  }
  auto file = replica->file;
  if (offset == 0 && (state == ReplicaState::kSealed || state == ReplicaState::kOpen)) {
    if (const Status named = co_await file->CheckNames(); !named) {
      if (pass == now.pass_began_ns()) log_.Passed(chunk);
      *why = named.error().message;
      co_return false;
    }
    if (file->UnloadIfReplaced()) co_return true;
  }
  const uint64_t length = file->length();
  const uint64_t end = std::min(offset + kStep, length);
  Result<bool> good = true;
  if (offset < end) {
    good = co_await file->VerifyBlocks(offset / kBlockSize, kStep / kBlockSize);
    if (!good && (ReadAgain() || IsResourceShortage(good.error()))) co_return true;
  }
  unreadable_ = 0;
  const bool bad = !good || !*good;
  if (bad) {
    *why = good ? "the bytes between " + std::to_string(offset) + " and " + std::to_string(end) +
                      " do not match their checksums"
                : "it cannot be read: " + good.error().message;
    co_await file->NoteBadBlock(*why);
  }
  last_bytes_ = end - std::min(offset, end);
  left_ -= std::min(left_, last_bytes_);
  if (pass != now.pass_began_ns()) co_return !bad;
  now.set_bytes(now.bytes() + last_bytes_);
  now.set_offset(end);
  if (end == length || bad) {
    now.set_replicas(now.replicas() + 1);
    log_.Passed(chunk);
  }
  co_return !bad;
}

Task<> Scrubber::Recheck(ReplicaPtr replica) {
  if (!replica->file->MayBecomeWhole() || PICKET_MUTANT(scrub_clears_mark)) co_return;
  last_bytes_ = replica->file->slot().length;
  const Status cleared = co_await store_.ClearCorrupt(replica);
  if (!cleared) co_return;
  changes_.Changed(replica->chunk);
  log_.Healed(replica->chunk, "found whole again by a scrub", env_.WallNanos());
}

// ---- findings --------------------------------------------------------------------------------------

void Scrubber::Found(ChunkId chunk, const std::string& why) {
  const ReplicaPtr replica = store_.Find(chunk);
  dirty_ = log_.Found(chunk, why, env_.WallNanos(), replica && replica->disk ? replica->disk->dir : "") || dirty_;
}

void Scrubber::Notice(ChunkId chunk) {
  const ReplicaPtr replica = store_.Find(chunk);
  if (!replica || !replica->file || replica->file->slot().state != ReplicaState::kCorrupt) return;
  Found(chunk, kFoundByOthers);
  wake_.NotifyAll();
}

void Scrubber::CheckHealed() {
  for (ChunkId chunk : log_.Open()) {
    const ReplicaPtr replica = store_.Find(chunk);
    const ReplicaState state = replica ? replica->marks().state : ReplicaState::kNone;
    std::string by;
    if (state == ReplicaState::kSealed || state == ReplicaState::kOpen) {
      by = "copied anew from a good replica, or from intact blocks";
    } else if (state == ReplicaState::kNone ||
               (state == ReplicaState::kTombstone && replica->file->slot().retired == Retired::kDeleted)) {
      by = "taken away by the master: enough others count, or its file is gone";
    } else if (state == ReplicaState::kTombstone && replica->disk->gone) {
      by = "its disk is not served any more";
    } else {
      continue;  // a copy may be under way, or have failed
    }
    PICKET_LOG(env_, kInfo, "chunk {}: the corrupt replica is healed: {}", ToString(chunk), by);
    log_.Healed(chunk, std::move(by), env_.WallNanos());
    dirty_ = true;
  }
}

// ---- for display -----------------------------------------------------------------------------------

std::string Scrubber::State() const {
  if (log_.under_way()) {
    if (log_.now().hurried()) return "reading everything now";
    const bool late = env_.WallNanos() - log_.now().pass_began_ns() > options_.period.count();
    return late ? "reading, and behind: raise scrub_bandwidth or scrub_period" : "reading";
  }
  if (options_.period <= 0ns) return "off: scrub_period is 0";
  return replicas_ == 0 ? "there is nothing to read" : "waiting for the next pass";
}

proto::ScrubStatus Scrubber::Describe() const {
  proto::ScrubStatus status;
  status.set_state(State());
  log_.Report(&status);
  if (options_.period <= 0ns) {
    status.set_problem("scrubbing is off: scrub_period is 0");
  } else if (log_.under_way() && Nanos(env_.WallNanos() - log_.now().pass_began_ns()) > options_.period + 10min) {
    status.set_problem("its scrub is overdue: raise scrub_bandwidth or scrub_period");
  }
  if (log_.under_way()) {
    status.set_left_bytes(left_);
    status.set_bytes_per_second(Rate() == UINT64_MAX ? 0 : Rate());
  } else if (options_.period > 0ns && replicas_ > 0) {
    status.set_next_pass_ns(log_.now().last_began_ns() + options_.period.count());
  }
  return status;
}

}  // namespace picket::cs
