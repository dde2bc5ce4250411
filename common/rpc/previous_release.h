// What servers send, store or answer only because release 0.6.0 expects it. Release 0.8 deletes this file and its
// callers, and reserves the fields that it names. The functions are templates, so that it needs no further messages.
#pragma once

#include "proto/rpc.pb.h"

namespace picket::previous_release {

// Its clients refuse to use what the master does not list in HELLO.
inline void AddFeatures(proto::HelloResponse* hello) {
  using Hello = proto::HelloResponse;
  for (const Hello::Feature feature :
       {Hello::LINKS, Hello::ATTACHMENTS, Hello::CODING, Hello::LOCK_FENCE, Hello::OBJECTS, Hello::ROUTES,
        Hello::VOLUMES, Hello::PUBLISH_AT_CLOSE, Hello::GUARDS, Hello::OUTSIDE_TOKENS, Hello::BUCKETS,
        Hello::PUBLIC_STATUS, Hello::NAME_LEASES}) {
    hello->add_features(feature);
  }
}

// Without these two, its clients imitate the feature with several requests.
void CompleteXattrResponse(auto* response) { response->set_knows_must_exist(true); }
void CompleteCodingResponse(auto* response) { response->set_lists_defaults(true); }

// Without these two, its clients take the master for one that has ignored a part of their request.
void EchoSnapshotAction(auto action, auto* response) { response->set_action(action); }
void EchoExactDiff(const auto& request, auto* page) { page->set_exact(request.exact()); }

// Without these, its master gives a chunkserver no fragments, and allows only chunk sizes that are powers of two.
void CompleteRegistration(auto* request) {
  request->set_takes_fragments(true);
  request->set_takes_whole_mib(true);
}

// A master of that release may take over in a group, and then reads these rows.
void CompleteKnownServer(auto* row) { row->set_takes_whole_mib(true); }
void CompleteSessionUser(auto* row) { row->set_in_session_steps(true); }

// Before its first gap in a chunk, its writer sends one outside the sequence of packets, to ask whether the members
// accept gaps. An empty response means yes.
bool AsksForGaps(const auto& packet) { return packet.gap() && packet.announcement(); }

}  // namespace picket::previous_release
