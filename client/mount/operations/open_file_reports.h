// Reports the files that are open for reading to the master, about once a second (I394).
//
// The master keeps those that other clients have deleted, and says which have been written. The mount does not see
// reads that the kernel's pages serve, so this is how an open descriptor learns of another client's writes.
#pragma once

#include <span>
#include <vector>

#include "client/mount/state/revalidation.h"

namespace picket::mount {

class OpenFileReports {
 public:
  OpenFileReports(Env& env, Attachment& attachment, NodeTable& nodes, const Handles& handles,
                  Revalidation& revalidation)
      : env_(env), attachment_(attachment), nodes_(nodes), handles_(handles), revalidation_(revalidation) {}

  // Runs until Stop.
  Task<> Run();
  void Stop() { stopped_ = true; }
  // Returns when the open files show what other clients wrote before that time.
  Task<Status> CatchUp(Mono changed);

 private:
  static constexpr size_t kFilesPerReport = 1024;
  static constexpr Nanos kShortestPeriod = 1s;
  static constexpr Nanos kLongestPeriod = 4s;  // well within the time for which the master waits for a report
  static constexpr Nanos kPeriodPerFile = 250us;
  static constexpr Nanos kIdlePeriod = 20s;

  using Refreshes = std::vector<Task<Status>>;

  // Reports all files, and returns their number. With `awaited` the caller runs the refreshes, and none is left out.
  Task<Result<size_t>> SendAll(Refreshes* awaited);
  Task<Status> Send(UserRef user, std::span<const NodeRef> files, Refreshes* awaited);
  Task<Status> Refresh(UserRef user, NodeTable::Use node, bool changed, uint64_t revision);
  Task<> RefreshInBackground(UserRef user, NodeTable::Use node, bool changed, uint64_t revision);

  Env& env_;
  Attachment& attachment_;
  NodeTable& nodes_;
  const Handles& handles_;
  Revalidation& revalidation_;
  Mono caught_up_to_;
  bool stopped_ = false;
};

}  // namespace picket::mount
