// Access keys with a scope (I860, I861), and imported keys.
#include "proto/acl.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/xattr.pb.h"
#include "tests/sim/security/s3_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;
using testing::Not;

class ScopedKeys : public SecureS3Scene {
 protected:
  enum Rights : unsigned { kRead = 1, kList = 2, kWrite = 4, kDelete = 8 };
  struct Attempt {
    unsigned needs;
    std::string line;
    std::string body = {};
    Headers headers = {};
  };
  static constexpr char kTags[] = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>";

  // Every operation on objects, in a new directory. Copies also use the object `inside`.
  std::vector<Attempt> Prepare(const std::string& bucket, const std::string& top, unsigned number) {
    const std::string at = fmt::format("/{}/{}/{}/", bucket, top, number);
    const std::string prefix = fmt::format("prefix={}%2F", top);
    for (const char* name : {"f", "g", "d/"}) Must(anns_, "PUT " + at + name, "x");
    const std::string upload = "uploadId=" + BeginUpload(anns_, at + "u");
    const std::string replacing = "uploadId=" + BeginUpload(anns_, at + "g");
    const std::string aborted = "uploadId=" + BeginUpload(anns_, at + "a");
    const std::string inside = "/data/in/source";
    return {
        {kRead, "GET " + at + "f"},
        {kRead, "HEAD " + at + "f"},
        {kRead, "HEAD " + at + "d/"},
        {kRead, "GET " + at + "f?acl="},
        {kRead, "GET " + at + "f?tagging="},
        {kRead, "GET " + at + "f?attributes=", "", {{"x-amz-object-attributes", "ETag"}}},
        {kList, "GET /" + bucket + "?" + prefix},
        {kList, "GET /" + bucket + "?list-type=2&" + prefix},
        {kList, "GET /" + bucket + "?" + prefix + "&versions="},
        {kList, "GET /" + bucket + "?" + prefix + "&uploads="},
        {kWrite, "PUT " + at + "new", "x"},
        {kWrite, "PUT " + at + "empty"},
        {kWrite, "PUT " + at + "directory/"},
        {kWrite, "POST " + at + "v?uploads="},
        {kWrite, "PUT " + at + "u?partNumber=1&" + upload, "x"},
        {kWrite, "GET " + at + "u?" + upload},
        {kRead | kWrite, "PUT " + at + "u?partNumber=2&" + upload, "", From(inside)},
        {kWrite, "POST " + at + "u?" + upload, kOnePart},
        {kWrite, "DELETE " + at + "a?" + aborted},
        {kRead | kWrite, "PUT " + at + "copy", "", From(inside)},
        {kRead | kWrite, "PUT /data/in/copies" + at + "f", "", From(at + "f")},
        {kRead | kWrite, "PUT " + at + "f?acl=", "", Acl("private")},
        {kWrite | kDelete, "PUT " + at + "f", "y"},
        {kWrite | kDelete, "PUT " + at + "f"},
        {kWrite | kDelete, "PUT " + at + "d/"},
        {kWrite | kDelete, "POST " + at + "g?" + replacing, kOnePart},
        {kWrite | kDelete, "PUT " + at + "f?tagging=", kTags},
        {kWrite | kDelete, "DELETE " + at + "f?tagging="},
        {kRead | kWrite | kDelete, "PUT " + at + "f", "", From(inside)},
        {kDelete, "DELETE " + at + "f"},
        {kDelete, "DELETE " + at + "d/"},
        {kDelete, "POST /" + bucket + "?delete=",
         fmt::format("<Delete><Object><Key>{}/{}/g</Key></Object></Delete>", top, number)},
    };
  }
  void Expect(const Key& key, const Attempt& attempt, bool allowed) {
    const Answer answer = Http(key, attempt.line, attempt.body, attempt.headers);
    const bool denied = answer.status == 403 || answer.body.contains("AccessDenied");
    EXPECT_TRUE(allowed ? answer.status < 300 && !answer.body.contains("<Error>") : denied)
        << attempt.line << ": " << answer.status << answer.body;
  }
};

TEST_F(ScopedKeys, EveryOperationNeedsItsRightsAndAPlaceInTheScope) {
  Must(anns_, "PUT /data2");
  Must(anns_, "PUT /data/in/source", "x");
  const auto outside = {Prepare("data", "inner", 0), Prepare("data2", "in", 0)};
  for (unsigned rights = 1; rights < 16; ++rights) {
    const std::string scope = fmt::format("directory: 'in' may_read: {} may_list: {} may_write: {} may_delete: {}",
                                          rights & 1, rights >> 1 & 1, rights >> 2 & 1, rights >> 3);
    SCOPED_TRACE(scope);
    const Key key = ScopedKey(ann_, scope);
    for (const Attempt& attempt : Prepare("data", "in", rights)) Expect(key, attempt, (attempt.needs & ~rights) == 0);
    for (const auto& attempts : outside) {
      for (const Attempt& attempt : attempts) Expect(key, attempt, false);
    }
    for (const char* line : {"HEAD /data", "PUT /data", "GET /data?location="}) Must(key, line);
    for (const char* line :
         {"HEAD /data2", "PUT /new", "GET /data", "GET /data?prefix=in", "PUT /data/in", "GET /none/f"}) {
      Expect(key, {0, line}, false);
    }
    EXPECT_EQ(Http(key, "HEAD /data/in").status, 404);
    EXPECT_THAT(Must(key, "GET /"), testing::AllOf(HasSubstr(">data<"), Not(HasSubstr("data2"))));
  }
}

TEST_F(ScopedKeys, AKeyChangesNoSettingsAndGainsNoRight) {
  const Key key = ScopedKey(ann_, kAllRights);
  for (const char* query : {"", "?policy=", "?cors=", "?lifecycle=", "?tagging="}) {
    Expect(key, {0, std::string("DELETE /data") + query}, false);
  }
  Expect(key, {0, "PUT /data?acl=", "", Acl("public-read")}, false);
  Expect(key, {0, "PUT /data?policy=", Policy("GetObject", "data/*")}, false);
  Expect(key, {0, "PUT /data?tagging=", kTags}, false);
  Must(key, "PUT /data/f", "x");
  Expect(ScopedKey(bob_, kAllRights), {0, "GET /data/f"}, false);
  Expect(ScopedKey(ann_, "directory: 'f' may_read: true"), {0, "GET /data/f"}, false);
}

TEST_F(ScopedKeys, TheMasterRefusesEveryOtherRequest) {
  const Key key = ScopedKey(admin_, kAllRights);
  const auto check = [&](proto::Method method, const std::string& name) {
    const auto* const type = google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(name);
    const auto* const field = type->FindFieldByName("caller");
    if (field == nullptr || (MethodRule::Of(method).at_master & MethodRule::kHosts) == 0) return;
    const std::unique_ptr<google::protobuf::Message> request(
        google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
    const auto* const inode = type->FindFieldByName("inode");
    if (inode != nullptr) request->GetReflection()->SetUInt64(request.get(), inode, InodeAt("/outside"));
    const auto refusal = [&](const Key& as) {
      request->GetReflection()->MutableMessage(request.get(), field)->CopyFrom(CallerOf(CallerWith(as)));
      return RefusalOf(Send(host_, MasterAddress(), method, request->SerializeAsString()));
    };
    const bool without_path = method == proto::RENEW || method == proto::FILE_BATCH || method == proto::CHECK_SEQUENCER;
    EXPECT_EQ(refusal(key), without_path ? ErrorDetail::kNone : ErrorDetail::kOutsideScope) << name;
    EXPECT_EQ(refusal(nobody_), ErrorDetail::kNotPublic) << name;
  };
  Put(ann_, "/outside", 0644);
#define ROW(name, request, ...) check(proto::name, "picket.proto." #request);
#include "common/rpc/methods.def"

  Must(anns_, "PUT /data/f", "x");
  constexpr auto kRefused = ErrorDetail::kOutsideScope;
  EXPECT_EQ(Direct<proto::GET_FILE>(key, fmt::format("inode: {}", InodeAt("/data/f"))), ErrorDetail::kNone);
  for (const char* path : {"inode:1/outside", "at:1/outside", "/data/../outside"}) {
    EXPECT_EQ(Direct<proto::GET_FILE>(key, fmt::format("path: '{}'", path)), kRefused) << path;
  }
  EXPECT_EQ(Direct<proto::DELETE>(key, "path: '/data/f' recursive: true"), kRefused);
  EXPECT_EQ(Direct<proto::ACL>(key, "path: '/data/f' action: REMOVE_ALL"), kRefused);
  EXPECT_EQ(Direct<proto::XATTR>(key, "path: '/data/f' action: SET xattr { name: 'trusted.a' }"), kRefused);
  FileSystem fs = host_.fs->As(CallerWith(key));
  Bucket bucket(&fs, "/data");
  EXPECT_FALSE(Do(host_, bucket.Copy({"copy"}, "/outside", {})).value());
  EXPECT_TRUE(Do(host_, bucket.Copy({"copy"}, "/data/f", {})).value());
}

TEST_F(ScopedKeys, AnOverwriteIsJudgedWhenItIsPublished) {
  const Key key = ScopedKey(ann_, "may_write: true");
  FileSystem fs = host_.fs->As(CallerWith(key));
  Bucket bucket(&fs, "/data");
  const auto writer = Do(host_, bucket.Create({"f"})).value();
  ASSERT_EQ(Said(Do(host_, writer->Write(Buffer::Copy("late")))), "");
  ASSERT_EQ(Said(Do(host_, writer->Flush())), "");
  Must(key, "PUT /data/f", "first");
  EXPECT_EQ(RefusalOf(Do(host_, writer->Close())), ErrorDetail::kOutsideScope);
  EXPECT_EQ(Said(Do(host_, writer->Abandon())), "");
  EXPECT_EQ(Http(key, "PUT /data/f", "x", {{"if-none-match", "*"}}).status, 412);
  EXPECT_EQ(Must(anns_, "GET /data/f"), "first");
  Must(key, "PUT /data/large", std::string(kMaxPutPayload + 1, 'x'));
}

TEST_F(ScopedKeys, ADownloadOutlastsItsObject) {
  Must(anns_, "PUT /data?policy=", Policy("GetObject", "data/in/*"));
  for (const Key& key : {ScopedKey(ann_, "directory: 'in' may_read: true"), nobody_}) {
    FileSystem fs = host_.fs->As(CallerWith(key));
    for (const char* line : {"PUT /data/in/f", "DELETE /data/in/f"}) {
      Must(anns_, "PUT /data/in/f", "x");
      const FileView file(Do(ann_, ann_.fs->Stat("/data/in/f")).value());
      Must(anns_, line);
      EXPECT_EQ(Said(Do(host_, fs.chunks()->Locate(file, 0, 0))), "") << line;
    }
    const FileView outside(Put(ann_, "/outside", 0644));
    ASSERT_TRUE(Do(ann_, ann_.fs->Remove("/outside", false, false)));
    EXPECT_FALSE(Do(host_, fs.chunks()->Locate(outside, 0, 0)));
  }
}

TEST_F(ScopedKeys, OnlySnapshotsOfTheScopeCanBeRead) {
  const Key key = ScopedKey(ann_, "directory: 'in' may_read: true");
  Must(anns_, "PUT /data/in/f", "x");
  for (const std::string top : {"/data/in", "/data"}) {
    Direct<proto::SNAPSHOT>(anns_, fmt::format("action: CREATE path: '{}' name: 's'", top));
    const bool inside = top != "/data";
    const std::string path = top + (inside ? "/.snapshot/s/f" : "/.snapshot/s/in/f");
    Expect(key, {0, "GET " + path}, inside);
    const auto file = Do(ann_, ann_.fs->Stat(path)).value();
    EXPECT_EQ(Direct<proto::GET_FILE>(key, fmt::format("inode: {} as_of: {}", file.inode(), file.as_of())),
              inside ? ErrorDetail::kNone : ErrorDetail::kOutsideScope);
  }
}

TEST_F(ScopedKeys, AKeyNeverPassesForAnUnlimitedOne) {
  const Key key = ScopedKey(ann_, "may_read: true");
  const std::string& id = key.token().access_key_id();
  const auto of_old_gateway = FromText<proto::CheckCredentialRequest>("access_key: true identifier: '" + id + "'");
  EXPECT_THAT(Said(Ask<proto::CheckCredentialResponse>(host_, proto::CHECK_CREDENTIAL, of_old_gateway)),
              HasSubstr("upgrade"));
  Must(key, "HEAD /data");  // so the gateway has cached it
  ASSERT_EQ(Said(Delegate(ann_, "action: CANCEL_ACCESS_KEY access_key_id: '" + id + "'")), "");
  EXPECT_THAT(Http(key, "PUT /data/f").body, HasSubstr("InvalidAccessKeyId"));
  for (const char* scope : {"", "bucket: '/data'", "bucket: '/' may_read: true", "bucket: '/.Trash' may_read: true",
                            "directory: 'data' may_read: true", "bucket: '/data' directory: '..' may_read: true"}) {
    EXPECT_EQ(CodeOf(Delegate(ann_, fmt::format("action: ISSUE_CUSTOM_ACCESS_KEY key_scope {{ {} }}", scope))),
              "INVALID_ARGUMENT");
  }
}

TEST_F(ScopedKeys, AnImportedKeyKeepsItsIdAndSecret) {
  const std::string import = "action: ISSUE_CUSTOM_ACCESS_KEY access_key_id: 'webapp' secret: 'open/sesame' ";
  const Key brief = Delegate(bob_, import + "lifetime_ms: 1000").value();
  EXPECT_EQ(brief.password(), "open/sesame");
  EXPECT_EQ(CodeOf(Delegate(ann_, import)), "ALREADY_EXISTS");
  world_.RunFor(2s);
  const Key key = Delegate(ann_, import + "key_scope { bucket: '/data' may_write: true }").value();
  world_.RunFor(70s);  // the first one is purged
  cluster_.master().Restart(Node::Death::kProcess);
  Must(key, "PUT /data/f");
  Expect(key, {0, "GET /data/f"}, false);
  ASSERT_EQ(Said(Delegate(ann_, "action: CANCEL_ACCESS_KEY access_key_id: 'webapp'")), "");
  Expect(key, {0, "PUT /data/g"}, false);
  for (const char* fields : {"access_key_id: 'a/b' secret: '12345678'", "access_key_id: 'abc' secret: '1234567'"}) {
    EXPECT_EQ(CodeOf(Delegate(ann_, std::string("action: ISSUE_CUSTOM_ACCESS_KEY ") + fields)), "INVALID_ARGUMENT");
  }
}

}  // namespace
}  // namespace picket::sim
