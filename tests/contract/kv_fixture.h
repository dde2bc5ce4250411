// Blocking calls to a Kv, on the simulator or in the production environment.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "master/operations/etcd/etcd_kv.h"
#include "tests/contract/etcd_process.h"
#include "tests/contract/posix_fixture.h"
#include "tests/sim/world/etcd.h"

namespace picket::contract {

template <class T>
Code CodeOf(const Result<T>& result) {
  return result ? Code::kOk : result.error().code;
}

template <class T>
std::string TextOf(const Result<T>& result) {
  return result ? "no error" : result.error().ToString();
}

class KvTest : public testing::Test {
 protected:
  static constexpr Nanos kTimeout = 60s;

  KvTest() { node_.Start(); }
  ~KvTest() override { EXPECT_FALSE(world_.failed()); }

  // From here on, tasks run in the production environment. Skips the test if etcd is not installed.
  void StartRealEtcd(std::vector<std::string> flags = {}, std::string scheme = "http") {
    if (EtcdProcess::Program().empty()) GTEST_SKIP() << "etcd is not installed; see deploy/install-deps";
    posix_ = std::make_unique<PosixFixture>();
    process_ = std::make_unique<EtcdProcess>(posix_->dir(0), std::move(flags), std::move(scheme));
    const Status started = process_->Start();
    ASSERT_TRUE(started) << TextOf(started);
    kv_ = ConnectEtcd(env(), process_->endpoint());
  }
  static bool Stopped() { return IsSkipped() || HasFatalFailure(); }

  Env& env() { return posix_ ? posix_->env(0) : node_; }

  template <class T>
  T Await(Task<T> task) {
    auto result = std::make_shared<sim::internal::TaskResult<T>>();
    Task<> keep = sim::internal::RunAndKeep(result, std::move(task));
    PICKET_CHECK(posix_ ? posix_->Run(0, std::move(keep), 2 * kTimeout) : sim::RunTask(world_, node_, std::move(keep)));
    return std::move(result->value).value();
  }
  Result<KvTxnResult> Try(const KvTxn& txn, Nanos timeout = kTimeout) { return Await(kv_->Txn(txn, timeout)); }
  // Fails the test on an error.
  KvTxnResult Txn(const KvTxn& txn) {
    Result<KvTxnResult> result = Try(txn);
    EXPECT_TRUE(result) << TextOf(result);
    return std::move(result).value_or(KvTxnResult());
  }

  sim::World world_;
  sim::Node& node_ = world_.AddNode("caller");
  sim::SimEtcd simulated_{world_};
  std::unique_ptr<PosixFixture> posix_;
  std::unique_ptr<EtcdProcess> process_;
  std::unique_ptr<Kv> kv_;
};

}  // namespace picket::contract
