// The watch of the namespace (I159), on a whole cluster.
#include <fmt/format.h>

#include <string>
#include <vector>

#include "client/core/metadata_backup.h"
#include "master/tools/restore.h"
#include "proto/watch.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

using WatchLines = std::vector<std::string>;

class Watching : public Scene {
 protected:
  explicit Watching(const MasterOptions& options = {}) : Scene(3, 11, options), start_(Now()) {}

  using Request = WatchQuery;
  static WatchLines LinesOf(const proto::WatchResponse& page) {
    WatchLines lines;
    for (const proto::WatchEvent& event : page.events()) {
      const bool overwrite = (event.flags() & proto::WatchEvent::OVERWRITE) != 0;
      lines.push_back(fmt::format("{} {}{}{}", proto::WatchEvent::Kind_Name(event.kind()), event.path(),
                                  event.to().empty() ? "" : " " + event.to(), overwrite ? " !" : ""));
    }
    return lines;
  }
  Result<proto::WatchResponse> Ask(const WatchQuery& request, const std::string& user = "") {
    if (user.empty()) return Do(fs_->Watch(request));
    FileSystem other = fs_->As({user, "", {}});
    return Do(other.Watch(request));
  }
  std::string Now() { return Ask(Request("/", false, "")).value().cursor(); }
  Code CodeFrom(const std::string& cursor) { return CodeOf(Ask(Request("/", true, cursor))); }
  // All events after the cursor.
  proto::WatchResponse After(const std::string& cursor, const std::string& path = "/", bool recursive = true,
                             const std::string& user = "") {
    proto::WatchResponse all;
    all.set_cursor(cursor);
    do {
      const auto page = Ask(Request(path, recursive, all.cursor()), user);
      EXPECT_TRUE(page) << page.error().ToString();
      if (!page) break;
      all.MergeFrom(*page);
    } while (all.revision() < all.newest_revision());
    return all;
  }
  // Those since the last call.
  WatchLines News() {
    const proto::WatchResponse all = After(start_);
    start_ = all.cursor();
    return LinesOf(all);
  }
  template <class T>
  T OnMaster(Task<T> task) {
    return RunTask(world_, master(), std::move(task)).value();
  }
  void Mkdir(const std::string& path, uint32_t mode = 0755) { ASSERT_TRUE(Do(fs_->Mkdir(path, true, mode))); }
  void Move(const std::string& from, const std::string& to) { ASSERT_TRUE(Do(fs_->Rename(from, to, true))); }
  void Put(const std::string& path, size_t size) {
    ASSERT_TRUE(Do(fs_->WriteFile(path, Buffer::Copy(std::string(size, 'x')), {.overwrite = true})));
  }

  std::string start_;
};

TEST_F(Watching, EveryChangeOfANameIsAnEvent) {
  Mkdir("/a/b");
  Mkdir("/a/b");
  EXPECT_FALSE(Do(fs_->Mkdir("/a/b", false, 0755)));
  const std::vector<std::string> many{"/a/x", "/a/b", "/a/y"};
  me().Spawn(fs_->MkdirMany(many, false, 0755, [](size_t, const auto&) {}));
  world_.RunFor(1s);
  EXPECT_EQ(News(), (WatchLines{"CREATE /a", "CREATE /a/b", "CREATE /a/x", "CREATE /a/y"}));

  Move("/a", "/c");
  ASSERT_TRUE(Do(fs_->SetMode("/", 0777)));
  proto::XattrRequest xattr;
  xattr.set_action(proto::XattrRequest::SET);
  xattr.set_path("/c");
  xattr.mutable_xattr()->set_name("user.a");
  ASSERT_TRUE(Do(fs_->Xattr(xattr)));
  proto::SnapshotRequest snapshot;
  snapshot.set_path("/c");
  snapshot.set_name("s");
  for (const auto action : {proto::SnapshotRequest::CREATE, proto::SnapshotRequest::REMOVE}) {
    snapshot.set_action(action);
    ASSERT_TRUE(Do(fs_->Snapshot(snapshot)));
  }
  EXPECT_EQ(News(), (WatchLines{"RENAME /a /c", "ATTRIBUTES /", "ATTRIBUTES /c", "CREATE /c/.snapshot/s",
                                "DELETE /c/.snapshot/s"}));

  ASSERT_TRUE(Do(fs_->Remove("/c", true, true)));
  world_.RunFor(1min);  // the tree is taken apart
  EXPECT_EQ(News(), (WatchLines{"DELETE /c"}));
}

TEST_F(Watching, EveryWayToWriteAFileEndsInAnEvent) {
  world_.RunFor(1min);  // safe mode is over, so small files are stored whole
  for (int i = 0; i < 3; ++i) Put("/w", 10);
  EXPECT_EQ(News(), (WatchLines{"CREATE /w", "CLOSE /w", "CREATE /w !", "CLOSE /w", "CREATE /w !", "CLOSE /w"}));

  OpenFile(1000);
  EXPECT_EQ(News(), (WatchLines{"CREATE /f"}));
  Recover();
  EXPECT_EQ(After(start_).events(0).length(), 1000U);
  EXPECT_EQ(News(), (WatchLines{"CLOSE /f"}));
  Append();
  ASSERT_TRUE(Close());
  ASSERT_TRUE(Do(fs_->Truncate("/f", 5, {})));
  EXPECT_EQ(News(), (WatchLines{"CLOSE /f", "TRUNCATE /f"}));

  Create({.overwrite = true});
  EXPECT_EQ(News(), WatchLines()) << "an overwrite appears when it is closed";
  ASSERT_TRUE(Close());
  Create({}, "/g");
  Move("/g", "/w");
  ASSERT_TRUE(Do(writer_->Abandon()));
  EXPECT_EQ(News(), (WatchLines{"CREATE /f !", "CLOSE /f", "CREATE /g", "RENAME /g /w !", "DELETE /w"}));

  Put("/empty", 0);
  Put("/tail", 10);
  News();
  ASSERT_TRUE(Do(fs_->Concat("/empty", {"/tail"}, {})));
  EXPECT_EQ(News(), (WatchLines{"DELETE /tail", "CLOSE /empty"}));
}

TEST_F(Watching, APathCoversItsEntriesAndItsAncestorsMoves) {
  Mkdir("/a/b/c/d");
  Mkdir("/a/bb");
  ASSERT_TRUE(Do(fs_->SetMode("/a", 0700)));
  Move("/a/bb", "/a/b/in");
  Move("/a", "/z");
  Move("/z", "/a");
  ASSERT_TRUE(Do(fs_->Remove("/a", true, true)));
  WatchLines expected{"CREATE /a/b",  "CREATE /a/b/c", "RENAME /a/bb /a/b/in",
                      "RENAME /a /z", "RENAME /z /a",  "DELETE /a"};
  EXPECT_EQ(LinesOf(After(start_, "/a/b", false)), expected);
  expected.insert(expected.begin() + 2, "CREATE /a/b/c/d");
  EXPECT_EQ(LinesOf(After(start_, "//a/b/", true)), expected);
  EXPECT_EQ(After(start_, "/other").cursor(), Now()) << "the cursor advances without events";
}

TEST_F(Watching, EveryCursorResumesExactlyAfterItsEventAlsoAfterRestarts) {
  Mkdir("/a/b/c");
  Reboot(master());
  Mkdir("/d/e/f");
  const proto::WatchResponse all = After(start_);
  WatchLines rest = LinesOf(all);
  ASSERT_EQ(rest.size(), 6U);
  Reboot(master(), Node::Death::kPower);
  for (const proto::WatchEvent& event : all.events()) {
    rest.erase(rest.begin());
    EXPECT_EQ(LinesOf(After(event.cursor())), rest) << event.cursor();
  }
  EXPECT_EQ(After(std::to_string(all.events(0).revision())).events_size(), 3);
}

TEST_F(Watching, ARevisionThatExceedsAResponseComesInPages) {
  std::string path;
  for (int i = 0; i < 1024; ++i) path += "/abcdefg";
  Mkdir(path);
  EXPECT_TRUE(Ask(Request("/", true, start_)).value().partial());
  const proto::WatchResponse all = After(start_);
  ASSERT_EQ(all.events_size(), 1024);
  for (int i = 0; i < 1024; ++i) ASSERT_EQ(all.events(i).path(), path.substr(0, static_cast<size_t>(i + 1) * 8));
}

TEST_F(Watching, ALongPollEndsWithTheFirstEventOrInTime) {
  Mono begun = me().Now();
  EXPECT_EQ(Ask(Request("/a", true, start_, 60'000)).value().events_size(), 0);
  EXPECT_GT(me().Now() - begun, 9s);
  EXPECT_LT(me().Now() - begun, 11s);

  begun = me().Now();
  const auto waiting = Spawn(fs_->Watch(Request("/a", true, start_, 10'000)));
  for (const char* path : {"/other", "/a"}) {
    world_.RunFor(1s);
    EXPECT_FALSE(waiting->value.has_value());
    Mkdir(path);
  }
  EXPECT_EQ(LinesOf(Await(waiting).value()), WatchLines{"CREATE /a"});
  EXPECT_LT(me().Now() - begun, 3s);
}

TEST_F(Watching, AChangeThatDoesNotBecomeDurableIsNoEvent) {
  const auto waiting = Spawn(fs_->Watch(Request("/", true, start_, 10'000)));
  world_.RunFor(1s);
  master().disk().faults.fail_writes = true;
  EXPECT_FALSE(Do(fs_->Mkdir("/lost", false, 0755)));
  const auto told = Await(waiting);
  EXPECT_TRUE(!told || told->events().empty());
  master().disk().faults = {};
  Reboot(master());
  Mkdir("/kept");
  EXPECT_EQ(News(), WatchLines{"CREATE /kept"});
}

TEST_F(Watching, ACursorOfALostHistoryIsRefused) {
  Mkdir("/kept");
  const std::string kept = Now();
  FileSystemOptions options;
  options.master = cluster_.master_endpoint();
  ASSERT_TRUE(OnMaster(BackupMetadata(&master(), options, "/backup", false)));
  Mkdir("/lost/a");
  const proto::WatchResponse lost = After(kept);
  std::string other_nonce = kept;
  char& digit = other_nonce[other_nonce.find('-') + 1];
  digit = digit == '0' ? '1' : '0';

  for (Node* node : cluster_.servers()) node->Pause();  // they would notice the rollback, and stop the master
  ASSERT_TRUE(OnMaster(SaveClusterSecret(&master().fs(), "/secret", cluster_.secret())));
  ASSERT_TRUE(OnMaster(RestoreMaster(&master(), {"/backup", "/restored", "/secret"})));
  master().Crash(Node::Death::kProcess);
  MasterOptions restored{.dir = "/restored", .listen = cluster_.master_endpoint(), .cache_bytes = 1 << 20};
  restored.superuser = fs_->call().user;
  master().Start([restored](Env& env) { return std::make_unique<Running<Master>>(env, restored); });
  ASSERT_TRUE(OnMaster(master().As<Master>()->Start()));
  ASSERT_TRUE(Do(fs_->admin().SetSafeMode(proto::SafeModeRequest::FORCE_EXIT)));
  for (int i = 0; i < 10; ++i) Mkdir(fmt::format("/new{}", i));  // the same revisions again
  for (const std::string& cursor : {lost.events(0).cursor(), lost.cursor(), other_nonce, std::string("99999")}) {
    EXPECT_EQ(CodeFrom(cursor), Code::kHistoryLost) << cursor;
  }
  EXPECT_EQ(After(kept).events_size(), 10);
  EXPECT_EQ(After(start_).events(0).path(), "/kept");
}

TEST_F(Watching, MalformedRequestsAreRefused) {
  for (const std::string& cursor : WatchLines{"x", "-1", "1-", "1-2-3", "1 ", "99999999999999999999", start_ + "-",
                                              start_ + "-1-1", start_.substr(0, start_.rfind('-'))}) {
    EXPECT_EQ(CodeFrom(cursor), Code::kInvalidArgument) << cursor;
  }
  EXPECT_EQ(CodeOf(Ask(Request("relative", true, ""))), Code::kInvalidArgument);
}

TEST_F(Watching, AUserSeesWhatItMayListNow) {
  Mkdir("/public");
  Mkdir("/private", 0700);
  Mkdir("/later", 0700);
  Mkdir("/gone");
  start_ = Now();
  for (const char* path : {"/public/a", "/private/b", "/later/c", "/gone/d"}) Mkdir(path);
  Move("/public/a", "/private/a");
  Move("/private/b", "/public/b");
  ASSERT_TRUE(Do(fs_->Remove("/gone", true, true)));
  ASSERT_TRUE(Do(fs_->SetMode("/later", 0755)));
  EXPECT_EQ(LinesOf(After(start_, "/", true, "bob")),
            (WatchLines{"CREATE /public/a", "CREATE /later/c", "DELETE /public/a", "CREATE /public/b", "DELETE /gone",
                        "ATTRIBUTES /later"}));
  EXPECT_EQ(CodeOf(Ask(Request("/private", true, start_), "bob")), Code::kPermissionDenied);
}

TEST_F(Watching, NoEventGivesAwayANameInAPrivateDirectory) {
  Mkdir("/private", 0700);
  Mkdir("/home", 0711);
  start_ = Now();
  Mkdir("/private/secret/a");
  Move("/private/secret", "/shown");
  Mkdir("/home/bob/b");
  EXPECT_EQ(LinesOf(After(start_, "/", true, "bob")), WatchLines{"CREATE /shown"});
  EXPECT_EQ(LinesOf(After(start_, "/home/bob", true, "bob")), (WatchLines{"CREATE /home/bob", "CREATE /home/bob/b"}));
}

class WatchingBriefly : public Watching {
 protected:
  WatchingBriefly() : Watching(Brief()) {}
  static MasterOptions Brief() {
    MasterOptions options;
    options.trash_retention = 10s;
    options.watch_retention = 5min;
    options.watch_retention_size = 4096;
    return options;
  }
};

TEST_F(WatchingBriefly, TheTrashIsADeleteAndACreate) {
  Mkdir("/a");
  News();
  const std::string trashed = Do(fs_->Remove("/a", true, false)).value();
  EXPECT_EQ(News(), (WatchLines{"CREATE /.Trash", "CREATE " + trashed.substr(0, trashed.rfind('/')), "DELETE /a",
                                "CREATE " + trashed}));
  world_.RunFor(2min);
  EXPECT_EQ(News(), WatchLines{"DELETE " + trashed});
}

TEST_F(WatchingBriefly, OldEventsExpire) {
  Mkdir("/a/b");
  const proto::WatchResponse old = After(start_);
  world_.RunFor(4min);
  Mkdir("/c");
  EXPECT_EQ(CodeFrom(start_), Code::kOk);
  world_.RunFor(2min);
  Reboot(master());
  const auto refused = Ask(Request("/", true, start_));
  ASSERT_EQ(CodeOf(refused), Code::kCompacted);
  EXPECT_EQ(refused.error().mark, old.events(1).revision());
  EXPECT_EQ(CodeFrom(old.events(0).cursor()), Code::kCompacted);
  const proto::WatchResponse young = After(old.events(1).cursor());
  ASSERT_EQ(LinesOf(young), WatchLines{"CREATE /c"});
  world_.RunFor(10min);
  EXPECT_EQ(CodeFrom(young.events(0).cursor()), Code::kOk) << "nothing has happened since";
}

TEST_F(WatchingBriefly, TheOldestEventsGiveWayToTheSizeLimit) {
  for (int i = 0; i < 60; ++i) {
    Mkdir(fmt::format("/{:0200}", i));
    if (i == 10) Reboot(master());
  }
  world_.RunFor(5s);
  const auto refused = Ask(Request("/", true, start_));
  ASSERT_EQ(CodeOf(refused), Code::kCompacted);
  const proto::WatchResponse kept = After(std::to_string(refused.error().mark));
  EXPECT_EQ(kept.events_size(), 16) << "of about 250 bytes each";
  EXPECT_EQ(kept.events().rbegin()->path(), fmt::format("/{:0200}", 59));
}

}  // namespace
}  // namespace picket::sim
