#include "chunkserver/control/registrar.h"

#include "common/base/mutation.h"

namespace picket::cs {

Task<proto::Space> Registrar::Space() {
  proto::Space out;
  const Inventory::Totals totals = store_.inventory().totals();
  out.set_replica_count(totals.replicas);
  out.set_replica_bytes(totals.bytes);
  for (const DiskPtr& disk : std::vector(store_.disks())) {
    auto space = co_await MeasureDisk(&env_, disk);
    disk->space = space.value_or(SpaceInfo());
    if (!space) continue;
    out.set_total_bytes(out.total_bytes() + space->total_bytes);
    out.set_free_bytes(out.free_bytes() + space->free_bytes - std::min(space->free_bytes, options_.reserve_bytes));
  }
  if (const uint64_t capacity = options_.capacity_bytes; capacity > 0) {
    out.set_total_bytes(std::min(out.total_bytes(), capacity));
    out.set_free_bytes(std::min(out.free_bytes(), capacity - std::min(capacity, totals.bytes)));
  }
  co_return out;
}

Task<Result<MasterSession>> Registrar::Register() {
  proto::RegisterBeginRequest begin;
  begin.set_cluster(self_.cluster);
  begin.set_server(self_.server.value);
  begin.set_nonce(env_.RandomBytes(kNonceBytes));
  begin.set_protocol(kProtocol);
  auto challenge = co_await master_.Call<proto::RegisterBeginResponse>(proto::REGISTER_BEGIN, begin, kCallTimeout);
  if (!challenge) co_return Fail(std::move(challenge).error());
  if (!VerifyMasterProof(secret_, begin.nonce(), challenge->challenge(), self_.server, challenge->proof())) {
    co_return Fail(Error(Code::kPermissionDenied,
                         "the master at " + master_.endpoint().ToString() + " does not know this cluster's secret")
                       .WithNextStep("check the master's address, or copy the master's cluster secret here"));
  }

  proto::RegisterCompleteRequest complete;
  complete.set_server(self_.server.value);
  complete.set_incarnation(self_.incarnation.value);
  complete.set_proof(ChunkserverProof(secret_, challenge->challenge(), begin.nonce(), self_.server, self_.incarnation));
  complete.set_host(options_.advertise.host);
  complete.set_port(options_.advertise.port);
  complete.set_rack(options_.rack);
  complete.set_software(PICKET_VERSION);
  complete.set_security(options_.security_number());
  complete.set_takes_fragments(true);
  // The mark as it was: the master judges by it whether its metadata is the newest (F12).
  const EpochMark mark = state_.mark();
  complete.mutable_mark()->mutable_epoch()->set_number(mark.epoch.number);
  complete.mutable_mark()->mutable_epoch()->set_nonce(mark.epoch.nonce);
  complete.mutable_mark()->set_revision(mark.revision);
  complete.mutable_mark()->set_timeline(mark.timeline);
  *complete.mutable_space() = co_await Space();
  complete.mutable_space()->MergeFrom(options_.describe_disks());
  const Mono sent = env_.Now();
  auto registered =
      co_await master_.Call<proto::RegisterCompleteResponse>(proto::REGISTER_COMPLETE, complete, kCallTimeout);
  if (!registered) {
    const Error& e = registered.error();
    if (e.code == Code::kConflict && e.token == self_.incarnation.value && e.mark > e.token) {
      auto raised = co_await state_.RaiseBootAbove(Incarnation(e.mark));
      if (!raised) co_return Fail(std::move(raised).error());
      if (*raised) co_return co_await Register();
    }
    co_return Fail(std::move(registered).error());
  }

  options_.learn_security(registered->security());
  const Epoch epoch{registered->epoch().number(), registered->epoch().nonce()};
  // A master that has accepted the mark continues its timeline, even if it runs release 0.2.0 and names none.
  const uint64_t timeline = std::max(mark.timeline, registered->timeline());
  if (!PICKET_MUTANT(mark_before_report)) PICKET_CO_TRY(co_await state_.RaiseEpoch(epoch, timeline));
  state_.SeeRevision(epoch, registered->revision());
  verifier_.LearnClock(registered->wall_ns(), sent);
  if (registered->has_keys()) PICKET_CO_TRY(verifier_.Learn(registered->keys()));
  PICKET_CO_TRY(co_await ReportAll(registered->session()));
  MasterSession session;
  session.number = registered->session();
  session.standbys.assign(registered->standbys().begin(), registered->standbys().end());
  if (registered->heartbeat_ms() > 0) session.heartbeat = std::chrono::milliseconds(registered->heartbeat_ms());
  co_return session;
}

Task<Status> Registrar::ReportAll(uint64_t session) {
  ChunkId after;
  const bool short_pages = env_.Buggify("short_pages");
  for (uint64_t page = 0;;) {
    const size_t most = short_pages ? 2 : page == 0 ? kFirstPageReplicas : kPageReplicas;
    proto::ChunkReportRequest report;
    report.set_server(self_.server.value);
    report.set_session(session);
    report.set_page(page);
    ChunkId next = after;
    for (const ListedReplica& listed : store_.List(&next, most)) {
      if (!listed.busy || PICKET_MUTANT(report_settled)) {
        *report.add_replicas() = ReplicaStore::Report(listed.slot, listed.length, self_.incarnation);
        continue;
      }
      const ReplicaPtr busy = store_.Find(listed.slot.chunk);
      if (!busy) continue;
      if (busy->busy()) {
        FifoLock::Ticket ticket = busy->lock().Enqueue();
        co_await ticket.Wait();
      }
      const ReplicaState state = busy->marks().state;
      if (state == ReplicaState::kNone || state == ReplicaState::kTombstone) continue;
      *report.add_replicas() = ReplicaStore::Report(*busy, self_.incarnation);
    }
    const bool last = !next;
    report.set_last(last);
    if (Status taken = co_await Deliver(std::move(report)); !taken) {
      if (taken.error().code != Code::kWaitingFor) co_return taken;
      // Others report first. What this page said may have changed when its turn comes.
      const auto pause = static_cast<uint64_t>(std::max<uint32_t>(taken.error().retry_after_ms, 100));
      co_await env_.Sleep(std::chrono::milliseconds(pause / 2 + env_.Random() % pause));
      continue;
    }
    if (last) co_return Status();
    after = next;
    ++page;
  }
}

Task<Status> Registrar::Deliver(proto::ChunkReportRequest page) {
  for (int attempt = 1;; ++attempt) {
    auto taken = co_await Tell<proto::ChunkReportResponse>(proto::CHUNK_REPORT, page, kPageTimeout);
    if (taken) co_return Status();
    const Code code = taken.error().code;
    if (attempt == kPageAttempts || code == Code::kWaitingFor || !IsRetryable(code)) {
      co_return Fail(std::move(taken).error());
    }
  }
}

}  // namespace picket::cs
