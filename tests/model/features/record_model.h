// Record append: one record of one client, two chunks (the second one takes appends when the first is full), two
// replicas of each, and a window of what was appended. Checked: the record is in the file at most once; an offset
// that was answered holds it, whatever is reconciled later; a retry whose entry was evicted is not taken for new.
// docs/protocol/writes.md; F15.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/content.h"
#include "tests/model/fields.h"

namespace picket::model {

struct RecordRules {
  int ask_first = 1;        // a retry is decided in the chunk of its first attempt (F15a)
  int window_lineage = 1;   // a window's entry dies with its bytes (F15b)
  int evicted_through = 1;  // what cannot be told from new is refused (F15c)
};
inline constexpr Field<RecordRules> kRecordRules[] = {
    {"ask_first", &RecordRules::ask_first},
    {"window_lineage", &RecordRules::window_lineage},
    {"evicted_through", &RecordRules::evicted_through},
};

struct RecordState {
  static constexpr int kRecord = 1;  // the record; 2: anybody else's
  Content primary, secondary;        // of the first chunk
  bool sealed = false;               // the first chunk is full: appends go to the second
  bool primary_window = false;       // has an entry of the record
  bool secondary_window = false;
  bool evicted = false;
  uint8_t in_second = 0;  // times that the record is in the second chunk
  bool duplicate_sent = false;
  bool acknowledged_in_first = false;
  bool acknowledged_in_second = false;
  uint8_t tries = 0;
  bool refused = false;  // DEDUP_WINDOW_EXCEEDED

  uint64_t Hash() const;
};

class RecordModel {
 public:
  using State = RecordState;
  struct RecordAction {
    const char* text;
    std::string ToString() const { return text; }
  };
  struct Step {
    RecordAction action;
    RecordState next;
  };

  explicit RecordModel(RecordRules rules) : rules_(rules) {}
  RecordState Initial() const { return {}; }
  void Successors(const RecordState& state, std::vector<Step>* out) const;
  std::string Check(const RecordState& before, const Step& step) const;
  std::string CheckQuiet(const RecordState&) const { return {}; }
  std::string Describe(const RecordState& state) const;

 private:
  void ArrivesAtPrimary(const RecordState& state, const char* text, std::vector<Step>* out) const;

  const RecordRules rules_;
};

}  // namespace picket::model
