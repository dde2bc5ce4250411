// Links and renames across the border of a guard (I671, I672).
#include "tests/sim/guards/guard_scene.h"

namespace picket::sim {
namespace {

class GuardBorders : public GuardScene {
 protected:
  GuardBorders() : held_(TakeLock()) { EXPECT_EQ(Set(), "ok"); }

  // Afterwards the master has a finished survey for that rename.
  void SurveyLargeMove() {
    EXPECT_EQ(Move("/free/d", "/data/out/d", held_), "WAITING_FOR");
    world_.RunFor(1s);
  }

  const std::string held_;
};

TEST_F(GuardBorders, NoLinkCrosses) {
  for (const char* path : {"/data/out/f", "/free/f", "/second/f"}) Touch(path, held_);
  ASSERT_EQ(Set("/second"), "ok");
  EXPECT_EQ(Link("/data/out/f", "/free/l", held_), "crosses");
  EXPECT_EQ(Link("/free/f", "/data/out/l", held_), "crosses");
  EXPECT_EQ(Link("/second/f", "/data/out/l", held_), "crosses");
}

TEST_F(GuardBorders, AllNamesOfAFileMoveTogether) {
  Touch("/free/d/e/f");
  ASSERT_EQ(Link("/free/d/e/f", "/free/d/l"), "ok");
  EXPECT_EQ(Move("/free/d/l", "/data/out/l", held_), "crosses");
  EXPECT_EQ(Move("/free/d/e", "/data/out/e", held_), "crosses");
  EXPECT_THAT(said_, testing::HasSubstr("'/free/d/e/f', '/free/d/l'"));
  EXPECT_EQ(Move("/free/d", "/data/out/d", held_), "ok");
  EXPECT_EQ(Move("/data/out/d/e", "/free/e", held_), "crosses");
  EXPECT_EQ(Move("/data/out/d", "/free/d", held_), "ok");
}

TEST_F(GuardBorders, ATrashedNameIsNoWayIn) {
  const uint64_t file = Touch("/data/out/d/f", held_);
  ASSERT_EQ(Link("/data/out/d/f", "/data/out/l", held_), "ok");
  const std::string trashed = Must<proto::DELETE>("path: '/data/out/d' recursive: true", held_).trash_path();
  EXPECT_EQ(Try<proto::SET_ATTRIBUTES>(fmt::format("path: '{}/f' mode: 0", trashed)), "guarded");
  EXPECT_EQ(Try<proto::SET_ATTRIBUTES>(fmt::format("path: 'at:{}' mode: 0", file)), "guarded");
  EXPECT_EQ(Move(trashed, "/free/d"), "crosses");
  EXPECT_EQ(Move(trashed, "/data/out/d"), "guarded");
  EXPECT_EQ(Move(trashed, "/data/out/d", held_), "ok");
}

TEST_F(GuardBorders, OnlyBoundSessionsMoveIn) {
  Must<proto::CREATE>("path: '/free/bound/f' parents: true holder: 7", held_);
  Must<proto::CREATE>("path: '/free/open/f' parents: true holder: 7");
  Must<proto::CREATE>("path: '/free/pending/f' parents: true publish_at_close: true holder: 7");
  Must<proto::OPEN_FILE>("path: '/free/log' create: true mode: RECORD_APPEND holder: 7");
  Must<proto::OPEN_FILE>("path: '/free/log' mode: RECORD_APPEND holder: 8", held_);
  for (const char* path : {"/free/open/f", "/free/open", "/free/log", "/free/pending"}) {
    EXPECT_EQ(Move(path, "/data/out/x", held_), "unbound") << path;
  }
  EXPECT_THAT(said_, testing::HasSubstr("'/free/pending/f'"));
  EXPECT_EQ(Move("/free/bound", "/data/out/x", held_), "ok");
}

TEST_F(GuardBorders, ALongSurveySeesWhatChangesBehindIt) {
  Touch("/free/d/a/f");
  MakeLarge("/free/d");
  SurveyLargeMove();
  const auto opened = Must<proto::OPEN_FILE>("path: '/free/d/a/f' mode: EXCLUSIVE holder: 7");
  EXPECT_EQ(Move("/free/d", "/data/out/d", held_), "unbound");
  Must<proto::CLOSE>(SessionOf(opened));

  SurveyLargeMove();
  Link("/free/d/a/f", "/free/l");
  EXPECT_EQ(Move("/free/d", "/data/out/d", held_), "crosses");
  Move("/free/l", "/free/d/l");

  SurveyLargeMove();
  Move("/free/d/a", "/free/a");
  world_.RunFor(1s);
  EXPECT_EQ(Move("/free/d", "/data/out/d", held_), "crosses");
  Move("/free/a", "/free/d/a");
  EXPECT_EQ(Verdict(Do(Under(held_).Rename("/free/d", "/data/out/d", false))), "ok");
}

TEST_F(GuardBorders, AFileThatMovesInDuringAClaimIsJudgedAgain) {
  FileSystem holder = Under(held_);
  CreateFileOptions options;
  options.session.writer_id = "w";
  writer_ = Do(holder.Create("/free/f", options)).value();
  WriteAndFlush(0, 100);
  for (Node* node : cluster_.servers()) node->Pause();
  Channel channel(me(), cluster_.master_endpoint());
  const std::string open = Body<proto::OPEN_FILE>("path: '/free/f' mode: EXCLUSIVE holder: 7 writer_id: 'w'");
  const auto claim = Spawn(channel.Call(proto::OPEN_FILE, open, Payload(), 60s));
  world_.RunFor(200ms);
  EXPECT_EQ(Move("/free/f", "/data/out/f", held_), "ok");
  for (Node* node : cluster_.servers()) node->Resume();
  EXPECT_EQ(Verdict(Await(claim)), "guarded");
  writer_.reset();
}

}  // namespace
}  // namespace picket::sim
