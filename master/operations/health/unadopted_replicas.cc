#include "master/operations/health/unadopted_replicas.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/erasure/code.h"
#include "master/metadata/txn/history.h"

namespace picket {

bool UnadoptedReplicas::WasRestored() const {
  const std::vector<record::Activation>& history = store_.activations();
  return AdoptedEpoch(history) != 0 || history.front().timeline() != history.back().timeline();
}

bool UnadoptedReplicas::HasSeenAllReports(const Survey& survey) const {
  return std::ranges::all_of(servers_.all(), [&survey](const auto& server) {
    const auto seen = survey.sessions.find(server.first);
    return !server.second.reported || (seen != survey.sessions.end() && seen->second == server.second.session);
  });
}

Status UnadoptedReplicas::Add(ChunkId chunk, Survey* survey) const {
  std::vector<Replica> ahead = locations_.Of(chunk);
  std::erase_if(
      ahead, [this](const Replica& replica) { return !IsAheadWithoutRecord(store_.activations(), replica.version); });
  if (ahead.empty()) return {};
  PICKET_ASSIGN(record, chunks_.Get(chunk));
  if (record) return {};
  for (const Replica& replica : ahead) {
    if (view_.Judge(chunk, nullptr, replica) != Worth::kAhead) continue;
    if (servers_.LivenessOf(replica.server) != Liveness::kDead) ++survey->count;
    if (IsFragmentVersion(replica.version) || FragmentLayout::Applies(kErasureCodes.front(), replica.length)) {
      survey->holders.insert(replica.server);
    }
  }
  return {};
}

Result<bool> UnadoptedReplicas::Advance() {
  // An old copy of the master's directory has them too.
  if (!WasRestored() && serving_.Check()) return true;
  const Mono begun = env_.Now();
  if (!running_) {
    if (last_ && begun < next_ && HasSeenAllReports(*last_)) return true;
    running_ = Survey();
    for (const auto& [id, server] : servers_.all()) {
      if (server.reported) running_->sessions[id] = server.session;
    }
  }
  Survey& survey = *running_;
  const std::vector<ChunkId> step = locations_.Next(survey.after, kStep);
  for (const ChunkId chunk : step) {
    PICKET_TRY(Add(chunk, &survey));
    survey.after = chunk;
  }
  survey.work += env_.Now() - begun;
  if (step.size() == kStep) return false;
  next_ = env_.Now() + (kRests * survey.work);
  last_ = std::exchange(running_, std::nullopt);
  return true;
}

Task<Status> UnadoptedReplicas::Refresh() {
  for (const Mono until = env_.Now() + kPatience;;) {
    PICKET_CO_ASSIGN(done, Advance());
    if (done || env_.Now() >= until) co_return Status();
    co_await env_.Sleep(Nanos(0));
  }
}

bool UnadoptedReplicas::MayInclude(const record::Chunk& chunk, const std::set<ServerId>& gone) const {
  // It may have grown before it was coded.
  const uint64_t longest = std::max<uint64_t>(chunk.length(), chunk.chunk_size());
  if (!WasRestored() || !FragmentLayout::Applies(kErasureCodes.front(), longest)) return false;
  if (!last_ || !HasSeenAllReports(*last_)) return true;
  return !std::ranges::includes(gone, last_->holders);
}

}  // namespace picket
