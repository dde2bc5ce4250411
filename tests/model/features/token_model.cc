#include "tests/model/features/token_model.h"

namespace picket::model {
namespace {

const char* ViolationOfGrant(const TokenState& s, size_t client) {
  if (client == s.last_granted || TokenState::kTokens[client] > TokenState::kTokens[s.last_granted]) return "";
  if (client == 0) return "I691: a client without a token gets the lock after a leader";
  return s.restored ? "I692: a restore lets a replaced leader in" : "I690: a replaced leader gets the lock";
}

}  // namespace

bool TokenModel::Accepts(const State& s, size_t client) const {
  if (s.mark == 0) return !s.restored || (client == 0 ? rules_.mark_lost_of_guard : rules_.mark_maybe_lost) == 0;
  if (client == 0) return rules_.mark_required == 0;
  if (s.restored && rules_.mark_suspended != 0) return false;
  if (State::kTokens[client] == State::kTokens[s.mark]) return client == s.mark || rules_.mark_one_writer == 0;
  return State::kTokens[client] > State::kTokens[s.mark] || rules_.mark_compared == 0;
}

void TokenModel::ClientSteps(const State& s, size_t client, std::vector<Step>* out) const {
  if (!Accepts(s, client) && (!s.waiting[client] || rules_.mark_rechecked != 0)) return;
  State next = s;
  if (client != 0) next.mark = static_cast<uint8_t>(client);
  next.waiting[client] = s.stream_open;
  if (s.stream_open) {
    out->push_back({{"client", client + 1, "ends the lock, and waits for the stream"}, next});
    return;
  }
  next.last_granted = static_cast<uint8_t>(client);
  next.stream_open = true;
  out->push_back({{"client", client + 1, "gets the lock, and opens a stream"}, next, ViolationOfGrant(s, client)});
}

void TokenModel::Successors(const State& s, std::vector<Step>* out) const {
  for (size_t client = 0; client < State::kTokens.size(); ++client) ClientSteps(s, client, out);
  const auto step = [&](const char* who, const char* text) -> State& {
    out->push_back({{who, 0, text}, s});
    return out->back().next;
  };
  step("the master", "recovers the stream").stream_open = false;
  step("the master", "fails over").waiting = {};
  step("a user", "deletes the lock's file").mark = rules_.mark_by_path != 0 ? s.mark : 0;
  step("the operator", "takes a backup").backup = s.mark;
  State& restored = step("the operator", "restores the backup");
  restored.mark = s.backup;
  restored.restored = true;
  restored.waiting = {};
  if (s.restored) {
    State& next = step("the operator", "resets the mark to the last leader's token");
    next.mark = s.last_granted;
    next.restored = false;
  }
}

std::string TokenModel::CheckQuiet(const State& s) const {
  return s.restored || Accepts(s, State::kTokens.size() - 1) ? "" : "I690: the newest leader is locked out";
}

std::string TokenModel::Describe(const State& s) const {
  return "     mark " + std::to_string(State::kTokens[s.mark]) + "; last granted token " +
         std::to_string(State::kTokens[s.last_granted]) + (s.restored ? "; restored" : "") + "\n";
}

}  // namespace picket::model
