// Cancelling, stopping and forking the blocking library, against a real cluster in this process.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <latch>
#include <thread>

#include "client/blocking/error_map.h"
#include "client/blocking/private_loop.h"
#include "client/blocking/security/connect.h"
#include "common/env/posix/process/fork_gate.h"
#include "picket/cancellation.h"
#include "picket/client.h"
#include "picket/cluster_status.h"
#include "picket/masters.h"
#include "picket/security.h"
#include "tests/unit/client/local_cluster.h"

namespace picket::client {
namespace {

constexpr uint32_t kLongWaitMs = 600'000;

class LifecycleTest : public testing::Test {
 protected:
  LifecycleTest() {
    PICKET_CHECK(mkdtemp(dir_.data()) != nullptr);
    cluster_.emplace(dir_, 3);
    client_ = Connect();
    EXPECT_TRUE(client_->WriteFile("/f", "old"));
  }
  ~LifecycleTest() override {
    client_.reset();
    cluster_.reset();
    std::filesystem::remove_all(dir_);
  }

  std::unique_ptr<Client> Connect() {
    return Client::Connect({.master = cluster_->address(), .connect_timeout_ms = kLongWaitMs}).value();
  }

  // `call` returns a Result. It is cancelled once it has started and waits.
  template <class Call>
  static void ExpectCancelled(Call call) {
    const Cancellation cancellation([asked = 0]() mutable { return ++asked < 2; });
    const Cancellation::Scope scope(cancellation);
    const auto result = call();
    ASSERT_FALSE(result);
    EXPECT_EQ(result.error().kind, ErrorKind::kTimeout);
    EXPECT_THAT(result.error().message, testing::HasSubstr("interrupted"));
  }

  static bool HoldsInChild(const std::function<bool()>& check) {
    const pid_t child = fork();
    if (child == 0) {
      alarm(120);
      _exit(check() ? 0 : 1);
    }
    int status = -1;
    return waitpid(child, &status, 0) == child && status == 0;
  }

  std::string dir_ = (std::filesystem::temp_directory_path() / "picket-lifecycle-XXXXXX").string();
  std::optional<LocalCluster> cluster_;
  std::unique_ptr<Client> client_;
};

TEST_F(LifecycleTest, CancelledCallsReturnAndOutliveTheirArguments) {
  auto reader = client_->Open("/f").value();
  auto writer = client_->Create("/f", {.overwrite = true}).value();
  auto random = client_->OpenForWrite("/random", {.create = true}).value();
  auto appender = client_->AppendRecords("/records").value();
  ASSERT_TRUE(writer->Write("part"));
  ASSERT_TRUE(random->WriteAt(0, "part"));
  std::string into = "---";
  {
    const auto paused = cluster_->Pause();
    ExpectCancelled([&] { return client_->StatMany({"/f", "/g"}).back(); });
    ExpectCancelled([&] { return client_->ReadFiles(std::vector<std::string>(300, "/f"), 100).back(); });
    ExpectCancelled([&] { return client_->WriteFiles({{"/g", "new"}}).back().status; });
    ExpectCancelled([&] { return client_->ForEachEntry("/", [](FileStatus&&) { ADD_FAILURE(); }); });
    ExpectCancelled([&] { return reader->ReadAt(0, into.data(), into.size()); });
    ExpectCancelled([&] { return writer->Flush(); });
    ExpectCancelled([&] { return random->Sync(); });
    ExpectCancelled([&] { return appender->AppendAll({"one", "two"}).back(); });
    random.reset();
  }
  EXPECT_FALSE(writer->Close());
  EXPECT_TRUE(writer->Abandon());
  EXPECT_TRUE(appender->Close());
  EXPECT_EQ(reader->Next().value(), "old");
  EXPECT_EQ(client_->ReadFile("/f").value(), "old");
  EXPECT_EQ(into, "---");
}

TEST_F(LifecycleTest, FunctionsThatConnectByThemselvesAreCancelled) {
  const Options options{.master = cluster_->address(), .connect_timeout_ms = kLongWaitMs};
  const auto paused = cluster_->Pause();
  ExpectCancelled([&] { return WhoAmI(options); });
  // These give up on a silent master after a short time.
  Cancellation earlier;
  earlier.Cancel();
  const Cancellation::Scope scope(earlier);
  ExpectCancelled([&] { return GetClusterStatus(options); });
  ExpectCancelled([&] { return ListMasters(options); });
  ExpectCancelled([&] { return Failover(options); });
}

TEST_F(LifecycleTest, CancellingACallOnAPrivateLoopDestroysItsTask) {
  const auto loop = StartClient({.master = cluster_->address(), .connect_timeout_ms = kLongWaitMs}, Contact::kMaster);
  ASSERT_TRUE(loop);
  const auto used = std::make_shared<int>();
  const auto paused = cluster_->Pause();
  ExpectCancelled([&]() -> Result<> {
    const auto status = RunOrStop<picket::Result<proto::FileStatus>>(
        **loop, [&](FileSystem& files) { return KeepingAlive(used, files.Stat("/f")); });
    if (!status) return PublicFailure(status.error());
    return {};
  });
  EXPECT_EQ(used.use_count(), 1);
}

TEST_F(LifecycleTest, ACancelledScopeStartsNothing) {
  Cancellation outer;
  outer.Cancel();
  {
    const Cancellation::Scope scope(outer);
    ExpectCancelled([&] { return client_->Mkdir("/d", /*parents=*/false); });
  }
  EXPECT_TRUE(client_->Mkdir("/d", /*parents=*/false));
}

TEST_F(LifecycleTest, ALockThatArrivesLateIsReleased) {
  {
    const auto paused = cluster_->Pause();
    ExpectCancelled([&] { return client_->TakeLock("/f"); });
  }
  EXPECT_TRUE(client_->Mkdir("/later", /*parents=*/false));
  EXPECT_TRUE(Connect()->TakeLock("/f", {.wait_ms = 60'000}));
}

TEST_F(LifecycleTest, StopEndsRunningAndLaterCalls) {
  constexpr int kCallers = 4;
  const auto taken = Connect()->TakeLock("/taken").value();
  const auto lock = client_->TakeLock("/lock").value();
  const auto view = client_->UnderLock(lock->sequencer()).value();
  const auto reader = client_->Open("/f").value();
  const auto writer = client_->Create("/g", {}).value();
  std::latch waiting(kCallers);
  std::vector<std::jthread> callers(kCallers);
  for (std::jthread& caller : callers) {
    caller = std::jthread([&] {
      bool counted = false;
      const auto count = [&] {
        if (!std::exchange(counted, true)) waiting.count_down();
        return true;
      };
      const auto second = client_->TakeLock("/taken", {.wait_ms = kLongWaitMs, .keep_waiting = count});
      count();
      ASSERT_FALSE(second);
      EXPECT_THAT(second.error().message, testing::HasSubstr("was stopped"));
    });
  }
  waiting.wait();
  client_->Stop();
  callers.clear();
  EXPECT_EQ(view->Stat("/f").error().kind, ErrorKind::kUnavailable);
  EXPECT_FALSE(client_->StatMany({"/f"}).back());
  EXPECT_FALSE(reader->Next());
  EXPECT_FALSE(writer->Close());
  EXPECT_TRUE(lock->lost());
  EXPECT_EQ(lock->left_ms(), 0u);
}

// ThreadSanitizer allows no new thread in the child of a process with threads.
#if !__has_feature(thread_sanitizer)
TEST_F(LifecycleTest, AChildReconnectsAndKeepsItsFence) {
  const auto lock = client_->TakeLock("/lock").value();
  const auto view = client_->UnderLock(lock->sequencer()).value();
  EXPECT_TRUE(HoldsInChild([&] {
    return !lock->Release() && view->Create("/child", {}).value()->Close() &&
           HoldsInChild([&] { return view->WriteFile("/grandchild", "new").has_value(); });
  }));
  EXPECT_EQ(client_->ReadFile("/grandchild").value(), "new");
  ASSERT_TRUE(lock->Release());
  EXPECT_TRUE(HoldsInChild([&] {
    const auto late = view->Mkdir("/late", /*parents=*/false);
    return !late && late.error().kind == ErrorKind::kFenced && client_->Mkdir("/unfenced", /*parents=*/false);
  }));
}
#endif

TEST_F(LifecycleTest, AForkWaitsForWhoeverMayHoldALock) {
  std::atomic<bool> locked = false;
  std::latch entered(1);
  const std::jthread holder([&] {
    const posix::ForkGate::Pass pass;
    locked = true;
    entered.count_down();
    std::this_thread::sleep_for(50ms);
    std::jthread([] { const posix::ForkGate::Pass worker(posix::ForkGate::Holder::kWorker); }).join();
    locked = false;
  });
  entered.wait();
  EXPECT_TRUE(HoldsInChild([&] { return !locked; }));
}

TEST_F(LifecycleTest, AForkDoesNotWaitForASilentNameService) {
  const posix::ForkGate::LookUp stuck;
  EXPECT_TRUE(HoldsInChild([] { return true; }));
}

TEST(ForkGateTest, RunningLookUpsEndAndNewOnesWaitWhileItIsShut) {
  std::atomic<int> ended = 0;
  std::latch entered(1);
  std::latch shut(1);
  std::jthread resolver([&] {
    for (const bool first : {true, false}) {
      const posix::ForkGate::LookUp running;
      if (first) entered.count_down();
      shut.wait();
      ++ended;
    }
  });
  entered.wait();
  posix::ForkGate::Shut([] {}, 0ns);
  shut.count_down();
  posix::ForkGate::AwaitLookUps(10min);
  EXPECT_EQ(ended, 1);
  posix::ForkGate::Open();
  resolver.join();
  EXPECT_EQ(ended, 2);
}

}  // namespace
}  // namespace picket::client
