// Reports the open files to the master, about once a second (I394), and the mount's root once (I630).
//
// The master keeps the files that other clients have deleted, lets none expire (I872), and says which have been
// written. The mount does not see reads that the kernel's pages serve, so this is how an open descriptor learns of
// another client's writes.
#pragma once

#include <optional>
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
  // Asks the master to keep the directory when S3 empties it. `finder` may look it up. Run repeats this if necessary.
  Task<> KeepRoot(const FileSystem& finder, uint64_t inode);
  // Call it before an open for writing, so that a bucket's expiry rule cannot delete the file before the next report.
  Task<> ReportOpening(UserRef user, NodeRef node);

 private:
  static constexpr size_t kFilesPerReport = 1024;
  static constexpr Nanos kShortestPeriod = 1s;
  static constexpr Nanos kLongestPeriod = 4s;  // well within the time for which the master waits for a report
  static constexpr Nanos kPeriodPerFile = 250us;
  static constexpr Nanos kIdlePeriod = 20s;
  // The master lets a file expire once the mount has sent reports without it for this long.
  static constexpr Nanos kForgottenWithin = 12s;

  struct Root {
    FileSystem finder;
    uint64_t inode = 0;
  };

  using Refreshes = std::vector<Task<Status>>;

  Task<> SendRoot();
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
  std::optional<Root> unreported_root_;
  bool files_expire_ = false;  // as the master has said last
  Mono report_until_;          // even if no file is open
  bool stopped_ = false;
};

}  // namespace picket::mount
