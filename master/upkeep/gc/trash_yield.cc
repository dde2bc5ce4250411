#include "master/upkeep/gc/trash_yield.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/chunks/servers/cluster_full.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr Nanos kYieldInterval = 2s;
constexpr Nanos kYieldPollInterval = 200ms;  // while room is lacking
// A busy cluster is always freeing something.
constexpr Nanos kLongestWaitForOtherDeletions = 8s;
constexpr Nanos kRetryAfterFruitlessRound = 3s;
constexpr Nanos kShareResetAfter = 1min;
constexpr uint64_t kSmallestShareDivisor = 128;
constexpr int kDoublingsAfterSuccess = 3;
constexpr int kMaxDoublings = 12;
constexpr size_t kYieldRowsPerPage = 64;

}  // namespace

TrashYield::TrashYield(Env& env, const MasterOptions& options, Metadata& metadata, ServerTable& servers,
                       Writing& writing)
    : env_(env),
      metadata_(metadata),
      servers_(servers),
      writing_(writing),
      min_write_replicas_(std::min(options.min_write_replicas, options.default_replication)),
      quarantine_delay_(2 * options.heartbeat),
      freed_(env, metadata.store, writing.add_chunk.chunks(), writing.add_chunk.locations(), servers,
             quarantine_delay_) {
  servers.room_demand().SetRoomIsComing([this](RoomNeed need) { return RoomIsComing(need); });
}

void TrashYield::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "making room from the trash",
              .effect = kEffect,
              .duty = MasterDuty::kTrashExpiry,
              .interval = kYieldInterval,
              .signal = &servers_.room_demand().refused(),
              .step = std::bind_front(&TrashYield::Step, this)});
}

bool TrashYield::RoomIsComing(RoomNeed need) const {
  if (PICKET_MUTANT(trash_yields) || !JudgeTask(metadata_.store, metadata_.serving, kEffect).runs()) return false;
  if (shortage_ && shortage_->has_deleted) return true;
  if (env_.Now() < fruitless_until_ || BytesLacking(need) == 0) return false;
  const auto rows = metadata_.store.Scan(keys::kYieldingTrash, "", 1);
  return rows && !rows->empty();
}

std::vector<RoomNeed> TrashYield::UnmetNeeds() const {
  std::vector<RoomNeed> needs = servers_.room_demand().Recent();
  // A writer that fills a hole asks only the chunkservers, which let it use half of their reserve.
  if (env_.Now() >= servers_.complete_by()) needs.push_back({min_write_replicas_, 1});
  std::erase_if(needs, [this](RoomNeed need) { return !ClusterFull(servers_, need.servers, need.bytes); });
  return needs;
}

uint64_t TrashYield::BytesLacking(RoomNeed need) const {
  const std::vector<const Server*> writable = WritableServers(servers_);
  std::vector<uint64_t> lacking;
  for (const Server* server : writable) {
    const uint64_t bytes = need.bytes - std::min(need.bytes, server->free_for_replicas());
    if (bytes <= server->space.replica_bytes()) lacking.push_back(bytes);
  }
  if (need.servers == 0 || lacking.size() < need.servers) return 0;
  std::ranges::sort(lacking);
  return lacking[need.servers - 1] * writable.size();  // the deleted replicas are spread over all servers
}

bool TrashYield::OtherSpaceIsReported(Shortage* shortage) const {
  if (env_.Now() >= shortage->wait_until) return true;
  if (writing_.add_chunk.IsFreeingSpace()) shortage->settled_at = env_.Now() + quarantine_delay_;
  return std::ranges::all_of(WritableServers(servers_),
                             [shortage](const Server* server) { return server->heard > shortage->settled_at; });
}

uint64_t TrashYield::SizeOfRound(const std::vector<RoomNeed>& needs) {
  uint64_t lacking = 0;
  for (const RoomNeed need : needs) lacking = std::max(lacking, BytesLacking(need));
  if (lacking == 0) return 0;
  uint64_t stored = 0;
  for (const Server* server : WritableServers(servers_)) stored += server->space.replica_bytes();
  if (env_.Now() >= last_round_ + kShareResetAfter) doublings_ = 0;
  return std::max(lacking, (stored / kSmallestShareDivisor) << doublings_);
}

Result<TrashYield::Page> TrashYield::ReadPage(const Shortage& shortage) const {
  const Namespace& names = metadata_.names;
  PICKET_ASSIGN(
      rows, metadata_.store.Scan(keys::kYieldingTrash, shortage.after, names.snapshots().StepSize(kYieldRowsPerPage)));
  const uint64_t servers = servers_.live_count();
  Page page;
  for (const MetaRow& row : rows) {
    if (page.bytes >= shortage.bytes_left) break;
    page.last = row.key;
    auto file = names.Get(InodeId(keys::LastNumber(row.key)));
    auto path = file ? names.PathOf(file->id) : Fail(file.error());
    if (metadata_.store.has_missed()) continue;
    if (!path) return Fail(path.error());
    const bool open = writing_.sessions.IsOpen(file->id) || writing_.files_in_use.Contains(file->id);
    // Without a path, the trash around it is being purged.
    if (!*path || (open && !PICKET_MUTANT(yield_spares_open))) continue;
    const uint64_t bytes = file->inode.stored_bytes() * std::min<uint64_t>(file->inode.replication(), servers);
    page.bytes += bytes;
    page.victims.push_back({std::move(*file), std::move(**path), bytes});
  }
  return page;
}

Task<Status> TrashYield::DeletePage(const TaskContext& task, Shortage* shortage) {
  Result<Page> page;
  co_await metadata_.store.ReadWithoutWaiting([&] { page = ReadPage(*shortage); });
  if (!page) co_return Fail(page.error());
  PICKET_CO_TRY(task.MayGoOn());
  shortage->after = page->last;
  shortage->bytes_left -= page->last.empty() ? shortage->bytes_left : std::min(shortage->bytes_left, page->bytes);
  if (page->victims.empty()) co_return Status();
  Batch batch;
  for (Victim& victim : page->victims) {
    NoteEvent(&batch, EventOf(EventKind::kDelete, victim.file), victim.path);
    freed_.Await(victim.file.id, victim.bytes);
    writing_.purge.AddUnreadable(&batch, std::move(victim.file),
                                 "it was deleted, and left the trash because the cluster was full");
  }
  PICKET_CO_TRY(task.duty().Stage(std::move(batch)));
  for (const Victim& victim : page->victims) {
    writing_.deletion_audit.Record({.task = "trash_yield", .path = victim.path.Absolute()});
  }
  if (!std::exchange(shortage->has_deleted, true)) {
    PICKET_LOG(env_, kInfo, "the cluster is full, so the oldest deleted S3 objects leave the trash");
    doublings_ = std::min(doublings_ + 1, kMaxDoublings);
  }
  last_round_ = env_.Now();
  PICKET_CO_TRY(co_await metadata_.store.ReadBarrier());
  co_await metadata_.store.AwaitCompaction();
  co_return Status();
}

StepResult TrashYield::Step(const TaskContext& task) {
  // The wait for a round outlasts its shortage, which also ends when the writers stop asking for a while.
  const bool in_round = shortage_ && shortage_->bytes_left > 0;
  PICKET_CO_ASSIGN(freed, in_round ? FreedSpace::State::kAwaited : freed_.Poll(task.resumed()));
  if (freed == FreedSpace::State::kExamining) co_return NextStep::Pause(1ms);
  const std::vector<RoomNeed> needs = UnmetNeeds();
  if (needs.empty() || PICKET_MUTANT(trash_yields)) {
    shortage_.reset();
    doublings_ = std::min(doublings_, kDoublingsAfterSuccess);
    co_return NextStep::Idle();
  }
  if (!shortage_) {
    if (std::ranges::none_of(needs, [this](RoomNeed need) { return RoomIsComing(need); })) co_return NextStep::Idle();
    shortage_ = Shortage{env_.Now(), env_.Now() + kLongestWaitForOtherDeletions};
  }
  if (shortage_->bytes_left == 0) {
    const bool reported = freed == FreedSpace::State::kReported && OtherSpaceIsReported(&*shortage_);
    if (!reported && !PICKET_MUTANT(yield_awaits_space)) co_return NextStep::Pause(kYieldPollInterval);
    shortage_ = Shortage{.settled_at = env_.Now(), .wait_until = env_.Now(), .bytes_left = SizeOfRound(needs)};
  }
  if (shortage_->bytes_left > 0) PICKET_CO_TRY(co_await DeletePage(task, &*shortage_));
  if (shortage_->bytes_left == 0 && !shortage_->has_deleted) {
    shortage_.reset();
    fruitless_until_ = env_.Now() + kRetryAfterFruitlessRound;
  }
  co_return NextStep::Pause(1ms);
}

}  // namespace picket
