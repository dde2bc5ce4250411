// Socket options of every connection.
#pragma once

#include <string>

#include "common/base/error.h"

namespace picket::posix {

// No delay for small frames, and a silent peer is given up: idle after keep-alive probes, with data
// on the way after 120 s (TCP_USER_TIMEOUT). Buffer sizes stay the kernel's: fixing them turns its
// tuning off. Best effort.
void SetTcpOptions(int fd);
// For a peer that may stop reading for longer than that: TCP_USER_TIMEOUT also ends a connection whose window is closed.
void AllowStalledReader(int fd);

// `name` as in the configuration: "auto", "system", or what the kernel calls it. "auto" takes cubic (or reno, where
// cubic is not permitted) between processes of one machine, where a pacing default such as bbr halves the throughput,
// and leaves the system's choice for real networks, unless that is bbr.
//
// Both at the right time: a connection that is made under a pacing default goes on pacing under any other.
// Before the socket connects or listens (its connections inherit it). Fails only for a name that the kernel refuses.
Status SetCongestionControl(int fd, const std::string& name);
// Once it is known who is at the other end.
void SettleCongestionControl(int fd, const std::string& name, bool same_machine);

}  // namespace picket::posix
