// Publishing objects, their tags and attributes, conditions and locks (I570, I571).
#include "client/core/links.h"
#include "common/identity/sequencer_text.h"
#include "tests/sim/s3/object_scene.h"

namespace picket::sim {
namespace {

class Objects : public ObjectScene {};

TEST_F(Objects, AppearWholeWithTheirTagAndAttributes) {
  const auto writer = BeginObject({"a/b", Attribute("type", "text")});
  EXPECT_FALSE(HasPath("a/b"));
  EXPECT_EQ(Keys({.delimiter = "/"}), Names{});
  Reboot(master());
  writer->set_content_tag(Tag("md5"));
  EXPECT_EQ(Must(writer->Close()).content_tag().etag(), "md5");
  for (const proto::FileStatus& status : {Must(bucket_.Head("a/b")), Must(bucket_.Open("a/b"))->status()}) {
    EXPECT_EQ(status.content_tag().etag(), "md5");
    ASSERT_EQ(status.object_attributes_size(), 1);
    EXPECT_EQ(status.object_attributes(0).value(), "text");
  }
  ExpectFile(100, "/cold/a/b");
  PutObject("empty", 0);
  EXPECT_EQ(ETagOf("empty"), "empty");
  Capture(proto::CREATE);
  PutObject("new/parents/small");
  EXPECT_EQ(ETagOf("new/parents/small"), "new/parents/small");
  EXPECT_TRUE(TakeCaptured(proto::CREATE).empty());
}

TEST_F(Objects, AnOverwriteKeepsEverythingButTheObjectAttributes) {
  Must(bucket_.Put({"f", Attribute("old", "1")}, Buffer::Copy("x"), Tag("x")));
  Must(fs_->SetXattr(kFile, "user.mine", "2", {}, {}));
  Must(fs_->SetMode(kFile, 0600));
  EXPECT_EQ(PutObject("f").mode(), 0600U);
  Must(fs_->SetMode(kFile, 0770));
  EXPECT_EQ(PutObject("f").mode(), 0770U);
  const auto xattrs = Must(fs_->GetXattrs(kFile)).xattrs();
  ASSERT_EQ(xattrs.size(), 1);
  EXPECT_EQ(xattrs[0].name(), "user.mine");
}

TEST_F(Objects, BadRequestsChangeNothing) {
  PutObject("d/f");
  Bucket missing(fs_.get(), "/missing");
  const Buffer x = Buffer::Copy("x");
  EXPECT_EQ(DetailOf(Do(missing.Put({"k"}, x, {}))), ErrorDetail::kNoBucket);
  EXPECT_EQ(DetailOf(Do(missing.Open("k"))), ErrorDetail::kNoBucket);
  EXPECT_EQ(DetailOf(Do(missing.List({}))), ErrorDetail::kNoBucket);
  EXPECT_EQ(CodeOf(Do(bucket_.Put({"d"}, x, {}))), Code::kIsDirectory);
  EXPECT_EQ(CodeOf(Do(bucket_.Put({"d/f/g"}, x, {}))), Code::kNotDirectory);
  EXPECT_EQ(CodeOf(Do(bucket_.PutDirectory({"d/f/"}))), Code::kNotDirectory);
  EXPECT_EQ(CodeOf(Do(bucket_.Put({"e/k"}, x, Tag(std::string(129, 'x'))))), Code::kInvalidArgument);
  EXPECT_EQ(DetailOf(Do(bucket_.Put({"e/k", Attribute("a", std::string(20'000, 'x'))}, x, {}))),
            ErrorDetail::kTooLarge);
  proto::SpecialFile fifo;
  fifo.set_kind(proto::SpecialFile::FIFO);
  Must(links::MakeNode(fs_.get(), "/cold/fifo", fifo, {}));
  for (const char* key : {"d", "d/f/", "d/f/g", "fifo"}) {
    EXPECT_EQ(CodeOf(Do(bucket_.Head(key))), Code::kNotFound) << key;
    EXPECT_EQ(CodeOf(Do(bucket_.Delete(key, true))), Code::kNotFound) << key;
  }
  EXPECT_EQ(Keys(), Names{"d/f"});
  EXPECT_FALSE(HasPath("e"));
}

TEST_F(Objects, TheTagGoesBeforeOtherContentIsReadable) {
  PutObject("f");
  Must(fs_->SetMode(kFile, 0600));
  Append({}, kFile);
  ASSERT_TRUE(Close());
  EXPECT_EQ(ETagOf("f"), "f");
  for (const size_t size : {0U, 10U}) {  // a new chunk, and one that is reopened
    PutObject("f", size);
    const auto writer = Must(fs_->OpenForWrite(kFile, {}));
    Must(writer->WriteAt(0, Buffer::Copy("x")));
    Must(writer->Flush());
    EXPECT_EQ(ETagOf("f"), "") << size;
    Must(writer->Close());
  }
  for (const uint64_t length : {0U, 5U, 20U}) {
    PutObject("f");
    Must(links::Resize(fs_.get(), kFile, length, {}));
    EXPECT_EQ(ETagOf("f"), "") << length;
  }
  PutObject("f", 0);
  PutObject("tail");
  Must(fs_->Concat(kFile, {"/cold/tail"}, {}));
  EXPECT_EQ(ETagOf("f"), "");
}

TEST_F(Objects, OnlyReadersSeeTheTag) {
  PutObject("f");
  EXPECT_EQ(Must(anns_.List({})).entries.at(0).status().content_tag().etag(), "f");
  Must(fs_->SetMode(kFile, 0600));
  EXPECT_FALSE(Must(anns_.List({})).entries.at(0).status().has_content_tag());
  EXPECT_FALSE(Must(ann_.Stat(kFile)).has_content_tag());
  EXPECT_EQ(CodeOf(Do(anns_.Head("f"))), Code::kPermissionDenied);
}

TEST_F(Objects, ACopyKeepsTheTagOfItsPinnedSource) {
  proto::Conditions pin;
  pin.set_if_version(PutObject("f").mod_revision());
  ASSERT_TRUE(Must(bucket_.Copy({"x/y/copy"}, kFile, pin)));
  EXPECT_EQ(ETagOf("x/y/copy"), "f");
  ASSERT_TRUE(Must(bucket_.Copy({"f", Attribute("new", "1")}, kFile, pin)));
  EXPECT_EQ(Must(bucket_.Head("f")).object_attributes_size(), 1);
  EXPECT_EQ(DetailOf(Do(bucket_.Copy({"late"}, kFile, pin))), ErrorDetail::kSourceChanged);
  DeleteKey("x/y/copy");
  EXPECT_FALSE(HasPath("x"));
  ExpectFile(10, kFile);
}

TEST_F(Objects, APendingFileInNewParentsCountsToTheQuota) {
  Must(fs_->SetQuota(kDirectory, {}, {.max = 200}));
  const auto writer = BeginObject({"a/b/c"});
  EXPECT_EQ(Usage().in_overwrites().names(), 1U);
  EXPECT_EQ(CodeOf(Do(writer->Close())), Code::kQuotaExceeded);
  Must(writer->Abandon());
  EXPECT_TRUE(Eventually([&] { return Usage().names() == 1 && Usage().bytes() == 0; }, 1min));
}

TEST_F(Objects, NothingChangesUnderALostLock) {
  const auto lock = Must(fs_->Lock("/lock", {}));
  const auto view = Must(fs_->UnderLock(SequencerText(lock->sequencer())));
  Bucket job(view.get(), kDirectory);
  const Buffer x = Buffer::Copy("x");
  Must(job.Put({"f"}, x, Tag("held")));
  const std::string id = UploadParts("big", {10});
  const auto writer = BeginObject({"d/streamed"}, &job);
  Must(LockSession::Release(lock, 10s));

  EXPECT_FALSE(Do(writer->Close()));
  Capture(proto::FILE_BATCH);
  std::vector puts = {Spawn(job.Put({"h"}, {}, {}))};
  for (const char* key : {"f", "g", "i", "j", "k", "l"})
    puts.push_back(Spawn(job.Put({key}, x, {})));  // enough for a batch
  for (const auto& put : puts) EXPECT_EQ(CodeOf(Await(put)), Code::kStaleLock);
  const auto parts = PartsOf("big", id);
  const auto copies = {Spawn(job.Copy({"c"}, kFile, {})), Spawn(job.CompleteUpload({"big"}, parts, Tag("", id)))};
  for (const auto& copy : copies) EXPECT_EQ(CodeOf(Await(copy)), Code::kStaleLock);
  EXPECT_FALSE(TakeCaptured(proto::FILE_BATCH).empty());
  EXPECT_EQ(CodeOf(Do(job.PutDirectory({"e/"}))), Code::kStaleLock);
  EXPECT_EQ(CodeOf(Do(job.Delete("f", true))), Code::kStaleLock);
  EXPECT_EQ(CodeOf(Do(job.BeginUpload("u", {}))), Code::kStaleLock);
  EXPECT_EQ(CodeOf(Do(job.AbortUpload("big", id))), Code::kStaleLock);
  EXPECT_EQ(Keys(), Names{"f"});
  EXPECT_EQ(ETagOf("f"), "held");
  EXPECT_TRUE(Eventually([&] { return !HasPath("d"); }, 1min));
}

class ObjectsInAGroup : public ObjectScene {
 protected:
  ObjectsInAGroup() : ObjectScene({.chunkservers = 3, .clients = 0, .masters = 3}) {}

  // Counts the writer as a winner if it has published.
  template <class T>
  Task<Status> Race(Nanos delay, Task<Result<T>> write, std::string name) {
    co_await me().Sleep(delay);
    const auto result = co_await std::move(write);
    if (!result) co_return Fail(result.error());
    if constexpr (std::same_as<Result<T>, FileSystem::Reflinked>) {
      if (!*result) co_return Status();
    }
    winners_.push_back(std::move(name));
    co_return Status();
  }

  Names winners_;
};

TEST_F(ObjectsInAGroup, RacingConditionalWritesHaveOneWinnerAcrossFailOvers) {
  FileSystem second(me(), {.master = cluster_.master_endpoint()});
  Bucket other(&second, kDirectory);
  PutObject("f");
  Rng rng(5);
  const auto delay = [&rng] { return std::chrono::microseconds(rng.Below(20'000)); };
  std::set<std::string> kinds;
  for (int round = 0; round < 24; ++round) {
    ObjectWrite write{.key = "log/" + std::to_string(round), .conditions = IfAbsent()};
    if (round % 2 == 1) {
      write.conditions.Clear();
      write.conditions.set_if_version(PutObject(write.key).mod_revision());
    }
    const std::string id = UploadParts(write.key, {10});
    const auto parts = PartsOf(write.key, id);
    const auto stream = BeginObject(write, &other);
    stream->set_content_tag(Tag("stream"));
    winners_.clear();
    const auto racers = {Spawn(Race(delay(), stream->Close(), "stream")),
                         Spawn(Race(delay(), bucket_.Put(write, Buffer::Copy("x"), Tag("small")), "small")),
                         Spawn(Race(delay(), other.Put(write, {}, Tag("empty")), "empty")),
                         Spawn(Race(2 * delay(), other.Copy(write, kFile, {}), "f")),
                         Spawn(Race(2 * delay(), bucket_.CompleteUpload(write, parts, Tag("parts", id)), "parts"))};
    if (round % 3 == 2) {
      world_.RunFor(delay());
      master().Restart(Node::Death::kProcess);
    }
    for (const auto& racer : racers) EXPECT_THAT(CodeOf(Await(racer)), testing::AnyOf(Code::kOk, Code::kConflict));
    ASSERT_EQ(winners_, Names{ETagOf(write.key)}) << "round " << round;
    EXPECT_EQ(Do(bucket_.GetUpload(write.key, id)).has_value(), winners_[0] != "parts");
    if (winners_[0] != "stream") Must(stream->Abandon());
    kinds.insert(winners_[0]);
  }
  EXPECT_GE(kinds.size(), 3U);
}

}  // namespace
}  // namespace picket::sim
