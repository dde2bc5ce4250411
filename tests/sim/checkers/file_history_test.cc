// FileHistory passes what a correct mount may leave, and finds each violation.
#include "tests/sim/checkers/file_history.h"

#include <gtest/gtest.h>

namespace picket::sim {
namespace {

class FileHistoryTest : public testing::Test {
 protected:
  using enum FileCall::Kind;

  FileHistoryTest() { Call({kCreate, 0644, "f"}); }

  void Call(FileCall call) {
    history_.Begin(std::move(call), ++now_);
    history_.Succeed(++now_);
  }
  // The invariant that `file_` violates in a look that ends now, or "".
  std::string FaultSince(Nanos begin) {
    const auto fault = history_.Judge({begin, now_}, &file_);
    return fault ? fault->invariant : "";
  }
  std::string FaultNow() { return FaultSince(now_); }
  // The same with these bytes and a new time.
  std::string FaultWith(std::string content) {
    file_.content = std::move(content);
    ++file_.mtime_ns;
    return FaultNow();
  }

  FileHistory history_;
  Nanos now_ = {};
  StoredFile file_{.name = "f", .mode = 0644, .owner = "me", .group = "us", .mtime_ns = 1000, .content = ""};
};

TEST_F(FileHistoryTest, AnOpenFileMayLackItsWrites) {
  Call({kWrite, 0, "0123456789"});
  for (const char* content : {"", "0123", "0123456789"}) EXPECT_EQ(FaultWith(content), "");
  EXPECT_EQ(FaultWith("01x3"), "closed-lost");
}

TEST_F(FileHistoryTest, ACloseASyncAndARenameStoreBytesAndLength) {
  std::string content;
  for (const FileCall& call : {FileCall{kClose}, FileCall{kSync}, FileCall{kRename, 0, "f"}}) {
    Call({kWrite, content.size(), "abc"});
    Call({kTruncate, content.size() + 4});
    Call(call);
    EXPECT_EQ(FaultWith(content), "closed-lost");
    EXPECT_EQ(FaultWith(content += "abc"), "closed-lost");
    EXPECT_EQ(FaultWith(content += '\0'), "");
  }
}

TEST_F(FileHistoryTest, ACallWithoutAnAnswerPromisesNothing) {
  Call({kWrite, 0, "0123456789"});
  history_.Begin({kClose}, ++now_);
  EXPECT_EQ(FaultWith(""), "");
}

TEST_F(FileHistoryTest, ACreatedFileExists) {
  EXPECT_FALSE(history_.Judge({0ns, now_}, nullptr));
  EXPECT_TRUE(history_.Judge({now_, now_}, nullptr));
}

TEST_F(FileHistoryTest, EachAttributeIsThatOfTheLastCall) {
  Call({kChmod, 0600});
  Call({kChown, 7});
  Call({kSetTimes, 5});
  Call({kRename, 0, "g"});
  const StoredFile right{
      .name = "g", .mode = 0600, .owner = "7", .group = "7", .mtime_ns = 5, .atime_ns = 5, .content = ""};
  std::vector<StoredFile> wrong(6, right);
  wrong[0].name = file_.name;
  wrong[1].mode = file_.mode;
  wrong[2].owner = file_.owner;
  wrong[3].group = file_.group;
  wrong[4].mtime_ns = file_.mtime_ns;
  wrong[5].atime_ns = file_.atime_ns;
  for (const StoredFile& file : wrong) {
    file_ = file;
    EXPECT_EQ(FaultNow(), "attribute-lost");
  }
  file_ = right;
  EXPECT_EQ(FaultNow(), "");
}

TEST_F(FileHistoryTest, ASecretDoesNotOvertakeTheChmodBeforeIt) {
  const Nanos begin = now_;
  Call({kChmod, 0600});
  Call({kWrite, 0, "the secret"});
  EXPECT_EQ(FaultSince(begin), "");
  file_.content = "the secret";
  ++file_.mtime_ns;
  EXPECT_EQ(FaultSince(begin), "attribute-lost");
  file_.mode = 0600;
  EXPECT_EQ(FaultSince(begin), "");
}

TEST_F(FileHistoryTest, NoModeWaitsForTheFirstBytes) {
  Call({kWrite, 0, "0123456789"});
  Call({kChmod, 0755});
  EXPECT_EQ(FaultWith(""), "attribute-lost");
  EXPECT_EQ(FaultWith("0123456789"), "attribute-lost");
  Call({kChmod, 0700});
  EXPECT_EQ(FaultWith(""), "attribute-lost");
}

TEST_F(FileHistoryTest, ANewNameDoesNotOvertakeTheBytes) {
  const Nanos begin = now_;
  Call({kWrite, 0, "0123456789"});
  Call({kRename, 0, "g"});
  EXPECT_EQ(FaultSince(begin), "");
  file_.name = "g";
  EXPECT_EQ(FaultSince(begin), "closed-lost");
}

TEST_F(FileHistoryTest, AWriteEndsATimeThatWasSet) {
  Call({kSetTimes, 5});
  Call({kWrite, 0, "0123456789"});
  file_.atime_ns = file_.mtime_ns = 5;
  EXPECT_EQ(FaultNow(), "");
  file_.content = "0123456789";
  EXPECT_EQ(FaultNow(), "attribute-lost");
  EXPECT_EQ(FaultWith("0123456789"), "");
}

TEST_F(FileHistoryTest, OtherBytesNeedAnotherTime) {
  Call({kWrite, 0, "0123456789"});
  EXPECT_EQ(FaultWith("0123456789"), "");
  Call({kWrite, 0, "9876543210"});
  Call({kSync});
  file_.content = "9876543210";
  EXPECT_EQ(FaultNow(), "time-reused");
  EXPECT_EQ(FaultWith("9876543210"), "");
}

}  // namespace
}  // namespace picket::sim
