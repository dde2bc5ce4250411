// The expiry rules of buckets, as the master applies them (I870 to I873).
#include <fmt/format.h>
#include <google/protobuf/text_format.h>

#include "client/core/records/record_appender.h"
#include "master/metadata/database/meta_database.h"
#include "master/metadata/store/timeline.h"
#include "proto/attachments.pb.h"
#include "proto/buckets.pb.h"
#include "proto/cluster_status.pb.h"
#include "proto/events.pb.h"
#include "proto/guards.pb.h"
#include "tests/sim/s3/object_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

class ExpiryRules : public ObjectScene {
 protected:
  static constexpr Nanos kDay = 40s;
  static constexpr Nanos kTwoDaysAndAWalk = 2 * kDay + 10s;

  ExpiryRules() : ObjectScene(ShortDays()) { Must(fs_->SetOwner(kDirectory, "ann", "ann")); }
  static Cluster::Shape ShortDays() {
    Cluster::Shape shape = Servers(3);
    shape.master.s3_expiry_day = kDay;
    shape.master.trash_retention = 24h * 1000;
    shape.master.cache_bytes = 128 << 10;
    shape.master.read_grace = 5min;
    shape.master.audit.path = "/audit";
    return shape;
  }

  // Each text is an enabled rule.
  Task<Result<proto::BucketResponse>> SetRules(const Names& texts) {
    proto::BucketRequest request;
    request.set_action(proto::BucketRequest::SET_LIFECYCLE);
    request.set_path(kDirectory);
    for (const std::string& text : texts) {
      proto::LifecycleRule* const rule = request.mutable_settings()->mutable_lifecycle()->add_rules();
      EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text + " enabled: true", rule));
      rule->set_id(text);
    }
    return ann_.Change<proto::BucketResponse>(proto::BUCKET, std::move(request));
  }
  Task<Result<proto::FileStatus>> PutEmpty(const std::string& key) { return anns_.Put({key}, Buffer(), Tag("e")); }
  Names PutMany(int count, const std::string& prefix = "k") {
    Names keys;
    for (int i = 0; i < count; ++i) Must(PutEmpty(keys.emplace_back(fmt::format("{}{:04}", prefix, i * 151 % count))));
    std::ranges::sort(keys);
    return keys;
  }
  void AwaitFirstDeletion() {
    ASSERT_TRUE(world_.RunUntil([this] { return Marks("object_expired") > 0; }, 5min));
  }
  std::string StatusOfExpiry() {
    const proto::ClusterStatusRequest request;
    const auto status = Must(fs_->Ask<proto::ClusterStatusResponse>(proto::CLUSTER_STATUS, request));
    return std::ranges::find(status.checks(), "s3_expiry", &proto::CheckResult::name)->DebugString();
  }
  void ExpectPauseAndThenExpiry(const std::string& cause) {
    world_.RunFor(kDay / 4);
    EXPECT_THAT(StatusOfExpiry(), HasSubstr(cause));
    EXPECT_EQ(Keys(), Names{"k"});
    world_.RunFor(kDay);
    EXPECT_EQ(Keys(), Names{});
  }
};

TEST_F(ExpiryRules, SelectedObjectsGoToTheOwnersTrash) {
  for (const char* key : {"tmp/a/b/c", "tmp/z", "tmpfile", "size/small", "tag/none"}) Must(PutEmpty(key));
  Must(anns_.PutDirectory({"tmp/empty/"}));
  Must(anns_.Put({"size/large"}, PatternBuffer(1, 0, 10), Tag("e")));
  Must(anns_.Put({"tag/yes", Attribute("tags", "a=1&b=2")}, Buffer(), Tag("e")));
  Must(SetRules({"prefix: 'tmp/' days: 1", "larger_than: 9 days: 1", "tags: 'b=2' days: 1", "days: 9"}));
  world_.RunFor(kDay - 2s);
  EXPECT_EQ(Keys().size(), 8);
  world_.RunFor(kDay + 12s);
  EXPECT_EQ(Keys(), (Names{"size/small", "tag/none", "tmpfile"}));
  EXPECT_FALSE(HasPath("tmp"));
  EXPECT_THAT(StatusOfExpiry(), HasSubstr("expired under this master: 5"));
  const auto trash = Must(ann_.List("/.Trash/ann", "l", 1));
  Must(ann_.Rename("/.Trash/ann/" + trash.entries(0).name(), trash.entries(0).trashed_from(), false));
  world_.RunFor(kDay - 2s);
  ExpectFile(10, bucket_.PathOf("size/large"));
}

TEST_F(ExpiryRules, AreRefusedWhole) {
  Must(PutEmpty("k"));
  EXPECT_EQ(CodeOf(Do(SetRules({"date: 0", "days: 0"}))), Code::kInvalidArgument);
  world_.RunFor(kDay);
  EXPECT_EQ(Keys(), Names{"k"});
}

TEST_F(ExpiryRules, AgeCountsFromArrivalOrModification) {
  for (const char* key : {"file", "tree/sub/f", "in/tagged", "in/touched"}) Must(PutEmpty(key));
  world_.RunFor(kTwoDaysAndAWalk);
  Must(ann_.Rename("/cold/file", "/cold/in/file", false));
  Must(ann_.Rename("/cold/tree", "/cold/in/tree", false));
  Must(PutEmpty("in/copied"));
  Must(ann_.SetTime("/cold/in/copied", 1));
  Must(ann_.SetTime("/cold/in/touched", master().WallNanos()));
  Must(ann_.SetXattr("/cold/in/tagged", "user.s3.tags", "a=1", std::nullopt, {}));
  Must(SetRules({"prefix: 'in/' days: 1"}));
  world_.RunFor(kDay / 2);
  EXPECT_FALSE(HasPath("in/tagged"));
  for (const char* key : {"in/file", "in/tree/sub/f", "in/copied", "in/touched"}) EXPECT_TRUE(HasPath(key)) << key;
  world_.RunFor(kTwoDaysAndAWalk);
  EXPECT_FALSE(HasPath("in/tree/sub/f"));
}

TEST_F(ExpiryRules, EveryChangeOfContentRestartsTheAge) {
  const Names changed{"appended", "concatenated", "cut", "emptied", "overwritten", "records", "recovered"};
  const auto path = [this](const std::string& key) { return bucket_.PathOf(key); };
  for (const std::string& key : changed) PutObject(key, key == "records" || key == "concatenated" ? 0 : 10);
  for (const char* key : {"part", "opened", "chmod"}) PutObject(key);
  world_.RunFor(kTwoDaysAndAWalk);

  AppendBytes(10, 5, path("appended"));
  Must(fs_->Concat(path("concatenated"), {path("part")}, {}));
  Must(fs_->Truncate(path("cut"), 5, {}));
  Must(fs_->Truncate(path("emptied"), 0, {}));
  const auto writer = Must(fs_->OpenForWrite(path("overwritten"), {}));
  Must(writer->WriteAt(0, PatternBuffer(1, 0, 5)));
  Must(writer->Close());
  const auto appender = Must(fs_->AppendRecords(path("records"), {}));
  Must(appender->Append(Buffer::Copy("record"), /*sync=*/false));
  Must(appender->Close());
  Append({}, path("recovered"));
  WriteAndFlush(10, 5);
  Recover(path("recovered"));
  Must(Must(fs_->OpenForWrite(path("opened"), {}))->Close());
  Must(fs_->SetMode(path("chmod"), 0600));
  for (const std::string& key : Keys()) Must(fs_->SetTime(path(key), 1));

  Must(SetRules({"days: 1"}));
  world_.RunFor(kDay / 2);
  EXPECT_EQ(Keys(), changed);
  world_.RunFor(kTwoDaysAndAWalk);
  EXPECT_EQ(Keys(), Names{});
}

TEST_F(ExpiryRules, AnObjectThatIsOverwrittenDuringTheWalkStays) {
  const Names keys = PutMany(60);
  world_.RunFor(kTwoDaysAndAWalk);
  // Renames, because each takes one request, and an upload that was open already would keep its key by itself.
  for (const std::string& key : keys) Must(fs_->WriteFile("/" + key, Buffer(), {}));
  Must(SetRules({"days: 1"}));
  AwaitFirstDeletion();
  const auto overwrite = [this](const std::string& key) { return fs_->Rename("/" + key, "/cold/" + key, true); };
  std::vector<decltype(overwrite(""))> overwrites(keys.size());
  std::ranges::transform(keys, overwrites.rbegin(), overwrite);
  for (const auto& written : Do(WhenAll(&me(), std::move(overwrites)))) EXPECT_TRUE(written);
  world_.RunFor(kDay / 2);
  EXPECT_EQ(Keys(), keys);
  EXPECT_LT(Marks("object_expired"), keys.size()) << "some overwrites must come between the listing and the deletion";
}

TEST_F(ExpiryRules, ARuleThatIsChangedDuringTheWalkDeletesNoMore) {
  PutMany(200);
  Must(SetRules({"date: 0"}));
  AwaitFirstDeletion();
  Must(SetRules({"days: 9"}));
  const uint64_t deleted = Marks("object_expired");
  world_.RunFor(kDay);
  EXPECT_LT(deleted, 64) << "it must happen within a page";
  EXPECT_EQ(Keys().size(), 200 - deleted);
}

TEST_F(ExpiryRules, OpenFilesAndOtherUsersDirectoriesStay) {
  Must(fs_->Mkdir("/cold/foreign", false, 0755));
  ClosedFile(10, 3, "/cold/foreign/f");
  OpenFile(10, 3, "/cold/open");
  Must(SetRules({"date: 0"}));
  world_.RunFor(kDay / 2);
  EXPECT_TRUE(HasPath("open"));
  EXPECT_TRUE(Close());
  world_.RunFor(kDay + 10s);
  EXPECT_EQ(Keys(), (Names{"foreign/", "foreign/f"}));
}

TEST_F(ExpiryRules, AFileStaysWhileItsReplacementIsOpen) {
  for (const char* key : {"edited", "other"}) PutObject(key);
  const auto writer = Must(fs_->Create("/cold/edited", {.overwrite = true, .publish_at_close = true}));
  Must(SetRules({"days: 1"}));
  world_.RunFor(kTwoDaysAndAWalk);
  EXPECT_EQ(Keys(), Names{"edited"});
  Must(writer->Abandon());
  world_.RunFor(kTwoDaysAndAWalk);
  EXPECT_EQ(Keys(), Names{});
}

TEST_F(ExpiryRules, AWriterLearnsWhereItMustNotDelayTheCreation) {
  const auto may_delay = [this](const std::string& path) {
    std::optional<proto::NameState> state;
    EXPECT_TRUE(Must(fs_->CanWriteFile(path, {})));
    const bool acceptable = Must(fs_->CanWriteFile(path, {}, &state));
    EXPECT_TRUE(state);
    return acceptable;
  };
  PutObject("prefix/k");
  Must(fs_->Mkdir("/cold/made", false, 0755));
  EXPECT_FALSE(may_delay("/cold/prefix/new"));
  EXPECT_TRUE(may_delay("/cold/made/new"));
  Must(SetRules({"days: 1"}));
  EXPECT_FALSE(may_delay("/cold/made/new"));
  EXPECT_TRUE(may_delay("/outside"));
}

TEST_F(ExpiryRules, AReaderKeepsItsFileButShortReadsAndStrangersDoNot) {
  for (const char* key : {"held", "popular"}) PutObject(key);
  proto::OpenFileReportRequest report;
  report.set_from_reader(true);
  report.add_files()->set_inode(PutObject("private").inode());
  report.mutable_files(0)->set_held(true);
  Must(fs_->SetMode("/cold/private", 0600));
  auto reader = Must(fs_->Open("/cold/held"));
  Must(SetRules({"days: 1"}));
  for (Nanos time{}; time < kTwoDaysAndAWalk; time += 1s) {
    std::ignore = Do(fs_->ReadFile("/cold/popular", 100));
    Must(ann_.Ask<proto::OpenFileReportResponse>(proto::OPEN_FILE_REPORT, report));
    world_.RunFor(1s);
  }
  EXPECT_EQ(Keys(), Names{"held"});
  reader.reset();
  world_.RunFor(kTwoDaysAndAWalk);
  EXPECT_EQ(Keys(), Names{});
}

TEST_F(ExpiryRules, ALockFileStaysDuringItsLockDelay) {
  const auto lock = Must(fs_->Lock("/cold/lock", {.lock_delay_ms = 2 * kDay / 1ms}));
  Recover("/cold/lock");
  Must(SetRules({"date: 0"}));
  world_.RunFor(kDay);
  EXPECT_EQ(Keys(), Names{"lock"});
  world_.RunFor(kTwoDaysAndAWalk);
  EXPECT_EQ(Keys(), Names{});
}

TEST_F(ExpiryRules, EachRemovalIsInTheAuditLog) {
  Must(PutEmpty("k"));
  const std::string upload = Must(anns_.BeginUpload("u", {})).id();
  Must(SetRules({"date: 0", "upload_days: 1"}));
  world_.RunFor(kTwoDaysAndAWalk);
  const std::string log = master().disk().Contents("/audit").value_or("");
  const std::string actor = R"("user":"ann","auth":"none","task":"expiry",)";
  EXPECT_THAT(log, HasSubstr(actor + R"("op":"DELETE","path":"/cold/k","to":"/.Trash/ann/k.)"));
  EXPECT_THAT(log, HasSubstr(R"("rule":"date: 0","result":"OK","revision":)"));
  EXPECT_THAT(log, HasSubstr(actor + R"("op":"UPLOAD","action":"ABORT","path":"/cold/u","id":")" + upload));
}

TEST_F(ExpiryRules, NothingChangesUnderAGuard) {
  for (const char* key : {"guarded/k", "lock", "free"}) Must(PutEmpty(key));
  const std::string upload = Must(anns_.BeginUpload("guarded/u", {})).id();
  proto::GuardRequest guard;
  guard.set_action(proto::GuardRequest::SET);
  guard.set_path("/cold/guarded");
  guard.set_lock("/cold/lock");
  Must(fs_->Guard(guard));
  Must(SetRules({"date: 0 upload_days: 1"}));
  world_.RunFor(kTwoDaysAndAWalk);
  EXPECT_TRUE(HasPath("guarded/k") && HasPath("lock") && !HasPath("free"));
  EXPECT_TRUE(Do(anns_.GetUpload("guarded/u", upload)));
  EXPECT_TRUE(Eventually([this] { return StatusOfExpiry().contains("a guard"); }, 5s));
  const proto::EventsResponse log = Must(fs_->admin().Events({}));
  EXPECT_EQ(std::ranges::count(log.events(), proto::FencingEvent::REFUSAL, &proto::FencingEvent::kind), 0);
}

TEST_F(ExpiryRules, OldUploadsAreAborted) {
  const std::string old = Must(anns_.BeginUpload("tmp/d/u", {})).id();
  const std::string other = Must(anns_.BeginUpload("u", {})).id();
  Must(anns_.Put({.key = "u", .upload_id = other, .part_number = 1}, Buffer(), Tag("part")));
  Must(SetRules({"prefix: 'tmp/' upload_days: 1", "date: 0"}));
  world_.RunFor(kDay - 2s);
  EXPECT_TRUE(Do(anns_.GetUpload("tmp/d/u", old)));
  world_.RunFor(kDay + 12s);
  EXPECT_FALSE(HasPath("tmp"));
  EXPECT_EQ(PartsOf("u", other).size(), 1) << "a part is no object";
}

TEST_F(ExpiryRules, ABucketThatWasMovedAwayOrDeletedKeepsItsFiles) {
  Must(PutEmpty("k"));
  Must(SetRules({"days: 1"}));
  Must(fs_->Mkdir("/archive", false, 0777));
  Must(fs_->Rename(kDirectory, "/archive/cold", false));
  world_.RunFor(kTwoDaysAndAWalk);
  const std::string trashed = Must(ann_.Remove("/archive/cold", true, false));
  world_.RunFor(kTwoDaysAndAWalk);
  EXPECT_TRUE(Do(fs_->Stat(trashed + "/k")));
}

TEST_F(ExpiryRules, SafeModeStopsAWalkAndTheNextMasterFinishesIt) {
  PutMany(200, "d/");
  Must(SetRules({"date: 0"}));
  AwaitFirstDeletion();
  proto::SafeModeRequest mode;
  mode.set_action(proto::SafeModeRequest::ENTER);
  Must(fs_->admin().SafeMode(mode));
  const size_t left = Keys().size();
  world_.RunFor(kDay / 2);
  EXPECT_EQ(Keys().size(), left);
  EXPECT_THAT(StatusOfExpiry(), HasSubstr("still to be checked today: 1"));
  Reboot(master());
  mode.set_action(proto::SafeModeRequest::LEAVE);
  Must(fs_->admin().SafeMode(mode));
  world_.RunFor(kDay / 2);
  EXPECT_FALSE(HasPath("d"));
}

TEST_F(ExpiryRules, AJumpOfTheClockNeitherHastensNorPausesThem) {
  Must(PutEmpty("k"));
  Must(SetRules({"days: 3"}));
  master().JumpWall(1h);
  world_.RunFor(kDay);
  Reboot(master());
  world_.RunFor(2 * kDay - 10s);
  EXPECT_EQ(Keys(), Names{"k"});
  world_.RunFor(3 * kDay);
  EXPECT_EQ(Keys(), Names{});
}

// The last step of every restore.
Task<bool> MarkAsRestored(Env* env) {
  bool marked = false;
  co_await env->Offload([env, &marked, now = env->WallNanos()] {
    const auto database = MetaDatabase::Open(env, {.dir = "/picket/meta"});
    marked = database && BeginTimeline(database->get(), now);
  });
  co_return marked;
}

TEST_F(ExpiryRules, ARestorePausesThem) {
  Must(PutEmpty("k"));
  Node& node = master();
  cluster_.Stop(node);
  node.Start();
  ASSERT_TRUE(RunTask(world_, node, MarkAsRestored(&node)).value());
  cluster_.Stop(node);
  cluster_.Boot(&node);
  Must(SetRules({"date: 0"}));
  ExpectPauseAndThenExpiry("restored");
}

TEST_F(ExpiryRules, AWalkDoesNotWaitForTheDiskOnTheLoop) {
  PutMany(600, "d/" + std::string(200, 'k'));
  for (int start = 0; start < 2; ++start) Reboot(master());  // the first one keeps its new table in memory
  world_.RunFor(20s);
  Must(SetRules({"date: 0"}));
  master().disk().DropCache(10ms);
  world_.AllowParkedReadsPerStep(8);  // the first seek, which finds out that the disk is needed
  EXPECT_TRUE(world_.RunUntil([this] { return Marks("object_expired") == 600; }, 5min));
  EXPECT_GT(master().disk().cold_reads(), 25);
}

}  // namespace
}  // namespace picket::sim
