#include "chunkserver/control/housekeeper.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

constexpr const char* kPurgeTask = "the purge of the quarantine";
constexpr const char* kTombstoneTask = "the removal of tombstones";
constexpr const char* kPutLogTask = "the compaction of small files";

}  // namespace

Task<proto::Space> Housekeeper::Space() {
  if (!measuring_since_) {
    measuring_since_ = env_.Now();
    env_.Spawn(Measure());
    co_await measured_.WaitFor(kMeasureTime);
  }
  if (measuring_since_ &&
      (!space_ || env_.Now() - *measuring_since_ >= kHungAfter || PICKET_MUTANT(beat_without_disk))) {
    co_await measured_.Wait();
  }
  co_return *space_;
}

Task<> Housekeeper::Measure() {
  const uint64_t purges = purges_ended_;
  space_ = co_await registrar_.Space();
  purges_measured_ = purges;
  measuring_since_.reset();
  measured_.NotifyAll();
  NotePutLogs();
}

void Housekeeper::NotePutLogs() {
  const Error* failure = nullptr;
  for (const DiskPtr& disk : store_.disks()) {
    if (failure == nullptr) failure = disk->puts->tidy_failure();
  }
  tasks_.ReporterOf(kPutLogTask).End(failure);
}

void Housekeeper::NotePurgesDue(size_t count) {
  tasks_.NoteBacklog(kPurgeTask, {count, "replicas", replicas_purged_, env_.Now(), "", count >= kMaxExpired / 2});
  if (count == 0) tasks_.ReporterOf(kPurgeTask).End(nullptr);
}

void Housekeeper::Offer(proto::HeartbeatRequest* beat) {
  for (const ChunkId chunk : tombstones_.Offer()) {
    auto* offered = beat->add_tombstones();
    offered->set_chunk(chunk.value);
    offered->set_version(store_.Find(chunk)->marks().version.value);
  }
  if (store_.inventory().totals().tombstones == 0) tasks_.ReporterOf(kTombstoneTask).End(nullptr);
  offered_quarantine_ = purges_measured_ == purges_begun_;
  if (!offered_quarantine_) return;
  for (const Leaver& leaver : store_.quarantine().Offer(kMaxExpired)) {
    auto* offered = beat->add_expired_quarantine();
    offered->set_name(leaver.name);
    offered->set_chunk(leaver.chunk.value);
  }
}

void Housekeeper::Accept(const proto::HeartbeatRequest& beat, const proto::HeartbeatResponse& answer, Mono sent) {
  const Epoch epoch{answer.epoch().number(), answer.epoch().nonce()};
  if (epoch != state_.mark().epoch) return;
  store_.ages().Learn(answer, sent);

  // Only what this beat offered: nothing else was judged.
  const std::set<uint64_t> forget(answer.forget().begin(), answer.forget().end());
  for (const auto& offered : beat.tombstones()) {
    if (forget.contains(offered.chunk())) tombstones_.Agreed(ChunkId(offered.chunk()), answer.revision());
  }
  if (forget.size() >= kBacklog && !forgetting_fails_) beat_soon_();
  if (tombstones_.AnyDue() && !std::exchange(forgetting_, true)) env_.Spawn(ForgetTombstones());

  const std::set<std::string_view> purge(answer.purge_quarantine().begin(), answer.purge_quarantine().end());
  std::vector<std::string> names;
  for (const auto& offered : beat.expired_quarantine()) {
    if (purge.contains(offered.name())) names.push_back(offered.name());
  }
  if (offered_quarantine_) NotePurgesDue(names.size());
  if (names.empty()) return;
  ++purges_begun_;
  env_.Spawn(Purge(std::move(names), epoch, sent + kConsentTime));
}

Task<> Housekeeper::Purge(std::vector<std::string> names, Epoch epoch, Mono until) {
  std::ranges::sort(names);  // neighbouring chunks tend to share a segment of the put log
  const auto agreed = [&] {
    return !stopped_ && ((env_.Now() < until && epoch == state_.mark().epoch) || PICKET_MUTANT(purge_consent_expires));
  };
  size_t skipped = 0;
  const auto still_agreed = [&] {
    const bool stands = agreed();
    if (!stands) ++skipped;
    return stands;
  };
  const auto purge = [&](size_t i) { return PurgeOne(names[i], still_agreed); };
  Removals purged = co_await RemoveInBatches(&env_, names.size(), purge, agreed);
  purged.done -= skipped;
  ++purges_ended_;
  replicas_purged_ += purged.done;
  tasks_.ReporterOf(kPurgeTask).End(purged.status ? nullptr : &purged.status.error());
  if (purged.done > 0) {
    PICKET_LOG(env_, kInfo, "purged {} quarantined replicas that had expired or whose space is needed", purged.done);
  }
  if (!purged.status) {
    PICKET_LOG(env_, kWarning, "{} replicas stay in quarantine: {}", purged.failed, purged.status.error().ToString());
  }
  if (purged.done >= kBacklog) beat_soon_();
}

Task<Status> Housekeeper::PurgeOne(std::string name, std::function<bool()> agreed) {
  const DiskQueue::Turn turn = co_await store_.TurnToPurge(name);
  if (!agreed()) co_return Status();
  const auto removed = co_await store_.Purge(name);
  if (!removed && removed.error().code != Code::kNotFound) co_return Fail(removed.error());
  PICKET_LOG(env_, kDebug, "{} left the quarantine", name);
  co_return Status();
}

Task<> Housekeeper::ForgetTombstones() {
  while (!stopped_ && tombstones_.AnyDue()) {
    const Removals gone = co_await tombstones_.ForgetDue();
    forgetting_fails_ = gone.failed > gone.done;
    tasks_.ReporterOf(kTombstoneTask).End(gone.status ? nullptr : &gone.status.error());
    if (!gone.status) PICKET_LOG(env_, kWarning, "{} tombstones stay: {}", gone.failed, gone.status.error().ToString());
  }
  forgetting_ = false;
}

}  // namespace picket::cs
