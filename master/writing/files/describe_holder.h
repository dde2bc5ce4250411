// Who holds a file, for messages.
#pragma once

#include <string>

#include "master/writing/files/session_access.h"

namespace picket {

// "user 'ann' on host 10.0.0.7", and how many others share the session.
inline std::string DescribeHolder(const SessionTable::Session& session) {
  if (session.recovering) return "the master, for lease recovery";
  const size_t others = session.holders.size() - 1;
  return DescribeUser(session.holders[0].user) + (others > 0 ? " and " + std::to_string(others) + " more" : "");
}

}  // namespace picket
