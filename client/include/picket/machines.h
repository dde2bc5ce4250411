// Adds machines to a secure cluster, and removes masters. See docs/operations/failover.md.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "picket/client.h"

namespace picket::client {

// ---- For superusers.

struct MachineInvitation {
  std::string id;                  // not a secret
  std::vector<std::string> roles;  // "master", "chunkserver", "gateway"
  uint32_t count = 0;              // of machines, each of which may take all of the roles
  int64_t expires_ns = 0;          // since the Unix epoch
  std::string created_by;
  std::vector<std::string> hosts;  // the machines that have redeemed it
  std::string text;                // the secret; only from InviteMachines
};

// For 1 to 1,000 machines and at most 30 days.
Result<MachineInvitation> InviteMachines(const Options& options, const std::vector<std::string>& roles,
                                         uint32_t count = 1, uint64_t lifetime_ms = 86'400'000);
// Those that have neither expired nor been withdrawn.
Result<std::vector<MachineInvitation>> ListMachineInvitations(const Options& options = {});
// Machines that have joined stay. kNotFound.
Result<> WithdrawMachineInvitation(const Options& options, std::string_view id);

struct MasterRemoval {
  std::vector<std::string> masters;  // those that remain
  std::string etcd_member;           // the peer URL of the member that goes with it; empty: none
  std::vector<std::string> warnings;
};
// Removes the master at HOST[:PORT], dead or alive, with its etcd member. An active one hands over first. Refused if no
// working master or no quorum of etcd would remain. Can be repeated.
Result<MasterRemoval> RemoveMaster(const Options& options, std::string_view address, bool dry_run = false);

// ---- For a machine that has an invitation and no credentials.

struct JoiningMachine {
  std::string invitation;
  // 16 to 256 random characters, a secret. Store it before the first redemption: calls with the same token use one
  // place of the invitation. May be empty for CheckMachineInvitation.
  std::string token;
  std::string host;                     // its host name or IP address
  std::string master_address = {};      // HOST:PORT of its own master, if it is to run one
  std::vector<std::string> names = {};  // further names for a gateway's certificate
  std::string masters = {};             // the cluster's masters, if not those of the invitation
};

struct JoinOffer {
  std::string cluster_id;
  std::vector<std::string> roles;
  int64_t master_time_ns = 0;  // the active master's clock
  int64_t expires_ns = 0;
  std::string masters;            // separated by commas
  std::string software;           // the active master's version
  std::vector<std::string> etcd;  // client addresses; none for a single master
  bool etcd_managed = false;      // by Picket
  std::string waiting_for;        // with `master_address`: why that master is not a full member yet; empty if it is
  std::string etcd_version = {};  // if Picket manages etcd: that of its oldest member; empty if it is not known
  std::string group_id = {};      // empty for a single master
};
// Whether the machine could join. Changes nothing.
Result<JoinOffer> CheckMachineInvitation(const JoiningMachine& machine);
// Returns an ordinary invitation: for the role "chunkserver" one for `picket-chunkserver init --join`, and for
// "gateway" one for Login. A master uses `picket-master group join --join` instead.
Result<std::string> RedeemMachineInvitation(const JoiningMachine& machine, std::string_view role);

}  // namespace picket::client
