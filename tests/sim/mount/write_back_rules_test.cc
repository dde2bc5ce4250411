// The table of write_back_rules.h, and the other pure parts of the mount's write path.
#include "client/mount/state/write_back_rules.h"

#include <gtest/gtest.h>

#include <array>
#include <string>
#include <string_view>

#include "client/mount/fuse/syncfs.h"
#include "client/mount/state/kernel_size.h"

namespace picket::mount {
namespace {

constexpr WritePolicy kOrdinary;
constexpr WritePolicy kVolume{.caches = true, .waits_for_room = true};
constexpr std::array kStates{WriteState::kUnwritten, WriteState::kBuffered, WriteState::kFlushed,   WriteState::kSynced,
                             WriteState::kDescribed, WriteState::kRefused,  WriteState::kEndRefused};

// The step for each state, in the order of kStates:
// - nothing, f flush, s sync, p sync and publish, d sync and describe, t describe, E end.
std::string Steps(WriteEvent event, WriteFacts facts, WritePolicy policy) {
  constexpr std::string_view kLetters = "-fspdtE";
  std::string steps;
  for (const WriteState state : kStates) {
    facts.state = state;
    steps += kLetters.at(static_cast<size_t>(NextStep(event, facts, policy)));
  }
  return steps;
}

TEST(WriteBackRules, EachEventTakesItsStepInEachState) {
  using enum WriteEvent;
  struct Row {
    WriteEvent event;
    WriteFacts facts;
    std::string_view ordinary;
    std::string_view volume;
  };
  const std::array rows{
      Row{kTick, {}, "-f-t-sE", "-f---sE"},
      Row{kTick, {.streaming = true}, "---t-sE", "-----sE"},
      Row{kTick, {.streaming = true, .overdue = true}, "-ddddsE", "-ddddsE"},
      Row{kTick, {.idle = true}, "-f-t-sE", "-EEEEsE"},
      Row{kTick, {.nameless = true, .overdue = true, .idle = true}, "-----sE", "-----sE"},
      Row{kDataSync, {}, "ppppppp", "sssssss"},
      Row{kSync, {}, "ddddddd", "sssssss"},
      Row{kClose, {.last_writer = true}, "-EEEEEE", "-EEEEEE"},
      Row{kClose, {.wrote = true}, "-EEEEEE", "-ss--ss"},
      Row{kClose, {}, "-EEEEEE", "-------"},
      Row{kClose, {.nameless = true, .last_writer = true, .wrote = true}, "-------", "-------"},
      Row{kNewName, {}, "-ddd-dd", "-ddd-dd"},
      Row{kOpenUp, {.outdated = true}, "-ss--ss", "-ss--ss"},
      Row{kOpenUp, {}, "-------", "-------"},
      Row{kSettle, {}, "EEEEEEE", "EEEEEEE"},
      Row{kSettle, {.nameless = true}, "-------", "-------"},
  };
  for (size_t number = 0; const Row& row : rows) {
    EXPECT_EQ(Steps(row.event, row.facts, kOrdinary), row.ordinary) << "row " << number;
    EXPECT_EQ(Steps(row.event, row.facts, kVolume), row.volume) << "row " << number;
    ++number;
  }
}

TEST(WriteBackRules, TicksEndOnlyWhenNothingIsLeftToStore) {
  for (const WriteState state : kStates) {
    const bool written = state != WriteState::kUnwritten;
    EXPECT_EQ(NeedsTicks({.state = state, .streaming = true}, kOrdinary), written && state != WriteState::kDescribed);
    EXPECT_EQ(NeedsTicks({.state = state}, kVolume), written);
  }
  EXPECT_FALSE(NeedsTicks({.state = WriteState::kBuffered, .nameless = true}, kVolume));
}

TEST(KernelSizes, AnOffsetIsAnAppendOnlyIfTheKernelMayHaveThatSize) {
  KernelSize size;
  size.MayBecome(10);
  EXPECT_TRUE(size.MayBe(10));
  EXPECT_FALSE(size.MayBe(2));
  EXPECT_FALSE(size.MayBe(11));
  size.MayBecome(30);  // another client has appended, and the kernel may have ignored that
  EXPECT_TRUE(size.MayBe(10) && size.MayBe(30));
  size.MayGrowTo(35);
  EXPECT_TRUE(size.MayBe(10));
  size.HasGrownTo(35);
  EXPECT_FALSE(size.MayBe(30));
  size.MayBecome(0);
  EXPECT_TRUE(size.MayBe(0));
}

TEST(SyncFs, ItIsAskedForOnlyWhereTheKernelOffersIt) {
  constexpr uint32_t kOffered = (uint64_t{1} << 44) >> 32;
  fuse_init_out reply{};
  fuse::AskForSyncFs({.flags = FUSE_INIT_EXT, .flags2 = ~kOffered}, &reply);
  fuse::AskForSyncFs({.flags2 = kOffered}, &reply);
  EXPECT_EQ(reply.flags | reply.flags2, 0U);
  fuse::AskForSyncFs({.flags = FUSE_INIT_EXT, .flags2 = kOffered}, &reply);
  EXPECT_EQ(reply.flags, uint32_t{FUSE_INIT_EXT});
  EXPECT_EQ(reply.flags2, kOffered);
}

TEST(SyncFs, ItBecomesTheSyncOfADirectoryThatCannotExist) {
  struct {
    fuse_in_header header{.len = sizeof(fuse_in_header) + sizeof(fuse_syncfs_in), .opcode = FUSE_SYNCFS, .unique = 7};
    fuse_fsync_in body{.fsync_flags = 1};
  } request;
  EXPECT_EQ(fuse::SyncFsAsFsyncDir(&request), sizeof request);
  EXPECT_EQ(request.header.len, sizeof request);
  EXPECT_EQ(request.header.opcode, uint32_t{FUSE_FSYNCDIR});
  EXPECT_EQ(request.header.unique, 7U);
  EXPECT_EQ(request.body.fh, fuse::kWholeFileSystem);
  EXPECT_EQ(request.body.fsync_flags, 0U);
}

}  // namespace
}  // namespace picket::mount
