// The pure parts of the name lease, as tables.
#include <gtest/gtest.h>

#include <functional>
#include <vector>

#include "client/mount/state/brief_periods.h"
#include "client/mount/state/lease_term.h"
#include "client/mount/state/path_fence.h"

namespace picket::mount {
namespace {

constexpr Mono kBegin = Mono() + 1h;

TEST(LeaseTerm, EachEventInEachState) {
  using enum LeaseTerm::State;
  using Event = std::function<void(LeaseTerm&)>;
  const Event use = [](LeaseTerm& term) { term.Use(kBegin); };
  const Event grant = [](LeaseTerm& term) { term.Grant(kBegin + 1s); };
  const Event park = [](LeaseTerm& term) { term.Park(); };
  const Event drop = [](LeaseTerm& term) { term.Drop(); };
  const Event deny = [](LeaseTerm& term) { term.Deny(kBegin + 500ms); };
  struct Row {
    const char* what;
    std::vector<Event> events;
    LeaseTerm::State state;
    bool wanted;
  };
  const std::vector<Row> rows = {
      {"new", {}, kNone, false},
      {"used", {use}, kNone, true},
      {"granted", {use, grant}, kHeld, true},
      {"used while held", {grant, use}, kHeld, true},
      {"returned", {grant, drop, park}, kIdle, false},
      {"used while idle", {park, use}, kNone, true},
      {"denied", {use, grant, deny}, kNone, false},
      {"used while idle and denied", {deny, park, use}, kIdle, false},
  };
  for (const Row& row : rows) {
    LeaseTerm term;
    for (const Event& event : row.events) event(term);
    EXPECT_EQ(term.state(), row.state) << row.what;
    EXPECT_EQ(term.IsValid(kBegin), row.state == kHeld) << row.what;
    EXPECT_EQ(term.IsWanted(kBegin), row.wanted) << row.what;
  }
}

TEST(LeaseTerm, EverythingEndsInTime) {
  LeaseTerm term;
  term.Deny(kBegin + 500ms);
  term.Park();
  EXPECT_FALSE(term.Use(kBegin));
  EXPECT_TRUE(term.Use(kBegin + 500ms));
  EXPECT_FALSE(term.Use(kBegin + 500ms)) << "only one poll is started";
  term.Grant(kBegin + 2s);
  term.Grant(kBegin + 1s);
  EXPECT_TRUE(term.IsValid(kBegin + 1999ms));
  EXPECT_FALSE(term.IsValid(kBegin + 2s));
  EXPECT_FALSE(term.IsWanted(kBegin + 1500ms));
  term.Drop();
  term.Grant(kBegin + 1s);
  EXPECT_EQ(term.end(), kBegin + 1s) << "a dropped lease does not come back";
}

TEST(BriefPeriods, AreSkippedOnlyAfterManyRecallsOfUnusedPromises) {
  BriefPeriods periods(kBegin);
  EXPECT_EQ(periods.At(kBegin + 499ms), 1U);
  EXPECT_EQ(periods.At(kBegin + 500ms), 2U);
  periods.NoteUse(kBegin);
  for (int i = 0; i < 20; ++i) periods.NoteRecall(kBegin + 10ms);
  EXPECT_EQ(periods.At(kBegin + 10ms), 1U);
  for (int i = 0; i < 8; ++i) periods.NoteRecall(kBegin + 30ms);
  EXPECT_EQ(periods.At(kBegin + 30ms), 3U);
}

TEST(PathFence, EachEventInEachState) {
  using enum PathFence::State;
  // The events are HolderLost, Checked and CaughtUp, by the first letters of "lost", "checked" and "up".
  const std::vector<std::pair<std::string_view, PathFence::State>> rows = {
      {"", kOpen},       {"c", kOpen},        {"u", kOpen},       {"l", kChecking},     {"ll", kChecking},
      {"lu", kChecking}, {"lc", kCatchingUp}, {"lcl", kChecking}, {"lcc", kCatchingUp}, {"lcu", kOpen},
  };
  for (const auto& [events, state] : rows) {
    PathFence fence;
    for (const char event : events) {
      if (event == 'l') fence.HolderLost(kBegin, {});
      if (event == 'c') fence.Checked(kBegin, {});
      if (event == 'u') fence.CaughtUp(kBegin, {});
    }
    EXPECT_EQ(fence.state(), state) << events;
  }
}

TEST(PathFence, WhichCallsAreRefused) {
  // The holder is lost after 1 s, checked after 2 s, and the mount has caught up after 3 s.
  const Mono early = kBegin + 1500ms;
  const Mono late = kBegin + 3100ms;
  constexpr uint32_t kLookedUp = 7;
  const PathFence::Lost directory{.directory = true};
  const PathFence::Moves moved{.changed_parents = 1};
  struct Row {
    const char* what;
    PathFence::Lost lost;
    PathFence::Moves moves;
    PathFence::Call call;
    bool misdirected;
    bool misplaced;
  };
  const std::vector<Row> rows = {
      {"all names hold", {}, {}, {early}, false, false},
      {"a lost directory", directory, {}, {early}, true, true},
      {"a lost link", {.symlink = true}, {}, {early}, true, false},
      {"the second attempt", directory, {}, {late}, false, false},
      {"another parent", {}, moved, {early}, false, true},
      {"an unfinished move", {}, {.unfinished = true}, {late}, false, true},
      {"after a lookup that has waited", {}, moved, {late, kLookedUp}, false, true},
      {"long after that lookup", {}, moved, {late + 1s, kLookedUp}, false, false},
      {"an open by path of an open file", directory, {}, {early, 0, true}, true, false},
      {"by descriptor", directory, moved, {early, 0, true, kBegin}, false, false},
      {"by descriptor after a lookup of another file", {}, moved, {late, kLookedUp, true, kBegin}, false, false},
      {"by descriptor, or by that lookup", {}, moved, {late, kLookedUp, true, late}, false, true},
  };
  for (const Row& row : rows) {
    PathFence fence;
    fence.HolderLost(kBegin + 1s, {});
    fence.Checked(kBegin + 2s, row.lost);
    fence.CaughtUp(kBegin + 3s, row.moves);
    fence.LookupEnded(kLookedUp, early, kBegin + 3s);
    EXPECT_EQ(fence.IsMisdirected(row.call), row.misdirected) << row.what;
    EXPECT_EQ(fence.IsMisplaced(row.call), row.misplaced) << row.what;
  }
}

}  // namespace
}  // namespace picket::mount
