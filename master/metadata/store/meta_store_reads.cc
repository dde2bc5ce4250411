// Whether reads are answered, and which staged changes the answer must wait for (I723).
#include <algorithm>
#include <array>
#include <ranges>

#include "common/base/mutation.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/store/meta_store_impl.h"

namespace picket {
namespace {

// By their first byte: the tables that everyday changes write, and that a ReadScope sees through their rows or not at
// all. A change to any other table, also a new one, holds up every read.
constexpr auto kTrackedByRow = [] {
  using namespace keys;
  std::array<bool, 256> tracked{};
  for (const std::string_view table :
       {kAnswers,    kShares,       kChunks,         kDentries,   kFileChunks,   kGarbage,   kImages, kInodes,
        kEvents,     kUnsynced,     kPurge,          kQuotas,     kGoalChanges,  kSessions,  kTrash,  kOwnTrash,
        kLockDelays, kXattrs,       kDeletedChunks,  kKeptFiles,  kRangeLocks,   kLockMarks, kGrace,  kQuotaTrash,
        kUploads,    kUploadCounts, kRestoredCopies, kSentOrders, kYieldingTrash}) {
    tracked[static_cast<uint8_t>(table.front())] = true;
  }
  return tracked;
}();

}  // namespace

bool MetaStore::Impl::ConcernsAllReads(std::string_view key) {
  if (key.empty() || kTrackedByRow[static_cast<uint8_t>(key.front())]) return false;
  return key.front() != keys::kCounters.front() || key.substr(1) == keys::kSnapshottable;
}

void MetaStore::Impl::NoteRead(std::string_view key) {
  if (PICKET_MUTANT(read_awaits_rows)) return;
  for (const CommitGroup& group : std::views::reverse(pending)) {
    if (group.last_revision <= met) break;
    if (group.rows.contains(key)) met = group.last_revision;
  }
  // A file's status also tells of its session, which is read from memory.
  if (key.starts_with(keys::kInodes) && !PICKET_MUTANT(read_awaits_sessions)) {
    NoteRead(std::string(keys::kSessions).append(key.substr(keys::kInodes.size())));
  }
}

void MetaStore::NoteRangeRead(std::string_view prefix) {
  if (impl_->read_observer) impl_->read_observer(prefix, /*is_prefix=*/true);
  for (const CommitGroup& group : std::views::reverse(impl_->pending)) {
    if (group.last_revision <= impl_->met || PICKET_MUTANT(read_awaits_pages)) break;
    const auto first = group.rows.lower_bound(prefix);
    if (first != group.rows.end() && first->first.starts_with(prefix)) impl_->met = group.last_revision;
  }
}

void MetaStore::ObserveReads(ReadObserver observer) { impl_->read_observer = std::move(observer); }

Status MetaStore::CheckReadable() const {
  const Impl& m = *impl_;
  if (m.damage) return Fail(*m.damage);
  if (m.database == nullptr) return Fail(Code::kUnavailable, "the metadata is being opened again");
  return {};
}

uint64_t MetaStore::read_revision() const { return std::min(impl_->met, impl_->staged); }

MetaStore::ReadScope::ReadScope(MetaStore& store) : store_(&store) {
  Impl& m = *store.impl_;
  PICKET_CHECK(m.met == UINT64_MAX);
  m.met = m.durable;
  for (auto group = m.pending.rbegin(); group != m.pending.rend() && group->last_revision > m.met; ++group) {
    if (group->concerns_all_reads && !PICKET_MUTANT(read_awaits_memory)) m.met = group->last_revision;
  }
}

MetaStore::ReadScope::~ReadScope() {
  if (store_ != nullptr) End();
}

uint64_t MetaStore::ReadScope::End() { return std::exchange(std::exchange(store_, nullptr)->impl_->met, UINT64_MAX); }

}  // namespace picket
