#include "chunkserver/control/clone_service.h"

#include "chunkserver/control/clone_service_copy.h"
#include "chunkserver/data/mutation.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::cs {

namespace {

// What a build has in common with a clone.
proto::CloneReplicaRequest OrderOfBuild(const proto::BuildFragmentRequest& request, const FragmentBuild& build) {
  proto::CloneReplicaRequest order;
  *order.mutable_header() = request.header();
  order.set_chunk(request.chunk());
  order.set_inode(request.inode());
  order.set_version(request.version());
  order.set_generation(request.generation());
  order.set_chunk_size(request.of().chunk_size());
  order.set_length(build.length());
  order.set_digest(build.digest().value_or(0));
  order.set_bytes_per_second(request.bytes_per_second());
  if (request.output() == proto::BuildFragmentRequest::CHUNK) {
    order.set_of_chunk(request.of().chunk());
    order.set_of_version(request.of().version());
    if (request.chunk_size() != 0) order.set_chunk_size(request.chunk_size());
  }
  return order;
}

bool SameOrder(const proto::CloneReplicaRequest& a, const proto::CloneReplicaRequest& b) {
  return a.header().attempt() == b.header().attempt() && a.version() == b.version() &&
         a.generation() == b.generation() && a.length() == b.length() && a.digest() == b.digest() &&
         a.of_chunk() == b.of_chunk() && a.of_version() == b.of_version();
}

bool IsOneBlock(const proto::CloneReplicaRequest& order) { return order.length() > 0 && order.length() <= kBlockSize; }

Status CheckOrder(const proto::CloneReplicaRequest& r, ServerId self) {
  const bool of_another = r.of_chunk() != 0 && r.of_chunk() != r.chunk() && r.of_version() != 0;
  const bool has_source = r.has_salvage() || r.source().server() != self.value;
  const bool sane = r.chunk() != 0 && r.version() != 0 && ValidChunkSize(r.chunk_size()) &&
                    r.length() <= r.chunk_size() && (of_another || (r.of_chunk() == 0 && has_source));
  if (sane) return {};
  return Fail(Code::kInvalidArgument, "chunk " + ToHex(r.chunk()) + ": no copy of " + std::to_string(r.length()) +
                                          " bytes at version " + Version(r.version()).ToString() +
                                          " can be made from server " + ToHex(r.source().server()));
}

}  // namespace

// ---- orders ----------------------------------------------------------------------------------------

Task<Result<proto::CloneReplicaResponse>> CloneService::Clone(proto::CloneReplicaRequest request, Deadline deadline) {
  if (Status admitted = co_await gate_.Admit(request.header()); !admitted) co_return gate_.Refusal(admitted.error());
  if (Status sane = CheckOrder(request, gate_.self().server); !sane) co_return gate_.Refusal(sane.error());
  co_return co_await Execute(std::move(request), nullptr, std::move(deadline));
}

Task<Result<proto::CloneReplicaResponse>> CloneService::Build(proto::BuildFragmentRequest request, Deadline deadline) {
  if (Status admitted = co_await gate_.Admit(request.header()); !admitted) co_return gate_.Refusal(admitted.error());
  const auto build = FragmentBuild::For(reader_, request);
  if (!build) co_return gate_.Refusal(build.error());
  co_return co_await Execute(OrderOfBuild(request, **build), *build, std::move(deadline));
}

Task<CloneService::Answer> CloneService::Execute(proto::CloneReplicaRequest request, BuildPtr build,
                                                 Deadline deadline) {
  const ChunkId chunk(request.chunk());
  while (CopyPtr other = UnderWay(chunk)) {
    const bool same = SameOrder(other->order, request) && !PICKET_MUTANT(clone_joins);
    if (same) {
      env_.Reached("clone_joined");
      other->deadline.at = std::max(other->deadline.at, deadline.at);
    } else if (request.header().attempt() <= other->order.header().attempt() && !PICKET_MUTANT(clone_newer_attempt)) {
      Error e(Code::kSuperseded, "chunk " + ToString(chunk) + ": attempt " + std::to_string(other->attempt().value) +
                                     " copies it already");
      co_return gate_.Refusal(std::move(e).WithTokens(request.header().attempt(), other->attempt().value));
    } else {
      env_.Reached("clone_superseded");
      Stop(other, Error(Code::kSuperseded, "chunk " + ToString(chunk) + ": a newer attempt copies it"));
    }
    if (!co_await Ended(other, deadline.at)) {
      co_return gate_.Refusal(Error(Code::kDeadlineExceeded, "chunk " + ToString(chunk) + ": its copy has not ended"));
    }
    if (same) co_return *other->answer;
  }
  const bool small = IsOneBlock(request);
  const CopyKind kind = KindOfCopy(request, build.get());
  const size_t alike = std::ranges::count_if(copies_, [&](const auto& entry) {
    return IsOneBlock(entry.second->order) == small && entry.second->kind() == kind;
  });
  if (alike >= (small ? kMaxSmallCopies : kMaxCopies)) {
    Error e(Code::kUnavailable, "this server makes " + std::to_string(copies_.size()) + " copies already");
    e.retry_after_ms = static_cast<uint32_t>(kRetryAfter / 1ms);
    co_return gate_.Refusal(std::move(e).WithNextStep("order it later, or at another server"));
  }
  auto copy = std::make_shared<Copy>(env_, std::move(request), std::move(build), std::move(deadline));
  copies_[chunk] = copy;
  Answer answer = co_await Run(copy);
  copies_.erase(chunk);
  copy->answer = answer;
  copy->ended.NotifyAll();
  co_return answer;
}

Task<Result<proto::CancelCloneResponse>> CloneService::Cancel(proto::CancelCloneRequest request, Deadline deadline) {
  if (Status admitted = co_await gate_.Admit(request.header()); !admitted) co_return gate_.Refusal(admitted.error());
  if (Status judged = gate_.Judge(request.header()); !judged) co_return gate_.Refusal(judged.error());
  proto::CancelCloneResponse response;
  const ChunkId chunk(request.chunk());
  CopyPtr copy = UnderWay(chunk);
  const bool meant = copy && (copy->attempt().value == request.clone_attempt() || PICKET_MUTANT(cancel_attempt));
  if (!meant) co_return response;
  env_.Reached("clone_cancelled");
  Stop(copy, Error(Code::kSuperseded, "chunk " + ToString(chunk) + ": its copy was cancelled by the master"));
  if (!co_await Ended(copy, deadline.at)) {
    co_return gate_.Refusal(Error(Code::kDeadlineExceeded, "chunk " + ToString(chunk) + ": its copy has not ended"));
  }
  response.set_cancelled(!copy->answer->has_value());
  co_return response;
}

CloneService::CopyPtr CloneService::UnderWay(ChunkId chunk) const {
  auto it = copies_.find(chunk);
  return it == copies_.end() ? nullptr : it->second;
}

void CloneService::Stop(const CopyPtr& copy, Error why) {
  if (copy->stopped) return;
  copy->stopped = why;
  copy->stop.NotifyAll();
  if (copy->fetching) copy->fetching->Set(Fail(std::move(why)));
}

Task<bool> CloneService::Ended(CopyPtr copy, Mono deadline) {
  while (!copy->answer) {
    const Nanos left = deadline - env_.Now();
    if (left <= 0ns) co_return false;
    (void)co_await copy->ended.WaitFor(left);
  }
  co_return true;
}

// ---- a copy ----------------------------------------------------------------------------------------

Task<CloneService::Answer> CloneService::Run(CopyPtr copy) {
  if (Status prepared = PrepareSalvage(copy.get()); !prepared) co_return gate_.Refusal(std::move(prepared).error());
  const bool may_have_losses = copy->steps_over_losses();  // which a record cannot hold
  const bool is_small = IsOneBlock(copy->order) || copy->FitsRecord();
  if (copy->stores() && is_small && !may_have_losses && !store_.Find(copy->chunk())) {
    const auto stored = co_await CopyWhole(copy);
    if (!stored) co_return gate_.Refusal(stored.error());
    if (*stored) co_return copy->response;
  }
  Status status;
  if (copy->stores()) {
    const auto saved = co_await SaveDamaged(copy);
    if (!saved) co_return gate_.Refusal(saved.error());
    if (*saved) co_return copy->response;
    status = co_await Begin(copy);
    if (status && !copy->instance) co_return copy->response;
  } else {
    status = gate_.Judge(copy->order.header());
    copy->response.set_incarnation(gate_.self().incarnation.value);
  }
  if (status) status = co_await Fill(copy);
  if (status && copy->stores()) status = co_await Finish(copy);
  if (status && copy->build && copy->build->only_digest()) {
    status = CheckDigest(*copy, copy->crcs);
    copy->response.mutable_replica()->set_digest(DigestOfCrcs(copy->crcs));
  }
  if (status && copy->build) {
    copy->build->CountSuccess();
    PICKET_LOG(env_, kInfo, "chunk {}: {}", ToString(copy->chunk()), copy->build->Describe());
    co_return copy->response;
  }
  if (status && copy->salvager) {
    env_.Reached("salvaged_to_new_replica");
    PICKET_LOG(env_, kInfo, "chunk {}: put together from the intact blocks of its copies", ToString(copy->chunk()));
    co_return copy->response;
  }
  if (status) {
    PICKET_LOG(env_, kInfo, "chunk {}: copied from server {} by order (version {}, {} bytes)", ToString(copy->chunk()),
               ToHex(copy->order.source().server()), copy->version().ToString(), copy->length);
    co_return copy->response;
  }
  if (copy->instance) {
    PICKET_LOG(env_, kInfo, "chunk {}: its copy ends after {} bytes: {}", ToString(copy->chunk()), copy->length,
               status.error().ToString());
    co_await Discard(copy);
  }
  co_return gate_.Refusal(std::move(status).error());
}

Status CloneService::Wanted(const Copy& copy) const {
  if (copy.stopped) return Fail(*copy.stopped);
  if (copy.deadline.Expired(env_.Now())) {
    return Fail(Code::kDeadlineExceeded, "chunk " + ToString(copy.chunk()) + ": no time is left to copy it");
  }
  return {};
}

Status CloneService::Judge(const Copy& copy, const Marks& marks) {
  PICKET_TRY(Wanted(copy));
  if (!PICKET_MUTANT(clone_epoch)) PICKET_TRY(gate_.Judge(copy.order.header()));
  return FenceCopy(marks, CopyTokens{copy.version(), copy.instance, copy.attempt(), copy.length});
}

Task<Status> CloneService::Begin(CopyPtr copy) {
  ReplicaPtr replica = store_.FindOrAdd(copy->chunk());
  FifoLock::Ticket ticket = replica->lock().Enqueue();
  co_await ticket.Wait();
  Status begun = co_await BeginLocked(copy, replica);
  store_.ForgetEmpty(replica);
  co_return begun;
}

CloneTokens CloneService::TokensOf(const Copy& copy, const Marks& marks) const {
  CloneTokens tokens;
  tokens.version = copy.version();
  tokens.generation = Generation(copy.order.generation());
  tokens.attempt = copy.attempt();
  tokens.length = copy.order.length();
  // A new fragment's digest is unknown. Its ID was drawn for this coding, so a sealed one is the result of this
  // command.
  tokens.digest = copy.build && !copy.build->digest() ? marks.digest : copy.order.digest();
  return tokens;
}

Task<Status> CloneService::BeginLocked(CopyPtr copy, ReplicaPtr replica) {
  PICKET_CO_TRY(Wanted(*copy));
  const proto::CloneReplicaRequest& r = copy->order;
  PICKET_CO_TRY(gate_.Judge(r.header()));
  auto step = FenceClone(replica->marks(), TokensOf(*copy, replica->marks()));
  if (!step) co_return Fail(step.error());
  copy->response.set_incarnation(gate_.self().incarnation.value);
  if (*step == CloneStep::kAlreadyThere) {
    PICKET_CO_TRY(co_await KeepSealed(replica));
    *copy->response.mutable_replica() = ReplicaStore::Report(*replica, gate_.self().incarnation);
    co_return Status();
  }
  // The master chose this server by the chunk's length. Even an empty chunk needs a disk that is not full.
  const uint64_t needed = std::max<uint64_t>(r.length(), 1);
  auto disk = co_await store_.RoomFor(needed);
  if (!disk) co_return Fail(disk.error());
  if (*step != CloneStep::kCopy) {
    const bool unfinished = *step == CloneStep::kRestart;
    env_.Reached(unfinished ? "clone_over_unfinished" : "clone_over_replica");
    PICKET_CO_TRY(co_await retirer_.Retire(replica, unfinished ? Retired::kUnfinished : Retired::kReplaced));
  }
  auto instance = co_await state_.NextInstance();
  if (!instance) co_return Fail(instance.error());
  Slot slot = SlotOf(*copy, *instance);
  slot.length = needed;  // to preallocate
  PICKET_CO_TRY(co_await store_.Create(replica, std::move(slot), *disk));
  copy->instance = *instance;
  TraceReplica(&env_, gate_.self().server, ProtocolEvent::Kind::kReplicaCreated, *replica, 0);
  co_return Status();
}

Slot CloneService::SlotOf(const Copy& copy, InstanceId instance) const {
  Slot slot;
  slot.inode = InodeId(copy.order.inode());
  slot.version = copy.version();
  slot.generation = Generation(copy.order.generation());
  slot.state = ReplicaState::kCreating;
  slot.raised_in = gate_.self().incarnation;
  slot.instance = instance;
  slot.attempt = copy.attempt();
  slot.chunk_size = copy.order.chunk_size();
  slot.epoch = gate_.epoch();
  slot.revision = copy.order.header().revision();
  return slot;
}

Task<Result<bool>> CloneService::CopyWhole(CopyPtr copy) {
  PICKET_CO_TRY(gate_.Judge(copy->order.header()));
  PICKET_CO_TRY(co_await Ask(copy, 0));
  auto frame = co_await Receive(copy);
  if (!frame) co_return Fail(std::move(frame).error());
  PICKET_CO_TRY(CheckDigest(*copy, frame->crcs));
  const uint64_t size = frame->bytes.size();
  DiskQueue::Turn turn;
  const auto disk = co_await store_.RoomInTurn(size, {kRepairAccount, {copy}}, DiskQueue::WidthOfPut(size), &turn);
  if (!disk) co_return Fail(disk.error());
  const ReplicaPtr replica = store_.FindOrAdd(copy->chunk());
  FifoLock::Ticket ticket = replica->lock().Enqueue();
  co_await ticket.Wait();
  if (replica->marks().state != ReplicaState::kNone) co_return false;
  const Status stored = co_await StoreWhole(copy, replica, std::move(*frame), *disk);
  store_.ForgetEmpty(replica);
  PICKET_CO_TRY(stored);
  co_return true;
}

Task<Status> CloneService::StoreWhole(CopyPtr copy, ReplicaPtr replica, Frame frame, DiskPtr disk) {
  auto instance = co_await state_.NextInstance();
  if (!instance) co_return Fail(instance.error());
  PICKET_CO_TRY(Wanted(*copy));
  if (!PICKET_MUTANT(clone_epoch)) PICKET_CO_TRY(gate_.Judge(copy->order.header()));
  WholeReplica whole;
  whole.slot = SlotOf(*copy, *instance);
  whole.data = std::move(frame.bytes);
  whole.crcs = std::move(frame.crcs);
  whole.sync = !PICKET_MUTANT(sync_clone);
  PICKET_CO_TRY(co_await store_.Put(replica, std::move(whole), std::move(disk)));
  TraceReplica(&env_, gate_.self().server, ProtocolEvent::Kind::kReplicaCreated, *replica, 0);
  copy->response.set_incarnation(gate_.self().incarnation.value);
  Sealed(copy.get(), replica.get());
  co_return Status();
}

// What is here already is promised as a copy would be.
Task<Status> CloneService::KeepSealed(ReplicaPtr replica) {
  PICKET_CO_TRY(co_await store_.Use(replica));
  auto file = replica->file;
  if (!file->dirty()) co_return co_await file->Settle();
  co_return co_await file->Seal(file->slot().sealed_generation, true);
}

Task<Status> CloneService::Fill(CopyPtr copy) {
  while (copy->length < copy->order.length()) {
    if (!copy->fetching) PICKET_CO_TRY(co_await Ask(copy, copy->length));
    auto frame = co_await Receive(copy);
    if (!frame) co_return Fail(std::move(frame).error());
    // A build reads and computes its next frame while this one is written.
    const uint64_t next = copy->length + copy->FrameSize(copy->length);
    if (copy->build && next < copy->order.length()) PICKET_CO_TRY(co_await Ask(copy, next));
    if (env_.Buggify("clone_lingers")) (void)co_await copy->stop.WaitFor(2s);
    PICKET_CO_TRY(co_await Put(copy, std::move(*frame)));
    copy->OnProgress(0);
  }
  co_return Status();
}

Task<Status> CloneService::Put(CopyPtr copy, Frame frame) {
  if (!copy->stores()) {
    copy->length += copy->FrameSize(copy->length);
    copy->crcs.insert(copy->crcs.end(), frame.crcs.begin(), frame.crcs.end());
    PICKET_CO_TRY(Wanted(*copy));
    co_return gate_.Judge(copy->order.header());
  }
  LockedReplica locked = co_await store_.LockedInTurn(copy->chunk(), {kRepairAccount, {copy}});
  PICKET_CO_TRY(Judge(*copy, locked.marks));
  PICKET_CO_TRY(co_await store_.Use(locked.replica));
  const uint64_t size = frame.bytes.size();
  PICKET_CO_TRY(co_await locked.replica->file->Append(std::move(frame.bytes), std::move(frame.crcs), true));
  copy->length += size;
  co_return Status();
}

Task<Status> CloneService::Finish(CopyPtr copy) {
  LockedReplica locked = co_await store_.LockedInTurn(copy->chunk(), {kRepairAccount, {copy}});
  const ReplicaPtr replica = locked.replica;
  PICKET_CO_TRY(Judge(*copy, locked.marks));
  PICKET_CO_TRY(co_await store_.Use(replica));
  PICKET_CO_TRY(CheckDigest(*copy, replica->file->BlockCrcs()));
  const Generation generation(copy->order.generation());
  if (!copy->has_lost_blocks()) {
    PICKET_CO_TRY(co_await store_.SealCopy(replica, generation, !PICKET_MUTANT(sync_clone)));
    Sealed(copy.get(), replica.get());
    co_return Status();
  }
  PICKET_CO_TRY(co_await replica->file->Seal(generation, true));
  Sealed(copy.get(), replica.get());
  if (PICKET_MUTANT(copy_marks_loss)) co_return Status();
  co_await replica->file->MarkCorrupt("it is the copy of a chunk with a lost block", ReplicaFile::Damage::kBlocks);
  changes_.Changed(copy->chunk());
  copy->response.mutable_replica()->set_state(proto::CORRUPT);
  co_return Status();
}

Status CloneService::CheckDigest(const Copy& copy, const std::vector<uint32_t>& crcs) const {
  if (copy.build) return copy.build->CheckDigest(crcs);
  const uint32_t digest = DigestOfCrcs(crcs);
  if (digest == copy.order.digest() || PICKET_MUTANT(clone_digest)) return {};
  Error e(Code::kCorrupt, "chunk " + ToString(copy.chunk()) + ": its content is not that of the order, by digest");
  return Fail(BlameSource(std::move(e).WithTokens(copy.order.digest(), digest).WithNextStep("choose another source"),
                          copy.order.source()));
}

void CloneService::Sealed(Copy* copy, Replica* replica) {
  replica->Committed();
  changes_.Changed(copy->chunk());
  const Marks marks = replica->marks();
  TraceReplica(&env_, gate_.self().server, ProtocolEvent::Kind::kReplicaSealed, *replica, marks.length, marks.digest);
  *copy->response.mutable_replica() = ReplicaStore::Report(*replica, gate_.self().incarnation);
}

Task<> CloneService::Discard(CopyPtr copy) {
  LockedReplica locked = co_await store_.Locked(copy->chunk());
  const Marks& marks = locked.marks;
  const bool half = marks.state == ReplicaState::kCreating || marks.state == ReplicaState::kCorrupt;
  // What somebody else's order has made of it is not this copy's any more.
  if (marks.instance != copy->instance || marks.version != copy->version() || !half) co_return;
  Status gone = co_await retirer_.Retire(locked.replica, Retired::kUnfinished);
  if (!gone) {
    changes_.Changed(copy->chunk());
    PICKET_LOG(env_, kWarning, "chunk {}: the half copy stays, and counts for nothing: {}", ToString(copy->chunk()),
               gone.error().ToString());
  }
}

}  // namespace picket::cs
