// The etcd client over TLS, against a real etcd that requires client certificates.
#include <gmock/gmock.h>
#include <sys/stat.h>

#include <fstream>

#include "common/env/posix/tls/tls_files.h"
#include "tests/contract/kv_fixture.h"
#include "tests/contract/tls/test_pki.h"

namespace picket::contract {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::StartsWith;

class EtcdTlsTest : public KvTest {
 protected:
  std::string Save(const std::string& name, const std::string& text, mode_t mode = 0600) {
    std::string path = files_.dir(0) + "/" + name;
    std::ofstream(path) << text;
    EXPECT_EQ(::chmod(path.c_str(), mode), 0);
    return path;
  }
  void StartWithTls() {
    const std::string identity =
        Save("etcd.pem", ca_.Identity({.role = Role::kUnverified, .addresses = {"127.0.0.1"}}));
    StartRealEtcd(
        {"--cert-file=" + identity, "--key-file=" + identity, "--client-cert-auth", "--trusted-ca-file=" + ca_file_},
        "https");
  }
  void Use(const std::string& identity, const std::string& trusted, const std::string& host = "127.0.0.1") {
    const TlsCredentials credentials{identity, trusted, ""};
    kv_ = EtcdOverTls(std::make_shared<TlsCredentials>(credentials))(env(), {host, process_->endpoint().port});
  }

  PosixFixture files_;
  const TestCa ca_;
  const std::string& trusted_ = ca_.authority.certificate;
  const std::string ca_file_ = Save("ca.pem", trusted_, 0644);
  const std::string client_ = ca_.Identity({.role = Role::kUnverified});
};

TEST_F(EtcdTlsTest, WritesAndReadsAlsoAfterARestart) {
  StartWithTls();
  if (Stopped()) return;
  const TlsCredentials credentials = posix::LoadTlsFiles(ca_file_, Save("client.pem", client_)).value();
  kv_ = EtcdOverTls(std::make_shared<TlsCredentials>(credentials))(env(), process_->endpoint());
  const std::string value(1 << 20, 'v');
  Txn({.puts = {{"k", value}}});
  process_->Kill();
  EXPECT_FALSE(Try({}));
  ASSERT_TRUE(process_->Start());
  EXPECT_TRUE(Txn({.reads = {{"k"}}}).rows.at(0).at(0).value == value);
}

TEST_F(EtcdTlsTest, EachSideRefusesAStranger) {
  StartWithTls();
  if (Stopped()) return;
  const TestCa other;
  Use(client_, other.authority.certificate);
  EXPECT_THAT(TextOf(Try({})), StartsWith("UNAVAILABLE: TLS failed: its certificate is of another CA"));
  Use(client_, trusted_, "localhost");
  EXPECT_THAT(TextOf(Try({})), HasSubstr("does not name localhost"));
  for (const std::string& identity : {std::string(), other.Identity({})}) {
    Use(identity, trusted_);
    EXPECT_THAT(TextOf(Try({})), AllOf(StartsWith("UNAVAILABLE: TLS failed"), HasSubstr("`etcd_identity`")));
  }
}

TEST_F(EtcdTlsTest, AnEtcdWithoutTlsIsNotUsed) {
  StartRealEtcd();
  if (Stopped()) return;
  Use(client_, trusted_);
  EXPECT_THAT(TextOf(Try({})), StartsWith("UNAVAILABLE: TLS failed"));
}

TEST_F(EtcdTlsTest, AFileThatCannotBeUsedIsNamed) {
  const auto load = [](const std::string& ca, const std::string& identity) {
    return TextOf(posix::LoadTlsFiles(ca, identity));
  };
  EXPECT_THAT(load(ca_file_, Save("open.pem", client_, 0640)), AllOf(HasSubstr("open.pem"), HasSubstr("chmod 600")));
  EXPECT_THAT(load(ca_file_, Save("empty.pem", "")), HasSubstr("empty.pem: it is empty"));
  EXPECT_THAT(load(ca_file_, Save("key.pem", pki::NewKey())), HasSubstr("key.pem: the TLS identity holds no cert"));
  EXPECT_THAT(load(Save("text", "text"), ""), HasSubstr("text: the list of CA certificates holds no certificate"));
  EXPECT_THAT(load(ca_file_ + "-missing", ""), HasSubstr("ca.pem-missing: No such file"));
}

}  // namespace
}  // namespace picket::contract
