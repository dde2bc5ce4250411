// The last column of common/rpc/methods.def: what a lock that has ended, and a guard, mean for each RPC.
// It states the rule and tests hold the handlers to it. A Mutation checks the caller's fences whatever it says.
#pragma once

#include <cstdint>
#include <string_view>

#include "proto/rpc.pb.h"

namespace picket {

struct FenceRule {
  enum Kind : uint8_t { kReads, kFenced, kExempt };
  enum Guard : uint8_t {
    kUnguarded,  // needs no lock below a guard
    kGuarded,    // the request must carry the guard's lock
    kBySession,  // a step of a write session, which is bound to that lock
  };

  Kind kind = kReads;
  Guard guard = kUnguarded;
  std::string_view reason;  // of an exemption

  static constexpr FenceRule Of(proto::Method method) {
    switch (method) {
#define ROW(name, request, response, master, chunkserver, proof, size, liveness, when, flags, fence) \
  case proto::name:                                                                                  \
    return fence;
#include "common/rpc/methods.def"
      default:
        return {};
    }
  }

 private:
  static constexpr std::string_view kServers = "only servers send it";
  static constexpr std::string_view kData = "chunkservers check the write session's token";
  static constexpr std::string_view kAdministers = "it administers the cluster and changes no file";
  static constexpr std::string_view kKeepsAlive = "it only keeps what the caller has";
  static constexpr std::string_view kReserves = "only a fenced request can use what it reserves";
  static constexpr std::string_view kGivesUp = "it only gives up what the caller has";

  static constexpr FenceRule Reads() { return {}; }
  static constexpr FenceRule Fenced(Guard guard) { return {kFenced, guard, {}}; }
  static constexpr FenceRule Exempt(std::string_view reason) { return {kExempt, kUnguarded, reason}; }
};

}  // namespace picket
