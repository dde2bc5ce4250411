// The judges of histories against histories made by hand: what they must accept, and one thing wrong each.
#include <gtest/gtest.h>

#include "tests/sim/checkers/cell_history.h"
#include "tests/sim/checkers/history.h"
#include "tests/sim/checkers/name_history.h"

namespace picket::sim {
namespace {

using Kind = NameOp::Kind;

// Calls one after the other, unless a test leaves one open.
class Names : public testing::Test {
 protected:
  size_t Call(NameOp op) { return history_.Called(std::move(op)); }
  void Answer(size_t call, Code code, uint64_t inode = 0, uint64_t version = 0) {
    history_.op(call).answer = code;
    history_.op(call).inode = inode;
    history_.op(call).version = version;
    history_.Answered(call);
  }
  void Do(NameOp op, Code code = Code::kOk, uint64_t inode = 0, uint64_t version = 0) {
    Answer(Call(std::move(op)), code, inode, version);
  }
  void List(std::set<std::string> names) { Do({.kind = Kind::kList, .path = "", .names = std::move(names)}); }
  Linearizable Verdict() const { return CheckLinearizable(history_.calls(), *EmptyTree(&history_.ops())).verdict; }

  static NameOp Mkdir(std::string path) { return {.kind = Kind::kMkdir, .path = std::move(path)}; }
  static NameOp Rename(std::string from, std::string to) {
    return {.kind = Kind::kRename, .path = std::move(from), .to = std::move(to)};
  }
  static NameOp Remove(std::string path) { return {.kind = Kind::kRemove, .path = std::move(path), .recursive = true}; }
  static NameOp Stat(std::string path) { return {.kind = Kind::kStat, .path = std::move(path)}; }
  static NameOp SetModeIf(std::string path, uint64_t version) {
    return {.kind = Kind::kSetMode, .path = std::move(path), .if_version = version};
  }

  Ticks ticks_;
  History<NameOp> history_{&ticks_};
};

TEST_F(Names, OneAfterTheOther) {
  Do(Mkdir("/a"), Code::kOk, 7, 1);
  Do(Mkdir("/a"), Code::kAlreadyExists);
  Do(Rename("/a", "/b"));
  Do(Stat("/b"), Code::kOk, 7, 2);
  List({"b"});
  Do(Remove("/b"));
  Do(Stat("/b"), Code::kNotFound);
  EXPECT_EQ(Verdict(), Linearizable::kYes);
}

TEST_F(Names, OfTwoAtOnceEitherMayBeFirst) {
  const size_t mine = Call(Mkdir("/a"));
  const size_t yours = Call(Mkdir("/a"));
  Answer(mine, Code::kAlreadyExists);
  Answer(yours, Code::kOk, 7, 1);
  EXPECT_EQ(Verdict(), Linearizable::kYes);
}

TEST_F(Names, BothMakeTheSameDirectory) {
  const size_t mine = Call(Mkdir("/a"));
  const size_t yours = Call(Mkdir("/a"));
  Answer(mine, Code::kOk, 7, 1);
  Answer(yours, Code::kOk, 8, 2);
  EXPECT_EQ(Verdict(), Linearizable::kNo);
}

TEST_F(Names, AnAcknowledgedDirectoryIsLost) {
  Do(Mkdir("/a"), Code::kOk, 7, 1);
  Do(Stat("/a"), Code::kNotFound);
  EXPECT_EQ(Verdict(), Linearizable::kNo);
}

TEST_F(Names, ARenameThatIsRepeatedTakesANewDirectoryAway) {
  Do(Mkdir("/a"), Code::kOk, 7, 1);
  Do(Rename("/a", "/b"));
  Do(Remove("/b"));
  Do(Mkdir("/a"), Code::kOk, 8, 4);
  List({"b"});
  EXPECT_EQ(Verdict(), Linearizable::kNo);
}

TEST_F(Names, AnUnknownOutcomeMayComeLateOrNever) {
  Do(Mkdir("/a"), Code::kOk, 7, 1);
  Call(Rename("/a", "/b"));
  Do(Stat("/a"), Code::kOk, 7, 1);
  EXPECT_EQ(Verdict(), Linearizable::kYes);
  List({"b"});
  EXPECT_EQ(Verdict(), Linearizable::kYes);
  Do(Stat("/a"), Code::kOk, 7, 1);  // and back again
  EXPECT_EQ(Verdict(), Linearizable::kNo);
}

TEST_F(Names, AStaleAnswerAfterAChange) {
  Do(Mkdir("/a"), Code::kOk, 7, 1);
  Do(Remove("/a"));
  List({"a"});
  EXPECT_EQ(Verdict(), Linearizable::kNo);
}

TEST_F(Names, ADirectoryWithAnotherIdentity) {
  Do(Mkdir("/a"), Code::kOk, 7, 1);
  Do(Rename("/a", "/b"));
  Do(Stat("/b"), Code::kOk, 8, 2);
  EXPECT_EQ(Verdict(), Linearizable::kNo);
}

TEST_F(Names, AnUpdateIsLost) {
  Do(Mkdir("/a"), Code::kOk, 7, 1);
  Do(SetModeIf("/a", 1), Code::kOk, 7, 2);
  const size_t late = Call(SetModeIf("/a", 1));
  Answer(late, Code::kConflict);
  EXPECT_EQ(Verdict(), Linearizable::kYes);
  Do(SetModeIf("/a", 1), Code::kOk, 7, 3);
  EXPECT_EQ(Verdict(), Linearizable::kNo);
}

class Places : public testing::Test {
 protected:
  void Read(uint64_t value) { cell_.EndRead(cell_.BeginRead(), value); }
  void Write(uint64_t value, uint64_t generation) { cell_.EndWrite(cell_.BeginWrite(value, generation)); }
  void Open(uint64_t generation) { cell_.EndFence(cell_.BeginFence(), generation); }
  Linearizable Verdict() const { return cell_.Check().verdict; }

  Ticks ticks_;
  CellHistory cell_{&ticks_};
};

TEST_F(Places, WhatWasAnsweredIsRead) {
  Read(0);
  Write(1, 1);
  Read(1);
  Write(2, 1);
  Read(2);
  EXPECT_EQ(Verdict(), Linearizable::kYes);
  Read(1);
  EXPECT_EQ(Verdict(), Linearizable::kNo);
}

TEST_F(Places, AnAcknowledgedWriteIsLost) {
  Write(1, 1);
  Read(0);
  EXPECT_EQ(Verdict(), Linearizable::kNo);
}

TEST_F(Places, WhileAWriteIsUnderWayEitherIsRead) {
  const size_t write = cell_.BeginWrite(1, 1);
  Read(1);
  Read(0);
  Read(1);
  EXPECT_EQ(Verdict(), Linearizable::kYes);
  cell_.EndWrite(write);
  EXPECT_EQ(Verdict(), Linearizable::kYes);
  Read(0);
  EXPECT_EQ(Verdict(), Linearizable::kNo);
}

TEST_F(Places, WhatAFencedWriterLeftIsTheSameForAll) {
  cell_.BeginWrite(1, 1);
  Open(2);
  Read(0);
  EXPECT_EQ(Verdict(), Linearizable::kYes);
  Read(1);
  EXPECT_EQ(Verdict(), Linearizable::kNo);
}

TEST_F(Places, AFencedWriterChangesNothing) {
  cell_.BeginWrite(1, 1);
  Open(2);
  Write(2, 2);
  Read(2);
  EXPECT_EQ(Verdict(), Linearizable::kYes);
  Read(1);
  EXPECT_EQ(Verdict(), Linearizable::kNo);
}

TEST_F(Places, AnOpenThatIsAnsweredLateFencesNobodyNewer) {
  const size_t late = cell_.BeginFence();
  Open(3);
  const size_t write = cell_.BeginWrite(1, 3);
  cell_.EndFence(late, 2);
  Read(0);
  Read(1);
  Read(0);
  cell_.EndWrite(write);
  Read(1);
  EXPECT_EQ(Verdict(), Linearizable::kYes);
}

// Every order of many calls at once is tried at most once, and the search ends.
TEST_F(Places, TheSearchIsBounded) {
  for (uint64_t i = 1; i <= 25; ++i) cell_.BeginWrite(i, 1);
  Read(99);
  EXPECT_NE(Verdict(), Linearizable::kYes);
}

}  // namespace
}  // namespace picket::sim
