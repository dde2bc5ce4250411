// A MetaStore whose rows do not all fit into memory: it times its reads, and lets other threads wait for the disk.
#include <algorithm>

#include "common/base/mutation.h"
#include "master/metadata/store/meta_store_impl.h"

namespace picket {
namespace {

// A row in the page cache takes a fraction of this, and less than a hand-over to another thread.
constexpr Nanos kSlowRead = 60us;
constexpr Nanos kLongestCountedRead = 500us;  // one read that was preempted must not decide
constexpr int kAveragedReads = 32;
constexpr size_t kMaxRowsLoaded = 64;  // for one request; the executor reads further ones itself

}  // namespace

void MetaStore::Impl::NoteReadTime(Nanos took) {
  read_time += (std::min(took, kLongestCountedRead) - read_time) / kAveragedReads;
}

Result<std::optional<std::string>> MetaStore::Impl::ReadRow(std::string_view key) {
  if (probe != nullptr && probe->loaded.contains(key)) return database->Get(key);
  if (probe != nullptr) {
    if (!probe->missed) probe->missed = key;
    return Fail(Code::kUnavailable, "a row of the metadata is being loaded");
  }
  const Mono begun = env.Now();
  auto row = database->Get(key);
  NoteReadTime(env.Now() - begun);
  return row;
}

bool MetaStore::ReadsAreSlow() const { return impl_->read_time > kSlowRead || impl_->env.Buggify("reads_are_slow"); }

// The other thread only brings the row's block into LevelDB's cache. Its value could be outdated when it returns.
Task<> MetaStore::ReadWithoutWaiting(std::function<void()> read) {
  Impl& m = *impl_;
  for (Impl::Probe probe;; probe.missed.reset()) {
    m.probe = probe.loaded.size() < kMaxRowsLoaded ? &probe : nullptr;
    read();
    m.probe = nullptr;
    if (!probe.missed || PICKET_MUTANT(read_repeated)) co_return;
    const auto took = std::make_shared<Nanos>();
    Fn load = [env = &m.env, database = m.database, key = *probe.missed, took] {
      const Mono begun = env->Now();
      std::ignore = database->Get(key);
      *took = env->Now() - begun;
    };
    probe.loaded.insert(*probe.missed);
    co_await m.env.OffloadRead(std::move(load));
    m.NoteReadTime(*took);
  }
}

}  // namespace picket
