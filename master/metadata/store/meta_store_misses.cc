// A MetaStore whose rows do not all fit into memory: it lets other threads wait for the disk.
//
// Those threads only bring blocks into the caches, because a value could be outdated when they return. An error that
// they meet is met again by the executor's own read.
#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/env/cache_misses.h"
#include "master/metadata/store/meta_store_impl.h"

namespace picket {
namespace {

constexpr Nanos kSlowAfterDiskRead = 1min;
// For one ReadWithoutWaiting. Beyond either limit, the remaining rows park its step.
constexpr size_t kMaxProbeRuns = 256;
constexpr size_t kMaxRowsLoaded = 8192;
// Large loads share a few threads in small turns, so that the disk's queue stays short for a request that needs one
// row.
constexpr size_t kLookupsPerJob = 4;
constexpr size_t kBulkLanes = 8;
constexpr Nanos kHungLoad = 30s;

}  // namespace

bool MetaStore::Impl::ReadsAreSlow() const {
  return (last_disk_read && env.Now() < *last_disk_read + kSlowAfterDiskRead) || env.Buggify("reads_are_slow");
}

void MetaStore::Impl::NoteMisses(uint64_t before) {
  if (cache_misses.count == before) return;
  last_disk_read = env.Now();
  if (probe != nullptr) probe->slow = true;
}

bool MetaStore::Impl::AvoidsCursors() {
  if (!probe->slow) probe->slow = ReadsAreSlow();
  return *probe->slow || !probe->missed.empty();
}

Error MetaStore::Impl::Miss(Lookup lookup) {
  if (probe->missed.size() < kMaxRowsLoaded) probe->missed.insert(std::move(lookup));
  return {Code::kUnavailable, "a row of the metadata is being loaded"};
}

Result<std::optional<std::string>> MetaStore::Impl::ReadRow(std::string_view key) {
  const bool refuses = probe != nullptr && (probe->loaded.empty() || !probe->loaded.contains({std::string(key)}));
  if (refuses && (!probe->missed.empty() || env.Buggify("row_is_cold"))) return Fail(Miss({std::string(key)}));
  const uint64_t before = cache_misses.count;
  cache_misses.refuse = refuses;
  auto row = database->Get(key);
  cache_misses.refuse = false;
  if (refuses && cache_misses.count != before) return Fail(Miss({std::string(key)}));
  NoteMisses(before);
  return row;
}

Status MetaStore::Impl::ReadRows(std::string_view table, std::span<WantedRow> wanted) {
  if (wanted.empty()) return {};
  NumberedKey key(table);
  const auto lookup = [&key](const WantedRow& row) { return Lookup{std::string(key.Of(row.number))}; };
  const auto is_loaded = [&](const WantedRow& row) { return probe->loaded.contains(lookup(row)); };
  const bool probes = probe != nullptr && !std::ranges::all_of(wanted, is_loaded);
  Status read;
  if (!probes || !AvoidsCursors()) {
    const uint64_t before = cache_misses.count;
    read = ReadNumberedRows(*database, table, wanted, &read_together, /*stop_at_miss=*/probes);
    NoteMisses(before);
    if (!probes || cache_misses.count == before) return read;
  }
  for (const WantedRow& row : wanted) read = Fail(Miss(lookup(row)));
  return read;
}

bool MetaStore::Impl::Try(Probe* with, const std::function<void()>& read) {
  PICKET_CHECK(probe == nullptr);
  probe = with;
  read();
  probe = nullptr;
  return with->missed.empty() || PICKET_MUTANT(read_repeated);
}

Task<> MetaStore::Impl::LoadSome(std::span<const Lookup> lookups, bool bulk, Deadline* caller) {
  FifoLock::Ticket lane;
  if (bulk) {
    if (bulk_lanes.size() < kBulkLanes) bulk_lanes.emplace_back(env);
    lane = co_await std::ranges::min_element(bulk_lanes, {}, &FifoLock::waiting)->Lock();
  }
  if (database == nullptr || out_of_room) co_return;  // it is opened again as soon as nobody shares it
  const auto from_disk = std::make_shared<bool>();
  Fn load = [database = database, wanted = std::vector(lookups.begin(), lookups.end()), from_disk] {
    const uint64_t before = cache_misses.count;
    for (const auto& [key, limit, prefix_size] : wanted) {
      if (limit == 0) {
        std::ignore = database->Get(key);
        continue;
      }
      const std::string_view prefix = std::string_view(key).substr(0, prefix_size);
      MetaDatabase::Cursor rows = database->Read();
      rows.Seek(key);
      for (size_t left = limit; left > 1 && rows.valid() && rows.key().starts_with(prefix); --left) rows.Next();
    }
    *from_disk = cache_misses.count != before;
  };
  const ScopedTimer hung(env, kHungLoad, [this, ended = loads] {
    if (journal == nullptr || loads != ended) return;
    journal->LocalFailure(
        Error(Code::kIoError, fmt::format("a read from {} has not ended within {} s", options.dir, kHungLoad / 1s)));
  });
  co_await env.OffloadRead(std::move(load));
  if (*from_disk) {
    ++loads;
    last_disk_read = env.Now();
  }
  if (caller != nullptr) caller->Renew(env.Now());
}

Task<> MetaStore::Impl::Load(std::vector<Lookup> lookups, Deadline* caller) {
  const size_t jobs = (lookups.size() + kLookupsPerJob - 1) / kLookupsPerJob;
  const auto job = [&](size_t index) {
    const std::span<const Lookup> rest = std::span(lookups).subspan(index * kLookupsPerJob);
    return LoadSome(rest.first(std::min(rest.size(), kLookupsPerJob)), /*bulk=*/jobs > 2, caller);
  };
  co_await InLanes(&env, kBulkLanes, jobs, job);
  co_await env.AwaitTurn();
}

bool MetaStore::ReadsAreSlow() const { return impl_->ReadsAreSlow(); }
uint64_t MetaStore::disk_loads() const { return impl_->loads; }
bool MetaStore::has_missed() const { return impl_->probe != nullptr && !impl_->probe->missed.empty(); }

bool MetaStore::TryWithoutWaiting(const std::function<void()>& read) {
  Impl::Probe probe;
  return impl_->Try(&probe, read);
}

Task<> MetaStore::ReadWithoutWaiting(std::function<void()> read, Deadline* caller) {
  Impl::Probe probe;
  for (size_t runs = 0; runs < kMaxProbeRuns && probe.loaded.size() < kMaxRowsLoaded; ++runs) {
    if (impl_->Try(&probe, read)) co_return;
    co_await impl_->Load({probe.missed.begin(), probe.missed.end()}, caller);
    probe.loaded.merge(std::exchange(probe.missed, {}));
    probe.slow = true;
  }
  read();
}

Task<> MetaStore::Preload(std::function<void()> read, Deadline* caller) {
  if (ReadsAreSlow()) co_await ReadWithoutWaiting(std::move(read), caller);
}

Task<> MetaStore::LoadRows(std::vector<std::string> keys, Deadline* caller) {
  std::vector<Impl::Lookup> lookups;
  for (std::string& key : keys) {
    if (!impl_->InMemory(key)) lookups.push_back({std::move(key)});
  }
  std::ranges::sort(lookups);  // neighbours share a block
  return impl_->Load(std::move(lookups), caller);
}

}  // namespace picket
