#include "tests/model/features/order_model.h"

namespace picket::model {
namespace {

using OrderPhase = OrderState::Phase;

// The result is valid until the next step is added.
OrderState& AddOrderStep(const OrderState& s, NamedAction action, std::vector<OrderModel::Step>* out) {
  out->push_back({action, s});
  return out->back().next;
}

void EndOrderedRequest(OrderState* s, uint8_t index) {
  s->requests[index] = {.phase = OrderPhase::kOver};
  if (s->current == index) ++s->current;
}

}  // namespace

void OrderModel::ClientSteps(const State& s, std::vector<Step>* out) const {
  if (s.current == s.requests.size()) return;
  const auto step = [&](const char* text) -> State& { return AddOrderStep(s, {"the client", 0, text}, out); };
  const State::Request& request = s.requests[s.current];
  if (request.phase == OrderPhase::kUnsent) {
    step("sends a request to a gateway that is behind").requests[s.current] = {OrderPhase::kInSocket};
    step("sends a request").requests[s.current] = {OrderPhase::kInSocket, s.revision, s.tick};
    return;
  }
  State& waited = step("has waited for long");
  waited.requests[s.current].waited_long = waited.disturbed = true;
  for (const bool closes : {true, false}) {
    if (!closes && (rules_.proxy == 0 || (!request.waited_long && rules_.hasty == 0))) continue;
    State& next = step(closes ? "gives up" : "gives up behind a proxy");
    next.requests[next.current++].closed = closes;
    next.disturbed = true;
  }
}

void OrderModel::GatewaySteps(const State& s, uint8_t index, std::vector<Step>* out) const {
  const auto step = [&](const char* text, OrderPhase phase, bool learns) {
    State::Request& next = AddOrderStep(s, {"gateway", index + 1U, text}, out).requests[index];
    next.phase = phase;
    if (!learns) return;
    next.known_revision = s.revision;
    next.known_ticket = s.tick;
  };
  const State::Request& request = s.requests[index];
  // The gateway hears from the master first and looks at the connection afterwards, so one step is the worst case.
  const bool may_learn = rules_.strict == 0 && (!request.closed || rules_.client_connected == 0) &&
                         (!request.waited_long || rules_.client_patience == 0);
  if (request.phase == OrderPhase::kInSocket) {
    step("reads the request", OrderPhase::kAtGateway, rules_.known_at_arrival == 0);
    out->back().next.requests[index].arrival_ticket = ++out->back().next.tick;
  } else if (request.phase == OrderPhase::kAtGateway) {
    if (may_learn) step("hears from the master", OrderPhase::kAtGateway, true);
    step("sends the change", OrderPhase::kToMaster, false);
  } else if (request.phase == OrderPhase::kRefused && may_learn && rules_.overtaken_repeated != 0) {
    step("repeats the change", OrderPhase::kToMaster, true);
  } else if (request.phase == OrderPhase::kRefused) {
    EndOrderedRequest(&AddOrderStep(s, {"gateway", index + 1U, "answers with an error"}, out), index);
    if (!s.disturbed && rules_.expect_no_error != 0) out->back().violation = "I603: a sequential client gets an error";
  }
}

void OrderModel::Judge(const State& s, uint8_t index, std::vector<Step>* out) const {
  const auto step = [&](const char* text) -> State& { return AddOrderStep(s, {"change", index + 1U, text}, out); };
  const State::Request& request = s.requests[index];
  if (request.phase != OrderPhase::kToMaster) return;
  if (s.changed_revision > request.known_revision && s.changed_tick > request.known_ticket &&
      rules_.overtaken_change != 0) {
    step("is refused").requests[index].phase = OrderPhase::kRefused;
    if (request.arrival_ticket == 0) return;
    if (s.overwriter_ticket < request.arrival_ticket && rules_.overwritten_concurrently != 0) return;
    EndOrderedRequest(&step("counts as made before the last one"), index);
    if (s.newest_made < index) out->back().violation = "I604: an acknowledged change yields to an earlier one";
    return;
  }
  for (const bool silent : {false, true}) {
    State& next = step(silent ? "finds nothing to do" : "is made");
    if (index < s.newest_made) out->back().violation = "I600: a change is made after a later one";
    next.newest_made = index;
    next.overwriter_ticket = request.known_ticket;
    EndOrderedRequest(&next, index);
    if (silent && rules_.overtaken_by_silent == 0) continue;
    next.changed_revision = ++next.revision;
    next.changed_tick = ++next.tick;
  }
}

void OrderModel::Successors(const State& s, std::vector<Step>* out) const {
  ClientSteps(s, out);
  for (size_t i = 0; i < s.requests.size(); ++i) {
    GatewaySteps(s, static_cast<uint8_t>(i), out);
    Judge(s, static_cast<uint8_t>(i), out);
  }
  State& forgot = AddOrderStep(s, {"the master", 0, "forgets the name"}, out);
  forgot.changed_revision = rules_.overtaken_forgotten != 0 ? s.revision : 0;
  forgot.changed_tick = s.tick;
  if (s.restarted) return;
  State& next = AddOrderStep(s, {"the master", 0, "restarts"}, out);
  next.restarted = true;
  next.overwriter_ticket = 0;
  next.tick = next.changed_tick = 1;
  if (rules_.overtaken_before_start == 0) next.changed_revision = 0;
  for (State::Request& request : next.requests) {
    request.arrival_ticket = 0;
    if (rules_.ticket_of_activation != 0) request.known_ticket = 0;
  }
}

std::string OrderModel::Describe(const State& s) {
  std::string text = "changed at revision " + std::to_string(s.changed_revision) + "; the requests know";
  for (const State::Request& request : s.requests) text += " " + std::to_string(request.known_revision);
  return text;
}

}  // namespace picket::model
