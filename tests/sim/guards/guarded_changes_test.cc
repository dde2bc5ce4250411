// What an armed guard refuses and allows (I670, I673, I675).
#include <set>

#include "common/base/object_names.h"
#include "master/metadata/txn/fence_rule.h"
#include "proto/acl.pb.h"
#include "proto/buckets.pb.h"
#include "proto/coding.pb.h"
#include "proto/events.pb.h"
#include "proto/explain.pb.h"
#include "proto/fsck.pb.h"
#include "proto/objects.pb.h"
#include "proto/streams.pb.h"
#include "proto/trees.pb.h"
#include "proto/whole_file.pb.h"
#include "tests/sim/guards/guard_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;
using testing::Not;

class GuardedChanges : public GuardScene {
 protected:
  GuardedChanges() {
    ClosedFile(100, 3, "/data/out/f");
    ClosedFile(100, 3, "/free/f");
    EXPECT_EQ(Set(), "ok");
    stale_ = TakeLock();
    held_ = TakeLock();
    other_ = TakeLock("/locks/other");
  }

  template <proto::Method M>
  void ExpectGuarded(const std::string& text, const std::string& of_holder = "ok") {
    tried_.insert(M);
    const std::vector<std::string> verdicts{Try<M>(text), Try<M>(text, other_), Try<M>(text, stale_),
                                            Try<M>(text, held_)};
    EXPECT_THAT(verdicts, testing::ElementsAre("guarded", "guarded", "STALE_LOCK", of_holder)) << text << said_;
  }

  std::string stale_;
  std::string held_;
  std::string other_;
  std::set<proto::Method> tried_;
};

TEST_F(GuardedChanges, EveryGuardedMethodNeedsTheLock) {
  ExpectGuarded<proto::MKDIR>("path: '/data/out/a/b' parents: true");
  ExpectGuarded<proto::MKDIR_MANY>("directory: '/data/out' names: 'm'");
  ExpectGuarded<proto::CREATE>("path: '/data/out/c' holder: 7");
  ExpectGuarded<proto::RECOVER_LEASE>("path: '/data/out/c' wait: true");
  ExpectGuarded<proto::OPEN_FILE>("path: '/data/out/c' mode: RECORD_APPEND holder: 7");
  ExpectGuarded<proto::MAKE_NODE>("path: '/data/out/s' special { kind: SYMLINK target: '/free' }");
  Must<proto::SNAPSHOT>("action: CREATE path: '/data/out/s' name: 'old'");
  ExpectGuarded<proto::RESTORE_ENTRY>("source: '/data/out/.snapshot/old/s' path: '/data/out/restored'");
  ExpectGuarded<proto::LINK>("existing: '/data/out/f' path: '/data/out/l'");
  ExpectGuarded<proto::DELETE>("path: '/data/out/l'");
  ExpectGuarded<proto::DELETE>("path: '/data/out/a' recursive: true");
  ExpectGuarded<proto::RENAME>("from: '/data/out/m' to: '/free/m'");
  ExpectGuarded<proto::RENAME>("from: '/free/m' to: '/data/out' into_directory: true");
  ExpectGuarded<proto::SET_ATTRIBUTES>("path: '/data/out' mode: 511");
  ExpectGuarded<proto::SET_ATTRIBUTES>("path: '/data/out/f' replication: 3 mtime_ns: 0");
  ExpectGuarded<proto::CODING>("path: '/data/out' action: SET_WITH_DEFAULTS defaults { trash_retention_ms: 60000 }");
  ExpectGuarded<proto::ACL>("path: '/data/out/f' action: REMOVE_ALL");
  ExpectGuarded<proto::XATTR>("path: '/data/out/f' action: SET xattr { name: 'user.a' }");
  ExpectGuarded<proto::TRUNCATE>("path: '/data/out/f' length: 0 holder: 7");
  ExpectGuarded<proto::COPY_FILE>("source: '/free/f' create { path: '/data/out/copy' holder: 7 }");
  ExpectGuarded<proto::UPLOAD>("action: BEGIN path: '/data/out/u' from_s3 { bucket_depth: 1 }");
  ExpectGuarded<proto::BUCKET>("action: SET_POLICY path: '/data/out' settings { policy { location: true } }");
  ExpectGuarded<proto::BUCKET>("action: SET_ACL path: '/data/out/f' from_s3 { bucket_depth: 1 }");
  ExpectGuarded<proto::FSCK>("path: '/data/out/f' give_up { inode: 5 }", "CONFLICT");
  for (const char* path : {"/free/x", "/free/y", "/data/out/m/x", "/data/out/m/y"}) Touch(path, held_);
  ExpectGuarded<proto::CONCAT>("target: '/data/out/m/x' sources: '/free/x'");
  ExpectGuarded<proto::CONCAT>("target: '/free/y' sources: '/data/out/m/x' sources: '/data/out/m/y'");

  tried_.insert({proto::RESERVE_FILE, proto::COMMIT_FILE, proto::FILE_BATCH});  // the next test
  for (int number = 1; number < proto::Method_ARRAYSIZE; ++number) {
    const auto method = static_cast<proto::Method>(number);
    EXPECT_TRUE(FenceRule::Of(method).guard != FenceRule::kGuarded || tried_.contains(method))
        << proto::Method_Name(method);
  }
}

TEST_F(GuardedChanges, SmallFilesAreJudgedAtTheirCommit) {
  FileSystem holder = Under(held_);
  EXPECT_EQ(Verdict(Do(fs_->WriteFile("/data/out/a", Buffer::Copy("x"), {}))), "guarded");
  EXPECT_EQ(Verdict(Do(holder.WriteFile("/data/out/a", Buffer::Copy("x"), {}))), "ok");
  AlterRequests<proto::CommitFileRequest>(
      proto::COMMIT_FILE, [](auto& request, Message&) { request.mutable_caller()->clear_sequencers(); });
  EXPECT_EQ(Verdict(Do(holder.WriteFile("/data/out/b", Buffer::Copy("x"), {}))), "guarded");

  const auto copy = [this](const std::string& sequencer) {
    return Must<proto::FILE_BATCH>(
        "copies { mutation { sequence: 1 } source: '/free/f' create { path: '/data/out/c' holder: 7 } }", sequencer);
  };
  EXPECT_THAT(copy("").DebugString(), HasSubstr("is guarded by"));
  EXPECT_THAT(copy(held_).DebugString(), Not(HasSubstr("error")));
}

TEST_F(GuardedChanges, EachStepOfAnUploadNeedsTheLock) {
  const std::string key = "path: '/data/out/u' from_s3 { bucket_depth: 1 }";
  const std::string id = Must<proto::UPLOAD>("action: BEGIN " + key, held_).upload().id();
  EXPECT_EQ(Try<proto::UPLOAD>(fmt::format("action: GET {} id: '{}'", key, id)), "ok");
  ExpectGuarded<proto::CREATE>(fmt::format(
      "path: '/data/out/{}/1' overwrite: true holder: 7 from_s3 {{ bucket_depth: 1 }}", UploadDirectoryName(id)));
  EXPECT_EQ(Try<proto::COPY_FILE>(fmt::format("parts {{}} create {{ {} content_tag {{ upload_id: '{}' }} }}", key, id)),
            "guarded");
  ExpectGuarded<proto::UPLOAD>(fmt::format("action: ABORT {} id: '{}'", key, id));
}

TEST_F(GuardedChanges, APathThatBeginsAtAnInodeIsGuardedToo) {
  const uint64_t file = Touch("/data/out/d/g", held_);
  ExpectGuarded<proto::SET_ATTRIBUTES>(fmt::format("path: 'at:{}' mode: 384", file));
  ExpectGuarded<proto::SET_ATTRIBUTES>(fmt::format("path: 'inode:{}' mode: 384", file));
  ExpectGuarded<proto::DELETE>(fmt::format("path: 'at:{}/g'", Do(fs_->Stat("/data/out/d")).value().inode()));
  EXPECT_EQ(Try<proto::MKDIR>("path: 'at:1/data/out/x'"), "guarded");
  EXPECT_THAT(said_, HasSubstr("'/data/out' is guarded by the lock '/locks/etl'"));
  EXPECT_THAT(said_, HasSubstr("picket lock /locks/etl -- COMMAND"));
}

TEST_F(GuardedChanges, ASharedLockIsNotEnough) {
  const std::string shared = TakeLock("/locks/shared", "SHARED_LOCK");
  ASSERT_EQ(Set("/free", "/locks/shared"), "ok");
  EXPECT_EQ(Try<proto::MKDIR>("path: '/free/d'", shared), "guarded");
}

TEST_F(GuardedChanges, ReadersAndOperatorsNeedNoLock) {
  ExpectFile(100, "/data/out/f");
  Must<proto::MKDIR>("path: '/data/out' parents: true");
  Must<proto::SET_ATTRIBUTES>("path: '/data/out/f' replication: 2");
  Must<proto::CODING>("path: '/data/out' action: SET_WITH_DEFAULTS defaults { replication: 2 }");
  Must<proto::QUOTA>("path: '/data/out' action: SET max_names: 99");
  for (const char* action : {"ALLOW", "CREATE", "LIST", "DIFF", "LIST_OWN", "REMOVE"}) {
    Must<proto::SNAPSHOT>(fmt::format("path: '/data/out' name: 's' action: {}", action));
  }
  Must<proto::SHOW_LEASE>("path: '/data/out/f'");
  Must<proto::SET_ATTRIBUTES>("path: '/data' mode: 493");
  Must<proto::RECOVER_LEASE>("path: '/locks/etl'");
  EXPECT_EQ(Try<proto::MKDIR>("path: '/data/out/d'", held_), "STALE_LOCK");
}

TEST_F(GuardedChanges, ASessionStandsForItsLockUntilThatEnds) {
  const std::string overwrite = "path: '/data/out/f' overwrite: true holder: 7";
  EXPECT_EQ(Try<proto::CLOSE>(SessionOf(Must<proto::CREATE>(overwrite, held_))), "ok");
  const std::string pending = SessionOf(Must<proto::CREATE>(overwrite, held_));
  const std::string stream = SessionOf(Must<proto::CREATE>("path: '/data/out/s' holder: 7", held_));
  Must<proto::RECOVER_LEASE>("path: '/locks/etl'");
  EXPECT_EQ(Try<proto::CLOSE>(pending), "STALE_LOCK");
  EXPECT_EQ(Try<proto::CLOSE_STREAM>("name {" + stream + "}"), "STALE_LOCK");
}

TEST_F(GuardedChanges, NoFileInTheTreeIsLocked) {
  EXPECT_EQ(Try<proto::OPEN_FILE>("path: '/data/out/f' mode: EXCLUSIVE lock: true holder: 7", held_), "unbound");
}

TEST_F(GuardedChanges, PinnedPathsStayEvenForTheHolder) {
  std::vector<std::string> verdicts;
  for (const std::string path : {"/data", "/locks", "/locks/etl", "/data/out"}) {
    verdicts.push_back(Move(path, "/free/moved", held_));
    verdicts.push_back(Try<proto::DELETE>("recursive: true path: '" + path + "'", held_));
  }
  EXPECT_THAT(said_, HasSubstr("guard the parent"));
  Must<proto::DELETE>("path: '/data/out/f'", held_);
  verdicts.insert(verdicts.end(),
                  {
                      Try<proto::DELETE>("path: '/data/out'", held_),
                      Try<proto::DELETE>("path: '/data/out' from_s3 { bucket_depth: 1 }", held_),
                      Try<proto::RENAME>("from: '/free' to: '/data/out' replace_empty_directory: true", held_),
                      Try<proto::DELETE>("path: '/locks/etl'"),
                      Try<proto::RENAME>("from: '/free/f' to: '/locks/etl' overwrite: true"),
                      Try<proto::CREATE>("path: '/locks/etl' overwrite: true holder: 7"),
                      Try<proto::MAKE_NODE>("path: '/locks/etl' overwrite: true"),
                      Try<proto::LINK>("existing: '/free/f' path: '/locks/etl' overwrite: true"),
                      Try<proto::CONCAT>("target: '/free/f' sources: '/locks/etl'"),
                      Link("/locks/etl", "/free/l"),
                  });
  EXPECT_THAT(verdicts, testing::Each("pinned"));
  EXPECT_EQ(Try<proto::DELETE>("path: '/data'"), "NOT_EMPTY");
  EXPECT_EQ(Try<proto::CREATE>("path: '/locks/etl' holder: 7"), "ALREADY_EXISTS");
}

TEST_F(GuardedChanges, NoAnswerOrLogShowsTheSequencer) {
  Must<proto::CREATE>("path: '/data/out/c' holder: 7", held_);
  std::string shown;
  for (const std::string& sequencer : {std::string(), stale_}) {
    Try<proto::MKDIR>("path: '/data/out/d'", sequencer);
    shown += said_;
  }
  EXPECT_EQ(Try<proto::OPEN_FILE>("path: '/locks/etl' mode: EXCLUSIVE lock: true holder: 9"), "LEASE_CONFLICT");
  shown += said_;
  for (const std::string path : {"'/locks/etl'", "'/data/out/c'"}) {
    shown += Must<proto::GUARD>("path: " + path).SerializeAsString();
    shown += Must<proto::GET_FILE>("path: " + path).SerializeAsString();
    shown += Must<proto::SHOW_LEASE>("path: " + path).SerializeAsString();
    shown += Must<proto::EXPLAIN>("subject: " + path).SerializeAsString();
  }
  shown += Must<proto::LIST_LEASES>("").SerializeAsString();
  shown += Must<proto::EVENTS>("").SerializeAsString();
  shown += Do(fs_->CheckSequencer(stale_)).value().SerializeAsString();
  world_.RunFor(2s);
  shown += master().disk().Contents(kAuditFile).value_or("");
  const proto::Sequencer lock = ParseSequencer(held_).value();
  EXPECT_THAT(shown, testing::AllOf(Not(HasSubstr(held_)), Not(HasSubstr(lock.signature()))));
  EXPECT_THAT(shown, HasSubstr(fmt::format(R"("under_lock":"/locks/etl","lock_generation":"{}","op":"CREATE")",
                                           Generation(lock.generation()).ToString())));
  EXPECT_THAT(shown, HasSubstr("/data/out, with the lock /locks/etl (held by"));
}

}  // namespace
}  // namespace picket::sim
