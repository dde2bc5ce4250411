// LIST_SETTINGS: the settings of a tree that are rows of their own, so that no snapshot has them. Each is listed with
// the path that its directory has in the mirror's snapshot, so a rename during a round cannot attach it to another one.
// Runs on the master's executor.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "master/metadata/namespace/namespace.h"
#include "proto/mirrors.pb.h"

namespace picket {

// One step of a listing. It holds until the next suspension.
class SettingsListing {
 public:
  static Result<SettingsListing> Of(const Namespace& names, const proto::MirrorRequest& request);

  // Adds what one row has after the cursor. Returns the next cursor, which is empty at the end.
  Result<std::string> Step(const std::string& cursor);
  proto::DormantPage& found() { return found_; }

 private:
  // Each returns the position of the row that it has read; nothing after the last.
  using Position = Result<std::optional<std::string>>;

  SettingsListing(const Namespace& names, const proto::Caller& caller, Resolved top, Path shown, uint64_t as_of)
      : names_(names), caller_(caller), top_(std::move(top)), shown_(std::move(shown)), as_of_(as_of) {}

  Position AddAncestors(const std::string& after);
  Position AddGuard(const std::string& after);
  Position AddMarks(const std::string& after);
  Position AddBucket(const std::string& after);
  Position AddQuota(const std::string& after);
  Position AddSchedule(const std::string& after);
  Position AddSnapshottable(const std::string& after);
  Position AddSnapshots(const std::string& after);

  // Null if the snapshot does not show the directory to the caller.
  Result<proto::TreeSetting*> Add(InodeId directory);
  void Omit(std::string what);
  void OmitSettingsOf(const Entry& ancestor, const Path& path);
  Status DescribeGuard(InodeId directory, proto::TreeSetting* setting);
  Result<proto::CarriedLock> DescribeLock(InodeId file) const;
  std::string Relative(const Path& path) const;

  const Namespace& names_;
  const proto::Caller& caller_;
  Resolved top_;
  Path shown_;  // the top in the snapshot
  uint64_t as_of_;
  proto::DormantPage found_;
};

}  // namespace picket
