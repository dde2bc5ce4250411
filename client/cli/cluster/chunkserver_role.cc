// Sets up one chunkserver on all disks of the machine.
#include <fmt/format.h>

#include "client/cli/cluster/disks.h"
#include "client/cli/cluster/roles.h"

namespace picket::cli::setup {

DevResult<> CreateDataDirectory(Machine& machine, const std::string& program, const std::string& first,
                                const std::string& directory) {
  const Account& owner = machine.host.server;
  PICKET_TRY(EnsureDirectory(directory, owner, 0700));
  if (directory != first) {
    PICKET_TRY(RunAs(owner, {program, "add-disk", "--dir", first, "--disk", directory}));
    return {};
  }
  PICKET_ASSIGN(invitation, machine.redeem("chunkserver"));
  PICKET_TRY(RunAs(owner, {program, "init", "--dir", first, "--master", machine.masters, "--join", "-"}, invitation));
  return {};
}

bool PlanChunkserver(Machine& machine) {
  using enum ServerSetup::Mismatch;
  if (!CheckDisks(machine)) return false;
  std::vector<std::string> directories = machine.options.disks;
  for (std::string& directory : directories) directory += "/picket";
  const std::string first = directories.front();
  const std::string id = OwnerOf(first).server;

  ServerSetup server(machine, "chunkserver");
  server.Set("dir", first, kRefuse);
  server.SetList("disks", {directories.begin() + 1, directories.end()}, kWarn);
  server.Set("master", machine.MastersForServers());
  server.Set("rack", machine.options.rack, kWarn);
  for (const std::string& directory : directories) {
    CheckDataDirectory(machine, directory, "chunkserver");
    if (const DirectoryOwner owner = OwnerOf(directory); !owner.role.empty()) {
      if (owner.server == id || owner.cluster_id != machine.cluster_id) continue;
      machine.plan.Refuse(kExitConflict, directory,
                          fmt::format("belongs to chunkserver {}, but {} does not; name it first, or leave it out",
                                      owner.server, first));
    } else if (server.is_configured() && !id.empty()) {
      machine.plan.Refuse(kExitConflict, directory,
                          "is not a disk of this chunkserver; mount it, or add a new disk with picket disk add");
    } else {
      server.RefuseIfConfigured(directory);
      machine.plan.Add("Create the data directory " + directory,
                       [=, &machine] { return CreateDataDirectory(machine, server.program(), first, directory); });
    }
  }
  PlanDropIn(machine, server.service(), "disks.conf", DiskDropIn(machine.host, machine.options.disks));
  server.PlanStart();
  return id.empty();
}

}  // namespace picket::cli::setup
