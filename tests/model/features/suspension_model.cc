#include "tests/model/features/suspension_model.h"

#include <algorithm>

namespace picket::model {
namespace {

constexpr uint8_t kSuspensionVersions = 7;
constexpr uint8_t kSuspensionBytes = 3;

uint8_t AgreedLength(const SuspensionState& s) { return std::min(s.replicas[0].length, s.replicas[1].length); }

bool AllSealedAt(const SuspensionState& s, uint8_t length) {
  return std::ranges::all_of(s.replicas, [&](const auto& r) { return r.sealed && r.length == length; });
}

void RaiseVersion(SuspensionState* s) {
  ++s->version;
  s->replicas.fill({.length = AgreedLength(*s)});
  s->sent = s->seals = 0;
  s->sealed = s->suspended = false;
}

// The result is valid until the next step is added.
SuspensionState& AddStep(const SuspensionState& s, NamedAction action, std::vector<SuspensionModel::Step>* out) {
  out->push_back({action, s});
  return out->back().next;
}

}  // namespace

void SuspensionModel::WriterSteps(const State& s, std::vector<Step>* out) const {
  const auto step = [&](const char* text) -> State& { return AddStep(s, {"the writer", 0, text}, out); };
  if (s.token == s.version) {
    if (s.sent < kSuspensionBytes) ++step("sends a packet").sent;
    step("gets acknowledgements").acked = AgreedLength(s);
    if (s.acked == kSuspensionBytes) step("sends SEAL").seals |= 1U << kSuspensionBytes;
    if (AllSealedAt(s, kSuspensionBytes)) step("learns that all replicas are sealed").writer_sealed = true;
  }
  if (s.writer_sealed && s.token == s.version) {
    State& next = step("commits its seal and closes the file");
    next.sealed = next.closed = true;
  } else if (s.writer_sealed) {
    step("commits an outdated seal").writer_sealed = false;
    if (s.sealed && (!s.suspended || rules_.suspend_retry == 0)) out->back().violation = "I255: the refusal is final";
  }
  if (rules_.suspend_private == 0 && !s.sealed) step("gets the standing grant").token = s.version;
  if (s.version == kSuspensionVersions) return;
  if (s.dropped || (s.sealed && (!s.suspended || rules_.suspend_resumes == 0))) {
    out->push_back({{"the writer", 0, "asks for a grant"}, s, "I255: the grant is refused for good"});
  } else if (s.sealed && s.shown && rules_.resume_copies != 0) {
    step("asks for a grant, and the snapshot gets a copy").shown = false;
  } else {
    RaiseVersion(&step("asks for a grant, whose answer is lost"));
    State& next = step("gets a grant");
    RaiseVersion(&next);
    next.token = next.version;
    next.writer_sealed = false;
  }
}

void SuspensionModel::MasterSteps(const State& s, std::vector<Step>* out) const {
  const auto step = [&](const char* text) -> State& { return AddStep(s, {"the master", 0, text}, out); };
  if (!s.sealed && s.version < kSuspensionVersions) {
    State& next = step("takes a grant, and sends SEAL unless the chunk is empty");
    RaiseVersion(&next);
    next.own_version = next.version;
    next.own_length = AgreedLength(next);
    next.own_sealed = false;
    if (next.own_length > 0) next.seals |= 1U << next.own_length;
    if (next.own_length == 0 && rules_.empty_kept == 0) next.dropped = true;
  }
  if (s.own_version == s.version && AllSealedAt(s, s.own_length)) step("gets the answer to SEAL").own_sealed = true;
  const bool own = !s.sealed && s.own_version != 0 && (s.own_version == s.version || rules_.suspend_newest == 0);
  if (own && s.own_sealed) {
    State& next = step("commits the seal and suspends the chunk");
    next.sealed = next.suspended = true;
  }
  const bool empty = own && s.own_length == 0;
  if (s.sealed || empty || rules_.snapshot_suspends == 0) {
    State& next = step("commits a snapshot");
    next.shown = !empty || rules_.empty_hidden == 0;
    next.shown_length = s.sealed ? AgreedLength(s) : 0;
    if (next.shown_length < s.acked) out->back().violation = "I125: the snapshot lacks acknowledged bytes";
  }
  State& next = step("fails over, or gives up");
  next.own_version = next.own_length = 0;
  next.own_sealed = false;
  if (rules_.suspend_durable == 0) next.suspended = false;
}

void SuspensionModel::Successors(const State& s, std::vector<Step>* out) const {
  if (!s.closed) WriterSteps(s, out);
  MasterSteps(s, out);
  for (size_t i = 0; i < s.replicas.size(); ++i) {
    const auto [length, sealed] = s.replicas[i];
    if (sealed) continue;
    if (length < s.sent) ++AddStep(s, {"replica", i + 1, "applies a packet"}, out).replicas[i].length;
    if ((s.seals >> length & 1) != 0) AddStep(s, {"replica", i + 1, "seals"}, out).replicas[i].sealed = true;
  }
}

std::string SuspensionModel::Check(const State&, const Step& step) const {
  const State& s = step.next;
  if (AgreedLength(s) < s.acked) return "I255: the file has lost acknowledged bytes";
  if (s.shown && !AllSealedAt(s, s.shown_length)) return "I123: a snapshot shows a chunk that can change";
  return step.violation;
}

std::string SuspensionModel::Describe(const State& s) const {
  std::string text = "     version " + std::to_string(s.version) + (s.sealed ? " sealed" : " open") +
                     (s.suspended ? " suspended" : "") + (s.shown ? " shown" : "") + "; replicas";
  for (const State::Replica& r : s.replicas) text += " " + std::to_string(r.length) + (r.sealed ? "s" : "");
  return text + "; token " + std::to_string(s.token) + " acked " + std::to_string(s.acked) + "\n";
}

}  // namespace picket::model
