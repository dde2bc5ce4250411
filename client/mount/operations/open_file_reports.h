// Reports the files that are open for reading to the master, about once a second (I394).
//
// The master keeps those that other clients have deleted, and says which have been written. The mount does not see
// reads that the kernel's pages serve, so this is how an open descriptor learns of another client's writes.
#pragma once

#include <span>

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

 private:
  static constexpr size_t kFilesPerReport = 1024;
  static constexpr Nanos kShortestPeriod = 1s;
  static constexpr Nanos kLongestPeriod = 4s;  // well within the time for which the master waits for a report
  static constexpr Nanos kPeriodPerFile = 250us;
  static constexpr Nanos kIdlePeriod = 20s;

  Task<Status> Send(UserRef user, std::span<const NodeRef> files);
  Task<> Refresh(UserRef user, NodeTable::Use node, bool changed, uint64_t revision);

  Env& env_;
  Attachment& attachment_;
  NodeTable& nodes_;
  const Handles& handles_;
  Revalidation& revalidation_;
  bool stopped_ = false;
};

}  // namespace picket::mount
