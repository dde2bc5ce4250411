// Who asks, as requests about paths say it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/env/task.h"
#include "proto/client_master.pb.h"

namespace picket {

// What goes with each call of a FileSystem.
struct CallContext {
  std::string user;
  std::string group;  // of what the call creates
  std::vector<std::string> groups;
  // For a call that makes one change, and that may be repeated elsewhere. Batches and open files use IDs of their own.
  std::optional<proto::MutationId> mutation = {};
  std::optional<Mono> deadline = {};  // replaces operation_timeout, but not for the files that the call opens
  std::string origin = {};            // see CreateRequest
  bool from_hadoop = false;           // see CreateRequest
};

inline proto::Caller CallerOf(const CallContext& call) {
  proto::Caller caller;
  caller.set_user(call.user);
  caller.set_in_session_steps(true);
  if (!call.group.empty()) caller.add_groups(call.group);
  for (const std::string& group : call.groups) {
    if (group != call.group) caller.add_groups(group);
  }
  return caller;
}

}  // namespace picket
