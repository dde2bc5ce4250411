// This machine's addresses and ports, and whether a server answers.
#pragma once

#include <string>

#include "client/cli/cluster/result.h"
#include "common/env/net.h"

namespace picket::cli::setup {

// The machine's only IP address apart from loopback, IPv4 before IPv6. Fails if there is none or a choice.
DevResult<std::string> OnlyAddress();
// The IP address from which this machine connects to the first of the masters that accepts a connection.
DevResult<std::string> AddressTowards(const MasterList& masters);
// An IP address of `host` that belongs to this machine; a loopback address only if there is no other.
DevResult<std::string> OwnIpOf(const std::string& host);
bool IsLoopbackHost(const std::string& host);

// Returns the errno of an attempt to listen there, or 0.
int TryToListen(const Endpoint& at);
DevResult<> CheckReachable(const Endpoint& at);
DevResult<> CheckHealthz(const Endpoint& at);
// etcd accepts connections long before it has a leader. `identity` is the file of a key and a client certificate.
DevResult<> CheckEtcdServes(const Endpoint& at, const std::string& identity);

}  // namespace picket::cli::setup
