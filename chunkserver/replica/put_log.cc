#include "chunkserver/replica/put_log.h"

#include <algorithm>

#include "chunkserver/disk/write_again.h"
#include "chunkserver/replica/put_record.h"
#include "common/base/coding.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

constexpr Nanos kAgain = 30s;  // after what a full disk did not let happen
constexpr size_t kAtOnce = 16;          // replicas that get their files together
constexpr size_t kReadStep = 64 << 10;  // so much is lost with a sector that cannot be read

// The records that no later one calls durable, and tombstones, which are written over older ones: their writer may have
// been killed before its sync, or that failed. If they cannot be made durable now, they are taken out.
Task<Status> SettleLast(File* file, std::vector<PutScan::Found>* found) {
  if (found->empty() || PICKET_MUTANT(put_replay_sync)) co_return Status();
  const auto unsure = [durable = found->back().record.durable](const PutScan::Found& f) {
    return f.data_at >= durable || f.record.slot.state == ReplicaState::kTombstone;
  };
  Status done;
  // One by one: what lies between them may not be readable.
  for (const PutScan::Found& f : *found) {
    if (!done || !unsure(f)) continue;
    done = co_await WriteAgain(file, f.data_at / kPutAlign * kPutAlign, f.data_at + (f.whole ? f.record.size : 0));
  }
  if (done) done = co_await file->Sync();
  if (!done) std::erase_if(*found, unsure);
  co_return done;
}

}  // namespace

// ---- writing ---------------------------------------------------------------------------------------

Task<Status> PutLog::Add(std::shared_ptr<ReplicaFile> replica, Buffer data, uint32_t crc, bool sync) {
  auto entry = std::make_shared<Entry>();
  entry->replica = std::move(replica);
  entry->data = std::move(data);
  entry->crc = crc;
  entry->sync = sync;
  waiting_.push_back(entry);
  auto turn = co_await turns_.Lock();
  if (entry->done) co_return entry->result;
  // Those that came in the same packet of the network are a step behind.
  OneShot<> others_first(env_);
  others_first.Set();
  co_await others_first.Wait();
  co_await WriteGroup();
  co_return entry->result;
}

// All who have come since the last group began.
Task<> PutLog::WriteGroup() {
  std::vector<EntryPtr> group;
  size_t bytes = 0;
  while (!waiting_.empty() && (group.empty() || bytes + waiting_.front()->data.size() <= kMaxGroup)) {
    bytes += waiting_.front()->data.size() + kPutAlign;
    group.push_back(std::move(waiting_.front()));
    waiting_.pop_front();
  }
  Status done = co_await Write(group);
  for (const EntryPtr& entry : group) {
    entry->done = true;
    entry->result = done;
  }
}

Task<Status> PutLog::Write(const std::vector<EntryPtr>& group) {
  if (failed_ || closed_) co_return Fail(Code::kIoError, dir_ + " takes nothing more");
  uint64_t most = 0;
  for (const EntryPtr& entry : group) most += PutExtent(kSlotSize, entry->data.size());
  PICKET_CO_TRY(co_await MakeRoom(most));
  const SegmentPtr segment = current_;
  std::vector<uint64_t> data_at;
  Buffer bytes = env_.Allocate(most);
  uint64_t size = 0;
  for (const EntryPtr& entry : group) {
    PutRecord record;
    record.slot = entry->replica->slot();
    record.size = static_cast<uint32_t>(entry->data.size());
    record.crc = entry->crc;
    record.durable = segment->durable;
    const std::string head = EncodePut(record, segment->log, segment->end + size);
    const size_t extent = PutExtent(head.size(), record.size);
    std::byte* const to = bytes.data() + size;
    std::memcpy(to, head.data(), head.size());
    std::memcpy(to + head.size(), entry->data.data(), record.size);
    std::memset(to + head.size() + record.size, 0, extent - head.size() - record.size);
    data_at.push_back(segment->end + size + head.size());
    size += extent;
  }
  // Whatever becomes of it: the record may be there from now on.
  for (const EntryPtr& entry : group) segment->replicas[entry->replica->slot().chunk] = entry->replica;
  const bool sync = std::ranges::any_of(group, [](const EntryPtr& e) { return e->sync; });
  Status done = co_await segment->file->WriteAt(segment->end, bytes.Slice(0, size));
  if (done && sync && !PICKET_MUTANT(put_sync)) done = co_await segment->file->Sync();
  if (!done) {
    GiveUp(done.error());
    co_return done;
  }
  segment->end += size;
  if (sync) segment->durable = segment->end;
  for (size_t i = 0; i < group.size(); ++i) {
    group[i]->replica->SetLogged({segment->file, data_at[i], group[i]->crc, weak_from_this()}, sync);
  }
  co_return Status();
}

// What is in the file now is anybody's guess: nothing follows it.
void PutLog::GiveUp(const Error& cause) {
  PICKET_LOG(env_, kError, "{} failed ({}): small replicas get files of their own from now on; check the disk", dir_,
             cause.message);
  failed_ = true;
  if (current_) Roll();
}

Task<Status> PutLog::Entomb(Logged record, Slot tombstone) {
  // In turn with the groups: of two syncs of a file only one may hear that it failed.
  auto turn = co_await turns_.Lock();
  if (failed_ || closed_) co_return Fail(Code::kIoError, dir_ + " takes nothing more");
  const Buffer old = Buffer::Allocate(record.at % kPutAlign);
  const uint64_t at = record.at - old.size();
  auto n = co_await record.file->ReadAt(at, old);
  if (!n) co_return Fail(n.error());
  const auto head = WithSlot(old.view().substr(0, *n), tombstone);
  if (!head) {
    co_return Fail(Error(Code::kNoSpace, "chunk " + ToString(tombstone.chunk) + ": no room for its tombstone in " + dir_)
                       .WithNextStep("free space on that disk"));
  }
  const Buffer bytes = Buffer::Copy(*head);
  PICKET_CO_TRY(co_await record.file->WriteAt(at, bytes));
  Status synced = co_await record.file->Sync();
  if (!synced) GiveUp(synced.error());
  co_return synced;
}

// For `size` bytes after the last record, on the disk already: what is written there needs no new space.
Task<Status> PutLog::MakeRoom(uint64_t size) {
  if (current_ && current_->end + size > kMaxFile) Roll();
  if (!current_) PICKET_CO_TRY(co_await Begin());
  const SegmentPtr segment = current_;
  if (segment->end + size <= segment->filled) co_return Status();
  const uint64_t more = std::max(kFillAhead, segment->end + size - segment->filled);
  Buffer zeros = Buffer::Zeros(more);
  PICKET_CO_TRY(co_await segment->file->WriteAt(segment->filled, zeros));
  segment->filled += more;
  co_return Status();
}

Task<Status> PutLog::Begin() {
  PICKET_CO_TRY(co_await OpenVolumeOnce());
  auto segment = std::make_shared<Segment>();
  // Not Random(), whose next values follow from one that was seen: a client must not be able to forge a record.
  segment->log = LoadFixed<uint64_t>(env_.RandomBytes(sizeof segment->log).data());
  segment->path = dir_ + "/" + ToHex(segment->log);
  auto file = co_await env_.fs().Open(segment->path, OpenMode::kCreateNew);
  if (!file) co_return Fail(file.error());
  segment->file = std::move(*file);
  if (!PICKET_MUTANT(put_name)) {
    if (Status named = co_await env_.fs().SyncDir(dir_); !named) {
      if (IsResourceShortage(named.error())) {
        (void)co_await env_.fs().Unlink(segment->path);
      } else {
        failed_ = true;  // else each further put would leave a file
      }
      co_return named;
    }
  }
  current_ = segment;
  env_.Spawn(RollInTime(shared_from_this(), segment));
  co_return Status();
}

Task<Status> PutLog::OpenVolumeOnce() {
  if (volume_) co_return Status();
  auto volume = co_await OpenVolume(&env_.fs(), dir_);
  if (!volume) co_return Fail(volume.error());
  volume_ = std::move(*volume);
  co_return Status();
}

void PutLog::Roll() {
  full_.push_back(std::move(current_));
  current_.reset();
  Resume();
}

void PutLog::Resume() {
  if (running_ || full_.empty()) return;
  running_ = true;
  env_.Spawn(EmptyAll(shared_from_this()));
}

// So that a start after quiet hours finds files, and little to do.
Task<> PutLog::RollInTime(std::shared_ptr<PutLog> self, std::weak_ptr<Segment> segment) {
  co_await self->env_.Sleep(self->env_.Buggify("put_log_short") ? 1s : kKeptFor);
  auto turn = co_await self->turns_.Lock();
  if (self->current_ && self->current_ == segment.lock()) self->Roll();
}

// ---- files for replicas ----------------------------------------------------------------------------

Task<> PutLog::EmptyAll(std::shared_ptr<PutLog> self) {
  while (!self->full_.empty() && !self->stuck_ && !self->closed_) {
    Status done;
    {
      auto turn = co_await self->emptying_.Lock();
      if (!self->full_.empty()) done = co_await self->EmptyOldest();
    }
    if (done || self->closed_) continue;
    PICKET_LOG(self->env_, kWarning, "replicas in {} get no files of their own: {}", self->dir_, done.error().message);
    co_await self->env_.Sleep(kAgain);
  }
  self->running_ = false;
}

Task<Status> PutLog::EmptyOldest() {
  if (stuck_) co_return Fail(Code::kIoError, dir_ + ": an earlier sync failed");
  const SegmentPtr segment = full_.front();
  Status made = co_await MakeFiles(segment);
  if (closed_) co_return Fail(Code::kUnavailable, dir_ + " is not served any more");
  if (!made) {
    // One that cannot be read holds none of the others up.
    std::rotate(full_.begin(), full_.begin() + 1, full_.end());
    co_return made;
  }
  if (!segment->kept) {
    Status gone = co_await env_.fs().Unlink(segment->path);
    if (!gone && gone.error().code != Code::kNotFound) co_return gone;
    PICKET_CO_TRY(co_await env_.fs().SyncDir(dir_));
  }
  for (const auto& [chunk, place] : segment->replicas) {
    if (const auto replica = place.lock()) replica->Owned();
  }
  full_.pop_front();
  co_return Status();
}

Task<Status> PutLog::MakeFiles(SegmentPtr segment) {
  Status unread;
  const bool few = segment->replicas.size() <= kFew;
  const Nanos pause = kSpread / (segment->replicas.size() / kAtOnce + 1);
  for (auto at = segment->replicas.begin(); at != segment->replicas.end();) {
    std::vector<std::shared_ptr<ReplicaFile>> some;
    std::vector<Task<Status>> made;
    for (; at != segment->replicas.end() && some.size() < kAtOnce; ++at) {
      if (auto replica = at->second.lock()) some.push_back(std::move(replica));
    }
    if (closed_) co_return Status();
    for (const auto& replica : some) made.push_back(few ? replica->Own() : replica->Place());
    for (Status& one : co_await WhenAll(&env_, std::move(made))) {
      if (!one && one.error().code != Code::kUnavailable) co_return one;
      if (!one) unread = std::move(one);
    }
    if (!few && hurried_ == 0 && full_.size() == 1) co_await env_.Sleep(pause);
  }
  if (few || PICKET_MUTANT(put_sync_volume)) co_return unread;
  if (Status synced = co_await volume_->Sync(); !synced) {
    // What was written since the last good one may be gone although reads still show it.
    stuck_ = failed_ = true;
    co_return synced;
  }
  co_return unread;
}

bool PutLog::Has(ChunkId chunk) const {
  return (current_ && current_->replicas.contains(chunk)) ||
         std::ranges::any_of(full_, [&](const SegmentPtr& s) { return s->replicas.contains(chunk); });
}

Task<Status> PutLog::Forget(ChunkId chunk) {
  if (kept_) co_return Fail(Code::kUnavailable, dir_ + " has records that only another start can judge");
  while (Has(chunk) && !PICKET_MUTANT(put_forget)) {
    env_.Reached("put_forgotten");
    {
      auto turn = co_await turns_.Lock();
      if (current_ && current_->replicas.contains(chunk)) Roll();
    }
    ++hurried_;
    auto turn = co_await emptying_.Lock();
    Status done;
    if (Has(chunk) && !full_.empty()) done = co_await EmptyOldest();
    --hurried_;
    if (!done) co_return done;
  }
  co_return Status();
}

// ---- at a start ------------------------------------------------------------------------------------

Task<Result<std::vector<std::string>>> PutLog::List() {
  // Names that an earlier process did not live to sync: what is served must not vanish.
  PICKET_CO_TRY(co_await env_.fs().SyncDir(dir_));
  co_return co_await env_.fs().List(dir_);
}

Task<Result<std::vector<PutLeft>>> PutLog::TakeOver(std::string name) {
  std::vector<PutLeft> left;
  auto segment = std::make_shared<Segment>();
  segment->path = dir_ + "/" + name;
  if (name.size() != 16 || !FromHex(name, &segment->log)) {
    PICKET_LOG(env_, kWarning, "{} is no log of this server, and is left alone", segment->path);
    co_return left;
  }
  auto bytes = co_await ReadLeft(segment);
  if (!bytes && bytes.error().code == Code::kNotFound) co_return left;
  if (!bytes && IsResourceShortage(bytes.error())) co_return Fail(bytes.error());
  if (!bytes || segment->kept) {
    kept_ = true;
    PICKET_LOG(env_, kError, "{} cannot be read{}: replicas in it may be missing here; check the disk", segment->path,
               bytes ? " everywhere" : " (" + bytes.error().message + ")");
  }
  if (!bytes) co_return left;
  full_.push_back(segment);
  PutScan scan = ScanPuts(bytes->view(), segment->log);
  if (scan.lost > 0) {
    PICKET_LOG(env_, kError, "{}: {} bytes that were durable cannot be read: replicas in them are missing here",
               segment->path, scan.lost);
  }
  if (scan.damaged_end || bytes->size() < kFillAhead) {
    PICKET_LOG(env_, kWarning, "{} is cut short or damaged at its end. After a crash this can be a write that was never "
               "acknowledged; otherwise its last replicas are missing here", segment->path);
  }
  if (Status settled = co_await SettleLast(segment->file.get(), &scan.found); !settled) {
    if (IsResourceShortage(settled.error())) co_return Fail(settled.error());
    segment->kept = kept_ = true;
    PICKET_LOG(env_, kError, "{} cannot be synced ({}): its last replicas are missing here; check the disk",
               segment->path, settled.error().message);
  }
  for (PutScan::Found& found : scan.found) {
    segment->end = found.data_at + found.record.size;
    segment->replicas[found.record.slot.chunk];
    left.push_back({segment, std::move(found)});
  }
  co_return left;
}

Task<Result<Buffer>> PutLog::ReadLeft(SegmentPtr segment) {
  PICKET_CO_TRY(co_await OpenVolumeOnce());
  auto file = co_await env_.fs().Open(segment->path, OpenMode::kReadWrite);
  if (!file) co_return Fail(file.error());
  segment->file = std::move(*file);
  auto size = co_await segment->file->Size();
  if (!size) co_return Fail(size.error());
  Buffer bytes = Buffer::Allocate(std::min(*size, 2 * kMaxFile));
  for (size_t at = 0; at < bytes.size(); at += kReadStep) {
    const Buffer step = bytes.Slice(at, std::min(kReadStep, bytes.size() - at));
    auto n = co_await segment->file->ReadAt(at, step);
    if (n && *n == step.size()) continue;
    if (!n && IsResourceShortage(n.error())) co_return Fail(n.error());
    std::memset(step.data(), 0, step.size());
    segment->kept = true;
  }
  co_return bytes;
}

void PutLog::Serve(const PutLeft& left, const std::shared_ptr<ReplicaFile>& replica) {
  replica->SetLogged({left.segment->file, left.found.data_at, left.found.record.crc, weak_from_this()}, true);
  left.segment->replicas[replica->slot().chunk] = replica;
}

// ---- for display -----------------------------------------------------------------------------------

uint64_t PutLog::bytes() const {
  uint64_t sum = current_ ? current_->end : 0;
  for (const SegmentPtr& segment : full_) sum += segment->end;
  return sum;
}

size_t PutLog::replicas() const {
  size_t sum = current_ ? current_->replicas.size() : 0;
  for (const SegmentPtr& segment : full_) sum += segment->replicas.size();
  return sum;
}

uint64_t PutLog::owed_bytes() const { return bytes() + replicas() * (kTableOffset + kSlotSize); }

}  // namespace picket::cs
