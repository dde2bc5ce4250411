// ReplicaStore: what a start makes of the records in a directory's put log (put_log.h).
//
// Of a chunk's records and files, the highest instance counts, and then the highest sequence number. On a tie a record
// with intact data counts, because files that equal it may be half made. What loses is removed now, so that it cannot
// take the place of the winner later. What cannot be compared is left alone.
#include <algorithm>
#include <tuple>
#include <utility>

#include "chunkserver/disk/step_budget.h"
#include "chunkserver/store/first_slot.h"
#include "chunkserver/store/replica_store.h"
#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

bool Newer(const Slot& a, const Slot& b) { return std::tie(a.instance, a.sequence) > std::tie(b.instance, b.sequence); }

bool RanksAbove(const PackedPtr& a, const PackedPtr& b) {
  const auto rank = [](const Packed& packed) {
    const Slot slot = packed.record().slot;
    return std::tuple(slot.instance, slot.sequence, packed.whole);
  };
  return rank(*a) > rank(*b);
}

// Each record's chunk and position, sorted.
Task<std::vector<std::pair<ChunkId, size_t>>> OrderByChunk(Env* env, const std::vector<PackedPtr>* records) {
  std::vector<std::pair<ChunkId, size_t>> order;
  order.reserve(records->size());
  StepPacer pacer(*env, PutLog::kRecordsPerTurn);
  for (const PackedPtr& packed : *records) {
    order.emplace_back(packed->record().slot.chunk, order.size());
    if (pacer.Spend()) co_await pacer.Yield();
  }
  co_await SortInSteps(env, std::span(order));
  co_return order;
}

}  // namespace

Task<Status> ReplicaStore::Replay(ReadingPtr reading) {
  const DiskPtr disk = reading->disk;
  auto loaded = co_await disk->puts->Load();
  if (!loaded) co_return Fail(loaded.error());
  const auto order = co_await OrderByChunk(&env_, &*loaded);

  std::vector<Found> all;
  all.reserve(reading->found.size() + order.size());
  auto files = reading->found.begin();
  std::vector<PackedPtr> records;
  size_t served = 0;
  StepPacer pacer(env_, kItemsPerStep);
  for (auto next = order.begin(); next != order.end() || files != reading->found.end();) {
    if (pacer.Spend()) co_await pacer.Yield();
    if (files != reading->found.end() && (next == order.end() || files->chunk < next->first)) {
      all.push_back(std::move(*files++));
      continue;
    }
    const ChunkId chunk = next->first;
    for (records.clear(); next != order.end() && next->first == chunk; ++next) {
      records.push_back(std::move((*loaded)[next->second]));
    }
    const bool has_files = files != reading->found.end() && files->chunk == chunk;
    Found found = has_files ? std::move(*files++) : Found{.chunk = chunk};
    PackedPtr winner = records.front()->record().has_marks() ? records.front() : nullptr;
    if (records.size() > 1 || (has_files && winner)) winner = co_await Resolve(reading, &found, &records);
    PICKET_CO_TRY(reading->shortage);
    for (const PackedPtr& packed : records) disk->quarantine.AddPacked(packed);
    if (winner) {
      found = {.chunk = chunk, .resting = ReplicaDirectory::Logged(winner)};
      ++served;
    }
    if (winner && !winner->whole && winner->record().slot.state == ReplicaState::kSealed) {
      found = {.chunk = chunk, .file = FileOf(disk, winner)};
      const std::string why = "its bytes in " + winner->segment->path + " do not match their checksum";
      if (winner->segment->kept) {
        (void)found.file->GiveUp("reading", Error(Code::kIoError, why));  // the next start may be able to read them
      } else {
        co_await found.file->MarkCorrupt(why);
      }
    }
    if (winner || has_files) all.push_back(std::move(found));
  }
  reading->found = std::move(all);
  if (reading->removed_strays) {
    const Status synced = co_await DirSync::Run(disk->names);
    if (!synced) co_return synced;
  }
  if (served == 0) co_return Status();
  env_.Reached("put_replayed");
  PICKET_LOG(env_, kInfo, "{}: {} small replicas are in the log", disk->dir, served);
  co_return Status();
}

std::shared_ptr<ReplicaFile> ReplicaStore::FileOf(const DiskPtr& disk, PackedPtr packed, bool durable) {
  auto file = std::make_shared<ReplicaFile>(env_, disk->names, disk->puts->SlotOf(*packed));
  file->SetLogged(disk->puts, std::move(packed), durable);
  return file;
}

Task<PackedPtr> ReplicaStore::Resolve(ReadingPtr reading, Found* found, std::vector<PackedPtr>* records) {
  const DiskPtr disk = reading->disk;
  for (const PackedPtr& packed : *records) {
    const Status confirmed = co_await disk->puts->Confirm(packed);
    if (confirmed) continue;
    if (IsResourceShortage(confirmed.error())) reading->shortage = confirmed;
    disk->puts->Keep();
  }
  if (!reading->shortage) co_return nullptr;
  std::ranges::sort(*records, RanksAbove);
  PackedPtr winner;
  for (size_t i = 0; i < records->size(); ++i) {
    const PackedPtr packed = (*records)[i];
    if (i > 0 && (*records)[i - 1]->record().slot.instance == packed->record().slot.instance) {
      env_.Reached("compaction_interrupted");
      if (!PICKET_MUTANT(put_duplicate)) co_await disk->puts->Release(packed, PutRecord::kDiscarded);
    } else if (packed->record().has_marks() && winner) {
      co_await Displace(disk, packed);
    } else if (packed->record().has_marks()) {
      winner = packed;
    }
  }
  if (!winner || !(found->meta || found->data || found->redo)) co_return winner;
  const bool wins = co_await WinsOverFiles(reading, found->Names(), winner);
  co_return wins ? winner : nullptr;
}

Task<bool> ReplicaStore::WinsOverFiles(ReadingPtr reading, Found found, PackedPtr packed) {
  const DiskPtr disk = reading->disk;
  const Slot slot = disk->puts->SlotOf(*packed);
  const std::string stem = disk->replicas + "/";
  std::optional<Slot> own;
  if (found.meta) {
    auto head = co_await ReadHead(&env_.fs(), stem + ReplicaFile::MetaName(slot.chunk), 2 * kSlotSize);
    if (!head) {
      if (IsResourceShortage(head.error())) reading->shortage = Fail(head.error());
      disk->puts->Keep();
      co_return false;
    }
    auto newest = NewestSlot(head->view());
    if (newest) own = *std::move(newest);
    // Before format 5 a record with sequence number 0 stayed as it was while its replica's files changed.
    const bool half_made = newest || FirstSlotIsTorn(newest.error(), head->view()) ||
                           (newest.error().code == Code::kCorrupt && slot.sequence > 0);
    if (!half_made || (own && (own->cluster != slot.cluster || own->chunk != slot.chunk))) {
      co_await Displace(disk, packed);
      co_return false;
    }
  }
  if (own && ((Newer(*own, slot) && !PICKET_MUTANT(put_newer)) || (!packed->whole && !Newer(slot, *own)))) {
    if (own->instance == slot.instance) {
      co_await disk->puts->Release(packed, 0);
    } else {
      co_await Displace(disk, packed);
    }
    co_return false;
  }
  reading->removed_strays = true;
  const Incarnation boot = reading->state->incarnation();
  if (own && own->instance < slot.instance) {
    co_await Supersede(disk, std::make_shared<ReplicaFile>(env_, disk->names, *own), boot);
    co_return true;
  }
  const std::string data = ReplicaFile::DataName(slot.chunk);
  auto bytes = co_await ReadHead(&env_.fs(), stem + data, slot.length + 1);
  if (bytes && bytes->size() > slot.length) co_await SetAside(disk, data, "it is longer than its record", boot);
  for (const std::string& name : {ReplicaFile::MetaName(slot.chunk), data, ReplicaFile::RedoName(slot.chunk)}) {
    if (PICKET_MUTANT(put_replay_strays)) break;
    const Status gone = co_await env_.fs().Unlink(stem + name);
    if (!gone && gone.error().code != Code::kNotFound) disk->puts->Keep();
  }
  co_return true;
}

Task<> ReplicaStore::Displace(DiskPtr disk, PackedPtr packed) {
  Slot slot = disk->puts->SlotOf(*packed);
  const uint16_t flags = slot.state == ReplicaState::kCorrupt ? PutRecord::kWasCorrupt : 0;
  if (slot.state != ReplicaState::kTombstone) {
    slot.state = ReplicaState::kTombstone;
    slot.sequence += 2;
    slot.deleted_ns = ages_.Read().stamp_ns();
    slot.retired = Retired::kReplaced;
  }
  co_await disk->puts->Release(packed, flags, std::move(slot));
  disk->quarantine.AddPacked(packed);
}

}  // namespace picket::cs
