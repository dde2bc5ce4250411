#include "master/start_checks.h"

#include <bit>

#include "master/writing/files/session_table.h"

namespace picket {

Status CheckOptions(const MasterOptions& options) {
  if (!std::has_single_bit(options.default_chunk_size)) {
    return Fail(Code::kInvalidArgument,
                "default_chunk_size is " + std::to_string(options.default_chunk_size) + " bytes, not a power of two");
  }
  if (options.heartbeat >= options.suspect_after || options.suspect_after >= options.dead_after) {
    return Fail(Code::kInvalidArgument, "heartbeat, suspect_after and dead_after must rise in this order");
  }
  if (options.lock_delay > std::chrono::milliseconds(SessionTable::kMaxLockDelayMs)) {
    return Fail(Code::kInvalidArgument, "lock_delay must not be above an hour");
  }
  if (!(options.safemode_threshold >= 0 && options.safemode_threshold <= 1)) {
    return Fail(Code::kInvalidArgument, "safemode_threshold must be between 0 and 1");
  }
  if (options.soft_limit > options.hard_limit)
    return Fail(Code::kInvalidArgument, "soft_limit must not be above hard_limit");
  return CheckGroupTimes(options.group);
}

Status CheckMembership(const MasterOptions& options, const std::optional<GroupFile>& group) {
  if (!group && !options.group.etcd.empty()) {
    return Fail(
        Error(Code::kInvalidArgument, "`etcd` is set, but " + options.dir + " is the directory of a single master")
            .WithNextStep("remove that setting, or run 'picket-master group create'"));
  }
  if (group && group->pending) {
    return Fail(Error(Code::kInvalidArgument, "the creation of a group in " + options.dir + " was interrupted")
                    .WithNextStep("run 'picket-master group create' again"));
  }
  if (group && options.group.etcd.empty()) {
    return Fail(Error(Code::kInvalidArgument, options.dir + " belongs to a group of masters, but `etcd` is not set")
                    .WithNextStep("set `etcd`, or run 'picket-master group dissolve'"));
  }
  return {};
}

}  // namespace picket
