#include "tests/model/features/coding_model.h"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace picket::model {
namespace {

using CodingSteps = std::vector<CodingModel::Step>;
using Fragments = std::array<CodingState::Fragment, CodingState::kFragments>;

CodingModel::Step& AddCodingStep(CodingSteps* out, const CodingState& s, const NamedAction& action) {
  out->push_back({.action = action, .next = s});
  return out->back();
}

uint8_t HostBit(size_t host) { return static_cast<uint8_t>(1U << host); }

size_t StoredIndexes(const Fragments& fragments) {
  return static_cast<size_t>(std::ranges::count_if(fragments, [](const auto& f) { return f.hosts != 0; }));
}

size_t RightIndexes(const Fragments& fragments, uint8_t content) {
  return static_cast<size_t>(
      std::ranges::count_if(fragments, [content](const auto& f) { return f.hosts != 0 && f.content == content; }));
}

// The first host that is not lost and not among `used`; 0 if there is none.
uint8_t FreeHost(const CodingState& s, uint8_t used) {
  for (size_t host = 0; host < CodingState::kHosts; ++host) {
    if (((used | s.lost_host) & HostBit(host)) == 0) return HostBit(host);
  }
  return 0;
}

void HarmHosts(const CodingState& s, CodingSteps* out) {
  CodingState& dark = AddCodingStep(out, s, {"the hosts", 0, "lose power"}).next;
  for (CodingState::Attempt& attempt : dark.attempts) {
    for (CodingState::Fragment& fragment : attempt.fragments) {
      if (!fragment.durable) fragment = {};
    }
  }
  for (size_t host = 0; host < CodingState::kHosts && s.lost_host == 0; ++host) {
    CodingState& next = AddCodingStep(out, s, {"host", host + 1, "is destroyed"}).next;
    next.lost_host = HostBit(host);
    const auto others = static_cast<uint8_t>(~next.lost_host);
    next.replicas &= others;
    for (CodingState::Attempt& attempt : next.attempts) {
      for (CodingState::Build& build : attempt.builds) {
        if (build.host == next.lost_host) build = {};
      }
      for (CodingState::Fragment& fragment : attempt.fragments) {
        fragment.hosts &= others;
        if (fragment.hosts == 0) fragment = {};
      }
    }
  }
}

}  // namespace

void CodingModel::UseFiles(const State& s, CodingSteps* out) const {
  const auto drop = [&](bool State::* reference, const NamedAction& action) {
    State& next = AddCodingStep(out, s, action).next;
    next.*reference = false;
    next.open = next.open && next.in_file;
    if (s.coding != 0 && rules_.fragments_last_reference == 0) next.attempts.at(IdsOf(s.coding)).fragments = {};
  };
  if (s.in_copy) drop(&State::in_copy, {"the copy", 0, "is deleted"});
  if (!s.in_file) return;
  // A writer that gets a decoded copy lets go of the chunk in the same way.
  drop(&State::in_file, {"the file", 0, "is deleted, or gets a chunk of its own"});
  if (s.open) {
    AddCodingStep(out, s, {"the file", 0, "is closed"}).next.open = false;
    if (s.content > 1) return;
    Step& written = AddCodingStep(out, s, {"the file", 0, "is written"});
    ++written.next.content;
    if (s.coding != 0) written.violation = "I376: a coded chunk is changed";
    return;
  }
  if (!s.was_copied) {
    State& copied = AddCodingStep(out, s, {"the file", 0, "is copied"}).next;
    copied.in_copy = copied.was_copied = true;
  }
  const bool shared = s.in_copy || (s.coding != 0 && rules_.coded_is_shared != 0);
  if (!shared && s.replicas != 0) AddCodingStep(out, s, {"the file", 0, "is opened for writing"}).next.open = true;
}

void CodingModel::Convert(const State& s, CodingSteps* out) const {
  if (s.converting == 0) {
    if (s.coding != 0 || !s.in_file || s.in_copy || s.open || s.attempts_begun == State::kAttempts) return;
    State& next = AddCodingStep(out, s, {"the master", 0, "begins a conversion"}).next;
    next.converting = ++next.attempts_begun;
    next.coded_content = s.content;
    uint8_t used = 0;
    for (State::Build& build : next.attempts.at(next.converting - 1).builds) {
      build = {.host = FreeHost(s, used), .content = s.content};
      if (rules_.fragment_hosts != 0) used |= build.host;
    }
    return;
  }
  State& ended = AddCodingStep(out, s, {"the master", 0, "gives up, restarts or fails over"}).next;
  ended.converting = ended.coded_content = 0;
  ended.verified = false;
  const State idle = ended;

  const Fragments& fragments = s.attempts.at(IdsOf(s.converting)).fragments;
  const auto& builds = s.attempts.at(s.converting - 1).builds;
  if (std::ranges::any_of(builds, [](const State::Build& build) { return build.host != 0; })) return;
  if (!s.verified && rules_.coding_verified != 0) {
    if (RightIndexes(fragments, s.coded_content) < State::kFragments) return;
    AddCodingStep(out, s, {"a host", 0, "proves the fragments by decoding"}).next.verified = true;
    return;
  }
  const bool same = s.content == s.coded_content;
  if (!s.in_file || s.in_copy || (!same && rules_.coding_same_content != 0)) return;
  if (s.open && rules_.coding_no_session != 0) return;
  Step& committed = AddCodingStep(out, idle, {"the master", 0, "commits the coding"});
  committed.next.coding = s.converting;
  if (!same) committed.violation = "I377: the coding is of an earlier content";
}

void CodingModel::Encode(const State& s, CodingSteps* out) const {
  for (size_t number = 1; number <= s.attempts_begun; ++number) {
    for (size_t index = 0; index < State::kFragments; ++index) {
      const State::Build build = s.attempts.at(number - 1).builds.at(index);
      if (build.host == 0) continue;
      const auto store = [&](const char* text, uint8_t content) {
        Step& step = AddCodingStep(out, s, {"the builder of fragment", index + 1, text});
        step.next.attempts.at(number - 1).builds.at(index) = {};
        step.next.encoder_failed = s.encoder_failed || content == State::kWrong;
        State::Fragment& fragment = step.next.attempts.at(IdsOf(number)).fragments.at(index);
        const bool committed = s.coding != 0 && IdsOf(s.coding) == IdsOf(number);
        if (committed && content != s.content) step.violation = "I376: a late builder changes a fragment";
        fragment = {.hosts = build.host, .content = content, .durable = rules_.fragments_synced != 0};
      };
      store("stores it", build.content);
      if (index >= State::kData && !s.encoder_failed) store("stores wrong parity", State::kWrong);
    }
  }
}

void CodingModel::Maintain(const State& s, CodingSteps* out) const {
  if (s.coding == 0 || (!s.in_file && !s.in_copy)) return;
  const size_t ids = IdsOf(s.coding);
  const Fragments& fragments = s.attempts.at(ids).fragments;
  uint8_t used = 0;
  size_t copies = 0;
  for (const State::Fragment& fragment : fragments) {
    used |= fragment.hosts;
    copies += static_cast<size_t>(std::popcount(fragment.hosts));
  }
  const size_t counted = rules_.fragments_distinct != 0 ? StoredIndexes(fragments) : copies;
  if (s.replicas != 0 && (counted >= State::kFragments || rules_.coded_excess == 0)) {
    Step& removed = AddCodingStep(out, s, {"the master", 0, "deletes a whole replica"});
    removed.next.replicas &= static_cast<uint8_t>(s.replicas - 1);
    if (RightIndexes(fragments, s.content) < State::kFragments ||
        !std::ranges::all_of(fragments, &State::Fragment::durable)) {
      removed.violation = "I383: a whole replica goes although a fragment is absent, wrong or not durable";
    }
  }
  if (StoredIndexes(fragments) >= State::kData && rules_.decode_checked == 0) {
    AddCodingStep(out, s, {"a decoder", 0, "gets a wrong input"}).violation = "I371: a wrong byte is used";
  }
  const uint8_t spare = FreeHost(s, used);
  const bool decodable = s.replicas != 0 || RightIndexes(fragments, s.content) >= State::kData;
  for (size_t index = 0; index < State::kFragments && spare != 0; ++index) {
    if (fragments.at(index).hosts != 0) {
      AddCodingStep(out, s, {"fragment", index + 1, "is copied to another host"})
          .next.attempts.at(ids)
          .fragments.at(index)
          .hosts |= spare;
    } else if (decodable) {
      AddCodingStep(out, s, {"fragment", index + 1, "is rebuilt"}).next.attempts.at(ids).fragments.at(index) = {
          .hosts = spare, .content = s.content, .durable = true};
    }
  }
}

void CodingModel::Successors(const State& s, CodingSteps* out) const {
  UseFiles(s, out);
  Convert(s, out);
  Encode(s, out);
  Maintain(s, out);
  HarmHosts(s, out);
  for (size_t ids = 0; ids < State::kAttempts; ++ids) {
    const bool recorded = s.coding != 0 && IdsOf(s.coding) == ids && (s.in_file || s.in_copy);
    const bool being_made = s.converting != 0 && IdsOf(s.converting) == ids;
    if (recorded || being_made || StoredIndexes(s.attempts.at(ids).fragments) == 0) continue;
    AddCodingStep(out, s, {"the fragments of attempt", ids + 1, "are collected"}).next.attempts.at(ids).fragments = {};
  }
}

std::string CodingModel::Check(const State& before, const Step& step) const {
  if (*step.violation != '\0') return step.violation;
  const State& s = step.next;
  if (!s.in_file && !s.in_copy) return {};
  size_t right = 0;
  if (s.coding != 0) {
    const Fragments& fragments = s.attempts.at(IdsOf(s.coding)).fragments;
    right = RightIndexes(fragments, s.content);
    const bool dropped = s.in_file != before.in_file || s.in_copy != before.in_copy;
    if (dropped && StoredIndexes(fragments) < StoredIndexes(before.attempts.at(IdsOf(s.coding)).fragments)) {
      return "I379: a chunk that is still referenced loses its fragments";
    }
  }
  return s.replicas != 0 || right >= State::kData ? "" : "I384: the chunk is lost, with at most one host";
}

std::string CodingModel::Describe(const State& s) {
  std::string text = "   content " + std::to_string(s.content) + (s.open ? ", open" : "") + ", coding " +
                     std::to_string(s.coding) + ", " + std::to_string(std::popcount(s.replicas)) + " whole replicas";
  for (size_t ids = 0; ids < s.attempts_begun; ++ids) {
    text += "; contents of the fragments of attempt " + std::to_string(ids + 1) + ":";
    for (const State::Fragment& fragment : s.attempts.at(ids).fragments) text += " " + std::to_string(fragment.content);
  }
  return text + "\n";
}

}  // namespace picket::model
