// The subcommands of picket cluster, after their arguments have been parsed. They report to the context.
#pragma once

#include <string>
#include <vector>

#include "client/cli/cluster/options.h"
#include "client/cli/shell/context.h"

namespace picket::cli::setup {

void CreateCluster(Context& context, SetupOptions options);
void RestoreCluster(Context& context, SetupOptions options);
// `source` is the invitation's file, or "-".
void JoinCluster(Context& context, SetupOptions options, const std::string& source);
void ReplaceDisk(Context& context, SetupOptions options, const std::string& source);
void ChangeAddress(Context& context, SetupOptions options);

void InviteToCluster(Context& context, const std::vector<std::string>& roles, uint32_t count, uint32_t lifetime_ms,
                     bool dry_run);
void ListInvitations(Context& context);
void WithdrawInvitation(Context& context, const std::string& id);
void RemoveFromCluster(Context& context, const std::string& address, bool dry_run);

}  // namespace picket::cli::setup
