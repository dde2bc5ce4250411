#include "master/metadata/namespace/snapshots/snapshot_limits.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"

namespace picket {

std::string SnapshotCreator(const Namespace& names, uint64_t as_of) {
  const record::Snapshot& snapshot = names.snapshots().all().at(as_of);
  if (snapshot.has_creator()) return snapshot.creator();
  const auto directory = names.Get(InodeId(snapshot.directory()), as_of);
  if (!directory) return "";
  if (snapshot.only().empty()) return directory->inode.owner();
  const std::optional<Entry> file = names.Lookup(*directory, snapshot.only()).value_or(std::nullopt);
  return file ? file->inode.owner() : "";
}

Status CheckSnapshotRoom(const Namespace& names, size_t limit, const std::string& user, size_t more) {
  constexpr char kRemedy[] = "remove some (picket snapshot ls, picket snapshot rm), or let schedules keep fewer";
  const SnapshotIndex& index = names.snapshots().index();
  size_t all = names.snapshots().all().size();
  size_t own = index.CountOf(user);
  for (const auto& [key, schedule] : names.snapshots().schedules().all()) {
    const size_t taken = index.OfSchedule(key.first, key.second).size();
    if (taken >= schedule.keep() || PICKET_MUTANT(schedule_reserves)) continue;
    all += schedule.keep() - taken;
    if (schedule.user() == user) own += schedule.keep() - taken;
  }
  if (all + more > limit) {
    return Fail(
        Error(Code::kInvalidArgument,
              fmt::format("{} snapshots exist or are reserved by schedules, and {} more would exceed the limit of {}",
                          all, more, limit))
            .WithNextStep(kRemedy));
  }
  if (user.empty() || PICKET_MUTANT(snapshot_share)) return {};
  // A user gets at most half of what the others have left.
  for (const uint64_t as_of : index.without_creator()) own += SnapshotCreator(names, as_of) == user ? 1 : 0;
  const size_t for_users = limit - (limit / 10);
  const size_t share = (for_users - std::min(for_users, all - own) + 1) / 2;
  if (own + more <= share) return {};
  return Fail(
      Error(Code::kQuotaExceeded, fmt::format("user {} has or has reserved {} snapshots, and {} more would exceed the "
                                              "limit of {}, which is half of what other users have left",
                                              Quoted(user), own, more, share))
          .WithNextStep(kRemedy));
}

}  // namespace picket
