// Where the fragments of one coded chunk are, and where one of them could go. Pure; refers to its RepairCase.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "master/chunks/fragments/fragment_placement.h"
#include "master/upkeep/replication/repair_plan.h"

namespace picket {

class FragmentStanding {
 public:
  // REQUIRES: chunk.record.has_coding().
  explicit FragmentStanding(const RepairCase& chunk);

  const Redundancy& redundancy() const { return redundancy_; }
  const Redundancy& Of(uint32_t index) const { return redundancy_.fragments[index]; }
  ErasureCode code() const { return redundancy_.code; }
  // Every fragment is confirmed on a server in service.
  bool complete() const { return redundancy_.MeetsGoal(&Redundancy::in_service); }

  // The fragments that need a new replica now: those without a source first, and data before parity.
  std::vector<uint32_t> Lacking() const;

  // How that fragment would crowd the others if it were on `server`.
  Crowding CrowdingOf(uint32_t index, ServerId server) const { return CrowdingAmong(Siblings(index), server); }
  // That of its best replica, wherever that is. Nothing if it has none.
  std::optional<Crowding> PresentCrowding(uint32_t index) const;

  struct Targets {
    Crowding crowding;
    std::vector<ServerId> servers;  // empty: there is none
    bool in_place = false;          // each has a replica of the fragment that counts for nothing
  };
  // The least crowded of the servers that can take that fragment. They may be busy.
  Targets BestTargets(uint32_t index) const;
  bool CanTake(const RepairServer& server, uint32_t index) const;

  // A fragment for which there is a less crowded site, with its present crowding. REQUIRES: complete().
  struct Misplaced {
    uint32_t index = 0;
    Crowding from;
    Crowding to;
  };
  std::optional<Misplaced> FindMisplaced() const;

  // Which of these replicas of that fragment to delete.
  ServerId PickVictim(uint32_t index, const std::vector<ServerId>& holders) const;
  // More than m fragments share a host or a rack, and a whole replica on `server` would survive its loss.
  bool IsSafeguard(ServerId server) const;

  // The sites of the fragments other than `index`.
  std::vector<FragmentSite> Siblings(uint32_t index) const;

 private:
  FragmentSite SiteOf(ServerId server) const;
  Crowding CrowdingAmong(const std::vector<FragmentSite>& siblings, ServerId server) const;
  // The servers on which that fragment stays or may return; failing those, the ones that it is about to leave.
  std::vector<ServerId> Holders(uint32_t index) const;
  // With fewer racks, no placement survives the loss of one.
  bool HasEnoughRacks() const;
  bool HasOtherHostThan(ServerId server) const;

  const RepairCase& chunk_;
  const FragmentRules rules_;
  const FragmentLayout layout_;
  const Redundancy redundancy_;
  struct Held {
    uint32_t index;
    FragmentSite site;
  };
  std::vector<Held> held_;
};

}  // namespace picket
