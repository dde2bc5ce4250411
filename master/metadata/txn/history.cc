#include "master/metadata/txn/history.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/mutation.h"

namespace picket {

Status JudgeHistory(const std::vector<record::Activation>& activations, uint64_t revision, const SeenMark& seen) {
  if (seen.epoch.number == 0) return {};
  PICKET_CHECK(!activations.empty());
  const uint32_t own = activations.back().epoch();
  const auto lost = [&](std::string why) {
    return Fail(Error(Code::kHistoryLost, "the server has seen epoch " + std::to_string(seen.epoch.number) +
                                              " up to revision " + std::to_string(seen.revision) + ", but " + why)
                    .WithTokens(seen.epoch.number, own)
                    .WithNextStep("this master runs on older or foreign metadata: stop it and start it on the "
                                  "newest copy of its directory; if that is lost: 'picket admin adopt --dry-run'"));
  };
  if (seen.epoch.number > own) return lost("this master is only at epoch " + std::to_string(own));
  if (const uint32_t adopted = AdoptedEpoch(activations); seen.epoch.number < adopted) {
    const uint64_t timeline = std::ranges::find(activations, adopted, &record::Activation::epoch)->timeline();
    if (seen.timeline <= timeline || PICKET_MUTANT(adoption_timeline)) return {};
  }
  for (size_t i = 0; i < activations.size(); ++i) {
    if (activations[i].epoch() != seen.epoch.number) continue;
    if (activations[i].nonce() != seen.epoch.nonce) return lost("this master's epoch of that number is another one");
    const uint64_t end = i + 1 < activations.size() ? activations[i + 1].first_revision() - 1 : revision;
    if (seen.revision > end) return lost("here that epoch ended at revision " + std::to_string(end));
    return {};
  }
  return lost("this master has no record of that epoch");
}

uint32_t AdoptedEpoch(const std::vector<record::Activation>& activations) {
  const auto adopted = std::ranges::find_if(activations.rbegin(), activations.rend(), &record::Activation::adopted);
  return adopted == activations.rend() ? 0 : adopted->epoch();
}

bool IsFromBeforeRestore(const std::vector<record::Activation>& activations, Version version) {
  if (!version || PICKET_MUTANT(restored_fragments)) return false;
  const auto made = std::ranges::lower_bound(activations, version.epoch(), {}, &record::Activation::epoch);
  return made != activations.end() && made->timeline() != activations.back().timeline();
}

bool IsOfHistory(const std::vector<record::Activation>& activations, uint32_t epoch) {
  return std::ranges::binary_search(activations, epoch, {}, &record::Activation::epoch);
}

}  // namespace picket
