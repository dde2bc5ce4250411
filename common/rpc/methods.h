// What is known about each RPC: its messages, who may call it, and how it is served. The rows are in methods.def.
// A method without a row, or a row without all of its columns, does not compile.
#pragma once

#include <cstdint>

#include "common/env/net.h"
#include "common/env/peer.h"
#include "proto/rpc.pb.h"

namespace picket {

enum class ServerKind : uint8_t { kMaster, kChunkserver };

inline constexpr int kMaxBatchItems = 64;

constexpr size_t MaxRequestPayload(proto::Method method) {
  return method == proto::PUT_CHUNK ? kMaxPutPayload : kMaxFramePayload;
}

struct MethodRule {
  enum Roles : uint8_t {
    kNobody = 0,
    kUsers = 1U << static_cast<unsigned>(Role::kUser),
    kHosts = 1U << static_cast<unsigned>(Role::kHost),
    kClients = kUsers | kHosts,
    kMonitors = 1U << static_cast<unsigned>(Role::kMonitor),
    kChunkservers = 1U << static_cast<unsigned>(Role::kChunkserver),
    kMasters = 1U << static_cast<unsigned>(Role::kMaster),
    kEverybody = kClients | kMonitors | kChunkservers | kMasters,
  };
  enum Proof : uint8_t {
    kNoProof,
    kSecret,  // an HMAC under the cluster secret (server_proof.h)
    kToken,   // with TLS, a read or write token that was issued to the sender
  };
  // Reserved from the request on, so that a peer that never reads cannot make the server hold many large responses.
  enum ResponseBytes : uint32_t {
    kSmall = 0,
    // Hundreds wait on one connection, so little is reserved. A larger response is refused while others lie unread.
    kLongPoll = 64 << 10,
    kListing = 512 << 10,
    kPayload = kMaxFramePayload,
  };
  enum Liveness : uint8_t {
    kTimed = 0,
    kProbed = 1,    // fails before its timeout if the peer answers no probe (liveness.h)
    kTransfer = 2,  // can be large, or must survive a full link: its timeout counts from its last progress
  };
  enum When : uint8_t {
    kNormally = 0,
    kInSafeMode = 1,  // may change metadata there: it gives acknowledged bytes their length, or is an operator's tool
    kOnStandby = 2,   // any member of a group answers, with or without tenure
    kOnReplaced = 4,  // a master answers even after a restore has replaced its history
  };
  enum Flag : uint16_t {
    kTlsOnly = 1,        // refused without TLS in every mode but OFF
    kNotRequired = 2,    // refused in mode REQUIRED
    kWhenExpired = 4,    // also for the expired certificate of a chunkserver or a host
    kNoCertificate = 8,  // for every TLS peer, whatever its certificate
    kBatch = 16,         // has at most kMaxBatchItems repeated fields
    kForwarded = 32,     // a chunkserver passes it on, so its silence may be that of another replica
    kStream = 64,        // consecutive requests on a connection belong together
    kSpliced = 128,      // its payload may be sent without a copy; it goes only to servers that the master names
    kStep = 256,         // one long, healthy library call consists of many of these
    kBackground = 512,   // an idle cluster or an open console causes it
    kInVolume = 1024,    // the mount of a volume may send it
    kForUpgrade = 2048,  // a command needs it during an upgrade, and may be ahead of the master (release_rule.h)
  };

  uint8_t at_master = kNobody;
  uint8_t at_chunkserver = kNobody;
  Proof proof = kNoProof;
  ResponseBytes response_bytes = kSmall;
  uint8_t liveness = kTimed;
  uint8_t when = kNormally;
  uint16_t flags = 0;

  constexpr uint8_t RolesAt(ServerKind kind) const { return kind == ServerKind::kMaster ? at_master : at_chunkserver; }
  bool Allows(ServerKind kind, Role role) const { return (RolesAt(kind) >> static_cast<unsigned>(role) & 1U) != 0; }
  // A master that passes a client's request on to a chunkserver adds the proof itself.
  bool NeedsSecret(ServerKind kind) const {
    return proof == kSecret && (kind == ServerKind::kChunkserver) == (at_chunkserver != kNobody);
  }
  bool Has(Liveness trait) const { return (liveness & trait) != 0; }
  bool Has(When trait) const { return (when & trait) != 0; }
  bool Has(Flag trait) const { return (flags & trait) != 0; }

  // An unknown method gets a rule that allows nobody.
  static constexpr MethodRule Of(proto::Method method) {
    switch (method) {
#define ROW(name, request, response, master, chunkserver, proof, size, liveness, when, flags, fence) \
  case proto::name:                                                                                  \
    return {master, chunkserver, proof, size, liveness, when, flags};
#include "common/rpc/methods.def"
      case proto::METHOD_UNKNOWN:
      case proto::Method_INT_MIN_SENTINEL_DO_NOT_USE_:
      case proto::Method_INT_MAX_SENTINEL_DO_NOT_USE_:
        break;
    }
    return {};
  }
};

namespace proto {

template <Method M, ServerKind At = ServerKind::kMaster>
struct Messages;
#define ROW(name, request, response, ...) \
  template <ServerKind At>                \
  struct Messages<name, At> {             \
    using Request = class request;        \
    using Response = class response;      \
  };
#include "common/rpc/methods.def"
// Wire protocol 1 gives this method other messages at a chunkserver.
template <>
struct Messages<MANAGE_DISKS, ServerKind::kChunkserver> {
  using Request = class ManageDisksRequest;
  using Response = class ManageDisksResponse;
};

}  // namespace proto

// Calls `visit.operator()<method>()`, unless the method is unknown.
template <class Visitor>
void VisitMethod(proto::Method method, const Visitor& visit) {
  switch (method) {
#define ROW(name, ...) \
  case proto::name:    \
    return visit.template operator()<proto::name>();
#include "common/rpc/methods.def"
    default:
      return;
  }
}

}  // namespace picket
