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
  bool from_hadoop = false;           // see CreateRequest
  // About a gateway's client; see proto::Caller.
  std::string real_user = {};
  std::string client_address = {};
  proto::Caller::Authentication authentication = proto::Caller::SIMPLE;
  uint32_t token_number = 0;
  uint64_t attachment = 0;  // see proto::Caller
  std::vector<std::string> sequencers = {};
  std::string public_bucket = {};  // of an ANONYMOUS call: its path
  bool executes = false;           // see proto::Caller
  uint64_t volume = 0;             // the same
};

inline proto::Caller CallerOf(const CallContext& call) {
  proto::Caller caller;
  caller.set_user(call.user);
  if (!call.group.empty()) caller.add_groups(call.group);
  for (const std::string& group : call.groups) {
    if (group != call.group) caller.add_groups(group);
  }
  caller.set_real_user(call.real_user);
  caller.set_client_address(call.client_address);
  caller.set_authentication(call.authentication);
  caller.set_token_number(call.token_number);
  caller.set_attachment(call.attachment);
  caller.set_volume(call.volume);
  caller.set_executes(call.executes);
  caller.mutable_sequencers()->Add(call.sequencers.begin(), call.sequencers.end());
  if (!call.public_bucket.empty()) caller.mutable_scope()->set_bucket(call.public_bucket);
  return caller;
}

}  // namespace picket
