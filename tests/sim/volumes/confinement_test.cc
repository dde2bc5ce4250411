// The attachment of a volume reaches nothing else (I1003), with and without TLS.
#include <map>
#include <set>

#include "common/rpc/error_proto.h"
#include "master/metadata/store/keys.h"
#include "proto/links.pb.h"
#include "proto/many_names.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/trees.pb.h"
#include "tests/sim/volumes/volume_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

struct ConfinedSample {
  proto::Method method;
  // $D: the target directory, $F: its closed file, $I: that file's inode, $P: its place in a snapshot, $O: its open
  // file, $S and $G: that session and its chunk, $J and $N: its inode and generation, $H: the inode of $D, $A: the
  // revision of the snapshot, $T: the attachment of their writer, $V: the directory of the mount.
  const char* request;
  // Otherwise it is answered, but with nothing about the target.
  bool refused = true;
};

const std::vector<ConfinedSample>& ConfinedSamples() {
  using enum proto::Method;
  static const std::vector<ConfinedSample> kSamples = {
      {STAT, "path: '$F'"},
      {STAT, "path: '$D/missing'"},
      {STAT, "path: '$F/below'"},
      {STAT, "path: '$P'"},
      {STAT_MANY, "paths: '$F' paths: '$D/missing' paths: '$P'", false},
      {NAME_LEASE, "root: $H wish: RETURN", false},
      {ACCESS, "path: '$F' rights: 4"},
      {LIST, "path: '$D'"},
      {LIST, "path: '$D/.snapshot'"},
      {GET_FILE, "path: '$F'"},
      {GET_FILE, "path: '$P'"},
      {GET_FILE, "inode: $I"},
      {GET_FILE, "inode: $I as_of: $A"},
      {GET_FILE, "inode: $J"},
      {STAT_FILE_SYSTEM, "path: '$D'"},
      {SHOW_LEASE, "path: '$O'"},
      {ACL, "action: GET path: '$F'"},
      {ACL, "action: MODIFY path: '$F' acl { entries { type: USER name: 'eve' rights: 4 } }"},
      {XATTR, "action: GET path: '$F'"},
      {XATTR, "action: SET path: '$F' xattr { name: 'user.a' }"},
      {SET_ATTRIBUTES, "path: '$F' mode: 0777"},
      {SET_ATTRIBUTES, "path: '$D' owner: 'eve'"},
      {LOCK_RANGE, "inode: $I lock { type: EXCLUSIVE }"},
      {TEST_LOCK, "inode: $I lock { type: EXCLUSIVE }"},
      {OPEN_FILE_REPORT, "files { inode: $I length: 99 held: true } files { inode: $H mount_root: true }", false},
      {RELEASE_KEPT, "inodes: $I", false},
      {RENEW, "holder: 7 sessions { inode: $J generation: $N }", false},
      {FIND_STREAM, "name { $S }"},
      {FIND_STREAM, "name { $S } room {}"},
      {FIND_STREAM, "name { holder: 7 first_generation: $N }"},
      {FIND_STREAM, "name { holder: 7 path: '$O' }"},
      {PUBLISH_LENGTH, "name { $S } length: 1"},
      {PUBLISH_LENGTH, "name { $S } length: 1 extends: true"},
      {REFRESH_TOKEN, "$S $G"},
      {GRANT, "$S $G"},
      {ADD_CHUNK, "$S index: 1"},
      {COMMIT_SEAL, "$S $G drop_empty: true"},
      {CLOSE, "$S"},
      {RECOVER_LEASE, "path: '$O'"},
      {MKDIR, "path: '$D/new'"},
      {MKDIR, "path: '$D/a/b' parents: true"},
      {CREATE, "path: '$D/new2' holder: 8"},
      {MAKE_NODE, "path: '$D/new3'"},
      {LINK, "existing: '$F' path: '$V/link'"},
      {LINK, "existing: '$V/own' path: '$D/link'"},
      {RESTORE_ENTRY, "source: '$P' path: '$V/restored'"},
      {RESTORE_ENTRY, "source: '$V/.snapshot/s/own' path: '$D/restored'"},
      {TRUNCATE, "path: '$F' holder: 8"},
      {OPEN_FILE, "path: '$F' mode: EXCLUSIVE holder: 8"},
      {OPEN_FILE, "path: '$D/new4' mode: EXCLUSIVE create: true holder: 8"},
      {CREATE, "path: '$F' overwrite: true holder: 8"},
      {RENAME, "from: '$F' to: '$V/moved'"},
      {RENAME, "from: '$V/own' to: '$D/moved'"},
      {RENAME, "from: '$V/own' to: '$D' into_directory: true"},
      {DELETE, "path: '$F' skip_trash: true"},
      {DELETE, "path: '$D' recursive: true"},
      {DETACH, "attachment: $T"},
  };
  return kSamples;
}

std::vector<proto::Method> MethodsOfClients() {
  std::vector<proto::Method> methods = {
#define ROW(name, ...) proto::name,
#include "common/rpc/methods.def"
  };
  std::erase_if(methods,
                [](proto::Method method) { return (MethodRule::Of(method).at_master & MethodRule::kClients) == 0; });
  return methods;
}

// The parameter says whether the cluster is a secure group.
class Confinement : public VolumeScene, public testing::WithParamInterface<bool> {
 protected:
  using Values = std::map<char, std::string>;

  Confinement() : VolumeScene(GetParam() ? Setup::kSecureGroup : Setup::kSingleMaster), host_(NewHost("node1")) {
    EXPECT_EQ(Volume(ann_, "GRANT", "v", "id: 'pod' host: 'node1'"), "ok");
    mount_ = Attach(host_, Claim("v", "pod", "granted: true"));
    Put(mount_, "/volumes/v/data/own", "own");
    Snapshot("CREATE", "s");
  }

  // Fills a new directory. Returns the values for each way to name it and its files.
  std::vector<Values> Furnish(const Actor& writer, const std::string& directory) {
    Must<proto::MKDIR>(writer, fmt::format("path: '{}' mode: 0777 owner: '{}'", directory, writer.user));
    const uint64_t file = Put(writer, directory + "/secret", "secret");
    Must<proto::SNAPSHOT>(admin_, fmt::format("action: CREATE path: '{}' name: 's'", directory));
    const std::string past = directory + "/.snapshot/s/secret";
    const Session session = BeginFile(writer, directory + "/open");
    const uint64_t top = InodeOf(directory);
    const Values common = {{'I', std::to_string(file)},
                           {'H', std::to_string(top)},
                           {'J', std::to_string(session.token.inode())},
                           {'N', std::to_string(session.token.generation())},
                           {'A', std::to_string(Must<proto::STAT>(admin_, "path: '" + past + "'").status().as_of())},
                           {'T', std::to_string(writer.attachment)},
                           {'S', session.name},
                           {'G', session.chunk},
                           {'V', "/volumes/v/data"}};
    std::vector<Values> all;
    for (const std::string prefix : {"", "at:", "inode:"}) {
      const auto name = [&](uint64_t inode, const std::string& path) {
        return prefix.empty() ? path : prefix + std::to_string(inode);
      };
      Values& values = all.emplace_back(common);
      values['D'] = name(top, directory);
      values['F'] = name(file, directory + "/secret");
      values['O'] = name(session.token.inode(), directory + "/open");
      values['P'] = values['D'] + "/.snapshot/s/secret";
    }
    return all;
  }

  static std::string Expand(std::string text, const Values& values) {
    for (size_t at = text.find('$'); at != std::string::npos; at = text.find('$', at)) {
      text.replace(at, 2, values.at(text[at + 1]));
    }
    return text;
  }

  std::map<std::string, std::string> Rows() {
    std::map<std::string, std::string> rows;
    for (const std::string_view table : {keys::kInodes, keys::kDentries, keys::kSessions, keys::kChunks, keys::kGuards,
                                         keys::kQuotas, keys::kAttachments, keys::kRangeLocks, keys::kXattrs}) {
      const auto keep = [&rows](std::string_view key, std::string_view value) { rows.emplace(key, value); };
      EXPECT_TRUE(store().Scan(table, "", SIZE_MAX, keep));
    }
    return rows;
  }

  void ExpectOutOfReach(const Actor& writer, const std::string& directory) {
    const std::vector<Values> forms = Furnish(writer, directory);
    world_.RunFor(2s);
    const auto before = Rows();
    for (const Values& values : forms) {
      for (const ConfinedSample& sample : ConfinedSamples()) {
        const std::string text = Expand(sample.request, values);
        SCOPED_TRACE(proto::Method_Name(sample.method) + " " + text);
        const auto reply = Send(mount_, sample.method, text);
        if (sample.refused || !reply) {
          EXPECT_EQ(Verdict(reply), "outside") << said_;
        } else if (proto::OpenFileReportResponse report; sample.method == proto::OPEN_FILE_REPORT) {
          EXPECT_TRUE(report.ParseFromString(reply->body) && report.changed().empty());
        } else if (proto::RenewResponse renewal; sample.method == proto::RENEW) {
          EXPECT_TRUE(renewal.ParseFromString(reply->body) && renewal.lost_inodes_size() == 1);
        } else if (proto::ManyNamesResponse many; sample.method == proto::STAT_MANY) {
          EXPECT_TRUE(many.ParseFromString(reply->body) && many.outcomes_size() == 3);
          for (const auto& outcome : many.outcomes()) EXPECT_EQ(VerdictOf(FromProto(outcome.error())), "outside");
        }
      }
    }
    EXPECT_TRUE(Rows() == before) << "a row has changed";
  }

  Actor host_;
  Actor mount_;
};

INSTANTIATE_TEST_SUITE_P(, Confinement, testing::Bool(),
                         [](const auto& secure) { return secure.param ? "Secure" : "Plaintext"; });

TEST(ConfinedMethods, EachOneThatAMountMaySendHasASample) {
  for (const proto::Method method : MethodsOfClients()) {
    if (method == proto::RENEW_ATTACHMENT) continue;  // it names nothing but its caller
    EXPECT_EQ(std::ranges::count(ConfinedSamples(), method, &ConfinedSample::method) > 0,
              MethodRule::Of(method).Has(MethodRule::kInVolume))
        << proto::Method_Name(method);
  }
}

TEST_P(Confinement, EveryOtherMethodIsRefused) {
  std::set<std::string> without_caller;
  for (const proto::Method method : MethodsOfClients()) {
    const MethodRule rule = MethodRule::Of(method);
    if (rule.Has(MethodRule::kInVolume) || (rule.Has(MethodRule::kTlsOnly) && !GetParam())) continue;
    if (RequestTypeOf(method).FindFieldByName("caller") == nullptr) {
      without_caller.insert(proto::Method_Name(method));
      continue;
    }
    const std::string verdict = Try(mount_, method);
    // An earlier check refuses a host, or a request without the cluster's secret.
    const bool for_hosts = (rule.at_master & MethodRule::kHosts) != 0 && !rule.NeedsSecret(ServerKind::kMaster);
    if (verdict != "PERMISSION_DENIED" || for_hosts)
      EXPECT_EQ(verdict, "outside") << proto::Method_Name(method) << said_;
  }
  // These cannot be sent under an attachment, so a host gains nothing from one.
  EXPECT_THAT(without_caller, testing::IsSubsetOf({"AWAIT_ACTIVE", "CHECK_CREDENTIAL", "CHECK_SEQUENCER",
                                                   "CLUSTER_REPORT", "CLUSTER_STATUS", "ENABLE_SECURITY", "ENROL",
                                                   "GROUP_STATUS", "HELLO", "JOIN_CLUSTER", "MACHINE_ADMIN",
                                                   "RENEW_CERTIFICATE", "SECURITY_ADMIN", "WHO_AM_I"}));
}

TEST_P(Confinement, AnOrdinaryDirectoryIsOutOfReach) { ExpectOutOfReach(Attach(ann_, ""), "/out/d"); }

TEST_P(Confinement, AnotherVolumeOfTheSameHostIsOutOfReach) {
  NewVolume("w");
  ASSERT_EQ(Volume(ann_, "GRANT", "w", "id: 'pod' host: 'node1'"), "ok");
  ExpectOutOfReach(Attach(host_, Claim("w", "pod", "granted: true")), "/volumes/w/data/d");
}

TEST_P(Confinement, NoSampleIsRefusedInsideTheVolume) {
  const Values values = Furnish(mount_, "/volumes/v/data/d").front();
  for (const ConfinedSample& sample : ConfinedSamples()) {
    const std::string text = Expand(sample.request, values);
    EXPECT_NE(CodeOf(Send(mount_, sample.method, text)), Code::kPermissionDenied) << text << ": " << said_;
  }
}

TEST_P(Confinement, ThePathToTheVolumeAndItsLockAreOutOfReach) {
  for (const char* path : {"/", "/volumes", "/volumes/v", "/volumes/v/lock", "/volumes/v/new", "/volumes/missing"}) {
    const std::string text = fmt::format("path: '{}'", path);
    EXPECT_EQ(Try(mount_, proto::STAT, text), "outside") << path;
    EXPECT_EQ(Try(mount_, proto::SET_ATTRIBUTES, text + " mode: 0777"), "outside") << path;
  }
  for (const std::string& path : {std::string("/volumes/v/data/../lock"), fmt::format("at:{}/..", mount_.volume)}) {
    EXPECT_EQ(Try(mount_, proto::STAT, "path: '" + path + "'"), "INVALID_ARGUMENT") << path;
  }
  EXPECT_EQ(Try(mount_, proto::DELETE, "path: '/volumes/v/data' recursive: true"), "pinned");
  EXPECT_EQ(Try(mount_, proto::RENAME, "from: '/volumes/v/data' to: '/volumes/v/data/d'"), "pinned");
}

TEST_P(Confinement, ItsOwnSessionReachesNoOtherChunk) {
  const Session own = BeginFile(mount_, "/volumes/v/data/open");
  const Session open = BeginFile(ann_, "/out/open");
  Put(ann_, "/out/sealed", "secret");
  const auto file = Must<proto::GET_FILE>(ann_, "path: '/out/sealed'");
  ASSERT_EQ(file.chunks_size(), 1);
  const std::string sealed = fmt::format("chunk: {} version: {}", file.chunks(0).chunk(), file.chunks(0).version());
  world_.RunFor(2s);
  const auto before = Rows();
  for (const std::string& chunk : {open.chunk, sealed}) {
    const std::string text = own.name + " " + chunk;
    EXPECT_NE(Try(mount_, proto::REFRESH_TOKEN, text), "ok");
    EXPECT_NE(Try(mount_, proto::GRANT, text), "ok");
    EXPECT_NE(Try(mount_, proto::GRANT, text + " reopen: true"), "ok");
    EXPECT_NE(Try(mount_, proto::COMMIT_SEAL, text + " drop_empty: true"), "ok");
  }
  EXPECT_TRUE(Rows() == before) << "a row has changed";
}

TEST_P(Confinement, AnAttachmentCannotNameAnotherVolume) {
  NewVolume("w");
  const uint64_t other = Info("w").inode();
  const std::string stat = "path: '/volumes/w/data'";
  const uint64_t plain = Attach(host_, "").attachment;
  EXPECT_EQ(Try({host_.node, "node1", mount_.attachment, other}, proto::STAT, stat), "outside");
  EXPECT_EQ(Try({host_.node, "node1", plain, other}, proto::STAT, stat), "outside");
  EXPECT_EQ(Try({host_.node, "node1", 0, other}, proto::STAT, stat), "STALE_ATTACHMENT");
  EXPECT_EQ(CodeOf(Send({host_.node, "node1", mount_.attachment, 0}, proto::STAT, "path: '/out'")),
            Code::kPermissionDenied);
}

TEST_P(Confinement, ACloneReadsOnlyItsSource) {
  const uint64_t outside = Put(bob_, "/out/secret", "secret");
  const uint64_t own = InodeOf("/volumes/v/data/own");
  Snapshot("CREATE", "t");
  const uint64_t as_of = Must<proto::STAT>(ann_, "path: '/volumes/v/data/.snapshot/t'").status().as_of();
  NewVolume("copy", "source_volume: 'v' source_snapshot: 't'");
  const Actor filler = Attach(ann_, Claim("copy", "filler", "clones: true"));
  EXPECT_EQ(Content(filler, "/volumes/v/data/.snapshot/t/own"), "own");
  EXPECT_EQ(Try(filler, proto::GET_FILE, fmt::format("inode: {} as_of: {}", own, as_of)), "ok");
  EXPECT_EQ(Try(filler, proto::GET_FILE, fmt::format("inode: {} as_of: {}", outside, as_of)), "outside");
  EXPECT_EQ(Content(filler, "/volumes/v/data/.snapshot/s/own"), "outside");
  EXPECT_EQ(Content(filler, "/volumes/v/data/own"), "outside");

  NewVolume("w");
  const std::string claimed = fmt::format("inode: {0} as_of: {1} caller {{ clone_of: {1} }}", own, as_of);
  EXPECT_EQ(Try(Hold("w"), proto::GET_FILE, claimed), "outside");
}

TEST_P(Confinement, NothingLeavesForTheTrash) {
  const auto made = Must<proto::CREATE>(mount_, "path: '/volumes/v/data/own' overwrite: true holder: 7");
  const auto closed =
      Must<proto::CLOSE>(mount_, fmt::format("inode: {} generation: {} holder: 7 replace {{ trash_replaced: true }}",
                                             made.status().inode(), made.generation()));
  EXPECT_TRUE(closed.outcome().replaced());
  Must<proto::DELETE>(mount_, "path: '/volumes/v/data/own'");
  EXPECT_EQ(Try(admin_, proto::STAT, "path: '/.Trash/node1'"), "NOT_FOUND");
}

TEST_P(Confinement, AMountThatHasEndedReadsNothing) {
  const uint64_t file = InodeOf("/volumes/v/data/own");
  ASSERT_EQ(Try(mount_, proto::NAME_LEASE), "ok");
  ASSERT_EQ(Volume(ann_, "REVOKE", "v", "id: 'pod'"), "ok");
  EXPECT_EQ(Try(mount_, proto::STAT, "path: '/volumes/v/data/own'"), "STALE_ATTACHMENT");
  EXPECT_THAT(said_, HasSubstr("revoked by user 'ann'"));
  EXPECT_EQ(Try(mount_, proto::GET_FILE, fmt::format("inode: {}", file)), "STALE_ATTACHMENT");
  EXPECT_EQ(Try(mount_, proto::NAME_LEASE), "STALE_ATTACHMENT");
}

}  // namespace
}  // namespace picket::sim
