// Judges the history of one round: it searches for an order in which TreeModel gives every answer that the clients got,
// and in which each answered attempt happens between its beginning and its end. Pure.
//
// An attempt with an unknown outcome may take effect late or never. It must not take effect after an acknowledged
// change of one of its names, if that change began after the client had given up.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/checkers/interface_model.h"

namespace picket::sim::interfaces {

struct Judgement {
  std::string violation;  // empty: none
  std::string text;       // the first attempt that no order explains
  bool decided = true;    // false: the history or the search was too large
};

// The violation is "interfaces-overtaken" if only the rule for unknown outcomes is broken, else "interfaces-disagree".
Judgement JudgeRound(std::vector<Attempt> attempts);
std::string AttemptText(const Attempt& attempt);

}  // namespace picket::sim::interfaces
