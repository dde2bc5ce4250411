// The simulator's ordinary workloads and faults, on a cluster in mode REQUIRED.
#include "tests/sim/runner/run.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {
namespace {

void ExpectSecureRunsPass(std::string_view text, Role client_role) {
  const Scenario scenario = ParseScenario(text).value();
  for (uint64_t seed = 1; seed <= 2; ++seed) {
    RunOptions options;
    options.prepare = Securing(proto::SecurityState::REQUIRED, client_role);
    const RunResult result = Run(Draw(scenario, seed), options);
    const Violation violation = result.violation.value_or(Violation());
    EXPECT_FALSE(result.violation) << "seed " << seed << ": " << violation.invariant << ": " << violation.detail;
  }
}

// Late requests are left out: the simulator sends them from another node, which would have the wrong role.
TEST(SecureWorkloads, OfUsers) {
  ExpectSecureRunsPass(
      "work write_read namespace_mix contest record_append shared_names shared_bytes snapshots\n"
      "seconds 20\nchunk-mib 1\nservers 4..6\nclients 2..3\nlate-percent 0\n",
      Role::kUser);
}

TEST(SecureWorkloads, ThroughGateways) {
  ExpectSecureRunsPass("work gateway_streams\nclients 2..4\nlate-percent 0\n", Role::kHost);
}

TEST(SecureWorkloads, OfHostsOnTheServersMachines) {
  ExpectSecureRunsPass("work rereads\nlocal 1\nseconds 20\nservers 3\nclients 2\nlate-percent 0\n", Role::kHost);
}

}  // namespace
}  // namespace picket::sim
