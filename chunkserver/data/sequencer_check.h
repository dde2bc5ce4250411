// CHECK_SEQUENCER at a chunkserver: the signature is verified here, a newer mark here makes it stale, and
// only the master says "valid": a server that cannot ask it says UNAVAILABLE and what it knows.
// Runs on the chunkserver's executor.
#pragma once

#include "chunkserver/fence/token_verifier.h"
#include "chunkserver/store/replica_store.h"
#include "common/rpc/deadline.h"
#include "common/rpc/master_channel.h"
#include "proto/client_master.pb.h"

namespace picket::cs {

class SequencerCheck {
 public:
  SequencerCheck(Env& env, ReplicaStore& store, TokenVerifier& verifier, MasterChannel& master)
      : env_(env), store_(store), verifier_(verifier), master_(master) {}

  // kUnavailable, with the next step.
  Task<Result<proto::CheckSequencerResponse>> Check(proto::CheckSequencerRequest request, Deadline deadline);

 private:
  Env& env_;
  ReplicaStore& store_;
  TokenVerifier& verifier_;
  MasterChannel& master_;
};

}  // namespace picket::cs
