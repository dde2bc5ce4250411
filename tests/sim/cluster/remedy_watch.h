// Follows the cluster's status from a fault, through its remedy, back to health.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/error.h"
#include "proto/cluster_status.pb.h"
#include "tests/sim/world/world.h"

namespace picket::sim {

class RemedyWatch {
 public:
  using AskStatus = std::function<Result<proto::ClusterStatusResponse>()>;
  RemedyWatch(World& world, AskStatus ask) : world_(world), ask_(std::move(ask)) {}

  // Runs the world until that check fails. Returns its remedy; empty if it does not fail in time.
  std::string AwaitFailure(std::string_view name) {
    for (int look = 0; look < kLooks; ++look, world_.RunFor(kPeriod)) {
      const auto status = ask_();
      if (!status) continue;
      for (const proto::CheckResult& check : status->checks()) {
        if (check.name() == name && check.failures() > 0) return check.remedy();
      }
    }
    return "";
  }

  // Runs the world until every check passes, also those of severity "info". Returns what still fails, if anything.
  std::string AwaitHealth() {
    std::string failing = Failing();
    for (int look = 0; look < kLooks && !failing.empty(); ++look) {
      world_.RunFor(kPeriod);
      failing = Failing();
    }
    return failing;
  }

 private:
  static constexpr Nanos kPeriod = 5s;
  static constexpr int kLooks = 60;

  std::string Failing() {
    const auto status = ask_();
    if (!status) return status.error().ToString();
    std::string text;
    for (const proto::CheckResult& check : status->checks()) {
      if (check.failures() > 0) text += check.DebugString();
    }
    return text;
  }

  World& world_;
  const AskStatus ask_;
};

}  // namespace picket::sim
