// One chunk under one grant, for every kind of writer: where its requests go, and which member holds it back. Pure.
#pragma once

#include <utility>

#include "client/core/session/session_requests.h"
#include "client/core/write/slow_member.h"
#include "common/rpc/hop.h"

namespace picket {

class Pipeline {
 public:
  // REQUIRES: grant.chain is not empty.
  explicit Pipeline(proto::WriteGrant grant) : grant_(std::move(grant)) {}

  const proto::WriteGrant& grant() const { return grant_; }
  ChunkId chunk() const { return ChunkId(grant_.token().chunk()); }
  Version version() const { return Version(grant_.token().version()); }
  ServerId primary() const { return Member(0); }
  Endpoint endpoint() const { return EndpointOf(grant_.chain(0)); }
  void set_token(proto::WriteToken token) { *grant_.mutable_token() = std::move(token); }
  // Adds what the primary's fence checks.
  template <class Request>
  void Sign(Request* request) const {
    *request->mutable_token() = grant_.token();
    request->set_target_incarnation(grant_.chain(0).incarnation());
  }
  proto::SealRequest SealRequest(uint64_t length, bool sync) const {
    proto::SealRequest request;
    Sign(&request);
    request.set_length(length);
    request.set_sync(sync);
    return request;
  }
  // Names a slow member also if the chunk was too short for a regular judgement.
  proto::CommitSealRequest CommitRequest(uint64_t length, const proto::SealResponse& sealed, bool durable) const {
    proto::CommitSealRequest request = SealedRequest(grant_, length, sealed, durable);
    const auto slow = detector_.AtEnd();
    request.set_slow_server((slow ? Member(*slow) : slow_member_).value);
    return request;
  }

  void Observe(const SlowMemberDetector::Acknowledgement& packet, const MemberTimings& timings, Mono now) {
    if (timings.size() != grant_.chain_size()) return;
    if (const auto slow = detector_.Observe(packet, timings, now)) slow_member_ = Member(*slow);
  }
  // The member whose link holds the pipeline back, if one was found.
  ServerId slow_member() const { return slow_member_; }

 private:
  ServerId Member(int position) const { return ServerId(grant_.chain(position).server()); }

  proto::WriteGrant grant_;
  SlowMemberDetector detector_;
  ServerId slow_member_;
};

}  // namespace picket
