// How a change to the metadata runs: admitted by its mutation id, done in one batch together with its answer,
// and answered when the batch is durable. A refusal waits until what it saw is durable, and is kept.
// Runs on the master's executor.
#pragma once

#include <functional>
#include <optional>
#include <utility>

#include "common/base/error.h"
#include "common/base/mutation.h"
#include "common/env/env.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/txn/answer_table.h"
#include "master/metadata/txn/serving.h"
#include "proto/common.pb.h"
#include "proto/rpc.pb.h"

namespace picket {

class Changes {
 public:
  Changes(MetaStore& store, AnswerTable& answers, const Serving& serving)
      : store_(store), answers_(answers), serving_(serving) {}

  template <class Response>
  struct Admitted {
    std::optional<Response> answer;  // it was done before
    AnswerTable::InFlight guard;     // else: go on, holding this
  };
  // Also refuses a caller whose attachment or lock has ended (I335, I390), and an overtaken change (I600).
  // A handler that waits afterwards must check again. The request must outlive the call.
  template <class Response, class Request>
    requires requires(const Request& request) { request.caller(); }
  Task<Result<Admitted<Response>>> Admit(const Request& request, proto::Method method) const {
    return Admit<Response>(request.mutation(), method, &request.caller(), &request);
  }
  template <class Response>
  Task<Result<Admitted<Response>>> Admit(proto::MutationId mutation, proto::Method method,
                                         const proto::Caller* caller = nullptr,
                                         const OrderFence::Request* request = nullptr) const {
    PICKET_CO_TRY(serving_.Check());
    auto admission = co_await answers_.Admit(mutation, method);
    if (!admission) co_return Fail(admission.error());
    Admitted<Response> admitted;
    admitted.guard = std::move(admission->guard);
    if (!admission->answer) {
      // Memory changes before the batch is staged, and a store that failed refuses it (HDFS-17861).
      PICKET_CO_TRY(store_.CheckWritable());
      if (const Status live = caller != nullptr ? CheckFences(*caller) : Status(); !live) {
        co_return Fail(co_await Refuse(mutation, live.error()));
      }
      if (const Status first = request != nullptr ? CheckOrder(method, *request, mutation) : Status(); !first) {
        if (first.error().detail == ErrorDetail::kOverwritten) PICKET_CO_TRY(co_await store_.ReadBarrier());
        co_return Fail(first.error());
      }
    } else {
      admitted.answer.emplace();
      if (!admitted.answer->ParseFromString(*admission->answer)) {
        co_return Fail(Code::kCorrupt, "the remembered answer does not parse");
      }
    }
    co_return admitted;
  }
  // The answer's row into the batch that makes the change; its revision is the batch's.
  template <class Response>
  void Remember(Batch* batch, const proto::MutationId& mutation, proto::Method method, Response* response) const {
    response->set_revision(store_.next_revision());
    answers_.Remember(batch, mutation, method, response->SerializeAsString());
  }
  template <class Response>
  Task<Result<Response>> Commit(Batch batch, proto::MutationId mutation, proto::Method method, Response response) const {
    Remember(&batch, mutation, method, &response);
    auto committed = co_await store_.Commit(std::move(batch));
    if (!committed) co_return Fail(committed.error());
    co_return response;
  }
  // For a mutation that turned out to change nothing. It writes no row.
  template <class Response>
  Task<Result<Response>> AnswerUnchanged(proto::MutationId mutation, Response response) const {
    PICKET_CO_TRY(co_await store_.ReadBarrier());
    if (!PICKET_MUTANT(answer_unwritten)) answers_.KeepUnwritten(mutation, response.SerializeAsString());
    co_return response;
  }
  Status CheckFences(const proto::Caller& caller) const { return answers_.CheckFences(caller); }
  // See OrderFence. Requests of clients before release 0.5.0 state no revision, and are not checked.
  Status CheckOrder(proto::Method method, const OrderFence::Request& request, const proto::MutationId& mutation) const {
    return IsOrdered(mutation) ? answers_.order()->Check(method, request, mutation) : Status();
  }
  template <class Request>
  void NoteIfSilent(proto::Method method, const Request& request, Batch* batch) const {
    if (batch->events().empty() && IsOrdered(request.mutation())) answers_.order()->NoteSilent(method, request, batch);
  }
  uint64_t IssueTicket() const { return answers_.order() != nullptr ? answers_.order()->IssueTicket() : 0; }
  // What to answer a change that was refused.
  Task<Error> Refuse(proto::MutationId mutation, Error error) const {
    if (const auto staged = StageRefusal(mutation, error); !staged) co_return staged.error();
    auto durable = co_await store_.ReadBarrier();
    if (!durable) co_return durable.error();
    answers_.Refuse(mutation, error);
    co_return error;
  }

  bool InProgress(const proto::MutationId& mutation) const { return answers_.InProgress(mutation); }
  Task<> WhileInProgress(const proto::MutationId& mutation) const { return answers_.WhileInProgress(mutation); }

  // A change that is one look and one batch: done without a wait, and not answered yet.
  struct Made {
    Result<std::string> answer;      // the response, serialised
    uint64_t revision = 0;           // the answer leaves when it is durable
    bool refused = false;            // by the change itself: the refusal is kept then
    AnswerTable::InFlight guard;     // until the answer leaves
  };
  // `change` must leave memory alone when it fails. REQUIRES: the mutation is not in progress (AnswerTable).
  template <class Request, class Change>
  Made Make(const Request& request, proto::Method method, const Change& change) const {
    if (auto serving = serving_.Check(); !serving) return Made{Fail(serving.error())};
    auto admission = answers_.AdmitNow(request.mutation(), method);
    if (!admission) return Made{Fail(admission.error()), store_.revision()};  // it may repeat a staged refusal
    if (admission->answer) return Made{std::move(*admission->answer), store_.revision()};
    Batch batch;
    const Status live = CheckFences(request.caller());
    // This refusal seldom waits for a sync, so that a requester who is still there can repeat the request at once.
    if (Status first = live ? CheckOrder(method, request, request.mutation()) : Status(); !first) {
      return Made{Fail(first.error()), first.error().detail == ErrorDetail::kOverwritten ? store_.revision() : 0};
    }
    auto changed = live ? change(request, &batch) : Fail(live.error());
    if (!changed) {
      Batch refusal;  // S3, Hadoop and `rm -f` report the deletion of a missing name as a success
      if (method == proto::DELETE && changed.error().code == Code::kNotFound) NoteIfSilent(method, request, &refusal);
      const Status staged = StageRefusal(request.mutation(), changed.error(), std::move(refusal));
      if (!staged) return Made{Fail(staged.error())};
      return Made{Fail(changed.error()), store_.revision(), true, std::move(admission->guard)};
    }
    NoteIfSilent(method, request, &batch);
    changed->set_revision(store_.next_revision());
    std::string answer = changed->SerializeAsString();
    answers_.Remember(&batch, request.mutation(), method, answer);
    auto staged = store_.Stage(std::move(batch));
    if (!staged) return Made{Fail(staged.error())};
    return Made{std::move(answer), *staged, false, std::move(admission->guard)};
  }
  // What to answer, when it is known whether `made.revision` is durable.
  Result<std::string> End(const proto::MutationId& mutation, Made made, const Status& durable) const {
    if (!durable) return Fail(durable.error());
    if (made.refused) answers_.Refuse(mutation, made.answer.error());
    return std::move(made.answer);
  }
  // All of it.
  template <class Request, class Response>
  Task<Result<Response>> Run(Request request, proto::Method method,
                             std::function<Result<Response>(const Request&, Batch*)> change) const {
    co_await answers_.WhileInProgress(request.mutation());
    Made made = Make(request, method, change);
    const Status durable = co_await store_.Durable(made.revision);
    auto answer = End(request.mutation(), std::move(made), durable);
    if (!answer) co_return Fail(answer.error());
    Response response;
    if (!response.ParseFromString(*answer)) co_return Fail(Code::kCorrupt, "the remembered answer does not parse");
    co_return response;
  }

 private:
  Status StageRefusal(const proto::MutationId& mutation, const Error& error, Batch batch = {}) const {
    const bool remembered = answers_.RememberRefusal(&batch, mutation, error);
    if (remembered || !batch.events().empty()) PICKET_TRY(store_.Stage(std::move(batch)));
    return {};
  }
  bool IsOrdered(const proto::MutationId& mutation) const {
    return mutation.has_known_revision() && answers_.order() != nullptr;
  }

  MetaStore& store_;
  AnswerTable& answers_;
  const Serving& serving_;
};

}  // namespace picket
