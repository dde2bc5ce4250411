#include "tests/model/features/restore_model.h"

#include <algorithm>

namespace picket::model {

RestoreModel::RestoreModel(RestoreRules rules)
    : rules_(rules), servers_(static_cast<size_t>(std::clamp(rules.servers, 0, 3))) {}

RestoreState RestoreModel::Initial() const {
  State s;
  State::Directory& first = s.directories[0];
  first.epoch = 1;
  first.terms[1] = {.epoch = 1};
  s.marks.fill(first.terms[1]);
  first.group = State::Group::kOpen;
  return s;
}

bool RestoreModel::Explains(const State::Directory& directory, const State::Term& mark) const {
  State::Term adoption;
  for (const State::Term& term : directory.terms) {
    if (term.adopted) adoption = term;
  }
  if (mark.epoch < adoption.epoch && (mark.timeline <= adoption.timeline || rules_.adoption_timeline == 0)) return true;
  return directory.terms[mark.epoch].epoch != 0 && directory.terms[mark.epoch].nonce == mark.nonce;
}

uint8_t RestoreModel::TimelineAbove(const State& s, uint8_t timeline) const {
  return static_cast<uint8_t>(std::max(timeline + 1, rules_.clock != 0 ? s.decisions : 0));
}

// Begins the epoch after that of `term`.
void RestoreModel::Start(State s, size_t d, State::Term term, const char* text, std::vector<Step>* out) const {
  if (term.epoch >= rules_.epochs || term.epoch >= State::kMaxEpoch) return;
  State::Directory& directory = s.directories[d];
  directory.epoch = ++term.epoch;
  term.nonce = static_cast<uint8_t>(d);
  directory.terms[term.epoch] = term;
  const char* violation = "";
  for (const State::Term& mark : directory.refused) {
    if (term.adopted && !Explains(directory, mark)) violation = "I234: an adoption leaves a chunkserver locked out";
  }
  directory.admitted = {};
  directory.refused = {};
  directory.witnesses = {};
  directory.lapsed = false;
  directory.replaced = rules_.changes != 0 && 2 * CountFollowersOfLater(s, d) > servers_;
  // Only the first server responds.
  const State::Term& mark = s.marks[0];
  if (rules_.ask_servers != 0 && mark.timeline > term.timeline && !Explains(directory, mark)) {
    directory.refused[0] = mark;
  } else if (rules_.clock != 0 && mark.decision > term.decision) {
    violation = "I232: a master of a replaced history serves";
  }
  out->push_back({{"directory", d + 1, text}, s, violation});
}

void RestoreModel::Restore(const State& s, size_t d, std::vector<Step>* out) const {
  for (const State::Directory& source : s.directories) {
    for (State::Term term : source.terms) {
      if (term.epoch == 0) continue;
      State next = s;
      std::copy_n(source.terms.begin(), term.epoch + 1, next.directories[d].terms.begin());
      term.adopted = false;
      term.decision = ++next.decisions;
      if (rules_.restore_timeline != 0) term.timeline = TimelineAbove(next, term.timeline);
      Start(next, d, term, "is restored from a backup and starts", out);
    }
  }
}

void RestoreModel::Adopt(State s, size_t d, std::vector<Step>* out) const {
  const State::Directory& directory = s.directories[d];
  if (std::ranges::all_of(directory.refused, [](const State::Term& mark) { return mark.epoch == 0; })) return;
  State::Term term = directory.terms[directory.epoch];
  for (const State::Term& mark : directory.refused) {
    term.epoch = std::max(term.epoch, mark.epoch);
    if (rules_.adopt_above_timelines != 0) term.timeline = std::max(term.timeline, mark.timeline);
  }
  term.adopted = true;
  term.decision = ++s.decisions;
  term.timeline = TimelineAbove(s, term.timeline);
  Start(s, d, term, "adopts and starts", out);
}

void RestoreModel::Meet(const State& s, size_t d, size_t server, std::vector<Step>* out) const {
  const State::Directory& directory = s.directories[d];
  const State::Term& term = directory.terms[directory.epoch];
  const State::Term& mark = s.marks[server];
  State next = s;
  if (directory.admitted[server] && term.epoch > mark.epoch &&
      (term.timeline >= mark.timeline || rules_.fence_timeline == 0)) {
    next.marks[server] = term;
    out->push_back({{"directory", d + 1, "raises a server's mark with a command"}, next});
    next = s;
  }
  if (!Explains(directory, mark)) {
    next.directories[d].refused[server] = mark;
    out->push_back({{"directory", d + 1, "refuses a server"}, next});
    return;
  }
  next.directories[d].admitted[server] = true;
  out->push_back({{"directory", d + 1, "admits a server, and the response is lost"}, next});
  next.marks[server] = term;
  next.marks[server].timeline = std::max(term.timeline, mark.timeline);
  out->push_back({{"directory", d + 1, "admits a server"}, next});
}

size_t RestoreModel::CountFollowersOfLater(const State& s, size_t d) const {
  const State::Directory& directory = s.directories[d];
  const auto later = [&](const State::Term& mark) { return mark.decision > directory.terms[directory.epoch].decision; };
  return static_cast<size_t>(std::ranges::count_if(s.marks, later));
}

// Any server may be down or out of reach, so a master learns only from those that it happens to ask.
void RestoreModel::Change(const State& s, size_t d, std::vector<Step>* out) const {
  const State::Directory& directory = s.directories[d];
  const auto witnesses = static_cast<size_t>(std::ranges::count(directory.witnesses, true));
  const bool started = rules_.confirm_by_half != 0 ? 2 * witnesses >= servers_ : witnesses > 0;
  for (size_t server = 0; server < servers_; ++server) {
    const State::Term& mark = s.marks[server];
    if (mark.timeline > directory.terms[directory.epoch].timeline || !Explains(directory, mark)) continue;
    State next = s;
    if (!started) next.directories[d].witnesses[server] = true;
    next.directories[d].lapsed = false;
    out->push_back({{"directory", d + 1, "is confirmed by a server"}, next});
  }
  if (started && !directory.lapsed) {
    State next = s;
    next.directories[d].lapsed = true;
    next.directories[d].replaced = directory.replaced || CountFollowersOfLater(s, d) == servers_;
    out->push_back({{"directory", d + 1, "is paused or cut off for longer than its lease"}, next});
  }
  if (directory.replaced && ((started && !directory.lapsed) || rules_.confirm_first == 0)) {
    out->push_back(
        {{"directory", d + 1, "acknowledges a change"}, s, "I1460: a replaced master acknowledges a change"});
  }
}

void RestoreModel::CreateGroup(State s, size_t d, std::vector<Step>* out) const {
  State::Directory& directory = s.directories[d];
  if (directory.group == State::Group::kNone) {
    directory.group = State::Group::kCreating;
    directory.current_read = s.current;
    for (State::Directory& other : s.directories) {
      if (other.group == State::Group::kOpen && rules_.close_groups != 0) other.group = State::Group::kClosed;
    }
    out->push_back({{"directory", d + 1, "closes the other groups"}, s});
  } else if (directory.group == State::Group::kCreating) {
    const bool lands = directory.current_read == s.current || rules_.create_compare == 0;
    directory.group = lands ? State::Group::kOpen : State::Group::kNone;
    if (lands) s.current = static_cast<uint8_t>(d);
    out->push_back({{"directory", d + 1, lands ? "creates its group" : "fails to create its group"}, s});
  }
}

void RestoreModel::Successors(const State& s, std::vector<Step>* out) const {
  const bool may_decide = s.decisions < rules_.decisions;
  for (size_t d = 0; d < s.directories.size(); ++d) {
    const State::Directory& directory = s.directories[d];
    if (directory.epoch == 0) {
      if (may_decide) Restore(s, d, out);
      return;
    }
    // A member of a closed group begins no term, but its commands may still be under way.
    for (size_t server = 0; server < servers_; ++server) Meet(s, d, server, out);
    if (directory.group == State::Group::kClosed) continue;
    if (rules_.changes != 0) Change(s, d, out);
    State::Term term = directory.terms[directory.epoch];
    term.adopted = false;
    Start(s, d, term, "starts again", out);
    if (may_decide) Adopt(s, d, out);
    if (rules_.groups != 0) CreateGroup(s, d, out);
  }
}

std::string RestoreModel::Check(const State& before, const Step& step) const {
  for (size_t server = 0; server < servers_; ++server) {
    if (rules_.clock != 0 && step.next.marks[server].decision < before.marks[server].decision) {
      return "I230: a chunkserver returns to a replaced history";
    }
  }
  if (std::ranges::count(step.next.directories, State::Group::kOpen, &State::Directory::group) > 1) {
    return "I231: two groups are open in one etcd";
  }
  return step.violation;
}

std::string RestoreModel::Describe(const State& s) const {
  const auto text = [](const State::Term& term) {
    return " [epoch " + std::to_string(term.epoch) + " of directory " + std::to_string(term.nonce + 1) + ", timeline " +
           std::to_string(term.timeline) + "]";
  };
  std::string out = "     directories:";
  for (const State::Directory& directory : s.directories) {
    if (directory.epoch != 0) out += text(directory.terms[directory.epoch]);
  }
  out += "\n     marks:";
  for (size_t server = 0; server < servers_; ++server) out += text(s.marks[server]);
  return out + "\n";
}

}  // namespace picket::model
