#include "client/cli/admin/fsck_report.h"

#include <gtest/gtest.h>

namespace picket::cli {
namespace {

using client::Health;

client::FsckPage PageOf(Health health) {
  client::FsckPage page;
  page.totals.files[static_cast<size_t>(health)] = 1;
  return page;
}

TEST(DamagedFile, NamesEachRunOfBytes) {
  DamagedFile file;
  file.length = 50;
  file.parts = {{1, 0, 10, Health::kLost}, {2, 10, 10, Health::kLost}, {3, 20, 10, Health::kMissing}, {5, 40, 7, Health::kLost}};
  EXPECT_EQ(file.Ranges(Health::kLost), "0-19, 40-46");
  EXPECT_EQ(file.Ranges(Health::kMissing), "20-29");
  EXPECT_EQ(file.bytes(Health::kLost), 27u);
  EXPECT_EQ(file.Lost()->chunk, 1u);
  file.parts = {{3, 20, 10, Health::kMissing}};
  EXPECT_EQ(file.Lost(), nullptr);
  EXPECT_EQ(file.Ranges(Health::kLost), "");
}

TEST(FsckReport, TheWorstFileDecides) {
  struct Case {
    Health health;
    const char* status;
    ExitCode code;
  };
  for (const Case& c : {Case{Health::kHealthy, "HEALTHY", kExitOk}, Case{Health::kBeingWritten, "HEALTHY", kExitOk},
                        Case{Health::kUnderGoal, "DEGRADED", kExitPartial}, Case{Health::kStuck, "DEGRADED", kExitPartial},
                        Case{Health::kMissing, "CORRUPT", kExitCorrupt}, Case{Health::kLost, "CORRUPT", kExitCorrupt},
                        Case{Health::kContradictory, "CORRUPT", kExitCorrupt}}) {
    Output out;
    FsckReport report(out, true, {});
    report.Add(PageOf(Health::kHealthy));
    report.Add(PageOf(c.health));
    EXPECT_EQ(report.Status(), c.status);
    EXPECT_EQ(report.CodeWithout(0), c.code);
  }
}

TEST(FsckReport, WhatWasGivenUpIsNotCorruptAnyMore) {
  Output out;
  FsckReport report(out, true, {});
  report.Add(PageOf(Health::kLost));
  report.Add(PageOf(Health::kUnderGoal));
  EXPECT_EQ(report.CodeWithout(0), kExitCorrupt);
  EXPECT_EQ(report.CodeWithout(1), kExitPartial);
}

}  // namespace
}  // namespace picket::cli
