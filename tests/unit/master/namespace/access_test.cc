// Who may do what with a name.
#include "master/metadata/namespace/access/access.h"

#include "proto/quota.pb.h"
#include "proto/xattr.pb.h"
#include "tests/unit/master/metadata_half.h"

namespace picket::test {
namespace {

proto::Caller Caller(std::string user, std::vector<std::string> groups = {}) {
  proto::Caller caller;
  caller.set_user(std::move(user));
  for (std::string& group : groups) caller.add_groups(std::move(group));
  return caller;
}

TEST(Access, OneClassOfTheModeCounts) {
  struct Case {
    uint32_t mode;
    proto::Caller caller;
    uint32_t rights;
    bool allowed;
  };
  const Case cases[] = {
      {0700, Caller("ann"), kMayRead | kMayWrite | kMayEnter, true},
      {0077, Caller("ann", {"staff"}), kMayRead, false},  // the owner, whatever others may
      {0640, Caller("bob", {"staff"}), kMayRead, true},
      {0640, Caller("bob", {"staff"}), kMayWrite, false},
      {0607, Caller("bob", {"guests", "staff"}), kMayRead, false},  // a member, whatever others may
      {0604, Caller("bob", {"guests"}), kMayRead, true},
      {0604, Caller("bob"), kMayRead | kMayWrite, false},
      {0000, Caller("bob"), 0, true},
  };
  record::Inode inode;
  inode.set_owner("ann");
  inode.set_group("staff");
  for (const Case& c : cases) {
    inode.set_mode(c.mode);
    EXPECT_EQ(Allows(inode, c.caller, c.rights), c.allowed) << std::oct << c.mode << " " << c.caller.ShortDebugString();
  }
}

TEST(Access, Superusers) {
  const Namespace::Superusers superusers{"picket", "wheel"};
  EXPECT_TRUE(IsSuperuser(superusers, Caller("picket")));
  EXPECT_TRUE(IsSuperuser(superusers, Caller("bob", {"staff", "wheel"})));
  EXPECT_FALSE(IsSuperuser(superusers, Caller("bob", {"picket"})));
  EXPECT_FALSE(IsSuperuser(superusers, Caller("")));
  EXPECT_FALSE(IsSuperuser({"picket", ""}, Caller("bob", {""})));
}

// /home is everybody's to enter; /home/ann (0755) is ann's, with f (0644) and, only for her, own/f (0700, 0644).
class AccessTest : public MetadataTest {
 protected:
  AccessTest() {
    EXPECT_TRUE(Mkdir("/home/ann/own"));
    Put("/home/ann/f");
    Put("/home/ann/own/f");
    Mode("/home/ann/own", 0700);
    Mode("/home/ann/f", 0644);
    Mode("/home/ann/own/f", 0644);
  }
  Code Mode(const std::string& path, uint32_t mode) {
    proto::SetAttributesRequest r;
    Identify(r.mutable_mutation());
    r.set_path(path);
    r.set_mode(mode);
    return CodeOf(Call<proto::SetAttributesResponse>(proto::SET_ATTRIBUTES, r));
  }

  template <class Request>
  Code Ask(Request request) {
    *request.mutable_caller() = caller;
    auto allowed = CheckAccess(half().names, request);
    if (!allowed) said = allowed.error().ToString();
    return CodeOf(allowed);
  }
  template <class Request>
  static Request At(const std::string& path) {
    Request request;
    request.set_path(path);
    return request;
  }
  Code Read(const std::string& path) { return Ask(At<proto::GetFileRequest>(path)); }
  Code ListIt(const std::string& path) { return Ask(At<proto::ListRequest>(path)); }
  Code Append(const std::string& path) { return Ask(At<proto::OpenRequest>(path)); }
  Code Cut(const std::string& path) { return Ask(At<proto::TruncateRequest>(path)); }
  Code Remove(const std::string& path) { return Ask(At<proto::DeleteRequest>(path)); }
  Code Make(const std::string& path, bool overwrite = false) {
    auto request = At<proto::CreateRequest>(path);
    request.set_owner(caller.user());
    request.set_overwrite(overwrite);
    return Ask(request);
  }
  Code MakeDirectory(const std::string& path) {
    auto request = At<proto::MkdirRequest>(path);
    request.set_owner(caller.user());
    return Ask(request);
  }
  Code Move(const std::string& from, const std::string& to) {
    proto::RenameRequest request;
    request.set_from(from);
    request.set_to(to);
    return Ask(request);
  }
  template <class Change>
  Code Set(const std::string& path, Change change) {
    auto request = At<proto::SetAttributesRequest>(path);
    change(request);
    return Ask(request);
  }

  static constexpr Code kNo = Code::kPermissionDenied;
  proto::Caller caller = Caller("bob", {"guests"});
  std::string said;
};

TEST_F(AccessTest, TheWayNeedsX) {
  const std::string file = "/home/ann/own/f";
  EXPECT_EQ(Ask(At<proto::StatRequest>(file)), kNo);
  EXPECT_EQ(said, "PERMISSION_DENIED: '/home/ann/own': user 'bob' may not enter this directory (owner 'ann', group 'staff', mode "
                  "0700); ask its owner or a superuser for permission (picket chmod, chown, chgrp)");
  EXPECT_EQ(Read(file), kNo);
  EXPECT_EQ(Ask(At<proto::ShowLeaseRequest>(file)), kNo);
  EXPECT_EQ(Ask(At<proto::SummaryRequest>(file)), kNo);
  EXPECT_EQ(Ask(At<proto::StatRequest>("/home/ann/own/none")), kNo) << "nor does he learn what is there";
  EXPECT_EQ(Ask(At<proto::StatRequest>("/home/ann/own")), Code::kOk);
  caller = Caller("ann");
  EXPECT_EQ(Ask(At<proto::StatRequest>(file)), Code::kOk);
  caller = Caller("");
  EXPECT_EQ(Read(file), Code::kOk) << "a superuser";
}

TEST_F(AccessTest, APathIsCheckedFromItsStart) {
  EXPECT_TRUE(Mkdir("/home/ann/own/d/e"));
  const auto from = [&](const std::string& start, const char* path) {
    return half().names.Resolve(&caller, InodeId(Stat(start)->inode()), *Path::Parse(path), Purpose::kLive);
  };
  EXPECT_EQ(CodeOf(from("/home/ann/own", "/d/e")), kNo);
  const Resolved found = from("/home/ann/own/d", "/e").value();
  EXPECT_EQ(found.path.ToString(), "/home/ann/own/d/e");
  EXPECT_EQ(found.directory.value().inode.name(), "d");
  EXPECT_EQ(found.target.value().inode.name(), "e");
  for (const auto& [path, code] : {std::pair("/ann/none/x", Code::kNotFound), {"/ann/f/x", Code::kNotDirectory}}) {
    const Resolved partial = from("/home", path).value();
    EXPECT_EQ(partial.directory.value().inode.name(), "ann");
    EXPECT_FALSE(partial.target);
    EXPECT_EQ(CodeOf(partial.CheckExists()), code);
    EXPECT_EQ(CodeOf(partial.CheckParent()), code);
  }
}

TEST_F(AccessTest, ClientsCanAskForTheirRights) {
  const auto has = [&](const std::string& path, uint32_t rights) {
    auto request = At<proto::AccessRequest>(path);
    request.set_rights(rights);
    *request.mutable_caller() = caller;
    return CodeOf(Call<proto::AccessResponse>(proto::ACCESS, request));
  };
  EXPECT_EQ(has("/home/ann", kMayRead | kMayEnter), Code::kOk);
  EXPECT_EQ(has("/home/ann/f", kMayRead | kMayEnter), kNo);
  EXPECT_EQ(has("/home/ann/own/f", 0), kNo);
  EXPECT_EQ(has("/home/ann/none", 0), Code::kNotFound);
  EXPECT_EQ(has("/home/ann/f", 8), Code::kInvalidArgument);
  caller = Caller("");
  EXPECT_EQ(has("/home/ann/own/f", 7), Code::kOk);
  EXPECT_EQ(has("/home/.snapshot", kMayRead), Code::kOk);
  EXPECT_EQ(has("/home/.snapshot", kMayWrite), kNo);
}

TEST_F(AccessTest, ReadingNeedsR) {
  EXPECT_EQ(Read("/home/ann/f"), Code::kOk);
  EXPECT_EQ(ListIt("/home/ann"), Code::kOk);
  Mode("/home/ann/f", 0611);
  Mode("/home/ann", 0711);
  const std::string file = "/home/ann/f";
  EXPECT_EQ(Read(file), kNo);
  EXPECT_EQ(ListIt("/home/ann"), kNo);
  EXPECT_EQ(ListIt(file), Code::kOk) << "a file only says itself";
  auto xattrs = At<proto::XattrRequest>(file);
  EXPECT_EQ(Ask(xattrs), kNo);
  auto lock = At<proto::OpenRequest>(file);
  lock.set_mode(proto::SHARED_LOCK);
  EXPECT_EQ(Ask(lock), kNo);
  proto::GetFileRequest by_inode;
  by_inode.set_inode(Stat(file)->inode());
  EXPECT_EQ(Ask(by_inode), kNo);
  proto::ListLeasesRequest leases;
  leases.set_under("/home/ann");
  EXPECT_EQ(Ask(leases), kNo);
  EXPECT_EQ(Ask(At<proto::QuotaRequest>("/home/ann")), kNo);
}

TEST_F(AccessTest, WritingNeedsW) {
  const std::string file = "/home/ann/f";
  const auto set_attribute = [&] {
    auto request = At<proto::XattrRequest>(file);
    request.set_action(proto::XattrRequest::SET);
    return Ask(request);
  };
  const auto set_goal = [&] { return Set(file, [](auto& r) { r.set_replication(2); }); };
  const auto set_time = [&] { return Set(file, [](auto& r) { r.set_mtime_ns(1); }); };
  const auto concat = [&] {
    proto::ConcatRequest request;
    request.set_target(file);
    return Ask(request);
  };
  for (const Code expected : {kNo, Code::kOk}) {
    EXPECT_EQ(Append(file), expected);
    EXPECT_EQ(Cut(file), expected);
    EXPECT_EQ(Ask(At<proto::RecoverLeaseRequest>(file)), expected);
    EXPECT_EQ(set_attribute(), expected);
    EXPECT_EQ(set_goal(), expected);
    EXPECT_EQ(set_time(), expected);
    EXPECT_EQ(concat(), expected);
    Mode(file, 0646);
  }
}

TEST_F(AccessTest, NamesNeedWOnTheirDirectory) {
  EXPECT_TRUE(Mkdir("/open"));
  Mode("/open", 0777);
  Put("/open/f");
  EXPECT_EQ(Make("/new"), kNo);
  EXPECT_TRUE(said.contains("'/': user 'bob' may not create, delete or rename entries in this directory (owned by the "
                            "superuser, mode 0755)")) << said;
  EXPECT_EQ(Make("/home/ann/new"), kNo);
  EXPECT_EQ(Make("/home/ann/d/e/new"), kNo);
  EXPECT_EQ(MakeDirectory("/home/ann/new"), kNo);
  EXPECT_EQ(MakeDirectory("/home/ann"), Code::kOk) << "mkdir -p of what is there";
  EXPECT_EQ(Remove("/home/ann/f"), kNo);
  EXPECT_EQ(Move("/home/ann/f", "/open/g"), kNo);
  EXPECT_EQ(Move("/open/f", "/home/ann/g"), kNo);
  proto::ConcatRequest concat;
  concat.set_target("/open/f");
  concat.add_sources("/home/ann/f");
  Mode("/open/f", 0666);
  EXPECT_EQ(Ask(concat), kNo);
  EXPECT_EQ(Make("/open/new"), Code::kOk);
  EXPECT_EQ(Make("/open/f", true), Code::kOk);
  EXPECT_EQ(Remove("/open/f"), Code::kOk);
  auto missing = At<proto::OpenRequest>("/home/ann/new");
  missing.set_create(true);
  EXPECT_EQ(Ask(missing), kNo);
}

TEST_F(AccessTest, AStickyDirectoryKeepsWhatIsOthers) {
  EXPECT_TRUE(Mkdir("/tmp"));
  Mode("/tmp", 01777);
  Put("/tmp/f");
  Mode("/tmp/f", 0666);
  EXPECT_EQ(Remove("/tmp/f"), kNo);
  EXPECT_EQ(Move("/tmp/f", "/tmp/g"), kNo);
  EXPECT_EQ(Make("/tmp/f", true), kNo);
  EXPECT_EQ(Make("/tmp/new"), Code::kOk);
  caller = Caller("ann");
  EXPECT_EQ(Remove("/tmp/f"), Code::kOk);
}

TEST_F(AccessTest, OnlyTheOwnerSetsTheMode) {
  const auto set = [&] { return Set("/home/ann/f", [](auto& r) { r.set_mode(0600); }); };
  Mode("/home/ann/f", 0666);
  EXPECT_EQ(set(), kNo);
  caller = Caller("ann");
  EXPECT_EQ(set(), Code::kOk);
}

TEST_F(AccessTest, OnlySuperusersGiveAway) {
  const auto give = [&] { return Set("/home/ann/f", [](auto& r) { r.set_owner("bob"); }); };
  caller = Caller("ann", {"staff"});
  EXPECT_EQ(give(), kNo);
  caller = Caller("");
  EXPECT_EQ(give(), Code::kOk);
}

TEST_F(AccessTest, AGroupIsGivenByItsMembers) {
  const auto give = [&] { return Set("/home/ann/f", [](auto& r) { r.set_group("guests"); }); };
  caller = Caller("ann", {"staff"});
  EXPECT_EQ(give(), kNo);
  caller = Caller("ann", {"staff", "guests"});
  EXPECT_EQ(give(), Code::kOk);
}

TEST_F(AccessTest, NobodyActsAsSomebodyElse) {
  EXPECT_TRUE(Mkdir("/open"));
  Mode("/open", 0777);
  auto file = At<proto::CreateRequest>("/open/f");
  file.set_owner("ann");
  EXPECT_EQ(Ask(file), kNo);
  auto directory = At<proto::MkdirRequest>("/open/d");
  directory.set_owner("bob");
  directory.set_group("staff");
  EXPECT_EQ(Ask(directory), kNo);
  auto gone = At<proto::DeleteRequest>("/open/f");
  gone.set_user("ann");
  EXPECT_EQ(Ask(gone), kNo) << "into somebody else's trash";
}

TEST_F(AccessTest, OnlySuperusersLimit) {
  auto request = At<proto::QuotaRequest>("/home/ann");
  request.set_action(proto::QuotaRequest::SET);
  caller = Caller("ann");
  EXPECT_EQ(Ask(request), kNo);
  request.set_action(proto::QuotaRequest::LIST);
  EXPECT_EQ(Ask(request), Code::kOk);
}

// Each call asks the judge, before anything changes and in the step that would change it.
TEST_F(AccessTest, EveryCallIsJudged) {
  const std::string path = "/home/ann/own/f";
  const uint64_t revision = half().store.revision();
  const auto refused = [&]<class Response, class Request>(proto::Method method, Request request) {
    *request.mutable_caller() = caller;
    if constexpr (requires { request.mutable_mutation(); }) Identify(request.mutable_mutation());
    EXPECT_EQ(CodeOf(Call<Response>(method, request)), kNo) << proto::Method_Name(method);
  };
  refused.operator()<proto::MkdirResponse>(proto::MKDIR, At<proto::MkdirRequest>(path + "/d"));
  refused.operator()<proto::CreateResponse>(proto::CREATE, [&] {
    auto r = CreateRequestFor(path);
    r.set_overwrite(true);
    return r;
  }());
  refused.operator()<proto::StatResponse>(proto::STAT, At<proto::StatRequest>(path));
  refused.operator()<proto::ListResponse>(proto::LIST, At<proto::ListRequest>(path));
  refused.operator()<proto::DeleteResponse>(proto::DELETE, At<proto::DeleteRequest>(path));
  refused.operator()<proto::SummaryResponse>(proto::SUMMARY, At<proto::SummaryRequest>("/home/ann"));
  refused.operator()<proto::SetAttributesResponse>(proto::SET_ATTRIBUTES, At<proto::SetAttributesRequest>(path));
  refused.operator()<proto::OpenResponse>(proto::OPEN_FILE, OpenRequestFor(path));
  refused.operator()<proto::XattrResponse>(proto::XATTR, At<proto::XattrRequest>(path));
  refused.operator()<proto::QuotaResponse>(proto::QUOTA, At<proto::QuotaRequest>(path));
  refused.operator()<proto::SnapshotResponse>(proto::SNAPSHOT, At<proto::SnapshotRequest>(path));
  auto take = At<proto::SnapshotRequest>("/home/ann");
  take.set_action(proto::SnapshotRequest::CREATE);
  refused.operator()<proto::SnapshotResponse>(proto::SNAPSHOT, take);
  auto truncate = At<proto::TruncateRequest>(path);
  truncate.set_holder(kClient);
  refused.operator()<proto::TruncateResponse>(proto::TRUNCATE, truncate);
  proto::RenameRequest rename;
  rename.set_from(path);
  rename.set_to("/f");
  refused.operator()<proto::RenameResponse>(proto::RENAME, rename);
  proto::ConcatRequest concat;
  concat.set_target(path);
  refused.operator()<proto::ConcatResponse>(proto::CONCAT, concat);
  EXPECT_EQ(half().store.revision(), revision);
}

}  // namespace
}  // namespace picket::test
