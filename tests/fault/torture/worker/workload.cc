#include "tests/fault/torture/worker/workload.h"

#include <array>

namespace picket::torture {

std::span<const Workload> Workloads() {
  static constexpr std::array<Workload, 9> kAll = {{
      {"sequential", "writes files with flushes and syncs, renames them into place, reads them again", RunSequential},
      {"records", "appends unique records to files that all workers share", RunRecords},
      {"overwrite", "writes blocks at random offsets, again and again", RunOverwrite},
      {"contest", "contests a few files with other workers: claims, recovers, appends, stalls", RunContest},
      {"namespace", "renames, removes, makes and changes names, also on conditions; updates counters", RunNamespace},
      {"readers", "reads all the time what the others write beside it", RunReaders},
      {"snapshots", "takes snapshots under its own writers, and under those of the others", RunSnapshots},
      {"guarded", "runs jobs in a guarded directory, of which some lose the lock or have none", RunGuarded},
      {"final", "reads once all there is below its root, when everything is healed, and ends", RunFinal},
  }};
  return kAll;
}

}  // namespace picket::torture
