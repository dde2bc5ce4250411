#include "master/files/sharing_files.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket {

Result<uint32_t> SharingFiles::Agree(InodeId file, const ChunkRow& chunk, uint64_t references) {
  files_[file].chunks.insert(chunk.id);
  std::set<InodeId>& known = files_of_[chunk.id];
  known.insert(file);
  if (PICKET_MUTANT(shared_goal_agreed)) references = 1;
  const uint32_t present = chunk.record.replication();
  uint32_t highest = 0;
  for (auto it = known.begin(); it != known.end() && known.size() >= references;) {
    const auto place = chunks_.At(*it, chunk.record.index());
    if (!place) return Fail(place.error());
    if (!*place || (*place)->id != chunk.id) {
      it = known.erase(it);
      continue;
    }
    const auto entry = names_.Get(*it++);
    if (!entry) return Fail(entry.error());
    const auto wanted = chunks_.WantedReplication(**place, entry->inode.replication());
    if (!wanted) return Fail(wanted.error());
    highest = std::max(highest, *wanted);
  }
  if (known.size() < references || highest == present) return present;
  for (const InodeId id : known) {
    Waiting& waiting = files_.at(id);
    queue_.erase({waiting.attempts, id});
    waiting.deferred_until = Mono::min();
  }
  return highest;
}

void SharingFiles::Defer(InodeId file) {
  Waiting& waiting = files_[file];
  if (!std::exchange(waiting.gathered, true)) {
    waiting.deferred_until = env_.Now() + kGatherTime;
    return;
  }
  waiting.deferred_until = Mono::max();
  queue_.emplace(waiting.attempts, file);
  if (unsharing_ == kUnsharedAtOnce) return;
  ++unsharing_;
  env_.Spawn(UnshareQueued());
}

bool SharingFiles::IsDeferred(InodeId file) const {
  const auto found = files_.find(file);
  return found != files_.end() && env_.Now() < found->second.deferred_until;
}

void SharingFiles::Forget(InodeId file) {
  const auto gone = files_.extract(file);
  if (!gone) return;
  queue_.erase({gone.mapped().attempts, file});
  for (const ChunkId chunk : gone.mapped().chunks) {
    std::set<InodeId>& known = files_of_[chunk];
    known.erase(file);
    if (known.empty()) files_of_.erase(chunk);
  }
}

Task<> SharingFiles::UnshareQueued() {
  for (bool first = true; !queue_.empty(); first = false) {
    if (!first) co_await env_.Sleep(0ns);  // the last file may have needed no wait
    if (queue_.empty()) break;
    const InodeId file = queue_.extract(queue_.begin()).value().second;
    const unsigned attempts = ++files_.at(file).attempts;
    auto shared = chunks_.SharedOf(file, 0);  // only coded ones can follow these
    Status copied = shared ? Status() : Fail(shared.error());
    if (shared) std::erase_if(*shared, [](const ChunkRow& chunk) { return chunk.record.has_coding(); });
    if (shared) copied = co_await make_writable_(file, std::move(*shared), env_.Now() + kUnshareTime);
    const auto found = files_.find(file);
    if (found == files_.end() || queue_.contains({found->second.attempts, file})) continue;
    const bool failed = !copied && copied.error().code != Code::kWaitingFor;
    const Nanos backoff = std::min<Nanos>(1s * (1U << std::min(attempts, 10U)), kMaxBackoff);
    found->second.deferred_until = env_.Now() + (failed ? backoff : Nanos(0));
  }
  --unsharing_;
}

}  // namespace picket
