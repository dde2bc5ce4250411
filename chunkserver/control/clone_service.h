// CLONE_REPLICA, BUILD_FRAGMENT and CANCEL_CLONE: copies of sealed replicas, frame by frame from another server
// (design §5, F14).
//
// 1. A copy bears the order's version and generation, never those that its source has by then. The source
//    serves each frame at exactly that version; a moved mark refuses, and the copy ends.
// 2. The chunk's lock is held for a step, not for the copy. Each step judges the order again: epoch, boot,
//    marks, instance, attempt, and where the last step left the replica.
// 3. Until it is sealed, durably and with the order's digest, a copy is CREATING and counts for nothing. When
//    it ends otherwise it goes for good, and a tombstone with its attempt stays: no late order brings it back.
// 4. A copy of another chunk's content (of_chunk) is for a chunk of which nothing is here; its source may be this server.
// 5. One copy of a chunk at a time: a repeat of its order gets its answer, a newer attempt ends it first.
// 6. A chunk of one block that is unknown here is fetched first, and then judged and stored in one step. That is the
//    same as an order that arrives later, and it leaves nothing to remove.
// 7. BUILD_FRAGMENT is a copy whose frames come from a FragmentBuild. One that only verifies stores nothing.
// 8. A damaged replica here may have the last intact copy of a block. It is repaired in place by a salvage, and
//    replaced only after all frames have been read once without it.
// Runs on the chunkserver's executor.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "chunkserver/coding/building/fragment_build.h"
#include "chunkserver/coding/salvage/salvager.h"
#include "chunkserver/control/rate_limiter.h"
#include "chunkserver/data/traffic_meter.h"
#include "chunkserver/disk/server_state.h"
#include "chunkserver/fence/order_gate.h"
#include "chunkserver/store/change_log.h"
#include "chunkserver/store/replica_store.h"
#include "chunkserver/store/retirer.h"
#include "common/rpc/client.h"
#include "common/rpc/deadline.h"
#include "proto/chunkserver_master.pb.h"

namespace picket::cs {

class CloneService {
 public:
  // `bytes_per_second`: of all copies together; 0 = no limit.
  CloneService(Env& env, OrderGate& gate, ServerState& state, ReplicaStore& store, ReplicaReader& reader,
               ChangeLog& changes, Retirer& retirer, TrafficMeter& traffic, uint64_t bytes_per_second)
      : env_(env),
        gate_(gate),
        state_(state),
        store_(store),
        reader_(reader),
        changes_(changes),
        retirer_(retirer),
        traffic_(traffic),
        limit_(bytes_per_second) {}

  // Answered when the copy is sealed and durable, or has gone. UNAVAILABLE with kMaxCopies under way; an error
  // of the source names it.
  Task<Result<proto::CloneReplicaResponse>> Clone(proto::CloneReplicaRequest request, Deadline deadline);
  // Likewise. An error names the input that failed, if it was one.
  Task<Result<proto::CloneReplicaResponse>> Build(proto::BuildFragmentRequest request, Deadline deadline);
  // Answered when the copy has ended.
  Task<Result<proto::CancelCloneResponse>> Cancel(proto::CancelCloneRequest request, Deadline deadline);

  static constexpr size_t kMaxCopies = 4;  // each of repairs, copies for writers, and conversions
  static constexpr size_t kMaxSmallCopies = 256;  // of one block; counted separately
  static constexpr Nanos kFrameTimeout = 10s;  // for one frame of the source
  static constexpr Nanos kRetryAfter = 1s;

 private:
  using Answer = Result<proto::CloneReplicaResponse>;
  struct Copy;
  using CopyPtr = std::shared_ptr<Copy>;
  using BuildPtr = std::shared_ptr<FragmentBuild>;
  using Frame = Blocks;

  // `build`: null for a clone.
  Task<Answer> Execute(proto::CloneReplicaRequest request, BuildPtr build, Deadline deadline);
  CopyPtr UnderWay(ChunkId chunk) const;
  void Stop(const CopyPtr& copy, Error why);
  // False at the deadline.
  Task<bool> Ended(CopyPtr copy, Mono deadline);

  Task<Answer> Run(CopyPtr copy);
  // Makes the place for the copy, or finds that it is there already: then the copy has its response.
  Task<Status> Begin(CopyPtr copy);
  Task<Status> BeginLocked(CopyPtr copy, ReplicaPtr replica);
  CloneTokens TokensOf(const Copy& copy, const Marks& marks) const;
  // False: the chunk has appeared here meanwhile, and nothing was stored.
  Task<Result<bool>> CopyWhole(CopyPtr copy);
  Task<Status> StoreWhole(CopyPtr copy, ReplicaPtr replica, Frame frame, DiskPtr disk);
  Slot SlotOf(const Copy& copy, InstanceId instance) const;
  Status CheckDigest(const Copy& copy, const std::vector<uint32_t>& crcs) const;
  void Sealed(Copy* copy, Replica* replica);
  Task<Status> KeepSealed(ReplicaPtr replica);
  Task<Status> Fill(CopyPtr copy);
  Task<Status> Put(CopyPtr copy, Frame frame);
  Task<Status> Finish(CopyPtr copy);
  Task<> Discard(CopyPtr copy);

  // ---- clone_service_salvage.cc
  Status PrepareSalvage(Copy* copy);
  // Rule 8. True: the replica here is whole again, and the copy has its response.
  Task<Result<bool>> SaveDamaged(CopyPtr copy);
  // Fetches all frames, and checks their digest. With `patched`, they also go into the damaged replica `instance`,
  // until that fails.
  Task<Status> ReadThrough(CopyPtr copy, InstanceId instance, Status* patched);
  Task<Result<LockedReplica>> LockDamaged(CopyPtr copy, InstanceId instance);
  Task<Status> PatchFrame(CopyPtr copy, InstanceId instance, Buffer bytes);
  Task<Status> FinishPatch(CopyPtr copy, InstanceId instance);

  // ---- clone_service_fetch.cc
  Task<Status> Pace(CopyPtr copy, uint64_t bytes);
  // Waits for the rate limits, and begins to fetch the frame at `at`.
  Task<Status> Ask(CopyPtr copy, uint64_t at);
  // A task of its own, so that whoever stops the copy need not wait for the source.
  Task<> Fetch(CopyPtr copy, uint64_t at, std::shared_ptr<OneShot<Result<Frame>>> to);
  // The frame that was asked for, after the pause for clients.
  Task<Result<Frame>> Receive(CopyPtr copy);
  // How long to pause after the frame that was fetched last, so that clients keep most of the links.
  Nanos PauseForClients(const Copy& copy, const InputCost& cost);

  // Nobody has stopped it, and there is time left.
  Status Wanted(const Copy& copy) const;
  // The same inside the chunk's critical section, with everything else that may have changed.
  Status Judge(const Copy& copy, const Marks& marks);

  Env& env_;
  OrderGate& gate_;
  ServerState& state_;
  ReplicaStore& store_;
  ReplicaReader& reader_;
  ChangeLog& changes_;
  Retirer& retirer_;
  TrafficMeter& traffic_;
  RateLimiter limit_;
  std::map<ChunkId, CopyPtr> copies_;
};

}  // namespace picket::cs
