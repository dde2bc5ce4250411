#include "chunkserver/data/put_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>
#include <utility>

#include "chunkserver/data/agreed_seal.h"
#include "chunkserver/data/mutation.h"
#include "chunkserver/fence/blame.h"
#include "common/base/mutation.h"
#include "common/base/piece_crcs.h"
#include "common/rpc/hop.h"
#include "common/rpc/put_call.h"

namespace picket::cs {
namespace {

static_assert(kMaxPutPayload <= kMaxPutData);

// An admitted put may wait for a few groups of the log before its own. This reports the end of each as progress.
struct GroupWatch : std::enable_shared_from_this<GroupWatch> {
  GroupWatch(Env& e, std::shared_ptr<PutLog> l, ProgressReport p) : env(e), log(std::move(l)), progress(std::move(p)) {}

  void LookLater() {
    timer.emplace(env, 1s, [weak = weak_from_this()] {
      const auto self = weak.lock();
      if (!self) return;
      const uint64_t now = self->log->totals().bytes;
      if (std::exchange(self->bytes, now).value_or(now) != now) self->progress();
      self->LookLater();
    });
  }

  Env& env;
  const std::shared_ptr<PutLog> log;
  const ProgressReport progress;
  std::optional<uint64_t> bytes;  // of the log, at the last look
  std::optional<ScopedTimer> timer;
};

// The client keeps sending files to a slow member until the master hears of it, so it is reported before the put ends.
// How long that takes to show depends on the put's size and on the other members.
class PaceWatch {
 public:
  PaceWatch(Env& env, std::function<void()> look) : env_(env), look_(std::move(look)) { LookAfter(WritePace::kFarBehind); }

 private:
  void LookAfter(Nanos delay) {
    timer_.emplace(env_, delay, [this] {
      look_();
      LookAfter(WritePace::kFarBehind / 2);
    });
  }

  Env& env_;
  const std::function<void()> look_;
  std::optional<ScopedTimer> timer_;
};

}  // namespace

Task<Result<RpcReply>> PutService::Put(RpcRequest rpc) {
  const bool one = rpc.method == proto::PUT_CHUNK;
  const Buffer bytes = rpc.payload.buffer();
  proto::PutChunksRequest request;
  if (!one) {
    request = std::move(rpc.As<proto::PutChunksRequest>());
  } else {
    *request.add_chunks() = std::move(rpc.As<proto::PutChunkRequest>());
    request.add_lengths(static_cast<uint32_t>(bytes.size()));
    request.set_target_incarnation(request.chunks(0).target_incarnation());
    request.mutable_others()->Swap(request.mutable_chunks(0)->mutable_others());
  }
  const auto contents = Contents(request, bytes);
  if (!contents) co_return Fail(contents.error());
  if (bytes.size() > kMaxFramePayload) env_.Reached("large_put");
  for (proto::PutChunkRequest& chunk : *request.mutable_chunks()) {
    chunk.clear_target_incarnation();
    chunk.clear_others();
  }
  google::protobuf::RepeatedPtrField<proto::Hop> others;
  others.Swap(request.mutable_others());
  std::vector<Task<Answers>> puts;
  // Its failure first: it cannot be somebody else's fault.
  puts.push_back(PutAllOwn(&request, &*contents, Incarnation(request.target_incarnation()), &rpc.deadline));
  for (const proto::Hop& hop : others) puts.push_back(PutOther(&request, bytes, &hop, &rpc));
  const Mono begun = env_.Now();
  const auto done = others.empty() ? nullptr : std::make_shared<std::vector<WritePace::Done>>(puts.size());
  for (int i = 0; done && i < std::ssize(*done); ++i) {
    (*done)[i] = {i == 0 ? self_.server : ServerId(others[i - 1].server()), Mono::max()};
    puts[i] = Timed(std::move(puts[i]), &(*done)[i].ended);
  }
  std::optional<PaceWatch> watch;
  if (others.size() > 1 && bytes.size() > kBlockSize) {
    watch.emplace(env_, [&, done] {
      std::vector<WritePace::Done> so_far = *done;
      for (WritePace::Done& member : so_far) member.ended = std::min(member.ended, env_.Now());
      pace_.PutTook(so_far, request.chunks(0).sync(), begun, bytes.size());
    });
  }
  auto answers = co_await WhenAll(&env_, std::move(puts));
  const auto agreed = Agreed(request, &answers);
  if (!agreed) co_return Fail(agreed.error());
  if (done) pace_.PutTook(*done, request.chunks(0).sync(), begun, bytes.size());
  co_return RpcReply(one ? agreed->sealed(0).SerializeAsString() : agreed->SerializeAsString(), Payload());
}

PutService::Answers PutService::Agreed(const proto::PutChunksRequest& request, std::vector<Answers>* answers) {
  if (answers->size() == 1) return std::move(answers->front());
  proto::PutChunksResponse response;
  for (int i = 0; i < request.chunks_size(); ++i) {
    std::vector<Answer> of_chunk;
    of_chunk.reserve(answers->size());
    for (Answers& answer : *answers) {
      of_chunk.push_back(answer ? Answer(std::move(*answer->mutable_sealed(i))) : Fail(answer.error()));
    }
    auto agreed = AgreedSeal(ChunkId(request.chunks(i).token().chunk()), of_chunk);
    if (!agreed) return Fail(std::move(agreed).error());
    *response.add_sealed() = std::move(*agreed);
  }
  return response;
}

Task<PutService::Answers> PutService::Timed(Task<Answers> put, Mono* ended) {
  Answers answers = co_await std::move(put);
  *ended = env_.Now();
  co_return answers;
}

Result<std::vector<Buffer>> PutService::Contents(const proto::PutChunksRequest& request, const Buffer& bytes) {
  const int count = request.chunks_size();
  const uint64_t total = std::accumulate(request.lengths().begin(), request.lengths().end(), uint64_t{0});
  if (count == 0 || count > kMaxChunksInPut || request.lengths_size() != count || total != bytes.size()) {
    return Fail(BlameSelf(Error(Code::kInvalidArgument,
                                fmt::format("a put of {} chunks has {} lengths that add up to {}, and {} bytes; it needs "
                                            "1 to {} chunks, each with its length",
                                            count, request.lengths_size(), total, bytes.size(), kMaxChunksInPut)),
                          self_.server));
  }
  std::vector<Buffer> contents;
  size_t offset = 0;
  for (int i = 0; i < count; offset += request.lengths(i++)) {
    contents.push_back(bytes.Slice(offset, request.lengths(i)));
    PICKET_TRY(Verify(request.chunks(i), contents.back()));
    // Nobody has this server send bytes about without the master's word. Each receiver looks again, under its lock.
    if (Status ordered = verifier_.Verify(request.chunks(i).token()); !ordered && !PICKET_MUTANT(put_passed_on)) {
      return Fail(BlameSelf(std::move(ordered).error(), self_.server));
    }
  }
  return contents;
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

Task<PutService::Answers> PutService::PutAllOwn(const proto::PutChunksRequest* request,
                                                const std::vector<Buffer>* contents, Incarnation target,
                                                const Deadline* deadline) {
  std::vector<Task<Answer>> puts;
  for (int i = 0; i < request->chunks_size(); ++i) {
    puts.push_back(PutOwn(&request->chunks(i), (*contents)[i], target, deadline));
  }
  std::vector<Answer> answers;
  if (puts.size() == 1) {
    answers.push_back(co_await std::move(puts[0]));
  } else {
    answers = co_await WhenAll(&env_, std::move(puts));
  }
  proto::PutChunksResponse response;
  for (Answer& answer : answers) {
    if (!answer) co_return Fail(BlameSelf(std::move(answer).error(), self_.server));
    *response.add_sealed() = std::move(*answer);
  }
  co_return response;
}

Task<PutService::Answer> PutService::PutOwn(const proto::PutChunkRequest* request, Buffer bytes, Incarnation target,
                                            const Deadline* deadline) {
  DiskQueue::Turn turn;
  auto disk = co_await store_.RoomInTurn(bytes.size(), {AccountOf(request->token()), deadline->progress},
                                         DiskQueue::WidthOfPut(bytes.size()), &turn);
  if (turn.waited() && deadline->Abandoned(env_.Now())) co_return Fail(CallerLeftQueue());
  std::shared_ptr<GroupWatch> watch;
  if (disk && (turn.waited() || bytes.size() > kBlockSize)) {
    watch = std::make_shared<GroupWatch>(env_, (*disk)->puts, deadline->progress);
    watch->LookLater();
  }
  ReplicaPtr replica = store_.FindOrAdd(ChunkId(request->token().chunk()));
  FifoLock::Ticket ticket = replica->lock().Enqueue();
  co_await ticket.Wait();
  auto put = co_await PutLocked(replica, request, std::move(bytes), target, std::move(disk));
  store_.ForgetEmpty(replica);
  co_return put;
}

Task<PutService::Answer> PutService::PutLocked(ReplicaPtr replica, const proto::PutChunkRequest* request, Buffer bytes,
                                               Incarnation target, Result<DiskPtr> disk) {
  const proto::WriteToken& token = request->token();
  PICKET_CO_TRY(verifier_.Verify(token));
  MutationTokens tokens;
  tokens.version = Version(token.version());
  tokens.generation = Generation(token.generation());
  tokens.target = target;
  PICKET_CO_TRY(FencePut(replica->marks(), self_, tokens));
  if (!disk) co_return Fail(std::move(disk).error());
  auto instance = co_await state_.NextInstance();
  if (!instance) co_return Fail(std::move(instance).error());
  const uint64_t length = bytes.size();
  WholeReplica whole;
  whole.slot.inode = InodeId(token.inode());
  whole.slot.version = tokens.version;
  whole.slot.generation = tokens.generation;
  whole.slot.raised_in = self_.incarnation;
  whole.slot.instance = *instance;
  whole.slot.chunk_size = request->chunk_size();
  whole.slot.epoch = state_.mark().epoch;
  whole.data = std::move(bytes);
  whole.crcs.assign(request->block_crcs().begin(), request->block_crcs().end());
  whole.sync = request->sync() && !PICKET_MUTANT(sync_put);
  PICKET_CO_TRY(co_await store_.Put(replica, std::move(whole), std::move(*disk)));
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

Task<PutService::Answers> PutService::PutOther(proto::PutChunksRequest* request, Buffer bytes, const proto::Hop* hop,
                                               const RpcRequest* rpc) {
  const auto channel = channels_.Get(EndpointOf(*hop), AccountOf(request->chunks(0).token()), bytes.size());
  request->set_target_incarnation(hop->incarnation());  // CallPut has serialised it before the next hop sets its own
  auto answers = co_await CallPut(channel.get(), *request, std::move(bytes),
                                  NextHopTime(rpc->deadline.Left(env_.Now())), rpc->deadline.progress);
  if (!answers) co_return Fail(BlameHop(std::move(answers).error(), *hop, self_.server));
  const auto of_one_server = [](const proto::SealResponse& sealed) { return sealed.sealed_servers_size() == 1; };
  if (std::ranges::all_of(answers->sealed(), of_one_server)) co_return answers;
  co_return Fail(BlameHop(Error(Code::kInternal, "its answer to a put makes no sense"), *hop, self_.server));
}

}  // namespace picket::cs
