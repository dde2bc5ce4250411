#include "tests/model/features/packing_model.h"

#include <algorithm>

namespace picket::model {
namespace {

using Packing = PackingState;

NamedAction AtSegment(uint8_t segment, const char* text) { return {"segment", segment + size_t{1}, text}; }

bool LacksEndMark(const Packing& s) { return std::ranges::any_of(s.segments, &Packing::Segment::cut); }

Packing EndTurn(Packing s) {
  s.next = Packing::Next::kIdle;
  s.subject = s.target = 0;
  s.change = {};
  return s;
}

Packing ReleaseInMemory(Packing s, uint8_t segment) {
  s.segments[segment].known = {Packing::kReleased};
  s.segments[segment].stale = s.segments[segment].draining = true;
  return s;
}

// The kernel writes a dirty sector back, and drops a clean one, whenever it likes.
template <class Select>
void AgeSector(const Packing& s, NamedAction action, Select select, std::vector<NamedStep<Packing>>* out) {
  Packing next = s;
  Packing::Sector& sector = select(next);
  if (!sector.dirty && sector.cached == sector.stored) return;
  sector.Sync();
  sector.cached = sector.stored;
  out->push_back({action, next});
}

constexpr const char* kPackingMarks[] = {"-",         "sealed",    "raised",   "reopened",
                                         "tombstone", "forgotten", "released", "outdated"};

std::string HeadText(Packing::Head head) {
  return kPackingMarks[head.mark] + (head.has_marks() ? "#" + std::to_string(head.sequence) : "");
}

std::string SectorText(const Packing::Sector& sector) {
  return HeadText(sector.cached) + (sector.cached == sector.stored ? "" : " (disk: " + HeadText(sector.stored) + ")");
}

}  // namespace

PackingState PackingModel::Initial() const {
  State s;
  const State::Head put{State::kSealed};
  s.segments[0].head = {put, put};
  s.segments[0].known = put;
  return s;
}

// PutLog::FinishCuts comes before every change.
bool PackingModel::MayChange(const State& s) const { return !LacksEndMark(s) || rules_.compact_hides == 0; }

// PutLog::Rewrite.
PackingState PackingModel::BeginChange(State s, uint8_t segment, State::Head head) const {
  s.subject = segment;
  s.change = head;
  s.next = State::Next::kWriteHead;
  State::Sector& entry = s.segments[segment].entry;
  if (entry.cached.mark == State::kNothing || rules_.segment_index_outdated == 0) return s;
  entry.Write({State::kOutdated});
  if (rules_.segment_index_sync != 0) s.next = State::Next::kSyncEntry;
  return s;
}

// PutLog::Release.
void PackingModel::Release(const State& s, uint8_t segment, std::vector<Step>* out) const {
  if (MayChange(s)) {
    out->push_back({AtSegment(segment, "begins to release its record"), BeginChange(s, segment, {State::kReleased})});
  }
  if (!MayFail(s)) return;
  State next = ReleaseInMemory(s, segment);
  ++next.failures;
  out->push_back({AtSegment(segment, "cannot be written: its record is released in memory"), next});
}

// What the master orders.
void PackingModel::Serve(const State& s, std::vector<Step>* out) const {
  if (s.place == State::kNowhere) return;
  const bool stale = std::ranges::any_of(s.segments, &State::Segment::stale);
  const bool may_forget = (!stale && MayChange(s)) || rules_.put_forget == 0;
  if (s.place == State::kFiles) {
    // The change of a slot in a meta file is one step here.
    State next = s;
    const State::Mark mark = s.files.cached.mark;
    if (mark == State::kTombstone && !may_forget) return;
    next.promised = std::max(State::kReopened, static_cast<State::Mark>(mark + 1));
    const int step = mark != State::kReopened && rules_.put_outranked != 0 ? 3 : 1;
    next.files.Write({next.promised, static_cast<uint8_t>(s.files.cached.sequence + step)});
    if (next.promised == State::kForgotten) {
      next.files.Write({});
      next.place = State::kNowhere;
    }
    next.files.Sync();
    out->push_back({{"the replica", 0, "changes in its files"}, next});
    return;
  }
  const State::Head known = s.segments[s.place].known;
  if (known.mark == State::kTombstone) {
    if (!may_forget || !MayChange(s)) return;
    State next = BeginChange(s, s.place, {State::kReleased});
    next.forgetting = true;
    out->push_back({{"the tombstone", 0, "is to be forgotten"}, next});
    return;
  }
  if (s.strays && rules_.put_strays != 0) {
    State next = s;
    next.files = {};
    next.strays = false;
    out->push_back({{"the replica", 0, "removes the files of a failed attempt"}, next});
    return;
  }
  State next = s;
  next.files.Write(known);
  next.next = State::Next::kSyncFiles;
  out->push_back({{"the replica", 0, "writes files of its own, to be reopened"}, next});
  if (!MayChange(s)) return;
  const auto sequence = static_cast<uint8_t>(known.sequence + 2);
  if (known.mark == State::kSealed) {
    out->push_back({{"the replica", 0, "is to raise its marks"}, BeginChange(s, s.place, {State::kRaised, sequence})});
  }
  out->push_back({{"the replica", 0, "is to be deleted"}, BeginChange(s, s.place, {State::kTombstone, sequence})});
}

// PutLog::End, WriteIndex and CompactStep.
void PackingModel::Tidy(const State& s, uint8_t i, std::vector<Step>* out) const {
  const State::Segment& segment = s.segments[i];
  State next = s;
  if (segment.cut) {
    next.segments[i].head.Write({});
    next.subject = i;
    next.next = State::Next::kSyncEndMark;
    out->push_back({AtSegment(i, "gets an end mark over the record"), next});
    return;
  }
  if (s.starting || LacksEndMark(s) || segment.known.mark == State::kNothing) return;
  const bool indexed = segment.entry.cached.mark != State::kNothing;
  if (!indexed && !segment.draining && segment.known.has_marks()) {
    State listed = s;
    listed.segments[i].entry.Write(segment.known);
    out->push_back({AtSegment(i, "gets an index"), listed});
  }
  if (indexed && rules_.compact_index != 0) {
    next.segments[i].entry = {};
    out->push_back({AtSegment(i, "loses its index to compaction"), next});
  } else if (!segment.known.has_marks()) {
    next.segments[i].known = {};
    next.segments[i].cut = true;
    out->push_back({AtSegment(i, "is compacted: its record is garbage"), next});
  } else if (const auto free = std::ranges::find(s.segments, State::Segment()); free != s.segments.end()) {
    next.subject = i;
    next.target = static_cast<uint8_t>(free - s.segments.begin());
    next.segments[next.target].head.Write(segment.known);
    next.next = State::Next::kSyncCopy;
    out->push_back({AtSegment(i, "is compacted: its record is copied"), next});
  }
}

// The next disk operation succeeds.
void PackingModel::Continue(const State& s, std::vector<Step>* out) const {
  State next = EndTurn(s);
  State::Segment& segment = next.segments[s.subject];
  const auto then = [&](State::Next following) {
    next.next = following;
    next.subject = s.subject;
    next.change = s.change;
  };
  NamedAction action = AtSegment(s.subject, "");
  switch (s.next) {
    case State::Next::kIdle:
      return;
    case State::Next::kSyncEntry:
      action.text = "syncs the outdated entry";
      segment.entry.Sync();
      then(State::Next::kWriteHead);
      break;
    case State::Next::kDropIndex:
      action.text = "removes its index";
      segment.entry = {};
      then(State::Next::kWriteHead);
      break;
    case State::Next::kWriteHead:
      action.text = "writes the head";
      segment.head.Write(s.change);
      then(State::Next::kSyncHead);
      break;
    case State::Next::kSyncHead:
      action.text = "syncs the head";
      if (rules_.put_change_sync != 0) segment.head.Sync();
      then(State::Next::kWriteEntry);
      break;
    case State::Next::kWriteEntry:
      action.text = "updates its entry, if it has one; the change is done";
      if (segment.entry.cached.mark != State::kNothing) segment.entry.Write(s.change);
      segment.known = s.change;
      if (s.place != s.subject) break;
      next.promised = s.change.has_marks() ? s.change.mark : State::kForgotten;
      if (!s.change.has_marks()) next.place = State::kNowhere;
      break;
    case State::Next::kSyncCopy:
      action = AtSegment(s.target, "syncs the copy");
      if (rules_.compact_sync != 0) next.segments[s.target].head.Sync();
      next.segments[s.target].known = segment.known;
      segment.known = {};
      segment.cut = true;
      if (s.place == s.subject) next.place = s.target;
      break;
    case State::Next::kSyncEndMark:
      action.text = "syncs the end mark";
      if (rules_.compact_mark_sync != 0) segment.head.Sync();
      segment.cut = segment.draining = segment.stale = false;
      break;
    case State::Next::kSyncFiles:
      action = {"the replica", 0, "syncs its files"};
      if (rules_.put_own != 0) next.files.Sync();
      if (rules_.put_released == 0) next.segments[s.place].known = {};
      next.place = State::kFiles;
      next.strays = false;
      break;
  }
  out->push_back({action, next});
}

// The next disk operation fails. A failed write is a failed sync whose sector the kernel has dropped.
void PackingModel::Fail(const State& s, std::vector<Step>* out) const {
  State next = EndTurn(s);
  State::Segment& segment = next.segments[s.subject];
  switch (s.next) {
    case State::Next::kSyncEntry:
      next = s;
      next.segments[s.subject].entry.dirty = false;
      next.next = State::Next::kDropIndex;
      break;
    case State::Next::kSyncHead:
      segment.head.dirty = false;
      segment.draining = true;
      if (s.place != s.subject) next = ReleaseInMemory(next, s.subject);
      break;
    case State::Next::kSyncCopy:
      next.segments[s.target].head.dirty = false;
      next.segments[s.target].cut = true;
      break;
    case State::Next::kSyncEndMark:
      segment.head.dirty = false;
      break;
    case State::Next::kSyncFiles:
      next.files.dirty = false;
      next.strays = true;
      break;
    default:
      return;
  }
  ++next.failures;
  out->push_back({{"the sync", 0, "fails"}, next});
}

// ReplicaStore::Resolve and WinsOverFiles. The records that lose are released in the steps that follow.
PackingModel::Step PackingModel::Resolve(Step step, uint8_t winner) const {
  State& s = step.next;
  State::Head found = winner == State::kNowhere ? State::Head() : s.segments[winner].known;
  s.place = winner;
  for (uint8_t i = 0; i < State::kSegments && rules_.put_duplicate == 0; ++i) {
    if (i != winner) s.segments[i].known = {};
  }
  const State::Head files = s.files.cached;
  if (files.has_marks() && (!found.has_marks() || (files.sequence > found.sequence && rules_.put_newer != 0))) {
    found = files;
    s.place = State::kFiles;
  } else if (files.has_marks() && rules_.put_replay_strays != 0) {
    s.files = {};
  }
  const State::Mark mark = found.has_marks()                                 ? found.mark
                           : s.forgetting || s.promised == State::kForgotten ? State::kForgotten
                                                                             : State::kNothing;
  if (mark < s.promised && *step.violation == '\0') {
    step.violation = mark == State::kNothing           ? "I126: the replica is lost"
                     : s.promised == State::kForgotten ? "I126: a forgotten replica is back"
                                                       : "I126: a mark is lowered";
  }
  // A tombstone may return until it has been forgotten successfully: it is then offered again.
  if (mark != State::kForgotten) s.promised = mark;
  return step;
}

// PutLog::Load.
void PackingModel::Restart(const State& s, bool power_cut, std::vector<Step>* out) const {
  const auto survive = [power_cut](State::Sector sector) {
    return power_cut ? State::Sector{sector.stored, sector.stored} : sector;
  };
  Step step{{"the server", 0, power_cut ? "loses power, and starts" : "is killed, and starts"}, EndTurn(s)};
  step.next.files = survive(s.files);
  step.next.strays = false;
  step.next.starting = true;
  int highest = -1;
  for (uint8_t i = 0; i < State::kSegments; ++i) {
    State::Segment& segment = step.next.segments[i];
    segment = {.head = survive(segment.head), .entry = survive(segment.entry), .known = {}};
    const State::Head head = segment.known = segment.head.cached;
    const State::Head entry = segment.entry.cached;
    if (entry.mark != State::kNothing && entry.mark != State::kOutdated) {
      if (entry != head) step.violation = "I209: an index shows an old slot";
    } else if (head.mark == State::kNothing) {
      segment.cut = segment.head != State::Sector() && rules_.put_replay_mark != 0;
    } else if (rules_.put_replay_sync != 0) {
      segment.head = {head, head};
    }
    if (head.has_marks()) highest = std::max<int>(highest, head.sequence);
  }
  if (highest < 0) out->push_back(Resolve(step, State::kNowhere));
  for (uint8_t i = 0; i < State::kSegments; ++i) {  // either of two equal copies may win
    const State::Head head = step.next.segments[i].known;
    if (head.has_marks() && head.sequence == highest) out->push_back(Resolve(step, i));
  }
}

void PackingModel::Successors(const State& s, std::vector<Step>* out) const {
  if (s.next == State::Next::kIdle) {
    bool settled = true;
    for (uint8_t i = 0; i < State::kSegments; ++i) {
      Tidy(s, i, out);
      if (i == s.place || !s.segments[i].known.has_marks()) continue;
      settled = false;
      Release(s, i, out);
    }
    if (settled && s.starting) {
      out->push_back({{"the server", 0, "serves"}, s});
      out->back().next.starting = false;
    } else if (settled) {
      Serve(s, out);
    }
  }
  Continue(s, out);
  if (MayFail(s)) Fail(s, out);
  for (uint8_t i = 0; i < State::kSegments; ++i) {
    const auto head = [i](State& of) -> State::Sector& { return of.segments[i].head; };
    const auto entry = [i](State& of) -> State::Sector& { return of.segments[i].entry; };
    AgeSector(s, AtSegment(i, "has its head written back or evicted"), head, out);
    AgeSector(s, AtSegment(i, "has its index written back or evicted"), entry, out);
  }
  const auto files = [](State& of) -> State::Sector& { return of.files; };
  AgeSector(s, {"the files", 0, "are written back or evicted"}, files, out);
  Restart(s, false, out);
  Restart(s, true, out);
}

std::string PackingModel::Describe(const State& s) const {
  std::string text = "   ";
  for (const State::Segment& segment : s.segments) {
    text += "[" + SectorText(segment.head) + ", index " + SectorText(segment.entry) + "] ";
  }
  return text + "files " + SectorText(s.files) + "; promised " + kPackingMarks[s.promised] + "\n";
}

}  // namespace picket::model
