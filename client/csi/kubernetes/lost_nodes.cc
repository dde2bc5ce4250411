// Kubernetes cannot know whether the pods of a lost node still write, so it leaves their volumes there for minutes.
// This loop finds such nodes (NodeWatch), asks DecideFailover, and moves the volumes (VolumeMover) or tells the pods
// why not.
//
// Lists are costly in a large cluster. So a round reads only the nodes that are in doubt, and every third one lists the
// attachments and the Leases. All nodes are listed only for a decision: when the lost nodes have changed, when a wait
// ends, and every sixth round while something stays.
#include <algorithm>
#include <map>
#include <set>

#include "client/csi/kubernetes/failover_facts.h"
#include "client/csi/kubernetes/node_watch.h"
#include "client/csi/kubernetes/repeat.h"
#include "client/csi/kubernetes/volume_mover.h"

namespace picket::csi {
namespace {

using Clock = NodeWatch::Clock;

constexpr int kRoundsPerSurvey = 3;
constexpr int kRoundsPerDecision = 6;
constexpr Nanos kSlowLook = 2s;
constexpr Nanos kEventRepetition = 10min;  // the API server drops an event after an hour

bool LacksNodes(const Verdict& group) {
  return group.ruling == Ruling::kMassOutage || group.ruling == Ruling::kNoOtherNode;
}

class LostNodes {
 public:
  LostNodes(const KubernetesOptions& options, Connection& connection)
      : options_(options), api_(options), watch_(api_), mover_(api_, connection, options.driver_name) {}

  Status Step() {
    const Clock::time_point resuming = Clock::now();
    const Status resumed = mover_.Resume();
    last_look_ += Clock::now() - resuming;  // a wait for Picket says nothing about the API server
    const bool decides = !watch_.Absences().empty() && Clock::now() >= next_decision_;
    if (decides || Clock::now() >= next_survey_) PICKET_TRY(Survey());
    PICKET_ASSIGN(changed, watch_.Look());
    NoteLook();
    if (changed) next_decision_ = Clock::now();
    if (watch_.Absences().empty()) {
      lacking_nodes_.clear();
      told_.clear();
    } else if (decides) {
      const Status decided = Decide();
      last_look_ = Clock::now();
      PICKET_TRY(decided);
    }
    return resumed;
  }

 private:
  Status Survey() {
    PICKET_ASSIGN(attachments, ReadAttachments(api_, options_.driver_name));
    attachments_ = std::move(attachments);
    std::set<std::string> nodes;
    for (const Json& attachment : attachments_) nodes.insert(TextAt(attachment, "/spec/nodeName"));
    PICKET_TRY(watch_.Follow(nodes));
    next_survey_ = Clock::now() + kRoundsPerSurvey * options_.interval;
    return {};
  }

  // While this loop could not reach the API server, a kubelet may have failed to as well. One failed round is forgiven.
  void NoteLook() {
    if (Clock::now() - last_look_ > 2 * options_.interval + kSlowLook) {
      for (const auto& [node, absence] : watch_.Absences()) watch_.Disturb(node);
    }
    last_look_ = Clock::now();
  }

  Status Decide() {
    FailoverFacts facts{.driver = options_.driver_name, .attachments = attachments_, .absences = watch_.Absences()};
    PICKET_TRY(CompleteFacts(api_, facts));
    std::vector<Verdict> groups = DecideFailover(facts);
    if (NoteReturnOfNodes(groups)) {
      facts.absences = watch_.Absences();
      groups = DecideFailover(facts);
    }
    const Clock::time_point now = Clock::now();
    next_decision_ = now + kRoundsPerDecision * options_.interval;
    std::erase_if(told_, [now](const auto& entry) { return now - entry.second > kEventRepetition; });
    Status outcome;
    for (const Verdict& group : groups) {
      if (group.ruling == Ruling::kWait) next_decision_ = std::min(next_decision_, now + group.wait);
      if (const Status done = group.ruling == Ruling::kMove ? Move(group) : Explain(group); !done) outcome = done;
    }
    return outcome;
  }

  // The nodes return from a mass outage one by one, and the last ones get their time from then on.
  bool NoteReturnOfNodes(const std::vector<Verdict>& groups) {
    const std::set<std::string> before = std::exchange(lacking_nodes_, {});
    bool have_returned = false;
    for (const Verdict& group : groups) {
      const std::string key = NameOf(group.volumes.front().attachment);
      if (LacksNodes(group)) {
        lacking_nodes_.insert(key);
      } else if (before.contains(key)) {
        watch_.Disturb(group.node);
        have_returned = true;
      }
    }
    return have_returned;
  }

  std::string LossOf(const std::string& node) const {
    return fmt::format("the node {} is {}", node, watch_.IsDeleted(node) ? "deleted" : "silent");
  }

  Status Move(const Verdict& group) {
    PICKET_ASSIGN(is_lost, watch_.IsStillLost(group.node));  // the groups before this one may have taken a while
    return is_lost ? mover_.Move(group, LossOf(group.node)) : Status();
  }

  Status Explain(const Verdict& group) {
    const char* const reason = group.ruling == Ruling::kWait ? "VolumesWait" : "VolumesStay";
    const std::string& outage = watch_.OutageOf(group.node);
    const std::string message =
        fmt::format("{}, but the volumes stay there{}: {}", LossOf(group.node),
                    group.pods.size() > 1 ? ", with all pods that share them" : "", group.reason);
    if (group.pods.empty() && told_.try_emplace(outage + message, Clock::now()).second) Log("{}", message);
    Status outcome;
    for (const Json& pod : group.pods) {
      const std::string key = fmt::format("{} {} {}", TextAt(pod, "/metadata/uid"), outage, message);
      if (told_.contains(key)) continue;
      const Status told = api_.Warn(pod, reason, message, outage);
      if (told) told_[key] = Clock::now();
      if (!told) outcome = told;
    }
    return outcome;
  }

  const KubernetesOptions options_;
  KubernetesApi api_;
  NodeWatch watch_;
  VolumeMover mover_;
  std::vector<Json> attachments_;  // as of the last survey
  Clock::time_point next_survey_;
  Clock::time_point next_decision_;
  Clock::time_point last_look_;
  std::set<std::string> lacking_nodes_;            // the first attachments of such groups, as of the last decision
  std::map<std::string, Clock::time_point> told_;  // the events of the last kEventRepetition
};

}  // namespace

void MoveVolumesFromLostNodes(const KubernetesOptions& options, Connection& connection) {
  LostNodes lost(options, connection);
  Repeat("the fail-over of volumes", options.interval, [&lost] { return lost.Step(); });
}

}  // namespace picket::csi
