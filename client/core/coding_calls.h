// The erasure coding policies and defaults of directories (coding.proto). Unless it says otherwise, each call answers
// kUnsupported if the master is older than release 0.3.0. A change is durable on return. Runs on one executor.
#pragma once

#include <optional>
#include <string>

#include "client/core/file_system.h"
#include "proto/coding.pb.h"

namespace picket {

// The policy that applies to a file or a directory.
Task<Result<proto::CodingResponse>> GetCodingPolicy(FileSystem* files, std::string path);
// The same, but `defaults` is filled in with every master: an older one is asked for each ancestor.
Task<Result<proto::CodingResponse>> GetDirectoryPolicy(FileSystem* files, std::string path);
// Without a policy, the directory inherits again. The response has the policy that applies afterwards. `defaults` are
// set atomically with it; a master of release 0.3.0 gets them first, and they are undone if it refuses the policy.
Task<Result<proto::CodingResponse>> SetCodingPolicy(FileSystem* files, std::string path,
                                                    std::optional<proto::CodingPolicy> policy,
                                                    proto::SetAttributesRequest defaults = {});
// The same without a policy, but kConflict if the directory has none of its own.
Task<Result<proto::CodingResponse>> RemoveCodingPolicy(FileSystem* files, std::string path);
// What the cluster lacks for a policy, with the next step; empty if nothing. Changes nothing.
Task<Result<std::string>> WhatClusterLacks(FileSystem* files, proto::CodingPolicy policy);
// As FileSystem::Summary, with `coded` and `code`. An older master leaves these out.
Task<Result<proto::SummaryResponse>> SummaryWithCoding(FileSystem* files, std::string path, bool as_charged = false);

}  // namespace picket
