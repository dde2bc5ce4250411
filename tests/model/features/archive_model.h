// The metadata archive on one chunkserver, and a restore from it (I450 to I452, I455, I1042).
//
// Revision 1 deletes a file, whose replica then goes to quarantine and is purged. The first master commits revisions,
// archives them, writes new bases, and may begin epochs that no chunkserver sees. It is not stopped by the restore.
// Other software may fill the disk. The archive then has spare room for one entry, and only a purge makes more.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/features/small_model.h"
#include "tests/model/fields.h"

namespace picket::model {

struct ArchiveRules {
  int committed_only = 1;       // only durable entries are sent
  int base_stays = 1;           // a base is removed only when a newer one is complete
  int fenced = 1;               // the chunkserver refuses an epoch below its mark
  int purge_after_archive = 1;  // the deletion is archived before the replica is purged
  int epoch_leaps = 1;          // the restored master's epoch is far above the marks
  int purge_without_room = 1;   // the purge does not wait for an archive that has no room
  int spare_used_first = 1;     // a full disk alone is no reason for that
};

inline constexpr Field<ArchiveRules> kArchiveRules[] = {
    {"committed_only", &ArchiveRules::committed_only},
    {"base_stays", &ArchiveRules::base_stays},
    {"fenced", &ArchiveRules::fenced},
    {"purge_after_archive", &ArchiveRules::purge_after_archive},
    {"epoch_leaps", &ArchiveRules::epoch_leaps},
    {"purge_without_room", &ArchiveRules::purge_without_room},
    {"spare_used_first", &ArchiveRules::spare_used_first},
};

struct ArchiveState {
  uint8_t staged = 0;
  uint8_t committed = 0;
  uint8_t epoch = 1;  // of the first master
  uint8_t mark = 1;   // of the chunkserver
  bool has_base = true;
  bool writes_base = false;
  uint8_t archived = 0;
  bool purged = false;
  bool full = false;
  bool has_spare = true;
  bool purged_without_room = false;
  uint8_t restored_epoch = 0;  // 0: there has been no restore
  uint8_t restored_revision = 0;

  bool has_room() const { return !full || has_spare; }
  uint64_t Hash() const { return HashBytes(*this); }
};

class ArchiveModel {
 public:
  using State = ArchiveState;
  using Step = NamedStep<ArchiveState>;

  explicit ArchiveModel(ArchiveRules rules) : rules_(rules) {}
  static State Initial() { return {}; }
  void Successors(const State& state, std::vector<Step>* out) const;
  static std::string Check(const State& before, const Step& step);
  std::string CheckQuiet(const State& state) const;
  static std::string Describe(const State& state);

 private:
  bool MayPurge(const State& state) const;

  ArchiveRules rules_;
};

}  // namespace picket::model
