#include "chunkserver/store/quarantines.h"

#include <algorithm>

#include "chunkserver/disk/step_budget.h"
#include "common/base/mutation.h"
#include "common/env/step_pacer.h"

namespace picket::cs {

Task<Result<Quarantines::Page>> Quarantines::List(QuarantineQuery query, Mono until) {
  const size_t limit = std::min(query.limit, kMaxListed);
  query.limit = limit + 1;  // shows whether another page follows
  std::map<std::string, DiskPtr> found;
  StepPacer pacer(env_, kItemsPerStep);
  for (const DiskPtr& disk : std::vector(disks_)) {
    const auto names = co_await disk->quarantine.Names(query);
    if (!names) co_return Fail(names.error());
    for (const std::string& name : *names) {
      found.emplace_hint(found.end(), name, disk);
      if (found.size() > query.limit) found.erase(std::prev(found.end()));
      if (pacer.Spend()) co_await pacer.Yield();
    }
  }
  Page page;
  for (const auto& [name, disk] : found) {
    if (!page.entries.empty() && (page.entries.size() == limit || env_.Now() >= until)) {
      if (!PICKET_MUTANT(quarantine_cursor)) page.next = page.entries.back().name;
      break;
    }
    auto entry = co_await disk->quarantine.Read(name);
    if (!entry) co_return Fail(entry.error());
    page.entries.push_back(std::move(*entry));
    if (pacer.Spend()) co_await pacer.Yield();
  }
  co_return page;
}

Task<Result<uint64_t>> Quarantines::Count() {
  uint64_t count = 0;
  for (const DiskPtr& disk : std::vector(disks_)) {
    auto some = co_await disk->quarantine.Count();
    if (!some) co_return Fail(some.error());
    count += *some;
  }
  co_return count;
}

Task<Result<DiskPtr>> Quarantines::DiskOf(std::string name) {
  for (const DiskPtr& disk : std::vector(disks_)) {
    if (disks_.size() == 1 || co_await disk->quarantine.Has(name)) co_return disk;
  }
  co_return Fail(Code::kNotFound, name + " is not in quarantine");
}

Task<Result<Quarantine::Meta>> Quarantines::ReadMeta(std::string name) {
  auto disk = co_await DiskOf(name);
  if (!disk) co_return Fail(disk.error());
  co_return co_await (*disk)->quarantine.ReadMeta(std::move(name));
}

Task<Result<uint64_t>> Quarantines::Remove(std::string name) {
  auto disk = co_await DiskOf(name);
  if (!disk) co_return Fail(disk.error());
  co_return co_await (*disk)->quarantine.Remove(std::move(name));
}

Task<Status> Quarantines::Look() {
  Status all;
  for (const DiskPtr& disk : std::vector(disks_)) {
    if (Status one = co_await disk->quarantine.Look(ages_.Read()); !one) all = std::move(one);
  }
  co_return all;
}

uint64_t Quarantines::BytesOverCapacity() const {
  if (capacity_bytes_ == 0) return 0;
  uint64_t used = inventory_.totals().bytes;
  for (const DiskPtr& disk : disks_) used += disk->quarantine.total_bytes();
  return used - std::min(used, capacity_bytes_);
}

std::vector<Leaver> Quarantines::Offer(size_t limit) {
  std::vector<Leaver> out;
  uint64_t over_capacity = BytesOverCapacity();
  for (const DiskPtr& disk : disks_) {
    // Room is made before a writer finds none: for two of the largest chunks, on a small disk a quarter of it.
    const auto [total, free] = disk->space;
    constexpr uint64_t kOneChunk = 72 << 20;  // of the default size; a quarter may be less, and then no write fits
    const uint64_t least = total >= 2 * kOneChunk ? kOneChunk : 0;
    const uint64_t wanted = reserve_bytes_ + std::clamp<uint64_t>(total / 4, least, 2 * kMaxChunkSize);
    uint64_t lacking = total == 0 || disk->read_only ? 0 : wanted - std::min(wanted, free);
    disk->puts->SetTight(lacking > 0);
    // What was purged from the put log is not free before it is compacted.
    if (lacking > 0) lacking -= std::min(lacking, disk->puts->totals().due);
    const uint64_t share = disk->read_only ? 0 : std::min(over_capacity, disk->quarantine.total_bytes());
    over_capacity -= share;
    lacking = std::max(lacking, share);
    std::ranges::move(disk->quarantine.Offer(ages_.Read(), lacking, std::max<size_t>(limit / disks_.size(), 1)),
                      std::back_inserter(out));
  }
  return out;
}

}  // namespace picket::cs
