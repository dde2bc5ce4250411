// Who asks, as requests about paths say it.
#pragma once

#include "client/core/file_system.h"
#include "proto/client_master.pb.h"

namespace picket {

inline proto::Caller CallerOf(const FileSystemOptions& options) {
  proto::Caller caller;
  caller.set_user(options.user);
  caller.set_in_session_steps(true);
  if (!options.group.empty()) caller.add_groups(options.group);
  for (const std::string& group : options.groups) {
    if (group != options.group) caller.add_groups(group);
  }
  return caller;
}

}  // namespace picket
