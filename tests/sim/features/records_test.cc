// Records whose answers are lost, whose requests come late, and whose chunk is sealed meanwhile.
#include "chunkserver/data/record_window.h"
#include "client/core/records/record_appender.h"
#include "client/core/records/record_reader.h"
#include "common/base/crc32c.h"
#include "common/base/record_frame.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

constexpr uint64_t kChunkSize = 1 << 20;

class RecordScene : public Scene {
 protected:
  std::unique_ptr<RecordAppender> Open(FileSystem* fs) {
    AppendFileOptions options;
    options.made.chunk_size = kChunkSize;
    auto appender = Do(fs->AppendRecords("/r", options));
    EXPECT_TRUE(appender) << appender.error().ToString();
    return appender ? std::move(*appender) : nullptr;
  }
  std::unique_ptr<FileSystem> AnotherClient() {
    FileSystemOptions options;
    options.master = cluster_.master_endpoint();
    return std::make_unique<FileSystem>(me(), options);
  }
  uint64_t Append(RecordAppender& appender, std::string bytes) {
    auto offset = Do(appender.Append(Buffer::Copy(bytes), false));
    EXPECT_TRUE(offset) << offset.error().ToString();
    return offset.value_or(UINT64_MAX);
  }
  static Task<> AppendLater(RecordAppender* appender, std::string bytes, std::optional<Result<uint64_t>>* into) {
    auto offset = co_await appender->Append(Buffer::Copy(bytes), false);
    *into = std::move(offset);
  }
  // The offsets at which those bytes are.
  std::vector<uint64_t> Find(const std::string& bytes) {
    std::vector<uint64_t> offsets;
    auto reader = Do(fs_->ReadRecords("/r"));
    EXPECT_TRUE(reader) << reader.error().ToString();
    while (reader) {
      auto record = Do((*reader)->Next());
      EXPECT_TRUE(record) << record.error().ToString();
      if (!record || !*record) break;
      if ((*record)->bytes.view() == bytes) offsets.push_back((*record)->offset);
    }
    return offsets;
  }
};

using Offsets = std::vector<uint64_t>;

TEST_F(RecordScene, ALostAnswerCostsNoSecondRecord) {
  auto appender = Open(fs_.get());
  Append(*appender, "one");
  LoseAnswers(proto::APPEND_RECORD, "");
  const uint64_t two = Append(*appender, "two");
  ASSERT_TRUE(Do(appender->Close()));
  EXPECT_EQ(Find("two"), Offsets{two});
}

TEST_F(RecordScene, AClientsCloseDoesNotEndTheAppenderThatItIsOpening) {
  auto appender = Open(fs_.get());
  for (int round = 0; round < 10 && !HasFailure(); ++round) {
    master().Pause();
    world_.At(world_.now() + 100ms, [this] { master().Resume(); });
    me().Spawn([](Env* env, Nanos delay, std::unique_ptr<RecordAppender> last) -> Task<> {
      co_await env->Sleep(delay);
      EXPECT_TRUE(co_await last->Close());
    }(&me(), round % 2 * 10ms, std::move(appender)));
    appender = Open(fs_.get());
    ASSERT_TRUE(appender);
    world_.RunFor(1s);
    Append(*appender, "one");
  }
  ASSERT_TRUE(Do(appender->Close()));
  EXPECT_EQ(Find("one").size(), 10u);
}

// Both requests wait for a paused master, which takes them in any order, and with any steps of its own between them.
TEST_F(RecordScene, WhoOpensAsTheLastAppenderClosesIsNotFencedByThat) {
  const auto other = AnotherClient();
  auto appender = Open(fs_.get());
  for (int round = 0; round < 30 && !HasFailure(); ++round) {
    Append(*appender, "one");
    master().Pause();
    world_.At(world_.now() + 100ms, [this] { master().Resume(); });
    me().Spawn([](std::unique_ptr<RecordAppender> last) -> Task<> {
      EXPECT_TRUE(co_await last->Close());
    }(std::move(appender)));
    appender = Open(round % 2 == 0 ? other.get() : fs_.get());
    world_.RunFor(1s);
  }
}

TEST_F(RecordScene, ALostRequestCostsNoRecord) {
  auto appender = Open(fs_.get());
  LoseRequests(proto::APPEND_RECORD, "");
  const uint64_t one = Append(*appender, "one");
  ASSERT_TRUE(Do(appender->Close()));
  EXPECT_EQ(Find("one"), Offsets{one});
}

TEST_F(RecordScene, ALostAnswerToTheMasterEndsNoAppender) {
  auto appender = Open(fs_.get());
  const uint64_t one = Append(*appender, "one");
  ASSERT_TRUE(Do(appender->Close()));
  for (size_t i : {1, 2}) LoseAnswers(proto::ADVANCE_VERSION, server(i).name());
  appender = Open(fs_.get());
  const uint64_t two = Append(*appender, "two");
  ASSERT_TRUE(Do(appender->Close()));
  EXPECT_EQ(Find("one"), Offsets{one});
  EXPECT_EQ(Find("two"), Offsets{two});
}

TEST_F(RecordScene, ARecordOutlivesTheRestartOfAllServers) {
  auto appender = Open(fs_.get());
  const uint64_t one = Append(*appender, "one");
  LoseAnswers(proto::APPEND_RECORD, "");
  for (Node* server : cluster_.servers()) server->Crash(Node::Death::kProcess);
  const uint64_t two = Append(*appender, "two");
  ASSERT_TRUE(Do(appender->Close()));
  EXPECT_EQ(Find("one"), Offsets{one});
  EXPECT_EQ(Find("two"), Offsets{two});
}

// F15 a, from end to end: applied, the answer lost, and another appender fills and seals the chunk.
TEST_F(RecordScene, F15aARecordIsLookedForInTheChunkOfItsFirstAttempt) {
  auto appender = Open(fs_.get());
  const uint64_t one = Append(*appender, "one");
  LoseAnswers(proto::APPEND_RECORD, "");
  std::optional<Result<uint64_t>> two;
  me().Spawn(AppendLater(appender.get(), "two", &two));
  world_.RunFor(1s);
  ASSERT_FALSE(two);
  auto other_client = AnotherClient();
  auto other = Open(other_client.get());
  uint64_t last = 0;
  for (int n = 0; n < 5; ++n) last = Append(*other, std::string(MaxRecord(kChunkSize), static_cast<char>('a' + n)));
  EXPECT_GE(last, kChunkSize);
  world_.RunUntil([&] { return two.has_value(); }, 5min);
  ASSERT_TRUE(two && *two) << (two ? two->error().ToString() : "it does not end");
  EXPECT_LT(**two, kChunkSize);
  EXPECT_EQ(Find("two"), Offsets{**two});
  EXPECT_EQ(Find("one"), Offsets{one});
  ASSERT_TRUE(Do(other->Close()));
  ASSERT_TRUE(Do(appender->Close()));
}

// F15 b, from end to end: the primary alone has the record when it vanishes, so the next set takes it away.
TEST_F(RecordScene, F15bARecordThatAFailOverTookAwayIsAppendedAgain) {
  auto appender = Open(fs_.get());
  const uint64_t one = Append(*appender, "one");
  const Set set = SetOf(Chunk(0, "/r"));
  for (size_t i : set.others) LoseRequests(proto::WRITE_PACKET, server(i).name(), 1000);
  std::optional<Result<uint64_t>> two;
  me().Spawn(AppendLater(appender.get(), "two", &two));
  world_.RunFor(50ms);
  ASSERT_FALSE(two);
  const ChunkId chunk(Chunk(0, "/r").chunk());
  ASSERT_GT(Replica(set.primary, chunk).replica().length(), Replica(set.others[0], chunk).replica().length());
  Away(set.primary, 5min);
  NothingIsLostAnyMore();
  ASSERT_TRUE(world_.RunUntil([&] { return two.has_value(); }, 5min));
  ASSERT_TRUE(*two) << two->error().ToString();
  const uint64_t three = Append(*appender, "three");
  ASSERT_TRUE(Do(appender->Close()));
  world_.RunFor(6min);  // the old primary is back
  EXPECT_EQ(Find("one"), Offsets{one});
  EXPECT_EQ(Find("two"), Offsets{**two});
  EXPECT_EQ(Find("three"), Offsets{three});
}

// F15 c, from end to end: so many records came after it that the window has forgotten it.
TEST_F(RecordScene, F15cAnEvictedRecordIsNotTakenForNew) {
  constexpr uint64_t kRoom = 4 << 20;
  AppendFileOptions options;
  options.made.chunk_size = kRoom;
  auto appender = Do(fs_->AppendRecords("/r", options));
  ASSERT_TRUE(appender) << appender.error().ToString();
  Capture(proto::APPEND_RECORD);
  const uint64_t one = Append(**appender, "one");
  const auto first = TakeCaptured(proto::APPEND_RECORD);
  ASSERT_EQ(first.size(), 1u);
  ASSERT_TRUE(Do((*appender)->Close()));

  // More of another client's than the window holds, all at once: it is read from the bytes.
  std::string frames;
  for (uint64_t n = 0; n <= cs::RecordWindow::kMaxEntries; ++n) {
    RecordHeader header;
    header.length = 1;
    header.client = 4711;
    header.sequence = n + 1;
    header.crc = Crc32c(std::string_view("x"));
    frames += EncodeRecordHeader(header) + "x";
  }
  auto writer = Do(fs_->OpenForAppend("/r", {}));
  ASSERT_TRUE(writer) << writer.error().ToString();
  ASSERT_TRUE(Do((*writer)->Write(Buffer::Copy(frames))));
  ASSERT_TRUE(Do((*writer)->Close()));

  auto again = Do(fs_->AppendRecords("/r", options));
  ASSERT_TRUE(again) << again.error().ToString();
  Append(**again, "two");
  const auto second = TakeCaptured(proto::APPEND_RECORD);
  ASSERT_FALSE(second.empty());
  proto::AppendRecordRequest old;
  proto::AppendRecordRequest retry;
  ASSERT_TRUE(old.ParseFromString(first[0].body));
  ASSERT_TRUE(retry.ParseFromString(second.back().body));
  ASSERT_EQ(old.token().holder(), retry.token().holder());
  retry.set_sequence(old.sequence());
  retry.set_known_end(old.known_end());
  retry.set_crc(old.crc());
  auto answer = SendAgain({proto::APPEND_RECORD, retry.SerializeAsString(), first[0].payload, second.back().to});
  ASSERT_FALSE(answer);
  EXPECT_EQ(answer.error().code, Code::kDedupWindowExceeded) << answer.error().ToString();
  ASSERT_TRUE(Do((*again)->Close()));
  EXPECT_EQ(Find("one"), Offsets{one});
}

TEST_F(RecordScene, ALateDuplicateAppendsNothing) {
  auto appender = Open(fs_.get());
  Capture(proto::APPEND_RECORD);
  const uint64_t one = Append(*appender, "one");
  auto sent = TakeCaptured(proto::APPEND_RECORD);
  ASSERT_EQ(sent.size(), 1u);
  Append(*appender, "two");
  auto again = SendAgain(sent[0]);
  ASSERT_TRUE(again) << again.error().ToString();
  proto::AppendRecordResponse answer;
  ASSERT_TRUE(answer.ParseFromString(again->body));
  EXPECT_TRUE(answer.was_applied());
  EXPECT_EQ(answer.offset(), one);
  ASSERT_TRUE(Do(appender->Close()));
  EXPECT_FALSE(SendAgain(sent[0]));
  EXPECT_EQ(Find("one"), Offsets{one});
}

TEST_F(RecordScene, TheLastAppenderClosesTheFileAndTheNextGoesOnInItsChunk) {
  auto first = Open(fs_.get());
  auto other_client = AnotherClient();
  auto second = Open(other_client.get());
  Append(*first, "one");
  Append(*second, "two");
  ASSERT_TRUE(Do(first->Close()));
  EXPECT_TRUE(Do(fs_->Stat("/r"))->open());
  const uint64_t three = Append(*second, "three");
  ASSERT_TRUE(Do(second->Close()));
  EXPECT_FALSE(Do(fs_->Stat("/r"))->open());
  auto again = Open(fs_.get());
  const uint64_t four = Append(*again, "four");
  EXPECT_EQ(four, three + kRecordHeaderSize + 5);
  ASSERT_TRUE(Do(again->Close()));
  EXPECT_EQ(Do(fs_->Stat("/r"))->chunk_count(), 1u);
  EXPECT_EQ(Find("four"), Offsets{four});
}

TEST_F(RecordScene, AFileOfOtherBytesTakesNoRecords) {
  Create({.chunk_size = kChunkSize}, "/r");
  Write(0, 5000);
  ASSERT_TRUE(Do(writer_->Close()));
  auto appender = Open(fs_.get());
  auto refused = Do(appender->Append(Buffer::Copy("one"), false));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kInvalidArgument);
}

// F15 b, at a primary that stays: it alone had the record, which the next set cuts off.
TEST_F(RecordScene, APrimaryForgetsARecordThatItLost) {
  auto appender = Open(fs_.get());
  Append(*appender, "one");
  LoseRequests(proto::WRITE_PACKET, "", 1000);
  const auto two = Spawn(appender->Append(Buffer::Copy("two"), false));
  world_.RunFor(500ms);
  NothingIsLostAnyMore();
  BreakConnections(me());
  const Result<uint64_t> offset = Await(two);
  ASSERT_TRUE(offset) << offset.error().ToString();
  ASSERT_TRUE(Do(appender->Close()));
  EXPECT_EQ(Find("two"), Offsets{*offset});
}

TEST_F(RecordScene, AppendersThatLoseTheSameSetShareTheNext) {
  const auto other = AnotherClient();
  const auto first = Open(fs_.get()), second = Open(other.get());
  Append(*first, "one");
  Append(*second, "two");
  Reboot(server(SetOf(Chunk(0, "/r")).primary));
  Append(*first, "three");
  const uint64_t version = Chunk(0, "/r").version();
  Append(*second, "four");
  EXPECT_EQ(Chunk(0, "/r").version(), version) << "or each would fence the other in turn";
}

TEST_F(RecordScene, ARecordThatSomebodyWroteIntoIsNotRead) {
  auto appender = Open(fs_.get());
  Append(*appender, "one");
  ASSERT_TRUE(Do(appender->Close()));
  const auto writer = Do(fs_->OpenForWrite("/r", {})).value();
  ASSERT_TRUE(Do(writer->WriteAt(kRecordHeaderSize, Buffer::Copy("two"))) && Do(writer->Close()));
  const auto reader = Do(fs_->ReadRecords("/r")).value();
  EXPECT_EQ(CodeOf(Do(reader->Next())), Code::kCorrupt);
}

// ---- closing while another appender stays ----------------------------------------------------------

class RecordClose : public RecordScene {
 protected:
  RecordClose() {
    world_.mutable_config().sector_survival = 0;
    world_.mutable_config().writeback_chance = 0;
    other_ = Open(other_client_.get());
    Append(*other_, "other");
    appender_ = Open(fs_.get());
  }
  void CutPower() {
    for (Node* server : cluster_.servers()) server->Restart(Node::Death::kPower);
  }
  Offsets FindAfterPowerCut(const std::string& bytes) {
    other_.reset();
    CutPower();
    Recover("/r");
    return Find(bytes);
  }

  const std::unique_ptr<FileSystem> other_client_ = AnotherClient();
  std::unique_ptr<RecordAppender> other_;
  std::unique_ptr<RecordAppender> appender_;
};

TEST_F(RecordClose, ItsRecordsSurviveAPowerCutAndTheOthersAreNotDisturbed) {
  const uint64_t one = Append(*appender_, "one");
  const uint64_t version = Chunk(0, "/r").version();
  ASSERT_TRUE(Do(appender_->Close()));
  EXPECT_EQ(Chunk(0, "/r").version(), version);
  EXPECT_EQ(FindAfterPowerCut("one"), Offsets{one});
  EXPECT_EQ(Chunk(0, "/r").length(), one + kRecordHeaderSize + 3);
}

TEST_F(RecordClose, TheSameHoldsBesideAnAppenderOfTheSameClientThatAsksForNoSync) {
  ASSERT_TRUE(Do(appender_->Close()));
  auto lazy = Do(fs_->AppendRecords("/r", {.made = {.sync = false}})).value();
  appender_ = Open(fs_.get());
  const uint64_t one = Append(*appender_, "one");
  ASSERT_TRUE(Do(appender_->Close()));
  Append(*lazy, "lazy");
  ASSERT_TRUE(Do(lazy->Close()));
  EXPECT_EQ(FindAfterPowerCut("one"), Offsets{one});
  EXPECT_EQ(Find("lazy"), Offsets{});
}

TEST_F(RecordClose, AnAppenderThatAsksForNoSyncStillSealsTheRecordsOfOthersWithOne) {
  const uint64_t one = Append(*appender_, "one");
  const auto client = AnotherClient();
  auto lazy = Do(client->AppendRecords("/r", {.made = {.sync = false}})).value();
  for (int n = 0; n < 4; ++n) Append(*lazy, std::string(MaxRecord(kChunkSize), 'x'));
  ASSERT_TRUE(Chunk(0, "/r").sealed());
  lazy.reset();
  ASSERT_TRUE(Do(appender_->Close()));
  EXPECT_EQ(FindAfterPowerCut("one"), Offsets{one});
}

TEST_F(RecordClose, ARecordThatThePrimaryHasForgottenIsSyncedToo) {
  constexpr uint64_t kRoom = 4 << 20;
  other_.reset();
  appender_.reset();
  Recover("/r");
  ASSERT_TRUE(Do(fs_->Remove("/r", {})));
  other_ = Do(other_client_->AppendRecords("/r", {.made = {.chunk_size = kRoom}})).value();
  appender_ = Open(fs_.get());
  const uint64_t one = Append(*appender_, "one");
  const std::vector<std::string> many(cs::RecordWindow::kMaxEntries, "x");
  ASSERT_TRUE(Do(other_->AppendAll(many, false)).back());
  const uint64_t version = Chunk(0, "/r").version();
  ASSERT_TRUE(Do(appender_->Close()));
  EXPECT_GT(Chunk(0, "/r").version(), version);
  EXPECT_EQ(FindAfterPowerCut("one"), Offsets{one});
}

TEST_F(RecordClose, ItFailsIfAPowerCutHasTakenItsRecords) {
  Append(*appender_, "one");
  CutPower();
  EXPECT_EQ(CodeOf(Do(appender_->Close())), Code::kIntegrity);
}

TEST_F(RecordClose, ItAlsoFailsIfTheOtherAppenderHasGoneOnWithoutThem) {
  ASSERT_TRUE(Do(other_->Append(Buffer::Copy("durable"), true)));
  Append(*appender_, "one");
  CutPower();
  Append(*other_, "in the place of the lost one");
  EXPECT_EQ(CodeOf(Do(appender_->Close())), Code::kIntegrity);
}

// The restarted master hands out the other appender's grant without its length.
TEST_F(RecordClose, RestartsThatLoseNothingAreNoFailure) {
  const uint64_t one = Append(*appender_, "one");
  LoseRequests(proto::GET_FILE, "", 1000);  // or the idle appender would notice the restarts
  for (Node* server : cluster_.servers()) Reboot(*server);
  Append(*other_, "two");
  Reboot(master());
  Append(*other_, "three");
  world_.RunFor(40s);
  NothingIsLostAnyMore();
  Capture(proto::LOOKUP_RECORD);
  ASSERT_TRUE(Do(appender_->Close()));
  EXPECT_EQ(TakeCaptured(proto::LOOKUP_RECORD).size(), 1u);
  EXPECT_EQ(FindAfterPowerCut("one"), Offsets{one});
}

// ---- runs: several records in one request ----------------------------------------------------------

class RecordRun : public RecordScene {
 protected:
  RecordRun() : appender_(Open(fs_.get())) {
    for (const auto method : {proto::APPEND_RECORD, proto::APPEND_RECORDS}) Capture(method);
  }
  void Fill(size_t count, size_t size) {
    for (size_t i = 0; i < count; ++i) records_.push_back(std::to_string(i) + std::string(size, '.'));
  }
  void ExpectEachOnce(const std::vector<Result<uint64_t>>& offsets) {
    ASSERT_TRUE(Do(appender_->Flush()));
    ASSERT_EQ(offsets.size(), records_.size());
    for (size_t i = 0; i < records_.size(); ++i) {
      ASSERT_TRUE(offsets[i]) << offsets[i].error().ToString();
      ASSERT_EQ(Find(records_[i]), Offsets{*offsets[i]}) << i;
    }
  }
  // The request of a run that was appended, with these frames in the place of its own.
  Result<proto::AppendRecordResponse> Send(const std::vector<std::pair<uint64_t, uint64_t>>& clients_and_sequences,
                                           std::function<void(std::string&)> change = {}) {
    Captured run = sent_.value();
    run.payload.clear();
    for (const auto& [client, sequence] : clients_and_sequences) {
      run.payload += EncodeRecordHeader({.length = 4, .client = client, .sequence = sequence, .crc = Crc32c("mine")}) + "mine";
    }
    if (change) change(run.payload);
    const auto reply = SendAgain(run);
    if (!reply) return Fail(reply.error());
    Result<proto::AppendRecordResponse> response;
    EXPECT_TRUE(response->ParseFromString(reply->body));
    return response;
  }
  uint64_t AppendTwo() {
    Fill(2, 10);
    ExpectEachOnce(Do(appender_->AppendAll(records_, false)));
    sent_ = TakeCaptured(proto::APPEND_RECORDS).at(0);
    return fs_->id().value;
  }

  std::unique_ptr<RecordAppender> appender_;
  std::vector<std::string> records_;
  std::optional<Captured> sent_;
};

TEST_F(RecordRun, SmallRecordsShareRequests) {
  Fill(100, 100);
  ExpectEachOnce(Do(appender_->AppendAll(records_, true)));
  EXPECT_EQ(TakeCaptured(proto::APPEND_RECORDS).size(), 2u);
  EXPECT_TRUE(TakeCaptured(proto::APPEND_RECORD).empty());
}

TEST_F(RecordRun, OneThatDoesNotFitGoesOnToTheNextChunk) {
  Fill(90, 30'000);
  std::vector<Result<uint64_t>> offsets;
  for (size_t i = 0; i < records_.size(); i += 2) {
    for (auto& offset : Do(appender_->AppendAll(std::span(records_).subspan(i, 2), false))) offsets.push_back(offset);
  }
  ExpectEachOnce(offsets);
  EXPECT_GT(*offsets.back(), kChunkSize);
  EXPECT_TRUE(TakeCaptured(proto::APPEND_RECORD).empty());
}

// A run that reaches the chunk only after its seal gets another refusal than "full", and may then go singly.
TEST_F(RecordRun, ThoseInFlightAtTheEndOfAChunkAreStoredOnce) {
  Fill(90, 30'000);
  const auto offsets = Do(appender_->AppendAll(records_, false));
  ExpectEachOnce(offsets);
  EXPECT_GT(*offsets.back(), kChunkSize);
}

TEST_F(RecordRun, ALostAnswerCostsNoSecondRecordAlsoWhenTheChunkIsSealedMeanwhile) {
  Append(*appender_, "first");
  Fill(5, 100);
  LoseAnswers(proto::APPEND_RECORDS, "");
  const auto appending = Spawn(appender_->AppendAll(records_, false));
  world_.RunFor(1s);
  const auto other_client = AnotherClient();
  const auto other = Open(other_client.get());
  for (int n = 0; n < 5; ++n) Append(*other, std::string(MaxRecord(kChunkSize), 'x'));
  ExpectEachOnce(Await(appending));
}

TEST_F(RecordRun, OneThatComesAfterItsRecordsAppendsNothing) {
  Fill(5, 100);
  LoseRequests(proto::APPEND_RECORDS, "");
  const auto offsets = Do(appender_->AppendAll(records_, false));
  (void)SendAgain(TakeCaptured(proto::APPEND_RECORDS).at(0));
  ExpectEachOnce(offsets);
}

TEST_F(RecordRun, NothingIsAppendedUnlessEveryRecordIsNew) {
  const uint64_t me = AppendTwo();
  EXPECT_FALSE(Send({{me, 11}, {me, 12}}).value().singly());
  EXPECT_TRUE(Send({{me, 10}, {me, 11}}).value().singly());
  ASSERT_TRUE(Do(appender_->Flush()));
  EXPECT_EQ(Find("mine").size(), 2u);
}

TEST_F(RecordRun, ItsRecordsAreOfItsHolderAndNoneIsThereTwice) {
  const uint64_t me = AppendTwo();
  EXPECT_EQ(CodeOf(Send({{me, 10}, {me + 1, 11}})), Code::kInvalidArgument);
  EXPECT_EQ(CodeOf(Send({{me, 12}, {me, 12}})), Code::kInvalidArgument);
  std::vector<std::pair<uint64_t, uint64_t>> too_many;
  while (too_many.size() <= RecordAppender::kMaxInFlight) too_many.emplace_back(me, 20 + too_many.size());
  EXPECT_EQ(CodeOf(Send(too_many)), Code::kInvalidArgument);
}

TEST_F(RecordRun, DamagedOrBrokenFramesAreStoredNowhere) {
  const uint64_t me = AppendTwo();
  const auto with = [&](std::function<void(std::string&)> change) { return CodeOf(Send({{me, 10}, {me, 11}}, change)); };
  EXPECT_EQ(with([](std::string& frames) { frames.back() ^= 1; }), Code::kCorrupt);
  EXPECT_EQ(with([](std::string& frames) { frames[kRecordHeaderSize + 4 + 16] ^= 4; }), Code::kCorrupt);
  EXPECT_EQ(with([](std::string& frames) { frames.pop_back(); }), Code::kInvalidArgument);
  EXPECT_EQ(with([](std::string& frames) { frames += "x"; }), Code::kInvalidArgument);
  EXPECT_EQ(with([](std::string& frames) { frames += MakePadding(100); }), Code::kInvalidArgument);
  EXPECT_EQ(with([](std::string& frames) { frames.clear(); }), Code::kInvalidArgument);
  EXPECT_EQ(with([&](std::string& frames) { frames += EncodeRecordHeader({.client = me, .sequence = 12}); }), Code::kInvalidArgument);
  ASSERT_TRUE(Do(appender_->Flush()));
  EXPECT_TRUE(Find("mine").empty());
}

TEST_F(RecordRun, AFencedAppenderAppendsNone) {
  const uint64_t me = AppendTwo();
  Recover("/r");
  const Code refusal = CodeOf(Send({{me, 10}, {me, 11}}));
  EXPECT_TRUE(IsFenced(refusal)) << CodeName(refusal);
  for (const auto& offset : Do(appender_->AppendAll(records_, false))) EXPECT_FALSE(offset);
  EXPECT_TRUE(Find("mine").empty());
}

}  // namespace
}  // namespace picket::sim
