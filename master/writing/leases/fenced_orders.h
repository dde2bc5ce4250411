// Sends the orders by which a client's request purges, restores or discards a replica.
//
// 1. An order leaves in the turn in which its Mutation has checked the fences (I650).
// 2. Under a lock it has a durable row before it leaves. The lock is not granted again while that row exists (I651).
// 3. The row goes when the chunkserver has obeyed or refused the order, has answered a later barrier, or is forgotten.
//    A timeout is not enough, because a paused chunkserver obeys when it wakes.
// Runs on the master's executor.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "master/chunks/servers/orders.h"
#include "master/metadata/txn/actor.h"
#include "master/metadata/txn/duty_handle.h"
#include "master/metadata/txn/sent_orders.h"

namespace picket {

class FencedOrders final : public SentOrders {
 public:
  static constexpr size_t kMaxUnanswered = 1024;
  static constexpr Nanos kBarrierTimeout = 2s;

  // Makes itself known to `answers`.
  FencedOrders(Env& env, MetaStore& store, DutyHandle duty, AnswerTable& answers, const ServerTable& servers,
               Orders& orders);
  FencedOrders(const FencedOrders&) = delete;

  // Before the master serves.
  Status Load();

  // See Orders::Send. Also fails with the refusals of Mutation::Apply.
  template <class Response, DestructiveOrder Request>
  Task<Result<Response>> Send(Actor actor, proto::Method method, ServerId server, Incarnation incarnation,
                              Request order, Nanos timeout) {
    PICKET_CO_ASSIGN(attempt, co_await Prepare(actor, server));
    auto response =
        co_await orders_.Transmit<Response>(method, server, incarnation, attempt, std::move(order), timeout);
    if (response || IsRefusal(response.error().code)) Forget(attempt);
    co_return response;
  }

  bool AnyUnder(InodeId lock, const std::string& path) const override;
  Task<Status> Settle(InodeId lock, std::string path, Mono deadline) override;

 private:
  // Only a chunkserver that has finished with the order gives these codes.
  static bool IsRefusal(Code code) {
    return code == Code::kStaleVersion || code == Code::kConflict || code == Code::kNotFound;
  }
  // Returns in the turn of its last check.
  Task<Result<AttemptId>> Prepare(Actor actor, ServerId server);
  // The chunkserver of one such order; none if there is no order.
  ServerId ServerUnder(InodeId lock, const std::string& path) const;
  bool IsForgotten(ServerId server) const;
  Task<Status> SettleAt(ServerId server, Nanos timeout);
  void Forget(AttemptId attempt);

  Env& env_;
  MetaStore& store_;
  const DutyHandle duty_;
  const ServerTable& servers_;
  Orders& orders_;
  // A failed commit can leave an entry without its row, or a row without its entry. Either costs only a barrier.
  std::map<AttemptId, record::SentOrder> unanswered_;
};

}  // namespace picket
