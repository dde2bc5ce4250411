// What a worker may be told to do. A workload goes on until its pace says stop, writes all that it does into the
// history, and judges nothing itself: the checker does, from the histories.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "picket/client.h"
#include "tests/fault/torture/worker/history.h"
#include "tests/fault/torture/worker/pace.h"

namespace picket::torture {

struct Surroundings {
  client::Client& cluster;
  History& history;
  Pace& pace;
  Dice& dice;
  std::string root;        // no slash at its end
  uint64_t max_bytes = 0;  // of finished files that a worker leaves behind; older ones are read and removed
};

struct Workload {
  std::string_view name;
  std::string_view text;
  void (*run)(const Surroundings&);
};

void RunSequential(const Surroundings& in);
void RunRecords(const Surroundings& in);
void RunOverwrite(const Surroundings& in);
void RunContest(const Surroundings& in);
void RunNamespace(const Surroundings& in);
void RunReaders(const Surroundings& in);
void RunSnapshots(const Surroundings& in);
void RunGuarded(const Surroundings& in);
void RunFinal(const Surroundings& in);

std::span<const Workload> Workloads();

}  // namespace picket::torture
