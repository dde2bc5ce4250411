// Chunkservers as operators see them: by name, and without those that are gone.
#pragma once

#include <map>
#include <string>

#include "master/chunks/servers/known_servers.h"
#include "master/chunks/servers/server_table.h"

namespace picket {

// By its id or its address; of several that were at one address, the one that was heard last. Null: none.
const Server* FindNamed(const ServerTable& servers, const std::string& name);
// The same of all that ever registered: one that is here goes before one that was at the same address once, and one that
// was let go comes last. Null id: none.
ServerId FindKnown(const ServerTable& servers, const KnownServers& known, const std::string& name);
// Let go by an operator, and dead since: nobody waits for it, and no list of servers has it.
bool IsGone(const ServerTable& servers, const Server& server);
// The servers in service or in maintenance that are not live and whose address a live one has now, as after a disk
// swap; each with that successor.
std::map<ServerId, ServerId> FindReplaced(const ServerTable& servers, const KnownServers& known);

}  // namespace picket
