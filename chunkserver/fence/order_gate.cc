#include "chunkserver/fence/order_gate.h"

namespace picket::cs {
namespace {

OrderTokens Tokens(const proto::OrderHeader& h) {
  OrderTokens t;
  t.cluster = h.cluster();
  t.epoch = Epoch{h.epoch().number(), h.epoch().nonce()};
  t.revision = h.revision();
  t.server = ServerId(h.server());
  t.incarnation = Incarnation(h.incarnation());
  return t;
}

}  // namespace

Status OrderGate::Fence(const OrderTokens& tokens) {
  Status fenced = FenceOrder(self_, state_.mark().epoch, tokens, state_.oldest_order());
  if (fenced) return fenced;
  return refusals_.Refuse(std::move(fenced).error(), proto::WriteToken(), env_.Now());
}

Status OrderGate::Judge(const proto::OrderHeader& header) {
  const OrderTokens tokens = Tokens(header);
  PICKET_TRY(Fence(tokens));
  state_.SeeRevision(tokens.epoch, header.revision());
  return {};
}

Task<Status> OrderGate::Admit(proto::OrderHeader header) {
  const OrderTokens tokens = Tokens(header);
  PICKET_CO_TRY(Fence(tokens));
  if (tokens.epoch.number > state_.mark().epoch.number) {
    PICKET_CO_TRY(co_await state_.RaiseEpoch(tokens.epoch, header.timeline()));
  }
  co_return Status();
}

}  // namespace picket::cs
