// Look-ups against a name service of the test's own.
#include "common/env/posix/net/resolver.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>

#include "tests/contract/posix_fixture.h"

namespace picket::contract {
namespace {

// Names that begin with "slow" are answered after Release.
class ResolverTest : public testing::Test {
 protected:
  struct Service {
    std::promise<void> release;
    std::shared_future<void> released = release.get_future().share();
    std::atomic<int> slow_queries = 0;
    std::atomic<bool> all_slow = false;
    std::atomic<bool> failing = false;
  };

  ResolverTest() {
    resolver_.emplace(fixture_.posix(), fixture_.posix().loop(), [service = service_](const std::string& host) {
      if (service->failing) return Result<posix::IpAddresses>(Fail(Code::kUnavailable, "no name server"));
      if (host.starts_with("slow") || service->all_slow) {
        ++service->slow_queries;
        service->released.wait_for(60s);
      }
      return Result<posix::IpAddresses>(posix::IpAddresses{asio::ip::address_v4::loopback()});
    });
  }
  static Task<> Ask(posix::Resolver* resolver, std::string host, Mono deadline, Code* code) {
    const auto found = co_await resolver->Resolve(std::move(host), deadline);
    *code = found ? Code::kOk : found.error().code;
  }
  Code Resolve(const std::string& host, Nanos timeout) {
    Code code = Code::kInternal;
    EXPECT_TRUE(fixture_.Run(0, Ask(&*resolver_, host, fixture_.posix().Now() + timeout, &code), 50s));
    return code;
  }

  PosixFixture fixture_;
  const std::shared_ptr<Service> service_ = std::make_shared<Service>();
  std::optional<posix::Resolver> resolver_;
};

TEST_F(ResolverTest, ASlowNameDelaysNoOtherAndTakesOneThread) {
  for (size_t i = 0; i <= posix::Resolver::kMaxThreads; ++i) EXPECT_EQ(Resolve("slow", 1ms), Code::kDeadlineExceeded);
  EXPECT_EQ(Resolve("fast", 30s), Code::kOk);
  EXPECT_LE(service_->slow_queries, 1);
  resolver_.reset();  // does not wait for the look-up
  service_->release.set_value();
}

TEST_F(ResolverTest, ANameKeepsItsAddressWhileTheServiceFailsOrIsSilent) {
  EXPECT_EQ(Resolve("known", 30s), Code::kOk);
  service_->failing = true;
  EXPECT_EQ(Resolve("known", 30s), Code::kOk);
  EXPECT_EQ(Resolve("new", 30s), Code::kUnavailable);
  service_->all_slow = true;
  service_->failing = false;
  EXPECT_EQ(Resolve("known", 30s), Code::kOk);
  service_->release.set_value();
}

TEST_F(ResolverTest, NamesBeyondTheThreadLimitWaitTheirTurn) {
  for (size_t i = 0; i < posix::Resolver::kMaxThreads; ++i) {
    EXPECT_EQ(Resolve("slow" + std::to_string(i), 1ms), Code::kDeadlineExceeded);
  }
  EXPECT_EQ(Resolve("127.0.0.1", 1ms), Code::kOk);
  EXPECT_EQ(Resolve("fast", 20ms), Code::kDeadlineExceeded);
  service_->release.set_value();
  EXPECT_EQ(Resolve("fast", 30s), Code::kOk);
}

}  // namespace
}  // namespace picket::contract
