// Judges the calls of NameKernels by the history of the names.
//
//   name-misdirected   an open or a change has succeeded by a name whose change was acknowledged before the call began
//   name-outdated      another call has used such a name, or has missed a new one, although its machine's clock ran
//   name-own-change    a call has missed a change of its own mount
//   name-attributes    a mode is older than the cache's timeout
//   name-getcwd        a working directory keeps its old path
//   name-parent        ".." leads from it to a directory that it has left
//   name-estale        ESTALE, although nothing was deleted and the mount has kept its holder
//   name-slow          in a calm run, a change has waited for too long
//   name-error         any error that races do not explain
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tests/sim/workloads/name_kernel.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {

class NameJudge {
 public:
  struct Machine {
    size_t number = 0;
    Node* node = nullptr;
    Nanos cache_timeout{};
    bool detached = false;  // its mount can do nothing about ".."
  };

  NameJudge(const Surroundings& surroundings, EntryHistory* history);
  // After its clock has stood still, a machine cannot know at once that its lease is over.
  static bool IsBlind(const Node& node, Mono time);
  // `begun` is of the machine's clock. `names`: all that a listing could have.
  void CheckCall(const Machine& machine, const NameKernel::SystemCall& call, Mono begun, const Status& outcome,
                 const std::vector<std::string>& names);
  void CheckWait(Nanos begun, Nanos took);
  // Whether getcwd(3) or ".." goes by a name whose end was known so long ago.
  bool HasOldPath(const Machine& machine, const NameKernel::Place& place, Nanos age, bool report) const;
  // How long getcwd(3) may give an old path in a calm run. An invalidation may wait for changes, and they for mounts.
  Nanos MomentWhenCalm() const;
  void MountStarts(const Machine& machine) { mounts_[machine.node->index()] = {}; }
  void MountDied() {
    deaths_.push_back(in_.world->now());
    ++unnoticed_deaths_;
  }
  // When the mount has been in contact with the master for a while.
  void CheckRefusals(const Machine& machine);
  std::string Summary() const;

 private:
  struct Holders {
    uint64_t last = 0;
    bool lost = false;
    std::string refused;  // the first call that has failed with ESTALE
  };

  void OnSend(const Node& from, const Frame& frame);
  void CheckSteps(const Machine& machine, const NameKernel::SystemCall& call,
                  const std::vector<NameKernel::Step>& steps, bool blind, bool acts);
  void CheckMode(const Machine& machine, const NameKernel::SystemCall& call, Mono begun);
  void CheckError(const Machine& machine, const NameKernel::SystemCall& call, const Error& error);

  const Surroundings in_;
  EntryHistory* history_;
  std::map<uint32_t, Holders> mounts_;  // by node
  std::vector<Nanos> deaths_;
  size_t unnoticed_deaths_ = 0;  // of mounts that may yet delay the move of a directory
  Nanos longest_wait_{};
  uint64_t calls_ = 0;
  uint64_t changes_ = 0;
  uint64_t refusals_ = 0;
  uint64_t blind_uses_ = 0;
};

}  // namespace picket::sim
