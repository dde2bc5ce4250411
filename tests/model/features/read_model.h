// A read that waits only for the staged changes that it has met (I723). There are two rows, and a table in memory that
// every read consults. A change flips one of the three, so it creates or removes a row. The master may fail over at any
// moment, and keeps any part of what was staged.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/features/small_model.h"
#include "tests/model/fields.h"

namespace picket::model {

struct ReadRules {
  int read_awaits_rows = 1;      // it waits for a staged row that it has read
  int read_awaits_removals = 1;  // ... for a staged removal in the range that it has scanned
  int read_awaits_memory = 1;    // ... and for a change to a table that is kept in memory
  int read_revision = 1;         // it reports the revision that it has waited for, not the newest staged one
};
inline constexpr Field<ReadRules> kReadRules[] = {
    {"read_awaits_rows", &ReadRules::read_awaits_rows},
    {"read_awaits_removals", &ReadRules::read_awaits_removals},
    {"read_awaits_memory", &ReadRules::read_awaits_memory},
    {"read_revision", &ReadRules::read_revision},
};

struct ReadState {
  std::array<uint8_t, 6> contents = {};  // after each revision: a bit for each row and for the table
  uint8_t durable = 0;
  uint8_t staged = 0;
  struct Read {
    uint8_t range = 0;  // the bits that it has looked at; 0: there is no read
    uint8_t seen = 0;
    uint8_t acknowledged = 0;  // when it began
    uint8_t awaited = 0;
    uint8_t reported = 0;
  } read;

  uint64_t Hash() const { return HashBytes(*this); }
};

class ReadModel {
 public:
  using State = ReadState;
  using Step = NamedStep<ReadState>;

  explicit ReadModel(ReadRules rules) : rules_(rules) {}
  State Initial() const { return {}; }
  void Successors(const State& s, std::vector<Step>* out) const {
    const auto add = [&](const char* text) -> Step& { return out->emplace_back(Step{{"the master", 0, text}, s}); };
    for (unsigned bit = 1; bit <= kInMemory && s.staged + 1u < s.contents.size(); bit *= 2) {
      State& next = add("stages a change").next;
      next.contents[++next.staged] = static_cast<uint8_t>(s.contents[s.staged] ^ bit);
    }
    if (s.durable < s.staged) ++add("learns that a change is durable").next.durable;
    for (uint8_t kept = s.durable; kept <= s.staged; ++kept) {
      State& next = add("fails over").next;
      std::fill(next.contents.begin() + kept + 1, next.contents.end(), 0);
      next.durable = next.staged = kept;
      next.read = {};
    }
    for (unsigned rows = 1; rows < kInMemory && s.read.range == 0; ++rows) {
      add("reads").next.read = Begin(s, static_cast<uint8_t>(rows | kInMemory));
    }
    if (const State::Read& read = s.read; read.range != 0 && read.awaited <= s.durable) {
      Step& step = add("answers");
      step.next.read = {};
      if (read.reported > s.durable || read.reported < read.acknowledged ||
          (s.contents[read.reported] & read.range) != read.seen) {
        step.violation = "I723: the answer is not that of a durable, current revision";
      }
    }
  }
  std::string Check(const State&, const Step& step) const { return step.violation; }
  std::string CheckQuiet(const State&) const { return {}; }
  std::string Describe(const State& s) const {
    std::string text = "     contents";
    for (size_t revision = 0; revision <= s.staged; ++revision) text += " " + std::to_string(s.contents[revision]);
    return text + "; durable " + std::to_string(s.durable) + "; seen " + std::to_string(s.read.seen) + "\n";
  }

 private:
  static constexpr unsigned kInMemory = 4;

  State::Read Begin(const State& s, uint8_t range) const {
    State::Read read{range, static_cast<uint8_t>(s.contents[s.staged] & range), s.durable, s.durable};
    for (unsigned revision = s.durable + 1u; revision <= s.staged; ++revision) {
      const auto bit = static_cast<unsigned>((s.contents[revision] ^ s.contents[revision - 1]) & range);
      const int of_row = (read.seen & bit) != 0 ? rules_.read_awaits_rows : rules_.read_awaits_removals;
      if (bit != 0 && (bit == kInMemory ? rules_.read_awaits_memory : of_row) != 0) {
        read.awaited = static_cast<uint8_t>(revision);
      }
    }
    read.reported = rules_.read_revision != 0 ? read.awaited : s.staged;
    return read;
  }

  const ReadRules rules_;
};

}  // namespace picket::model
