#include "chunkserver/data/seal.h"

#include "chunkserver/data/agreed_seal.h"
#include "chunkserver/data/mutation.h"
#include "chunkserver/fence/blame.h"
#include "common/base/mutation.h"
#include "common/rpc/hop.h"

namespace picket::cs {

Task<SealService::Answer> SealService::Seal(proto::SealRequest request, Deadline deadline) {
  const ChunkId chunk(request.token().chunk());
  MutationTokens tokens;
  tokens.version = Version(request.token().version());
  tokens.generation = Generation(request.token().generation());
  tokens.target = Incarnation(request.target_incarnation());

  LockedReplica locked = co_await store_.LockedInTurn(chunk, {AccountOf(request.token()), deadline.progress});
  if (locked.turn.waited()) deadline.Restart(env_.Now(), 1s);
  ReplicaPtr replica = locked.replica;
  Status genuine = request.from_primary()
                       ? verifier_.VerifyForwarded(request.token(), tokens.target, request.forward_proof())
                       : verifier_.Verify(request.token());
  if (!genuine) co_return Fail(BlameSelf(std::move(genuine).error(), self_.server));
  auto step = FenceSeal(locked.marks, self_, tokens, request.length());
  if (!step) co_return changes_.refusals().Refuse(BlameSelf(step.error(), self_.server), request.token(), env_.Now());
  if (*step == SealStep::kSeal) {
    Status in_step = FenceStep(locked.marks, replica->out_of_step, tokens.version);
    if (!in_step) co_return Fail(BlameSelf(std::move(in_step).error(), self_.server));
  }

  std::vector<proto::Hop> others;
  if (!request.from_primary()) {
    auto lease = leases_.Held(chunk, tokens.version);
    // A replica that is sealed already changes no more: its writer may have it synced wherever it lies.
    if (!lease && *step == SealStep::kSeal && !PICKET_MUTANT(primary_lease_seal)) {
      Error e(Code::kNotPrimary, "chunk " + ToString(chunk) + ": this server holds no primary lease for version " +
                                     tokens.version.ToString());
      e.server = self_.server.value;
      co_return Fail(std::move(e).WithNextStep("ask the master for a grant"));
    }
    // A client that syncs each sealed replica itself must not depend on the other members through this one.
    const bool only_here = *step == SealStep::kAlreadySealed && request.others_size() > 0;
    if (lease && !only_here) others = lease->others;
  }
  if (Status ready = co_await store_.Use(replica); !ready) {
    co_return Fail(BlameSelf(std::move(ready).error(), self_.server));
  }

  std::vector<Task<Answer>> seals;
  for (const proto::Hop& hop : others) seals.push_back(SealOther(request, hop, deadline));
  seals.push_back(SealOwn(std::move(locked), request, *step));
  auto answers = co_await WhenAll(&env_, std::move(seals));

  // The own failure first: it cannot be somebody else's fault.
  std::rotate(answers.begin(), answers.end() - 1, answers.end());
  co_return AgreedSeal(chunk, answers);
}

Task<SealService::Answer> SealService::SealOwn(LockedReplica locked, proto::SealRequest request, SealStep step) {
  const ReplicaPtr replica = locked.replica;
  auto file = replica->file;
  if (step == SealStep::kSeal || (request.sync() && file->dirty())) {
    // A seal that a power cut tears makes the whole replica corrupt: bytes that are promised already must
    // not go with it.
    const bool promised = file->slot().durable_length > 0;
    const bool sync = (request.sync() || promised) && !PICKET_MUTANT(sync_seal);
    Status sealed = co_await file->Seal(Generation(request.token().generation()), sync);
    changes_.Changed(replica->chunk);
    if (!sealed) co_return Fail(BlameSelf(std::move(sealed).error(), self_.server));
    replica->Committed();
    TraceReplica(&env_, self_.server, ProtocolEvent::Kind::kReplicaSealed, *replica, file->length(), file->slot().digest);
    // The seal stands, and from now on a salvage can serve the intact blocks.
    if (const Status whole = co_await file->CheckRevived(); !whole) changes_.Changed(replica->chunk);
  } else if (request.sync()) {
    if (Status settled = co_await file->Settle(); !settled)
      co_return Fail(BlameSelf(std::move(settled).error(), self_.server));
  }
  proto::SealResponse response;
  response.set_length(file->length());
  response.set_digest(file->slot().digest);
  response.add_sealed_servers(self_.server.value);
  co_return response;
}

Task<SealService::Answer> SealService::SealOther(proto::SealRequest request, proto::Hop hop, Deadline deadline) {
  const Nanos left = NextHopTime(deadline.Left(env_.Now()));
  if (left <= 0ns) co_return Fail(BlameSelf(Error(Code::kDeadlineExceeded, "no time is left to seal"), self_.server));
  request.set_from_primary(true);
  request.set_target_incarnation(hop.incarnation());
  request.set_forward_proof(
      verifier_.Proof(request.token(), ServerId(hop.server()), Incarnation(hop.incarnation())));
  auto channel = channels_.Get(EndpointOf(hop), request.token().chunk());
  auto answer = co_await channel->Call<proto::SealResponse>(proto::SEAL, request, left, std::move(deadline.progress));
  if (!answer) co_return Fail(BlameHop(std::move(answer).error(), hop, self_.server));
  answer->clear_sealed_servers();
  answer->add_sealed_servers(hop.server());
  co_return answer;
}

}  // namespace picket::cs
