// The acceptor and the GSSAPI mechanism, against MIT's initiator with tickets of a real KDC.
#include <gmock/gmock.h>
#include <gssapi/gssapi_krb5.h>
#include <gtest/gtest.h>
#include <spawn.h>
#include <sys/wait.h>

#include <array>

#include "client/gateway/auth/gssapi_mechanism.h"
#include "common/env/posix/gss/mit_acceptor.h"
#include "tests/contract/posix_fixture.h"

namespace picket::gateway {
namespace {

using testing::HasSubstr;
using namespace std::string_literals;

class Initiator {
 public:
  explicit Initiator(std::string service = "nn/localhost", OM_uint32 flags = GSS_C_MUTUAL_FLAG | GSS_C_SEQUENCE_FLAG)
      : flags_(flags) {
    gss_buffer_desc name{service.size(), service.data()};
    EXPECT_EQ(gss_import_name(&minor_, &name, GSS_KRB5_NT_PRINCIPAL_NAME, &target_), 0U);
  }
  Initiator(const Initiator&) = delete;
  ~Initiator() {
    gss_release_name(&minor_, &target_);
    gss_delete_sec_context(&minor_, &context_, nullptr);
  }

  std::string Step(std::string token = {}) {
    gss_buffer_desc input{token.size(), token.data()};
    return Output(gss_init_sec_context(&minor_, nullptr, &context_, target_, gss_mech_krb5, flags_, 0, nullptr, &input,
                                       nullptr, &output_, nullptr, nullptr));
  }
  std::string Wrap(std::string message, bool encrypt) {
    gss_buffer_desc input{message.size(), message.data()};
    return Output(gss_wrap(&minor_, context_, encrypt ? 1 : 0, 0, &input, nullptr, &output_));
  }
  std::string Unwrap(std::string token) {
    gss_buffer_desc input{token.size(), token.data()};
    return Output(gss_unwrap(&minor_, context_, &input, &output_, nullptr, nullptr));
  }

 private:
  std::string Output(OM_uint32 major) {
    EXPECT_THAT(major, testing::AnyOf(0U, OM_uint32{GSS_S_CONTINUE_NEEDED}));
    std::string bytes(std::string_view(static_cast<const char*>(output_.value), output_.length));
    gss_release_buffer(&minor_, &output_);
    return bytes;
  }

  const OM_uint32 flags_;
  OM_uint32 minor_ = 0;
  gss_name_t target_ = nullptr;
  gss_ctx_id_t context_ = nullptr;
  gss_buffer_desc output_{};
};

template <class T>
std::string RefusalOf(const Result<T>& result) {
  return result ? "accepted" : result.error().ToString();
}

class Gss : public testing::Test {
 protected:
  void SetUp() override {
    constexpr int kExitSkipped = 77;
    std::array<std::string, 3> words{"python3", PICKET_SOURCE_DIR "/tests/fault/hdfs/kdc.py", dir_};
    std::array<char*, 4> argv{words[0].data(), words[1].data(), words[2].data(), nullptr};
    pid_t pid = 0;
    int status = 0;
    ASSERT_EQ(::posix_spawnp(&pid, argv[0], nullptr, nullptr, argv.data(), environ), 0);
    ASSERT_EQ(::waitpid(pid, &status, 0), pid);
    if (WEXITSTATUS(status) == kExitSkipped) GTEST_SKIP() << "MIT's KDC is not installed; see deploy/install-deps";
    ASSERT_EQ(status, 0);
    ::setenv("KRB5_CONFIG", (dir_ + "/krb5.conf").c_str(), 1);
    ::setenv("KRB5CCNAME", (dir_ + "/ann.cache").c_str(), 1);
  }
  void TearDown() override { fixture_.posix().TearDown(); }

  template <class T>
  static Task<> Keep(Task<T> task, T* result) {
    *result = co_await std::move(task);
  }
  template <class T>
  T Await(Task<T> task) {
    T result;
    PICKET_CHECK(fixture_.Run(0, Keep(std::move(task), &result), 60s));
    return result;
  }
  Task<Result<GssClient>> Accept(std::string token, GssAcceptor::Service service, std::string address = "a") {
    const auto context = acceptor_.NewContext(service, address);
    co_return co_await context->Accept(std::move(token));
  }
  // The last step of an exchange in which the client answers the offer with `choice`.
  Result<SaslStep> Negotiate(Initiator& client, Protection lowest, const std::string& choice) {
    server_ = NewGssapiMechanism(acceptor_, "a", lowest);
    const std::string reply = Await(server_->Step(client.Step())).value().token;
    offer_ = client.Unwrap(Await(server_->Step(client.Step(reply))).value().token);
    return Await(server_->Step(client.Wrap(choice, false)));
  }

  contract::PosixFixture fixture_;
  const std::string dir_ = fixture_.dir(0);
  posix::MitAcceptor acceptor_{fixture_.posix(),
                               fixture_.posix().loop(),
                               {dir_ + "/gateway.keytab", dir_ + "/replays", {"nn", "localhost", "PICKET.TEST"}}};
  std::unique_ptr<SaslMechanism> server_;
  std::string offer_;
};

TEST_F(Gss, ATicketCountsOnceAndOnlyForItsService) {
  using enum GssAcceptor::Service;
  const std::string ticket = Initiator().Step();
  EXPECT_EQ(Await(Accept(ticket, kRpc)).value().principal, "ann@PICKET.TEST");
  EXPECT_THAT(RefusalOf(Await(Accept(ticket, kRpc))), HasSubstr("replay"));
  EXPECT_THAT(RefusalOf(Await(Accept(Initiator().Step(), kHttp))), HasSubstr("it is for nn/localhost"));
  EXPECT_THAT(RefusalOf(Await(Accept(Initiator("HTTP/localhost").Step(), kRpc))), HasSubstr("it is for HTTP/"));
  EXPECT_EQ(RefusalOf(Await(Accept(Initiator("HTTP/localhost").Step(), kHttp))), "accepted");
  for (const std::string& bad : {""s, "NTLMSSP\0\1\0\0\0"s, ticket.substr(0, 100)}) {
    for (const auto service : {kRpc, kHttp}) {
      EXPECT_THAT(RefusalOf(Await(Accept(bad, service))), HasSubstr("PERMISSION_DENIED"));
    }
  }
  for (const OM_uint32 flags : {GSS_C_MUTUAL_FLAG, GSS_C_SEQUENCE_FLAG}) {
    EXPECT_FALSE(Await(Accept(Initiator("nn/localhost", flags).Step(), kRpc)).value().protects_messages);
  }
}

TEST_F(Gss, PrincipalsThatShareAKeyServeBothServices) {
  using enum GssAcceptor::Service;
  for (const char* const keytab : {"/nn_shared+HTTP_shared.keytab", "/HTTP_shared+nn_shared.keytab"}) {
    const posix::GssSettings settings{dir_ + keytab, dir_ + "/replays", {"nn", "shared", "PICKET.TEST"}};
    for (const auto& [service, principal] : {std::pair(kRpc, "nn/shared"), std::pair(kHttp, "HTTP/shared")}) {
      const std::string ticket = Initiator(principal).Step();
      EXPECT_EQ(RefusalOf(posix::MitContext().Accept(settings, service, ticket)), "accepted") << keytab << principal;
      EXPECT_THAT(RefusalOf(posix::MitContext().Accept(settings, service, ticket)), HasSubstr("replay"));
      EXPECT_THAT(RefusalOf(posix::MitContext().Accept(settings, service, Initiator().Step())), HasSubstr("refused"));
    }
  }
}

TEST_F(Gss, OnlyTheAgreedProtectionIsAccepted) {
  for (const auto& [choice, refusal] : {std::pair("\2\1\0\0"s, "below privacy"), std::pair("\10\1\0\0"s, "below"),
                                        std::pair("\4"s, "no protection"), std::pair("\4\1\0\0bob"s, "as 'bob'")}) {
    Initiator client;
    EXPECT_THAT(RefusalOf(Negotiate(client, Protection::kPrivacy, choice)), HasSubstr(refusal));
    EXPECT_EQ(offer_, "\4\1\0\0"s);
  }

  Initiator client;
  const SaslOutcome outcome = Negotiate(client, Protection::kIntegrity, "\6\1\0\0"s).value().outcome.value();
  EXPECT_EQ(offer_, "\6\1\0\0"s);
  EXPECT_EQ(outcome.level, Protection::kPrivacy);
  EXPECT_FALSE(outcome.clear_requests);
  for (const std::string& message : {std::string(20, 'x'), std::string(200'000, 'x')}) {
    const std::string answer = Await(server_->Wrap(message)).value();
    EXPECT_FALSE(answer.contains(message));
    EXPECT_TRUE(client.Unwrap(answer) == message);
    const std::string request = client.Wrap(message, true);
    EXPECT_TRUE(Await(server_->Unwrap(request)).value() == message);
    EXPECT_FALSE(Await(server_->Unwrap(request)).has_value()) << "repeated";
  }
  EXPECT_THAT(RefusalOf(Await(server_->Unwrap(client.Wrap("clear", false)))), HasSubstr("not encrypted"));
  std::string changed = client.Wrap("changed", true);
  changed.back() ^= 1;
  EXPECT_FALSE(Await(server_->Unwrap(changed)).has_value());
  EXPECT_FALSE(Await(server_->Unwrap(client.Wrap("after a gap", true))).has_value());
}

TEST_F(Gss, WaitingTicketsAreBoundedForEachAddress) {
  constexpr size_t kLimit = posix::MitAcceptor::kMaxWaitingTicketsPerAddress;
  std::vector<Task<Result<GssClient>>> tickets;
  for (const char address : std::string(2 * kLimit, 'a') + "b") {
    tickets.push_back(Accept("not a ticket", GssAcceptor::Service::kRpc, {address}));
  }
  const auto results = Await(WhenAll(&fixture_.env(0), std::move(tickets)));
  EXPECT_THAT(RefusalOf(results[kLimit - 1]), HasSubstr("PERMISSION_DENIED"));
  EXPECT_THAT(RefusalOf(results[2 * kLimit - 1]), HasSubstr("too many"));
  EXPECT_THAT(RefusalOf(results.back()), HasSubstr("PERMISSION_DENIED"));
}

}  // namespace
}  // namespace picket::gateway
