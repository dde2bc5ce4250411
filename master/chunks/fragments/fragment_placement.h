// Where the fragments of a coded chunk go (docs/protocol/erasure-coding.md). Pure.
//
// 1. Each fragment goes to another server, and only to one that takes fragments.
// 2. Each goes to another host, or up to m to one host with `share_hosts`. A cluster on one host is exempt.
// 3. At most m go to one rack, unless `ignore_racks` is set. A cluster in one rack is exempt.
//    Hosts and racks that are down count for both exemptions, so an outage delays a conversion and never crowds it.
// 4. Within these rules, racks, hosts and disks are chosen as for replicas (placement.h).
// 5. A conversion leaves enough servers with room for the next one. Otherwise a chunk could take the last free space
//    of a server on which it frees none, and no other chunk could be converted.
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/erasure/code.h"
#include "common/base/error.h"
#include "common/base/ids.h"
#include "master/chunks/servers/cluster_layout.h"
#include "master/chunks/servers/placement.h"

namespace picket {

struct FragmentRules {
  ErasureCode code;
  bool share_hosts = false;
  bool ignore_racks = false;

  // From a Coding or a CodingPolicy message.
  template <class Message>
  static FragmentRules From(const Message& message) {
    return {ErasureCode::From(message.code()), message.share_hosts(), message.ignore_racks()};
  }
};

// Refers to the strings of its caller.
struct FragmentSite {
  ServerId server;
  std::string_view host;
  std::string_view rack;
};

// The rules that one more fragment breaks at a site, the gravest first. Less is better.
struct Crowding {
  bool shares_server = false;
  bool overfills_host = false;  // more than m: the chunk would not survive the loss of this host
  bool overfills_rack = false;  // the same for the rack, unless that is waived
  bool shares_host = false;     // unless that is waived

  friend auto operator<=>(const Crowding&, const Crowding&) = default;
};
// It knows no exemption: in a cluster with one host or rack, every site is equally crowded.
Crowding CrowdingAt(const FragmentRules& rules, const FragmentSite& site, const std::vector<FragmentSite>& siblings);

struct FragmentPlacementRequest {
  FragmentRules rules;
  uint64_t chunk_length = 0;
  // The servers with whole replicas. Parity goes there if it can, since it is then computed from the local disk.
  std::vector<ServerId> replicas = {};
  std::vector<ServerId> exclude = {};  // never these
  uint64_t tie = 0;                    // random: spreads the choice among equals
  ClusterLayout layout = {};           // ServerTable::Layout()
  bool frees_replicas = false;         // a conversion: `replicas` are deleted afterwards, and rule 5 applies
};

// The server for each index. kUnavailable, with what the cluster lacks, if the rules cannot be kept.
// `candidates`: ServerTable::Candidates(). REQUIRES: FragmentLayout::Applies.
Result<std::vector<ServerId>> PlaceFragments(const FragmentPlacementRequest& request,
                                             const std::vector<PlacementCandidate>& candidates);

// What the cluster lacks for these rules, with the next step; empty if it can hold a coded chunk.
std::string DescribeLack(const FragmentRules& rules, const std::vector<PlacementCandidate>& candidates,
                         const ClusterLayout& layout);

}  // namespace picket
