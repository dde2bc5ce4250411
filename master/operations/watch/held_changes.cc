#include "master/operations/watch/held_changes.h"

#include <utility>

#include "common/base/mutation.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

// The row with sequence 0 is no response. Every change of that client reads it, and must not be delayed for that.
bool IsStoredAnswer(const Batch::Row& row) {
  return row.value && row.key.starts_with(keys::kAnswers) && keys::LastNumber(row.key) != 0;
}

}  // namespace

void HeldChanges::HoldResponse(WorkOwner* request, const Change& change) {
  if (request == nullptr || (!request->holds.empty() && request->holds.back().lock() == change.responses)) return;
  request->holds.emplace_back(change.responses);
}

void HeldChanges::Hold(const Batch& batch, size_t holders) {
  if (changes_.empty()) store_.ObserveReads([this](std::string_view key, bool is_prefix) { NoteRead(key, is_prefix); });
  Change& change = changes_[++last_id_] = {.revision = store_.next_revision(), .holders = holders, .since = env_.Now()};
  for (const Batch::Row& row : batch.rows()) {
    const bool tells = row.key.starts_with(keys::kDentries) ? !PICKET_MUTANT(name_read_waits)
                                                            : IsStoredAnswer(row) && !PICKET_MUTANT(name_retry_waits);
    if (tells) change.keys.push_back(by_key_.emplace(row.key, last_id_));
  }
  if (PICKET_MUTANT(name_change_waits)) return;
  HoldResponse(batch.author().work != nullptr ? batch.author().work : env_.work_owner(), change);
}

void HeldChanges::Release(Id id) {
  Change& change = changes_.at(id);
  if (--change.holders > 0) return;
  waits_.Add(env_.Now() - change.since);
  for (const ByKey::iterator key : change.keys) by_key_.erase(key);
  // This may run inside another batch's hook.
  for (Fn& send : *change.responses) env_.Post(std::move(send));
  changes_.erase(id);
  if (changes_.empty()) store_.ObserveReads({});
}

void HeldChanges::NoteRead(std::string_view key, bool is_prefix) {
  if (!key.starts_with(keys::kDentries) && (is_prefix || !key.starts_with(keys::kAnswers))) return;
  for (auto held = by_key_.lower_bound(key); held != by_key_.end(); ++held) {
    if (is_prefix ? !held->first.starts_with(key) : held->first != key) break;
    HoldResponse(env_.work_owner(), changes_.at(held->second));
  }
}

void HeldChanges::NoteTold(uint64_t revision) {
  if (PICKET_MUTANT(name_watch_waits)) return;
  for (const auto& [id, change] : changes_) {
    if (change.revision == revision) HoldResponse(env_.work_owner(), change);
  }
}

}  // namespace picket
