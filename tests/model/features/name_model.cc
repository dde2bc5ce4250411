#include "tests/model/features/name_model.h"

#include <algorithm>
#include <utility>

namespace picket::model {
namespace {

constexpr uint8_t kNameLeaseTicks = 2;
constexpr uint8_t kNameEntryTicks = 2;
constexpr uint8_t kNameTenureTicks = 2;
constexpr uint8_t kNoNameHolder = 0xff;  // in a poll, and in its refusal

void CountDown(uint8_t* ticks) { *ticks = *ticks == 0 ? 0 : *ticks - 1; }

void DropKernelEntry(NameState* s) {
  s->entry = s->entry_time = 0;
  s->entry_recalled = s->entry_retired = false;
}

void DropCachedName(NameState* s) {
  s->cached = 0;
  s->cached_is_brief = false;
}

bool ChangeWaits(const NameState::Holder& h) {
  return std::ranges::any_of(h.recall_of, [](uint8_t recall) { return recall != 0; });
}

void EndNamePromise(NameState::Holder* h) {
  h->promised = h->brief = false;
  h->period = h->promise_recall = 0;
}

void SettleRecalls(NameState::Holder* h, uint8_t last) {
  for (size_t version = 0; version < h->recall_of.size(); ++version) {
    if (h->recall_of[version] <= last) h->recall_of[version] = h->patience[version] = 0;
  }
  if (h->promise_recall != 0 && h->promise_recall <= last) EndNamePromise(h);
}

void ReturnNameLease(NameState::Holder* h) {
  h->returned = true;
  h->lease = 0;
  SettleRecalls(h, h->issued);
}

bool KnowsHolder(const NameState& s, uint8_t holder) { return holder != 0 && holder == s.at_master.id; }
bool MayAsk(const NameState& s) { return s.answer.version == 0 && KnowsHolder(s, s.holder); }
bool MayRecall(const NameState& s) { return s.at_master.issued < NameState::kMaxRecalls; }

}  // namespace

void NameModel::ReturnLease(State::Holder* h) const {
  if (!waits_for_idle_ || !ChangeWaits(*h)) return ReturnNameLease(h);
  h->returned = true;
  h->lease = 0;
}

void NameModel::Lapse(State::Holder* h) const {
  if (rules_.name_lapse_forgets == 0) return ReturnNameLease(h);
  *h = {};
}

void NameModel::Recall(State::Holder* h) const {
  ++h->issued;
  if (h->promise_recall == 0) h->promise_recall = h->issued;
  if (h->returned || rules_.name_promise_stands == 0) EndNamePromise(h);
}

NameModel::Step NameModel::Tick(State s, bool for_mount) const {
  const char* violation = "";
  State::Holder& h = s.at_master;
  CountDown(&s.tenure);
  CountDown(&s.start_wait);
  CountDown(&h.lease);
  bool overdue = false;
  for (uint8_t& patience : h.patience) {
    overdue = overdue || patience == 1;
    CountDown(&patience);
  }
  if (ChangeWaits(h) && (h.returned ? overdue : h.lease == 0 || (overdue && rules_.name_lapse_at_end == 0))) {
    Lapse(&h);
  } else if (overdue) {
    violation = "I1023: a change waits for longer than a lease";
  }
  if (!for_mount) {
    s.clock_has_stopped = true;
    return {{"time", 0, "passes, but not for the mount"}, s, violation};
  }
  CountDown(&s.lease);
  CountDown(&s.entry_time);
  if (s.entry_time == 0) DropKernelEntry(&s);
  if ((s.poll.holder != 0 || s.poll_answer.holder != 0) && s.poll_age < kNameLeaseTicks) ++s.poll_age;
  return {{"time", 0, "passes"}, s, violation};
}

NameState::Answer NameModel::Grant(State* s) const {
  State::Holder& h = s->at_master;
  h.promised = true;
  h.brief = h.busy && rules_.name_busy_is_brief != 0 && rules_.directory == 0;
  h.period = h.brief ? s->period : 0;
  if (rules_.name_new_promise_stays != 0) h.promise_recall = 0;
  return {.version = s->version,
          .holder = h.id,
          .after_recall = h.issued,
          .promised = true,
          .brief = h.brief,
          .period = h.period};
}

void NameModel::ChangeSteps(const State& s, std::vector<Step>* out) const {
  if (s.version <= rules_.renames && MayRecall(s)) {
    Step step{{"another client", 0, "renames, and the master commits that"}, s};
    State::Holder& h = step.next.at_master;
    if (rules_.directory == 0 && h.busy && s.entry == s.version && h.promise_recall == 0 && KnowsHolder(s, s.holder)) {
      step.violation = "I1024: a change in a busy directory must wait for the kernel again";
    }
    const uint8_t version = ++step.next.version;
    if (h.promised) {
      Recall(&h);
      h.busy = true;
      if (!h.returned || waits_for_idle_) {
        h.recall_of[version] = h.issued;
        h.patience[version] = kNameLeaseTicks;
        if (!h.returned && h.lease == 0) Lapse(&h);
      }
    }
    out->push_back(step);
  }
  if (s.version < rules_.renames && MayAsk(s) && rules_.directory == 0) {
    State next = s;
    ++next.version;
    next.answer = Grant(&next);
    next.answer.own_rename = true;
    if (rules_.name_own_change_keeps == 0) next.at_master.promised = next.answer.promised = false;
    out->push_back({{"the mount", 0, "renames, and the master commits that"}, next});
  }
}

void NameModel::AnswerSteps(const State& s, std::vector<Step>* out) const {
  const State::Holder& h = s.at_master;
  if (s.cached == 0 && MayAsk(s)) {
    State next = s;
    next.answer = Grant(&next);
    out->push_back({{"the master", 0, "answers a lookup, with a promise"}, next});
    next = s;
    next.answer = {.version = s.version, .holder = h.id, .after_recall = h.issued};
    if (rules_.name_promise_needed == 0)
      out->push_back({{"the master", 0, "answers a lookup, without a promise"}, next});
  }
  if (s.acknowledged == s.version || (s.answer.own_rename && s.answer.version == s.version)) return;
  State next = s;
  next.acknowledged = s.version;
  if (!ChangeWaits(h) || rules_.name_change_waits == 0) {
    out->push_back({{"the master", 0, "answers the last rename"}, next});
  } else if (rules_.name_read_waits == 0) {
    out->push_back({{"the master", 0, "shows the last rename to a reader"}, next});
  }
}

void NameModel::Confirm(State::Holder* h, const State::Poll& poll) const {
  SettleRecalls(h, poll.confirmed);
  h->first_period = std::max(h->first_period, poll.first_period);
  if (h->brief && h->promise_recall == 0 && h->period < h->first_period) EndNamePromise(h);
  if (poll.returns) ReturnLease(h);
}

NameState NameModel::Serve(State s, const State::Poll& poll, bool late) const {
  State::Holder& h = s.at_master;
  if (poll.holder == kNoNameHolder) {
    // An earlier holder whose answer was lost has no promise.
    if (h.id == 0 && s.holders < State::kMaxHolders) h.id = ++s.holders;
    if (h.id == 0) return s;
  } else if (!KnowsHolder(s, poll.holder)) {
    if (!late) s.poll_answer = {.holder = kNoNameHolder};
    return s;
  }
  if (late && s.late_is_overtaken && rules_.name_polls_ordered != 0) return s;
  if (!late && s.late_poll.holder != 0) s.late_is_overtaken = true;
  Confirm(&h, poll);
  uint8_t lease = poll.returns ? 0 : kNameLeaseTicks;
  if (rules_.group != 0 && rules_.name_within_tenure != 0) lease = std::min(lease, s.tenure);
  for (const uint8_t patience : h.patience) {
    if (patience != 0 && rules_.name_wait_bounded != 0 && rules_.name_lapse_at_end != 0)
      lease = std::min(lease, patience);
  }
  if (lease > 0) {
    if (rules_.group == 0 && rules_.name_row_first != 0) s.row = true;
    h.returned = false;
    h.lease = std::max(h.lease, lease);
  }
  if (!late) s.poll_answer = {.holder = h.id, .lease = lease, .issued = h.issued};
  return s;
}

void NameModel::MasterSteps(const State& s, std::vector<Step>* out) const {
  const State::Holder& h = s.at_master;
  if (s.poll.holder != 0) {
    State next = s;
    next.poll = {};
    out->push_back({{"the master", 0, "answers the poll"}, Serve(next, s.poll, /*late=*/false)});
  }
  if (s.late_poll.holder != 0) {
    State next = Serve(s, s.late_poll, /*late=*/true);
    next.late_poll = {};
    next.late_is_overtaken = false;
    out->push_back({{"the master", 0, "gets a late poll"}, next});
  }
  // The holder of a directory's name would be told of all moves from then on, which comes to the same as the promise.
  if (h.promised && h.promise_recall == 0 && MayRecall(s) && rules_.directory == 0) {
    State next = s;
    Recall(&next.at_master);
    out->push_back({{"the master", 0, "recalls an old promise"}, next});
  }
  // Two timers that both run end together.
  if (h.brief && s.clock_has_stopped && rules_.name_brief_period == 0) {
    State next = s;
    EndNamePromise(&next.at_master);
    out->push_back({{"the master", 0, "lets a brief promise expire"}, next});
  }
  if (h.id != 0 && h.lease == 0) {
    State next = s;
    next.at_master = {};
    out->push_back({{"the master", 0, "forgets the silent holder"}, next});
  }
}

void NameModel::TermSteps(const State& s, std::vector<Step>* out) const {
  const bool leases_over = s.at_master.lease == 0 && s.start_wait == 0;
  State next = s;
  if (rules_.group != 0 && s.tenure < kNameTenureTicks) {
    next.tenure = kNameTenureTicks;
    out->push_back({{"the master", 0, "renews its tenure"}, next});
  }
  if (s.term > rules_.restarts) return;
  if (rules_.group == 0 && (s.row ? leases_over : !leases_over)) {
    next.row = !s.row;
    out->push_back({{"the master", 0, s.row ? "removes the row" : "writes the row"}, next});
  }
  next = s;
  ++next.term;
  next.at_master = {};
  if (rules_.group == 0) {
    if (s.row && rules_.name_restart_waits != 0) next.start_wait = kNameLeaseTicks;
    out->push_back({{"the master", 0, "restarts"}, next});
    return;
  }
  next.tenure = kNameTenureTicks;
  if (s.tenure == 0) {
    out->push_back({{"a standby", 0, "takes over"}, next});
  } else if (leases_over || rules_.name_resign_waits == 0) {
    out->push_back({{"the master", 0, "resigns, and a standby takes over"}, next});
  }
}

NameState NameModel::ApplyPollAnswer(State s) const {
  const State::PollAnswer answer = std::exchange(s.poll_answer, {});
  const uint8_t age = rules_.name_lease_from_send != 0 ? s.poll_age : 0;
  s.poll_age = 0;
  if (answer.holder == kNoNameHolder) {
    s.holder = s.received = s.confirmed = s.lease = 0;
    DropCachedName(&s);
    s.entry_recalled = s.entry != 0;
    if (rules_.name_retire == 0) return s;
    s.entry_retired = s.entry != 0;
    if (s.misled == State::Misled::kInKernel) s.misled = State::Misled::kNone;
    return s;
  }
  s.holder = answer.holder;
  s.lease = std::max<uint8_t>(s.lease, answer.lease > age ? answer.lease - age : 0);
  if (answer.issued <= s.received) return s;
  s.received = answer.issued;
  s.moving = s.place != 0 && rules_.name_follows_move != 0;
  s.entry_recalled = s.entry != 0;
  if (rules_.name_recalls_first != 0) DropCachedName(&s);
  return s;
}

void NameModel::PollSteps(const State& s, std::vector<Step>* out) const {
  if (s.poll_answer.holder != 0) out->push_back({{"the mount", 0, "gets the poll's answer"}, ApplyPollAnswer(s)});
  // A new poll gives up the one before it, which is lost or late. Only one that returns the lease can do harm then.
  State next = s;
  next.poll_answer = {};
  next.poll_age = 0;
  if (s.poll.returns && s.late_poll.holder == 0 && rules_.restarts == 0) next.late_poll = s.poll;
  next.poll = {.holder = s.holder != 0 ? s.holder : kNoNameHolder, .confirmed = s.confirmed, .first_period = s.period};
  out->push_back({{"the mount", 0, "polls for a lease"}, next});
  if (s.holder == 0 || (s.entry != 0 && rules_.name_return_waits != 0)) return;
  next.lease = 0;
  next.poll.returns = true;
  out->push_back({{"the mount", 0, "returns its lease"}, next});
}

void NameModel::MountSteps(const State& s, std::vector<Step>* out) const {
  if (s.answer.version != 0) {
    State next = s;
    const State::Answer answer = std::exchange(next.answer, {});
    if (answer.own_rename) {
      DropCachedName(&next);
      DropKernelEntry(&next);
    }
    out->push_back({{"the mount", 0, "loses an answer"}, next});
    const bool overtaken =
        (answer.after_recall < s.received && rules_.name_overtaken != 0) || (answer.brief && answer.period < s.period);
    if (answer.holder == s.holder && !overtaken && (answer.promised || rules_.name_promise_needed == 0)) {
      next.cached = answer.version;
      next.cached_is_brief = answer.brief;
      out->push_back({{"the mount", 0, "keeps an answer"}, next});
    }
  }
  if (s.period == 0 && s.at_master.brief) {
    State next = s;
    ++next.period;
    if (s.cached_is_brief) DropCachedName(&next);
    out->push_back({{"the mount", 0, "gives up its brief promises"}, next});
  }
  if (s.entry_recalled) {
    State next = s;
    DropKernelEntry(&next);
    out->push_back({{"the kernel", 0, "drops the entry"}, next});
  }
  if (s.confirmed < s.received && !s.moving && (!s.entry_recalled || rules_.name_confirm_waits == 0)) {
    State next = s;
    next.confirmed = s.received;
    if (rules_.name_recalls_first == 0) DropCachedName(&next);
    out->push_back({{"the mount", 0, "may confirm the recall"}, next});
  }
}

void NameModel::CallSteps(const State& s, std::vector<Step>* out) const {
  // A call that stays within the mount, such as stat or chdir, is protected only as long as the clocks run.
  const auto walk = [&](State next, uint8_t version, const char* text) {
    const bool outdated = version < s.acknowledged;
    if (outdated && s.misled == State::Misled::kNone && !next.entry_retired) next.misled = State::Misled::kInKernel;
    const bool wrong = outdated && !s.clock_has_stopped;
    out->push_back(
        {{"a call", 0, text}, next, wrong ? "I1020: a call uses a name after its rename was acknowledged" : ""});
  };
  if (s.entry != 0) {
    walk(s, s.entry, "follows the kernel's entry");
  } else if (s.cached != 0 && (s.lease > 0 || rules_.name_lease_needed == 0)) {
    State next = s;
    if (!s.cached_is_brief) {
      next.entry_time = rules_.name_entry_in_lease != 0 ? std::min(s.lease, kNameEntryTicks) : kNameEntryTicks;
      if (next.entry_time > 0) next.entry = s.cached;
    }
    walk(next, s.cached, "gets the name from the mount's cache");
  }
  State next = s;
  if (s.misled == State::Misled::kInKernel && s.holder != 0) {
    next.misled = State::Misled::kSent;
    next.misled_holder = s.holder;
    out->push_back({{"the mount", 0, "sends the change that the old name has directed"}, next});
  } else if (s.misled == State::Misled::kSent) {
    const bool refused = !KnowsHolder(s, s.misled_holder) && rules_.name_fence != 0;
    next.misled = State::Misled::kNone;
    next.misled_holder = 0;
    out->push_back(
        {{"the master", 0, "judges that change"}, next, refused ? "" : "I1025: an old name directs a change"});
  }
}

// The mount's question, its answer and the visit are one step, since a recall that comes between them repeats them.
void NameModel::PlaceSteps(const State& s, std::vector<Step>* out) const {
  if (KnowsHolder(s, s.holder) && (s.place == 0 || s.moving || s.place_holder != s.holder)) {
    State next = s;
    next.place = Grant(&next).version;
    next.place_holder = s.holder;
    next.moving = false;
    out->push_back({{"the mount", 0, "asks where the directory is, and the kernel puts it there"}, next});
  }
  if (KnowsHolder(s, s.place_holder) && s.place < s.acknowledged) {
    out->push_back({{"a call", 0, "follows \"..\""}, s, "I1100: a directory has its old place after its move"});
  }
}

void NameModel::Successors(const State& s, std::vector<Step>* out) const {
  out->push_back(Tick(s, /*for_mount=*/true));
  if (rules_.stopped_clocks != 0) out->push_back(Tick(s, /*for_mount=*/false));
  if (rules_.group == 0 || s.tenure > 0) {
    MasterSteps(s, out);
    if (s.start_wait == 0) {
      ChangeSteps(s, out);
      AnswerSteps(s, out);
    }
  }
  TermSteps(s, out);
  PollSteps(s, out);
  MountSteps(s, out);
  CallSteps(s, out);
  if (rules_.directory != 0) PlaceSteps(s, out);
}

std::string NameModel::Describe(const State& s) const {
  const auto field = [](const char* name, int value) { return std::string(" ") + name + " " + std::to_string(value); };
  const State::Holder& h = s.at_master;
  return "    " + field("version", s.version) + field("acknowledged", s.acknowledged) + field("term", s.term) +
         field("lease", h.lease) + (h.returned ? " returned" : "") + (h.promised ? " promised" : "") +
         field("issued", h.issued) + field("holder", h.id) + "; mount" + field("lease", s.lease) +
         field("received", s.received) + field("confirmed", s.confirmed) + field("cached", s.cached) +
         field("entry", s.entry) + "\n";
}

}  // namespace picket::model
