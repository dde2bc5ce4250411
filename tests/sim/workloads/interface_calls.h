// One attempt of a step of the workload `interfaces`, through the library or a gateway.
#pragma once

#include <string>
#include <vector>

#include "client/core/file_system.h"
#include "proto/acl.pb.h"
#include "tests/sim/checkers/interface_model.h"

namespace picket::sim::interfaces {

struct StepCall {
  Step step;
  std::string directory;  // of the round
  std::string user;
  std::vector<std::string> gateways;  // their hosts
  Nanos timeout;                      // for each answer of a gateway

  std::string path() const { return directory + "/" + step.path; }
  std::string to() const { return directory + "/" + step.to; }
  const std::string& gateway() const { return gateways[step.route % gateways.size()]; }
  Nanos stall() const { return std::chrono::milliseconds(step.stall_ms); }
  Buffer Content() const;
  std::string AclText() const;
};

int ValueOfContent(std::string_view bytes);
template <class T>
Result<int> WithoutValue(const Result<T>& result) {
  return result ? Result<int>(0) : Fail(result.error());
}

// Each returns the value that it has read, or 0 for a change.
Task<Result<int>> CallLibrary(FileSystem* fs, StepCall call);
Task<Result<int>> CallS3(Env* env, StepCall call);
Task<Result<int>> CallWebHdfs(Env* env, StepCall call);
// It repeats each RPC at the next gateway, with the same call ID.
Task<Result<int>> CallHdfs(Env* env, StepCall call);

}  // namespace picket::sim::interfaces
