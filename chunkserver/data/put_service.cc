#include "chunkserver/data/put_service.h"

#include <algorithm>
#include <utility>

#include "chunkserver/data/agreed_seal.h"
#include "chunkserver/data/mutation.h"
#include "chunkserver/fence/blame.h"
#include "common/base/mutation.h"
#include "common/base/piece_crcs.h"

namespace picket::cs {

Task<Result<RpcReply>> PutService::Put(RpcRequest rpc) {
  proto::PutChunkRequest request;
  if (!request.ParseFromString(rpc.body)) {
    co_return Fail(BlameSelf(Error(Code::kInvalidArgument, "the put's header does not parse"), self_.server));
  }
  const ChunkId chunk(request.token().chunk());
  const Buffer bytes = rpc.payload.buffer();
  PICKET_CO_TRY(Verify(request, bytes));
  // Nobody has this server send bytes about without the master's word. Each receiver looks again, under its lock.
  if (Status ordered = verifier_.Verify(request.token()); !ordered && !PICKET_MUTANT(put_passed_on)) {
    co_return Fail(BlameSelf(std::move(ordered).error(), self_.server));
  }
  const std::vector<proto::Hop> others(request.others().begin(), request.others().end());
  request.clear_others();
  std::vector<Task<Answer>> puts;
  puts.push_back(PutOwn(request, bytes));  // its failure first: it cannot be somebody else's fault
  for (const proto::Hop& hop : others) puts.push_back(PutOther(request, bytes, hop, rpc.deadline));
  const Mono begun = env_.Now();
  std::vector<Mono> ended(puts.size());
  for (size_t i = 0; i < puts.size() && !others.empty(); ++i) puts[i] = Timed(std::move(puts[i]), &ended[i]);
  const auto answers = co_await WhenAll(&env_, std::move(puts));
  auto agreed = AgreedSeal(chunk, answers);
  if (!agreed) co_return Fail(std::move(agreed).error());
  for (size_t i = 0; i < answers.size() && !others.empty(); ++i) {
    const ServerId server(answers[i]->sealed_servers(0));
    pace_.Took(server, request.sync(), begun, ended[i] - begun, std::ranges::min(ended) - begun);
  }
  co_return RpcReply(agreed->SerializeAsString(), Payload());
}

Task<PutService::Answer> PutService::Timed(Task<Answer> put, Mono* ended) {
  Answer answer = co_await std::move(put);
  *ended = env_.Now();
  co_return answer;
}

Status PutService::Verify(const proto::PutChunkRequest& request, const Buffer& bytes) const {
  const ChunkId chunk(request.token().chunk());
  const bool fits = chunk && request.token().version() != 0 && !bytes.empty() && ValidChunkSize(request.chunk_size()) &&
                    bytes.size() <= request.chunk_size() &&
                    static_cast<uint64_t>(request.block_crcs_size()) == BlocksIn(bytes.size());
  if (!fits) {
    return Fail(BlameSelf(Error(Code::kInvalidArgument,
                                "chunk " + ToString(chunk) + ": " + std::to_string(bytes.size()) + " bytes with " +
                                    std::to_string(request.block_crcs_size()) + " checksums are no whole chunk of " +
                                    std::to_string(request.chunk_size())),
                          self_.server));
  }
  const auto bad = FirstBadPiece(0, bytes.view(), request.block_crcs());
  if (bad && !PICKET_MUTANT(verify_put)) return Fail(CorruptAsReceived(chunk, *bad));
  return {};
}

Task<PutService::Answer> PutService::PutOwn(proto::PutChunkRequest request, Buffer bytes) {
  ReplicaPtr replica = store_.FindOrAdd(ChunkId(request.token().chunk()));
  FifoLock::Ticket ticket = replica->lock().Enqueue();
  co_await ticket.Wait();
  auto put = co_await PutLocked(replica, std::move(request), std::move(bytes));
  store_.ForgetEmpty(replica);
  if (!put) co_return Fail(BlameSelf(std::move(put).error(), self_.server));
  co_return put;
}

Task<PutService::Answer> PutService::PutLocked(ReplicaPtr replica, proto::PutChunkRequest request, Buffer bytes) {
  const proto::WriteToken& token = request.token();
  PICKET_CO_TRY(verifier_.Verify(token));
  MutationTokens tokens;
  tokens.version = Version(token.version());
  tokens.generation = Generation(token.generation());
  tokens.target = Incarnation(request.target_incarnation());
  PICKET_CO_TRY(FencePut(replica->marks(), self_, tokens));
  auto instance = co_await state_.NextInstance();
  if (!instance) co_return Fail(std::move(instance).error());
  const uint64_t length = bytes.size();
  WholeReplica whole;
  whole.slot.inode = InodeId(token.inode());
  whole.slot.version = tokens.version;
  whole.slot.generation = tokens.generation;
  whole.slot.raised_in = self_.incarnation;
  whole.slot.instance = *instance;
  whole.slot.chunk_size = request.chunk_size();
  whole.slot.epoch = state_.mark().epoch;
  whole.data = std::move(bytes);
  whole.crcs.assign(request.block_crcs().begin(), request.block_crcs().end());
  whole.sync = request.sync() && !PICKET_MUTANT(sync_put);
  PICKET_CO_TRY(co_await store_.Put(replica, std::move(whole)));
  const uint32_t digest = replica->marks().digest;
  using Kind = ProtocolEvent::Kind;
  TraceReplica(&env_, self_.server, Kind::kReplicaCreated, *replica, 0);
  TraceReplica(&env_, self_.server, Kind::kReplicaSealed, *replica, length, digest);
  changes_.Changed(replica->chunk);
  proto::SealResponse response;
  response.set_length(length);
  response.set_digest(digest);
  response.add_sealed_servers(self_.server.value);
  co_return response;
}

Task<PutService::Answer> PutService::PutOther(proto::PutChunkRequest request, Buffer bytes, proto::Hop hop,
                                              Mono deadline) {
  request.set_target_incarnation(hop.incarnation());
  auto channel = channels_.Get(Endpoint(hop.host(), static_cast<uint16_t>(hop.port())));
  auto reply = co_await channel->Call(proto::PUT_CHUNK, request.SerializeAsString(), Payload(std::move(bytes)),
                                      NextHopTime(deadline - env_.Now()));
  if (!reply) co_return Fail(BlameHop(std::move(reply).error(), hop, self_.server));
  proto::SealResponse response;
  const bool whole = response.ParseFromString(reply->body) && response.sealed_servers_size() == 1;
  if (!whole) co_return Fail(BlameHop(Error(Code::kInternal, "its answer to a put makes no sense"), hop, self_.server));
  co_return response;
}

}  // namespace picket::cs
