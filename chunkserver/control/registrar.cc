#include "chunkserver/control/registrar.h"

#include <fmt/format.h>

#include <algorithm>

#include "chunkserver/disk/data_dirs.h"
#include "common/base/clock_offset.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/base/replica_digest.h"
#include "common/identity/shared_space.h"
#include "common/rpc/previous_release.h"

namespace picket::cs {
namespace {

std::string WhatARestartWouldLose(const Disk& disk, const std::vector<DiskPtr>& all) {
  if (!disk.fault.empty()) return "";  // which says more
  if (const size_t removed = disk.puts->removed_segments(); removed > 0) {
    return fmt::format("{} of its files in puts/ were removed, and their replicas end with the process unless they "
                       "can be copied", removed);
  }
  if (std::ranges::none_of(all, &Disk::has_state)) {
    return fmt::format("{} was removed, so the server cannot start again; decommission it while it runs", kStateFile);
  }
  if (disk.has_secret) return "";
  return fmt::format("{} was removed, which a start needs; copy it from another chunkserver", kSecretFile);
}

}  // namespace

Task<proto::Space> Registrar::Space() {
  proto::Space out;
  const Inventory::Totals totals = store_.inventory().totals();
  out.set_replica_count(totals.replicas);
  out.set_replica_bytes(totals.bytes);
  for (const DiskPtr& disk : std::vector(store_.disks())) {
    const Mono begun = env_.Now();
    auto space = co_await MeasureDisk(&env_, disk);
    // Further calls in a row would make a slow disk seem to hang, and so hold back the heartbeats.
    if (env_.Now() - begun < 1s || disk->examined_again == Mono::min()) co_await store_.Examine(disk);
    disk->space = space.value_or(SpaceInfo());
    *out.add_encryption() = disk->storage.encryption;
    proto::Space::Directory* const directory = out.add_directories();
    directory->set_path(WithValidUtf8(disk->dir));
    directory->set_file_system(disk->storage.file_system);
    const auto [total, free] = store_.LacksEncryption(*disk) ? SpaceInfo() : disk->space;
    directory->set_total_bytes(total);
    directory->set_free_bytes(free - std::min(free, options_.reserve_bytes));
    directory->set_problem(WhatARestartWouldLose(*disk, store_.disks()));
  }
  SharedSpace shared;
  shared.Add(out.directories());
  out.set_total_bytes(shared.total_bytes());
  out.set_free_bytes(shared.free_bytes());
  if (options_.add_damage) options_.add_damage(&out);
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

  // From its HELLO the channel learns whether such a master is too old, and then refuses the next call.
  if (challenge->release() == 0) (void)co_await master_.Hello(kCallTimeout);
  store_.RequireEncryption(challenge->requires_encryption());

  proto::RegisterCompleteRequest complete;
  complete.set_server(self_.server.value);
  complete.set_incarnation(self_.incarnation.value);
  complete.set_proof(ChunkserverProof(secret_, challenge->challenge(), begin.nonce(), self_.server, self_.incarnation));
  complete.set_host(options_.advertise.host);
  complete.set_port(options_.advertise.port);
  complete.set_rack(options_.rack);
  complete.set_software(PICKET_VERSION);
  complete.set_security(options_.security_number());
  previous_release::CompleteRegistration(&complete);
  complete.set_takes_large_puts(options_.takes_large_puts);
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

  MasterSession session;
  session.clock_offset_ms = ClockOffsetMs(env_.WallNanos(), env_.Now() - sent, registered->wall_ns());
  options_.learn_security(registered->security());
  const Epoch epoch{registered->epoch().number(), registered->epoch().nonce()};
  // A master that has accepted the mark continues its timeline, even if its metadata are too old to name one.
  const uint64_t timeline = std::max(mark.timeline, registered->timeline());
  if (!PICKET_MUTANT(mark_before_report)) PICKET_CO_TRY(co_await state_.RaiseEpoch(epoch, timeline));
  state_.SeeRevision(epoch, registered->revision());
  verifier_.LearnClock(registered->wall_ns(), sent);
  store_.ages().Learn(*registered, sent);
  if (registered->has_keys()) PICKET_CO_TRY(verifier_.Learn(registered->keys()));
  PICKET_CO_TRY(co_await ReportAll(registered->session(), options_.changes_since(registered->standby_session())));
  session.number = registered->session();
  session.standbys.assign(registered->standbys().begin(), registered->standbys().end());
  if (registered->heartbeat_ms() > 0) session.heartbeat = std::chrono::milliseconds(registered->heartbeat_ms());
  co_return session;
}

Task<bool> Registrar::AddReplicas(Listing* listing, size_t most, proto::ChunkReportRequest* page) {
  const ChunkId from = listing->after;
  const std::vector<ListedReplica> replicas = store_.List(&listing->after, most);
  const bool last = !listing->after;
  std::set<ChunkId> untold;
  if (listing->untold) untold = listing->untold->Between(from, last ? ChunkId(UINT64_MAX) : listing->after);
  for (const ChunkId chunk : untold) page->add_outdated(chunk.value);
  for (const ListedReplica& listed : replicas) {
    const Slot& slot = listed.slot;
    if (listed.busy && !PICKET_MUTANT(report_settled)) {
      if (listing->untold) page->add_outdated(slot.chunk.value);
      const ReplicaPtr busy = store_.Find(slot.chunk);
      if (!busy) continue;
      if (busy->busy()) {
        FifoLock::Ticket ticket = busy->lock().Enqueue();
        co_await ticket.Wait();
      }
      const ReplicaState state = busy->marks().state;
      if (state == ReplicaState::kNone || state == ReplicaState::kTombstone) continue;
      *page->add_replicas() = ReplicaStore::Report(*busy, self_.incarnation);
    } else if (listing->untold && slot.state == ReplicaState::kSealed && !untold.contains(slot.chunk)) {
      listing->omitted_digest += ReplicaDigest(slot.chunk, slot, listed.length);
    } else {
      *page->add_replicas() = ReplicaStore::Report(slot, listed.length, self_.incarnation);
    }
  }
  co_return last;
}

Task<Status> Registrar::ReportAll(uint64_t session, std::shared_ptr<const ChangeLog> untold) {
  Listing delivered{std::move(untold)};
  const bool short_pages = env_.Buggify("short_pages");
  for (uint64_t page = 0;;) {
    const size_t most = short_pages ? 2 : page == 0 ? kFirstPageReplicas : kPageReplicas;
    proto::ChunkReportRequest report;
    report.set_server(self_.server.value);
    report.set_session(session);
    report.set_page(page);
    Listing next = delivered;
    bool last = co_await AddReplicas(&next, most, &report);
    for (int step = 1; next.untold && !last && step < kStepsPerShortPage; ++step) {
      if (std::cmp_greater_equal(report.replicas_size(), most)) break;
      co_await env_.Sleep(0ns);
      last = co_await AddReplicas(&next, most, &report);
    }
    report.set_last(last);
    if (last && next.untold) report.set_omitted_digest(next.omitted_digest);
    const auto taken = co_await Deliver(std::move(report));
    if (!taken) {
      if (taken.error().code != Code::kWaitingFor) co_return Fail(taken.error());
      // Others report first. What this page said may have changed when its turn comes.
      const auto pause = static_cast<uint64_t>(std::max<uint32_t>(taken.error().retry_after_ms, 100));
      co_await env_.Sleep(std::chrono::milliseconds(pause / 2 + env_.Random() % pause));
      continue;
    }
    if (last && !taken->unconfirmed()) co_return Status();
    delivered = last ? Listing() : std::move(next);
    ++page;
  }
}

Task<Result<proto::ChunkReportResponse>> Registrar::Deliver(proto::ChunkReportRequest page) {
  for (int attempt = 1;; ++attempt) {
    auto taken = co_await Tell<proto::ChunkReportResponse>(proto::CHUNK_REPORT, page, kPageTimeout);
    if (taken) co_return taken;
    const Code code = taken.error().code;
    if (attempt == kPageAttempts || code == Code::kWaitingFor || !IsRetryable(code)) {
      co_return Fail(std::move(taken).error());
    }
  }
}

}  // namespace picket::cs
