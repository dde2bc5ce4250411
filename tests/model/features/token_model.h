// Outside tokens (I690 to I692): leaders that may pause before or during their claims, a client without a token, a lock
// file that is deleted, fail-overs, and a restore. The lock is that of a guard.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/features/small_model.h"
#include "tests/model/fields.h"

namespace picket::model {

struct TokenRules {
  int mark_compared = 1;       // a lower token is refused
  int mark_one_writer = 1;     // ... and so is an equal one of another writer
  int mark_rechecked = 1;      // ... also after the claim has waited for the old holder's streams
  int mark_by_path = 1;        // the mark outlives the lock's file
  int mark_required = 1;       // a claim without a token is refused once there is a mark
  int mark_suspended = 1;      // a restore suspends the mark until it is reset
  int mark_maybe_lost = 1;     // ... and also refuses tokens for a lock without a mark
  int mark_lost_of_guard = 1;  // ... and a claim without a token too
};
inline constexpr Field<TokenRules> kTokenRules[] = {
    {"mark_compared", &TokenRules::mark_compared},     {"mark_one_writer", &TokenRules::mark_one_writer},
    {"mark_rechecked", &TokenRules::mark_rechecked},   {"mark_by_path", &TokenRules::mark_by_path},
    {"mark_required", &TokenRules::mark_required},     {"mark_suspended", &TokenRules::mark_suspended},
    {"mark_maybe_lost", &TokenRules::mark_maybe_lost}, {"mark_lost_of_guard", &TokenRules::mark_lost_of_guard},
};

struct TokenState {
  static constexpr std::array<uint8_t, 5> kTokens = {0, 1, 2, 2, 3};  // of each client; 0: none
  // These name the client whose token it is.
  uint8_t mark = 0;
  uint8_t backup = 0;
  uint8_t last_granted = 0;  // known only to the checker and the operator
  bool restored = false;     // and not reset since
  bool stream_open = false;
  std::array<bool, kTokens.size()> waiting = {};  // the claim was accepted, and waits for the stream's recovery

  uint64_t Hash() const { return HashBytes(*this); }
};

class TokenModel {
 public:
  using State = TokenState;
  using Step = NamedStep<TokenState>;

  explicit TokenModel(TokenRules rules) : rules_(rules) {}
  State Initial() const { return {}; }
  void Successors(const State& state, std::vector<Step>* out) const;
  std::string Check(const State&, const Step& step) const { return step.violation; }
  std::string CheckQuiet(const State& state) const;
  std::string Describe(const State& state) const;

 private:
  bool Accepts(const State& state, size_t client) const;
  void ClientSteps(const State& state, size_t client, std::vector<Step>* out) const;

  const TokenRules rules_;
};

}  // namespace picket::model
