// The size of the cluster as its operator has laid it out. ServerTable::Layout decides which servers belong to it.
#pragma once

#include <cstddef>

namespace picket {

struct ClusterLayout {
  size_t servers = 0;
  size_t hosts = 0;
  size_t racks = 0;
};

}  // namespace picket
