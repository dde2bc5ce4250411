// Extended attributes.
#include "master/writing/service/xattr_service.h"

#include "tests/unit/master/metadata_half.h"

namespace picket::test {
namespace {

class XattrTest : public MetadataTest {
 protected:
  Result<proto::XattrResponse> Do(proto::XattrRequest::Action action, const std::string& path, const std::string& name,
                                  const std::string& value = "") {
    proto::XattrRequest r;
    r.set_action(action);
    if (action != proto::XattrRequest::GET) Identify(r.mutable_mutation());
    r.set_path(path);
    r.mutable_caller()->set_user(user);
    if (must_exist) r.set_must_exist(*must_exist);
    r.mutable_xattr()->set_name(name);
    r.mutable_xattr()->set_value(value);
    return Call<proto::XattrResponse>(proto::XATTR, r);
  }
  Code Set(const std::string& path, const std::string& name, const std::string& value) {
    return CodeOf(Do(proto::XattrRequest::SET, path, name, value));
  }
  // "name=value name=value"
  std::string All(const std::string& path, const std::string& name = "") {
    auto got = Do(proto::XattrRequest::GET, path, name);
    if (!got) return std::string(CodeName(got.error().code));
    std::string out;
    for (const auto& xattr : got->xattrs()) out += (out.empty() ? "" : " ") + xattr.name() + "=" + xattr.value();
    return out;
  }

  std::string user;
  std::optional<bool> must_exist;
};

TEST_F(XattrTest, AreSetReadAndRemoved) {
  Put("/f");
  const uint64_t before = Stat("/f")->mod_revision();
  EXPECT_EQ(All("/f"), "");
  EXPECT_EQ(Set("/f", "user.b", "2"), Code::kOk);
  EXPECT_EQ(Set("/f", "user.c", "3"), Code::kOk);
  EXPECT_EQ(Set("/f", "user.a", "1"), Code::kOk);
  EXPECT_EQ(Set("/f", "user.b", "two"), Code::kOk);
  EXPECT_EQ(All("/f"), "user.a=1 user.b=two user.c=3");
  EXPECT_EQ(All("/f", "user.b"), "user.b=two");
  EXPECT_EQ(All("/f", "user.d"), "NOT_FOUND");
  EXPECT_GT(Stat("/f")->mod_revision(), before) << "a condition on the version sees it";
  Restart();
  ASSERT_TRUE(Rename("/f", "/g"));
  EXPECT_TRUE(Do(proto::XattrRequest::REMOVE, "/g", "user.b"));
  EXPECT_EQ(CodeOf(Do(proto::XattrRequest::REMOVE, "/g", "user.b")), Code::kNotFound);
  EXPECT_EQ(All("/g"), "user.a=1 user.c=3");
}

TEST_F(XattrTest, GoWithTheirInode) {
  EXPECT_TRUE(Mkdir("/d"));
  ASSERT_EQ(Set("/d", "user.a", "1"), Code::kOk);
  ASSERT_TRUE(Delete("/d", true, true));
  WaitForReclaim();
  EXPECT_TRUE(half().store.Scan(keys::kXattrs, "", 10)->empty());
}

TEST_F(XattrTest, CreateAndReplaceAreCheckedWithTheChange) {
  Put("/f");
  must_exist = true;
  EXPECT_EQ(Set("/f", "user.a", "0"), Code::kNotFound);
  must_exist = false;
  EXPECT_EQ(Set("/f", "user.a", "1"), Code::kOk);
  EXPECT_EQ(Set("/f", "user.a", "2"), Code::kAlreadyExists);
  EXPECT_EQ(All("/f"), "user.a=1");
  must_exist = true;
  EXPECT_EQ(Set("/f", "user.a", "3"), Code::kOk);
}

TEST_F(XattrTest, TrustedOnesAreForSuperusers) {
  EXPECT_TRUE(Mkdir("/d"));
  ASSERT_EQ(Set("/d", "trusted.a", "1"), Code::kOk);
  user = Stat("/d")->owner();
  EXPECT_EQ(Set("/d", "user.b", "2"), Code::kOk);
  EXPECT_EQ(Set("/d", "trusted.a", "2"), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Do(proto::XattrRequest::REMOVE, "/d", "trusted.a")), Code::kPermissionDenied);
  EXPECT_EQ(All("/d", "trusted.a"), "PERMISSION_DENIED");
  EXPECT_EQ(All("/d"), "user.b=2");
  user = "";
  EXPECT_EQ(All("/d"), "trusted.a=1 user.b=2");
}

TEST_F(XattrTest, Bounds) {
  Put("/f");
  EXPECT_EQ(Set("/f", "security.x", ""), Code::kUnsupported);
  EXPECT_EQ(Set("/f", "user.", ""), Code::kUnsupported);
  EXPECT_EQ(Set("/f", "", ""), Code::kInvalidArgument);
  EXPECT_EQ(Set("/f", "user." + std::string(255, 'x'), ""), Code::kInvalidArgument);
  EXPECT_EQ(Set("/f", "user.big", std::string(XattrService::kMaxBytes, 'x')), Code::kInvalidArgument);
  for (int i = 0; i < XattrService::kMaxXattrs; ++i) ASSERT_EQ(Set("/f", "user." + std::to_string(i), "v"), Code::kOk);
  EXPECT_EQ(Set("/f", "user.more", "v"), Code::kInvalidArgument);
  EXPECT_EQ(Set("/f", "user.0", "other"), Code::kOk);
}

}  // namespace
}  // namespace picket::test
