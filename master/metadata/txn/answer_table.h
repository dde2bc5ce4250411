// Makes a retried mutation harmless: one effect per (client, sequence), the first answer repeated,
// across master restarts too (HDFS-3031). The answer is a row of the very batch that did the work.
#pragma once

#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "common/base/error.h"
#include "common/env/sync.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/txn/attachment_fence.h"
#include "master/metadata/txn/duty_handle.h"
#include "master/metadata/txn/guard_fence.h"
#include "master/metadata/txn/lock_fence.h"
#include "master/metadata/txn/order_fence.h"
#include "master/metadata/txn/sent_orders.h"
#include "proto/common.pb.h"
#include "proto/rpc.pb.h"

namespace picket {

class AnswerTable {
 public:
  AnswerTable(Env& env, MetaStore& store);

  // The guard of a mutation in progress; leaving its scope lets a waiting retry go on.
  class InFlight {
   public:
    InFlight() = default;
    InFlight(InFlight&& o) noexcept { *this = std::move(o); }
    InFlight& operator=(InFlight&& o) noexcept {  // the old one leaves with `o`
      std::swap(table_, o.table_);
      std::swap(client_, o.client_);
      std::swap(sequence_, o.sequence_);
      return *this;
    }
    ~InFlight();

   private:
    friend class AnswerTable;
    AnswerTable* table_ = nullptr;
    uint64_t client_ = 0;
    uint64_t sequence_ = 0;
  };
  struct Admission {
    std::optional<std::string> answer;  // done before: the serialised response
    InFlight guard;                     // else: go on, holding this
  };
  // Reads the rows that admitting this mutation will read, and changes nothing (MetaStore::Preload).
  void TouchRows(const proto::MutationId& mutation);
  // Asked of each mutation that was not done before. Its refusal is not kept: the same may be sent again.
  void SetGate(std::function<Status(proto::Method)> gate) { gate_ = std::move(gate); }
  void SetAttachments(const AttachmentFence* attachments) { attachments_ = attachments; }
  void SetLocks(const LockFence* locks) { locks_ = locks; }
  void SetOrder(OrderFence* order) { order_ = order; }
  OrderFence* order() const { return order_; }
  // May be null while there is no guard.
  void SetGuards(GuardFence* guards) { guards_ = guards; }
  void SetSentOrders(SentOrders* orders) { sent_orders_ = orders; }
  SentOrders* sent_orders() const { return sent_orders_; }
  // Waits while the same mutation is in progress. kInvalidArgument without a client id or sequence,
  // kConflict when that sequence was another method, kDedupWindowExceeded when the client said that it
  // has the answer (a request that arrives after its retry), the error when the mutation was refused,
  // kReadOnly when the store has failed, and kUnavailable if it failed during this mutation.
  Task<Result<Admission>> Admit(proto::MutationId mutation, proto::Method method);
  // The same without a wait. What an answer that is repeated tells may not be durable yet. REQUIRES: not in progress.
  Result<Admission> AdmitNow(const proto::MutationId& mutation, proto::Method method);
  bool InProgress(const proto::MutationId& mutation) const {
    return in_flight_.contains({mutation.client(), mutation.sequence()});
  }
  Task<> WhileInProgress(proto::MutationId mutation);
  // Whether the mutation is in progress, or may have been made.
  bool HasBegun(const proto::MutationId& mutation);
  // Adds the answer's row to the batch that does the mutation, and drops rows below first_unacked.
  void Remember(Batch* batch, const proto::MutationId& mutation, proto::Method method, std::string response);

  // Keeps a final refusal, in memory: a duplicate that arrives later on an old connection must not
  // succeed after the client was told no. (An old connection does not outlive this process.)
  void Refuse(const proto::MutationId& mutation, const Error& error);
  // The same for the answer to a mutation that changed nothing.
  void KeepUnwritten(const proto::MutationId& mutation, Result<std::string> answer);

  // The ids that a gateway derives from Hadoop's call ids. Such a client acknowledges nothing, leaves gaps between its
  // sequences, and has copies of a request wait in a paused gateway for any time. So its answers are kept by count and
  // age, and its refusals are durable like them.
  static bool IsOfGateway(const proto::MutationId& mutation) {
    return mutation.first_unacked() == 0 && mutation.sequence() > UINT32_MAX;
  }
  // Adds a final refusal of such a mutation to the batch, and returns whether it did.
  bool RememberRefusal(Batch* batch, const proto::MutationId& mutation, const Error& error);

  // Forgets the answers of clients from which nothing came for kKeepNanos. Durable on return.
  Task<Status> Sweep(DutyHandle duty);

  static constexpr size_t kMaxAnswersPerClient = 1024;
  // A gateway's client keeps more while they are younger than a call that is still being retried can be.
  static constexpr Nanos kYoungAnswer = 2min;
  static constexpr size_t kMaxYoungAnswers = 1 << 16;
  static constexpr size_t kMaxRefusalsPerClient = 64;
  static constexpr size_t kMaxClientsInMemory = 8192;
  static constexpr int64_t kKeepNanos = int64_t{24} * 3600 * 1'000'000'000;

 private:
  friend class Mutation;

  // kStaleAttachment or kStaleLock if the caller names an attachment or a lock that has ended.
  Status CheckFences(const proto::Caller& caller) const {
    if (caller.attachment() != 0 && attachments_ != nullptr) PICKET_TRY(attachments_->Check(caller.attachment()));
    return caller.sequencers().empty() || locks_ == nullptr ? Status() : locks_->Check(caller);
  }

  // The rows of a gateway's client. They may be many, so each of its answers reads another page of them.
  struct Kept {
    std::deque<std::pair<uint64_t, Mono>> rows;  // sequences in order, and since when they are known
    uint64_t read_until = 0;
    bool complete = false;
  };
  // What is known of a client in this process, beside its rows.
  struct Client {
    uint64_t first_unacked = 0;
    std::map<uint64_t, Result<std::string>> refused;  // by sequence; also the answers without a row
    std::list<uint64_t>::iterator recent;
    std::optional<Kept> kept;
    std::optional<uint64_t> newest;     // no sequence above it has a row
  };
  Client& Seen(const proto::MutationId& mutation);
  Result<uint64_t> Mark(uint64_t client);
  Result<std::optional<record::Answer>> Remembered(const proto::MutationId& mutation, Client* client);
  void ForgetOldest(Batch* batch, const proto::MutationId& mutation);
  // Adds the rows of some idle clients after that key to the batch. True at the end of the table.
  Result<bool> SweepStep(int64_t oldest, std::string* after, Batch* batch);
  void Leave(uint64_t client, uint64_t sequence);
  Env& env_;
  MetaStore& store_;
  std::function<Status(proto::Method)> gate_;
  const AttachmentFence* attachments_ = nullptr;
  const LockFence* locks_ = nullptr;
  OrderFence* order_ = nullptr;
  GuardFence* guards_ = nullptr;
  SentOrders* sent_orders_ = nullptr;
  Signal done_;
  std::set<std::pair<uint64_t, uint64_t>> in_flight_;
  std::set<std::pair<uint64_t, uint64_t>> in_doubt_;  // in flight when the store failed, which admits no more
  std::map<uint64_t, Client> clients_;
  std::list<uint64_t> recent_;  // clients, the most recent first
};

}  // namespace picket
