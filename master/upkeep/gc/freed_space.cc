#include "master/upkeep/gc/freed_space.h"

#include <algorithm>

#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kGarbageRowsPerPoll = 256;
// A smaller rise of the free space, as a part of the purged bytes, is put down to other deletions.
constexpr uint64_t kLeastRiseDivisor = 64;

}  // namespace

std::vector<const Server*> WritableServers(const ServerTable& servers) {
  std::vector<const Server*> writable;
  for (const auto& [id, server] : servers.all()) {
    const bool in_service = !server.forgotten && servers.DutyOf(id) == Duty::kInService;
    if (in_service && servers.LivenessOf(server) == Liveness::kLive) writable.push_back(&server);
  }
  return writable;
}

void FreedSpace::Await(InodeId file, uint64_t bytes) {
  if (stage_ == Stage::kDone) {
    first_file_ = last_file_ = file;
    bytes_ = 0;
  }
  first_file_ = std::min(first_file_, file);
  last_file_ = std::max(last_file_, file);
  bytes_ += bytes;
  examined_ = ChunkId();
  followed_.clear();
  Enter(Stage::kPurge);
}

void FreedSpace::Enter(Stage stage) {
  stage_ = stage;
  progressed_ = env_.Now();
}

Result<FreedSpace::State> FreedSpace::Poll(Mono resumed) {
  if (stage_ == Stage::kPurge) PICKET_TRY(CheckPurge());
  if (stage_ == Stage::kFindGarbage) PICKET_TRY(FindGarbage());
  if (stage_ == Stage::kDeletion) CheckDeletion();
  if (stage_ == Stage::kQuarantine) CheckQuarantine();
  if (env_.Now() - std::max(progressed_, resumed) >= kGiveUpAfter) stage_ = Stage::kDone;
  if (stage_ == Stage::kDone) return State::kReported;
  return stage_ == Stage::kFindGarbage ? State::kExamining : State::kAwaited;
}

Status FreedSpace::CheckPurge() {
  PICKET_ASSIGN(rows, store_.Scan(keys::kPurge, keys::Purge(InodeId(first_file_.value - 1)), 1));
  const InodeId queued(rows.empty() ? UINT64_MAX : keys::LastNumber(rows.front().key));
  if (queued > last_file_) {
    Enter(Stage::kFindGarbage);
  } else if (queued > first_file_) {
    first_file_ = queued;
    progressed_ = env_.Now();
  }
  return {};
}

Status FreedSpace::FindGarbage() {
  PICKET_ASSIGN(rows, chunks_.Garbage(examined_, kGarbageRowsPerPoll));
  const auto follow = [this](ChunkId chunk) {
    if (!HasReplicaToDelete(chunk)) return;
    if (followed_.size() == kMaxChunksFollowed) followed_.pop_front();
    followed_.push_back(chunk);
  };
  for (const ChunkRow& row : rows) {
    examined_ = row.id;
    follow(row.id);
    // They become garbage only when this record goes.
    for (const auto& fragment : row.record.coding().fragments()) follow(ChunkId(fragment.id()));
  }
  Enter(rows.size() < kGarbageRowsPerPoll ? Stage::kDeletion : Stage::kFindGarbage);
  return {};
}

void FreedSpace::CheckDeletion() {
  for (; !followed_.empty() && !HasReplicaToDelete(followed_.front()); followed_.pop_front()) progressed_ = env_.Now();
  if (!followed_.empty()) return;
  free_bytes_ = FreeBytes();
  Enter(Stage::kQuarantine);
}

void FreedSpace::CheckQuarantine() {
  const auto has_reported = [this](const Server* server) { return server->heard > progressed_ + quarantine_delay_; };
  if (!std::ranges::all_of(WritableServers(servers_), has_reported)) return;
  const uint64_t free_bytes = FreeBytes();
  Enter(free_bytes > free_bytes_ + (bytes_ / kLeastRiseDivisor) ? Stage::kQuarantine : Stage::kDone);
  free_bytes_ = free_bytes;
}

bool FreedSpace::HasReplicaToDelete(ChunkId chunk) const {
  return std::ranges::any_of(locations_.Of(chunk), [this](const Replica& replica) {
    const Server* const server = servers_.Find(replica.server);
    return server != nullptr && servers_.DutyOf(replica.server) == Duty::kInService &&
           servers_.LivenessOf(*server) == Liveness::kLive && server->space.disk_faults().empty();
  });
}

uint64_t FreedSpace::FreeBytes() const {
  uint64_t bytes = 0;
  for (const Server* server : WritableServers(servers_)) bytes += server->space.free_bytes();
  return bytes;
}

}  // namespace picket
