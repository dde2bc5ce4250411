// The steps that the protocol allows, each judged by what is known of one chunk. The model holds every step that
// it can take to them, in every state; the simulator holds every protocol event of the real code to them
// (tests/sim/checkers/protocol_checker). So neither takes a step that the other would not be allowed. Pure.
//
// Versions and generations are numbers that only rise; 0: none yet.
#pragma once

#include <cstdint>

namespace picket::steps {

// Null: the step is allowed. Else the name of the invariant that it breaks, and how.
struct Verdict {
  const char* invariant = nullptr;
  const char* why = nullptr;
  explicit operator bool() const { return invariant == nullptr; }
};

// A replica's durable marks.
struct Marks {
  uint64_t version = 0;
  uint64_t generation = 0;
};

// The master takes a number for a new attempt.
constexpr Verdict MayMint(bool minted_before) {
  if (minted_before) return {"version-reuse", "minted before"};
  return {};
}

// The master commits a set. `newest`: the newest version that was committed; `raised`: how many replicas were ever
// raised to this one, or created at it.
constexpr Verdict MayCommit(uint64_t newest, uint64_t version, bool minted, uint64_t members, uint64_t raised) {
  if (!minted) return {"commit-order", "never minted"};
  if (version <= newest) return {"commit-order", "not above the newest committed version"};
  if (members > raised) return {"commit-members", "more members than replicas that have its mark"};
  return {};
}

// A replica becomes primary. `another`: the version had another one.
constexpr Verdict MayLead(bool committed, bool another) {
  if (!committed) return {"one-primary", "its version was never committed"};
  if (another) return {"one-primary", "its version has another primary"};
  return {};
}

// An order gives a replica these marks, or creates it with them; also after a restart, what it had before.
constexpr Verdict MayRaise(Marks marks, Marks to, bool minted) {
  if (!minted) return {"mark-order", "never minted"};
  if (to.version < marks.version) return {"mark-order", "the version's mark goes back"};
  if (to.generation < marks.generation) return {"mark-order", "the generation's mark goes back"};
  return {};
}

// A replica applies a mutation that bears these tokens.
constexpr Verdict MayApply(Marks marks, Marks tokens) {
  if (tokens.version < marks.version) return {"stale-apply", "below the mark"};
  if (tokens.version > marks.version) return {"stale-apply", "this replica missed a grant"};
  if (tokens.generation < marks.generation) return {"stale-writer", "of an old session"};
  if (tokens.generation > marks.generation) return {"stale-writer", "of a session that this replica was not told of"};
  return {};
}

// A replica is sealed, by its writer or by a recovery: under exactly its marks.
constexpr Verdict MaySeal(Marks marks, Marks tokens) {
  if (tokens.version != marks.version) return {"stale-seal", "not at the mark"};
  if (tokens.generation != marks.generation) return {"stale-seal", "of another session than the mark"};
  return {};
}

// The master takes a chunk for sealed. `newest`: the newest version that was committed.
constexpr Verdict MayCommitSeal(uint64_t newest, uint64_t version) {
  if (version != newest) return {"seal-order", "not of the newest committed version"};
  return {};
}

// A client hears that its bytes are applied. `members`: of the version; `applied`: on how many of them they are.
constexpr Verdict MayAcknowledge(bool committed, uint64_t members, uint64_t applied) {
  if (!committed) return {"ack-members", "the version was never committed"};
  if (applied < members) return {"ack-members", "not applied on every member"};
  return {};
}

}  // namespace picket::steps
