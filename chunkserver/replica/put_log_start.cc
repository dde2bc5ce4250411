// PutLog: reading the segments that earlier processes left.
#include <algorithm>
#include <utility>

#include "chunkserver/disk/step_budget.h"
#include "chunkserver/disk/write_again.h"
#include "chunkserver/replica/put_log.h"
#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "common/env/volume.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

constexpr size_t kReadPage = 4096;  // this much is lost with a sector that cannot be read

// Makes durable the records that no later one calls durable, and the heads that were changed in place: their writer may
// have been killed before its sync, or the sync failed. Live ones that cannot be made durable are left out.
Task<Status> SettleLast(Env* env, File* file, PutScan* scan) {
  if (PICKET_MUTANT(put_replay_sync)) co_return Status();
  const auto last = [scan](const PutScan::Found& f) { return f.data_at >= scan->durable; };
  const auto unsure = [&last](const PutScan::Found& f) { return last(f) || f.record.changed(); };
  Status done;
  StepPacer pacer(*env, kBytesPerStep);
  // One by one: what lies between them may not be readable.
  for (const PutScan::Found& f : scan->found) {
    if (!done || !unsure(f)) continue;
    const uint64_t end = f.data_at + (f.whole && last(f) ? f.record.size : 0);
    done = co_await WriteAgain(env, file, f.at, end);
    if (pacer.Spend(std::max(end - f.at, kBytesPerStep / kItemsPerStep))) co_await pacer.Yield();
  }
  if (done) done = co_await file->Sync();
  if (!done) std::erase_if(scan->found, unsure);
  co_return done;
}

}  // namespace

Task<Result<std::vector<PackedPtr>>> PutLog::Load() {
  // Names that an earlier process did not live to sync: what is served must not vanish.
  PICKET_CO_TRY(co_await env_.fs().SyncDir(dir_));
  PICKET_CO_ASSIGN(names, co_await env_.fs().List(dir_));
  for (const std::string& name : names) {
    const std::string stem = name.substr(0, 16);
    uint64_t number = 0;
    const bool own = FromHex(stem, &number) && ToHex(number) == stem;
    if (own && name == stem) {
      PICKET_CO_TRY(co_await TakeOver(number, std::ranges::binary_search(names, name + ".index")));
    } else if (own && name == stem + ".index") {
      if (std::ranges::binary_search(names, stem)) continue;
      PICKET_LOG(env_, kError, "{}/{} is missing: the replicas that were in it count as lost", dir_, stem);
      (void)co_await env_.fs().Unlink(dir_ + "/" + name);
    } else if (dir_ + "/" + name != SparePath() && name != "probe") {
      PICKET_LOG(env_, kWarning, "{}/{} is no log of this server, and is left alone", dir_, name);
    }
  }
  std::vector<PackedPtr> needed;
  StepPacer pacer(env_, kRecordsPerTurn);
  for (const auto& [number, segment] : segments_) {
    for (const PackedPtr& packed : segment->records) {
      if (packed->record().needed()) needed.push_back(packed);
      if (pacer.Spend()) co_await pacer.Yield();
    }
  }
  co_return needed;
}

Task<Status> PutLog::TakeOver(uint64_t number, bool has_index) {
  auto segment = std::make_shared<Segment>();
  segment->number = number;
  segment->path = dir_ + "/" + ToHex(number);
  auto file = co_await OpenFile(segment);
  Result<uint64_t> size = 0;
  if (file) size = co_await (*file)->Size();
  if (!file || !size) {
    const Error error = file ? size.error() : file.error();
    if (IsResourceShortage(error)) co_return Fail(error);
    kept_ = true;
    PICKET_LOG(env_, kError, "{} cannot be read ({}): its replicas are missing here; check the disk", segment->path,
               error.message);
    co_return Status();
  }
  segments_[number] = segment;
  if (has_index) {
    const Status loaded = co_await LoadIndex(segment, file->get(), *size);
    if (loaded || IsResourceShortage(loaded.error())) co_return loaded;
    PICKET_LOG(env_, kWarning, "{} is not used ({}); the segment itself is read", segment->index_path(),
               loaded.error().message);
    segment->index = Segment::Index::kUnusable;
  }
  co_return co_await Scan(segment, file->get(), *size);
}

Task<Status> PutLog::Scan(SegmentPtr segment, File* file, uint64_t size) {
  PICKET_CO_ASSIGN(bytes, co_await ReadAll(segment, file, size));
  if (segment->kept) {
    kept_ = true;
    PICKET_LOG(env_, kError, "{} cannot be read everywhere: replicas in it may be missing here; check the disk",
               segment->path);
  }
  PutScanner scanner(bytes.view(), segment->number);
  while (scanner.Advance(kBytesPerStep / 2)) co_await env_.Sleep(Nanos(0));
  PutScan scan = scanner.Finish();
  if (scan.lost > 0) {
    PICKET_LOG(env_, kError, "{}: {} bytes that were durable cannot be read: replicas in them are missing here",
               segment->path, scan.lost);
  }
  if (scan.damaged_end || size <= scan.end) {
    PICKET_LOG(env_, kWarning,
               "{} is cut short or damaged at its end. After a crash this can be a write that was never acknowledged; "
               "otherwise its last replicas are missing here",
               segment->path);
  }
  if (Status settled = co_await SettleLast(&env_, file, &scan); !settled) {
    if (IsResourceShortage(settled.error())) co_return settled;
    segment->kept = kept_ = true;
    PICKET_LOG(env_, kError, "{} cannot be synced ({}): its last replicas are missing here; check the disk",
               segment->path, settled.error().message);
  }
  segment->records.reserve(scan.found.size());
  segment->end = scan.end;
  segment->durable = scan.damaged_end ? scan.durable : scan.end;
  StepPacer pacer(env_, kRecordsPerTurn);
  for (PutScan::Found& found : scan.found) {
    if (pacer.Spend()) co_await pacer.Yield();
    if (found.record.slot.cluster != cluster_) {
      PICKET_LOG(env_, kWarning, "{}: chunk {} belongs to cluster {}, and is left out", segment->path,
                 ToString(found.record.slot.chunk), found.record.slot.cluster);
      segment->kept = true;
      continue;
    }
    const auto packed = segment->records.emplace_back(NewPacked());
    packed->segment = segment.get();
    packed->at = static_cast<uint32_t>(found.at);
    packed->head = static_cast<uint16_t>(found.data_at - found.at - PutTableSize(found.record.size));
    packed->whole = found.whole;
    if (packed->head != kPutHeadSize) segment->draining = true;
    found.record.SetDurable();
    Set(packed.get(), std::move(found.record));
  }
  // The mark may not have reached the disk.
  if (scan.marked && !PICKET_MUTANT(put_replay_mark)) Cut(segment);
  co_return Status();
}

// What cannot be read is zeros here, and makes the segment `kept`.
Task<Result<Buffer>> PutLog::ReadAll(SegmentPtr segment, File* file, uint64_t size) {
  constexpr uint64_t kLargest = uint64_t{256} << 20;
  if (size > kLargest) segment->kept = true;
  Buffer bytes = Buffer::Allocate(std::min(size, kLargest));
  StepPacer pacer(env_, kBytesPerStep);
  for (size_t at = 0, careful_until = 0; at < bytes.size();) {
    const bool careful = at < careful_until;
    const Buffer step = bytes.Slice(at, std::min(careful ? kReadPage : kMaxTransfer, bytes.size() - at));
    auto n = co_await file->ReadAt(at, step);
    if (!n && IsResourceShortage(n.error())) co_return Fail(n.error());
    if (!n || *n != step.size()) {
      if (!careful) {
        careful_until = at + step.size();
        continue;
      }
      std::memset(step.data(), 0, step.size());
      segment->kept = true;
    }
    at += step.size();
    if (pacer.Spend(step.size())) co_await pacer.Yield();
  }
  co_return bytes;
}

}  // namespace picket::cs
