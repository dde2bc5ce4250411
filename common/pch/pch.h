// The precompiled header: what nearly every file includes, slow to parse and seldom changed.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <google/protobuf/generated_message_util.h>
#include <google/protobuf/message.h>
#include <google/protobuf/repeated_field.h>
#include <google/protobuf/unknown_field_set.h>

#include "common/env/env.h"
#include "common/env/one_shot.h"
#include "common/env/sync.h"
#include "common/rpc/client.h"
#include "common/rpc/server.h"
#include "proto/chunkserver_master.pb.h"
#include "proto/client_master.pb.h"
#include "proto/data.pb.h"
#include "proto/records.pb.h"
#include "proto/rpc.pb.h"

// Never called. It puts the templates that most files instantiate into the precompiled header.
namespace picket::precompiled {
inline Task<Result<std::string>> Common(Task<Status> status, Task<Result<bool>> flag, Task<Result<uint64_t>> number,
                                        Task<Result<RpcReply>> reply, Task<> nothing, std::string text) {
  co_await std::move(nothing);
  PICKET_CO_TRY(co_await std::move(status));
  PICKET_CO_TRY(co_await std::move(flag));
  PICKET_CO_TRY(co_await std::move(number));
  PICKET_CO_TRY(co_await std::move(reply));
  std::vector<std::string> texts{text};
  texts.push_back(text);
  co_return fmt::format("{} {} {} {} {} {} {}", text, std::string_view(), "", 0, 0U, uint64_t{0}, int64_t{0});
}
}  // namespace picket::precompiled
