// Many names in one request: each gets what it would have got alone, once.
#include "proto/many_names.pb.h"
#include "tests/sim/cluster/fence_scene.h"
#include "tests/support/as_looked_up.h"

namespace picket::sim {
namespace {

using Paths = std::vector<std::string>;
using Statuses = std::vector<Result<proto::FileStatus>>;
using Codes = std::vector<Code>;

class ManyNames : public FenceScene {
 protected:
  ManyNames() {
    for (const auto method : {proto::MKDIR, proto::MKDIR_MANY, proto::STAT, proto::STAT_MANY}) Capture(method);
  }
  static Task<Statuses> Make(FileSystem* fs, Paths paths, bool parents = false) {
    Statuses all(paths.size());
    co_await fs->MkdirMany(paths, parents, 0755, [&all](size_t i, const auto& status) { all[i] = status; });
    co_return all;
  }
  static Task<Statuses> Look(FileSystem* fs, Paths paths) {
    Statuses all(paths.size());
    co_await fs->StatMany(paths, [&all](size_t i, const auto& status) { all[i] = status; });
    co_return all;
  }
  static Paths Numbered(const std::string& prefix, size_t count) {
    Paths paths;
    for (size_t i = 0; i < count; ++i) paths.push_back(prefix + std::to_string(i));
    return paths;
  }
  static Codes CodesOf(const Statuses& all) {
    Codes codes;
    for (const auto& status : all) codes.push_back(CodeOf(status));
    return codes;
  }
  static constexpr Code kOk = Code::kOk;
};

TEST_F(ManyNames, NeighboursShareARequestAndNoTwoARevisionOfCreation) {
  const Paths paths = Numbered("/d", 100);
  const Statuses made = Do(Make(fs_.get(), paths));
  const Statuses seen = Do(Look(fs_.get(), paths));
  EXPECT_EQ(TakeCaptured(proto::MKDIR_MANY).size(), 4u);
  EXPECT_EQ(TakeCaptured(proto::STAT_MANY).size(), 4u);
  EXPECT_EQ(TakeCaptured(proto::MKDIR).size() + TakeCaptured(proto::STAT).size(), 0u);
  std::set<uint64_t> revisions;
  for (size_t i = 0; i < paths.size(); ++i) {
    ASSERT_TRUE(made[i] && seen[i]);
    EXPECT_EQ("/" + made[i]->name(), paths[i]);
    EXPECT_EQ(AsLookedUp(*made[i]), seen[i]->SerializeAsString());
    revisions.insert(made[i]->create_revision());
  }
  // Else one that was renamed would pass for its neighbour in a condition.
  EXPECT_EQ(revisions.size(), paths.size());
}

TEST_F(ManyNames, ANameThatIsTakenKeepsWhatItMeans) {
  ClosedFile(100);
  const uint64_t old = Do(fs_->Mkdir("/old", false, 0700))->inode();
  EXPECT_EQ(CodesOf(Do(Make(fs_.get(), {"/a", "/f", "/old", "/a", "/b"}))),
            (Codes{kOk, Code::kAlreadyExists, Code::kAlreadyExists, Code::kAlreadyExists, kOk}));
  EXPECT_EQ(Do(Make(fs_.get(), {"/c", "/old"}, true))[1]->inode(), old);
  ExpectFile(100);
}

TEST_F(ManyNames, EachGetsWhatItWouldAlone) {
  ClosedFile(100);
  ASSERT_TRUE(Do(fs_->Mkdir("/gone", false, 0755)) && Do(fs_->Remove("/gone", false, false)));  // there is a trash
  const Paths odd{"/.",     "/..",    "/",      "/.snapshot", "/.Trash", "/" + std::string(256, 'x'), "/f/a", "/f/b",
                  "/no/a",  "/no/b",  "near",   "by",         "",        "/.snapshot/a",              "/.snapshot/b",
                  "/.Trash/a", "/.Trash/b", std::string("/a\0b", 4), "/fine"};
  const Codes made = CodesOf(Do(Make(fs_.get(), odd)));
  const Codes seen = CodesOf(Do(Look(fs_.get(), odd)));
  EXPECT_EQ(made.back(), kOk);
  for (size_t i = 0; i + 1 < odd.size(); ++i) {
    EXPECT_NE(made[i], kOk) << odd[i];
    EXPECT_EQ(made[i], CodeOf(Do(fs_->Mkdir(odd[i], false, 0755)))) << odd[i];
    EXPECT_EQ(seen[i], CodeOf(Do(fs_->Stat(odd[i])))) << odd[i];
  }
  EXPECT_EQ(CodesOf(Do(Make(fs_.get(), {"/no/a", "/no/b", "//no//c/", "/no/d/"}, true))), Codes(4, kOk));
}

TEST_F(ManyNames, RightsAndQuotasHold) {
  constexpr Code kNo = Code::kPermissionDenied;
  FileSystem ann(me(), {.master = cluster_.master_endpoint(), .user = "ann"});
  for (const auto& [path, mode] : {std::pair("/shown", 0755), {"/shut", 0766}, {"/shut/x", 0777}, {"/all", 0777}}) {
    ASSERT_TRUE(Do(fs_->Mkdir(path, false, mode)));
  }
  for (const char* directory : {"/shown/", "/shut/", "/shut/x/"}) {
    EXPECT_EQ(CodesOf(Do(Make(&ann, Numbered(directory, 2)))), Codes(2, kNo)) << directory;
  }
  EXPECT_EQ(CodesOf(Do(Look(&ann, {"/shown", "/shut/x", "/shut"}))), (Codes{kOk, kNo, kOk}));
  proto::MkdirManyRequest claims;
  claims.set_directory("/all");
  claims.add_names("d");
  claims.set_owner("bob");
  claims.mutable_caller()->set_user("ann");
  EXPECT_EQ(AskMaster(proto::MKDIR_MANY, claims), kNo);

  proto::QuotaRequest quota;
  quota.set_action(proto::QuotaRequest::SET);
  quota.set_path("/all");
  quota.set_max_names(3);  // itself is one
  ASSERT_TRUE(Do(fs_->Quota(quota)));
  EXPECT_EQ(CodesOf(Do(Make(&ann, Numbered("/all/", 3)))), (Codes{kOk, kOk, Code::kQuotaExceeded}));
}

TEST_F(ManyNames, ALostAnswerIsGivenAgainAlsoByTheNextMaster) {
  LoseAnswers(proto::MKDIR_MANY, "");
  const auto making = Spawn(Make(fs_.get(), Numbered("/d", 40)));
  world_.RunFor(1s);
  Reboot(master(), Node::Death::kPower);
  EXPECT_EQ(CodesOf(Await(making)), Codes(40, kOk));
  EXPECT_EQ(CodesOf(Do(Look(fs_.get(), Numbered("/d", 40)))), Codes(40, kOk));
}

TEST_F(ManyNames, AMasterThatIsAwayIsWaitedForOnce) {
  ASSERT_TRUE(Do(fs_->Connect()));
  master().Pause();
  const Nanos begun = world_.now();
  EXPECT_EQ(CodesOf(Do(Make(fs_.get(), Numbered("/d", 1000)))), Codes(1000, Code::kUnavailable));
  EXPECT_LT(world_.now() - begun, 2 * fs_->options().operation_timeout);
  master().Resume();
}

TEST_F(ManyNames, ARequestHasFewOfThem) {
  proto::StatManyRequest stat;
  proto::MkdirManyRequest mkdir;
  mkdir.set_directory("/");
  for (const std::string& name : Numbered("d", 65)) {
    stat.add_paths("/" + name);
    mkdir.add_names(name);
  }
  EXPECT_EQ(AskMaster(proto::STAT_MANY, stat), Code::kInvalidArgument);
  EXPECT_EQ(AskMaster(proto::MKDIR_MANY, mkdir), Code::kInvalidArgument);
}

}  // namespace
}  // namespace picket::sim
