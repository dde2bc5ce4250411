// Runs many seeds, in processes of their own, and says what came of them: a line for each failure, one for the sum.
#pragma once

#include <cstdint>
#include <string>

#include "tests/sim/runner/isolated.h"
#include "tests/sim/runner/marks.h"
#include "tests/sim/runner/selection.h"

namespace picket::sim {

struct SeedsOptions {
  Selection selection;
  bool twice = false;    // each in two processes, whose hashes must agree
  bool verbose = false;  // a line for each seed
};

struct SeedsResult {
  uint64_t violations = 0;
  double virtual_seconds = 0;
  Marks marks;
};
SeedsResult RunSeeds(const SeedsOptions& options, uint64_t first, uint64_t last);

struct MarksWanted {
  bool all = false;      // say which were taken, and how often
  std::string expected;  // a file for ReadExpectedMarks
};
// Says of each mark that must be reached and was not that it is missing; if all are wanted, also how often the others
// were, and why some need not be. False when one is missing.
bool ReportMarks(const Marks& reached, const MarksWanted& wanted);

struct Ledger {
  std::string path;
  std::string commit;
};
// Runs what the ledger does not have yet of these seeds, and says what it has then. An exit code.
int RunCampaign(const SeedsOptions& options, const Ledger& ledger, const MarksWanted& marks, uint64_t first,
                uint64_t last);

std::string Self();  // this program

}  // namespace picket::sim
