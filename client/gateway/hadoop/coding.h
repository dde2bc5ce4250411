// Hadoop's erasure coding policies as Picket's (docs/erasure-coding.md), for Hadoop RPC and WebHDFS.
//
// A policy must never appear in a file's status or block locations: Hadoop's client would use its striped streams.
// Runs on one executor.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "client/core/hadoop_coding.h"
#include "client/gateway/hadoop/rules.h"

namespace picket::gateway {

inline constexpr uint32_t kHadoopCellBytes = 1 << 20;
inline constexpr std::array<std::string_view, 2> kHadoopCodecs = {"rs", "xor"};
inline constexpr std::string_view kHadoopCoder = "picket";

// These are about the actor's path.
// nullptr: no policy applies, or it is replication.
Task<Result<const HadoopCodingPolicy*>> GetHadoopPolicy(Actor& actor);
// An empty name means the default policy.
Task<Status> SetHadoopPolicy(Actor& actor, std::string name);
// kConflict if the directory has no policy of its own.
Task<Status> UnsetHadoopPolicy(Actor& actor);
// A new file cannot have a policy of its own, so the one that `create` names must be that of its directory.
Task<Status> CheckPolicyOfNewFile(Actor& actor, std::string name);

// Only checks the name: every known policy is always enabled.
Task<Status> EnableHadoopPolicy(Actor& actor, std::string name);
// What the cluster lacks for a policy; empty if nothing.
Task<Result<std::string>> WhatPolicyLacks(Actor& actor, std::string name);

}  // namespace picket::gateway
