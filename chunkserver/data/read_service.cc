#include "chunkserver/data/read_service.h"

#include "chunkserver/data/exact_range.h"
#include "chunkserver/disk/step_budget.h"
#include "chunkserver/fence/blame.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/env/compute.h"
#include "common/env/step_pacer.h"
#include "common/identity/cluster_secret.h"

namespace picket::cs {
namespace {

// So few bytes are copied sooner than the system calls for a sendfile are made.
constexpr uint64_t kCopiedMax = 16 << 10;

std::optional<Version> ReadableFrom(const LockedReplica& l) {
  return l.replica ? l.replica->readable_from : std::nullopt;
}

ByteRange RangeOfRead(const auto& r) { return {r.offset(), std::min<uint64_t>(r.length(), ReadService::kMaxRead)}; }

}  // namespace

Error ReadService::Blame(Error e) const { return BlameSelf(std::move(e), self_.server); }

Task<Status> ReadService::Use(ReplicaPtr replica) {
  Status ready = co_await store_.Use(replica);
  if (!ready && ready.error().code == Code::kCorrupt) changes_.Changed(replica->chunk);
  co_return ready;
}

Task<Error> ReadService::FoundCorrupt(ReplicaPtr replica, std::string why) {
  co_await replica->file->NoteBadBlock(why);
  changes_.Changed(replica->chunk);
  co_return Blame(
      Error(Code::kCorrupt, "chunk " + ToString(replica->chunk) + ": " + why).WithNextStep("read another replica"));
}

Task<Result<RpcReply>> ReadService::ReadCoded(const RpcRequest* request) {
  auto reply = co_await coded_.ReadAnywhere(&request->As<proto::ReadRequest>(), request->deadline);
  if (!reply) co_return Fail(Blame(std::move(reply).error()));
  co_return reply;
}

Task<Result<RpcReply>> ReadService::Read(RpcRequest request) {
  const auto& r = request.As<proto::ReadRequest>();
  if (r.salvage()) co_return co_await salvage_.Read(&r, request.deadline);
  auto reply = co_await ReadBlocks(&request);
  if (!reply || !r.exact_range()) co_return reply;
  co_return co_await CutToExactRange(&env_, &r, std::move(*reply));
}

Task<Result<RpcReply>> ReadService::ReadBlocks(const RpcRequest* request) {
  const auto& r = request->As<proto::ReadRequest>();
  if (NamesFragment(r)) {
    auto own = co_await coded_.ReadOwn(&r, ChunkId(r.fragment()), request->deadline.progress);
    if (!own) co_return Fail(Blame(std::move(own).error()));
    if (*own) co_return std::move(**own);
  }
  LockedReplica l = co_await store_.LockedInTurn(ChunkId(r.chunk()), {AccountOf(r.token()), request->deadline.progress},
                                                 RangeOfRead(r));
  if (l.turn.waited() && request->deadline.Abandoned(env_.Now())) co_return Fail(Blame(CallerLeftQueue()));
  if (Status judged = FenceRead(l.marks, self_, ReadableFrom(l), Version(r.version())); !judged) {
    if (!NamesFragment(r)) co_return Fail(Blame(std::move(judged).error()));
    l.ticket.Release();
    l.turn.Release();
    co_return co_await ReadCoded(request);
  }
  if (Status ready = co_await Use(l.replica); !ready) co_return Fail(Blame(std::move(ready).error()));
  auto file = l.replica->file;
  if (file->slot().inode == kFragmentInode && !PICKET_MUTANT(read_fragment_by_id)) {
    co_return Fail(Blame(Error(Code::kPermissionDenied, "chunk " + ToString(l.marks.chunk) + " is a fragment")
                             .WithNextStep("read the coded chunk that it belongs to")));
  }
  // Under an older version the seal is of an attempt that may never be committed (F11).
  const bool sealed = l.marks.state == ReplicaState::kSealed && l.marks.version == Version(r.version());
  uint64_t readable = file->length();
  if (!sealed && !PICKET_MUTANT(read_known_acked)) readable = std::min(readable, l.replica->known_acked);

  proto::ReadResponse response;
  response.set_readable_length(readable);
  response.set_sealed(sealed);
  const uint64_t begin = r.offset() / kBlockSize * kBlockSize;
  response.set_offset(begin);
  if (r.offset() >= readable || r.length() == 0) {
    co_return RpcReply(response.SerializeAsString(), Payload());
  }
  const uint64_t wanted = BlocksIn(r.offset() - begin + r.length()) * kBlockSize;
  const uint64_t end = std::min({begin + wanted, begin + kMaxRead, readable});
  for (uint64_t block = begin / kBlockSize; block < BlocksIn(end); ++block) {
    response.add_block_crcs(file->BlockCrc(block));
  }
  std::shared_ptr<File> descriptor;
  if (r.wants_descriptor() && (sealed || PICKET_MUTANT(descriptor_of_sealed))) {
    descriptor = co_await descriptors_.Issue(request, l.replica, &response);
  }
  Payload payload;
  if (sealed && end - begin > kCopiedMax) {
    auto held = co_await file->ReadToSend(begin, end - begin);
    if (!held) {
      if (held.error().code != Code::kCorrupt) co_return Fail(Blame(std::move(held).error()));
      co_return Fail(co_await FoundCorrupt(l.replica, held.error().message));
    }
    payload = std::move(*held);
    co_await l.UnlockAndLoad(&payload);
  } else {
    uint32_t tail_crc = response.block_crcs(response.block_crcs_size() - 1);
    auto bytes = co_await ReadCopy(l.replica, begin, end, &tail_crc);
    if (!bytes) co_return Fail(Blame(std::move(bytes).error()));
    response.set_block_crcs(response.block_crcs_size() - 1, tail_crc);
    payload = std::move(*bytes);
  }
  RpcReply reply(response.SerializeAsString(), std::move(payload));
  reply.file = std::move(descriptor);
  co_return reply;
}

Task<Result<Payload>> ReadService::ReadCopy(ReplicaPtr replica, uint64_t begin, uint64_t end, uint32_t* tail_crc) {
  auto file = replica->file;
  // The last block as far as it is written: its CRC is of all of that.
  const uint64_t whole = std::min(BlocksIn(end) * kBlockSize, file->length());
  auto bytes = co_await file->Read(begin, whole - begin);
  if (!bytes) {
    if (bytes.error().code != Code::kCorrupt) co_return Fail(bytes.error());
    co_return Fail(co_await FoundCorrupt(replica, bytes.error().message));
  }
  if (whole != end) {
    const uint64_t last = (end - 1) / kBlockSize * kBlockSize - begin;
    if (Crc32c(bytes->data() + last, whole - begin - last) != *tail_crc) {
      co_return Fail(co_await FoundCorrupt(
          replica, "the bytes at " + std::to_string(begin + last) + " do not match their checksum"));
    }
    *tail_crc = Crc32c(bytes->data() + last, end - begin - last);
  }
  co_return Payload(bytes->Slice(0, end - begin));
}

Task<Result<RpcReply>> ReadService::ReadUnverified(const proto::ReadReplicaRequest* r) {
  const uint64_t size = r->crc_table() ? 0 : r->length();
  auto found = co_await coded_.source().ReadUnverified(ChunkId(r->chunk()), Version(r->version()), r->offset(), size);
  if (!found) co_return Fail(Blame(std::move(found).error()));
  if (r->for_client()) traffic_.SentForClient(size);
  proto::ReadReplicaResponse response;
  response.set_client_bytes_per_second(traffic_.ClientBytesPerSecond(env_.Now()));
  response.set_digest(found->digest);
  response.set_read_failed(found->read_failed);
  // The checksums of the bytes as they were read let the reader tell damage in transit from damage on the disk.
  std::vector<uint32_t> crcs = std::move(found->table);
  if (size > 0) crcs = co_await ComputePieceCrcs(&env_, r->offset(), found->bytes);
  response.mutable_block_crcs()->Add(crcs.begin(), crcs.end());
  co_return RpcReply(response.SerializeAsString(), size == 0 ? Payload() : Payload(std::move(found->bytes)));
}

Task<Result<RpcReply>> ReadService::ReadReplica(RpcRequest request) {
  const auto& r = request.As<proto::ReadReplicaRequest>();
  if (r.unverified()) co_return co_await ReadUnverified(&r);
  if (r.crc_table()) {
    const auto table = co_await coded_.source().CrcTable(ChunkId(r.chunk()), Version(r.version()));
    if (!table) co_return Fail(Blame(table.error()));
    proto::ReadReplicaResponse response;
    response.mutable_block_crcs()->Add(table->begin(), table->end());
    co_return RpcReply(response.SerializeAsString(), Payload());
  }
  LockedReplica l = co_await store_.LockedInTurn(ChunkId(r.chunk()), {r.account(), request.deadline.progress}, RangeOfRead(r));
  if (Status judged = FenceSource(l.marks, Version(r.version())); !judged) {
    co_return Fail(Blame(std::move(judged).error()));
  }
  if (Status ready = co_await Use(l.replica); !ready) co_return Fail(Blame(std::move(ready).error()));
  auto file = l.replica->file;
  if (r.offset() % kBlockSize != 0 || r.length() > kMaxRead || r.offset() > file->length()) {
    co_return Fail(Blame(Error(Code::kInvalidArgument, "chunk " + ToString(l.marks.chunk) +
                                                           ": a replica is read from a block boundary, at most " +
                                                           std::to_string(kMaxRead) + " bytes at once")));
  }
  const uint64_t size = std::min<uint64_t>(r.length(), file->length() - r.offset());
  proto::ReadReplicaResponse response;
  response.set_client_bytes_per_second(traffic_.ClientBytesPerSecond(env_.Now()));
  if (size == 0) co_return RpcReply(response.SerializeAsString(), Payload());
  if (r.for_client()) traffic_.SentForClient(size);
  const uint64_t end = r.offset() + size;
  const bool whole_blocks = end % kBlockSize == 0 || end == file->length();
  const bool fragment = file->slot().inode == kFragmentInode && l.marks.state == ReplicaState::kSealed;
  if (fragment && whole_blocks && r.known_sha256().empty()) {
    auto held = co_await file->ReadToSend(r.offset(), size);
    if (!held) {
      if (held.error().code != Code::kCorrupt) co_return Fail(Blame(std::move(held).error()));
      co_return Fail(co_await FoundCorrupt(l.replica, held.error().message));
    }
    for (uint64_t block = r.offset() / kBlockSize; block < BlocksIn(end); ++block) {
      response.add_block_crcs(file->BlockCrc(block));
    }
    co_await l.UnlockAndLoad(&*held);
    co_return RpcReply(response.SerializeAsString(), std::move(*held));
  }
  const auto blocks = co_await coded_.source().Read(l.replica, r.offset(), size);
  if (!blocks) co_return Fail(Blame(blocks.error()));
  response.mutable_block_crcs()->Add(blocks->crcs.begin(), blocks->crcs.end());
  const Buffer range = blocks->bytes;
  response.set_unchanged(!r.known_sha256().empty() && (r.known_sha256() == Sha256(range.view()) || PICKET_MUTANT(prefetch_confirmed)));
  co_return RpcReply(response.SerializeAsString(), response.unchanged() ? Payload() : Payload(range));
}

Task<Result<proto::VerifyReplicaResponse>> ReadService::Verify(proto::VerifyReplicaRequest r, Deadline deadline) {
  if (!NamesFragment(r)) co_return co_await VerifyStored(std::move(r), deadline.at);
  auto own = co_await coded_.ForOwnFragment(std::move(r));
  if (own) co_return co_await VerifyStored(std::move(*own), deadline.at);
  if (own.error().code != Code::kCorrupt || own.error().detail == ErrorDetail::kWrongFragment) {
    co_return Fail(Blame(std::move(own).error()));
  }
  proto::VerifyReplicaResponse response;
  response.set_corrupt(true);
  co_return response;
}

Task<Result<proto::VerifyReplicaResponse>> ReadService::VerifyStored(proto::VerifyReplicaRequest r, Mono deadline) {
  const uint64_t first = r.offset() / kBlockSize;
  const uint64_t step = kMaxRead / kBlockSize;
  proto::VerifyReplicaResponse response;
  StepPacer pacer(env_, kBytesPerStep);
  // Step by step, so that a long range does not hold the writers up.
  for (uint64_t block = first;; block += step) {
    if (pacer.Spend(kMaxRead)) co_await pacer.Yield();
    if (env_.Now() >= deadline) co_return Fail(Blame(Error(Code::kDeadlineExceeded, "verification was not finished")));
    LockedReplica l = co_await store_.LockedInTurn(ChunkId(r.chunk()), {kRepairAccount});
    Status judged = FenceRead(l.marks, self_, ReadableFrom(l), Version(r.version()));
    if (!judged && judged.error().code == Code::kCorrupt) break;
    if (!judged) co_return Fail(Blame(std::move(judged).error()));
    if (Status ready = co_await Use(l.replica); !ready) {
      if (ready.error().code == Code::kCorrupt) break;
      co_return Fail(Blame(std::move(ready).error()));
    }
    auto file = l.replica->file;
    const uint64_t end = std::min(r.offset() + r.length(), file->length());
    if (block * kBlockSize >= end) co_return response;
    auto good = co_await file->VerifyBlocks(block, std::min(step, BlocksIn(end) - block));
    if (good && *good) continue;
    if (!good && IsResourceShortage(good.error())) co_return Fail(Blame(std::move(good).error()));
    const std::string why = good ? "the bytes at block " + std::to_string(block) + " do not match their checksums"
                                 : "it cannot be read: " + good.error().message;
    (void)co_await FoundCorrupt(l.replica, why);
    break;
  }
  response.set_corrupt(true);
  co_return response;
}

}  // namespace picket::cs
