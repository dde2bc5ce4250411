#include "client/blocking/wait_monitor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>

#include "picket/client.h"

namespace picket {
namespace {

// Timers on a clock that the test advances, and nothing else.
class TimerOnlyEnv final : public Env {
 public:
  void Advance(Nanos time) {
    for (const Mono end = now_ + time; now_ < end;) {
      now_ += 100ms;
      for (auto timer = timers_.begin(); timer != timers_.end();) {
        if (timer->second.first > now_) {
          ++timer;
        } else {
          timers_.extract(timer).mapped().second();
          timer = timers_.begin();
        }
      }
    }
  }

  Mono Now() override { return now_; }
  TimerId At(Mono when, Fn fn) override {
    timers_.try_emplace(++last_id_, when, std::move(fn));
    return last_id_;
  }
  void Cancel(TimerId id) noexcept override { timers_.erase(id); }
  void Post(Fn) override { std::abort(); }
  int64_t WallNanos() override { std::abort(); }
  uint64_t Random() override { std::abort(); }
  std::string RandomBytes(size_t) override { std::abort(); }
  Task<> Offload(Fn) override { std::abort(); }
  Buffer Allocate(size_t) override { std::abort(); }
  Net& net() override { std::abort(); }
  Fs& fs() override { std::abort(); }
  void Log(LogLevel, std::string_view) override {}
  bool LogEnabled(LogLevel) override { return false; }
  void Fatal(std::string) override { std::abort(); }

 private:
  Mono now_;
  TimerId last_id_ = 0;
  std::map<TimerId, std::pair<Mono, Fn>> timers_;
};

class WaitMonitorTest : public testing::Test {
 protected:
  using Scope = client::WaitMonitor::Scope;

  void Call(const Endpoint& peer, proto::Method method, const Error* error = nullptr) {
    monitor_.Began(&peer, peer, method);
    monitor_.Ended(&peer, error);
  }

  TimerOnlyEnv env_;
  const Endpoint master_{"m", 1};
  const Endpoint server_{"s", 2};
  std::vector<std::string> lines_;
  client::WaitMonitor monitor_{&env_, master_, [this](const std::string& line) { lines_.push_back(line); }};
};

TEST_F(WaitMonitorTest, NamesASilentPeerAfterFiveSecondsAndThenEveryThirty) {
  const Scope blocked(&monitor_);
  monitor_.Began(this, server_, proto::READ);
  env_.Advance(4900ms);
  EXPECT_THAT(lines_, testing::IsEmpty());
  env_.Advance(40s);
  EXPECT_THAT(lines_, testing::ElementsAre("waiting for the chunkserver at s:2 to answer READ (5 s)",
                                           "waiting for the chunkserver at s:2 to answer READ (35 s)"));
}

TEST_F(WaitMonitorTest, IsSilentWithoutABlockedCallerAndDuringProgress) {
  monitor_.Began(this, server_, proto::READ);
  {
    const Scope returned(&monitor_);
  }
  env_.Advance(20s);
  monitor_.Cancelled(this);
  const Scope blocked(&monitor_);
  for (int i = 0; i < 10; ++i) {
    env_.Advance(2s);
    Call(master_, proto::METADATA_BACKUP);
  }
  EXPECT_THAT(lines_, testing::IsEmpty());
}

TEST_F(WaitMonitorTest, ResendingBetweenFailuresIsNotProgress) {
  const Scope blocked(&monitor_);
  const Error refusal(Code::kSafeMode, "an operator asked for it");
  for (int i = 0; i < 6; ++i) {
    Call(server_, proto::WRITE_PACKET);
    Call(master_, proto::COMMIT_SEAL, &refusal);
    env_.Advance(1s);
  }
  EXPECT_THAT(lines_, testing::ElementsAre("waiting for the master at m:1 to leave safe mode (5 s); last error: "
                                           "SAFE_MODE: an operator asked for it"));
}

TEST_F(WaitMonitorTest, PagesOfAPurgeAreProgressWhateverTheOtherMastersDo) {
  const Scope blocked(&monitor_);
  const Endpoint dead{"dead", 1};
  const Error refused(Code::kUnavailable, "connection refused");
  for (int page = 0; page < 10; ++page) {
    monitor_.Began(this, master_, proto::QUARANTINE);
    monitor_.Began(&dead, dead, proto::AWAIT_ACTIVE);
    Call(dead, CallObserver::kConnect, &refused);
    env_.Advance(2s);
    monitor_.Ended(this, nullptr);
  }
  EXPECT_THAT(lines_, testing::IsEmpty());
}

TEST_F(WaitMonitorTest, NamesOnlyTheMasterThatHasTheRequest) {
  const Scope blocked(&monitor_);
  const Endpoint active{"active", 1};
  const Error standby(Code::kNotActive, "it is a standby");
  const Error refused(Code::kUnavailable, "connection refused");
  Call(master_, proto::QUARANTINE, &standby);
  Call(active, proto::AWAIT_ACTIVE);
  monitor_.Began(&standby, master_, CallObserver::kConnect);
  env_.Advance(1s);
  monitor_.Began(this, active, proto::QUARANTINE);
  Call(master_, CallObserver::kConnect, &refused);
  env_.Advance(5s);
  EXPECT_THAT(lines_, testing::ElementsAre("waiting for the master at active:1 to answer QUARANTINE (5 s)"));
}

TEST(ClientIdentity, MustBeUtf8) {
  const auto user = client::Client::Connect({.master = "127.0.0.1:1", .user = "a\xff"});
  ASSERT_FALSE(user);
  EXPECT_THAT(user.error().message, testing::HasSubstr("not valid UTF-8"));
  const auto group = client::Client::Connect({.master = "127.0.0.1:1", .user = "a", .group = "g\xff"});
  ASSERT_FALSE(group);
  EXPECT_THAT(group.error().message, testing::HasSubstr("not valid UTF-8"));
}

}  // namespace
}  // namespace picket
