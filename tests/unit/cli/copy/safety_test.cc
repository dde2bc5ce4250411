// The order in which a copy sets attributes and deletes.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "client/cli/engine/copy/attributes.h"
#include "client/cli/engine/tree/deferred_removals.h"
#include "client/cli/shell/commands.h"

namespace picket::cli {
namespace {

using testing::ElementsAre;

struct RecordingTarget final : AttributeTarget {
  client::Result<> SetMode(uint32_t mode) override { return Record(fmt::format("{:o}", mode)); }
  client::Result<> SetTime(int64_t) override { return Record("time"); }
  client::Result<> SetOwner(const std::string& owner) override { return Record(owner); }
  client::Result<> SetGroup(const std::string& group) override { return Record(group); }
  client::Result<> Record(const std::string& call) {
    if (call == "unknown") return std::unexpected(client::Error());
    calls.push_back(call);
    return {};
  }
  std::vector<std::string> calls;
};

std::vector<std::string> CallsFor(uint32_t mode, const Attributes& wanted, const Preserved& preserved = kPreserveAll) {
  RecordingTarget target;
  target.initial = {mode, 0, "root", "wheel"};
  ApplyAttributes(target, wanted, preserved);
  return target.calls;
}

TEST(CopySafety, SetIdBitsNeedOwnerAndGroup) {
  EXPECT_THAT(CallsFor(0600, {06755, 0, "ann", "staff"}), ElementsAre("staff", "ann", "6755"));
  EXPECT_THAT(CallsFor(0600, {06755, 0, "unknown", "staff"}), ElementsAre("staff", "755"));
  EXPECT_THAT(CallsFor(0600, {06755, 0, "ann", "unknown"}), ElementsAre("ann", "755"));
  EXPECT_THAT(CallsFor(0600, {06755, 0, "", ""}), ElementsAre("755"));
  EXPECT_THAT(CallsFor(0600, {06755, 0, "ann", "staff"}, {.mode = true}), ElementsAre("755"));
}

TEST(CopySafety, NeitherGroupGetsTheRightsOfTheOther) {
  EXPECT_THAT(CallsFor(02660, {0650, 0, "root", "staff"}), ElementsAre("640", "staff", "650"));
  EXPECT_EQ(ModeForAnyGroup(06754), 0744U);
  EXPECT_EQ(ModeForAnyGroup(0604), 0600U);
}

TEST(CopySafety, NothingIsDeletedAfterAFailure) {
  for (const bool failed : {false, true}) {
    Context context(*FindCommand("sync"), {});
    DeferredRemovals removals(context);
    removals.Add("/d/old", 1);
    const std::string temporary = removals.AddReplaced("/d/type", 2);
    if (failed) context.Fail("/d/new", kExitCorrupt, "no replica");
    RecordingTarget log;
    removals.Run({.remove = [&](const std::string& path, uint64_t) { return log.Record(path); },
                  .discard = [&](const std::string& path) { return log.Record(path); },
                  .rename = [&](const std::string&, const std::string& to) { return log.Record("to " + to); }});
    if (failed) {
      EXPECT_THAT(log.calls, ElementsAre(temporary));
    } else {
      EXPECT_THAT(log.calls, ElementsAre("/d/old", "/d/type", "to /d/type"));
    }
    EXPECT_EQ(removals.FinalPath(temporary + "/f").value_or(""), failed ? "" : "/d/type/f");
  }
}

}  // namespace
}  // namespace picket::cli
