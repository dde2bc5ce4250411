// ReplicaStore: what a start finds in a directory's log of small replicas (put_log.h).
//
// A record counts where the replica's own files are missing, were never whole, or say nothing newer: instances and the
// sequence of slots only rise, and a tombstone has the higher sequence. What cannot be compared is left alone.
#include <algorithm>
#include <tuple>
#include <utility>

#include "chunkserver/store/first_slot.h"
#include "chunkserver/store/replica_store.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

bool Newer(const Slot& a, const Slot& b) { return std::tie(a.instance, a.sequence) > std::tie(b.instance, b.sequence); }

}  // namespace

Task<Status> ReplicaStore::Replay(ReadingPtr reading) {
  PutLog& log = *reading->disk->puts;
  auto names = co_await log.List();
  if (!names) co_return Fail(names.error());
  for (const std::string& name : *names) {
    auto taken = co_await log.TakeOver(name);
    if (!taken) co_return Fail(taken.error());
    std::vector<PutLeft>& left = *taken;
    for (size_t at = 0; at < left.size();) {
      std::vector<Task<bool>> some;
      while (some.size() < kScanWorkers && at < left.size()) some.push_back(ReplayOne(reading, std::move(left[at++])));
      (void)co_await WhenAll(&env_, std::move(some));
      PICKET_CO_TRY(reading->shortage);
    }
  }
  const auto logged = std::ranges::count_if(reading->found, [](const auto& f) { return f.second.logged != nullptr; });
  if (logged > 0) PICKET_LOG(env_, kInfo, "{}: {} small replicas are in the log", reading->disk->dir, logged);
  co_return Status();
}

Task<bool> ReplicaStore::ReplayOne(ReadingPtr reading, PutLeft left) {
  const DiskPtr disk = reading->disk;
  Slot slot = left.found.record.slot;
  if (slot.cluster != options_.cluster) {
    PICKET_LOG(env_, kWarning, "{}: chunk {} in the log belongs to cluster {}, and is left out", disk->dir,
               ToString(slot.chunk), slot.cluster);
    co_return false;
  }
  if (const auto own = reading->found.find(slot.chunk); own != reading->found.end() && own->second.meta) {
    const std::string meta = disk->replicas + "/" + ReplicaFile::MetaName(slot.chunk);
    auto head = co_await ReadHead(&env_.fs(), meta, 2 * kSlotSize);
    if (!head) {
      if (IsResourceShortage(head.error())) reading->shortage = Fail(head.error());
      disk->puts->Keep(left);
      co_return false;
    }
    const auto newest = NewestSlot(head->view());
    if (!newest && !FirstSlotIsTorn(newest.error(), head->view())) co_return false;
    const Slot* live = newest && *newest ? &**newest : nullptr;
    if (live != nullptr && (live->cluster != slot.cluster || live->chunk != slot.chunk)) co_return false;
    if (live != nullptr && Newer(*live, slot) && !PICKET_MUTANT(put_newer)) co_return false;
    if (live != nullptr && !left.found.whole && !Newer(slot, *live)) co_return false;  // its own files may be good
  }
  // The log is durable by now, whatever its writer asked for.
  slot.durable_length = slot.length;
  slot.tail_crc = slot.length % kBlockSize == 0 ? 0 : left.found.record.crc;
  Found& found = reading->found[slot.chunk];
  if (found.logged && !Newer(slot, found.logged->slot())) co_return false;
  found.chunk = slot.chunk;
  const auto file = std::make_shared<ReplicaFile>(env_, disk->names, std::move(slot));
  found.logged = file;
  disk->puts->Serve(left, file);
  env_.Reached("put_replayed");
  if (!left.found.whole) co_await file->MarkCorrupt("its bytes in the log do not match their checksum");
  co_return true;
}

}  // namespace picket::cs
