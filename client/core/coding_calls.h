// The erasure coding policies and defaults of directories (coding.proto). A change is durable on return.
// Runs on one executor.
#pragma once

#include <optional>
#include <string>

#include "client/core/file_system.h"
#include "proto/coding.pb.h"

namespace picket {

// The policy and the defaults that apply to a file or a directory.
Task<Result<proto::CodingResponse>> GetCodingPolicy(FileSystem* files, std::string path);
// Without a policy, the directory inherits again. The response has the policy that applies afterwards. `defaults` are
// set atomically with it.
Task<Result<proto::CodingResponse>> SetCodingPolicy(FileSystem* files, std::string path,
                                                    std::optional<proto::CodingPolicy> policy,
                                                    proto::SetAttributesRequest defaults = {});
// The same without a policy, but kConflict if the directory has none of its own.
Task<Result<proto::CodingResponse>> RemoveCodingPolicy(FileSystem* files, std::string path);
// What the cluster lacks for a policy, with the next step; empty if nothing. Changes nothing.
Task<Result<std::string>> WhatClusterLacks(FileSystem* files, proto::CodingPolicy policy);
// As FileSystem::Summary, with `coded` and `code`.
Task<Result<proto::SummaryResponse>> SummaryWithCoding(FileSystem* files, std::string path, bool as_charged = false);

}  // namespace picket
