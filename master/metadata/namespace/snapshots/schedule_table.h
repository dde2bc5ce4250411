// The snapshot schedules, in memory. Runs on the master's executor.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "master/metadata/store/keys.h"
#include "master/metadata/store/meta_store.h"

namespace picket {

class ScheduleTable {
 public:
  static constexpr size_t kMaxSchedules = 8192;
  using Key = std::pair<InodeId, std::string>;  // the directory, and the schedule's name

  Status Load(MetaStore& store) {
    PICKET_ASSIGN(rows, store.Scan(keys::kSchedules, "", kMaxSchedules));
    schedules_.clear();
    for (const MetaRow& row : rows) {
      if (!schedules_[KeyOfRow(row.key)].ParseFromString(row.value)) {
        return Fail(Code::kCorrupt, "a snapshot schedule does not parse");
      }
    }
    return {};
  }
  // What is no row's key gives one below all others.
  static Key KeyOfRow(const std::string& row) {
    constexpr size_t kNameOffset = keys::kSchedules.size() + sizeof(uint64_t);
    if (row.size() < kNameOffset) return {};
    return {InodeId(LoadBigEndian64(&row[keys::kSchedules.size()])), row.substr(kNameOffset)};
  }

  const std::map<Key, record::SnapshotSchedule>& all() const { return schedules_; }
  // Null if there is none.
  const record::SnapshotSchedule* Find(const Key& key) const {
    const auto found = schedules_.find(key);
    return found == schedules_.end() ? nullptr : &found->second;
  }
  bool HasAny(InodeId directory) const {
    const auto first = schedules_.lower_bound({directory, ""});
    return first != schedules_.end() && first->first.first == directory;
  }

  // The caller stages the batch.
  void Put(Batch* batch, const Key& key, const record::SnapshotSchedule& schedule) {
    batch->Put(keys::Schedule(key.first, key.second), schedule);
    schedules_[key] = schedule;
  }
  void Remove(Batch* batch, const Key& key) {
    batch->Remove(keys::Schedule(key.first, key.second));
    schedules_.erase(key);
  }

 private:
  std::map<Key, record::SnapshotSchedule> schedules_;
};

}  // namespace picket
