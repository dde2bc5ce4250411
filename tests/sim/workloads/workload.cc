#include "tests/sim/workloads/workload.h"

#include <array>
#include <utility>

#include "common/base/check.h"

namespace picket::sim {
namespace {

using Maker = std::unique_ptr<Workload> (*)(const Surroundings&);
constexpr std::array<std::pair<std::string_view, Maker>, 19> kAll = {{
    {"write_read", MakeWriteRead},
    {"namespace_mix", MakeNamespaceMix},
    {"contest", MakeContest},
    {"record_append", MakeRecordAppend},
    {"shared_names", MakeSharedNames},
    {"shared_bytes", MakeSharedBytes},
    {"snapshots", MakeSnapshots},
    {kGatewayWorkload, MakeGatewayStreams},
    {kMountWorkload, MakeMounts},
    {kCodingWorkload, MakeCoding},
    {kJobWorkload, MakeFencedJobs},
    {kInterfaceWorkload, MakeInterfaces},
    {kGuardWorkload, MakeGuardedJobs},
    {kRoomWorkload, MakeRoom},
    {kVolumeWorkload, MakeVolumes},
    {kRenameWorkload, MakeRenames},
    {kRereadWorkload, MakeRereads},
    {kVolumeClosesWorkload, MakeVolumeCloses},
    {kMountClosesWorkload, MakeMountCloses},
}};

}  // namespace

const std::vector<std::string>& WorkloadNames() {
  static const std::vector<std::string> names = [] {
    std::vector<std::string> all;
    for (const auto& [name, make] : kAll) all.emplace_back(name);
    return all;
  }();
  return names;
}

std::unique_ptr<Workload> MakeWorkload(const std::vector<std::string>& names, const Surroundings& surroundings) {
  std::vector<std::unique_ptr<Workload>> parts;
  for (const auto& [name, make] : kAll) {
    if (std::ranges::find(names, name) != names.end()) parts.push_back(make(surroundings));
  }
  PICKET_CHECK(!parts.empty());
  return parts.size() == 1 ? std::move(parts[0]) : MakeTogether(std::move(parts));
}

bool FaultsExplain(Code code) {
  switch (code) {
    case Code::kUnavailable:
    case Code::kDeadlineExceeded:
    case Code::kConnectionLost:
    case Code::kNotEnoughReplicas:
    case Code::kNoSpace:
    case Code::kIoError:
    case Code::kWaitingFor:
    case Code::kReadOnly: return true;
    default: return false;
  }
}

}  // namespace picket::sim
