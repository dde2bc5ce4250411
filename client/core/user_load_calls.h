// TOP_USERS and USER_LIMIT (load.proto).
#pragma once

#include <utility>

#include "client/core/file_system.h"
#include "proto/load.pb.h"

namespace picket {

inline Task<Result<proto::TopUsersResponse>> CallTopUsers(FileSystem* fs) {
  return fs->Ask<proto::TopUsersResponse>(proto::TOP_USERS, proto::TopUsersRequest());
}

inline Task<Result<proto::UserLimitResponse>> CallUserLimit(FileSystem* fs, proto::UserLimit limit) {
  proto::UserLimitRequest request;
  *request.mutable_limit() = std::move(limit);
  return fs->Change<proto::UserLimitResponse>(proto::USER_LIMIT, std::move(request));
}

}  // namespace picket
