// The margin of a chunk: how many servers, hosts or racks may be lost at once while it stays readable. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>

#include "common/base/ids.h"
#include "master/chunks/servers/cluster_layout.h"
#include "proto/records.pb.h"

namespace picket {

// The kinds of failure domain, as indexes of a Margin.
inline constexpr size_t kServerLevel = 0;
inline constexpr size_t kHostLevel = 1;
inline constexpr size_t kRackLevel = 2;
inline constexpr auto kMarginLevels = std::to_array<std::string_view>({"server", "host", "rack"});

// For each level, the largest n for which the chunk survives the loss of any n domains. 0 if it is unreadable.
using Margin = std::array<uint32_t, kMarginLevels.size()>;

// A readable replica of a chunk, or of one of its fragments. It refers to the strings of its caller.
struct PlacedReplica {
  ServerId server;
  std::string_view host;
  std::string_view rack;
  bool is_fragment = false;
  uint32_t index = 0;  // of the fragment
};

// `data_fragments`: how many distinct fragments a read needs; it is ignored if there is no fragment.
Margin MarginOf(std::span<const PlacedReplica> replicas, size_t data_fragments);

// What the chunk's replication factor or code promises in a cluster of that size.
Margin PromisedMargin(const record::Chunk& chunk, const ClusterLayout& layout);

}  // namespace picket
