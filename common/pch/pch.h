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
#include "proto/chunkserver_master.pb.h"
#include "proto/client_master.pb.h"
#include "proto/data.pb.h"
#include "proto/records.pb.h"
#include "proto/rpc.pb.h"
