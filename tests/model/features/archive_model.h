// The metadata archive on one chunkserver, and a restore from it (I450 to I452, I455).
//
// Revision 1 deletes a file, whose replica then goes to quarantine and is purged. The first master commits revisions,
// archives them, writes new bases, and may begin epochs that no chunkserver sees. It is not stopped by the restore.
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
};

inline constexpr Field<ArchiveRules> kArchiveRules[] = {
    {"committed_only", &ArchiveRules::committed_only},
    {"base_stays", &ArchiveRules::base_stays},
    {"fenced", &ArchiveRules::fenced},
    {"purge_after_archive", &ArchiveRules::purge_after_archive},
    {"epoch_leaps", &ArchiveRules::epoch_leaps},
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
  uint8_t restored_epoch = 0;  // 0: there has been no restore
  uint8_t restored_revision = 0;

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
  static std::string CheckQuiet(const State& /*state*/) { return {}; }
  static std::string Describe(const State& state);

 private:
  ArchiveRules rules_;
};

}  // namespace picket::model
