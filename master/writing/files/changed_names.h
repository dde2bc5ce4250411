// Which names a request would change. Pure.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "proto/file_status.pb.h"
#include "proto/rpc.pb.h"

namespace picket {

// It refers to the request's text.
struct ChangedName {
  enum class Effect : uint8_t {
    kCreates,      // only if the name is free
    kReplaces,     // whether it exists or not
    kModifies,     // only if it exists
    kRemovesTree,  // the same, and everything below it goes along
  };
  Effect effect = Effect::kReplaces;
  std::string_view path = {};
  std::string_view child = {};  // a further name below `path`
  bool snapshot = false;        // `child` is a snapshot of `path`
  InodeId pending_file = {};    // instead of a path: the name that this file gets when it is closed, if any
  const proto::Conditions* conditions = nullptr;
};

struct NamesOfRequest {
  const proto::Caller* caller = nullptr;  // set if there are names
  std::vector<ChangedName> names = {};
};

// None for locks and the steps of a write session, which their generation fences, and for the cluster's settings.
// REQUIRES: `request` has the method's type.
NamesOfRequest NamesChangedBy(proto::Method method, const google::protobuf::MessageLite& request);

}  // namespace picket
